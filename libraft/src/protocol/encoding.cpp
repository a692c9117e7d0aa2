// A type lists its fields once, for both directions, and says what is valid. Existing disks and
// nodes of other versions rely on these lists, so they never change: a new version appends a list
// of its own. kinds.hpp numbers the alternatives of variants.
#include "protocol/encoding.hpp"

#include <algorithm>
#include <concepts>
#include <span>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <libraft/bytes.hpp>
#include "protocol/durable.hpp"
#include "protocol/features.hpp"
#include "protocol/hello.hpp"
#include "protocol/kinds.hpp"
#include "protocol/limits.hpp"
#include "protocol/message.hpp"
#include "protocol/phrases.hpp"
#include "protocol/service.hpp"
#include "util/assert.hpp"

namespace raft {

// --- fields ---

template <class T, class... Types>
concept Is = (std::same_as<std::remove_const_t<T>, Types> || ...);

auto fields(Is<Term, Index, NodeId, GroupId, BootNumber, PeerSession, ReadRound> auto& of) {
  return std::tie(of.value);
}
auto fields(Is<InstanceId, ClusterId> auto& of) { return std::tie(of.high, of.low); }
auto fields(Is<EntryId> auto& of) { return std::tie(of.term, of.index); }
auto fields(Is<LogTime> auto& of) { return std::tie(of.since_founding); }
auto fields(Is<ClusterVersion> auto& of) { return std::tie(of.library, of.machine); }

auto fields(Is<Noop, Compare, WakeRequest, TimeoutNow, VersionRequest> auto&) { return std::tie(); }
auto fields(Is<Command> auto& of) { return std::tie(of.client, of.sequence, of.bytes); }
auto fields(Is<Entry> auto& of) { return std::tie(of.term, of.index, of.time, of.body); }
auto fields(Is<HardState> auto& of) { return std::tie(of.term, of.vote, of.commit, of.lease_seen); }
auto fields(Is<Erasure> auto& of) { return std::tie(of.term, of.last, of.awaited); }
auto fields(Is<DatedTime> auto& of) { return std::tie(of.term, of.time, of.date); }

auto fields(Is<Member> auto& of) {
  return std::tie(of.id, of.instance, of.address, of.role, of.promote, of.attributes);
}
auto fields(Is<Membership> auto& of) { return std::tie(of.members, of.outgoing); }
auto fields(Is<LoggedMembership> auto& of) { return std::tie(of.index, of.membership); }
auto fields(Is<MemberUpdate> auto& of) { return std::tie(of.id, of.address, of.attributes); }
auto fields(Is<MembershipChange> auto& of) {
  return std::tie(of.add_voters, of.add_learners, of.promote, of.demote, of.remove, of.update,
                  of.expected_index, of.force);
}
auto fields(Is<SnapshotMeta> auto& of) { return std::tie(of.last, of.time, of.membership); }
auto fields(Is<SnapshotInfo> auto& of) { return std::tie(of.meta, of.bytes, of.crc); }

auto fields(Is<Message> auto& of) { return std::tie(of.from, of.to, of.term, of.body, of.clock); }
auto fields(Is<LeaderMark> auto& of) {
  return std::tie(of.session, of.round, of.commit, of.lease_asked, of.time);
}
auto fields(Is<PeerMark> auto& of) {
  return std::tie(of.session, of.round, of.commit, of.is_full, of.health);
}
auto fields(Is<Health> auto& of) {
  return std::tie(of.state, of.applied, of.sync_time, of.apply_delay);
}
auto fields(Is<PreVoteRequest> auto& of) { return std::tie(of.campaign, of.last, of.voter); }
auto fields(Is<PreVoteReply> auto& of) { return std::tie(of.campaign, of.granted); }
auto fields(Is<VoteRequest> auto& of) { return std::tie(of.last, of.forced, of.voter); }
auto fields(Is<TimeEstimate> auto& of) { return std::tie(of.source, of.time); }
auto fields(Is<VoteReply> auto& of) { return std::tie(of.granted, of.estimate); }
auto fields(Is<AppendRequest> auto& of) { return std::tie(of.mark, of.prev, of.entries); }
auto fields(Is<AppendAccepted> auto& of) { return std::tie(of.mark, of.match); }
auto fields(Is<AppendRejected> auto& of) {
  // The hint is a guess: any term may stand with any index.
  return std::tie(of.mark, of.rejected, of.hint.term, of.hint.index);
}
auto fields(Is<Heartbeat, HeartbeatReply> auto& of) { return std::tie(of.mark); }
auto fields(Is<SnapshotOffer> auto& of) { return std::tie(of.mark, of.snapshot); }
auto fields(Is<SnapshotDeclined> auto& of) { return std::tie(of.mark, of.last); }
auto fields(Is<Removed> auto& of) { return std::tie(of.membership); }

auto fields(Is<ServiceMessage> auto& of) { return std::tie(of.from, of.to, of.body); }
auto fields(Is<RequestId> auto& of) { return std::tie(of.boot, of.number); }
auto fields(Is<Expiry> auto& of) { return std::tie(of.term, of.at); }
auto fields(Is<ProposeRequest> auto& of) {
  return std::tie(of.id, of.command, of.machine_version, of.expiry, of.frees_space, of.chain);
}
auto fields(Is<ProposeReply> auto& of) { return std::tie(of.id, of.error, of.entry, of.reply); }
auto fields(Is<ChangeRequest> auto& of) { return std::tie(of.id, of.change, of.expiry); }
auto fields(Is<TransferRequest> auto& of) { return std::tie(of.id, of.target, of.expiry); }
auto fields(Is<ServiceReply> auto& of) {
  return std::tie(of.id, of.error, of.detail, of.leader, of.leader_address, of.cluster, of.accepted,
                  of.term);
}
auto fields(Is<JoinRequest> auto& of) { return std::tie(of.id, of.member, of.newest); }
auto fields(Is<TransferId> auto& of) { return std::tie(of.term, of.session, of.last); }
auto fields(Is<ChunkRequest> auto& of) { return std::tie(of.transfer, of.offset, of.bytes_max); }
auto fields(Is<Chunk> auto& of) { return std::tie(of.transfer, of.offset, of.bytes); }
auto fields(Is<ReadRequest> auto& of) { return std::tie(of.id, of.lease); }
auto fields(Is<ReadReply> auto& of) { return std::tie(of.id, of.error, of.index); }
auto fields(Is<FoundingRequest> auto& of) { return std::tie(of.id, of.instance, of.members); }
auto fields(Is<AdmissionRequest> auto& of) { return std::tie(of.id); }
auto fields(Is<Place> auto& of) { return std::tie(of.node, of.instance, of.boot, of.address); }
auto fields(Is<PlacesKnown> auto& of) { return std::tie(of.places); }
auto fields(Is<VersionReply> auto& of) {
  return std::tie(of.instance, of.newest, of.accepted, of.priority, of.health, of.is_full);
}
auto fields(Is<CompareRequest> auto& of) { return std::tie(of.after, of.trusted); }
auto fields(Is<DigestRequest> auto& of) { return std::tie(of.index); }
auto fields(Is<DigestReply> auto& of) {
  return std::tie(of.index, of.instance, of.state, of.value, of.is_copy, of.is_split, of.is_void);
}
auto fields(Is<NodeHeartbeat> auto& of) { return std::tie(of.clock); }
auto fields(Is<SleepRequest> auto& of) { return std::tie(of.term, of.last); }
auto fields(Is<HealRequest> auto& of) { return std::tie(of.minimum, of.confirmed_after); }
auto fields(Is<HealReply> auto& of) { return std::tie(of.refusal, of.snapshot); }

auto fields(Is<Hello> auto& of) {  // Behind them `dial`, unless it is 0.
  return std::tie(of.version_min, of.version_max, of.purpose, of.cluster, of.node, of.target,
                  of.instance, of.boot, of.address, of.standings);
}
auto fields(Is<VersionRange> auto& of) { return std::tie(of.min, of.max); }
auto fields(Is<Standing> auto& of) { return std::tie(of.group, of.named_at, of.term, of.durable); }
auto fields(Is<Refused> auto& of) {
  return std::tie(of.reason, of.group, of.membership, of.detail);
}

// --- fields that later versions append; decoded from an earlier one, they keep their defaults ---

auto fields_of_2(Is<Membership> auto& of) { return std::tie(of.version); }
auto fields_of_2(Is<HardState> auto& of) { return std::tie(of.erased); }

auto fields_of_3(Is<Compare> auto& of) { return std::tie(of.trusted); }

auto fields_of_4(Is<HardState> auto& of) { return std::tie(of.dated); }
auto fields_of_4(Is<SnapshotMeta> auto& of) { return std::tie(of.founding_date); }

auto fields_of_5(Is<DatedTime> auto& of) { return std::tie(of.clock_id, of.uptime); }
auto fields_of_5(Is<Health> auto& of) { return std::tie(of.declines, of.is_copied); }
auto fields_of_5(Is<LeaderMark> auto& of) { return std::tie(of.has_caught_up); }
auto fields_of_5(Is<PreVoteReply, VoteReply> auto& of) { return std::tie(of.is_copied); }
auto fields_of_5(Is<ProposeReply, ServiceReply, Refused> auto& of) { return std::tie(of.cause); }

/// Calls `visit` with each field that the value has in this version.
template <class Value, class Visit>
void for_each_field(Value& value, std::uint32_t version, Visit visit) {
  const auto visit_all = [&](auto&... field) { (visit(field), ...); };
  std::apply(visit_all, fields(value));
  if constexpr (requires { fields_of_2(value); }) {
    if (version >= 2) std::apply(visit_all, fields_of_2(value));
  }
  if constexpr (requires { fields_of_3(value); }) {
    if (version >= 3) std::apply(visit_all, fields_of_3(value));
  }
  if constexpr (requires { fields_of_4(value); }) {
    if (version >= 4) std::apply(visit_all, fields_of_4(value));
  }
  if constexpr (requires { fields_of_5(value); }) {
    if (version >= 5) std::apply(visit_all, fields_of_5(value));
  }
}

// --- how wire version 4 says what version 5 has fields for ---

/// A serving node declines to lead by telling its applied index, and withholding its state.
static Health as_in_version_4(Health health) {
  if (health.declines && health.state == Health::State::serving && health.applied != Index{}) {
    health.state = Health::State::unknown;
  }
  return health;
}

static void complete_from_version_4(Health& health) {
  health.declines = health.state == Health::State::unknown && health.applied != Index{};
  if (health.declines) health.state = Health::State::serving;
}

static void complete_from_version_4(Is<ServiceReply, Refused> auto& refusal) {
  refusal.cause = cause_in_text(refusal);
}

// --- values that an older version cannot express ---

static std::uint32_t version_needed(const Membership& membership) {
  return membership.version.library;
}

static std::uint32_t version_needed(const HardState& state) {
  if (state.dated) return state.dated.clock_id != 0 ? 5 : 4;
  return state.erased ? 2 : 1;
}

static std::uint32_t version_needed(const SnapshotMeta& meta) {
  return meta.founding_date != Duration{0} ? 4 : 1;
}

static std::uint32_t version_needed(const Compare& compare) { return compare.trusted ? 3 : 1; }

// --- what is valid ---

static bool is_valid(const ClusterVersion& version) {
  return has(version, Feature::versions) ? version.machine >= 1 : version == ClusterVersion{};
}

static bool is_valid(const Is<Term, Index> auto& number) { return number.value < term_limit; }

static bool is_valid(const EntryId& id) { return (id.term == Term{}) == (id.index == Index{}); }

static bool is_valid(const Entry& entry) {
  const MembershipPtr* membership = entry.membership();
  return entry.term != Term{} && entry.index != Index{} &&
         (membership == nullptr || !(*membership)->members.empty());
}

static bool is_valid(Role role) { return role >= Role::voter && role <= Role::leaving; }

// Thesis 4.3: in a joint membership a leaving voter still counts in the outgoing half, and all
// nodes of that half are still members in some role. Both lists ascend.
static bool outgoing_fits(const Membership& membership) {
  const std::vector<NodeId>& outgoing = membership.outgoing;
  const auto is_accounted = [&](const Member& member) {
    return member.role != Role::leaving || std::ranges::binary_search(outgoing, member.id);
  };
  return std::ranges::includes(membership.members, outgoing, {}, &Member::id) &&
         std::ranges::all_of(membership.members, is_accounted);
}

static bool is_valid(const Membership& membership) {
  const auto& [members, outgoing, version] = membership;
  if (members.empty()) return outgoing.empty();  // Before any founding.
  const bool ascends =
      std::ranges::adjacent_find(members, std::ranges::greater_equal(), &Member::id) ==
          members.end() &&
      std::ranges::adjacent_find(outgoing, std::ranges::greater_equal()) == outgoing.end();
  return members.size() <= members_max && members.front().id && ascends &&
         outgoing_fits(membership) && !membership.voters().empty();
}

static bool is_valid(const SnapshotMeta& meta) {
  const auto& [index, membership] = meta.membership;
  return index <= meta.last.index && (meta.last.index == Index{} || !membership->members.empty());
}

static bool is_valid(const SnapshotInfo& snapshot) { return snapshot.bytes < term_limit; }

// A node's log never holds a term above the node's own.
static bool suits(Term, const auto&) { return true; }
static bool suits(Term term, const Is<PreVoteRequest, VoteRequest> auto& request) {
  return request.last.term <= term;
}
static bool suits(Term term, const AppendRequest& request) {
  EntryId last = request.prev;
  for (const EntryPtr& entry : request.entries) {
    if (entry->index != last.index.next() || entry->term < last.term) return false;
    last = entry->id();
  }
  return last.term <= term;
}
static bool suits(Term term, const SnapshotOffer& offer) {
  const EntryId last = offer.snapshot.meta.last;
  return last.index != Index{} && last.term <= term;
}

static bool is_valid(const Message& message) {
  const auto suits_term = [&](const auto& body) { return suits(message.term, body); };
  return message.from && message.to && std::visit(suits_term, message.body);
}

static bool is_valid(const ServiceMessage& message) { return message.from && message.to; }

// The receiver may use the error as an index.
static bool is_valid(const Is<ProposeReply, ServiceReply, ReadReply> auto& reply) {
  return reply.error < errc_count;
}

static bool is_valid(const Is<ChunkRequest, Chunk> auto& chunk) {
  return chunk.offset < term_limit;
}

static bool is_valid(const Place& place) {
  return place.node && place.address.size() <= address_bytes_max;
}

static bool is_valid(DigestReply::State state) {
  return state >= DigestReply::State::hashing && state <= DigestReply::State::healing;
}

static bool is_valid(Health::State state) { return state <= Health::State::healing; }

static bool is_valid(TimeEstimate::Source source) {
  return source <= TimeEstimate::Source::monotonic;
}

static bool is_valid(Purpose purpose) {
  return purpose >= Purpose::control && purpose <= Purpose::introduce;
}

static bool is_valid(const VersionRange& range) { return range.min > 0 && range.min <= range.max; }

static bool is_valid(const Hello& hello) {
  return is_valid(VersionRange{hello.version_min, hello.version_max}) && hello.node &&
         hello.standings.size() <= standings_max;
}

static bool is_valid(Refusal reason) {
  return reason >= Refusal::version && reason <= Refusal::too_many;
}

static bool is_valid(const Refused& refused) {
  return refused.detail.size() <= refusal_detail_bytes_max;
}

// --- both directions ---

namespace {

class Encoder {
 public:
  Encoder(Bytes& out, std::uint32_t version) : bytes_(out), out_(out), version_(version) {}

