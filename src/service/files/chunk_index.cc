#include "service/files/chunk_index.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/coding.h"
#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "model/files/redundancy.h"

namespace coterie::files {
namespace {

constexpr Duration kUnindexTimeout = 30s;

std::string NodeRowKey(Table table, NodeId node) { return Numbered(RowKey(table), node.value); }

std::string IndexKey(NodeId node, std::string_view id) {
  return NodeRowKey(Table::kChunksByNode, node).append(id);
}

bool IsIndexKey(std::string_view key) { return key.starts_with(RowKey(Table::kChunksByNode)); }

std::string GarbageKeyOfChunk(std::string_view id) {
  return RowKey(Table::kGarbage, id.substr(0, kIdBytes));
}

Status PutIndexEntry(Metadata& metadata, NodeId node, std::string_view id) {
  // The chunk's row decides whether the transaction is allowed on a full disk.
  metadata.rows.AllowWhenFull(RowKey(Table::kChunksByNode));
  return metadata.rows.Put(IndexKey(node, id), "1");
}

Task<FileResult<ChunkPage>> ReadPageOfAllChunks(Metadata* metadata, txn::ScanPart part) {
  COT_CO_ASSIGN(txn::ScanPage scanned, co_await ReadPage(metadata, std::move(part)));
  ChunkPage page{.rows = std::move(scanned.items), .next = std::move(scanned.next)};
  if (page.rows.empty()) co_return page;
  RowCursor garbage(*metadata, GarbageKeyOfChunk(RestOf(page.rows.front().key())),
                    GarbageKeyOfChunk(RestOf(page.rows.back().key())) + '\0', PageRowsMax());
  for (const txn::Item& row : page.rows) {
    const std::string key = GarbageKeyOfChunk(RestOf(row.key()));
    garbage.SkipTo(key);
    COT_CO_ASSIGN(const txn::Item* const next, co_await garbage.Peek());
    page.committed.push_back(next == nullptr || next->key() != key);
  }
  co_return page;
}

/// A damaged row counts as listing the node, so that its entry stays.
bool IsStale(const std::string& row, NodeId node) {
  const Result<Chunk> chunk = ParseChunk(row);
  return chunk && !ListsNode(*chunk, node);
}

// It reads the rows again, so it conflicts with a transaction that lists the node meanwhile.
Task<FileStatus> RemoveStaleEntries(Metadata* metadata, const std::vector<std::string>* ids) {
  const NodeId self = metadata->service.self();
  std::vector<std::string> keys;
  keys.reserve(ids->size());
  for (const std::string& id : *ids) keys.push_back(RowKey(Table::kChunks, id));
  COT_CO_ASSIGN(const auto rows, co_await metadata->rows.GetMany(std::move(keys)));
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const std::optional<std::string>& row = rows[i];
    if (!row || IsStale(*row, self)) COT_CO_TRY(metadata->rows.Remove(IndexKey(self, (*ids)[i])));
  }
  co_return FileStatus();
}

Task<FileStatus> RemoveIndexedNode(Metadata* metadata, NodeId node) {
  co_return metadata->rows.Remove(NodeRowKey(Table::kIndexedNodes, node));
}

Task<FileStatus> UnindexIfRemoved(Service* service, const txn::Item* row) {
  std::string_view rest = RestOf(row->key());
  const NodeId node(GetBigEndian64(rest).value_or(0));
  const placement::ClusterMapPtr map = service->directory().map();
  if (node.value >= map->next_node || map->nodes.contains(node)) co_return FileStatus();
  const std::string entries = NodeRowKey(Table::kChunksByNode, node);
  COT_CO_TRY(co_await service->directory().ranges()->DeleteRange(
      keyspace::kFilesKeyspace, entries, PrefixEnd(entries),
      service->world().Now() + kUnindexTimeout));
  co_return co_await Transact(service, RemoveIndexedNode, node);
}

}  // namespace

bool UsesChunkIndex(const Service& service) { return service.directory().map()->large; }

Status IndexFragment(Metadata& metadata, std::string_view id, const Fragment& fragment) {
  if (!UsesChunkIndex(metadata.service)) return Ok();
  return PutIndexEntry(metadata, NodeId(fragment.node()), id);
}

bool ListsNode(const Chunk& chunk, NodeId node) {
  const auto is_on_node = [node](const Fragment& one) { return one.node() == node.value; };
  return std::ranges::any_of(chunk.fragments(), is_on_node) ||
         std::ranges::any_of(chunk.converting(), is_on_node);
}

// GetMany takes 1,000 keys, and each ID needs two.
std::uint32_t IndexedRowsMax() { return std::min(PageRowsMax(), 500U); }

