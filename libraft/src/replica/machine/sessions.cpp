// version 1  "session/" client            -> last_heard:u64 highest:u64 count:u32 reply_1*
// version 2  "client/" client             -> count:u32 reply_2*           in a snapshot
//            "reply/" SEQUENCE "/" client -> count:u32=1 reply_2          in a durable machine
// version 5  "sessions-paused"            -> nanoseconds:u64              also
// reply_1 := sequence:u64 reply:bytes
// reply_2 := sequence:u64 time:u64 is_kept:bool [reply:bytes]
#include "replica/machine/sessions.hpp"

#include <algorithm>
#include <span>

#include <libraft/bytes.hpp>
#include <libraft/session_pool.hpp>

namespace raft::replica {
namespace {

constexpr BytesView prefix = "session/";
constexpr BytesView client_prefix = "client/";
constexpr BytesView reply_prefix = "reply/";
constexpr BytesView pause_key = "sessions-paused";
constexpr std::size_t client_bytes = 36;  // Of a record, beside name and replies.
constexpr std::size_t reply_bytes = 12;   // Beside the reply.

/// Replies up to this size are never dropped: full windows of all clients fit the limit.
constexpr std::size_t tiny_reply_bytes = 48;
static_assert(sessions_max * (client_bytes + client_bytes_max +
                              session_window * (reply_bytes + tiny_reply_bytes)) <=
              sessions_bytes_max);

/// One command ends at most so many sessions of a kind that load has left over, so that it is
/// quick.
constexpr int surplus_ended_at_once = 8;

bool is_tiny(std::size_t size) { return size <= tiny_reply_bytes; }

/// Grows by an eighth where a vector would double, since a full window stops growing.
template <class Item>
void reserve_more(std::vector<Item>& items, std::size_t more) {
  const std::size_t needed = items.size() + more;
  if (needed > items.capacity()) items.reserve(needed + needed / 8);
}

/// Written without `sequence + window`, which could overflow: clients choose any number.
bool is_below_window(std::uint64_t sequence, std::uint64_t highest, std::size_t window) {
  return highest >= window && sequence <= highest - window;
}

void write_time(util::Writer& out, LogTime time) {
  out.u64(static_cast<std::uint64_t>(time.since_founding.count()));
}

LogTime read_time(util::Reader& in) { return {Duration(static_cast<std::int64_t>(in.u64()))}; }

void write_reply(util::Writer& out, std::uint64_t sequence, LogTime time,
                 std::optional<BytesView> bytes) {
  out.u64(sequence);
  write_time(out, time);
  out.boolean(bytes.has_value());
  if (bytes) out.bytes(*bytes);
}

/// The client that a record's key names. Absent: it is no record of a session.
std::optional<Bytes> client_in(BytesView key) {
  if (key.starts_with(reply_prefix)) {
    key.remove_prefix(reply_prefix.size());
  } else if (!key.starts_with(prefix) && !key.starts_with(client_prefix)) {
    return std::nullopt;
  }
  return Bytes(key.substr(key.find('/') + 1));
}

}  // namespace

Error no_room_for_session() {
  return {Errc::busy,
          "the cluster must remember too many requests of the last 30 seconds; try again later",
          Cause::sessions_full};
}

std::size_t Sessions::Client::position_of(std::uint64_t sequence) const {
  const auto found = std::partition_point(replies.begin(), replies.end(), [&](const Reply& reply) {
    return reply.sequence < sequence;
  });
  return static_cast<std::size_t>(found - replies.begin());
}

bool Sessions::Client::has(std::uint64_t sequence) const {
  const std::size_t position = position_of(sequence);
  return position < replies.size() && replies[position].sequence == sequence;
}

std::uint64_t Sessions::Client::stored_number(std::size_t position) const {
  const std::uint64_t sequence = replies[position].sequence;
  return is_single && sequence == 1 ? Session::single_number : sequence;
}

std::ptrdiff_t Sessions::Client::offset_of(std::size_t position) const {
  if (position == replies.size()) return std::ssize(tiny);
  std::ptrdiff_t offset = 0;
  for (const Reply& reply : std::span(replies).first(position)) {
    if (is_tiny(reply.size)) offset += static_cast<std::ptrdiff_t>(reply.size);
  }
  return offset;
}

// A replica that has loaded records of version 1 knows one time for each client, so all use that.
void Sessions::raise() {
  if (is_raised_) return;
  change_all();  // Erases the records of version 1.
  is_raised_ = true;
  for (auto& [name, client] : clients_) {
    for (Reply& reply : client.replies) reply.time = client.last_heard;
  }
  change_all();
}

void Sessions::pause(Duration gap) {
  if (!is_lasting_ || gap <= Duration{0}) return;
  paused_ += gap;
  has_pause_changed_ = true;
}

/// A pool sends a session's next request only after the last one was answered.
std::size_t Sessions::window_of(BytesView name) const {
  return is_lasting_ && name.starts_with(SessionPool::name_prefix) ? 1 : session_window;
}

Sessions::Verdict Sessions::judge(const Command& command, LogTime time) {
  expire(time);
  const std::uint64_t number = number_of(command);
  const auto found = clients_.find(command.client);
  if (found == clients_.end()) {
    if (number != 1) return Verdict::expired;
    const bool has_room = !command.is_single() || !is_full() || singles_.size() < sessions_max;
    return has_room ? Verdict::fresh : Verdict::no_room;
  }
  const Client& client = found->second;
  // Number 2 follows the answer to number 1, so this is no retry: the client counts from 1 again.
  if (is_lasting_ && number == 1 && client.highest() > 1) return Verdict::expired;
  if (client.has(number)) {
    const Reply& reply = client.replies[client.position_of(number)];
    return reply.size != Reply::dropped ? Verdict::repeated : Verdict::repeated_without_reply;
  }
  // Within the window requests may arrive in any order; below it, replies are forgotten.
  const bool is_known_no_more =
      number == 0 || is_below_window(number, client.highest(), window_of(command.client));
  return is_known_no_more ? Verdict::expired : Verdict::fresh;
}

Bytes Sessions::reply(const Command& command) const {
  const Client& client = clients_.at(command.client);
  return Bytes(bytes_of(command.client, client, client.position_of(number_of(command))).value());
}

std::optional<BytesView> Sessions::bytes_of(BytesView name, const Client& client,
                                            std::size_t position) const {
  const Reply& reply = client.replies.at(position);
  if (reply.size == Reply::dropped) return std::nullopt;
  if (!is_tiny(reply.size)) return droppable_.at({reply.size, name, reply.sequence});
  return BytesView(client.tiny.data() + client.offset_of(position), reply.size);
}

void Sessions::remember(const Command& command, LogTime time, const Bytes& reply) {
  const std::uint64_t number = number_of(command);
  Client& client = add(command.client, number, number != command.sequence, own_time(time), reply);
  changed(command.client, number);
  const std::size_t window = window_of(command.client);
  while (is_below_window(client.replies.front().sequence, client.highest(), window)) {
    forget(command.client, client, 0);
  }
  make_room();
}

Sessions::Client& Sessions::add(const Bytes& client_name, std::uint64_t sequence, bool is_single,
                                LogTime time, std::optional<BytesView> bytes) {
  const auto [found, is_new] = clients_.try_emplace(client_name);
  const BytesView name = found->first;
  Client& client = found->second;
  if (is_new) bytes_ += client_bytes + name.size();
  peers_of(client).erase({client.last_heard, name});
  if (sequence == 1) client.is_single = is_single;
  const std::size_t position = client.position_of(sequence);
  if (client.has(sequence)) forget(name, client, position);
  const BytesView kept = bytes.value_or(BytesView());
  bytes_ += reply_bytes + kept.size();
  if (is_tiny(kept.size())) {
    reserve_more(client.tiny, kept.size());
    client.tiny.insert(client.tiny.begin() + client.offset_of(position), kept.begin(), kept.end());
  } else {
    droppable_.try_emplace({kept.size(), name, sequence}, kept);
  }
  reserve_more(client.replies, 1);
  client.replies.insert(client.replies.begin() + static_cast<std::ptrdiff_t>(position),
                        {sequence, time, bytes ? kept.size() : Reply::dropped});
  client.last_heard = std::max(client.last_heard, time);
  peers_of(client).insert({client.last_heard, name});
  return client;
}

const Sessions::BySilence::value_type& Sessions::quietest() const {
  const BySilence* quietest = &regulars_;
  for (const BySilence* kind : {&singles_, &newcomers_}) {
    if (quietest->empty() || (!kind->empty() && *kind->begin() < *quietest->begin()))
      quietest = kind;
  }
  return *quietest->begin();
}

Duration Sessions::longest_silence(LogTime time) const {
  if (clients_.empty()) return Duration{0};
  return own_time(time).since_founding - quietest().first.since_founding;
}

void Sessions::make_room() {
  while ((!counts_apart_ && clients_.size() > sessions_max) ||
         (!is_raised_ && bytes_ > sessions_bytes_max)) {
    end(quietest().second);
  }
  while (regulars_.size() > sessions_max) end(regulars_.begin()->second);
  while (newcomers_.size() > sessions_max && (!is_lasting_ || is_full())) {
    end(newcomers_.begin()->second);
  }
  while (bytes_ > sessions_bytes_max && !droppable_.empty()) {
    const auto [size, name, sequence] = droppable_.rbegin()->first;
    Client& client = clients_.find(name)->second;
    drop(name, client, client.position_of(sequence));
  }
}

void Sessions::drop(BytesView name, Client& client, std::size_t position) {
  Reply& reply = client.replies[position];
  changed(name, reply.sequence);
  if (reply.size == Reply::dropped) return;
  bytes_ -= reply.size;
  if (is_tiny(reply.size)) {
    const auto first = client.tiny.begin() + client.offset_of(position);
    client.tiny.erase(first, first + static_cast<std::ptrdiff_t>(reply.size));
  } else {
    droppable_.erase({reply.size, name, reply.sequence});
  }
  reply.size = Reply::dropped;
}

void Sessions::forget(BytesView name, Client& client, std::size_t position) {
  drop(name, client, position);
  bytes_ -= reply_bytes;
  client.replies.erase(client.replies.begin() + static_cast<std::ptrdiff_t>(position));
}

void Sessions::expire(LogTime time) {
  while (longest_silence(time) > session_lifetime) end(quietest().second);
  const LogTime spared_from{own_time(time).since_founding - first_request_lifetime};
  for (const BySilence* kind : {&singles_, &newcomers_}) {
    for (int left = surplus_ended_at_once; left > 0 && kind->size() > sessions_max; --left) {
      if (kind->begin()->first >= spared_from) break;
      end(kind->begin()->second);
    }
  }
}

void Sessions::end(BytesView name) {
  const auto found = clients_.find(name);
  Client& client = found->second;
  peers_of(client).erase({client.last_heard, name});
  while (!client.replies.empty()) forget(name, client, 0);
  bytes_ -= client_bytes + name.size();
  clients_.erase(found);
}

// --- records ---

void Sessions::changed(BytesView name, std::uint64_t sequence) {
  if (!tracks_changes_) return;
  if (is_raised_) {
    changed_replies_.emplace(name, sequence);
  } else {
    changed_clients_.emplace(name);
  }
}

void Sessions::change_all() {
  has_pause_changed_ = paused_ != Duration{0};
  for (const auto& [name, client] : clients_) {
    for (const Reply& reply : client.replies) changed(name, reply.sequence);
  }
}

MetaRecord Sessions::record_of(const Bytes& name, const Client& client) const {
  Bytes value;
  util::Writer out(value);
  if (!is_raised_) {
    write_time(out, client.last_heard);
    out.u64(client.highest());
  }
  out.u32(static_cast<std::uint32_t>(client.replies.size()));
  for (std::size_t position = 0; position < client.replies.size(); ++position) {
    const Reply& reply = client.replies[position];
    const std::optional<BytesView> bytes = bytes_of(name, client, position);
    if (is_raised_) {
      write_reply(out, client.stored_number(position), reply.time, bytes);
    } else {
      out.u64(reply.sequence);
      out.bytes(bytes.value());
    }
  }
  return {Bytes(is_raised_ ? client_prefix : prefix) + name, std::move(value)};
}

MetaRecord Sessions::record_of(const Request& request) const {
  const auto& [name, sequence] = request;
  MetaRecord record{Bytes(reply_prefix) + std::to_string(sequence) + '/' + name};
  const auto found = clients_.find(name);
  if (found == clients_.end() || !found->second.has(sequence)) return record;
  const Client& client = found->second;
  const std::size_t position = client.position_of(sequence);
  util::Writer out(record.value.emplace());
  out.u32(1);
  write_reply(out, client.stored_number(position), client.replies[position].time,
              bytes_of(name, client, position));
  return record;
}

MetaRecord Sessions::pause_record() const {
  Bytes value;
  util::Writer(value).u64(static_cast<std::uint64_t>(paused_.count()));
  return {Bytes(pause_key), std::move(value)};
}

void Sessions::take_changes(std::vector<MetaRecord>& records) {
  if (std::exchange(has_pause_changed_, false)) records.push_back(pause_record());
  for (const Bytes& name : std::exchange(changed_clients_, {})) {
    const auto found = clients_.find(name);
    if (is_raised_ || found == clients_.end()) {
      records.push_back({Bytes(prefix) + name, std::nullopt});
    } else {
      records.push_back(record_of(name, found->second));
    }
  }
  for (const Request& request : std::exchange(changed_replies_, {})) {
    records.push_back(record_of(request));
  }
}

void Sessions::save(std::vector<MetaRecord>& records) const {
  for (const auto& [name, client] : clients_) records.push_back(record_of(name, client));
  if (paused_ != Duration{0}) records.push_back(pause_record());
}

bool Sessions::load(const MetaRecord& record) {
  if (record.key == pause_key && record.value) {
    util::Reader in(*record.value);
    paused_ = read_time(in).since_founding;
    return in.done() && paused_ > Duration{0};
  }
  const std::optional<Bytes> name = client_in(record.key);
  if (!name || !record.value) return false;
  const bool is_of_version_1 = record.key.starts_with(prefix);
  util::Reader in(*record.value);
  LogTime last_heard;
  if (is_of_version_1) {
    last_heard = read_time(in);
    in.u64();  // The highest sequence, which is that of the last reply.
  }
  std::map<std::uint64_t, std::pair<LogTime, std::optional<BytesView>>> replies;
  for (std::size_t left = in.count(12); left > 0; --left) {
    auto& [time, bytes] = replies[in.u64()];
    time = is_of_version_1 ? last_heard : read_time(in);
    if (is_of_version_1 || in.boolean()) bytes = in.bytes();
  }
  if (!in.done()) return false;
  is_raised_ = is_raised_ || !is_of_version_1;
  for (const auto& [sequence, reply] : replies) {
    const bool is_single = sequence == Session::single_number;
    add(*name, is_single ? 1 : sequence, is_single, reply.first, reply.second);
  }
  return true;
}

}  // namespace raft::replica