  /// The oldest version that can express all that was added.
  std::uint32_t needed() const { return needed_; }

  void add(bool value) { out_.boolean(value); }
  void add(std::uint8_t value) { out_.u8(value); }
  void add(std::uint16_t value) { out_.u16(value); }
  void add(std::uint32_t value) { out_.u32(value); }
  void add(std::uint64_t value) { out_.u64(value); }
  void add(const Bytes& value) { out_.bytes(value); }

  void add(Duration value) {
    RAFT_ASSERT(value.count() >= 0);
    out_.u64(static_cast<std::uint64_t>(value.count()));
  }

  template <class Item>
  void add(const std::vector<Item>& items) {
    add(std::span<const Item>(items));
  }
  template <class Item>
  void add(std::span<const Item> items) {
    RAFT_ASSERT(items.size() <= ~std::uint32_t{0});
    out_.u32(static_cast<std::uint32_t>(items.size()));
    for (const Item& item : items) add(item);
  }

  template <class Value>
  void add(const std::optional<Value>& value) {
    add(value.has_value());
    if (value) add(*value);
  }

  template <class Value>
  void add(const std::shared_ptr<const Value>& value) {
    value != nullptr ? add(*value) : add(Value{});
  }

  template <class... Alternatives>
  void add(const std::variant<Alternatives...>& value) {
    static_assert(((kind_of<Alternatives>.number != 0) && ...), "kinds.hpp lacks a number");
    std::visit(
        [&]<class Body>(const Body& body) {
          needed_ = std::max(needed_, kind_of<Body>.since);
          out_.u8(kind_of<Body>.number);
          add(body);
        },
        value);
  }

