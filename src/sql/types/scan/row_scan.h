#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::sql {

/// A longer program is not run.
inline constexpr std::size_t kProgramBytesMax = 512U << 10;
/// The most rows that are evaluated together.
inline constexpr std::size_t kScanBatchRowsMax = 256;

struct RowScanOptions {
  std::size_t records_max = SIZE_MAX;
  std::size_t bytes_max = SIZE_MAX;  ///< the last batch may exceed it
  /// How many times it may do the work that suits a reactor, which is some milliseconds.
  std::size_t work_factor = 1;
  /// Receives the keys that the answer has; it is complete after Take. Null: they are not needed.
  std::vector<std::string>* sent_keys = nullptr;
};

/// Runs a session's program (proto/coterie/pushdown.proto) on one page of a table's stored rows: it
/// filters them, and sends some of their columns or partial aggregates. It never reports an error
/// of SQL's. A row that it cannot evaluate is sent whole, and the session finds out why.
///
/// It collects rows and evaluates them in batches. It shares nothing, so any thread may run it.
class RowScan {
 public:
  /// Null: `program` is not valid, or asks for what this version does not know. Any bytes are safe.
  static std::unique_ptr<RowScan> Open(std::string_view program, RowScanOptions options = {});
  /// Whether its session reads all rows and needs no keys, so that a reply may join many pages.
  static bool JoinsPages(std::string_view program);
  virtual ~RowScan() = default;

  /// If so, call AddKey before each row.
  bool wants_keys() const { return wants_keys_; }
  void AddKey(std::string_view key);
  /// Copies the row. Any bytes are safe.
  void Add(std::string_view row);
  /// The same without a copy. `row` stays valid until the next Flush or Take.
  void AddInPlace(std::string_view row) {
    rows_[count_++] = row;
    bytes_ += row.size();
    if (count_ >= room_ || bytes_ >= kBatchBytes) Flush();
  }
  /// Evaluates the rows that it has collected.
  void Flush();

  /// Whether the page should end. The answer covers every row that was added, in any case.
  bool full() const { return full_; }
  /// The answer (scan_page.h). Call it last.
  virtual std::string Take() = 0;

 protected:
  static constexpr std::size_t kBatchBytes = 64U << 10;

  /// Returns how many rows the next batch may have; 0: the page is full.
  virtual std::size_t Run(std::span<const std::string_view> rows) = 0;
  void Start(std::size_t room, bool wants_keys) {
    room_ = room;
    wants_keys_ = wants_keys;
  }
  /// Of a row of the batch that runs.
  std::string_view KeyOf(std::size_t row) const;

 private:
  std::size_t count_ = 0;
  std::size_t room_ = 1;
  std::size_t bytes_ = 0;
  bool full_ = false;
  bool wants_keys_ = false;
  std::array<std::string_view, kScanBatchRowsMax> rows_;
  std::string copies_;  // never grows beyond its capacity while rows_ point into it
  std::string keys_;
  std::vector<std::size_t> key_ends_;
};

}  // namespace coterie::sql
