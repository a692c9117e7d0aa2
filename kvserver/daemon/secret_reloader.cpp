#include "kvserver/daemon/secret_reloader.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <filesystem>
#include <system_error>

#include "kvserver/config/exit_code.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

// To read a pipe again would block the node.
bool can_watch(const std::vector<std::string>& files) {
  return !files.empty() && std::ranges::all_of(files, [](const std::string& file) {
    std::error_code ignored;
    return std::filesystem::is_regular_file(file, ignored);
  });
}

}  // namespace

Failure SecretReloader::read() {
  if (Failure failure = read_secrets(options_, secrets_)) return failure;
  for (const std::string& warning : secrets_.warnings) log_.warning(warning);
  return {};
}

void SecretReloader::watch_hangups() {
  hangups_.async_wait([this](boost::system::error_code error, int) {
    if (error) return;
    reload_error_.clear();  // A signal always gets an answer in the log.
    reload("SIGHUP");
    watch_hangups();
  });
}

void SecretReloader::watch_secrets() {
  const std::vector<std::string> files = secret_files(options_);
  if (!can_watch(files)) return;
  file_watch_.emplace(files,
                      [this] { asio::post(context_, [this] { reload("changed on disk"); }); });
}

// Files are small, so this may be done where everything runs.
void SecretReloader::reload(const std::string& cause) {
  if (secret_files(options_).empty()) return log_.info(cause + ": there is nothing to reload");
  std::vector<std::string> warnings;
  std::string error = reload_tokens(warnings).text;
  if (const Failure failure = reload_certificates(warnings)) {
    error += (error.empty() ? "" : "; ") + failure.text;
  }
  const bool is_repeated = std::exchange(reload_error_, error) == error;
  callbacks_.reloaded();
  // The error may pass by itself, as when a certificate is not valid yet.
  if (!error.empty() && file_watch_) file_watch_->repeat();
  if (!error.empty() && is_repeated) return;
  for (const std::string& warning : warnings) log_.warning(warning);
  if (!error.empty()) return log_.error(cause + ": the former files stay in use: " + error);
  log_.info(cause + ": files of TLS and tokens reloaded");
}

// All files of TLS are good, or none is used.
Failure SecretReloader::reload_certificates(std::vector<std::string>& warnings) {
  Secrets read;
  if (Failure failure = read_certificates(options_, read)) return failure;
  if (options_.tls && !options_.tls->authority.empty()) {
    const auto accepted = callbacks_.reload_raft_tls();
    if (!accepted) return {exit_code::usage, accepted.error().detail};
  }
  secrets_.tls = std::move(read.tls);
  secrets_.expiry = std::move(read.expiry);
  warnings.insert(warnings.end(), read.warnings.begin(), read.warnings.end());
  return {};
}

Failure SecretReloader::reload_tokens(std::vector<std::string>& warnings) {
  if (!secrets_.tokens) return {};
  if (is_being_written(options_.token_file)) {
    return {exit_code::usage, "another process still writes " + options_.token_file};
  }
  const auto [tokens, outcome] = secrets_.tokens->reload(options_.token_file);
  if (tokens) secrets_.tokens = tokens;
  if (outcome) {
    warnings = tokens->warnings();
    return {};
  }
  if (tokens) log_.warning("what was deleted from " + options_.token_file + " is revoked");
  return {exit_code::usage, outcome.error().detail};
}

}  // namespace kv
