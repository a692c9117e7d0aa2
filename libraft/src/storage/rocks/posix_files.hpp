// FileSystem over a real folder.
#pragma once

#include <array>
#include <cerrno>
#include <memory>
#include <string>

#include "storage/file_system.hpp"
#include "storage/posix.hpp"
#include "storage/rocks/open_folder.hpp"

namespace raft::storage {

/// What a read of a bad sector gives, and one of rot on a file system with checksums. A read that
/// fails so twice in a row has met damage.
inline constexpr std::array bad_block_errors{EIO, EBADMSG, EUCLEAN};

/// Files are made with mode 0600. The folder is opened once: renaming or replacing it later does
/// not affect this object.
class PosixFiles final : public FileSystem {
 public:
  /// Makes the folder, mode 0700, if it is missing. Syncs it: a killed process may have renamed a
  /// file without that, and the caller is about to rely on the name.
  static Result<std::unique_ptr<PosixFiles>> open(const std::string& folder);
  /// Of a folder that is open already. Syncs it likewise.
  static Result<std::unique_ptr<PosixFiles>> open(const OpenFolder& folder);
  /// Of a folder that is there. Errors: data_missing if it is not; storage_failed.
  static Result<std::unique_ptr<PosixFiles>> open_present(const std::string& folder);
  /// Of the folder of a file that is there. Errors as above.
  static Result<std::unique_ptr<PosixFiles>> open_around(const std::string& file);

  PosixFiles(FileDescriptor folder, std::string path);

  Result<std::unique_ptr<Writer>> create(const std::string& name) override;
  Result<std::unique_ptr<Writer>> reopen(const std::string& name) override;
  Result<Bytes> read(const std::string& name, std::uint64_t offset, std::size_t max) const override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& name) override;
  Result<void> sync_folder() override;
  Result<std::vector<std::string>> list() const override;
  Result<std::uint64_t> size(const std::string& name) const override;
  std::uint64_t free_bytes() const override;
  bool exceeds_quota(std::uint64_t bytes) const override;
  std::string path_of(const std::string& name) const override;

 private:
  Result<std::unique_ptr<Writer>> open_writer(const std::string& name, int flags);

  const FileDescriptor folder_;
  const std::string path_;
};

}  // namespace raft::storage
