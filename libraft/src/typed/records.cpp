// The map limits the length of a key, and a client's string can make a key too long. An error would
// stop every replica. So keys that reach the limit share a bucket under their first bytes:
//
// bucket := (rest_of_key:bytes value:bytes)+     in ascending order
#include "typed/records.hpp"

#include <algorithm>

#include <libraft/bytes.hpp>

namespace raft::typed {
namespace {

constexpr std::size_t bucket_key_size = 65'535;

using Bucket = std::map<BytesView, BytesView>;

Bucket parse_bucket(BytesView bytes) {
  Bucket bucket;
  util::Reader in(bytes);
  while (in.remaining() > 0) {
    const BytesView rest = in.bytes();
    bucket[rest] = in.bytes();
  }
  if (!in.done()) throw Failure({Errc::corrupt, "the record of a long key cannot be decoded"});
  return bucket;
}

bool is_ahead(BytesView key, BytesView prefix, BytesView position, bool is_included) {
  return key.compare(position) >= (is_included ? 0 : 1) && key.starts_with(prefix);
}

}  // namespace

void Watches::add(BytesView prefix, const Run& run) {
  if (runs_.size() >= sweep_at_) {
    std::erase_if(runs_, [](const auto& one) { return one.second.expired(); });
    sweep_at_ = 2 * runs_.size() + 64;
  }
  runs_.emplace(prefix, run);
}

void Watches::touch(BytesView key) {
  // The greatest entry up to the key is a prefix of it, or limits how long any prefix can be.
  for (auto at = runs_.upper_bound(key); at != runs_.begin(); at = runs_.upper_bound(key)) {
    const BytesView read = (--at)->first;
    if (key.starts_with(read)) {
      touched_.push_back(std::move(runs_.extract(at).mapped()));
    } else {
      key = {key.begin(), std::ranges::mismatch(key, read).in1};
    }
  }
}

void Watches::touch_all() {
  for (auto& [prefix, run] : runs_) touched_.push_back(std::move(run));
  runs_.clear();
}

void Watches::notify() {
  for (const Run& run : touched_) {
    if (const auto notifier = run.lock()) (*notifier)->notify();
  }
  touched_.clear();
}

std::optional<BytesView> Records::look_up(BytesView key) {
  if (!reads_committed) return map_.find(key);
  std::optional<BytesView> found;
  const Bytes wanted(key);
  const auto keep = [&](BytesView, BytesView value) {
    found = found_.assign(value);
    return true;
  };
  map_.get({&wanted, 1}, keep).value();
  return found;
}

std::optional<BytesView> Records::find(BytesView key) {
  if (watcher) watches.add(key, *watcher);
  if (key.size() < bucket_key_size) return look_up(key);
  const Bucket bucket = parse_bucket(look_up(key.substr(0, bucket_key_size)).value_or(""));
  const auto found = bucket.find(key.substr(bucket_key_size));
  return found != bucket.end() ? std::optional(found->second) : std::nullopt;
}

void Records::scan(BytesView prefix, BytesView position, bool is_included,
                   const OrderedMap::Visitor& visit) {
  const auto unpack = [&](BytesView key, BytesView value) {
    if (key.size() < bucket_key_size) return visit(key, value);
    for (const auto& [rest, kept] : parse_bucket(value)) {
      const Bytes whole = Bytes(key).append(rest);
      if (is_ahead(whole, prefix, position, is_included) && !visit(whole, kept)) return false;
    }
    return true;
  };
  OrderedMap::Range range{prefix.substr(0, bucket_key_size)};
  if (!is_included || position != prefix) {
    range.after = position.substr(0, bucket_key_size);
    if (is_included || position.size() >= bucket_key_size) {
      const std::optional<BytesView> value = look_up(*range.after);
      if (value && !unpack(*range.after, *value)) return;
    }
  }
  if (reads_committed) return map_.scan(range, std::cref(unpack)).value();
  map_.walk(range, std::cref(unpack));
}

bool Records::may_have_changed(std::uint64_t since, BytesView prefix, BytesView position,
                               bool is_included) const {
  if (writes_ - since > latest_keys_.size()) return true;
  for (; since < writes_; ++since) {
    const Bytes& key = latest_keys_[since % latest_keys_.size()];
    if (is_ahead(key, prefix, position, is_included)) return true;
  }
  return false;
}

void Records::write(BytesView key, std::optional<BytesView> value) {
  written_ += key.size() + value.value_or(BytesView()).size();
  latest_keys_[writes_++ % latest_keys_.size()] = key;
  watches.touch(key);
  Bytes packed;
  if (key.size() >= bucket_key_size) {
    Bucket bucket = parse_bucket(map_.find(key.substr(0, bucket_key_size)).value_or(""));
    bucket.erase(key.substr(bucket_key_size));
    if (value) bucket.emplace(key.substr(bucket_key_size), *value);
    for (const auto& [rest, kept] : bucket) {
      util::Writer(packed).bytes(rest);
      util::Writer(packed).bytes(kept);
    }
    key = key.substr(0, bucket_key_size);
    value = bucket.empty() ? std::nullopt : std::optional<BytesView>(packed);
  }
  value ? map_.put(key, *value).value() : map_.erase(key);
}

}  // namespace raft::typed
