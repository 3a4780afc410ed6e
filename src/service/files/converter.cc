#include "service/files/converter.h"

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "model/files/redundancy.h"
#include "service/files/buckets.h"
#include "service/files/chunk_index.h"
#include "service/files/rebuild.h"
#include "service/files/references.h"

namespace coterie::files {
namespace {

/// A bucket of this age may have been altered before it was first seen.
constexpr std::uint64_t kNewBucketMs = 60'000;

/// Labels the chunks of one bucket. It reads rows and not listings, so that it also finds the
/// contents of directories that are being renamed or were unlinked.
struct BucketLabelling {
  Task<FileStatus> VisitPrefix(std::string prefix) {
    const auto visit = [this](const txn::Item* row) { return VisitObject(row); };
    co_return co_await VisitRows(service, prefix, PrefixEnd(prefix), visit, job);
  }

  Task<FileStatus> VisitObject(const txn::Item* row) {
    COT_CO_ASSIGN(const Object object, ParseRow<Object>(row->value()));
    if (row->key().starts_with(RowKey(Table::kUploads)))
      co_return co_await VisitPrefix(RowKey(Table::kParts, object.upload()));
    for (const Blob& blob : object.blobs()) {
      if (blob.chunk_bytes() == 0) continue;
      COT_CO_ASSIGN(const bool labelled, co_await Transact(service, LabelBlob, blob.id(), bucket));
      if (labelled) *changed = true;
    }
    co_return FileStatus();
  }

