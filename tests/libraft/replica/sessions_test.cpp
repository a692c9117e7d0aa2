// Exactly-once execution: a table that every replica must keep alike.
#include "replica/machine/sessions.hpp"

#include <malloc.h>

#include <catch2/catch.hpp>
#include <limits>
#include <string>
#include <vector>

#include <libraft/session_pool.hpp>
#include "core/random.hpp"
#include "util/printable.hpp"

namespace raft::replica::sessions_cases {
namespace {

using Verdict = Sessions::Verdict;

constexpr LogTime at(std::int64_t minutes) { return {std::chrono::minutes(minutes)}; }

Command command(const Bytes& client, std::uint64_t sequence) { return {client, sequence, {}}; }

void execute(Sessions& sessions, const Bytes& client, std::uint64_t sequence, LogTime time = {}) {
  REQUIRE(sessions.judge(command(client, sequence), time) == Verdict::fresh);
  sessions.remember(command(client, sequence), time, "reply " + std::to_string(sequence));
}

Verdict judge(Sessions& sessions, const Bytes& client, std::uint64_t sequence, LogTime time = {}) {
  return sessions.judge(command(client, sequence), time);
}

std::vector<MetaRecord> saved(const Sessions& sessions) {
  std::vector<MetaRecord> records;
  sessions.save(records);
  return records;
}

constexpr std::uint64_t single = Session::single_number;

/// A table of library version 5.
Sessions lasting(bool tracks_changes = false) {
  Sessions sessions(tracks_changes);
  sessions.raise();
  sessions.count_newcomers_apart();
  sessions.make_lasting();
  return sessions;
}

/// Sends a request under each of so many new names, and returns how many were executed.
std::size_t flood(Sessions& sessions, const Bytes& name, std::uint64_t sequence, std::size_t count,
                  LogTime time = {}) {
  std::size_t executed = 0;
  for (std::size_t number = 0; number < count; ++number) {
    const Command each = command(name + std::to_string(number), sequence);
    if (sessions.judge(each, time) != Verdict::fresh) continue;
    sessions.remember(each, time, {});
    ++executed;
  }
  return executed;
}

}  // namespace

// A retry that is executed again, or answered with something else.
TEST_CASE("a repeated command is not fresh and has its first reply", "[replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1);
  execute(sessions, "a", 2);
  CHECK(judge(sessions, "a", 1) == Verdict::repeated);
  CHECK(sessions.reply(command("a", 1)) == "reply 1");
  CHECK(sessions.reply(command("a", 2)) == "reply 2");
  CHECK(judge(sessions, "b", 1) == Verdict::fresh);
}

// A client whose session ended must not have a late retry executed a second time.
TEST_CASE("an unknown client may begin with 1 only", "[replica][sessions]") {
  Sessions sessions(false);
  CHECK(judge(sessions, "a", 0) == Verdict::expired);
  CHECK(judge(sessions, "a", 2) == Verdict::expired);
  CHECK(judge(sessions, "a", 1) == Verdict::fresh);
}

// Both edges of the window: one too many would execute twice, one too few refuse a live request.
TEST_CASE("requests overtake each other within the window and never below it",
          "[replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1);
  execute(sessions, "a", 70);
  CHECK(judge(sessions, "a", 0) == Verdict::expired);
  CHECK(judge(sessions, "a", 70 - session_window) == Verdict::expired);
  CHECK(judge(sessions, "a", 70 - session_window + 1) == Verdict::fresh);
  CHECK(judge(sessions, "a", 69) == Verdict::fresh);
  execute(sessions, "a", 69);
  CHECK(judge(sessions, "a", 69) == Verdict::repeated);
}

// A sum that wraps takes the newest sequence for the oldest: the entry is committed by then, so
// every node would die of it, and again at each start.
TEST_CASE("a client may use the largest sequences there are", "[replica][sessions]") {
  constexpr std::uint64_t largest = std::numeric_limits<std::uint64_t>::max();
  Sessions sessions(false);
  execute(sessions, "a", 1);
  CHECK(judge(sessions, "a", largest) == Verdict::fresh);
  execute(sessions, "a", largest);
  CHECK(judge(sessions, "a", largest) == Verdict::repeated);
  CHECK(judge(sessions, "a", largest - session_window) == Verdict::expired);
  CHECK(judge(sessions, "a", largest - session_window + 1) == Verdict::fresh);
  CHECK(judge(sessions, "a", 1) == Verdict::expired);
}

// The replies kept must be exactly those of the window, or memory grows with every request.
TEST_CASE("only the replies of the window are kept", "[replica][sessions]") {
  Sessions sessions(false);
  for (std::uint64_t sequence = 1; sequence <= 200; ++sequence) execute(sessions, "a", sequence);
  CHECK(judge(sessions, "a", 200 - session_window) == Verdict::expired);
  CHECK(judge(sessions, "a", 200 - session_window + 1) == Verdict::repeated);
  const std::size_t bytes = saved(sessions).front().value->size();
  execute(sessions, "a", 201);
  CHECK(saved(sessions).front().value->size() == bytes);
}

// Expiry by anything but the log's time would differ between replicas.
TEST_CASE("a session ends after an hour of silence in log time", "[replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1, at(0));
  execute(sessions, "b", 1, at(30));
  CHECK(judge(sessions, "a", 1, at(60)) == Verdict::repeated);
  CHECK(judge(sessions, "c", 1, at(61)) == Verdict::fresh);
  CHECK(sessions.size() == 1);
  CHECK(judge(sessions, "a", 2, at(61)) == Verdict::expired);
  CHECK(judge(sessions, "b", 1, at(61)) == Verdict::repeated);
}

// Being heard must move a client to the end of the queue of the silent.
TEST_CASE("a client that is heard again lives on", "[replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1, at(0));
  execute(sessions, "a", 2, at(50));
  CHECK(judge(sessions, "a", 1, at(100)) == Verdict::repeated);
  CHECK(judge(sessions, "a", 1, at(111)) == Verdict::fresh);  // Its session is over.
}

TEST_CASE("beyond the limit the longest silent client gives way", "[replica][sessions]") {
  Sessions sessions(false);
  for (std::size_t i = 0; i < sessions_max; ++i) {
    const LogTime time{std::chrono::microseconds(i)};
    sessions.remember(command("c" + std::to_string(i), 1), time, {});
  }
  // The first one speaks again, so the second is the longest silent.
  const LogTime later{std::chrono::minutes(1)};
  execute(sessions, "c0", 2, later);
  execute(sessions, "new", 1, later);
  CHECK(sessions.size() == sessions_max);
  CHECK(judge(sessions, "c1", 2, later) == Verdict::expired);
  CHECK(judge(sessions, "c0", 2, later) == Verdict::repeated);
  CHECK(judge(sessions, "new", 1, later) == Verdict::repeated);
}

// Would catch: a snapshot's head that no length can express, which ends every node at about the
// same index; or a bound that is reached by what was forgotten long ago.
TEST_CASE("beyond so many bytes of replies the longest silent client gives way",
          "[replica][sessions]") {
  Sessions sessions(false);
  const Bytes reply(sessions_bytes_max / 4, 'x');
  for (std::uint64_t i = 0; i < 3; ++i) {
    sessions.remember(command("c" + std::to_string(i), 1), at(static_cast<std::int64_t>(i)), reply);
  }
  CHECK(sessions.size() == 3);
  // The window forgets the large reply, so that there is room for another one.
  execute(sessions, "c0", 1 + session_window, at(3));
  sessions.remember(command("c3", 1), at(4), reply);
  CHECK(sessions.size() == 4);
  Sessions loaded(false);
  for (const MetaRecord& record : saved(sessions)) REQUIRE(loaded.load(record));
  for (Sessions* table : {&sessions, &loaded}) {
    table->remember(command("c4", 1), at(5), reply);
    CHECK(table->size() == 4);
    CHECK(judge(*table, "c1", 2, at(5)) == Verdict::expired);
    CHECK(judge(*table, "c0", 1 + session_window, at(5)) == Verdict::repeated);
    CHECK(judge(*table, "c4", 1, at(5)) == Verdict::repeated);
  }
}

TEST_CASE("a client whose own replies are too many has no session any more",
          "[replica][sessions]") {
  Sessions sessions(true);
  const Bytes reply(sessions_bytes_max / 2, 'x');
  sessions.remember(command("a", 1), at(0), reply);
  sessions.remember(command("a", 2), at(0), reply);
  CHECK(sessions.size() == 0);
  CHECK(judge(sessions, "a", 3, at(0)) == Verdict::expired);
}

// A snapshot that loses a reply, a sequence or the time of silence lets replicas differ.
TEST_CASE("what is saved and loaded judges as before", "[SN-13][replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1, at(0));
  execute(sessions, "a", 90, at(10));
  execute(sessions, "a", 88, at(10));
  execute(sessions, Bytes("\0b", 2), 1, at(20));
  Sessions loaded(false);
  for (const MetaRecord& record : saved(sessions)) REQUIRE(loaded.load(record));

  for (std::uint64_t sequence = 0; sequence < 160; ++sequence) {
    INFO(sequence);
    CHECK(judge(loaded, "a", sequence, at(20)) == judge(sessions, "a", sequence, at(20)));
  }
  CHECK(loaded.reply(command("a", 88)) == "reply 88");
  CHECK(judge(loaded, "a", 90, at(71)) == Verdict::expired);
  CHECK(judge(loaded, Bytes("\0b", 2), 1, at(71)) == Verdict::repeated);
  CHECK(saved(loaded).size() == 1);
}

TEST_CASE("a record that is not readable is refused", "[replica][sessions]") {
  Sessions sessions(false);
  execute(sessions, "a", 1);
  const MetaRecord good = saved(sessions).front();
  Sessions loaded(false);
  CHECK_FALSE(loaded.load({"other/a", good.value}));
  CHECK_FALSE(loaded.load({good.key, std::nullopt}));
  for (std::size_t size = 0; size < good.value->size(); ++size) {
    INFO(size);
    CHECK_FALSE(loaded.load({good.key, good.value->substr(0, size)}));
  }
  CHECK_FALSE(loaded.load({good.key, *good.value + "x"}));
  CHECK(loaded.size() == 0);
  CHECK(loaded.load(good));
}

// A durable machine stores only what take_changes() names: a forgotten end of a session would come
// back to life at the next start, on this replica alone.
TEST_CASE("changes name every client that changed, once, and those that ended",
          "[replica][sessions]") {
  Sessions sessions(true);
  std::vector<MetaRecord> changes;
  execute(sessions, "a", 1, at(0));
  execute(sessions, "a", 2, at(0));
  execute(sessions, "b", 1, at(30));
  sessions.take_changes(changes);
  CHECK(changes.size() == 2);
  changes.clear();
  sessions.take_changes(changes);
  CHECK(changes.empty());

  CHECK(judge(sessions, "b", 1, at(80)) == Verdict::repeated);
  sessions.take_changes(changes);
  REQUIRE(changes.size() == 1);
  CHECK(changes.front().key == "session/a");
  CHECK_FALSE(changes.front().value);
}

// Following the changes alone must give the table that saving all of it gives.
TEST_CASE("the changes add up to the whole table", "[replica][sessions]") {
  Sessions sessions(true);
  std::map<Bytes, Bytes> store;
  core::Random random(11);
  for (int step = 0; step < 2000; ++step) {
    const Bytes client = "c" + std::to_string(random.between(0, 20));
    const std::uint64_t sequence = random.between(1, 100);
    const LogTime time = at(step / 8);
    if (sessions.judge(command(client, sequence), time) == Verdict::fresh) {
      sessions.remember(command(client, sequence), time, "r");
    }
    std::vector<MetaRecord> changes;
    if (random.between(0, 3) == 0) sessions.take_changes(changes);
    for (const MetaRecord& change : changes) {
      if (change.value) store[change.key] = *change.value;
      if (!change.value) store.erase(change.key);
    }
  }
  std::vector<MetaRecord> changes;
  sessions.take_changes(changes);
  for (const MetaRecord& change : changes) {
    if (change.value) store[change.key] = *change.value;
    if (!change.value) store.erase(change.key);
  }
  std::map<Bytes, Bytes> whole;
  for (const MetaRecord& record : saved(sessions)) whole[record.key] = *record.value;
  CHECK(store == whole);
}

// --- version 2 ---

// Catches a payment that is executed twice because another client has read large values.
TEST_CASE("large replies make the table forget no client's numbers", "[replica][sessions]") {
  Sessions sessions(false);
  sessions.raise();
  execute(sessions, "payer", 1);
  sessions.remember(command("modest", 1), at(0), Bytes(1000, 'm'));
  const Bytes large(sessions_bytes_max / 4, 'x');
  const bool is_one_client = GENERATE(true, false);
  const auto reader = [&](std::uint64_t number) {
    return is_one_client ? command("reader", number) : command("r" + std::to_string(number), 1);
  };
  for (std::uint64_t number = 1; number <= 5; ++number)
    sessions.remember(reader(number), at(1), large);

  CHECK(judge(sessions, "payer", 1, at(2)) == Verdict::repeated);
  CHECK(judge(sessions, "modest", 1, at(2)) == Verdict::repeated);
  std::map<Verdict, int> verdicts;
  for (std::uint64_t number = 1; number <= 5; ++number)
    ++verdicts[sessions.judge(reader(number), at(2))];
  CHECK(verdicts ==
        std::map<Verdict, int>{{Verdict::repeated, 3}, {Verdict::repeated_without_reply, 2}});
}

TEST_CASE("a write stores its own reply, not the client's whole window", "[replica][sessions]") {
  Sessions sessions(true);
  sessions.raise();
  for (std::uint64_t sequence = 1; sequence <= session_window; ++sequence) {
    sessions.remember(command("a", sequence), at(0), Bytes(10'000, 'x'));
  }
  std::vector<MetaRecord> changes;
  sessions.take_changes(changes);
  changes.clear();
  execute(sessions, "a", session_window + 1);
  sessions.take_changes(changes);
  std::size_t bytes = 0;
  for (const MetaRecord& change : changes)
    bytes += change.key.size() + change.value.value_or("").size();
  CHECK(bytes < 100);
}

// The figures of the manual's sizing. A sanitizer has its own allocator, which this does not see.
TEST_CASE("a client takes 4 KiB with a full window, and 400 bytes with one reply",
          "[replica][sessions]") {
  constexpr std::size_t clients = 500;
  const auto [requests, bytes_max] =
      GENERATE(table<std::uint64_t, std::size_t>({{1, 400}, {2 * session_window, 4096}}));
  const Bytes reply(18, 'r');  // As kvserver's to a put.
  Sessions sessions(false);
  sessions.raise();
  const std::size_t before = ::mallinfo2().uordblks;
  for (std::uint64_t sequence = 1; sequence <= requests; ++sequence) {
    for (std::size_t client = 0; client < clients; ++client) {
      sessions.remember(command(Bytes(29, 'c') + std::to_string(client), sequence), at(0), reply);
    }
  }
  CHECK(::mallinfo2().uordblks <= before + clients * bytes_max);
}

// Small replies share one buffer: catches a reply that gets the bytes of its neighbour.
TEST_CASE("replies of any size and in any order keep their bytes", "[replica][sessions]") {
  Sessions sessions(false);
  sessions.raise();
  execute(sessions, "a", 1);
  std::map<std::uint64_t, Bytes> replies{{1, "reply 1"}};
  core::Random random(3);
  for (std::uint64_t step = 0; step < 500; ++step) {
    const Command next = command("a", step + random.between(1, 40));
    if (sessions.judge(next, at(0)) != Verdict::fresh) continue;
    replies[next.sequence] = Bytes(random.between(0, 70), static_cast<char>(step));
    sessions.remember(next, at(0), replies[next.sequence]);
    for (const auto& [sequence, reply] : replies) {
      if (sequence + session_window <= replies.rbegin()->first) continue;
      REQUIRE(sessions.reply(command("a", sequence)) == reply);
    }
  }
}

// Catches replicas that differ because one was restarted or restored around the raise.
TEST_CASE("a store, a snapshot and the table agree before and after the raise",
          "[replica][sessions]") {
  const auto text_of = [](const Sessions& sessions) {
    Bytes text;
    for (const MetaRecord& record : saved(sessions)) text += record.key + *record.value;
    return text;
  };
  Sessions steady(false);
  Sessions restarted(true);
  std::map<Bytes, Bytes> store;
  core::Random random(12);
  for (int step = 0; step < 1000; ++step) {
    const Command next = command("c" + std::to_string(random.between(0, 20)),
                                 random.between(0, 4) == 0 ? 1 : random.between(1, 100));
    const Bytes reply(random.between(0, 100), 'r');
    for (Sessions* table : {&steady, &restarted}) {
      if (step >= 500) table->raise();
      if (table->judge(next, at(step / 2)) == Verdict::fresh)
        table->remember(next, at(step / 2), reply);
    }
    if (random.between(0, 5) != 0) continue;
    std::vector<MetaRecord> changes;
    restarted.take_changes(changes);
    for (const MetaRecord& change : changes) {
      if (change.value) store[change.key] = *change.value;
      if (!change.value) store.erase(change.key);
    }
    restarted = Sessions(true);
    for (const auto& [key, value] : store) REQUIRE(restarted.load({key, value}));
    REQUIRE(text_of(restarted) == text_of(steady));
    Sessions restored(false);
    for (const MetaRecord& record : saved(steady)) REQUIRE(restored.load(record));
    REQUIRE(text_of(restored) == text_of(steady));
  }
}

// --- version 5 ---

TEST_CASE("a pause does not count towards a session's hour, also after a load",
          "[replica][sessions]") {
  Sessions written = lasting(true);
  execute(written, "a", 1, at(10));
  written.pause(std::chrono::hours(5));
  std::vector<MetaRecord> records = saved(written);
  if (GENERATE(false, true)) written.take_changes(records = {});
  Sessions sessions = lasting();
  for (const MetaRecord& record : records) REQUIRE(sessions.load(record));
  CHECK(judge(sessions, "a", 1, at(370)) == Verdict::repeated);
  CHECK(sessions.longest_silence(at(370)) == std::chrono::hours(1));
  CHECK(judge(sessions, "a", 1, at(371)) == Verdict::fresh);
}

// Catches a replay of an old log that executes other commands than it did at the time.
TEST_CASE("below version 5 a pause counts, and a pool has a full window", "[replica][sessions]") {
  Sessions sessions(false);
  sessions.raise();
  const Bytes pooled(SessionPool::name_prefix);
  for (const std::uint64_t sequence : {1U, 2U, 3U}) execute(sessions, pooled, sequence);
  CHECK(judge(sessions, pooled, 2) == Verdict::repeated);
  sessions.pause(std::chrono::hours(5));
  CHECK(judge(sessions, pooled, 2, at(61)) == Verdict::expired);
}

TEST_CASE("a client that counts from 1 again gets no old reply", "[replica][sessions]") {
  Sessions sessions = lasting();
  execute(sessions, "a", 1);
  CHECK(judge(sessions, "a", 1) == Verdict::repeated);
  execute(sessions, "a", 2);
  CHECK(judge(sessions, "a", 1) == Verdict::expired);
  CHECK(judge(sessions, "a", 2) == Verdict::repeated);
}

TEST_CASE("a pool's session keeps only its last reply, and runs no late copy",
          "[replica][sessions]") {
  Sessions sessions = lasting();
  const Bytes pooled = SessionPool("n").take({}).client;
  const Bytes own("\0own", 4);
  for (std::uint64_t sequence = 1; sequence <= 4; ++sequence) {
    execute(sessions, pooled, sequence);
    execute(sessions, own, sequence);
  }
  CHECK(judge(sessions, pooled, 4) == Verdict::repeated);
  CHECK(judge(sessions, pooled, GENERATE(1U, 2U, 3U)) == Verdict::expired);
  CHECK(judge(sessions, own, 2) == Verdict::repeated);
  for (const MetaRecord& record : saved(sessions)) {
    CHECK((record.value->find("reply 3") != Bytes::npos) == record.key.ends_with(own));
  }
}

// A node sends number 1 in its place until it knows of version 5.
TEST_CASE("a single request is the same as number 1 of its name", "[replica][sessions]") {
  Sessions sessions = lasting();
  const std::uint64_t first = GENERATE(std::uint64_t{1}, single);
  execute(sessions, "a", first);
  for (const std::uint64_t again : {std::uint64_t{1}, single}) {
    CHECK(judge(sessions, "a", again) == Verdict::repeated);
    CHECK(sessions.reply(command("a", again)) == "reply " + std::to_string(first));
  }
}

TEST_CASE("load shortens the memory of a first request to 30 seconds, and no further",
          "[replica][sessions]") {
  const std::uint64_t first = GENERATE(std::uint64_t{1}, single);
  Sessions sessions = lasting();
  execute(sessions, "a", first);
  const LogTime edge{first_request_lifetime};
  CHECK(flood(sessions, "b", first, sessions_max + 10, edge) == sessions_max + 10);
  CHECK(judge(sessions, "a", first, edge) == Verdict::repeated);
  CHECK(judge(sessions, "a", first, {edge.since_founding + Duration(1)}) == Verdict::fresh);
  CHECK(flood(sessions, "c", first, 10, at(59)) == 10);
  CHECK(sessions.size() == sessions_max + 1);
}

TEST_CASE("at the limit only a new single request is refused", "[replica][sessions]") {
  Sessions sessions = lasting();
  CHECK(flood(sessions, "b", single, first_requests_max + 10) == first_requests_max);
  CHECK(judge(sessions, "new", single) == Verdict::no_room);
  CHECK(flood(sessions, "c", 1, sessions_max + 10) == sessions_max + 10);
  CHECK(sessions.size() == first_requests_max + sessions_max);
  CHECK(judge(sessions, "b0", single) == Verdict::repeated);
  // The surplus shrinks with each command, so the first ones may still be refused.
  CHECK(flood(sessions, "d", single, sessions_max, at(1)) > sessions_max / 2);
}

TEST_CASE("the records of version 5 are as documented", "[replica][sessions][format]") {
  Sessions sessions = lasting();
  sessions.pause(Duration(2));
  sessions.remember(command("a", single), {Duration(11)}, "r");
  const std::vector<MetaRecord> records = saved(sessions);
  REQUIRE(records.size() == 2);
  CHECK(records[0].key == "client/a");
  CHECK(util::hexadecimal(records[0].value.value()) ==
        "01000000f1b6429e057ac1d30900000000000000010100000072");
  CHECK(records[1].key == "sessions-paused");
  CHECK(util::hexadecimal(records[1].value.value()) == "0200000000000000");
  Sessions loaded = lasting();
  REQUIRE(loaded.load(records[0]));
  CHECK(saved(loaded).at(0).value == records[0].value);
}

// Samples of what is on disks. A change needs a new version, not a new sample.
TEST_CASE("the records of sessions are as documented", "[replica][sessions][format]") {
  const auto text_of = [](const MetaRecord& record) {
    return util::hexadecimal(record.key) + " " + util::hexadecimal(record.value.value_or(""));
  };
  Sessions sessions(true);
  sessions.remember(command("a", 1), {Duration(9)}, "r");
  CHECK(text_of(saved(sessions).at(0)) ==
        "73657373696f6e2f61 "
        "0900000000000000"
        "0100000000000000"
        "01000000"
        "0100000000000000"
        "0100000072");
  sessions.raise();
  const std::string replies =
      "01000000"
      "0100000000000000"
      "0900000000000000"
      "01"
      "0100000072";
  CHECK(text_of(saved(sessions).at(0)) == "636c69656e742f61 " + replies);
  std::vector<MetaRecord> changes;
  sessions.take_changes(changes);
  REQUIRE(changes.size() == 2);
  CHECK_FALSE(changes.front().value);
  CHECK(text_of(changes.back()) == "7265706c792f312f61 " + replies);
}

}  // namespace raft::replica::sessions_cases