  template <class Value>
  void add(const Value& value) {
    if constexpr (std::is_enum_v<Value>) {
      out_.u8(static_cast<std::uint8_t>(value));
    } else {
      for_each_field(value, version_, [&](const auto& field) { add(field); });
    }
    if constexpr (requires { version_needed(value); }) {
      needed_ = std::max(needed_, version_needed(value));
    }
  }

  // Makes room at once, so that the buffer does not grow in steps.
  void add(std::span<const EntryPtr> entries) {
    std::size_t room = bytes_.size();
    for (const EntryPtr& entry : entries) room += size_of(*entry);
    bytes_.reserve(room);
    add<EntryPtr>(entries);
  }

  void add(const Health& health) {
    add<Health>(has(version_, Feature::causes) ? health : as_in_version_4(health));
  }

  void add(const Hello& hello) {
    RAFT_ASSERT(hello.standings.size() <= standings_max);
    add<Hello>(hello);
    if (hello.dial != 0) add(hello.dial);
  }

  void add(const Refused& refused) {
    Refused cut = refused;
    cut.detail.resize(std::min(cut.detail.size(), refusal_detail_bytes_max));
    add<Refused>(cut);
  }

 private:
  Bytes& bytes_;
  util::Writer out_;  // To the same.
  const std::uint32_t version_;
  std::uint32_t needed_ = 1;
};

class Decoder {
 public:
  Decoder(BytesView in, std::uint32_t version) : in_(in), version_(version) {}

