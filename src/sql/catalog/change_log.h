#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/publications.h"

// A transaction's net effect cannot be divided into inserts, updates and deletes. A table whose
// publication leaves out one of those therefore also writes each change to the change log
// (replication/README.md). It shares the storages of the insert log, under a name that no view has.
// A record is a row of InsertLogTable: the encoded row before and after the change, or NULL. One
// with two NULLs stands for changes that no such publication has.

namespace coterie::sql {

/// What the keys of the records for rows in `storage` begin with.
inline std::string ChangeLogPrefix(std::uint32_t storage) { return InsertLogPrefix(storage, ""); }

/// `unique` gives the order of the records.
inline std::string ChangeLogKey(const Table& table, std::string_view unique) {
  std::string key = ChangeLogPrefix(table.stored.storage()).append(unique);
  PutFixed32(key, table.oid());
  PutFixed32(key, OriginalStorageOf(table.stored));
  return key;
}

struct LoggedTable {
  Oid oid = 0;
  std::uint32_t original_storage = 0;  ///< a TRUNCATE changes it
};
/// Nullopt: it is not the key of a record.
inline std::optional<LoggedTable> TableOfChangeLogKey(std::string_view key) {
  if (!IsInsertLogKey(key) || !key.starts_with(ChangeLogPrefix(StorageOf(key)))) return {};
  return LoggedTable{.oid = LoadFixed32(&key[key.size() - (2 * sizeof(Oid))]),
                     .original_storage = LoadFixed32(&key[key.size() - sizeof(Oid)])};
}

}  // namespace coterie::sql
