// Collects the unparsed value of each setting from the command line, the environment and the
// configuration file.
#pragma once

#include <boost/program_options/options_description.hpp>
#include <boost/program_options/parsers.hpp>
#include <boost/program_options/variables_map.hpp>
#include <map>
#include <string>
#include <vector>

namespace kv {

/// An exception for invalid options. parse_options() catches it, along with the exceptions of
/// Boost.Program_options.
struct Usage {
  std::string text;
};

/// Merges settings from several sources. If more than one source specifies a setting, the source
/// added first takes precedence. All functions may throw Usage or a Boost.Program_options
/// exception.
class Settings {
 public:
  /// Each flag in `described` must be a string with a default. A flag is a list if its value name
  /// ends with ",...". A line is appended to `warnings` for each ignored input, so `warnings` must
  /// outlive this object.
  Settings(const boost::program_options::options_description& described,
           std::vector<std::string>& warnings)
      : flags_(described), warnings_(warnings) {}

  void add_command_line(const std::vector<std::string>& arguments);
  void add_environment();
  void add_file(const std::string& path);

  const std::string& text(const std::string& name) const;
  bool is_on(const std::string& name) const;
  bool is_given(const std::string& name) const { return origins_.contains(name); }
  /// Whether the setting was given on the command line.
  bool is_typed(const std::string& name) const;

  [[noreturn]] void reject(const std::string& name, const std::string& expected) const;
  /// Throws if a variable KVSERVER_* names no setting, unless Kubernetes or Docker has made it.
  void reject_unknown_variables() const;
  /// Returns all settings and their sources, formatted as a configuration file.
  std::string print() const;

 private:
  std::vector<std::string> normalize(std::vector<std::string> words) const;
  bool is_list(const std::string& name) const;
  void add(const boost::program_options::parsed_options& parsed, const std::string& origin);
  void warn_if_overridden(const std::string& name, const std::string& value,
                          const std::string& origin);

  const boost::program_options::options_description flags_;
  std::vector<std::string>& warnings_;
  boost::program_options::variables_map values_;
  std::map<std::string, std::string> origins_;
  // The prefix "FILE:LINE: " for each setting that came from a file.
  std::map<std::string, std::string> places_;
  std::vector<std::string> unknown_variables_;
};

}  // namespace kv
