#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "sql/error.h"
#include "sql/types/datum.h"
#include "sql/types/stored_row.h"

namespace coterie::sql {

// Where things are in a database's keyspace. Everything of SQL's is behind one byte, the layout's
// version (kLayout), and every value begins with it, too: what others put there is noticed (XX001).

/// Of the catalog: catalog::Version.
std::string VersionKey();
/// Holds nothing. Schema changes share its lock, beside placed tables.
std::string TurnKey();
/// Of what the catalog says of an object: catalog::Entry. Behind kLayout "c" are all of them.
std::string EntryKey(Oid oid);
/// Of the entries that a version of the catalog changed: catalog::Changes. The
/// keys form a ring, so the record may be that of another version.
std::string ChangesKey(std::uint64_t version);
inline constexpr std::uint64_t kChangesKept = 4096;
/// Of a sequence's state: catalog::SequenceState.
std::string SequenceKey(Oid oid);
/// Of who holds an advisory lock: catalog::AdvisoryLock.
std::string AdvisoryKey(std::string_view lock);
/// Of how long one node's sessions keep theirs: catalog::Tenure.
std::string TenureKey(std::uint64_t tenure);
/// Of how many storages there ever were: catalog::Storages.
std::string StoragesKey();
/// Of a storage that no object of the catalog has any more, or none has yet: what is in it can go,
/// unless the transaction that began it may still be under way.
std::string GarbageKey(std::uint32_t storage);
/// Of the statistics of the table that has a storage: catalog::Statistics.
std::string StatisticsKey(std::uint32_t storage);
/// The inverse.
std::uint32_t StorageOfStatistics(std::string_view key);
struct Garbage {
  bool ended = false;       ///< it was an object's
  std::int64_t noted_ns{};  ///< since 1970
};
std::string EncodeGarbage(Garbage garbage);
/// Error: XX001.
SqlResult<Garbage> DecodeGarbage(std::string_view bytes);
/// What the key of a transaction begins with that PREPARE TRANSACTION has named so.
std::string PreparedKey(std::string_view gid);
/// Of a replication slot: catalog::ReplicationSlot.
std::string SlotKey(std::string_view name);
/// Of a catalog::LogicalMessage, which only feeds read.
std::string MessageKey(std::string_view unique);
/// What the keys of a table's rows, or of an index's entries, begin with.
std::string StorageKey(std::uint32_t storage);
/// What the keys of the chunks of a table's large rows begin with (large_row.h). They follow the
/// keys of all storages.
std::string ChunksKey(std::uint32_t storage);
/// Whose key it is; 0: none's.
std::uint32_t StorageOf(std::string_view key);

/// Holds nothing. Who refers to a row by its primary key locks this one, so the row may be changed
/// otherwise; who removes the row or changes its key locks and removes this one, too. `row_key`:
/// the whole of it.
std::string ReferenceKey(std::string row_key);

/// Values as rows and index entries keep them: those of the given types, NULLs among them.
std::string EncodeValues(std::span<const Oid> types, std::span<const Datum> values);
void AppendValues(std::span<const Oid> types, std::span<const Datum> values, std::string& out);
/// The same before any of them is looked at. `most`: so many columns there are. Error: XX001.
SqlResult<StoredValues> OpenValues(std::size_t most, std::string_view bytes);
/// Reads the first values of `bytes` into `out`, as many as it has room for and there are, and says
/// how many. Error: XX001.
SqlResult<std::size_t> DecodeValues(std::span<const Oid> types, std::string_view bytes,
                                    std::span<Datum> out);

/// An index entry's value: the key of its row, behind the table's StorageKey, and values.
std::string EncodeEntry(std::string_view row_key, std::string_view values);
/// What precedes the values.
void AppendEntryHead(std::string_view row_key, std::string& out);
struct IndexEntry {
  std::string_view row_key;
  std::string_view values;
};
SqlResult<IndexEntry> DecodeEntry(std::string_view bytes);

}  // namespace coterie::sql
