#pragma once

#include "sql/define/indexes/reindex.h"
#include "sql/serve/commands.h"

namespace coterie::sql {

/// CREATE INDEX while others write, in transactions of its own: the index is there for writers
/// first, then gets the rows that were there, some at a time, and is read by when it has all. Who
/// was about to change the table when it began is sent back once (40001); nobody else is, and
/// nobody waits longer than for some rows. If it fails, the index goes; if the node dies, it is
/// left as PostgreSQL leaves it, "INVALID", to be dropped. Errors: 25001, the session has more to
/// do in one transaction; 23505 and those of CREATE INDEX.
runtime::Task<SqlResult<CommandAnswer>> CreateIndexOnline(SqlSession* session,
                                                          StatementPtr statement);

/// REINDEX in the same way, one index after the other. Each stays in use until its new entries are
/// complete. If the node dies, an invalid index whose name ends with "_ccnew" is left.
runtime::Task<SqlResult<CommandAnswer>> ReindexOnline(SqlSession* session, StatementPtr statement);

/// Fills an index that the migration has marked as being built, and leaves that mark. Errors: those
/// of its expressions; 23505, once it has all rows but the duplicates.
runtime::Task<SqlStatus> FillMigratedIndex(SqlSession* session, Oid index);

}  // namespace coterie::sql
