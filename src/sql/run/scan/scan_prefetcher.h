#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sql/run/scan/span_reader.h"

namespace coterie::sql {

/// Whether some subquery of the expressions runs again for each row, and nothing is volatile.
bool HasRepeatedSubquery(std::span<const ExprPtr> expressions);

/// Batches the reads of correlated subqueries. When such a subquery scans one span for one row of a
/// step, the spans for the following rows are read in the same request. Only stored records are
/// kept, by their spans, so a wrong guess changes no result. It costs a read, which a serializable
/// transaction must validate too.
class ScanPrefetcher {
 public:
  /// While it lives, subqueries run for `current`, and are likely to run for `following` next.
  /// Scopes nest like calls. All arguments outlive it.
  class Scope {
   public:
    Scope(ScanPrefetcher& prefetcher, const Row& current, std::span<const Row> following);
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    ~Scope() { x_.prefetcher = outer_; }

   private:
    Execution& x_;
    ScanPrefetcher* const outer_;
  };

  /// The first records of a span.
  struct Page {
    std::vector<FoundRecord> records{};
    bool has_rows = false;  ///< the entries of an index have been replaced by their rows
    std::string next{};     ///< as ScanPage::next
  };

  /// `execution` outlives it. It allocates nothing until a subquery scans.
  explicit ScanPrefetcher(Execution& execution);
  ~ScanPrefetcher();

  /// Whether a scan that is about to be opened should try Take. A refusal counts as one of its
  /// runs.
  static bool Admits(const TableScan& scan, Execution& x, const Frame& frame);
  /// `page_records`: what the scan would ask for first. nullopt: it has to read the span itself.
  /// Requires: the innermost Scope is of this prefetcher. Errors: as Work::ScanMany.
  runtime::Task<SqlResult<std::optional<Page>>> Take(const TableScan* scan, Frame frame,
                                                     const KeySpan* span, std::size_t page_records);

 private:
  class Window;
  struct Windows;

  /// How many queries further out the scan's bounds look at the current row; -1: they do not.
  int DepthOfCurrent(const TableScan& scan, const Frame& frame) const;
  Window& WindowOf(const TableScan& scan);
  /// Adds the spans of the following rows, until the window is full.
  void Predict(const TableScan& scan, const Frame& frame, Window& window);

  Execution& x_;
  const Row* current_ = nullptr;
  std::span<const Row> following_;
  std::unique_ptr<Windows> windows_;
};

}  // namespace coterie::sql
