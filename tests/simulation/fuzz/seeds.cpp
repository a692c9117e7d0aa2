// Writes the first inputs of the fuzz targets, made of real encodings: fuzz_seeds CORPUS. To be run
// again when a format has changed.
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <iostream>
#include <memory>
#include <string>

#include <libraft/bytes.hpp>
#include "protocol/encoding.hpp"
#include "storage/identity.hpp"
#include "storage/log_records.hpp"
#include "storage/record.hpp"
#include "storage/snapshot_files.hpp"
#include "tests/libraft/protocol/random_messages.hpp"
#include "tests/simulation/fuzz/memory_disk.hpp"
#include "tests/simulation/fuzz/rocks_file.hpp"
#include "transport/frame.hpp"

using namespace raft;

namespace {

class Corpus {
 public:
  explicit Corpus(std::filesystem::path folder) : folder_(std::move(folder)) {}

  void add(const std::string& target, const std::string& name, const Bytes& input) const {
    std::filesystem::create_directories(folder_ / target);
    std::ofstream(folder_ / target / name, std::ios::binary) << input;
  }

 private:
  const std::filesystem::path folder_;
};

template <class Payload>
Bytes frame(wire::FrameType type, const Payload& payload) {
  const bool is_handshake = type <= wire::FrameType::refused;
  Bytes bytes;
  const std::size_t start = wire::begin_frame(bytes, is_handshake ? wire::handshake_version : 1,
                                              type, GroupId{is_handshake ? 0u : 1u});
  encode(payload, bytes);
  wire::end_frame(bytes, start);
  return bytes;
}

Hello hello(Purpose purpose) {
  Hello hello;
  hello.purpose = purpose;
  hello.cluster = {1, 2};
  hello.node = {2};
  hello.instance = {0, 2};
  hello.boot = {1};
  hello.address = "127.0.0.1:7002";
  hello.standings = {{GroupId{1}, Index{1}, Term{3}, Index{9}}};
  return hello;
}

void add_streams(const Corpus& corpus) {
  RandomMessages random(1);
  Bytes messages;
  Bytes services;
  for (std::size_t kind = 0; kind < RandomMessages::message_kinds; ++kind) {
    Message message = random.message(kind);
    message.from = {2};
    message.to = {1};
    messages += frame(wire::FrameType::message, message);
  }
  for (std::size_t kind = 0; kind < RandomMessages::service_kinds; ++kind) {
    ServiceMessage message = random.service(kind);
    message.from = {2};
    message.to = {1};
    services += frame(wire::FrameType::service, message);
  }
  const Bytes refused = frame(wire::FrameType::refused, random.refused());
  corpus.add("frames", "messages", messages);
  corpus.add("frames", "services", services);
  corpus.add("frames", "greetings",
             frame(wire::FrameType::hello, hello(Purpose::control)) + refused);

  // The first byte is the plan: who dials, what for, whether it is welcome, the size of a portion.
  const auto greeting = [](Purpose purpose) {
    return frame(wire::FrameType::hello, hello(purpose));
  };
  corpus.add("handshake", "listener", "\xa0" + greeting(Purpose::control) + messages + services);
  corpus.add("handshake", "dialler", "\xa1" + greeting(Purpose::control) + messages + refused);
  corpus.add("handshake", "introduction", "\xa0" + greeting(Purpose::introduce) + services);
  corpus.add("handshake", "unwelcome", "\xa2" + greeting(Purpose::bulk));
}

/// Elected by node 2, the core hears what followers say; then what a leader of a later term says.
void add_conversation(const Corpus& corpus) {
  Bytes input;
  util::Writer out(input);
  const auto hear = [&out](std::uint64_t from, std::uint64_t term, MessageBody body) {
    Bytes message;
    encode(Message{{from}, {1}, {term}, std::move(body)}, message);
    out.u8(0);
    out.bytes(message);
  };
  const LeaderMark leads{PeerSession{1}, ReadRound{1}, Index{8}, Duration{0}};
  const auto entry = std::make_shared<const Entry>(Entry{{5}, {8}, {}, Command{{}, 0, "x"}});
  out.u8(200);
  hear(2, 3, PreVoteReply{{4}, true});
  hear(2, 4, VoteReply{true});
  out.u8(4);
  hear(2, 4, AppendAccepted{{PeerSession{1}, ReadRound{1}, Index{3}}, Index{8}});
  hear(3, 4, AppendRejected{{PeerSession{2}, ReadRound{1}, Index{3}}, Index{7}, {{2}, {4}}});
  out.u8(10);
  hear(3, 4, HeartbeatReply{{PeerSession{2}, ReadRound{1}, Index{3}}});
  hear(3, 5, AppendRequest{leads, {{3}, {7}}, {entry}});
  hear(3, 5, Heartbeat{leads});
  hear(2, 5, VoteRequest{{{5}, {9}}, true, {1, 7}});
  corpus.add("core", "reigns", input);
}

MembershipPtr membership() {
  auto members = std::make_shared<Membership>();
  members->members = {{{1}, {1, 7}, "127.0.0.1:7001", Role::voter, false, "a"},
                      {{2}, {2, 7}, "127.0.0.1:7002", Role::learner, true, ""}};
  return members;
}

SnapshotMeta base() { return {{Term{2}, Index{3}}, LogTime{}, {Index{1}, membership()}}; }

void add_snapshot(const Corpus& corpus) {
  fuzz::MemoryFiles disk;
  storage::SnapshotFiles files(disk, GroupId{1});
  const auto writer = files.begin(base(), "sessions");
  if (!writer || !(*writer)->append("the machine") || !(*writer)->finish()) std::abort();
  corpus.add("snapshot", "small", disk.files.begin()->second);
}

void add_log(const Corpus& corpus) {
  Bytes input;
  util::Writer out(input);
  const auto add = [&out](std::uint8_t place, const auto& record) {
    out.u8(place);
    out.bytes(BytesView(storage::encode_record({}, record)).substr(storage::blank_record().size()));
  };
  add(0, HardState{Term{4}, NodeId{1}, Index{5}, Duration{0}});
  add(1, base());
  const auto entry = [](Term term, Index index, EntryBody body) {
    return std::make_shared<const Entry>(Entry{term, index, {}, std::move(body)});
  };
  add(5, std::vector{entry({3}, {4}, Noop{}), entry({3}, {5}, Command{"client", 1, "set"})});
  add(7, std::vector{entry({4}, {6}, membership())});
  corpus.add("log", "compacted", input);
}

void add_identity(const Corpus& corpus) {
  fuzz::MemoryFiles disk;
  storage::Identity identity;
  identity.node = {1};
  identity.instance = {1, 7};
  identity.boot = {3};
  identity.joining[GroupId{1}] = {"127.0.0.1:7002", "wait"};
  if (!storage::write_identity(disk, identity)) std::abort();
  corpus.add("identity", "joining", disk.files.at("identity"));
}

Bytes varints(std::initializer_list<std::uint64_t> numbers) {
  Bytes bytes;
  for (std::uint64_t number : numbers) {
    for (; number >= 0x80; number >>= 7) bytes += static_cast<char>(number | 0x80);
    bytes += static_cast<char>(number);
  }
  return bytes;
}

/// Adds a file of these records, whole and with each kind of damage. The last one is not synced.
void add_rocks_files(const Corpus& corpus, const std::string& target,
                     std::initializer_list<Bytes> records) {
  const auto file = [&](std::uint16_t last_filler) {
    Bytes input;
    util::Writer out(input);
    out.u8(static_cast<std::uint8_t>(records.size() - 1));
    out.u8(static_cast<std::uint8_t>(records.size()));
    for (const Bytes& record : records) {
      out.u8(static_cast<std::uint8_t>(record.size()));
      input += record;
      out.u16(&record == records.end() - 1 ? last_filler : std::uint16_t{0});
    }
    return input;
  };
  const auto damage = [](fuzz::Damage kind, std::uint32_t offset, std::uint8_t value = 0) {
    Bytes input;
    util::Writer out(input);
    out.u8(static_cast<std::uint8_t>(kind));
    out.u32(offset);
    out.u8(value);
    return input;
  };
  using enum fuzz::Damage;
  corpus.add(target, "whole", file(0));
  corpus.add(target, "cut-in-the-last-record", file(2000) + damage(cut, 1500));
  corpus.add(target, "cut-in-a-synced-record", file(0) + damage(cut, 40));
  corpus.add(target, "hole-in-the-second-block", file(65535) + damage(lose_sector, 40000));
  corpus.add(target, "damaged-length", file(0) + damage(set_byte, 5, 0x70));
  corpus.add(target, "forged-type", file(0) + damage(set_byte, 6, 2) + damage(forge, 0));
}

void add_rocks_files(const Corpus& corpus) {
  add_rocks_files(corpus, "wal", {"first", "second", "third"});
  // manifest_fields.hpp names the tags. Log 4 is flushed, so the manifest needs a summary.
  const auto table = [](std::uint64_t level, std::uint64_t number) {
    return varints({103, level, number, 900, 1, 'a', 1, 'z', 1, 2, 6, 1, 7, 1});
  };
  add_rocks_files(corpus, "manifest",
                  {varints({1, 1, 'c', 2, 4, 3, 6, 4, 0}), varints({8199, 2, 4, 1}),
                   table(0, 7) + varints({400, 8, 3, 500, 0, 0, 0}),
                   varints({6, 0, 7}) + table(1, 9) + varints({401, 8, 1, 100, 0}),
                   varints({8200, 1, 3, 10, 5, 8199, 2, 5, 1}), table(0, 11)});
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "fuzz_seeds FOLDER\n";
    return 2;
  }
  const Corpus corpus(argv[1]);
  add_streams(corpus);
  add_conversation(corpus);
  add_snapshot(corpus);
  add_log(corpus);
  add_identity(corpus);
  add_rocks_files(corpus);
}
