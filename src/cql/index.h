#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cql/call.h"
#include "cql/where.h"
#include "model/tables/row_writer.h"

// Local secondary indexes. An entry is written in the same mutation as its cell, and is never
// updated, so a write does not read. A lookup checks each entry against its row.
namespace coterie::cql {

/// Adds the entries for what was written, or read, of a row. `cleared` is the time of the deletion
/// with which the same write replaces the indexed collection.
void AddIndexEntries(tables::WriteRequest& request, const Table& table, const Index& index,
                     std::string_view partition, const tables::Row& row, bool is_static,
                     const std::optional<tables::WriteTime>& cleared = std::nullopt);

/// The index that finds the rows that match `restriction`; null: there is none.
const Index* FindIndex(const Table& table, const Restriction& restriction);

/// A read of a range of partitions that goes through an index.
struct IndexLookup {
  KeyspacePtr keyspace;
  const Table* table = nullptr;
  const Index* index = nullptr;
  const Filter* filter = nullptr;
  node::Quorums quorums;
};
/// As TableClient::Read, but it leaves out most rows that do not match. All outlive the task.
runtime::Task<Result<tables::ReadReply>> ReadByIndex(Engine* engine, const IndexLookup* lookup,
                                                     const tables::ReadRequest* request);

/// Stale entries in the shard of `partition` can be deleted only while all its replicas respond.
bool CanDeleteEntries(Engine& engine, const Keyspace& keyspace, std::string_view partition);
/// The ReadRequest::entries_of for a lookup. `index` null: the entries are a view's.
std::optional<tables::EntrySource> SourceForSkipping(const Table& table, const Index* index);

/// The clustering keys of the entries whose rows `request` asks for.
tables::Slice EntriesOfRequest(const IndexLookup& lookup, const tables::ReadRequest& request);

struct IndexEntry {
  std::string_view key;  ///< of the indexed value
  const tables::Row* row = nullptr;
};
/// The next entries of one shard, in the order of their rows.
struct EntryBatch {
  std::span<const IndexEntry> entries;
  /// The clustering key up to which the batch is complete; nullopt: to the end of the shard.
  std::optional<std::string> ends_at{};
  std::string shard_end;  ///< "": the end of the ring
};
/// The second step of ReadByIndex: it reads the rows that the entries name.
runtime::Task<Result<tables::ReadReply>> ReadIndexedRows(Engine* engine, const IndexLookup* lookup,
                                                         const tables::ReadRequest* request,
                                                         EntryBatch batch);

struct SweptEntries {
  std::uint64_t checked = 0;
  std::uint64_t stale = 0;
};
/// Checks some entries against their rows, deletes the stale ones if all replicas respond, and
/// moves `position` on, around the ring. Requires: the column is not part of the key.
runtime::Task<Result<SweptEntries>> SweepIndex(Engine* engine, KeyspacePtr keyspace,
                                               const Table* table, const Index* index,
                                               IndexPosition* position);

/// Writes the entries of the rows that exist, for the table's indexes and views that are not built.
/// Every node must know them by then.
runtime::Task<Status> BuildEntries(Engine* engine, KeyspacePtr keyspace, const Table* table);

}  // namespace coterie::cql
