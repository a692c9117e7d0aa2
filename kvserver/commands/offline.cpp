#include "kvserver/commands/commands.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/program_options.hpp>
#include <filesystem>
#include <iostream>
#include <system_error>

#include <libraft/offline.hpp>
#include <libraft/settings.hpp>
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/legacy/converter.hpp"
#include "kvserver/store/command.hpp"
#include "kvserver/store/store.hpp"
#include "kvserver/store/store_choice.hpp"

namespace kv {

namespace {

constexpr const char* usage = R"(kvserver inspect DIR, or kvserver inspect --data=DIR
  Prints what the directory of a stopped node holds, verifies it, and changes
  nothing.
kvserver inspect FILE
  Verifies a backup from GET /v1/snapshot.
kvserver recover --data=DIR --keep=ID [--yes]
  Makes the stopped node ID the only member of a new cluster, after the majority
  was lost. Run it as the user that owns DIR. Without --yes it asks first.
)";

int fail(int code, const std::string& text) {
  print_text(stderr, "kvserver: " + text + "\n");
  return code;
}

int fail(const raft::Error& error) { return fail(exit_code_of(error.code), error.detail); }

// Reads all keys of --store=rocksdb, and checks that the log continues where they end.
Result<void> check_store(const std::string& folder, const raft::Inspection& found) {
  std::error_code ignored;
  const bool is_there = std::filesystem::exists(folder, ignored);
  const Result<Index> applied = is_there ? Store::verify(folder) : Index{};
  if (!applied) return applied.error();
  if (found.groups.empty()) return {};
  const raft::GroupFiles& log = found.groups.begin()->second;
  // A start restores the store from a snapshot that the node has received.
  const bool has_snapshot = std::ranges::any_of(log.snapshots, [&](const raft::SnapshotFile& file) {
    return file.last.index.next() >= log.first;
  });
  const std::string store = "the store " + folder +
                            (is_there ? " ends at entry " + raft::to_string(*applied) : " is gone");
  if (*applied > log.last) {
    return raft::Error{raft::Errc::corrupt,
                       store + ", but the log at " + raft::to_string(log.last)};
  }
  if (applied->next() < log.first && !has_snapshot) {
    return raft::Error{raft::Errc::data_missing,
                       store + ", but the log begins at " + raft::to_string(log.first)};
  }
  return {};
}

// What the new cluster will not have, or have against expectation.
std::string losses(const raft::Inspection& found, raft::NodeId keep) {
  std::string text = "\nThis creates a new cluster of node " + raft::to_string(keep) +
                     " alone. No member of the old one can come back into it.\n";
  for (const auto& [id, group] : found.groups) {
    text += "Writes after entry " + raft::to_string(group.last) +
            " that the lost nodes acknowledged are lost.\n";
    if (group.commit < group.last) {
      text += "All entries after " + raft::to_string(group.commit) +
              " that this node has take effect, acknowledged or not.\n";
    }
  }
  return text;
}

// Of a log without entries only the converter can tell whether it is old.
raft::Result<void> convert_if_old(const std::string& data, const raft::Inspection& found) {
  bool may_be_old = found.needs_conversion;
  for (const auto& [id, group] : found.groups) may_be_old = may_be_old || group.last < group.first;
  return may_be_old ? raft::legacy::convert(data, &legacy::converter()) : raft::Result<void>();
}

int inspect_backup(const std::string& file) {
  const auto backup = raft::verify_backup(file);
  if (!backup) return fail(backup.error());
  std::cout << "a backup of " << backup->bytes << " bytes, up to entry "
            << raft::to_string(backup->last.index) << "\nnothing is wrong\n";
  return exit_code::success;
}

bool confirm() {
  if (::isatty(STDIN_FILENO) == 0) return false;
  std::cout << "Type yes to go on: " << std::flush;
  std::string answer;
  return std::getline(std::cin, answer) && answer == "yes";
}

}  // namespace

std::optional<int> run_offline(const std::vector<std::string>& arguments) {
  namespace po = boost::program_options;
  const std::string command = arguments.empty() ? "" : arguments.front();
  if (command != "inspect" && command != "recover") return std::nullopt;
  if (std::ranges::count(arguments, "--help") + std::ranges::count(arguments, "-h") != 0) {
    std::cout << usage;
    return exit_code::success;
  }
  const bool recovers = command == "recover";
  std::string data;
  raft::NodeId keep;
  po::options_description flags;
  flags.add_options()("data", po::value(&data)->required());
  if (recovers) flags.add_options()("keep", po::value(&keep.value)->required())("yes", "");
  po::positional_options_description position;
  if (!recovers) position.add("data", 1);
  po::variables_map given;
  try {
    const std::vector<std::string> words(arguments.begin() + 1, arguments.end());
    po::store(po::command_line_parser(words).options(flags).positional(position).run(), given);
    if (!recovers && given.count("data") == 0) throw po::error("name a data directory or a backup");
    po::notify(given);
  } catch (const po::error& error) {
    return fail(exit_code::usage, command + ": " + usage_error(error));
  }

  std::error_code ignored;
  if (!recovers && std::filesystem::is_regular_file(data, ignored)) return inspect_backup(data);
  if (std::filesystem::is_other(data, ignored)) {
    return fail(exit_code::usage, data +
                                      " is a pipe or a device; name a data directory, or save the "
                                      "backup as an unpacked file first");
  }
  if (const Failure failure = recovers ? refuse_foreign_folder(data) : Failure{}) {
    return fail(failure.exit_code, failure.text);
  }

  const auto machine = store_in(data) == StoreKind::rocksdb ? raft::MachineKind::is_durable
                                                            : raft::MachineKind::is_volatile;
  auto found = raft::inspect(data, machine);
  if (!found && !std::filesystem::exists(data, ignored)) {
    return fail({found.code(), raft::without_secrets(found.error().detail)});
  }
  if (!found) return fail(found.error());
  // A store of the first release is read when it is converted.
  const bool has_store = machine == raft::MachineKind::is_durable && !found->needs_conversion &&
                         !legacy::converter().is_old(data, {});
  const Result<void> store = has_store ? check_store(data + "/kv", *found) : Result<void>{};
  if (!store && store.code() == raft::Errc::busy) return fail(store.error());
  if (!store) found->findings.push_back(store.error().detail);
  std::cout << "this kvserver runs cluster versions up to " << machine_version << '\n';
  print_text(stdout, raft::to_string(*found));
  if (!recovers) return found->findings.empty() ? exit_code::success : exit_code::storage;

  if (found->identity && found->identity->id != keep) {
    return fail(exit_code::identity, data + " is of node " + raft::to_string(found->identity->id) +
                                         ", not of node " + raft::to_string(keep));
  }
  if (!store) return fail(store.error());
  print_text(stdout, losses(*found, keep));
  if (given.count("yes") == 0 && !confirm()) {
    return fail(exit_code::usage, "nothing was changed; to confirm, add --yes");
  }
  ::umask(S_IRWXG | S_IRWXO);  // As a node: RocksDB leaves modes to the process.
  if (const auto done = convert_if_old(data, *found); !done) return fail(done.error());
  const auto cluster = raft::recover(data, keep, machine);
  if (!cluster) return fail(cluster.error());
  std::cout << "created cluster " << raft::to_string(*cluster)
            << "; start this node alone, then the others with empty directories\n";
  return exit_code::success;
}

}  // namespace kv
