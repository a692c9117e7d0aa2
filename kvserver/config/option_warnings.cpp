#include "kvserver/config/option_warnings.hpp"

#include <filesystem>

#include "kvserver/config/usage.hpp"
#include "kvserver/input/paths.hpp"

namespace kv {

void warn_of_secrets(const Settings& settings, std::vector<std::string>& warnings) {
  for (const std::string name :
       {"token-file", "join-token-file", "tls-cert", "tls-key", "tls-ca", "http-cert"}) {
    const std::string& file = settings.text(name);
    if (settings.is_given(name) && file.empty()) {
      warnings.push_back("--" + name + " is given but empty, which turns it off");
    }
    using std::filesystem::perms;
    std::error_code error;
    const perms mode = std::filesystem::status(file, error).permissions();
    if (name.ends_with("token-file") && !error && (mode & perms::others_read) != perms::none) {
      warnings.push_back("every user may read the tokens in " + file +
                         "; take that away with chmod o-r " + input::quoted_for_shell(file));
    }
  }
}

void warn_of_slips(const Settings& settings, const Options& options,
                   std::vector<std::string>& warnings) {
  for (const std::string name : {"data", "raft"}) {
    if (!options.dev || !settings.is_given(name) || settings.is_typed(name)) continue;
    if (settings.text(name).empty()) continue;
    warnings.push_back(name + " = '" + shown_text(settings.text(name)) +
                       "' is ignored, since --dev runs a temporary node");
  }
  if (options.join_lacks_tls()) {
    warnings.emplace_back(
        "--join needs HTTPS, but without --tls-cert and --tls-key this node uses plain "
        "HTTP, and sends no token");
  }
  if (!options.restore.empty() && !options.is_founder()) {
    warnings.push_back("--restore is ignored on this node; give it to node " +
                       raft::to_string(options.members.front().id) + ", which creates the cluster");
  }
  if (!options.members.empty() && options.listed() == nullptr && options.join.empty() &&
      !options.join_wait) {
    warnings.push_back("--members does not list node " + raft::to_string(options.node) +
                       ", so its first start needs --join");
  }
}

}  // namespace kv
