#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coterie/view.pb.h"
#include "sql/plan/nodes.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// One of a view's aggregates, as it can be kept up to date whatever comes and goes.
struct KeptAggregate {
  enum class Kind : std::uint8_t {
    kCount,
    kSum,
    kMean,
    kFirst,  ///< the first by `order` of all that there are, which stay in rows of their own
  };
  Kind kind = Kind::kCount;
  AggregateCall call{};
  std::vector<SortKey> order{};  ///< of call.arguments
  std::uint32_t wanted = 1;      ///< so many of them
  bool listed = false;           ///< as an array

  /// Of what it counts, sums up or chooses from. Requires: it has an argument.
  Oid type() const { return call.call.arguments[0]; }
};

/// JOIN: the other table's row whose primary key equals what the first one's gives.
struct ViewJoin {
  bool outer = false;              ///< LEFT: without such a row its columns are NULL
  int first_place = 0;             ///< of its columns
  std::vector<ExprPtr> refers{};   ///< over the first table's row
  std::vector<std::size_t> key{};  ///< the columns that each is compared with
  std::vector<Oid> types{};        ///< and as what
};

/// The SELECT of a view, taken apart: what a row of its table gives, and what a row of its own is
/// made of. Both are wide rows of `width` places; the table's columns are the first.
struct ViewSelect {
  int width = 0;
  Condition condition{};
  std::vector<ExprPtr> targets{};
  std::vector<Column> columns{};
  std::optional<ViewJoin> join{};
  // Of one that groups: all below, and `targets` are over a group's row.
  bool grouped = false;
  std::vector<ExprPtr> keys{};
  int first_key_place = 0;
  std::vector<KeptAggregate> aggregates{};
  Condition having{};
};

/// The table that a view's SELECT reads, and that behind JOIN, as it names them. Errors: of the
/// text; 0A000 names what a view cannot do.
struct ViewTable {
  std::string schema;
  std::string name;
};
SqlResult<std::vector<ViewTable>> TablesOfView(const std::string& select);

/// A view in a keyspace of its own does not know the collations of its table. Error: 0A000, it does
/// more with a column of such a collation than to show it in a view without groups.
SqlStatus CheckCollatedColumns(const std::string& select, const Table& table);

/// Requires: `session` sees tables of those names, without indexes. Errors: of the text; 0A000
/// names what a view cannot do.
SqlResult<ViewSelect> TakeApart(SessionState& session, const std::string& select);

}  // namespace coterie::sql