  void get(bool& value) { value = in_.boolean(); }
  void get(std::uint8_t& value) { value = in_.u8(); }
  void get(std::uint16_t& value) { value = in_.u16(); }
  void get(std::uint32_t& value) { value = in_.u32(); }
  void get(std::uint64_t& value) { value = in_.u64(); }
  void get(Bytes& value) { value = in_.bytes(); }

  void get(Duration& value) {
    const std::uint64_t count = in_.u64();
    if (count >= term_limit) return in_.fail();
    value = Duration(static_cast<Duration::rep>(count));
  }

  template <class Item>
  void get(std::vector<Item>& items) {
    for (std::size_t left = in_.count(1); left > 0 && in_.ok(); --left) get(items.emplace_back());
  }

  template <class Value>
  void get(std::optional<Value>& value) {
    if (in_.boolean()) get(value.emplace());
  }
  // What a user expects of the membership: any number.
  void get(std::optional<Index>& value) {
    if (in_.boolean()) value = Index{in_.u64()};
  }

  template <class Value>
  void get(std::shared_ptr<const Value>& value) {
    auto made = std::make_shared<Value>();
    get(*made);
    value = std::move(made);
  }

  template <class... Alternatives>
  void get(std::variant<Alternatives...>& value) {
    const std::uint8_t number = in_.u8();
    const auto get_if_chosen = [&]<class Body>(std::type_identity<Body>) {
      const bool is_chosen = kind_of<Body>.number == number && kind_of<Body>.since <= version_;
      if (is_chosen) get(value.template emplace<Body>());
      return is_chosen;
    };
    if (!(get_if_chosen(std::type_identity<Alternatives>()) || ...)) in_.fail();
  }

