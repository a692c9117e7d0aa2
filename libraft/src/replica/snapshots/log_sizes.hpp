// Estimates how many bytes of log lie between two indexes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include <libraft/types.hpp>

namespace raft::replica {

class LogSizes {
 public:
  /// `usual`: about how many bytes callers ask for. It sets how exact the answers are.
  explicit LogSizes(std::uint64_t usual = ~std::uint64_t{0});

  /// Before all else: the entries above `base` and up to `last` have so many bytes together.
  void recovered(Index base, Index last, std::uint64_t bytes);
  /// To be called in ascending order of index; an index that comes again is not counted again.
  void applied(Index index, std::size_t bytes);
  /// Drops what is known of entries up to `upto`.
  void forget(Index upto);

  /// Of the entries behind `from`.
  std::uint64_t bytes_since(Index from) const;
  /// The lowest index behind which there are at most `bytes`.
  Index reaching_back(std::uint64_t bytes) const;

 private:
  struct Mark {
    Index index;
    std::uint64_t total;  ///< Bytes up to this index, included.
  };

  std::uint64_t mark_every_;  ///< In bytes.
  std::deque<Mark> marks_;
  Index newest_;
  std::uint64_t total_ = 0;
};

}  // namespace raft::replica
