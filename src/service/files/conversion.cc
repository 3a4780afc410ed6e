#include "service/files/conversion.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "service/files/chunk_index.h"
#include "service/files/fragments.h"
#include "service/files/metadata.h"
#include "service/files/rebuild.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {
namespace {

/// False: the row is to stay as it is.
using ConversionEdit = std::function<bool(Chunk&)>;

Task<FileResult<bool>> IsWanted(Metadata* metadata, std::string id, const Chunk* chunk,
                                const Redundancy* target) {
  COT_CO_ASSIGN(const auto garbage,
                co_await metadata->rows.Get(RowKey(Table::kGarbage, id.substr(0, kIdBytes))));
  if (garbage) co_return false;
  Redundancies buckets;
  for (const std::string& name : chunk->buckets()) {
    COT_CO_ASSIGN(const auto bucket, co_await metadata->Get<Bucket>(RowKey(Table::kBuckets, name)));
    if (bucket) buckets.emplace(name, bucket->redundancy());
  }
  const std::optional<Redundancy> wanted = WantedRedundancy(*chunk, buckets);
  co_return wanted.has_value() && IsSame(*wanted, *target);
}

/// `target` null: whatever the chunk's buckets want.
Task<FileResult<bool>> EditIfWanted(Metadata* metadata, std::string id, const Redundancy* target,
                                    const ConversionEdit* edit) {
  const std::string key = RowKey(Table::kChunks, id);
  metadata->rows.AllowWhenFull(key);  // fewer replicas are a way to free a disk
  COT_CO_ASSIGN(const auto row, co_await metadata->rows.Get(key));
  if (!row) co_return false;
  COT_CO_ASSIGN(const Chunk before, ParseChunk(*row));
  if (target != nullptr) {
    COT_CO_ASSIGN(const bool wanted, co_await IsWanted(metadata, id, &before, target));
    if (!wanted) co_return false;
  }
  Chunk chunk = before;
  if (!(*edit)(chunk)) co_return false;
  if (HoldersOf(chunk).size() == WidthOf(chunk.redundancy())) {
    COT_CO_TRY(metadata->RemoveRestored(id, before));
    chunk.set_restored(false);
  }
  for (const Fragment& fragment : chunk.converting())
    COT_CO_TRY(IndexFragment(*metadata, id, fragment));
  COT_CO_TRY(metadata->Put(key, chunk));
  co_return true;
}

/// A rebuild that is in progress loses its fragment too, and fails.
void ReplaceFragments(Chunk& chunk, const Chunk& layout) {
  *chunk.mutable_redundancy() = layout.redundancy();
  *chunk.mutable_fragments() = layout.fragments();
  chunk.clear_converting();
}

bool ListsAll(const google::protobuf::RepeatedPtrField<Fragment>& listed, const Chunk& layout) {
  return std::ranges::all_of(layout.fragments(), [&listed](const Fragment& fragment) {
    return std::ranges::any_of(listed,
                               [&](const Fragment& other) { return other.id() == fragment.id(); });
  });
}

Chunk EmptyLayout(const Chunk& chunk, const Redundancy& target) {
  Chunk layout;
  layout.set_size(chunk.size());
  *layout.mutable_confined_to() = chunk.confined_to();
  *layout.mutable_redundancy() = target;
  return layout;
}

Task<FileResult<bool>> AddReplicas(Service* service, std::string id, Redundancy target) {
  const ConversionEdit raise = [&target](Chunk& chunk) {
    if (chunk.redundancy().data() != 1 || chunk.redundancy().parity() >= target.parity())
      return false;
    *chunk.mutable_redundancy() = target;
    chunk.clear_converting();
    return true;
  };
  co_return co_await Transact(service, EditIfWanted, id, &target, &raise);
}

/// The replicas to keep, which it reads in full. They are too few if others are damaged or away.
Task<Chunk> ChooseReplicasToKeep(Service* service, std::string id, const Chunk* chunk,
                                 Redundancy target) {
  Chunk layout = EmptyLayout(*chunk, target);
  std::vector<NodeId> candidates = service->OpenNodes();
  while (HoldersOf(layout).size() < WidthOf(target)) {
    const NodeId node =
        ChooseNodeFor(*service->directory().map(), layout, candidates, HoldersOf(layout));
    if (node == NodeId()) break;
    std::erase(candidates, node);
    const Fragment* const fragment = FragmentOn(*chunk, node);
    if (fragment == nullptr) continue;
    const Status intact =
        co_await VerifyFragment(service, RequestFor(*service, id, *chunk, *fragment));
    if (!intact) continue;
    const auto index = static_cast<std::uint32_t>(layout.fragments_size());
    (*layout.add_fragments() = *fragment).set_index(index);
  }
  co_return layout;
}

FileResult<Chunk> PlaceFragments(const Service& service, Chunk layout,
                                 const std::vector<NodeId>& candidates) {
  const std::uint32_t width = WidthOf(layout.redundancy());
  for (std::uint32_t index = 0; index < width; ++index) {
    const NodeId node =
        ChooseNodeFor(*service.directory().map(), layout, candidates, HoldersOf(layout));
    if (node == NodeId()) {
      return Refuse(kUnavailable,
                    fmt::format("it needs {} nodes that are up and have free disk space", width));
    }
    Fragment& fragment = *layout.add_fragments();
    fragment.set_index(index);
    fragment.set_node(node.value);
    fragment.set_id(service.world().random().Next());
  }
  return layout;
}

// The new fragments are listed before their files exist, and replace the old ones in one step once
// all are durable. After a crash in between, the chunk is as it was.
Task<FileResult<bool>> Reencode(Service* service, std::string id, Chunk source, Redundancy target) {
  for (std::vector<NodeId> candidates = service->OpenNodes();;) {
    COT_CO_ASSIGN(const Chunk layout,
                  PlaceFragments(*service, EmptyLayout(source, target), candidates));
    COT_ASSERT(HoldersOf(layout).size() == WidthOf(target));
    const ConversionEdit announce = [&](Chunk& chunk) {
      source = chunk;
      if (COT_FILES_MUTANT(kConvertInPlace)) ReplaceFragments(chunk, layout);
      *chunk.mutable_converting() = layout.fragments();
      return !IsSame(source.redundancy(), target);
    };
    COT_CO_ASSIGN(const bool announced,
                  co_await Transact(service, EditIfWanted, id, &target, &announce));
    if (!announced) co_return false;
    const FileResult<std::vector<NodeId>> failed =
        co_await WriteFragments(service, id, source, layout);
    if (failed && failed->empty()) {
      const ConversionEdit finish = [&](Chunk& chunk) {
        const std::vector<NodeId> open = service->OpenNodes();
        const auto stays = [&open](NodeId node) { return RangeContains(open, node); };
        if (!ListsAll(chunk.converting(), layout) || !std::ranges::all_of(HoldersOf(layout), stays))
          return false;
        ReplaceFragments(chunk, layout);
        return true;
      };
      co_return co_await Transact(service, EditIfWanted, id, &target, &finish);
    }
    COT_CO_TRY(co_await CancelConversion(service, id));
    if (!failed) co_return Refuse(kUnavailable, "some of them cannot be read");
    for (const NodeId node : *failed) std::erase(candidates, node);
  }
}

}  // namespace

