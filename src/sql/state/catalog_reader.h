#pragma once

#include <string>

#include "runtime/task.h"
#include "sql/catalog/catalog.h"

namespace coterie::sql {

class Database;
class Work;

/// The catalog whose version record `work` has just read. If `known` is a recent earlier version,
/// only the changed entries are read, and the others are shared with it. The result is valid only
/// if the transaction's read time has not moved meanwhile. Error: XX001.
runtime::Task<SqlResult<CatalogPtr>> ReadCatalog(Work* work, CatalogPtr known,
                                                 std::string version_record);

/// Writes the version of a changed catalog, and which entries it changed (Catalog::NoteChange).
SqlStatus WriteCatalogVersion(const Catalog& catalog, Work& work);

}  // namespace coterie::sql
