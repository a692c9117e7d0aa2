// What a transport gives to its links: the node's identity, time, randomness, and dialling.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/transport.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/link_rules.hpp"
#include "util/log.hpp"
#include "util/unique_function.hpp"

namespace raft::wire {

/// Makes a connection of a newly opened stream. Called once; the stream is closed if the function
/// is dropped uncalled. `own.target` is the node that a dialler dials.
using Opened =
    util::UniqueFunction<std::shared_ptr<Connection>(const Hello& own, Connection::Owner& owner)>;

/// One attempt to open a stream.
class Dial {
 public:
  virtual ~Dial() = default;
  /// Ends the attempt; its function is not called any more.
  virtual void cancel() = 0;
};

/// Lives as long as the transport, and is used on its strand.
class LinkEnvironment {
 public:
  using Dialled = util::UniqueFunction<void(Result<Opened>)>;

  virtual ~LinkEnvironment() = default;
  LinkEnvironment(const LinkEnvironment&) = delete;
  LinkEnvironment& operator=(const LinkEnvironment&) = delete;

  NodeId own() const { return own_; }
  const LinkRules& rules() const { return rules_; }
  TransportHandler& handler() const { return handler_; }
  const util::Log& log() const { return log_; }

  /// Since any fixed instant. Never falls.
  virtual Duration now() const = 0;
  /// Uniform over all 64-bit values. Only spreads waiting times.
  virtual std::uint64_t random() = 0;
  /// Calls the function in a later turn, after the delay; never once the transport is closed, so
  /// the function may refer to objects that live as long.
  virtual void after(Duration delay, util::UniqueFunction<void()> function) = 0;
  /// Waits for `pause`, then tries to connect for at most LinkRules::connect_timeout. `done` is
  /// called once, never from within this call. Errors: invalid_argument (not an address), timed_out
  /// (no connection); both say why.
  virtual std::shared_ptr<Dial> dial(const std::string& address, Duration pause, Dialled done) = 0;

 protected:
  LinkEnvironment(NodeId own, const LinkRules& rules, TransportHandler& handler, util::Log log)
      : own_(own), rules_(rules), handler_(handler), log_(std::move(log)) {}

 private:
  const NodeId own_;
  const LinkRules rules_;
  TransportHandler& handler_;
  const util::Log log_;
};

}  // namespace raft::wire
