// How a node enters its cluster: it bootstraps one, joins one, or resumes from its data.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <optional>
#include <string>

#include <libraft/log_writer.hpp>
#include <libraft/node.hpp>
#include "kvserver/config/options.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/find_cluster.hpp"
#include "kvserver/daemon/shutdown.hpp"

namespace kv {

/// Fails if the data directory holds no data and no flag specifies whether to bootstrap or join.
/// Called before the node writes any files.
Failure refuse_to_guess(const Options& options);
/// Verifies the backup file specified by --restore, if this start will restore it.
Failure verify_restore(const Options& options);
/// Whether the stopped node in directory `data` has an intact log, and peers from which it can
/// fetch a new copy of its store.
bool can_heal(const std::string& data);

/// Bootstraps, joins or resumes a cluster when the node starts. Use it only on the node's executor.
class Joining {
 public:
  /// All arguments must outlive this object. `data` is the data directory.
  Joining(const Options& options, const std::string& data, const Contacts& contacts,
          raft::Node& node, Shutdown& shutdown, const raft::LogWriter& log)
      : options_(options),
        data_(data),
        contacts_(contacts),
        node_(node),
        shutdown_(shutdown),
        log_(log) {}

  /// Decides how to start the group. Returns nothing if the node is shutting down, in which case
  /// the reason has been logged.
  boost::asio::awaitable<std::optional<raft::Founding>> decide();
  /// Stores the started `group`, which must outlive this object. Also guards against a single-node
  /// cluster created by mistake: a sole member shuts down if a node listed in --members belongs to
  /// a different cluster.
  void attach(const raft::Group& group);
  /// Asks a member to add this node as a learner, and begins the shutdown if that fails. Call it
  /// after the group has started.
  boost::asio::awaitable<void> ask_to_be_added(std::string http_address);
  /// With --join, waits until the cluster has accepted this node or the node is shutting down.
  boost::asio::awaitable<void> wait_until_accepted() const;
  /// Polls the --join addresses during a bootstrap with --members. If a cluster already exists,
  /// stops the group and returns the settings for joining it. Otherwise returns nothing.
  boost::asio::awaitable<std::optional<raft::Founding>> reconsider();
  /// Returns true if `error` stopped the bootstrap because a peer already belongs to a cluster, and
  /// --join is set. reconsider() then joins that cluster.
  bool joins_after(const raft::Error& error);
  /// Whether this start has found no cluster to join, and has begun a bootstrap with --members.
  bool is_founding() const { return is_founding_; }

  /// The exit code for an error that has ended the group.
  int exit_code_for(raft::Errc error) const;
  /// Returns advice for the operator, to append to the message of an error that stopped the group.
  /// Returns "" if the error is not about membership.
  std::string advice(const raft::Error& failure) const;

 private:
  boost::asio::awaitable<std::optional<raft::Founding>> found_or_join();
  raft::Founding resume(const raft::NodeIdentity& identity);
  boost::asio::awaitable<void> look_for_members(raft::NodeIdentity identity);
  boost::asio::awaitable<std::optional<raft::Founding>> join();
  void refuse_other_cluster(const std::string& flag, raft::ClusterId other);
  std::string leads_to(const std::string& flag, raft::ClusterId other) const;
  bool is_only_member() const;
  std::string ignored(const std::string& flag, const raft::NodeIdentity& identity) const;

  const Options& options_;
  const std::string& data_;
  const Contacts& contacts_;
  raft::Node& node_;
  Shutdown& shutdown_;
  const raft::LogWriter& log_;
  const raft::Group* group_ = nullptr;
  bool is_founding_ = false;      // This node is bootstrapping with the nodes in --members.
  bool has_met_cluster_ = false;  // This node found an existing cluster while bootstrapping.
};

}  // namespace kv
