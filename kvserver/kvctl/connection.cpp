// Creates the client from the command-line options and environment variables.
#include <filesystem>
#include <sstream>

#include <libraft/tls.hpp>
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/kvctl/commands.hpp"
#include "kvserver/kvctl/output.hpp"

namespace kvctl {
namespace {

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::string setting(const Arguments& arguments, const std::string& option, const char* name) {
  return arguments.has(option) ? arguments.text(option) : variable(name);
}

// Returns the last `admin` token in `file` if that is a server's token file, and "" otherwise. This
// lets kvctl on a node's host reuse the server's file. Pipes are skipped: a pipe can be read only
// once, and the client library must still read its token from `file`.
std::string admin_token_in(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return {};
  const auto lines = kv::input::read_lines(file);
  if (!lines) return {};
  std::string last;
  for (const std::string& line : *lines) {
    std::istringstream words(line);
    std::string role;
    std::string token;
    if (words >> role >> token && kv::input::word(role) == "admin") {
      last = kv::input::unquote(token);
    }
  }
  return last;
}

// Keeps secrets out of error output. If the client library's `message` quotes the name of a missing
// file or an invalid URL, throws an error that omits the quoted text. That text may be a secret:
// for example, the user may have passed the token itself to --token-file.
void reject_without_quoting(const Arguments& arguments, const std::string& message) {
  for (const auto& [option, name] : {std::pair{"token-file", "KV_TOKEN_FILE"},
                                     std::pair{"key", "KV_KEY"}, std::pair{"cert", "KV_CERT"}}) {
    const std::string file = setting(arguments, option, name);
    std::error_code ignored;
    if (file.empty() || std::filesystem::exists(file, ignored)) continue;
    // If the message hides the path, it names the variable.
    if (message.find(file) == message.npos && message.find(name) == message.npos) continue;
    throw Failure(Exit::usage,
                  std::string("--") + option + " or " + name + " names no file that can be read");
  }
  if (const std::size_t at = message.rfind(cache_detail::not_a_url); at != std::string::npos) {
    throw Failure(Exit::usage, "a word of --urls or KV_URLS" + message.substr(at));
  }
}

// Lets libraft read the TLS files too, because OpenSSL names no cause to the client library. Pipes
// are left to the client library.
raft::Result<raft::TlsContext> examine_tls(const Arguments& arguments) {
  raft::TlsFiles files{setting(arguments, "cert", "KV_CERT"), setting(arguments, "key", "KV_KEY"),
                       setting(arguments, "ca", "KV_CA")};
  if (files.key.empty()) files.key = files.certificate;
  for (std::string* const file : {&files.certificate, &files.key, &files.authority}) {
    std::error_code ignored;
    if (!std::filesystem::exists(*file, ignored) || std::filesystem::is_other(*file, ignored)) {
      file->clear();
    }
  }
  // Starting OpenSSL would slow each command of a user without TLS.
  if ((files.certificate + files.key + files.authority).empty()) return raft::TlsContext{};
  return raft::read_tls(files);
}

}  // namespace

Cache open_cache(const Arguments& arguments) {
  Cache::Options options{.urls = arguments.text("urls"),
                         .ca = arguments.text("ca"),
                         .cert = arguments.text("cert"),
                         .key = arguments.text("key"),
                         .token_file = arguments.text("token-file")};
  if (options.urls.empty() && std::getenv("KV_URLS") == nullptr) options.urls = "localhost:6000";
  if (arguments.has("token-file") || variable("KV_TOKEN").empty()) {
    options.token = admin_token_in(setting(arguments, "token-file", "KV_TOKEN_FILE"));
  }
  options.patience = arguments.duration("patience").value_or(options.patience);
  options.timeout = arguments.duration("timeout").value_or(options.timeout);
  options.checks_server = false;  // request() and check_sender() identify the server.
  const auto tls = examine_tls(arguments);
  try {
    Cache cache = Cache::open(options);
    for (const std::string& warning : tls ? tls->warnings : std::vector{tls.error().detail}) {
      print_note("kvctl: warning: " + escaped(warning));
    }
    return cache;
  } catch (const std::invalid_argument& error) {
    reject_without_quoting(arguments, error.what());
    if (!tls) throw Failure(Exit::usage, tls.error().detail);
    throw;
  }
}

}  // namespace kvctl
