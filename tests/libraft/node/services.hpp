// Servers with a list of words, for the tests of what a service does with them.
#pragma once

#include <catch2/catch.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <libraft/server.hpp>
#include "tests/libraft/node/nodes.hpp"

namespace test {

class Services {
 public:
  /// For the next start(), which sets the id, the directory and the way to start.
  raft::ServerOptions options{.node = {.listen = "127.0.0.1:0"}};

  raft::Server& start(std::uint64_t id, raft::Founding how) {
    options.id = id;
    options.data_dir = path(std::to_string(id));
    options.group.founding = std::move(how);
    Service& service = services_[id];
    service.server = std::make_unique<raft::Server>(options, service.words);
    return *service.server;
  }
  /// Node 1 bootstraps and adds the others.
  void start_cluster(std::uint64_t size) {
    raft::Server& first = start(1, raft::bootstrap_alone());
    for (std::uint64_t id = 2; id <= size; ++id) {
      first.add_member(id, start(id, raft::wait_to_be_added()).address());
    }
  }
  void stop(std::uint64_t id) { services_.erase(id); }

  raft::Server& operator[](std::uint64_t id) { return *services_.at(id).server; }
  /// Only within a read.
  const std::vector<std::string>& words(std::uint64_t id) { return services_.at(id).words.words(); }
  std::size_t count(std::uint64_t id, raft::ReadLevel level = raft::ReadLevel::linearizable,
                    raft::Duration deadline = {}) {
    return (*this)[id].read(
        level, [&] { return words(id).size(); }, deadline);
  }
  std::string members(std::uint64_t id) {
    return to_string(*(*this)[id].status().membership.membership);
  }
  std::string path(const std::string& name) const { return folder_.path() + "/" + name; }

 private:
  struct Service {
    Words words{true};
    std::unique_ptr<raft::Server> server;
  };

  TemporaryFolder folder_;
  std::map<std::uint64_t, Service> services_;
};

/// "code: text" of the Failure that `call` throws.
template <class Call>
std::string failure_of(Call call) {
  try {
    call();
  } catch (const raft::Failure& failure) {
    return std::string(to_string(failure.code())) + ": " + failure.what();
  }
  return "no failure";
}

}  // namespace test