std::optional<Redundancy> WantedRedundancy(const Chunk& chunk, const Redundancies& buckets) {
  std::optional<Redundancy> wanted;
  for (const std::string& name : chunk.buckets()) {
    const auto found = buckets.find(name);
    if (found != buckets.end() && IsValid(found->second)) wanted = Stronger(wanted, found->second);
  }
  return wanted;
}

Task<FileResult<bool>> ConvertChunk(Service* service, std::string id, Chunk chunk,
                                    Redundancy target) {
  if (chunk.redundancy().data() == 1 && target.data() == 1) {
    if (chunk.redundancy().parity() < target.parity())
      co_return co_await AddReplicas(service, id, target);
    const Chunk kept = co_await ChooseReplicasToKeep(service, id, &chunk, target);
    const ConversionEdit trim = [&kept](Chunk& now) {
      if (!ListsAll(now.fragments(), kept)) return false;
      ReplaceFragments(now, kept);
      return true;
    };
    if (HoldersOf(kept).size() == WidthOf(target))
      co_return co_await Transact(service, EditIfWanted, id, &target, &trim);
  }
  co_return co_await Reencode(service, std::move(id), std::move(chunk), std::move(target));
}

Task<FileResult<bool>> CancelConversion(Service* service, std::string id) {
  const ConversionEdit cancel = [](Chunk& chunk) {
    const bool any = !chunk.converting().empty();
    chunk.clear_converting();
    return any;
  };
  const Redundancy* const any_target = nullptr;
  co_return co_await Transact(service, EditIfWanted, id, any_target, &cancel);
}

}  // namespace coterie::files