  Service* service = nullptr;
  std::string bucket;
  bool* changed = nullptr;
  PassJob* job = nullptr;
};

/// The first of the chunk's buckets that has this redundancy. Requires: there is one.
const std::string& BucketWith(const Chunk& chunk, const Redundancies& buckets,
                              const Redundancy& redundancy) {
  const auto found = std::ranges::find_if(chunk.buckets(), [&](const std::string& name) {
    return buckets.contains(name) && IsSame(buckets.at(name), redundancy);
  });
  COT_ASSERT(found != chunk.buckets().end());
  return *found;
}

}  // namespace

ConversionCounts::ConversionCounts(const std::vector<Bucket>& all) {
  for (const Bucket& bucket : all) {
    buckets.emplace(bucket.name(), bucket.redundancy());
    const auto same = [&bucket](const Redundancy& one) { return IsSame(one, bucket.redundancy()); };
    if (std::ranges::none_of(distinct, same)) distinct.push_back(bucket.redundancy());
  }
}

std::optional<Redundancy> ConversionCounts::Add(const Chunk& chunk, bool in_care) {
  const auto differs = [&chunk](const Redundancy& one) { return !IsSame(one, chunk.redundancy()); };
  if (chunk.buckets().empty() && std::ranges::any_of(distinct, differs)) {
    ++unlabelled;
    unlabelled_parity_min = std::min(unlabelled_parity_min, chunk.redundancy().parity());
  }
  std::optional<Redundancy> wanted = WantedRedundancy(chunk, buckets);
  if (wanted && !differs(*wanted)) wanted.reset();
  if (wanted) ++unconverted[BucketWith(chunk, buckets, *wanted)];
  if (in_care && (wanted || !chunk.converting().empty())) ++own;
  return wanted;
}

bool Converter::Observe(const std::vector<Bucket>& buckets, const ConversionCounts& counts) {
  const std::uint64_t now_ms = std::max<std::uint64_t>(service_.NowMs(), 1);
  const bool had_work = has_work();
  bool any_altered = false;
  std::map<std::string, Progress> observed;
  for (const Bucket& bucket : buckets) {
    Progress& progress = observed[bucket.name()];
    const auto known = buckets_.find(bucket.name());
    const bool seen = known != buckets_.end() && known->second.created_ms == bucket.created_ms();
    if (seen && IsSame(known->second.redundancy, bucket.redundancy())) {
      progress = known->second;
      continue;
    }
    any_altered = true;
    progress = {.created_ms = bucket.created_ms(),
                .redundancy = bucket.redundancy(),
                .altered = seen || bucket.created_ms() + kNewBucketMs > now_ms};
  }
  const std::uint64_t interval_ms = service_.config().chunk_scrub_interval / 1ms;
  if (any_altered || orphans_since_ms_ + interval_ms < now_ms) orphans_ = 0;
  unlabelled_ = counts.unlabelled;
  orphans_ = std::min(orphans_, unlabelled_);
  labelling_due_ = service_.IsFirstReachable() && unlabelled_ > orphans_;
  own_ = counts.own;
  converting_due_ = own_ > 0;
  growth_due_ = false;
  for (const Bucket& bucket : buckets) {
    Progress& progress = observed[bucket.name()];
    const bool grows = NeedsGrowth(service_, bucket);
    const auto count = counts.unconverted.find(bucket.name());
    progress.unconverted = count == counts.unconverted.end() ? 0 : count->second;
    if (progress.unconverted == 0) progress.waits_for.clear();
    progress.checked_ms = labelling_due_ || grows ? 0 : now_ms;
    progress.altered = progress.altered && labelling_due_;
    progress.raised =
        grows || (progress.altered && counts.unlabelled_parity_min < bucket.redundancy().parity());
    if (grows && service_.IsFirstReachable()) growth_due_ = true;
  }
  buckets_ = std::move(observed);
  redundancies_ = counts.buckets;
  return has_work() && (!had_work || any_altered);
}

bool Converter::IsAnyAltered(const std::vector<Bucket>& buckets) const {
  return std::ranges::any_of(buckets, [this](const Bucket& bucket) {
    const auto known = buckets_.find(bucket.name());
    return known != buckets_.end() && !IsSame(known->second.redundancy, bucket.redundancy());
  });
}

Task<FileStatus> Converter::RunPass(PassJob* job, bool own, std::function<void()> on_changed) {
  job->set_backlog(own_ + (labelling_due_ ? unlabelled_ : 0));
  if (labelling_due_) {
    Pass labelling{job};
    COT_CO_TRY(co_await LabelAll(&labelling));
    // An object that was renamed during a pass is found by the next. If that finds none, the rest
    // belongs to no object, as after a restore that was cut short.
    if (!labelling.changed) {
      orphans_ = unlabelled_;
      orphans_since_ms_ = service_.NowMs();
    }
    labelling_due_ = false;
    job->set_backlog(own_);
    on_changed();
  }
  if (!converting_due_) co_return FileStatus();
  Pass pass{job};
  const auto visit = [this, &pass](const txn::Item* row) { return VisitChunk(row, &pass); };
  FileStatus visited = co_await VisitChunks(&service_, ChunkScan(service_, own), visit, job);
  for (auto& [name, progress] : buckets_) progress.waits_for = pass.failures[name];
  if (pass.changed) on_changed();
  co_return visited;
}

Task<FileStatus> Converter::LabelAll(Pass* pass) {
  const Redundancies buckets = redundancies_;
  for (const auto& [name, redundancy] : buckets) {
    BucketLabelling labelling{&service_, name, &pass->changed, pass->job};
    const std::vector<std::string> prefixes{
        BucketPrefix(Table::kUploads, name), BucketPrefix(Table::kObjects, name),
        RowKey(Table::kObjects, name) + ':', BucketPrefix(Table::kVersions, name)};
    for (const std::string& prefix : prefixes) COT_CO_TRY(co_await labelling.VisitPrefix(prefix));
  }
  co_return FileStatus();
}

Task<FileStatus> Converter::VisitChunk(const txn::Item* row, Pass* pass) {
  COT_CO_ASSIGN(const Chunk chunk, ParseChunk(row->value()));
  if (!IsInCare(service_, chunk)) co_return FileStatus();
  const std::string id(RestOf(row->key()));
  if (!chunk.converting().empty()) COT_CO_TRY(co_await CancelConversion(&service_, id));
  const std::optional<Redundancy> wanted = WantedRedundancy(chunk, redundancies_);
  if (!wanted || IsSame(*wanted, chunk.redundancy())) co_return FileStatus();
  const std::string bucket = BucketWith(chunk, redundancies_, *wanted);
  // The files of an upload may be incomplete, and reading them would mark them as corrupt.
  const std::vector keys{RowKey(Table::kGarbage, id.substr(0, kIdBytes))};
  COT_CO_ASSIGN(const auto garbage, co_await Transact<kReadOnly>(&service_, ReadRows, keys));
  if (garbage[0]) co_return FileStatus();
  const FileResult<bool> converted = co_await ConvertChunk(&service_, id, chunk, *wanted);
  if (!converted && converted.error().cause) co_return std::unexpected(converted.error());
  if (!converted) {
    pass->failures[bucket] = converted.error().message;
  } else if (*converted) {
    pass->changed = true;
    service_.world().metrics().counter(Metric::kChunkEvents, {"converted"}).Add();
    const bool only_row = wanted->data() == 1 && chunk.redundancy().data() == 1 &&
                          wanted->parity() > chunk.redundancy().parity();
    co_await pass->job->Throttle(only_row ? 0 : chunk.size(), service_.config().chunk_repair_rate);
  }
  co_return FileStatus();
}

}  // namespace coterie::files
