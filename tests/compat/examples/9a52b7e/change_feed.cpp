// A change feed that reports each command once, with its reply, and recovers when it has fallen
// behind the log. Each word of the input draws a ticket, and the feed catches up after each line.
#include <cstdlib>
#include <iostream>
#include <libraft/server.hpp>
#include <sstream>
#include <string>

namespace {

struct Tickets final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++drawn); }
  std::string save() const override { return std::to_string(drawn); }
  void load(const std::string& saved) override { drawn = std::stol(saved); }
  long drawn = 0;
};

/// A change feed. The log stores no replies, so the feed recomputes them on a copy of Tickets.
class Feed {
 public:
  Feed(raft::Server& server, const Tickets& replicated)
      : server_(server), replicated_(replicated) {}

  /// Reports the commands up to `last`. To follow the log forever, retry when read_log() times out.
  void report_up_to(raft::Index last) {
    while (next_ <= last) {
      try {
        report(server_.read_log(next_));
      } catch (const raft::Failure& failure) {
        if (failure.code() != raft::Errc::compacted) throw;
        start_over();
      }
    }
  }

 private:
  void report(const raft::LogPage& page) {
    for (const raft::LoggedCommand& logged : page.commands) {
      const std::string reply = copy_.apply(
          {logged.id.index, logged.id.term, logged.time, logged.command, logged.version});
      std::cout << logged.command << " has ticket " << reply << '\n';
    }
    next_ = page.next;
  }

  // Copies the current state and its index in one read, so no command is missed or counted twice.
  void start_over() {
    server_.read(raft::ReadLevel::stale, [&](raft::Index applied) {
      copy_.load(replicated_.save());
      next_ = applied.next();
    });
    std::cout << "missed some; " << copy_.drawn << " tickets are drawn\n";
  }

  raft::Server& server_;
  const Tickets& replicated_;
  Tickets copy_;  ///< Has applied all commands before `next_`.
  raft::Index next_{1};
};

}  // namespace

int main(int argc, char** argv) try {
  raft::ServerOptions options{.id = 1, .data_dir = argc > 1 ? argv[1] : "feed-data"};
  options.control_socket = true;
  options.node.listen = "127.0.0.1:0";
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { std::_Exit(1); };
  options.group.founding = raft::bootstrap_alone();
  // Keep the log short, so that a long input line shows how the feed recovers from compaction.
  options.group.retention = {.snapshot_log_entries = 50, .trailing_entries = 10};
  Tickets tickets;
  raft::Server server(options, tickets);
  Feed feed(server, tickets);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    raft::Index last;
    for (std::string name; words >> name;) last = server.propose(name).id.index;
    feed.report_up_to(last);
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
