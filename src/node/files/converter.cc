#include "node/files/converter.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "model/files/redundancy.h"
#include "node/files/listing.h"
#include "node/files/objects.h"
#include "node/files/reader.h"

namespace coterie::files {
namespace {

/// A bucket of this age may have been altered before it was first seen.
constexpr std::uint64_t kNewBucketMs = 60'000;

Task<FileStatus> RaiseParity(Metadata* metadata, std::string id, std::uint32_t parity) {
  const std::string key = RowKey(Table::kChunks, id);
  COT_CO_ASSIGN(std::optional<Chunk> chunk, co_await metadata->Get<Chunk>(key));
  if (!chunk || chunk->redundancy().parity() >= parity) co_return FileStatus();
  chunk->mutable_redundancy()->set_parity(parity);
  co_return metadata->Put(key, *chunk);
}

/// One pass over the objects of a bucket.
struct BucketConversion {
  Task<FileStatus> VisitObject(const Listed* listed) {
    if (listed->object.size() <= kInlineBytesMax) co_return FileStatus();
    const Path path{bucket, listed->key};
    const FileResult<Entry> entry =
        co_await Transact<kReadOnly>(service, FindVersion, &path, VersionOf(listed->object));
    if (!entry)
      co_return entry.error().code.status == 404 ? FileStatus() : std::unexpected(entry.error());
    for (const Blob& blob : entry->object->blobs()) {
      for (std::uint64_t number = 0;
           blob.chunk_bytes() > 0 && number * blob.chunk_bytes() < blob.size(); ++number)
        COT_CO_TRY(co_await VisitChunk(Numbered(blob.id(), number)));
    }
    co_return FileStatus();
  }

  // A restored chunk is left for a later pass, since the restore may still compare its row.
  Task<FileStatus> VisitChunk(std::string id) {
    COT_CO_ASSIGN(const std::optional<Chunk> chunk, co_await LoadChunk(service, id));
    if (!chunk || chunk->redundancy().parity() >= parity) co_return FileStatus();
    if (chunk->redundancy().data() > 1 || chunk->restored() ||
        parity >= service->directory().map()->nodes.size()) {
      ++unconverted;
      co_return FileStatus();
    }
    changed = true;
    co_return co_await Transact(service, RaiseParity, id, parity);
  }

  Service* service = nullptr;
  std::string bucket;
  std::uint32_t parity = 0;
  bool changed = false;
  std::uint64_t unconverted = 0;
};

}  // namespace

void Converter::Observe(const std::vector<Bucket>& buckets, std::uint32_t parity_min) {
  const std::uint64_t now_ms = service_.NowMs();
  // The check is repeated for uploads that began before a change and ended after it.
  const std::uint64_t interval_ms = service_.config().chunk_scrub_interval / 1ms;
  std::map<std::string, Progress> observed;
  for (const Bucket& bucket : buckets) {
    if (!IsValid(bucket.redundancy())) continue;
    Progress progress{.created_ms = bucket.created_ms(),
                      .parity = bucket.redundancy().parity(),
                      .raised = bucket.created_ms() + kNewBucketMs > now_ms};
    const auto known = buckets_.find(bucket.name());
    if (known != buckets_.end() && known->second.created_ms == progress.created_ms) {
      progress.raised = true;
      if (known->second.parity == progress.parity) progress = known->second;
    }
    if (progress.checked_ms + interval_ms < now_ms) progress.checked_ms = 0;
    if (progress.parity <= parity_min)
      progress = {
          .created_ms = progress.created_ms, .parity = progress.parity, .checked_ms = now_ms};
    observed.emplace(bucket.name(), progress);
  }
  buckets_ = std::move(observed);
}

Task<FileStatus> Converter::RunPass(bool raised, std::function<void()> on_changed) {
  for (;;) {
    auto due = std::ranges::find_if(buckets_, [raised](const auto& one) {
      return one.second.checked_ms == 0 && one.second.raised == raised;
    });
    if (due == buckets_.end()) co_return FileStatus();
    BucketConversion conversion{
        .service = &service_, .bucket = due->first, .parity = due->second.parity};
    const ListRequest request{.path = {conversion.bucket}, .table = Table::kVersions};
    const auto visit = [&conversion](const Listed* one) { return conversion.VisitObject(one); };
    const FileStatus visited = co_await VisitListing(&service_, request, visit);
    if (conversion.changed) on_changed();
    if (!visited && visited.error().code != kNoSuchBucket) co_return visited;
    due = buckets_.find(conversion.bucket);
    if (due == buckets_.end() || due->second.parity != conversion.parity) continue;
    due->second.checked_ms = std::max<std::uint64_t>(service_.NowMs(), 1);
    due->second.raised = false;
    due->second.unconverted = conversion.unconverted;
  }
}

}  // namespace coterie::files
