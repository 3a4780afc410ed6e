#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "sql/run/scan/scan_prefetcher.h"
#include "sql/run/scan/span_reader.h"

namespace coterie::sql {

/// Turns what a SpanReader finds into the wide rows of a scan: tests index entries, fetches their
/// rows together, and tests those. The order stays.
class RowFetcher {
 public:
  /// What a join adds to its right side.
  struct Join {
    const Condition* condition = nullptr;  ///< tested after the scan's; null: it is no join
    bool first_match = false;              ///< of the records of one Add, one row for each tag
  };
  struct Rows {
    Batch rows{};
    std::vector<std::size_t> tags{};  ///< of each; only for a join
    std::vector<std::string> keys{};  ///< of each; only for a vector index
    std::size_t scanned = 0;          ///< so many passed the scan's own conditions
  };

  /// All outlive it. `outer`: of the queries around.
  RowFetcher(const TableScan& plan, Execution& execution, const Frame* outer, Join join);

  /// `last_certain`: of the entries of an inverted index, those up to this row's key need no
  /// recheck. Requires: done().
  void Add(std::vector<FoundRecord> records, std::string_view last_certain = {});
  /// The same with what has been prefetched.
  void Add(ScanPrefetcher::Page page);
  bool done() const { return next_tag() == SpanReader::kNoTag; }
  /// The least tag that may have more rows.
  std::size_t next_tag() const;

  /// Adds the next rows, perhaps none, each made from the row of `bases` that its tag names. It
  /// stops after kBatchBytes, so that large rows are loaded one at a time. Errors: XX001, XX002,
  /// and those of the conditions.
  runtime::Task<SqlStatus> Next(std::span<const Row> bases, Rows* out);

 private:
  runtime::Task<SqlStatus> FetchRows(std::span<const Row> bases);
  /// Fills in the values of records_, which have their keys. Those without a row are removed.
  runtime::Task<SqlStatus> GetRows();
  void BeginRow(std::span<const Row> bases, std::size_t tag);
  SqlStatus DecodeIndexEntry(std::string_view stored);
  SqlStatus DecodeRow(const FoundRecord& record);
  /// Tests row_, if that can be done at once. False: await Compute into holds_.
  bool TryTest(const Condition& condition);
  /// Tests row_ into holds_, and batches the reads of subqueries with those for the next records.
  runtime::Task<SqlStatus> Test(const Condition* condition, std::span<const Row> bases);
  SqlStatus DecodeFollowing(std::span<const Row> bases);
  bool passed() const { return !holds_[0].is_null() && holds_[0].boolean(); }
  Frame frame() const { return {.row = &row_, .outer = outer_}; }

  const TableScan& plan_;
  Execution& x_;
  const Frame* const outer_;
  const Join join_;
  BufferMemory memory_;               // of the rows that it has fetched
  std::vector<FoundRecord> entries_;  // whose rows are to be fetched
  std::size_t next_entry_ = 0;
  std::string last_certain_;
  std::vector<FoundRecord> records_;  // that have all that is looked at
  std::size_t next_record_ = 0;
  Row row_;  // used again until a record passes
  std::size_t row_tag_ = SpanReader::kNoTag;
  std::size_t matched_tag_ = SpanReader::kNoTag;
  Row holds_;
  ScanPrefetcher prefetcher_{x_};
  Batch following_;  // for prefetcher_: the rows of the records before following_end_
  std::size_t following_end_ = 0;
  // Of a join: the rows that were fetched, by their keys.
  std::unordered_map<std::string, std::optional<std::string>> cache_;
  std::size_t cache_bytes_ = 0;
  bool has_cache_hits_ = false;
};

}  // namespace coterie::sql
