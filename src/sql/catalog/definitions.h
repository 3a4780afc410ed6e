#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/catalog/exclusion.h"
#include "sql/catalog/names.h"

namespace coterie::sql {

/// Statements that would make these anew, as pg_get_indexdef and its like tell them.
/// `pretty`: as people are shown it, without its schema.
std::string DefinitionOf(const CatalogNames& names, const Table& table, const catalog::Index& index,
                         bool pretty = false);
/// Also of a deferrable constraint, whose index is stored as a plain one.
inline bool IsDeclaredUnique(const catalog::Index& index) {
  return index.unique() || (index.deferrable() && !IsExclusion(index));
}
inline bool IsDeclaredPrimary(const catalog::Index& index) {
  return index.primary() || index.deferrable_primary();
}
/// "a", "lower(b)".
std::string PartOf(const Table& table, const catalog::IndexPart& part);
/// The same with all that follows it in an index: "b gin_trgm_ops", "a DESC NULLS LAST".
std::string KeyPartOf(const CatalogNames& names, const Table& table, const catalog::Index& index,
                      int part);
std::string_view IndexMethodName(const catalog::Index& index);
/// "PRIMARY KEY (a, b)".
std::string ConstraintOf(const CatalogNames& names, const Table& table,
                         const catalog::Index& index);
/// `shown`: its expression, as print/definitions.h gives it.
std::string ConstraintOf(const catalog::Check& check, std::string_view shown);
std::string ConstraintOf(const Catalog& catalog, const Table& table, const catalog::ForeignKey& key,
                         const CatalogNames& names);
/// The unique index that a foreign key rests on; 0: there is none.
Oid ReferencedIndexOf(const Catalog& catalog, const catalog::ForeignKey& key);
/// "nextval('s'::regclass)": what a column has by default whose values are a sequence's.
std::string NextOf(const Catalog& catalog, const catalog::Relation& sequence);
/// Whether a column has that of the sequence that is its own.
bool IsSerial(const Catalog& catalog, const catalog::Column& column);
/// Whether pg_attrdef lists a default. PostgreSQL stores none for a NULL that needs no cast.
bool HasListedDefault(const Table& table, const catalog::Column& column);
/// Whether a relation is dropped, or changed in more than its owner and privileges.
bool IsAltered(const TableChanged& change);
/// The sequences that go with a table, or with one of its columns, from 1.
std::vector<TablePtr> SequencesOf(const Catalog& catalog, Oid table, std::uint32_t column = 0);

/// One that a foreign key to these columns, from 1, can rest on; null: there is none.
const catalog::Index* UniqueIndexOver(const catalog::Relation& table,
                                      const std::vector<std::uint32_t>& columns);

}  // namespace coterie::sql
