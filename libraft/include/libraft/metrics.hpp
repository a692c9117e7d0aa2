// The state of a node as metrics for Prometheus.
#pragma once

#include <string>
#include <vector>

#include <libraft/status.hpp>

namespace raft {

/// Returns the `raft_*` metrics of one node in Prometheus's text format 0.0.4. Pass the status of
/// each of its groups, and Node::transport_status(). The samples of a group other than 0 have the
/// label `group`. The text does not depend on the locale.
std::string metrics_text(const std::vector<Status>& groups, const TransportStatus& transport);

}  // namespace raft
