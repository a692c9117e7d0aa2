#include "tidy/layer_rules.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <regex>
#include <set>
#include <string_view>

namespace tidy {

namespace {

using Names = std::set<std::string, std::less<>>;

// Each layer with those whose headers it may use besides its own. docs/internals/architecture.md
// draws it.
const std::map<std::string, Names, std::less<>>& layers() {
  static const std::map<std::string, Names, std::less<>> table = {
      {"util", {}},
      {"protocol", {"util"}},
      {"core", {"util", "protocol"}},
      {"wire", {"util", "protocol"}},
      {"storage", {"util", "protocol"}},
      {"legacy", {"util", "protocol", "storage"}},
      {"replica", {"util", "protocol", "core", "storage"}},
      {"net", {"util", "protocol", "wire"}},
      {"server", {"util"}},
      {"control", {"util", "storage"}},
      {"node",
       {"util", "protocol", "core", "wire", "storage", "legacy", "replica", "server", "net",
        "control"}},
      {"sandbox", {"util", "core"}},
      {"sim", {"util", "protocol", "core", "wire", "storage", "replica", "server", "sandbox"}},
  };
  return table;
}

bool starts_with_any(std::string_view text, std::initializer_list<std::string_view> starts) {
  return std::any_of(starts.begin(), starts.end(),
                     [&](std::string_view start) { return text.starts_with(start); });
}

bool is_threads(std::string_view header) {
  static const Names names = {"thread",     "mutex",     "shared_mutex", "condition_variable",
                              "future",     "semaphore", "latch",        "barrier",
                              "stop_token", "pthread.h"};
  return names.contains(header);
}

// What gives other results on another machine, library or run.
bool is_nondeterministic(std::string_view header) {
  return header == "random" || header == "ctime" || header.starts_with("unordered_");
}

// The layers that the simulator runs as they are: no threads, no clock, no chance.
bool is_simulated(std::string_view layer) {
  static const Names names = {"protocol", "core", "wire", "replica", "sim"};
  return names.contains(layer);
}

// "core" for libraft/src/core/log.cpp, "" for what is not of a layer.
std::string layer_of(const fs::path& file) {
  if (!is_below(file, "libraft/src")) return {};
  return std::next(file.begin(), 2)->string();
}

std::optional<std::string> why_not_public(const fs::path& file, std::string_view header) {
  const bool boost = header.starts_with("boost/");
  static const Names of_node = {"node.hpp", "completion.hpp", "operations.hpp"};
  if (header.starts_with("boost/asio/") && of_node.contains(file.filename().native())) return {};
  if (header.starts_with("boost/system/") && file.filename() == "error_code.hpp") return {};
  if (boost)
    return "of the public headers only node.hpp and its parts know Asio, and error_code.hpp "
           "Boost.System";
  if (header.starts_with("rocksdb/")) return "no public header includes RocksDB";
  if (header.find('/') != header.npos && !header.starts_with("libraft/")) {
    return "public headers include the standard library and each other";
  }
  return {};
}

// The same for kvserver's folders. Its top, app and main, may use all of them.
const std::map<std::string, Names, std::less<>>& server_layers() {
  static const std::map<std::string, Names, std::less<>> table = {
      {"kv", {}},
      {"cache", {"kv"}},
      {"http", {}},
      {"input", {}},
      {"api", {"kv", "cache", "http", "input"}},
      {"ui", {"api"}},
      {"legacy", {}},
      {"kvctl", {"input", "clients"}},
      {"process", {"kv", "cache", "http", "input", "api", "legacy"}},
  };
  return table;
}

std::optional<std::string> why_not_server_layer(const fs::path& file, const fs::path& header) {
  const std::string layer = std::next(file.begin())->string();
  const auto rules = server_layers().find(layer);
  if (rules == server_layers().end()) return {};
  if (is_below(header, "kvserver")) {
    const std::string other = std::next(header.begin())->string();
    if (other != layer && !rules->second.contains(other)) return layer + " must not know " + other;
  }
  const std::string name = header.string();
  const bool is_socket = name == "boost/asio.hpp" ||
                         starts_with_any(name, {"boost/asio/ip", "boost/asio/ssl", "sys/socket"});
  if (is_socket && layer != "http" && layer != "process") return layer + " knows no sockets";
  if (layer == "kv" && name.starts_with("boost/asio")) return "kv knows no Asio";
  if ((layer == "kv" || layer == "cache") && starts_with_any(name, {"boost/beast", "boost/json"})) {
    return layer + " knows no protocol";
  }
  return {};
}

std::optional<std::string> why_not_server(const fs::path& file, std::string_view header) {
  if (auto reason = why_not_server_layer(file, header)) return reason;
  // A header would pass it on to the other layers.
  const bool may_know_versions = is_below(file, "kvserver/kv") && file.extension() == ".cpp";
  if (header == "kvserver/kv/features.hpp" && !may_know_versions) {
    return "only the sources in kv tell old cluster versions apart";
  }
  if (layers().contains(header.substr(0, header.find('/')))) {
    return "kvserver uses the public headers of libraft only";
  }
  if (header.starts_with("libraft/src")) return "kvserver uses the public headers of libraft only";
  if (header.starts_with("rocksdb/")) return "kvserver knows RocksDB as a map on disk only";
  if (header.starts_with("boost/beast") && file.extension() == ".hpp") {
    return "Beast takes seconds to compile: include it in a .cpp file";
  }
  return {};
}

bool names_rocksdb(const fs::path& file) {
  static const Names stems = {"disk_map",       "map_database",   "rocks_common", "rocks_engine",
                              "rocks_iterator", "rocks_splitter", "summary",      "wal_files"};
  return stems.contains(file.stem().native());
}

// The parts of storage that are for real disks and threads; the rest is logic.
bool is_real_storage(std::string_view header) {
  return starts_with_any(
      header, {"storage/storage_thread", "storage/rocks_engine", "storage/posix_files",
               "storage/directory_lock", "storage/map_database", "storage/rocks_common"});
}

std::optional<std::string> why_not_layer(const std::string& layer, const fs::path& file,
                                         std::string_view header) {
  const auto rules = layers().find(layer);
  if (rules == layers().end()) return "libraft/src/" + layer + " is not a known layer";

  const std::string_view first = header.substr(0, header.find('/'));
  if (first != header && first != layer && layers().contains(first) &&
      !rules->second.contains(first)) {
    return layer + " must not know " + std::string(first);
  }
  if (header.starts_with("boost/asio") && layer != "net" && layer != "node") {
    return "only net and node know Asio";
  }
  if (header.starts_with("boost/beast")) return "libraft knows no HTTP";
  const bool brings_rocksdb = header.starts_with("rocksdb/") ||
                              header == "storage/map_database.hpp" ||
                              header == "storage/rocks_common.hpp";
  if (brings_rocksdb && !names_rocksdb(file)) return "only the databases of storage name RocksDB";
  if (header.starts_with("openssl/") && file.filename() != "tls.cpp") {
    return "only tls.cpp names OpenSSL";
  }
  if (header.starts_with("boost/") && (layer == "core" || layer == "protocol")) {
    return layer + " uses the standard library only";
  }
  if (layer == "core" && header == "util/log.hpp") return "core tells what happened by notes";
  if (!is_simulated(layer)) return {};
  if (is_threads(header) || header == "util/mutex.hpp") return layer + " has no threads";
  if (is_nondeterministic(header)) return layer + " must give the same results everywhere";
  if (is_real_storage(header)) return layer + " knows storage's logic, not its disk";
  return {};
}

}  // namespace

std::optional<std::string> included(const std::string& line) {
  static const std::regex pattern(R"(^\s*#\s*include\s*[<"]([^>"]+)[>"].*)");
  std::smatch match;
  if (line.find("include") == std::string::npos || !std::regex_match(line, match, pattern))
    return {};
  return match[1].str();
}

std::optional<std::string> why_not_include(const fs::path& file, const std::string& header) {
  if (is_below(file, "libraft/include")) return why_not_public(file, header);
  if (is_below(file, "kvserver/clients")) return {};  // Users' code, no part of the server.
  if (is_below(file, "kvserver")) return why_not_server(file, header);
  if (const std::string layer = layer_of(file); !layer.empty()) {
    return why_not_layer(layer, file, header);
  }
  return {};
}

std::optional<std::string> why_not_line(const fs::path& file, const std::string& line) {
  static const std::regex pattern(
      R"(\b(steady_clock|system_clock|high_resolution_clock|clock_gettime|gettimeofday)\b|)"
      R"(\bstd::(thread|jthread|mutex|rand|random_device|unordered_\w+)\b)");
  const std::string layer = layer_of(file);
  std::smatch match;
  if (!is_simulated(layer) || !std::regex_search(line, match, pattern)) return {};
  return layer + " must not use " + match.str();
}

}  // namespace tidy
