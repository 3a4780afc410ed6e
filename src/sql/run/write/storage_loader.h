#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/spill/entry_sorter.h"
#include "txn/sorted_block.h"

namespace coterie::sql {

/// Splits shards ahead of the blocks of one statement, while there is nothing to copy. It is only
/// an optimization, so it gives up after an error.
class SplitPlanner {
 public:
  explicit SplitPlanner(Execution& execution) : x_(execution) {}
  /// A block of about so many stored bytes is about to be sent.
  runtime::Task<void> BeforeBlock(std::string first_key, std::uint64_t bytes);

 private:
  Execution& x_;
  std::optional<std::uint64_t> split_bytes_;  // 0: it does not split
  std::uint64_t shard_bytes_ = 0;             // since the last split
  std::uint32_t fenced_ = 0;                  // the storage that a shard ends with
};

/// Writes the sorted entries of a table's rows or of one index, in one round or several. Entries
/// above all earlier ones are ingested. The rest, and those that a shard refuses, are checked and
/// written key by key, as an INSERT does it.
class StorageLoader {
 public:
  struct Target {
    std::uint32_t storage = 0;
    bool is_new = false;        ///< only this loader writes there
    bool unique = false;        ///< a key may exist already, which is then a duplicate
    bool locked = false;        ///< a writer that locks must lock these keys
    bool follows_rows = false;  ///< an inverted index, whose entries the lock of their row covers
  };
  /// `execution` and `splits` outlive it.
  StorageLoader(Execution& execution, SplitPlanner& splits, Target target)
      : x_(execution), splits_(splits), target_(target) {}

  const Target& target() const { return target_; }
  /// Writes all that `entries` has, unless it meets a duplicate key: then it returns that entry's
  /// value. `ingests` false: all go key by key. Errors: those of Work and of RunMerger.
  runtime::Task<SqlResult<std::optional<std::string>>> Write(RunMerger* entries, bool ingests);

 private:
  using Duplicate = SqlResult<std::optional<std::string>>;
  /// `overlaps`: the block's keys are among those of earlier rounds.
  runtime::Task<Duplicate> Deliver(txn::BlockBuilder* block, bool ingests, bool overlaps);
  runtime::Task<Duplicate> SendBlocks();
  runtime::Task<Duplicate> WriteKeys(std::string block, bool checks);
  /// Locks or reads the keys, and returns the place of one that has a value and must not.
  runtime::Task<SqlResult<std::optional<std::size_t>>> Claim(std::vector<std::string> keys);

  Execution& x_;
  SplitPlanner& splits_;
  const Target target_;
  std::string written_upto_;  // the last key of all earlier rounds
  std::vector<std::string> blocks_;
  std::size_t blocks_max_ = 1;
};

}  // namespace coterie::sql
