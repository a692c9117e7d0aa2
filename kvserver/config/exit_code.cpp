#include "kvserver/config/exit_code.hpp"

namespace kv {

int exit_code_of(raft::Errc code) {
  switch (code) {
    case raft::Errc::conflict:  // With the cluster that it is to join.
    case raft::Errc::id_taken:
    case raft::Errc::removed:
      return exit_code::identity;
    case raft::Errc::timed_out:
      return exit_code::unreachable;
    case raft::Errc::data_missing:
      return exit_code::data_missing;
    case raft::Errc::newer_format:
      return exit_code::newer_format;
    case raft::Errc::corrupt:
    case raft::Errc::storage_failed:
      return exit_code::storage;
    default:
      return exit_code::failure;
  }
}

}  // namespace kv
