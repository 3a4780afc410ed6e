#pragma once

#include "sql/bind/binder.h"

namespace coterie::sql {

/// What an index has of a row of its table, and which rows it has. Errors: as Binder::BindOver.
SqlResult<TableRules::Entry> EntryOf(Binder& binder, const TablePtr& table,
                                     const catalog::Index& index);
/// The same with the names that the index was bound to.
SqlResult<TableRules::Entry> BindStoredIndex(SessionState& session, const TablePtr& table,
                                             const catalog::Index& index);

/// The forms of the table's indexes, for a scan whose columns have ids from `first` on. An index
/// that cannot be understood any more has none, and is not read.
std::map<Oid, logical::IndexForm> IndexFormsOf(SessionState& session, const TablePtr& table,
                                               ColumnId first);

}  // namespace coterie::sql
