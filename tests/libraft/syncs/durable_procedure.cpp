// durable_procedure STEP...: runs steps on files in the current directory, for syncs.py. Some
// steps are procedures that promise durability, and the others prepare their files.
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <libraft/file_snapshot.hpp>
#include <libraft/offline.hpp>
#include <libraft/ordered_map.hpp>
#include <libraft/raft.hpp>
#include <map>

#include "kvserver/daemon/data_folder.hpp"
#include "legacy/folder_switch.hpp"
#include "storage/identity.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/snapshot_files.hpp"

namespace {

using namespace raft;
using namespace raft::storage;
using namespace std::chrono_literals;
using Steps = std::map<std::string, std::function<void()>>;

/// Notes in the trace that all changes so far must be durable, as they must at the end.
void promise() {
  const char* const trace = std::getenv("TRACE");
  if (trace != nullptr) std::ofstream(trace, std::ios::app) << "own\tpromise\t\t\n";
}

/// Unlike PosixFiles::open(), this syncs nothing, which could hide a missing sync.
struct Snapshots {
  explicit Snapshots(const char* name = "snapshots")
      : folder(PosixFiles::open_present(name).value()) {}

  std::unique_ptr<PosixFiles> folder;
  SnapshotFiles files{*folder, {}};
};

SnapshotMeta sample_meta() {
  auto membership = std::make_shared<Membership>();
  membership->members.push_back({{1}, {1, 7}, "host:1"});
  return {{{1}, {5}}, {}, {{1}, membership}};
}

// It is large enough to be written back before its sync.
void write_snapshot(const char* folder) {
  int slices = 3;
  const auto read = [&](std::size_t) { return Bytes(slices-- > 0 ? 400'000 : 0, 's'); };
  Snapshots(folder).files.write(sample_meta(), "", read).value();
}

SnapshotInfo newest_snapshot(Snapshots& snapshots) {
  return snapshots.files.recover([](EntryId) { return true; }).value().value();
}

enum class Transfer { whole, compared, cut_off };

void receive_snapshot(Transfer transfer) {
  const bool is_cut_off = transfer == Transfer::cut_off;
  const Snapshots peer("peer");
  const SnapshotInfo info =
      verify_snapshot(*peer.folder, snapshot_name({}, sample_meta().last)).value();
  Snapshots own;
  if (transfer == Transfer::compared) own.files.set_marks_copies();
  const auto writer = own.files.receive(info).value();
  const std::size_t bytes = is_cut_off ? 1000 : info.bytes;
  const Bytes rest = peer.files.read_at(info, writer->bytes_written(), bytes).value();
  if (!rest.empty()) writer->append(rest).value();
  if (!is_cut_off) writer->finish().value();
}

const Steps snapshot_steps{
    {"write-snapshot", [] { write_snapshot("snapshots"); }},
    {"write-peers-snapshot", [] { write_snapshot("peer"); }},
    {"rewrite-snapshot",
     [] {
       const auto owner = std::make_shared<int>();
       Snapshots().files.rewrite(sample_meta(), owner).value();
     }},
    {"receive-snapshot", [] { receive_snapshot(Transfer::whole); }},
    {"receive-copy", [] { receive_snapshot(Transfer::compared); }},
    {"receive-part", [] { receive_snapshot(Transfer::cut_off); }},
    {"recover-snapshot",
     [] {
       Snapshots snapshots;
       newest_snapshot(snapshots);
     }},
    {"set-snapshot-aside", [] { Snapshots().files.quarantine({5}).value(); }},
    {"set-mark", [] { Snapshots().files.set_mark(StateMark::differs, true).value(); }},
    {"clear-mark", [] { Snapshots().files.set_mark(StateMark::differs, false).value(); }},
};

const Steps file_steps{
    {"open-folder", [] { PosixFiles::open("a/b").value(); }},
    {"write-identity",
     [] {
       write_identity(*PosixFiles::open_present(".").value(), {{1}, {1, 7}, {}, {}, {}}).value();
     }},
    {"restore-file",
     [] { restore_file(*snapshot_of_file("from", AfterReading::keep), "in/to").value(); }},
    {"restore-folder",
     [] { restore_folder(*snapshot_of_folder("from", AfterReading::keep), "in/to").value(); }},
    {"replace-path", [] { replace_path("in/from", "in/to").value(); }},
    {"decide-switch", [] { legacy::decide_switch("data").value(); }},
    {"settle-switch", [] { legacy::settle_switch("data").value(); }},
    {"move-node-files", [] { kv::node_files("data").set_aside("1").value(); }},
};

void write_log() {
  RocksOptions options;
  options.folder = "log";
  const auto engine = RocksEngine::open(options).value();
  KvBatch batch;
  batch.put("key", "value");
  engine->write(batch, true).value();
  promise();  // The first batch of a write-ahead log syncs the synced ends. Later ones do not.
  engine->write(batch, true).value();
}

// RocksDB changes its manifest only after megabytes, so this step makes its calls.
void change_manifest() {
  SyncedEndsWriter ends;
  ends.begin("log").value();
  ends.synced("log/MANIFEST-000001");
  ends.opened();
  ends.synced("log/MANIFEST-000002");
  ends.changed_manifest();
}

const Steps database_steps{
    {"write-log", write_log},
    {"change-manifest", change_manifest},
    {"open-map", [] { open_disk_map("kv").value(); }},
    {"set-map-aside", [] { quarantine_disk_map("kv").value(); }},
};

struct Counter final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return std::to_string(++count); }
  Bytes save() const override { return std::to_string(count); }
  void load(const Bytes& saved) override { count = std::stol(saved); }

  long count = 0;
};

void with_node(const std::function<void(Node&)>& use) {
  boost::asio::io_context context;
  use(*Node::open(context, {.id = {1}, .data_dir = "data", .listen = "127.0.0.1:0"}).value());
}

void with_server(const std::function<void(Server&)>& use) {
  ServerOptions options{.id = 1, .data_dir = "data", .patience = 4min, .control_socket = true};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = bootstrap_alone();
  Counter counter;
  Server server(options, counter);
  server.execute("count");
  use(server);
}

void serve(Server&) {
  for (std::string line; std::getline(std::cin, line);) std::cout << "ready" << std::endl;
}

const Steps node_steps{
    {"open-node", [] { with_node([](Node&) {}); }},
    {"bootstrap", [] { with_server([](Server&) {}); }},
    {"serve", [] { with_server(serve); }},
    {"back-up", [] { with_server([](Server& server) { server.backup("in/backup"); }); }},
    {"recover", [] { recover("data", {1}, MachineKind::is_volatile).value(); }},
    {"recover-group",
     [] {
       Counter counter;
       with_node([&](Node& node) { node.recover_group({}, {7}, counter).value(); });
     }},
    {"erase-group", [] { with_node([](Node& node) { node.erase_group({}).value(); }); }},
};

}  // namespace

int main(int argc, char** argv) try {
  Steps steps;
  for (const Steps* more : {&snapshot_steps, &file_steps, &database_steps, &node_steps}) {
    steps.insert(more->begin(), more->end());
  }
  for (int at = 1; at < argc; ++at) steps.at(argv[at])();
} catch (const Failure& failure) {
  std::cerr << (failure.code() == Errc::storage_full ? "may be tried again: " : "")
            << failure.what() << '\n';
  return 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
