#include "kvserver/daemon/next_start.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>
#include <variant>

#include "kvserver/config/exit_code.hpp"
#include "kvserver/daemon/joining.hpp"
#include "kvserver/daemon/secrets.hpp"

namespace kv {
namespace {

std::set<std::string> pipes_of(const Configuration& running) {
  const Options& options = running.options;
  std::vector<std::string> files = secret_files(options);
  files.insert(files.end(), {running.file, options.join_token_file, options.http_tls.authority});
  std::error_code ignored;
  std::erase_if(files, [&](const std::string& file) {
    return file.empty() || std::filesystem::is_regular_file(file, ignored);
  });
  return {files.begin(), files.end()};
}

}  // namespace

Failure check_files(const Options& options, std::vector<std::string>& warnings) {
  if (Failure failure = refuse_misplaced_data(options.data)) return failure;
  Secrets secrets;
  if (const Failure failure = read_secrets(options, secrets))
    return {exit_code::usage, failure.text};
  warnings = secrets.warnings;
  Failure refusal = refuse_token_without_tls(options);
  if (refusal && !node_files(options.data).has_data()) return refusal;
  const auto contacts = read_contacts(options);
  return contacts ? verify_restore(options) : Failure{exit_code::usage, contacts.error().detail};
}

NextStart::NextStart(Configuration running, std::vector<std::string> arguments,
                     const raft::Node& node, Report report)
    : running_(std::move(running)),
      arguments_(std::move(arguments)),
      node_(node),
      pipes_(pipes_of(running_)),
      watch_({}, [this, report = std::move(report)] {
        std::string error = check();
        // Check again even if no file changes: the error may be temporary, as when a certificate is
        // not valid yet.
        if (!error.empty()) watch_.repeat();
        report(std::move(error));
      }) {
  watch_.repeat();  // Force a first check, which finds the files to watch.
}

std::string NextStart::check() {
  const auto parsed = is_pipe(running_.file) ? running_ : parse_options(arguments_);
  if (const auto* const early = std::get_if<EarlyExit>(&parsed)) {
    return early->text.substr(0, early->text.find('\n'));
  }
  Options next = std::get<Configuration>(parsed).options;
  // Watch the files that the next start needs. Leave out the TLS and token files if the running
  // node uses the same ones, because it already reloads them on a change and reports any errors.
  std::vector<std::string> files = secret_files(next);
  if (files == secret_files(running_.options)) files.clear();
  files.insert(files.end(), {running_.file, next.join_token_file, next.http_tls.authority});
  for (const std::string& data : {running_.options.data, next.data}) {
    for (const std::string& file : node_files(data).vital_paths()) files.push_back(file);
  }
  watch_.set_files(std::move(files));
  if (std::string error = next.dev ? "" : check_data(next); !error.empty()) return error;

  // Skip the settings whose files are pipes, because reading a pipe a second time would block.
  const auto pipe = [this](const std::string& file) { return is_pipe(file); };
  if (pipe(next.token_file)) next.token_file.clear();
  if (pipe(next.join_token_file)) next.join_token_file.clear();
  if (pipe(next.http_tls.authority) || std::ranges::any_of(secret_files(next), pipe)) {
    next.tls.reset();
  }
  std::vector<std::string> warnings;
  return check_files(next, warnings).text;
}

std::string NextStart::check_data(const Options& next) const {
  std::error_code error;
  for (const Options* const options : {&running_.options, &next}) {
    for (const std::string& file : node_files(options->data).vital_paths()) {
      if (options->dev || std::filesystem::exists(file, error)) continue;
      if (error) return "cannot use " + file + ": " + error.message();
      return file + " is missing; " +
             (options == &next ? "correct --data, or move the data while the node is stopped"
                               : "take a backup before you stop this node, and then replace this "
                                 "node while the other members have a majority");
    }
  }
  if (!running_.options.dev &&
      !std::filesystem::equivalent(running_.options.data, next.data, error)) {
    return "--data=" + next.data + " is not the directory that this node runs on";
  }
  if (next.node != running_.options.node) {
    return "--node=" + raft::to_string(next.node) + ": the data belongs to another node";
  }
  if (const Failure failure = prepare_data_folder(next.data)) return failure.text;
  const auto store = choose_store(next.data, next.store, bool{node_.identity().cluster});
  return store ? "" : store.error().detail;
}

bool NextStart::is_pipe(const std::string& file) const {
  std::error_code ignored;
  return pipes_.contains(file) || std::filesystem::is_other(file, ignored);
}

}  // namespace kv