Task<FileResult<ChunkPage>> ReadChunksById(Metadata* metadata, std::vector<std::string> ids) {
  ChunkPage page;
  if (ids.empty()) co_return page;
  std::vector<std::string> keys;
  for (const std::string& id : ids) {
    keys.push_back(RowKey(Table::kChunks, id));
    keys.push_back(GarbageKeyOfChunk(id));
  }
  COT_CO_ASSIGN(auto values, co_await metadata->rows.GetMany(keys));
  for (std::size_t i = 0; i < ids.size(); ++i) {
    std::optional<std::string>& value = values[2 * i];
    if (!value) {
      page.missing.push_back(std::move(ids[i]));
      continue;
    }
    page.rows.emplace_back().set_key(std::move(keys[2 * i]));
    page.rows.back().set_value(std::move(*value));
    page.committed.push_back(!values[(2 * i) + 1].has_value());
  }
  co_return page;
}

txn::ScanPart ChunkScan(const Service& service, bool own, unsigned first, unsigned last) {
  const std::string prefix = own ? IndexKey(service.self(), "") : RowKey(Table::kChunks);
  return {.begin = prefix + static_cast<char>(first),
          .end = PrefixEnd(prefix + static_cast<char>(last)),
          .limit = own ? IndexedRowsMax() : PageRowsMax()};
}

Task<FileResult<ChunkPage>> ReadChunkPage(Metadata* metadata, txn::ScanPart part) {
  if (!IsIndexKey(part.begin)) co_return co_await ReadPageOfAllChunks(metadata, std::move(part));
  COT_CO_ASSIGN(txn::ScanPage entries, co_await ReadPage(metadata, std::move(part)));
  const std::size_t prefix_bytes = IndexKey(NodeId(), "").size();
  std::vector<std::string> ids;
  ids.reserve(entries.items.size());
  for (const txn::Item& entry : entries.items) ids.push_back(entry.key().substr(prefix_bytes));
  COT_CO_ASSIGN(ChunkPage page, co_await ReadChunksById(metadata, std::move(ids)));
  page.next = std::move(entries.next);
  co_return page;
}

Task<FileStatus> VisitChunks(Service* service, txn::ScanPart part,
                             std::function<Task<FileStatus>(const txn::Item*)> visit,
                             PassJob* job) {
  if (!IsIndexKey(part.begin))
    co_return co_await VisitRows(service, part.begin, part.end, std::move(visit), job);
  while (!part.begin.empty() && part.begin < part.end) {
    COT_CO_ASSIGN(ChunkPage page, co_await Transact<kReadOnly>(service, ReadChunkPage, part));
    std::vector<std::string> stale = std::move(page.missing);
    for (const txn::Item& row : page.rows) {
      if (IsStale(row.value(), service->self())) stale.emplace_back(RestOf(row.key()));
      COT_CO_TRY(co_await visit(&row));
    }
    if (!stale.empty() && !service->IsBeingRestored())
      COT_CO_TRY(co_await Transact(service, RemoveStaleEntries, &stale));
    part.begin = std::move(page.next);
    co_await job->Step();
  }
  co_return FileStatus();
}

Task<FileStatus> IndexOwnChunks(Metadata* metadata, const std::vector<std::string>* ids) {
  for (const std::string& id : *ids)
    COT_CO_TRY(PutIndexEntry(*metadata, metadata->service.self(), id));
  co_return FileStatus();
}

Task<FileResult<std::map<NodeId, std::uint64_t>>> ReadIndexedNodes(Metadata* metadata,
                                                                   std::uint64_t cluster,
                                                                   std::vector<NodeId> nodes) {
  std::map<NodeId, std::uint64_t> bytes;
  if (nodes.empty()) co_return bytes;
  std::vector<std::string> keys;
  keys.reserve(nodes.size());
  for (const NodeId node : nodes) keys.push_back(NodeRowKey(Table::kIndexedNodes, node));
  COT_CO_ASSIGN(const auto rows, co_await metadata->rows.GetMany(std::move(keys)));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    COT_CO_ASSIGN(const std::optional<IndexedNode> row, ParseRow<IndexedNode>(rows[i]));
    if (row && row->cluster() == cluster && row->generation() == metadata->service.generation())
      bytes.emplace(nodes[i], row->bytes());
  }
  co_return bytes;
}

Task<FileStatus> WriteIndexedNode(Metadata* metadata, std::uint64_t cluster, std::uint64_t bytes) {
  const std::string key = NodeRowKey(Table::kIndexedNodes, metadata->service.self());
  metadata->rows.AllowWhenFull(key);
  IndexedNode row;
  row.set_cluster(cluster);
  row.set_generation(metadata->service.generation());
  row.set_bytes(bytes);
  co_return metadata->Put(key, row);
}

Task<FileStatus> UnindexRemovedNodes(Service* service, PassJob* job) {
  const std::string all = RowKey(Table::kIndexedNodes);
  const auto visit = [service](const txn::Item* row) { return UnindexIfRemoved(service, row); };
  co_return co_await VisitRows(service, all, PrefixEnd(all), visit, job);
}

}  // namespace coterie::files
