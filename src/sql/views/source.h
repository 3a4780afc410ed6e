#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/views/views.h"
#include "sql/run/write/row_change.h"
#include "sql/types/datum.h"

namespace coterie::sql {

struct RowPage {
  std::vector<RowChange> changes{};
  std::string next{};  ///< the position behind them
  std::uint64_t at = 0;
  bool scanning = false;  ///< they were there before, and the rest of that comes first
  bool whole = true;      ///< nothing more comes of the last one's moment
  bool more = false;      ///< there is more already
  bool quiet = false;     ///< nothing of the keyspace has changed
  std::size_t bytes = 0;  ///< of them, about
};

/// The rows of one of the keyspaces that a view is made from.
class RowSource {
 public:
  virtual ~RowSource() = default;
  /// What comes next; waits for something until then. Errors: as node::Feed::Next;
  /// ErrorCode::kFeedBehind also if all rows of the table went at once, or it has lost a column.
  virtual runtime::Task<Result<RowPage>> Next(Instant until) = 0;
};

/// `source`: of definition.from. `position` "": from the beginning. All outlive the answer. Errors:
/// as node::Feeds::Open.
Result<std::unique_ptr<RowSource>> OpenRows(const node::ViewHost& host,
                                            const view::Definition& definition, int source,
                                            const std::string& position);

/// The same from the beginning, with all that was acknowledged before. `stream`: only its events;
/// "": all.
Result<std::unique_ptr<RowSource>> OpenNewestRows(const node::ViewHost& host,
                                                  const view::Definition& definition, int source,
                                                  std::string stream);

/// Whether its rows only ever come, and are never changed or removed.
inline bool IsAppendOnly(const view::Definition& definition) {
  return definition.rows() == view::Definition::EVENTS ||
         definition.rows() == view::Definition::TOPIC;
}

/// The columns of rows that are no table's.
std::vector<view::Column> ColumnsOf(view::Definition::Rows rows);

/// Values as a key that people read, with ':' between: NULL is \N, and a backslash stands before
/// each of the values' own, and before their ':' if there are several.
std::string KeyText(const std::vector<Oid>& types, const Row& values);

}  // namespace coterie::sql
