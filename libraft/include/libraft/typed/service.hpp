// A Server whose commands, replies and queries have types.
#pragma once

#include <libraft/server.hpp>
#include <libraft/typed/machine.hpp>

namespace raft {

/// As Applied, with a typed reply.
template <class Command>
struct Executed {
  Reply<Command> reply;
  EntryId id;
};

/// The calls of Service and of its leader's job. Threads, deadlines and errors are those of
/// `Port`, which is Server or Leadership.
///
/// A *query* is a function that takes `const State&`, and optionally the Index of the last applied
/// entry. It runs between two applies, and returns copies.
template <class State, class Port>
class TypedCalls {
 public:
  /// Returns the machine of the node. It is called for each run of a query.
  using FindMachine = std::function<TypedMachine<State>&()>;

  TypedCalls(Port& port, FindMachine machine) : port_(port), machine_(std::move(machine)) {}

  /// Applies the command exactly once, and returns its reply. `options` may be a Session.
  template <class Command>
  Reply<Command> execute(const Command& command, const ProposeOptions& options = {}) const {
    return propose(command, options).reply;
  }
  /// The same, with the command's place in the log.
  template <class Command>
  Executed<Command> propose(const Command& command, const ProposeOptions& options = {}) const {
    using Of = Codec<State>;
    const Applied applied =
        port_.propose(Of::encode(command), Of::template options_for<Command>(options));
    return {Of::template decode_reply<Command>(applied.reply), applied.id};
  }

  /// Waits until the query's result is true, as Server::read_when() does. The query runs again only
  /// after a write to a key that it has looked up, or within a scan that it has begun. So it must
  /// depend on the state alone.
  template <class Query>
  auto read_when(Query&& query, Duration timeout = forever) const {
    detail::Watch watch;
    return port_.read_when([&](Index applied) { return machine_().run(query, applied, watch); },
                           timeout, watch.notifier.get());
  }

 protected:
  Port& port_;
  FindMachine machine_;
};

/// A Leadership with typed calls, for the job of Service::while_leading().
template <class State>
class Leader : public TypedCalls<State, Leadership> {
 public:
  using TypedCalls<State, Leadership>::TypedCalls;

  Term term() const { return this->port_.term(); }
  void sleep(Duration duration) const { this->port_.sleep(duration); }
};

/// One replica of a typed state machine.
template <class State>
class Service : public TypedCalls<State, Server> {
 public:
  /// Starts a Server, with State::version as its GroupOptions::machine_version. The machine must
  /// outlive the service.
  Service(ServerOptions options, TypedMachine<State>& machine)
      : Service(start(std::move(options), machine), machine) {}
  /// Uses a server that runs already, as sim::service_of() does.
  using TypedCalls<State, Server>::TypedCalls;

  /// Runs a query, as Server::read() does.
  template <class Query>
  auto read(Query&& query) const {
    return read(ReadLevel::linearizable, query);
  }
  template <class Query>
  auto read(ReadLevel level, Query&& query, Duration deadline = {}) const {
    return server().read(
        level, [&](Index applied) { return this->machine_().run(query, applied); }, deadline);
  }

  /// As Server::while_leading(), for a job that takes a `Leader<State>&`.
  template <class Job>
  void while_leading(Job&& job) const {
    server().while_leading([&](Leadership& leadership) {
      Leader<State> leader(leadership, this->machine_);
      job(leader);
    });
  }

  void stop() const { server().stop(); }
  /// For the status, the members and backups.
  Server& server() const { return this->port_; }

 private:
  static std::shared_ptr<Server> start(ServerOptions options, TypedMachine<State>& machine) {
    options.group.machine_version = State::version;
    return std::make_shared<Server>(std::move(options), machine.state_machine());
  }
  Service(std::shared_ptr<Server> owned, TypedMachine<State>& machine)
      : TypedCalls<State, Server>(
            *owned, [&machine]() -> auto& { return machine; }),
        owned_(std::move(owned)) {}

  std::shared_ptr<Server> owned_;  ///< Copies of a service share it. Null if the server is lent.
};

}  // namespace raft
