#include "storage/rocks/wal_files.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "storage/rocks/wal_tail.hpp"

namespace raft::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr std::size_t zeros_at_once = std::size_t{64} << 10;
constexpr std::array<char, zeros_at_once> zeros{};

class ZeroedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  explicit ZeroedFile(std::unique_ptr<rocksdb::FSWritableFile> file)
      : FSWritableFileOwnerWrapper(std::move(file)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* context) override {
    write_zeros_for(data.size(), options, context);
    IOStatus status = target()->Append(data, options, context);
    if (status.ok()) size_ += data.size();
    return status;
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo&, IODebugContext* context) override {
    return Append(data, options, context);
  }

  IOStatus Close(const IOOptions& options, IODebugContext* context) override {
    // What is left behind the log does no harm.
    target()->Truncate(size_, options, context).PermitUncheckedError();
    return target()->Close(options, context);
  }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  // Large writes would gain nothing. Where there is no space for zeros, there may still be some for
  // the log.
  void write_zeros_for(std::size_t bytes, const IOOptions& options, IODebugContext* context) {
    if (size_ + bytes <= zeroed_ || bytes >= zeros_at_once / 2) return;
    const std::uint64_t from = std::max(size_, zeroed_);
    if (target()->PositionedAppend({zeros.data(), zeros.size()}, from, options, context).ok()) {
      zeroed_ = from + zeros.size();
    }
  }

  std::uint64_t size_ = 0;
  std::uint64_t zeroed_ = 0;  ///< Where the zeros end.
};

}  // namespace

IOStatus WalFiles::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                   std::unique_ptr<rocksdb::FSWritableFile>* file,
                                   IODebugContext* context) {
  IOStatus status = target()->NewWritableFile(path, options, file, context);
  if (status.ok() && path.ends_with(wal_ending)) {
    *file = std::make_unique<ZeroedFile>(std::move(*file));
  }
  return status;
}

}  // namespace raft::storage
