#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/names.h"
#include "sql/types/collation/builtin.h"

// Built-in collations and those of users. Columns, domains and index parts have 0 for the default.

namespace coterie::sql {

/// What a collation does. Without `is_icu`, texts sort by their bytes.
struct CollationRules {
  Oid oid = 0;
  bool is_icu = false;
  bool nondeterministic = false;  ///< texts with different bytes may be equal
  bool ascii_case = false;        ///< only ASCII letters have a case
  std::string locale{};           ///< of ICU
};

/// What the database's default collation is.
const catalog::Locale& LocaleOf(const Catalog& catalog);
/// Whether the two order texts and map their case alike.
bool IsSameLocale(const catalog::Locale& a, const catalog::Locale& b);
/// Error: 42704, another session has dropped it from under a temporary table.
SqlResult<CollationRules> RulesOfCollation(const Catalog& catalog, Oid collation);
/// Errors: 42704; 0A000, the name is that of an operating system's locale.
SqlResult<Oid> LookUpCollation(const CatalogNames& names, const std::vector<std::string>& name);
/// 0A000 for a locale of the operating system, which could differ between nodes.
SqlError UnsupportedLibcLocale(std::string_view locale);
/// Quoted, and with its schema where that is needed; "": there is none.
std::string CollationName(const CatalogNames& names, Oid collation);
/// Whether its name means it without a schema.
bool IsCollationVisible(const CatalogNames& names, std::string_view name, Oid collation);
/// The same, always with its schema.
std::string QualifiedCollationName(const Catalog& catalog, Oid collation);

/// That of a domain, or of an array of one; 0 for other types.
Oid CollationOfType(const Catalog& catalog, Oid type);
/// As attcollation, typcollation and indcollation show it.
Oid ShownCollation(Oid type, Oid collation);
/// Error: 42P21, two definitions of an inherited column have different collations.
SqlStatus CheckSameCollation(const catalog::Column& a, const catalog::Column& b);
/// " COLLATE name" if a foreign key's column must be compared by the collation of the column that
/// it references; otherwise "".
std::string ReferenceCollateClause(const Catalog& catalog, const catalog::Column& column,
                                   const catalog::Column& referenced);
/// " COLLATE name" if the definition of an index or a partition key has to show it; otherwise "".
std::string PartCollateClause(const CatalogNames& names, const Table& table,
                              const catalog::IndexPart& part);

// The keys of indexes and partitions.

/// The type of what the keys hold for a part whose values have `type`.
Oid KeyTypeOf(const catalog::IndexPart& part, Oid type);
/// What they hold for a value. Errors: as SortKeyOf.
SqlResult<Datum> KeyValueOf(const catalog::IndexPart& part, Oid type, const Datum& value);
/// Error: 55000, this node's ICU has other rules than those by which the entries were written.
SqlStatus CheckCollatorVersions(const Table& table, const catalog::Index& index);
/// The same for the table's partition key.
SqlStatus CheckCollatorVersions(const Table& table);
/// Notes this node's versions, for an index that has no entries yet.
SqlStatus SetCollatorVersions(catalog::Index* index);
/// The primary key that is not deferrable, also if its collation has it stored like a unique index.
/// Null: there is none.
const catalog::Index* ImmediatePrimaryKey(const Table& table);

}  // namespace coterie::sql
