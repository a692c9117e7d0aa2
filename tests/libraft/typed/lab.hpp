// Drives a typed machine by hand, as a replica does.
#pragma once

#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>

#include <libraft/typed/machine.hpp>

namespace typed_lab {

class Folder {
 public:
  Folder() : path_(std::filesystem::temp_directory_path() / "typed-") {
    path_.append(6, 'X');
    REQUIRE(mkdtemp(path_.data()) != nullptr);
  }
  ~Folder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

struct Driver {
  raft::AppliedEntry next_entry(raft::BytesView command) {
    index = index.next();
    return {index, {1}, {now}, command, {raft::newest_library_version, version}};
  }
  raft::Bytes apply(const raft::Bytes& command) {
    raft::Bytes reply = machine.apply(next_entry(command));
    if (commits) commit();
    return reply;
  }
  void tell_time() {
    machine.on_time(next_entry({}));
    commit();
  }
  void commit() const {
    if (auto* const durable = machine.as_durable_machine()) durable->commit(index, {}).value();
  }
  raft::Bytes snapshot() const { return raft::read_all(*machine.capture()).value(); }
  raft::Result<void> restore(const raft::Bytes& bytes) {
    const auto reader = raft::snapshot_of(bytes);
    index = index.next();
    auto* const durable = machine.as_durable_machine();
    return durable != nullptr ? durable->restore(*reader, index, {}) : machine.restore(*reader);
  }

  raft::StateMachine& machine;
  std::uint32_t version = 1;
  raft::Index index{};
  raft::Duration now{};
  bool commits = true;
};

/// A machine in memory, or on disk if it gets a folder.
template <class State>
class Lab {
 public:
  explicit Lab(const std::string& folder = {}) {
    if (folder.empty()) {
      hold(std::make_unique<raft::InMemory<State>>());
    } else {
      hold(std::make_unique<raft::OnDisk<State>>(folder));
    }
  }
  explicit Lab(std::unique_ptr<raft::DurableMap> map) {
    hold(std::make_unique<raft::OnDisk<State>>(std::move(map)));
  }

  template <class Command>
  raft::Reply<Command> execute(const Command& command) {
    using Codec = raft::Codec<State>;
    return Codec::template decode_reply<Command>(driver_->apply(Codec::encode(command)));
  }
  const State& state() const { return typed_->state(); }
  raft::TypedMachine<State>& typed() { return *typed_; }
  Driver* operator->() { return &*driver_; }

 private:
  template <class Machine>
  void hold(std::unique_ptr<Machine> made) {
    typed_ = made.get();
    machine_ = std::move(made);
    driver_.emplace(Driver{*machine_});
  }

  std::unique_ptr<raft::StateMachine> machine_;
  raft::TypedMachine<State>* typed_ = nullptr;
  std::optional<Driver> driver_;
};

}  // namespace typed_lab
