// Reads the value of each flag. Only for the table in options.cpp.
#pragma once

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>

#include <libraft/settings.hpp>
#include "kvserver/api/call.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/config/options.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/input/addresses.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/store/command.hpp"

namespace kv::flag_readers {

// A reader puts the text of a flag into the options. It returns what is expected instead if the
// text is wrong, else nothing.
using Reader = std::string (*)(const std::string& text, Options& to);

inline std::string expect(bool is_good, const std::string& expected) {
  return is_good ? "" : expected;
}

inline bool exists(std::string_view path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

// Only a shell knows "~", and not even that one after "--data=".
inline std::string check_path(const std::string& text) {
  if (text.find("-----BEGIN") != text.npos) return "expected a path, and not the content of a file";
  if (text.find(raft::hidden_secret()) != text.npos) {
    return "--print-config has hidden this path; write it out";
  }
  return expect(!text.starts_with('~') || exists(text),
                "a ~ is not expanded here; write the whole path");
}

template <std::string Options::*Member>
std::string read_path(const std::string& text, Options& to) {
  to.*Member = text;
  return check_path(text);
}

inline std::string check_switch(const std::string& text, Options&) {
  return expect(input::boolean(text).has_value(), "expected true or false");
}

template <bool Options::*Member>
std::string read_switch(const std::string& text, Options& to) {
  to.*Member = input::boolean(text).value_or(false);
  return check_switch(text, to);
}

template <auto Member>
std::string read_address(const std::string& text, Options& to) {
  const auto address = raft::parse_address(text);
  if (address) to.*Member = *address;
  return expect(address.has_value(), "an address is HOST:PORT, for example 127.0.0.1:6000");
}

template <std::string Options::*Member>
std::string read_advertised(const std::string& text, Options& to) {
  const auto address = raft::parse_address(text);
  if (address) to.*Member = to_string(*address);
  return expect(address && !is_wildcard(*address),
                "expected HOST:PORT, an address that others can dial");
}

template <raft::Duration Options::*Member, int least_ms, int most_ms>
std::string read_duration(const std::string& text, Options& to) {
  constexpr raft::Duration least = std::chrono::milliseconds(least_ms);
  constexpr raft::Duration most = std::chrono::milliseconds(most_ms);
  // Where milliseconds are usual, a bare number is ambiguous.
  const bool lacks_unit = most <= std::chrono::minutes(1) && raft::parse_number(text);
  if (lacks_unit) return "expected a duration with its unit, for example " + text + "ms";
  to.*Member = raft::parse_duration(text).value_or(raft::Duration(0));
  return expect(to.*Member >= least && to.*Member <= most,
                "expected a duration from " + raft::format_duration(least) + " to " +
                    raft::format_duration(most) + ", for example 500ms, 30s, 5m");
}

template <class Size>
std::string read_size_within(const std::string& text, Size& to, std::size_t least,
                             std::size_t most) {
  const auto size = raft::parse_size(text);
  if (size) to = *size;
  return expect(size && *size >= least && *size <= most,
                "expected a size from " + raft::format_size(least) + " to " +
                    raft::format_size(most) + ", for example 64MiB, 1.5GiB or 500MB");
}

template <auto Member, std::size_t least, std::size_t most>
std::string read_size(const std::string& text, Options& to) {
  return read_size_within(text, to.*Member, least, most);
}

template <std::string raft::TlsFiles::*Member>
std::string read_tls_file(const std::string& text, Options& to) {
  if (!to.tls) to.tls.emplace();
  (*to.tls).*Member = text;
  return check_path(text);
}

inline std::string read_peer_names(const std::string& text, Options& to) {
  if (!to.tls) to.tls.emplace();
  for (const std::string_view name : input::list(text)) to.tls->peer_names.emplace_back(name);
  return {};
}

template <std::string raft::TlsFiles::*Member>
std::string read_http_file(const std::string& text, Options& to) {
  to.http_tls.*Member = text;
  return check_path(text);
}

inline std::string read_node(const std::string& text, Options& to) {
  to.node = {raft::parse_number(text).value_or(0)};
  return expect(to.node.value != 0, "a node's id is a number from 1 to 18446744073709551615");
}

inline std::string read_default_ttl(const std::string& text, Options& to) {
  const auto ttl = parse_ttl(text);
  if (ttl) to.default_ttl = *ttl;
  return expect(ttl.has_value(), std::string("it takes ") + ttl_forms);
}

// A limit that was meant as MiB would evict nearly all keys.
inline std::string read_max_data(const std::string& text, Options& to) {
  const auto bytes = raft::parse_number(input::trim(text));
  if (bytes.value_or(0) != 0 && *bytes < (std::uint64_t{1} << 20)) {
    const std::string number = std::to_string(*bytes);
    return "add a unit, such as " + number + "MiB, or " + number + "B if you mean bytes";
  }
  return read_size_within(text, to.data_bytes_max, 0, std::size_t{1} << 50);
}

inline std::string read_hold_version(const std::string& text, Options& to) {
  const std::uint64_t version = raft::parse_number(text).value_or(0);
  to.hold_version = static_cast<std::uint32_t>(version);
  if (version >= 1 && version < writable_version) {
    return "a cluster takes no writes below version " + std::to_string(writable_version) +
           "; remove this setting from all nodes, which lets the version rise";
  }
  return expect(version >= writable_version && version <= machine_version,
                "expected a cluster version from " + std::to_string(writable_version) + " to " +
                    std::to_string(machine_version));
}

inline std::string read_compare_every(const std::string& text, Options& to) {
  const auto interval = parse_ttl(text);
  if (interval) to.compare_every = *interval;
  return expect(interval && (interval->count() == 0 || *interval >= std::chrono::seconds(1)),
                "expected a duration of 1s or more, for example 6h; 0: only on request");
}

inline std::string read_priority(const std::string& text, Options& to) {
  const auto priority = raft::parse_number(text);
  to.priority = static_cast<std::uint32_t>(priority.value_or(0));
  return expect(priority && *priority <= 1000, "expected a number from 0 to 1000");
}

inline std::string read_snapshot_log_bytes(const std::string& text, Options& to) {
  return read_size_within(text, to.retention.snapshot_log_bytes, std::size_t{4} << 10,
                          std::size_t{1} << 40);
}

inline std::string read_snapshot_log_percent(const std::string& text, Options& to) {
  const std::uint64_t percent = raft::parse_number(text).value_or(0);
  to.retention.snapshot_log_percent = static_cast<std::uint32_t>(percent);
  to.retention.count_operations = nullptr;
  return expect(percent >= 10 && percent <= 100, "expected a number from 10 to 100");
}

inline std::string read_stop_budget(const std::string& text, Options& to) {
  const auto budget = parse_ttl(text);
  if (budget) to.stop_budget = *budget;
  return expect(budget.has_value(), "expected a duration, for example 2m; 0: take no snapshot");
}

inline std::string read_io_threads(const std::string& text, Options& to) {
  const auto threads = raft::parse_number(text);
  if (threads) to.io_threads = *threads;
  return expect(threads && *threads <= 64, "expected a number from 0 to 64");
}

inline std::string read_join(const std::string& text, Options& to) {
  to.join_wait = input::word(text) == "wait";
  if (to.join_wait) return {};
  for (std::string_view part : input::list(text)) {
    const bool has_scheme = part.find("://") != part.npos;
    if (part.starts_with("https://")) to.join_names.https = true;
    // The flags for TLS say how to connect.
    for (const std::string_view scheme : {"http://", "https://"}) {
      if (part.starts_with(scheme)) part.remove_prefix(scheme.size());
    }
    if (part.ends_with('/')) part.remove_suffix(1);
    const auto address = raft::parse_address(part);
    if (!address) return "give HOST:PORT of the others' --http, or wait";
    if (!has_scheme && !is_loopback(*address)) to.join_names.remote = true;
    to.join.push_back(*address);
  }
  return {};
}

inline std::string read_members(const std::string& text, Options& to) {
  for (const std::string_view part : input::list(text)) {
    const std::size_t equals = part.find('=');
    const auto id = raft::parse_number(input::trim(part.substr(0, equals)));
    const auto address = raft::parse_address(input::trim(part.substr(equals + 1)));
    if (id.value_or(0) == 0 || !address || !input::is_dialable(to_string(*address))) {
      return "'" + shown_text(part) +
             "' is not ID=HOST:PORT, with an id from 1 and the Raft address that others dial; for "
             "example 1=10.0.0.1:7000,2=10.0.0.2:7000,3=10.0.0.3:7000";
    }
    const raft::InitialMember member{{*id}, to_string(*address)};
    for (const raft::InitialMember& other : to.members) {
      if (other.id == member.id) return "node " + raft::to_string(member.id) + " is listed twice";
      if (other.address == member.address) return member.address + " is listed twice";
    }
    to.members.push_back(member);
  }
  std::ranges::sort(to.members, {}, [](const auto& member) { return member.id.value; });
  // A lone member could ask no other node whether its cluster exists already.
  return expect(to.members.size() > 1, "expected at least two members; one node uses --bootstrap");
}

inline std::string read_host_names(const std::string& text, Options& to) {
  for (const std::string_view name : input::list(text)) {
    if (!raft::parse_address(std::string(name) + ":0") || name.starts_with('[')) {
      return "expected names without ports: A,B,C";
    }
    to.host_names.emplace_back(name);
  }
  return {};
}

inline std::string read_store(const std::string& text, Options& to) {
  to.store = parse_store(input::word(text));
  return expect(to.store.has_value(), "expected memory or rocksdb");
}

inline std::string read_log_levels(const std::string& text, Options& to) {
  constexpr std::string_view own[] = {"server", "http"};
  std::string clean;
  for (const std::string_view part : input::list(text)) {
    clean += (clean.empty() ? "" : ",") + input::word(part);
    if (clean.ends_with("warn")) clean += "ing";
  }
  const auto levels = raft::parse_log_levels(clean, own);
  if (levels) to.log.levels = *levels;
  return expect(levels.has_value(),
                "expected debug, info, warning or error, for all or by component: server, http, "
                "store, raft, net, storage; for example raft=debug,http=warning,info");
}

inline std::string read_log_format(const std::string& text, Options& to) {
  const std::string word = input::word(text);
  to.log.format = word == "json" ? raft::LogFormat::json : raft::LogFormat::text;
  return expect(word == "json" || word == "text", "expected text or json");
}

}  // namespace kv::flag_readers
