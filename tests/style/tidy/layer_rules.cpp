#include "tests/style/tidy/layer_rules.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <regex>
#include <set>
#include <string_view>
#include <vector>

namespace tidy {

namespace {

using Names = std::set<std::string, std::less<>>;

using Layers = std::map<std::string, Names, std::less<>>;

// Each folder of libraft with those whose headers it may use besides its own. A subfolder without a
// row belongs to its parent. docs/internals/architecture.md draws it.
const Layers& layers() {
  static const Layers table = {
      {"util", {}},
      {"protocol", {"util"}},
      {"core", {"util", "protocol"}},
      {"storage", {"util", "protocol"}},
      {"storage/rocks", {"util", "protocol", "storage"}},
      {"map", {"util"}},
      {"map/rocks", {"util", "storage", "storage/rocks", "map"}},
      {"legacy", {"util", "protocol", "storage", "storage/rocks"}},
      {"transport", {"util", "protocol"}},
      {"transport/tcp", {"util", "protocol", "transport"}},
      {"replica", {"util", "protocol", "core", "storage"}},
      {"server", {"util"}},
      {"typed", {"util"}},
      {"node/control", {"util", "storage", "transport"}},
      {"node",
       {"util", "protocol", "core", "storage", "storage/rocks", "legacy", "transport",
        "transport/tcp", "replica", "server", "node/control"}},
      {"sim/sandbox", {"util", "core"}},
      {"sim",
       {"util", "protocol", "core", "storage", "transport", "replica", "server", "sim/sandbox"}},
  };
  return table;
}

// The innermost folder around `path` that has a row in `table`, or "" if there is none.
std::string layer_in(const Layers& table, const fs::path& path) {
  fs::path folder = path.parent_path();
  while (folder.has_relative_path() && !table.contains(folder.native()))
    folder = folder.parent_path();
  return folder.relative_path().native();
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
  static const Names names = {"protocol", "core", "transport", "replica", "typed", "sim"};
  return names.contains(layer);
}

// "core" for libraft/src/core/log.cpp, "" for what is not of a layer.
std::string layer_of(const fs::path& file) {
  return layer_in(
      layers(), file.lexically_relative(is_below(file, "libraft/sim") ? "libraft" : "libraft/src"));
}

std::optional<std::string> why_not_public(const fs::path& file, std::string_view header) {
  const bool boost = header.starts_with("boost/");
  static const Names of_node = {"node.hpp", "completion.hpp", "operations.hpp"};
  if (header.starts_with("boost/asio/") && of_node.contains(file.filename().native())) return {};
  if (header.starts_with("boost/system/") && file.filename() == "error_code.hpp") return {};
  if (header.starts_with("boost/describe/") && file.filename() == "reflection.hpp") return {};
  if (boost)
    return "of the public headers only node.hpp and its parts know Asio, error_code.hpp "
           "Boost.System, and reflection.hpp Boost.Describe";
  if (header.starts_with("rocksdb/")) return "no public header includes RocksDB";
  if (header.find('/') != header.npos && !header.starts_with("libraft/")) {
    return "public headers include the standard library and each other";
  }
  return {};
}

// The same for kvserver's folders. Its main.cpp may use all of them.
const Layers& server_layers() {
  static const Layers table = {
      {"store", {}},
      {"cache", {"store"}},
      {"http", {}},
      {"input", {}},
      {"diagnosis", {}},
      {"api", {"store", "cache", "http", "input", "diagnosis"}},
      {"api/ui", {"api"}},
      {"legacy", {}},
      {"config", {"store", "input", "api"}},
      {"daemon", {"store", "cache", "http", "input", "diagnosis", "api", "legacy", "config"}},
      {"commands", {"store", "http", "input", "api", "legacy", "config", "daemon"}},
      {"clients", {}},
      {"kvctl", {"input", "diagnosis", "clients"}},
  };
  return table;
}

std::optional<std::string> why_not_server_layer(const fs::path& file, const fs::path& header) {
  if (file.parent_path() == "kvserver") return {};
  const std::string layer = layer_in(server_layers(), file.lexically_relative("kvserver"));
  if (layer.empty()) return file.parent_path().native() + " is not a known layer";
  if (is_below(header, "kvserver")) {
    const std::string other = layer_in(server_layers(), header.lexically_relative("kvserver"));
    if (other != layer && !server_layers().at(layer).contains(other))
      return layer + " must not know " + header.parent_path().native();
  }
  const std::string name = header.string();
  const bool is_socket = name == "boost/asio.hpp" ||
                         starts_with_any(name, {"boost/asio/ip", "boost/asio/ssl", "sys/socket"});
  if (is_socket && layer != "http" && layer != "daemon") return layer + " knows no sockets";
  if (layer == "store" && name.starts_with("boost/asio")) return "store knows no Asio";
  if ((layer == "store" || layer == "cache") &&
      starts_with_any(name, {"boost/beast", "boost/json"})) {
    return layer + " knows no protocol";
  }
  return {};
}

std::optional<std::string> why_not_server(const fs::path& file, std::string_view header) {
  if (auto reason = why_not_server_layer(file, header)) return reason;
  // A header would pass it on to the other layers.
  const bool may_know_versions = is_below(file, "kvserver/store") && file.extension() == ".cpp";
  if (header == "kvserver/store/features.hpp" && !may_know_versions) {
    return "only the sources in store tell old cluster versions apart";
  }
  if (!layer_in(layers(), header).empty()) {
    return "kvserver uses the public headers of libraft only";
  }
  if (starts_with_any(header, {"libraft/src", "libraft/sim/", "libraft/detail"})) {
    return "kvserver uses the public headers of libraft only";
  }
  if (header.starts_with("rocksdb/")) return "kvserver knows RocksDB as a map on disk only";
  if (header.starts_with("boost/beast") && file.extension() == ".hpp") {
    return "Beast takes seconds to compile: include it in a .cpp file";
  }
  return {};
}

// The position of a file below libraft/src in the order that replica/README.md shows, if it has
// one.
std::optional<std::size_t> rank_in_replica(const fs::path& file) {
  static const std::vector<Names> order = {
      {"ports", "budget", "peer_window", "serial_queue", "tuned_options", "error_texts"},
      {"machine"},
      {"lifecycle"},
      {"context", "clock", "leader_clock", "versions"},
      {"sleep"},
      {"requests"},
      {"snapshots"},
      {"repair"},
      {"members"},
      {"replica", "receiving", "advancing", "status", "options_check"},
      {"bootstrap"},
      {"host"},
  };
  const std::string part = file.lexically_relative("replica").begin()->stem().native();
  for (std::size_t rank = 0; rank < order.size(); ++rank) {
    if (order[rank].contains(part)) return rank;
  }
  return {};
}

std::optional<std::string> why_not_in_replica(const fs::path& file, const fs::path& header) {
  const auto rank = rank_in_replica(file);
  if (!rank) return file.native() + " has no place in the order of replica";
  if (rank_in_replica(header) <= rank) return {};
  return header.native() + " comes later in the order of replica";
}

bool may_know_rocksdb(std::string_view layer) { return layer.ends_with("/rocks"); }

// Whether the header is one of RocksDB's, or includes one.
bool brings_rocksdb(std::string_view header) {
  if (!may_know_rocksdb(layer_in(layers(), header))) return header.starts_with("rocksdb/");
  return std::ranges::any_of(lines_of(fs::path("libraft/src") / header), [](const Line& line) {
    const auto inner = included(line.text);
    return inner && brings_rocksdb(*inner);
  });
}

std::optional<std::string> why_not_layer(const fs::path& file, std::string_view header) {
  const std::string layer = layer_of(file);
  if (layer.empty()) return file.parent_path().native() + " is not a known layer";

  const std::string other = layer_in(layers(), header);
  if (!other.empty() && other != layer && !layers().at(layer).contains(other)) {
    return layer + " must not know " + other;
  }
  if (layer == "replica" && other == layer) {
    if (auto reason = why_not_in_replica(file.lexically_relative("libraft/src"), header))
      return reason;
  }
  if (header.starts_with("boost/asio") && layer != "transport/tcp" && layer != "node") {
    return "only transport/tcp and node know Asio";
  }
  if (header.starts_with("boost/beast")) return "libraft knows no HTTP";
  if (!may_know_rocksdb(layer) && brings_rocksdb(header))
    return "only the folders rocks know RocksDB";
  if (header.starts_with("openssl/") && file.filename() != "tls.cpp" &&
      file.filename() != "quick_hash.cpp") {
    return "only tls.cpp and quick_hash.cpp name OpenSSL";
  }
  if (header.starts_with("boost/") && (layer == "core" || layer == "protocol")) {
    return layer + " uses the standard library only";
  }
  if (layer == "core" && header == "util/log.hpp") return "core tells what happened by notes";
  if (!is_simulated(layer)) return {};
  if (is_threads(header) || header == "util/mutex.hpp") return layer + " has no threads";
  if (is_nondeterministic(header)) return layer + " must give the same results everywhere";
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
  if (is_below(file, "libraft/src") || is_below(file, "libraft/sim"))
    return why_not_layer(file, header);
  return {};
}

std::optional<std::string> why_not_line(const fs::path& file, const std::string& line) {
  static const std::regex pattern(
      R"(\b(steady_clock|system_clock|high_resolution_clock|clock_gettime|gettimeofday)\b|)"
      R"(\bstd::(thread|jthread|mutex|rand|random_device|unordered_\w+)\b)");
  const std::string layer = layer_of(file);
  if (layer == "replica" && line.find("context_.ports.driver.now()") != std::string::npos) {
    return "the parts of a replica take the time from Context::clock";
  }
  std::smatch match;
  if (!is_simulated(layer) || !std::regex_search(line, match, pattern)) return {};
  return layer + " must not use " + match.str();
}

}  // namespace tidy
