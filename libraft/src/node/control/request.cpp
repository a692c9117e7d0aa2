#include "node/control/request.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <deque>
#include <map>

#include <libraft/settings.hpp>
#include "transport/addresses.hpp"

namespace raft::control {
namespace {

struct Command {
  Verb verb;
  std::string_view name;
  /// The parser follows this text. Brackets mark what is optional, and assign() knows the names.
  std::string_view syntax;
  std::string_view purpose;
};

constexpr std::array<Command, 15> commands{{
    {Verb::status, "status", "DIRECTORY [--wait=DURATION] [--healthy] [--group=GROUP]",
     "Shows the members, troubles and remedies. --wait=5m waits until this node has caught up.\n"
     "      With --healthy it also waits until this node has no trouble and no voter is away."},
    {Verb::metrics, "metrics", "DIRECTORY [--group=GROUP]", "Prints the metrics for Prometheus."},
    {Verb::transfer, "transfer", "DIRECTORY [ID] [--group=GROUP]",
     "Makes this voter the leader. Without ID the leader, wherever it is, picks a successor."},
    {Verb::add, "add", "DIRECTORY ID ADDRESS [--group=GROUP]",
     "Adds a node whose program waits to be added. Other nodes use `join`."},
    {Verb::remove, "remove", "DIRECTORY ID [--group=GROUP]",
     "Removes a member, whether it runs or not."},
    {Verb::backup, "backup", "DIRECTORY FILE [--stale] [--group=GROUP]",
     "Writes the state to a file while commands go on. With --stale it needs no leader."},
    {Verb::snapshot, "snapshot", "DIRECTORY [--group=GROUP]",
     "Takes a snapshot on this node, so that it can shorten its log."},
    {Verb::compare, "compare", "DIRECTORY [--group=GROUP]", "Compares the states of all replicas."},
    {Verb::trust, "trust", "DIRECTORY ID [--group=GROUP]",
     "Settles a split: replicas that differ from this member lose their state."},
    {Verb::reload_tls, "reload-tls", "DIRECTORY",
     "Reads the certificates again, for new connections."},
    {Verb::inspect, "inspect", "DIRECTORY|FILE [--durable]",
     "Verifies a data directory or a backup, and changes nothing."},
    {Verb::log, "log", "DIRECTORY [--from=INDEX] [--count=COUNT] [--group=GROUP]",
     "Shows entries of the log, by default the last 20. They can hold secrets."},
    {Verb::join, "join",
     "DIRECTORY --id=ID --cluster=CLUSTER --through=ADDRESS,... [--group=GROUP]",
     "Prepares an empty directory, so that its node joins a running cluster."},
    {Verb::restore, "restore", "DIRECTORY FILE",
     "Prepares an empty directory, so that a new cluster begins with a backup."},
    {Verb::recover, "recover", "DIRECTORY --id=ID [--yes] [--durable]",
     "Makes this node a cluster of its own, after the majority is lost for good."},
}};

Error misuse(std::string why) { return {Errc::invalid_argument, std::move(why)}; }

/// Quotes a word that was refused. A long or unusual one may be a key, a token or a URL with a
/// password, and so may the value of a flag.
std::string shown(const std::string& word) {
  const auto is_plain = [](unsigned char byte) {
    return std::isalnum(byte) != 0 || byte == '.' || byte == '-' || byte == '_';
  };
  std::string plain(word.begin(), std::ranges::find_if_not(word, is_plain));
  const bool is_flag = word.starts_with('-') && !word.starts_with("---");
  if (is_flag && !word.starts_with("--")) plain = plain.substr(0, 2);
  if (is_flag ? plain.size() >= 32 : plain != word || word.size() >= 16) {
    return hidden_secret();
  }
  return "'" + plain + (plain == word ? "'" : word[plain.size()] == '=' ? "=...'" : "...'");
}

std::vector<std::string> split(std::string_view text, char separator) {
  std::vector<std::string> parts(1);
  for (const char byte : text) {
    if (byte == separator) {
      parts.emplace_back();
    } else {
      parts.back() += byte;
    }
  }
  return parts;
}

ClusterId parse_cluster(const std::string& text) {
  constexpr std::size_t half = 16;
  if (text.size() != 2 * half || text.find_first_not_of("0123456789abcdef") != text.npos) return {};
  ClusterId cluster;
  std::from_chars(text.data(), text.data() + half, cluster.high, 16);
  std::from_chars(text.data() + half, text.data() + 2 * half, cluster.low, 16);
  return cluster;
}

Result<void> assign_addresses(const std::vector<std::string>& texts, Request& request) {
  for (const std::string& text : texts) {
    const Result<Address> address = parse_address(text);
    // The error begins with the text in quotes.
    if (!address) return misuse(shown(text) + address.error().detail.substr(text.size() + 2));
    if (const auto checked = wire::check_dialable(text); !checked)
      return misuse(checked.error().detail);
    request.addresses.push_back(to_string(*address));
  }
  return {};
}

/// Stores the value for one name of Command::syntax.
Result<void> assign(std::string_view name, const std::string& value, Request& request) {
  if (value.empty()) return misuse(std::string(name) + " is empty");
  if (name == "ADDRESS") return assign_addresses({value}, request);
  if (name == "ADDRESS,...") return assign_addresses(split(value, ','), request);
  if (name == "ID") {
    request.id = {parse_number(value).value_or(0)};
    if (!request.id) return misuse(shown(value) + " is not a node's id, which is 1 or more");
  } else if (name == "GROUP") {
    const std::optional<std::uint64_t> number = parse_number(value);
    if (!number) return misuse(shown(value) + " is not a group's number");
    request.group = GroupId{*number};
  } else if (name == "INDEX") {
    const std::optional<std::uint64_t> number = parse_number(value);
    if (!number) return misuse(shown(value) + " is not an index");
    request.from = Index{*number};
  } else if (name == "COUNT") {
    request.count = parse_number(value).value_or(0);
    if (request.count == 0) return misuse(shown(value) + " is not a count, which is 1 or more");
  } else if (name == "DURATION") {
    request.wait = parse_duration(value);
    if (!request.wait) return misuse(shown(value) + " is not a duration, such as 30s or 5m");
  } else if (name == "CLUSTER") {
    request.cluster = parse_cluster(value);
    if (!request.cluster) {
      return misuse(shown(value) + " is not a cluster's id, which `raftctl status` prints");
    }
  } else {
    (name == "FILE" ? request.file : request.directory) = value;
  }
  return {};
}

struct Arguments {
  std::deque<std::string> positional;
  std::map<std::string, std::string> flags;  ///< By "--name=" if it has a value, else by "--name".
};

Error surplus(const Command& command, const std::string& word) {
  return misuse(std::string(command.name) + " does not take " + shown(word));
}

/// `flag` has the form of a key of Arguments::flags.
bool takes(const Command& command, const std::string& flag) {
  const std::string part = flag.ends_with('=') ? flag : "[" + flag + "]";
  return flag.starts_with("--") && flag.find(' ') == flag.npos &&
         command.syntax.find(part) != std::string_view::npos;
}

/// An unknown flag is refused first, so that no other error repeats the word after it.
Result<Arguments> sort_arguments(const Command& command, const std::vector<std::string>& words) {
  Arguments given;
  for (auto word = words.begin() + 1; word != words.end(); ++word) {
    if (!word->starts_with('-')) {
      given.positional.push_back(*word);
      continue;
    }
    std::string flag = *word;
    if (takes(command, flag + "=")) {
      if (++word == words.end()) return misuse(flag + " needs a value");
      flag += "=" + *word;
    }
    const std::size_t name_size = std::min(flag.find('='), flag.size() - 1) + 1;
    if (!takes(command, flag.substr(0, name_size))) return surplus(command, flag);
    if (!given.flags.emplace(flag.substr(0, name_size), flag.substr(name_size)).second) {
      return misuse(flag.substr(0, flag.find('=')) + " is given twice");
    }
  }
  return given;
}

Result<Request> parse_arguments(const Command& command, const std::vector<std::string>& words) {
  Result<Arguments> given = sort_arguments(command, words);
  if (!given) return given.error();
  Request request{.verb = command.verb,
                  .is_confirmed = given->flags.contains("--yes"),
                  .is_durable = given->flags.contains("--durable"),
                  .is_stale = given->flags.contains("--stale"),
                  .needs_health = given->flags.contains("--healthy")};
  for (std::string part : split(command.syntax, ' ')) {
    const bool is_optional = part.starts_with('[');
    if (is_optional) part = part.substr(1, part.size() - 2);
    const std::size_t flag_size = part.find('=') + 1;  // 0 for a part without a value.
    Result<void> assigned = is_optional ? Result<void>() : misuse(part + " is missing");
    if (flag_size != 0) {
      const auto flag = given->flags.extract(part.substr(0, flag_size));
      if (flag) assigned = assign(part.substr(flag_size), flag.mapped(), request);
    } else if (!part.starts_with("--") && !given->positional.empty()) {
      assigned = assign(part, given->positional.front(), request);
      given->positional.pop_front();
    }
    if (!assigned) return assigned.error();
  }
  if (request.needs_health && !request.wait) return misuse("--healthy needs --wait");
  if (given->positional.empty()) return request;
  return surplus(command, given->positional.front());
}

std::string syntax_of(const Command& command) {
  return std::string(command.name) + " " + std::string(command.syntax);
}

}  // namespace

Result<Request> parse_request(const std::vector<std::string>& words) {
  const std::string name = words.empty() ? "" : words.front();
  const auto command = std::ranges::find(commands, name, &Command::name);
  if (command == commands.end()) {
    std::string known;
    for (const Command& each : commands) known.append(known.empty() ? "" : ", ").append(each.name);
    return misuse(shown(name) + " is not one of the commands " + known);
  }
  Result<Request> request = parse_arguments(*command, words);
  if (request) return request;
  return misuse(request.error().detail + usage_follows + syntax_of(*command));
}

std::string encode_request(const std::vector<std::string>& words) {
  std::string bytes;
  for (const std::string& word : words) bytes.append(word).push_back('\0');
  return bytes + '\0';
}

Result<Request> decode_request(std::string_view bytes) { return parse_request(split(bytes, '\0')); }

std::string describe_commands() {
  std::string text = "While the node runs:\n";
  for (const Command& command : commands) {
    if (command.verb == Verb::inspect) text += "\nWhile the node is stopped:\n";
    text += "  " + syntax_of(command) + "\n      " + std::string(command.purpose) + "\n";
  }
  return text;
}

}  // namespace raft::control
