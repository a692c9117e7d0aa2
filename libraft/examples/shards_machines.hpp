// The state machines of shards.cpp: one shard's data, and the catalogue of all shards.
#pragma once

#include <libraft/state_machine.hpp>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>

using Nodes = std::set<raft::NodeId>;

/// Reads ids up to the end of the input, or up to a word that is not a number.
inline Nodes read_nodes(std::istream& in) {
  Nodes nodes;
  for (raft::NodeId id; in >> id.value;) nodes.insert(id);
  return nodes;
}

/// Returns " 1 2 3".
inline std::string list_of(const Nodes& nodes) {
  std::string list;
  for (const raft::NodeId id : nodes) list += ' ' + to_string(id);
  return list;
}

/// The keys and values of one shard.
class Map final : public raft::MemoryMachine {
 public:
  /// "KEY VALUE" sets a key, and "KEY" erases it.
  std::string apply(const raft::AppliedEntry& entry) override {
    const std::size_t gap = entry.command.find(' ');
    const std::string key(entry.command.substr(0, gap));
    if (gap == std::string::npos) {
      items_.erase(key);
    } else {
      items_[key] = entry.command.substr(gap + 1);
    }
    return "ok";
  }

  std::string save() const override {
    std::ostringstream lines;
    for (const auto& [key, value] : items_) lines << key << ' ' << value << '\n';
    return lines.str();
  }

  void load(const std::string& saved) override {
    items_.clear();
    std::istringstream lines(saved);
    for (std::string key; std::getline(lines, key, ' ');) std::getline(lines, items_[key]);
  }

  std::string get(const std::string& key) const {
    return items_.contains(key) ? items_.at(key) : "";
  }

 private:
  std::map<std::string, std::string> items_;
};

/// What the catalogue knows about one shard.
struct Shard {
  raft::GroupId group{};  ///< The index of the entry that created the shard, so it is unique.
  /// The one node that may bootstrap the group, or 0 once it has done so. Until then, the shard
  /// takes no writes.
  raft::NodeId founder{};
  Nodes wanted{};   ///< Where the shard belongs.
  Nodes members{};  ///< A committed membership of the group, as a leader last reported it.
  raft::EntryId members_at{};  ///< The term of that leader, and the index of that membership.
};

/// The state machine of group 0. It decides each command in apply(), so commands that race on
/// different nodes cannot undo each other.
class Catalogue final : public raft::MemoryMachine {
 public:
  /// place NAME FOUNDER NODE...                creates or moves a shard
  /// drop NAME                                 ends a shard
  /// founded NAME GROUP                        comes from the founder
  /// members NAME GROUP TERM INDEX NODE...     comes from the group's leader
  std::string apply(const raft::AppliedEntry& entry) override {
    std::istringstream in{std::string(entry.command)};
    std::string verb;
    std::string name;
    in >> verb >> name;
    if (verb == "place") return place(name, in, entry.index);
    if (verb == "drop") return drop(name);
    if (verb == "founded") return note_founded(name, in);
    if (verb == "members") return note_members(name, in);
    throw raft::NewerFormat("the command " + verb);
  }

  static std::optional<std::uint32_t> version_of(std::string_view command) {
    const std::string_view verb = command.substr(0, command.find(' '));
    if (verb == "place" || verb == "drop" || verb == "founded" || verb == "members") return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }

  /// The first line lists the dropped groups. Each shard then has two lines.
  std::string save() const override {
    std::ostringstream out;
    for (const raft::GroupId id : dropped) out << ' ' << id.value;
    out << '\n';
    for (const auto& [name, shard] : shards) {
      out << name << ' ' << shard.group.value << ' ' << shard.founder.value;
      out << list_of(shard.wanted) << '\n';
      out << shard.members_at.term.value << ' ' << shard.members_at.index.value;
      out << list_of(shard.members) << '\n';
    }
    return out.str();
  }

  void load(const std::string& saved) override {
    dropped.clear();
    shards.clear();
    std::istringstream lines(saved);
    std::istringstream in = next_line(lines);
    for (raft::GroupId id; in >> id.value;) dropped.insert(id);
    for (std::string name; lines >> name;) {
      Shard& shard = shards[name];
      in = next_line(lines);
      in >> shard.group.value >> shard.founder.value;
      shard.wanted = read_nodes(in);
      in = next_line(lines);
      in >> shard.members_at.term.value >> shard.members_at.index.value;
      shard.members = read_nodes(in);
    }
  }

  std::optional<Shard> find(const std::string& name) const {
    if (!shards.contains(name)) return std::nullopt;
    return shards.at(name);
  }

  std::map<std::string, Shard> shards;
  std::set<raft::GroupId> dropped;  ///< Nodes delete only these groups, never an unknown one.

 private:
  std::string place(const std::string& name, std::istream& in, raft::Index index) {
    // The founder may be down. No other node may bootstrap the same id, so take a new one.
    if (shards.contains(name) && shards.at(name).founder) drop(name);
    Shard created{.group = {index.value}};
    in >> created.founder.value;
    shards.try_emplace(name, created);
    shards.at(name).wanted = read_nodes(in);
    return "ok";
  }

  std::string drop(const std::string& name) {
    if (!shards.contains(name)) return "no such shard";
    dropped.insert(shards.at(name).group);
    shards.erase(name);
    return "ok";
  }

  std::string note_founded(const std::string& name, std::istream& in) {
    if (!is_about_present_group(name, in)) return "no such shard";
    shards.at(name).founder = {};
    return "ok";
  }

  std::string note_members(const std::string& name, std::istream& in) {
    if (!is_about_present_group(name, in)) return "no such shard";
    Shard& shard = shards.at(name);
    raft::EntryId at;
    in >> at.term.value >> at.index.value;
    if (at <= shard.members_at) return "outdated";
    shard.members_at = at;
    shard.members = read_nodes(in);
    return "ok";
  }

  /// Reads a report's group. The shard may have been dropped and created again since the report.
  bool is_about_present_group(const std::string& name, std::istream& in) const {
    raft::GroupId group;
    in >> group.value;
    return shards.contains(name) && shards.at(name).group == group;
  }

  static std::istringstream next_line(std::istream& lines) {
    std::string line;
    std::getline(lines, line);
    return std::istringstream(line);
  }
};
