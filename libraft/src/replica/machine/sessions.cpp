// version 1  "session/" client            -> last_heard:u64 highest:u64 count:u32 reply_1*
// version 2  "client/" client             -> count:u32 reply_2*           in a snapshot
//            "reply/" SEQUENCE "/" client -> count:u32=1 reply_2          in a durable machine
// reply_1 := sequence:u64 reply:bytes
// reply_2 := sequence:u64 time:u64 is_kept:bool [reply:bytes]
#include "replica/machine/sessions.hpp"

#include <algorithm>

#include <libraft/bytes.hpp>

namespace raft::replica {
namespace {

constexpr BytesView prefix = "session/";
constexpr BytesView client_prefix = "client/";
constexpr BytesView reply_prefix = "reply/";
constexpr std::size_t client_bytes = 36;  // Of a record, beside name and replies.
constexpr std::size_t reply_bytes = 12;   // Beside the reply.

/// Replies up to this size are never dropped: full windows of all clients fit the limit.
constexpr std::size_t tiny_reply_bytes = 48;
static_assert(sessions_max * (client_bytes + client_bytes_max +
                              session_window * (reply_bytes + tiny_reply_bytes)) <=
              sessions_bytes_max);

/// Written without `sequence + session_window`, which could overflow: clients choose any number.
bool is_below_window(std::uint64_t sequence, std::uint64_t highest) {
  return highest >= session_window && sequence <= highest - session_window;
}

void write_time(util::Writer& out, LogTime time) {
  out.u64(static_cast<std::uint64_t>(time.since_founding.count()));
}

LogTime read_time(util::Reader& in) { return {Duration(static_cast<std::int64_t>(in.u64()))}; }

void write_reply(util::Writer& out, std::uint64_t sequence, LogTime time,
                 const std::optional<Bytes>& bytes) {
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

// A replica that has loaded records of version 1 knows one time for each client, so all use that.
void Sessions::raise() {
  if (is_raised_) return;
  change_all();  // Erases the records of version 1.
  is_raised_ = true;
  for (auto& [name, client] : clients_) {
    for (auto& [sequence, reply] : client.replies) reply.time = client.last_heard;
  }
  change_all();
}

Sessions::Verdict Sessions::judge(const Command& command, LogTime time) {
  expire(time);
  const auto found = clients_.find(command.client);
  if (found == clients_.end()) return command.sequence == 1 ? Verdict::fresh : Verdict::expired;
  const Client& client = found->second;
  if (const auto reply = client.replies.find(command.sequence); reply != client.replies.end()) {
    return reply->second.bytes ? Verdict::repeated : Verdict::repeated_without_reply;
  }
  // Within the window requests may arrive in any order; below it, replies are forgotten.
  const bool is_known_no_more =
      command.sequence == 0 || is_below_window(command.sequence, client.highest);
  return is_known_no_more ? Verdict::expired : Verdict::fresh;
}

const Bytes& Sessions::reply(const Command& command) const {
  return clients_.at(command.client).replies.at(command.sequence).bytes.value();
}

void Sessions::remember(const Command& command, LogTime time, const Bytes& reply) {
  const Request request{command.client, command.sequence};
  Client& client = add(request, {time, reply});
  changed(request);
  while (is_below_window(client.replies.begin()->first, client.highest)) {
    forget_first(command.client, client);
  }
  make_room();
}

Sessions::Client& Sessions::add(const Request& request, Reply reply) {
  const auto& [name, sequence] = request;
  const auto [found, is_new] = clients_.try_emplace(name);
  if (is_new) bytes_ += client_bytes + name.size();
  Client& client = found->second;
  peers_of(client).erase({client.last_heard, name});
  client.last_heard = std::max(client.last_heard, reply.time);
  client.highest = std::max(client.highest, sequence);
  peers_of(client).insert({client.last_heard, name});
  const std::size_t size = reply.bytes ? reply.bytes->size() : 0;
  bytes_ += reply_bytes + size;
  if (size > tiny_reply_bytes) droppable_.emplace(size, request);
  client.replies[sequence] = std::move(reply);
  return client;
}

const Sessions::BySilence::value_type& Sessions::quietest() const {
  if (newcomers_.empty() || regulars_.empty()) {
    return *(newcomers_.empty() ? regulars_ : newcomers_).begin();
  }
  return std::min(*newcomers_.begin(), *regulars_.begin());
}

Duration Sessions::longest_silence(LogTime time) const {
  return clients_.empty() ? Duration{0} : time.since_founding - quietest().first.since_founding;
}

void Sessions::make_room() {
  while ((!counts_apart_ && clients_.size() > sessions_max) ||
         (!is_raised_ && bytes_ > sessions_bytes_max)) {
    end(quietest().second);
  }
  for (const BySilence* kind : {&newcomers_, &regulars_}) {
    while (kind->size() > sessions_max) end(kind->begin()->second);
  }
  while (bytes_ > sessions_bytes_max && !droppable_.empty()) {
    const Request largest = droppable_.rbegin()->second;
    drop(largest, clients_.at(largest.first).replies.at(largest.second));
  }
}

void Sessions::drop(const Request& request, Reply& reply) {
  const std::size_t size = reply.bytes ? reply.bytes->size() : 0;
  bytes_ -= size;
  if (size > tiny_reply_bytes) droppable_.erase({size, request});
  reply.bytes.reset();
  changed(request);
}

void Sessions::forget_first(const Bytes& name, Client& client) {
  const auto first = client.replies.begin();
  drop({name, first->first}, first->second);
  bytes_ -= reply_bytes;
  client.replies.erase(first);
}

void Sessions::expire(LogTime time) {
  while (longest_silence(time) > session_lifetime) end(quietest().second);
}

void Sessions::end(const Bytes& client) {
  const Bytes name = client;  // The argument may live in what is erased.
  const auto found = clients_.find(name);
  peers_of(found->second).erase({found->second.last_heard, name});
  while (!found->second.replies.empty()) forget_first(name, found->second);
  bytes_ -= client_bytes + name.size();
  clients_.erase(found);
}

// --- records ---

void Sessions::changed(const Request& request) {
  if (!tracks_changes_) return;
  if (is_raised_) {
    changed_replies_.insert(request);
  } else {
    changed_clients_.insert(request.first);
  }
}

void Sessions::change_all() {
  for (const auto& [name, client] : clients_) {
    for (const auto& [sequence, reply] : client.replies) changed({name, sequence});
  }
}

MetaRecord Sessions::record_of(const Bytes& name, const Client& client) const {
  Bytes value;
  util::Writer out(value);
  if (!is_raised_) {
    write_time(out, client.last_heard);
    out.u64(client.highest);
  }
  out.u32(static_cast<std::uint32_t>(client.replies.size()));
  for (const auto& [sequence, reply] : client.replies) {
    if (is_raised_) {
      write_reply(out, sequence, reply.time, reply.bytes);
    } else {
      out.u64(sequence);
      out.bytes(reply.bytes.value());
    }
  }
  return {Bytes(is_raised_ ? client_prefix : prefix) + name, std::move(value)};
}

MetaRecord Sessions::record_of(const Request& request) const {
  const auto& [name, sequence] = request;
  MetaRecord record{Bytes(reply_prefix) + std::to_string(sequence) + '/' + name};
  const auto client = clients_.find(name);
  if (client == clients_.end()) return record;
  const auto reply = client->second.replies.find(sequence);
  if (reply == client->second.replies.end()) return record;
  util::Writer out(record.value.emplace());
  out.u32(1);
  write_reply(out, sequence, reply->second.time, reply->second.bytes);
  return record;
}

void Sessions::take_changes(std::vector<MetaRecord>& records) {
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
}

bool Sessions::load(const MetaRecord& record) {
  const std::optional<Bytes> name = client_in(record.key);
  if (!name || !record.value) return false;
  const bool is_of_version_1 = record.key.starts_with(prefix);
  util::Reader in(*record.value);
  LogTime last_heard;
  if (is_of_version_1) {
    last_heard = read_time(in);
    in.u64();  // The highest sequence, which is that of the last reply.
  }
  std::map<std::uint64_t, Reply> replies;
  for (std::size_t left = in.count(12); left > 0; --left) {
    Reply& reply = replies[in.u64()];
    reply.time = is_of_version_1 ? last_heard : read_time(in);
    if (is_of_version_1 || in.boolean()) reply.bytes = Bytes(in.bytes());
  }
  if (!in.done()) return false;
  is_raised_ = is_raised_ || !is_of_version_1;
  for (auto& [sequence, reply] : replies) add({*name, sequence}, std::move(reply));
  return true;
}

}  // namespace raft::replica
