#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"
#include "sql/run/session_functions.h"

namespace coterie::sql {

inline Datum Number(std::int64_t value) { return Datum(value); }
inline Datum Text(std::string_view value) { return Datum::Text(value); }
inline Datum Letter(char value) { return Datum(std::int64_t{value}); }

/// An array whose first index is `lower`.
template <class Numbers>
Datum NumberArray(Oid element, const Numbers& numbers, int lower = 1) {
  Array out{.element = element};
  for (const auto number : numbers)
    out.elements.push_back(Number(static_cast<std::int64_t>(number)));
  out.dimensions.push_back(
      {.length = static_cast<std::int32_t>(out.elements.size()), .lower = lower});
  return Datum(std::move(out));
}
/// An int2vector or an oidvector.
template <class Numbers>
Datum NumberVector(Oid element, const Numbers& numbers) {
  return NumberArray(element, numbers, 0);
}

/// The system tables by which pg_depend and pg_description say what kind an object is of.
inline constexpr Oid kPgType = 1247, kPgProc = 1255, kPgClass = 1259, kPgAttrdef = 2604,
                     kPgConstraint = 2606, kPgNamespace = 2615, kPgRewrite = 2618,
                     kPgTrigger = 2620, kPgExtension = 3079, kPgPolicy = 3256;
/// The number of a column's default in pg_attrdef. `column`: from 0.
inline Oid DefaultOid(Oid table, int column) { return table * 2000 + static_cast<Oid>(column); }

/// Rows of a table of pg_catalog, of which each names what matters. Columns that must have
/// something have 0, false or nothing written.
class Rows {
 public:
  using Setting = std::pair<std::string_view, Datum>;

  /// `wanted`: the scan keeps only rows about these relations; nullopt: about any.
  explicit Rows(const Table& table, std::optional<std::vector<TablePtr>> wanted = std::nullopt);
  void Add(std::initializer_list<Setting> settings);
  /// Changes the row that was added last.
  void Set(std::initializer_list<Setting> settings);
  /// The users' relations whose rows are needed. Use it instead of Catalog::tables, so that a query
  /// about one table does not compute the rows of all.
  std::vector<TablePtr> Relations(const Catalog& catalog) const;
  /// The same, and the system tables whose rows are needed.
  std::vector<TablePtr> AllRelations(const Catalog& catalog) const;

  const Table& table() const { return table_; }

  Batch all;

 private:
  const Table& table_;
  const std::optional<std::vector<TablePtr>> wanted_;
  Row empty_;
};

/// Adds rows to a system table. A table's rows are those of all sources with its name.
struct SystemRowSource {
  std::string_view table;
  // One of these.
  void (*fill)(const Catalog& catalog, Execution& execution, Rows& rows) = nullptr;
  /// For rows that must be waited for. A statement calls it once for a table.
  runtime::Task<SqlStatus> (*load)(Execution* execution, Rows* rows) = nullptr;
};

// system_relations.cc
void FillClass(const Catalog& catalog, Execution& execution, Rows& rows);
void FillAttribute(const Catalog& catalog, Execution& execution, Rows& rows);
void FillIndex(const Catalog& catalog, Execution& execution, Rows& rows);
void FillConstraint(const Catalog& catalog, Execution& execution, Rows& rows);
void FillAttrdef(const Catalog& catalog, Execution& execution, Rows& rows);
/// pg_class.relhastriggers.
bool ShowsTriggers(const Catalog& catalog, const Table& table);

// system_dependencies.cc
void FillDepend(const Catalog& catalog, Execution& execution, Rows& rows);
void FillRewrite(const Catalog& catalog, Execution& execution, Rows& rows);

// system_descriptions.cc
void FillDescription(const Catalog& catalog, Execution& execution, Rows& rows);
/// What obj_description returns: the comment of a whole object, or NULL.
Datum DescriptionOf(const Catalog& catalog, Oid object);

// system_statistics.cc
void FillStats(const Catalog& catalog, Execution& execution, Rows& rows);
/// pg_class.reltuples: the rows at the last analysis; -1: there has been none.
double ShownRowCount(const Table& table, const Execution& execution);

// system_roles.cc
/// `own`: the session's database.
Oid OidOfDatabase(std::string_view name, std::string_view own);
/// Who has which rights to a table, in PostgreSQL's letters; NULL: nobody but who has all.
Datum AclOf(const Table& table, const Execution& execution);

}  // namespace coterie::sql