  template <class Value>
  void get(Value& value) {
    if constexpr (std::is_enum_v<Value>) {
      value = static_cast<Value>(in_.u8());
    } else {
      for_each_field(value, version_, [&](auto& field) { get(field); });
    }
    if constexpr (requires { complete_from_version_4(value); }) {
      if (!has(version_, Feature::causes)) complete_from_version_4(value);
    }
    if constexpr (requires { version_needed(value); }) {
      if (version_needed(value) > version_) in_.fail();
    }
    if constexpr (requires { is_valid(value); }) {
      if (in_.ok() && !is_valid(value)) in_.fail();
    }
  }

  // All versions must understand it, so no field ever changes. Later ones may append some, which
  // are skipped.
  void get(Hello& hello) {
    get<Hello>(hello);
    if (in_.remaining() == 0) return;
    get(hello.dial);
    in_.take(in_.remaining());
  }

  bool ok() const { return in_.ok(); }
  bool done() const { return in_.done(); }

 private:
  util::Reader in_;
  const std::uint32_t version_;
};

}  // namespace

template <class Value>
std::uint32_t encode(const Value& value, Bytes& out, std::uint32_t version) {
  Encoder encoder(out, version);
  encoder.add(value);
  return encoder.needed();
}

template <class Value>
std::optional<Value> decode(BytesView bytes, std::uint32_t version) {
  Decoder in(bytes, version);
  std::optional<Value> value(std::in_place);
  in.get(*value);
  if (!in.done()) value.reset();
  return value;
}

std::optional<VersionRange> versions_of(BytesView hello) {
  Decoder in(hello, 1);
  VersionRange range;
  in.get(range);
  if (!in.ok()) return std::nullopt;
  return range;
}

template std::uint32_t encode(const Message&, Bytes&, std::uint32_t);
template std::uint32_t encode(const ServiceMessage&, Bytes&, std::uint32_t);
template std::uint32_t encode(const Hello&, Bytes&, std::uint32_t);
template std::uint32_t encode(const Refused&, Bytes&, std::uint32_t);
template std::uint32_t encode(const HardState&, Bytes&, std::uint32_t);
template std::uint32_t encode(const Entry&, Bytes&, std::uint32_t);
template std::uint32_t encode(const std::span<const EntryPtr>&, Bytes&, std::uint32_t);
template std::uint32_t encode(const SnapshotMeta&, Bytes&, std::uint32_t);
template std::uint32_t encode(const LoggedMembership&, Bytes&, std::uint32_t);

template std::optional<Message> decode(BytesView, std::uint32_t);
template std::optional<ServiceMessage> decode(BytesView, std::uint32_t);
template std::optional<Hello> decode(BytesView, std::uint32_t);
template std::optional<Refused> decode(BytesView, std::uint32_t);
template std::optional<HardState> decode(BytesView, std::uint32_t);
template std::optional<EntryPtr> decode(BytesView, std::uint32_t);
template std::optional<std::vector<EntryPtr>> decode(BytesView, std::uint32_t);
template std::optional<SnapshotMeta> decode(BytesView, std::uint32_t);
template std::optional<LoggedMembership> decode(BytesView, std::uint32_t);

}  // namespace raft
