#include "service/files/rebuild.h"

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "service/files/chunk_index.h"
#include "service/files/metadata.h"
#include "service/files/reader.h"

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
  for (const Fragment& fragment : chunk.fragments()) {
    if (fragment.pending_since_ms() != 0) COT_CO_TRY(IndexFragment(*metadata, id, fragment));
  }
  COT_CO_TRY(metadata->Put(key, chunk));
  co_return chunk;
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

const Fragment* FragmentOn(const Chunk& chunk, NodeId node) {
  for (const Fragment& fragment : chunk.fragments()) {
    if (fragment.node() == node.value && fragment.pending_since_ms() == 0) return &fragment;
  }
  return nullptr;
}

bool RemoveFragments(Chunk& chunk, const std::function<bool(const Fragment&)>& matches) {
  auto& fragments = *chunk.mutable_fragments();
  const int before = fragments.size();
  fragments.erase(std::remove_if(fragments.begin(), fragments.end(), matches), fragments.end());
  return fragments.size() < before;
}

bool IsInCare(const Service& service, const Chunk& chunk) {
  for (const NodeId holder : HoldersOf(chunk)) {
    if (service.IsReachable(holder)) return holder == service.self();
  }
  return service.IsFirstReachable();
}

Task<FileResult<std::vector<NodeId>>> WriteFragments(Service* service, std::string id, Chunk source,
                                                     Chunk layout) {
  // Redundancy must not wait for clients. A job rebuilds one chunk at a time, and so does an
  // upload.
  const runtime::MemoryCharge buffers = service->world().memory().Charge(
      runtime::MemoryConsumer::kBackground,
      (BufferedFrames(source.redundancy()) + BufferedFrames(layout.redundancy())) *
          std::min<std::size_t>(source.size(), chunks::kFrameBytes));
  std::vector<Pipeline> pipelines;
  pipelines.reserve(layout.fragments_size());
  std::uint32_t roles = 0;
  for (const Fragment& fragment : layout.fragments()) {
    roles = std::max(roles, RoleOf(layout, fragment) + 1);
    co_await pipelines.emplace_back(*service, RequestFor(*service, id, layout, fragment)).Open();
  }
  ChunkReader reader(*service, id, layout, 0, CountStripes(layout));
  reader.SwitchTo(std::move(source));
  for (std::uint32_t stripe = 0;
       !reader.done() && std::ranges::none_of(pipelines, &Pipeline::failed); ++stripe) {
    COT_CO_ASSIGN(const std::vector<std::string> cells, co_await reader.Next(roles));
    for (int i = 0; i < layout.fragments_size(); ++i) {
      const std::uint32_t role = RoleOf(layout, layout.fragments(i));
      std::string frame = cells[role];
      chunks::AppendChecksums(frame, {id, role, stripe});
      co_await pipelines[i].Append(std::move(frame));
    }
    co_await runtime::Yield(service->world().executor());
  }
  std::vector<NodeId> failed;
  for (int i = 0; i < layout.fragments_size(); ++i) {
    bool durable = !pipelines[i].failed();
    if (durable && reader.done()) {
      const std::uint32_t sealed = co_await pipelines[i].Seal();
      durable = sealed != 0;
    }
    if (!durable) failed.emplace_back(layout.fragments(i).node());
  }
  co_return failed;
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
    return index < WidthOf(chunk.redundancy()) && !RangeContains(HoldersOf(chunk, index), target) &&
           MayStoreOn(*service->directory().map(), chunk.confined_to(), target);
  };
  COT_CO_ASSIGN(Chunk announced, co_await Transact(service, EditChunk, id, &announce));
  Chunk layout = announced;
  layout.clear_fragments();
  *layout.add_fragments() = fresh;
  const FileResult<std::vector<NodeId>> failed =
      co_await WriteFragments(service, id, std::move(announced), std::move(layout));
  const bool copied = failed && failed->empty();
  const ChunkEdit finish = [&](Chunk& chunk, std::uint64_t) {
    if (!RemoveFragments(chunk, [&](const Fragment& other) { return other.id() == fresh.id(); }))
      return false;
    if (!copied) return true;
    RemoveFragments(chunk, [&](const Fragment& other) { return other.index() == index; });
    *chunk.add_fragments() = fresh;
    return true;
  };
  FileResult<Chunk> finished = co_await Transact(service, EditChunk, id, &finish);
  if (!failed) co_return std::unexpected(failed.error());
  if (!copied) co_return Refuse(kUnavailable, "The node could not store the fragment.");
  co_return finished;
}

}  // namespace coterie::files
