#pragma once

#include "sql/plan/table_scan.h"
#include "sql/plan/write.h"

namespace coterie::sql {

/// Whether the first thing that it asks for is a row whose key is known: before it has changed or
/// given anything.
bool BeginsByKey(const Plan& plan);

/// Whether it is a scan that reads a single key: a row, or a unique index entry that covers it.
bool ReadsOneKey(const Plan& plan);

/// Whether all that it looks at is a row of the one table that it changes, found by its key, or
/// none: so it was right if that table is the same when its transaction is committed.
bool ChangesOneTable(const Plan& plan);

/// What finds a row by its primary key alone: then the key can be locked before anything is read,
/// which is one request instead of two. Null: it is found otherwise.
const TableScan* FoundByKey(const LockRows& plan);

}  // namespace coterie::sql
