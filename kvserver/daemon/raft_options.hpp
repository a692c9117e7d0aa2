// Turns kvserver's flags into the options of libraft.
#pragma once

#include <string>

#include <libraft/log_writer.hpp>
#include <libraft/options.hpp>
#include "kvserver/config/options.hpp"

namespace kv {

/// `data` is the data directory. The caller sets `on_failure`.
raft::NodeOptions node_options(const Options& flags, const std::string& data,
                               const raft::LogWriter& log);

/// `http_address` is where clients reach this node.
raft::GroupOptions group_options(const Options& flags, raft::Founding founding,
                                 const std::string& http_address);

}  // namespace kv
