#include "service/files/evacuation.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "service/files/metadata.h"
#include "service/files/rebuild.h"

namespace coterie::files {
namespace {

struct FragmentMove {
  Chunk chunk;
  std::uint32_t index = 0;
};

/// Whether an upload has gone on to a later chunk, so that the files of this one are complete.
Task<Result<bool>> HasLaterChunk(Metadata* metadata, std::string key) {
  RowCursor later(*metadata, key + '\0',
                  PrefixEnd(RowKey(Table::kChunks, RestOf(key).substr(0, kIdBytes))));
  COT_CO_ASSIGN(const txn::Item* const row, co_await later.Peek());
  co_return row != nullptr;
}

/// Drops what it may, and returns a fragment that has to be moved. `immovable`: that has failed.
Task<FileResult<std::optional<FragmentMove>>> DropFragments(Metadata* metadata, std::string id,
                                                            const Evacuation* evacuation,
                                                            bool immovable) {
  metadata->rows.AllowWhenFull("");
  const std::vector keys{RowKey(Table::kChunks, id),
                         RowKey(Table::kGarbage, id.substr(0, kIdBytes))};
  COT_CO_ASSIGN(const auto rows, co_await metadata->rows.GetMany(keys));
  if (!rows[0]) co_return std::nullopt;
  COT_CO_ASSIGN(Chunk chunk, ParseChunk(*rows[0]));
  COT_CO_ASSIGN(std::optional<Garbage> garbage, ParseRow<Garbage>(rows[1]));
  const auto leaves = [evacuation](const Fragment& fragment) {
    return evacuation->draining.contains(NodeId(fragment.node()));
  };
  // Whichever node is writing them finds them gone, and tries another target later.
  bool unlisted = RemoveFragments(
      chunk, [&](const Fragment& one) { return leaves(one) && one.pending_since_ms() != 0; });
  if (std::ranges::any_of(chunk.converting(), leaves)) {
    chunk.clear_converting();
    unlisted = true;
  }
  if (unlisted) COT_CO_TRY(metadata->Put(keys[0], chunk));
  const auto leaving = std::ranges::find_if(chunk.fragments(), leaves);
  if (!garbage || leaving == chunk.fragments().end()) co_return std::nullopt;
  const bool overdue = evacuation->overdue.contains(NodeId(leaving->node()));
  const bool in_progress = garbage->uploading() && !garbage->collecting();
  if (!overdue && (in_progress || immovable)) co_return std::nullopt;
  Chunk rest = chunk;
  RemoveFragments(rest, leaves);
  const std::size_t staying = HoldersOf(rest).size();
  if (staying < FragmentsToAcknowledge(chunk.redundancy())) {
    // A deleted object may still be downloaded, or be part of a backup in progress.
    bool moves = !garbage->uploading() && staying < chunk.redundancy().data();
    if (in_progress) {
      COT_CO_ASSIGN(moves, co_await HasLaterChunk(metadata, keys[0]));
    }
    if (moves && !immovable) co_return FragmentMove{chunk, leaving->index()};
    garbage->set_collecting(true);  // so it cannot be committed any more
    if (garbage->uploading()) garbage->set_due_ms(metadata->now_ms);
    COT_CO_TRY(metadata->Put(keys[1], *garbage));
  }
  COT_CO_TRY(metadata->Put(keys[0], rest));
  co_return std::nullopt;
}

Task<FileStatus> EvacuateChunk(Service* service, std::string id, const Evacuation* evacuation,
                               PassJob* job) {
  for (bool immovable = false;;) {
    COT_CO_ASSIGN(const std::optional<FragmentMove> next,
                  co_await Transact(service, DropFragments, id, evacuation, immovable));
    if (!next) co_return FileStatus();
    std::vector<NodeId> candidates = service->OpenNodes();
    std::erase_if(candidates, [&](NodeId node) { return evacuation->draining.contains(node); });
    for (immovable = true; immovable;) {
      const NodeId target = ChooseNodeFor(*service->directory().map(), next->chunk, candidates,
                                          HoldersOf(next->chunk));
      if (target == NodeId()) break;
      std::erase(candidates, target);
      const FileResult<Chunk> moved = co_await RebuildFragment(service, id, next->index, target);
      if (!moved && moved.error().cause) co_return std::unexpected(moved.error());
      immovable = !moved;
    }
    if (immovable) continue;
    service->world().metrics().counter(Metric::kChunkEvents, {"moved"}).Add();
    co_await job->Throttle(next->chunk.size(), service->config().chunk_repair_rate);
  }
}

}  // namespace

Task<FileStatus> Evacuate(Service* service, Evacuation evacuation, PassJob* job) {
  std::size_t left = evacuation.chunks.size();
  for (const std::string& id : evacuation.chunks) {
    // A drain may have been cancelled meanwhile.
    const placement::ClusterMapPtr map = service->directory().map();
    std::erase_if(evacuation.draining, [&map](NodeId node) {
      return !map->nodes.contains(node) || !map->nodes.at(node).draining;
    });
    if (evacuation.draining.empty()) break;
    job->set_backlog(left--);
    co_await job->Step();
    COT_CO_TRY(co_await EvacuateChunk(service, id, &evacuation, job));
  }
  job->set_backlog(0);
  co_return FileStatus();
}

}  // namespace coterie::files
