#pragma once

#include "cql/schema/define.h"

namespace coterie::cql {

/// CREATE, ALTER and DROP MATERIALIZED VIEW. The caller checks the types in the WHERE clause.
CqlResult<SchemaChange> DefineView(Keyspace& keyspace, const ast::Definition& definition);
/// Carries an ALTER TABLE or TRUNCATE, which has been applied to `base`, over to its views.
CqlStatus AlterViews(Keyspace& keyspace, Table& base, const ast::Definition& definition);
/// Whether the column is part of the primary key of one of the table's views.
bool IsInViewKey(const Table& base, const Column& column);

}  // namespace coterie::cql
