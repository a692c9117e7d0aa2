// The problems of a node and its cluster. `/v1/status`, the log, the dashboard and kvctl all show
// the list that diagnose() makes.
#pragma once

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>
#include <cstdint>
#include <string>
#include <vector>

namespace kv::diagnosis {

enum class Severity : std::uint8_t {
  critical,  ///< Requests fail, or the nodes' data differs.
  error,     ///< A member does not do its work.
  warning,   ///< All works, but something will fail later.
  notice,    ///< It may be intended.
};

struct Finding {
  std::string code;  ///< Programs rely on it, and troubleshooting.md lists it.
  Severity severity = Severity::error;
  std::uint64_t node = 0;  ///< The node that has the problem. 0: the cluster has it.
  std::string message{};   ///< One sentence. The log repeats it whenever it changes.
  std::string detail{};    ///< What this node knows beyond that, if anything.
  std::string remedy{};
  /// The log reports it only after so many seconds, because it is usual for a shorter time.
  unsigned log_delay = 0;
};

/// Returns the problems that a node's `/v1/status` and `/v1/cluster` show, the most severe first.
/// Since these are its only input, it reveals nothing else, and kvctl can call it for a node of an
/// older release. `now` is the Unix time.
std::vector<Finding> diagnose(const boost::json::value& status, const boost::json::value& cluster,
                              std::int64_t now);

/// "message (detail); remedy"
std::string to_string(const Finding& finding);

/// An item of `problems` in `/v1/status`.
boost::json::object to_json(const Finding& finding);
Finding from_json(const boost::json::value& item);

}  // namespace kv::diagnosis
