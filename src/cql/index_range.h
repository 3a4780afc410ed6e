#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "cql/index.h"

namespace coterie::cql {

/// The index that finds the rows within a bound, or those that match LIKE; null: there is none.
const Index* FindRangeIndex(const Table& table, const Restriction& restriction);

/// Reads the rows of one page whose value of an indexed column is in a range, or has a prefix.
///
/// Rows must come in the order of their tokens, and entries sort by their values. So this lists
/// all matching entries of a shard, and sorts them. It scans the table instead while many of its
/// rows match, or if the entries would take too much memory.
class IndexRange {
 public:
  /// `lookup.filter` is one of `filters`, which outlive this.
  IndexRange(IndexLookup lookup, const std::vector<Filter>& filters);

  /// As ReadByIndex. Each request must continue where the last reply has ended.
  runtime::Task<Result<tables::ReadReply>> Read(Engine* engine, const tables::ReadRequest* request,
                                                node::Quorums quorums);
  /// Whether the last reply came from the index.
  bool used_index() const { return listed_.has_value(); }
  /// Of the entries that it holds.
  std::size_t bytes() const { return listed_ ? listed_->bytes : 0; }

 private:
  /// The matching entries of one shard.
  struct Listing {
    std::deque<tables::Partition> partitions;
    std::vector<IndexEntry> entries;  ///< they point into `partitions`
    std::string shard_end;            ///< "": the end of the ring
    std::size_t bytes = 0;
    std::size_t reads = 0;
  };

  bool PrefersScan() const;
  runtime::Task<Result<tables::ReadReply>> Scan(Engine* engine, const tables::ReadRequest* request);
  runtime::Task<Result<tables::ReadReply>> ReadEntries(Engine* engine, std::string shard,
                                                       const tables::ReadRequest* read);
  /// Both return false if the entries are too many.
  runtime::Task<Result<bool>> List(Engine* engine, const tables::ReadRequest* request);
  runtime::Task<Result<bool>> ListKeysOfLength(Engine* engine, const tables::ReadRequest* request,
                                               std::string length_prefix);
  bool IsOverLimit() const;

  IndexLookup lookup_;
  std::vector<const Filter*> filters_;  // of the indexed column
  tables::Slice keys_;
  std::size_t scanned_ = 0;
  std::size_t matched_ = 0;
  bool scans_ = false;  // for the rest of the page
  std::optional<Listing> listed_;
};

}  // namespace coterie::cql
