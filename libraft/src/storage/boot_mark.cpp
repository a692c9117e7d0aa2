#include "storage/boot_mark.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>

#include <libraft/bytes.hpp>
#include "storage/keys.hpp"
#include "storage/record.hpp"
#include "util/rejoin_advice.hpp"

namespace raft::storage {
namespace {

// The numbers that a record holds; zeros where there is none.
template <std::size_t count>
Result<std::array<std::uint64_t, count>> read_numbers(const KvEngine& engine, const Bytes& key) {
  std::array<std::uint64_t, count> numbers{};
  const Result<std::optional<Bytes>> value = engine.get(key);
  if (!value) return value.error();
  if (!*value) return numbers;
  const Result<BytesView> body = unseal(key, **value);
  if (!body) return body.error();
  util::Reader in(*body);
  for (std::uint64_t& number : numbers) number = in.u64();
  if (!in.done()) return corrupt_record(key, "it cannot be decoded");
  return numbers;
}

void stage_numbers(const Bytes& key, std::initializer_list<std::uint64_t> numbers, KvBatch& batch) {
  Bytes record = blank_record();
  util::Writer out(record);
  for (const std::uint64_t number : numbers) out.u64(number);
  seal(key, record);
  batch.put(key, record);
}

Error mismatch(const std::string& what) {
  return {Errc::data_missing,
          what + "; restore the whole data directory as it was last, or, " + util::rejoin_advice};
}

}  // namespace

Result<BootNumber> last_boot(const KvEngine& engine) {
  const auto numbers = read_numbers<1>(engine, boot_mark_key());
  if (!numbers) return numbers.error();
  return BootNumber{numbers->front()};
}

Result<void> check_boot(const KvEngine& engine, BootNumber beginning) {
  const Result<BootNumber> mark = last_boot(engine);
  if (!mark) return mark.error();
  // A process that ended here has marked the log but not the identity.
  if (mark->value > beginning.value) {
    return mismatch("the file `identity` is older than the log");
  }
  if (mark->value + 1 < beginning.value) {
    return mismatch("the log has lost its end: its newest files are of start " +
                    std::to_string(mark->value) + " of this node, the identity is of " +
                    std::to_string(beginning.value - 1));
  }
  return {};
}

Result<void> mark_boot(KvEngine& engine, BootNumber beginning) {
  if (const Result<void> checked = check_boot(engine, beginning); !checked) return checked;
  KvBatch batch;
  stage_numbers(boot_mark_key(), {beginning.value}, batch);
  return engine.write(batch, true);
}

void stage_cluster(ClusterId cluster, KvBatch& batch) {
  stage_numbers(cluster_key(), {cluster.high, cluster.low}, batch);
}

Result<ClusterId> begun_cluster(const KvEngine& engine) {
  const auto numbers = read_numbers<2>(engine, cluster_key());
  if (!numbers) return numbers.error();
  return ClusterId{numbers->front(), numbers->back()};
}

}  // namespace raft::storage
