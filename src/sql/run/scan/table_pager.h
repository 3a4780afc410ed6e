#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coterie/txn.pb.h"
#include "sql/run/execution.h"
#include "sql/run/key_spans.h"
#include "sql/run/scan/pushed_scan.h"

namespace coterie::sql {

/// Reads the spans of a table in pages, from several shards at once and with bounded memory. Pages
/// come in the order of the spans, unless the table turns out large and no order is needed.
class TablePager {
 public:
  struct Options {
    bool reverse = false;
    bool ordered = false;
    bool limited = false;  ///< its reader may stop early
    bool keys = false;     ///< the rows' keys are needed
  };
  /// `x` outlives it.
  TablePager(Execution& x, std::vector<KeySpan> spans, Options options)
      : x_(x), spans_(std::move(spans)), options_(options), memory_(x) {}

  struct Page {
    std::vector<txn::Item> items{};              ///< see txn/only_values.h
    std::shared_ptr<const PushedScan> pushed{};  ///< that it was asked for with
    std::size_t bytes = 0;
  };
  /// The next one that has arrived; nullopt: Read, unless it is done().
  std::optional<Page> Take();
  bool done() const { return parts_.empty() && next_span_ == spans_.size(); }
  /// Asks for the next pages. A small `want` makes it read little. Requires: Take has found none,
  /// and it is not done(). Errors: as Work::ScanMany.
  runtime::Task<SqlStatus> Read(std::size_t want, std::shared_ptr<const PushedScan> pushed);

  /// From now on it reads one short page at a time, and asks the shard to lock the rows that it
  /// sends, unless the session has to test them. Work::UsePageLock tells which it has locked.
  void LockPages(txn::LockMode mode) { lock_ = mode; }

  std::uint64_t rows_read() const { return rows_read_; }
  std::uint64_t rows_sent() const { return rows_sent_; }

 private:
  /// What is left of a span, or of its part in one shard.
  struct Part {
    std::string begin;
    std::string end;
    bool is_long = false;   ///< one page was not enough
    bool is_split = false;  ///< it is within one shard
    bool finished = false;
    std::deque<Page> pages{};
  };
  /// The parts to ask for now, at most `width`.
  SqlResult<std::vector<std::size_t>> ChooseParts(std::size_t width);
  SqlStatus SplitAtBorders(std::size_t part);
  std::uint32_t SparingLimit(std::size_t want, const PushedScan& pushed) const;
  void Keep(Part& part, std::vector<txn::Item> items, std::shared_ptr<const PushedScan> pushed);

  Execution& x_;
  std::vector<KeySpan> spans_;
  std::size_t next_span_ = 0;
  const Options options_;
  std::optional<txn::LockMode> lock_;
  std::deque<Part> parts_;  // of the spans before that one, in order
  std::size_t buffered_bytes_ = 0;
  BufferMemory memory_;  // those, and the page that was taken last
  std::uint64_t rows_read_ = 0;
  std::uint64_t rows_sent_ = 0;
  bool was_short_ = false;  // the last page ended at the leader's own limit
};

}  // namespace coterie::sql
