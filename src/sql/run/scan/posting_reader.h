#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/run/key_spans.h"
#include "sql/run/scan/posting_merge.h"
#include "sql/run/spill/sorter.h"

namespace coterie::sql {

/// Finds the rows that may match a query of an inverted index, in the order of their keys and in
/// bounded memory.
///
/// Each step reads a page of all lists in one request, and goes as far as the sparsest list of an
/// AND reaches. A denser list is read that far too only if that costs less than fetching the rows
/// that it could exclude. Otherwise those rows are left to the recheck, and the list skips ahead.
/// So an intersection costs a multiple of its rarest key.
///
/// Whatever excludes a row has been read, so a serializable transaction notices phantoms.
class PostingReader {
 public:
  struct Candidates {
    std::vector<std::string> keys{};  ///< behind the table's prefix
    std::size_t certain = 0;          ///< so many of the first ones need no recheck
  };

  /// `execution` and `index` outlive it. `query`: as PostingMerge requires, over stored keys.
  /// `limited`: as in TableScan.
  PostingReader(Execution& execution, const catalog::Index& index, KeyQuery query, bool limited);

  bool done() const { return position_.is_end; }
  /// The next ones, perhaps none. Requires: !done(). Errors: those of Work::ScanMany and Sorter.
  runtime::Task<SqlResult<Candidates>> Next();

 private:
  /// The entries of one key come in the order of their rows. Those of several are sorted first.
  struct List {
    std::string prefix{};            ///< of the only key; "": there are several
    std::vector<KeySpan> unread{};   ///< of several keys
    std::unique_ptr<Sorter> rows{};  ///< of those that were read
    std::size_t page = 0;            ///< entries to read next
  };
  struct Read {
    std::size_t list;
    std::string from;  ///< a row's key
    std::size_t limit;
  };

  List ListOf(const catalog::Index& index, PostingMerge::Source source) const;
  std::size_t PageMax() const;
  std::vector<Read> PlanNextPages();
  std::vector<Read> PlanCatchUp(const std::vector<std::string_view>& candidates,
                                const RowKeyBound& horizon) const;
  runtime::Task<SqlStatus> ReadAll(std::vector<Read> reads);
  runtime::Task<SqlStatus> Send(std::vector<txn::ScanPart> parts, std::vector<std::size_t> lists);
  runtime::Task<SqlStatus> TakeSorted(Read read);
  void Advance(RowKeyBound horizon);

  Execution& x_;
  PostingMerge merge_;
  BufferMemory memory_;
  std::vector<List> lists_;
  std::vector<KnownPostings> known_;  // by list
  RowKeyBound position_;              // all rows before it have been given
  std::size_t key_bytes_ = 0;         // of the longest row key so far
  std::size_t span_bytes_ = 0;
};

}  // namespace coterie::sql
