#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace coterie::sql {

/// A longer program is not run.
inline constexpr std::size_t kProgramBytesMax = 512U << 10;

/// Runs a session's program (proto/coterie/pushdown.proto) on one page of a table's stored rows: it
/// filters them, and sends some of their columns or partial aggregates. It never reports an error
/// of SQL's. A row that it cannot evaluate is sent whole, and the session finds out why.
class RowScan {
 public:
  /// Null: `program` is not valid, or asks for what this version does not know. Any bytes are safe.
  static std::unique_ptr<RowScan> Open(std::string_view program);
  virtual ~RowScan() = default;

  /// `key` gives the row's key, if that is wanted. Any bytes are safe.
  virtual void Add(std::string_view row, const std::function<std::string()>& key) = 0;
  /// Whether the answer has so many records or bytes, or has taken some milliseconds of work.
  virtual bool IsFull(std::size_t records_max, std::size_t bytes_max) const = 0;
  /// The answer (scan_page.h). Call it last.
  virtual std::string Take() = 0;
};

}  // namespace coterie::sql
