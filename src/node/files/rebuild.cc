#include "node/files/rebuild.h"

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "model/files/redundancy.h"
#include "node/files/metadata.h"
#include "node/files/reader.h"

namespace coterie::files {
namespace {

/// After this time another node may take over. The first one then finds its fragment gone.
constexpr std::uint64_t kRebuildTimeoutMs = 60'000;

using ChunkEdit = std::function<bool(Chunk&, std::uint64_t now_ms)>;

Task<FileResult<Chunk>> EditChunk(Metadata* metadata, std::string id, const ChunkEdit* edit) {
  const std::string key = RowKey(Table::kChunks, id);
  COT_CO_ASSIGN(const auto row, co_await metadata->rows.Get(key));
  if (!row) co_return Refuse(kUnavailable, "The chunk was collected.");
  COT_CO_ASSIGN(Chunk chunk, ParseChunk(*row));
  if (!(*edit)(chunk, metadata->now_ms))
    co_return Refuse(kUnavailable, "Another node is rebuilding the chunk.");
  if (HoldersOf(chunk).size() == WidthOf(chunk.redundancy())) {
    COT_CO_TRY(metadata->RemoveRestored(id, chunk));
    chunk.set_restored(false);
  }
  COT_CO_TRY(metadata->Put(key, chunk));
  co_return chunk;
}

/// Returns whether there was any.
bool RemoveFragments(Chunk& chunk, const std::function<bool(const Fragment&)>& matches) {
  auto& fragments = *chunk.mutable_fragments();
  const int before = fragments.size();
  fragments.erase(std::remove_if(fragments.begin(), fragments.end(), matches), fragments.end());
  return fragments.size() < before;
}

Task<FileStatus> CopyFragment(Service* service, std::string id, Chunk chunk, Fragment fragment) {
  const std::uint32_t role = RoleOf(chunk, fragment);
  Pipeline pipeline(*service, RequestFor(*service, id, chunk, fragment));
  co_await pipeline.Open();
  ChunkReader reader(*service, id, chunk, 0, CountStripes(chunk));
  for (std::uint32_t stripe = 0; !reader.done() && !pipeline.failed(); ++stripe) {
    COT_CO_ASSIGN(std::vector<std::string> cells, co_await reader.Next(role + 1));
    chunks::AppendChecksums(cells[role], {id, role, stripe});
    co_await pipeline.Append(std::move(cells[role]));
    co_await runtime::Yield(service->world().executor());
  }
  if (const std::uint32_t durable = co_await pipeline.Seal(); durable != 0) co_return FileStatus();
  co_return Refuse(kUnavailable, "The node could not store the fragment.");
}

}  // namespace

std::vector<NodeId> HoldersOf(const Chunk& chunk, std::uint32_t except) {
  std::vector<NodeId> nodes;
  for (const Fragment& fragment : chunk.fragments()) {
    if (fragment.index() != except && fragment.pending_since_ms() == 0)
      nodes.emplace_back(fragment.node());
  }
  return nodes;
}

const Fragment* FindFragment(const Chunk& chunk, std::uint32_t index) {
  for (const Fragment& fragment : chunk.fragments()) {
    if (fragment.index() == index && fragment.pending_since_ms() == 0) return &fragment;
  }
  return nullptr;
}

Task<FileResult<Chunk>> RebuildFragment(Service* service, std::string id, std::uint32_t index,
                                        NodeId target) {
  Fragment fresh;
  fresh.set_index(index);
  fresh.set_node(target.value);
  fresh.set_id(service->world().random().Next());
  const ChunkEdit announce = [&](Chunk& chunk, std::uint64_t now_ms) {
    if (RemoveFragments(chunk, [&](const Fragment& other) {
          return other.pending_since_ms() + kRebuildTimeoutMs > now_ms;
        }))
      return false;
    RemoveFragments(chunk, [](const Fragment& other) { return other.pending_since_ms() != 0; });
    (*chunk.add_fragments() = fresh).set_pending_since_ms(now_ms);
    return index < WidthOf(chunk.redundancy()) && !RangeContains(HoldersOf(chunk, index), target);
  };
  COT_CO_ASSIGN(Chunk announced, co_await Transact(service, EditChunk, id, &announce));
  const FileStatus copied = co_await CopyFragment(service, id, std::move(announced), fresh);
  const ChunkEdit finish = [&](Chunk& chunk, std::uint64_t) {
    if (!RemoveFragments(chunk, [&](const Fragment& other) { return other.id() == fresh.id(); }))
      return false;
    if (!copied) return true;
    RemoveFragments(chunk, [&](const Fragment& other) { return other.index() == index; });
    *chunk.add_fragments() = fresh;
    return true;
  };
  FileResult<Chunk> finished = co_await Transact(service, EditChunk, id, &finish);
  COT_CO_TRY(copied);
  co_return finished;
}

}  // namespace coterie::files
