#include "service/files/references.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/prefix_end.h"
#include "model/files/redundancy.h"
#include "service/files/paths.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {

Status AddReference(Metadata& metadata, const std::string& bucket, Blob& blob) {
  blob.set_reference(MakeReference(bucket, metadata.service.world().random().Next()));
  return metadata.rows.Put(ReferenceKey(Table::kReferences, blob), bucket);
}

// A reference is only added beside one whose object still exists, so the last one is final.
Task<FileResult<bool>> RemoveReference(Metadata* metadata, const txn::Item* released) {
  metadata->rows.AllowWhenFull("");
  const std::string key = RowKey(Table::kReferences, RestOf(released->key()));
  const std::string blob(RestOf(key).substr(0, kIdBytes));
  COT_CO_ASSIGN(const auto reference, co_await metadata->rows.Get(key));
  COT_CO_TRY(metadata->rows.Remove(released->key()));
  if (!reference) co_return true;
  COT_CO_TRY(metadata->rows.Remove(key));
  COT_CO_ASSIGN(const bool in_bucket, co_await HasRows(metadata, ReferenceGroupOf(key)));
  if (in_bucket && !COT_FILES_MUTANT(kCollectShared)) co_return true;
  COT_CO_ASSIGN(const bool elsewhere, co_await HasRows(metadata, RowKey(Table::kReferences, blob)));
  if (elsewhere && !COT_FILES_MUTANT(kCollectShared)) {
    COT_CO_TRY(co_await LabelBlob(metadata, blob, ""));
  } else {
    COT_CO_TRY(metadata->ScheduleCollection(blob, metadata->service.config().chunk_delete_delay));
  }
  co_return true;
}

Task<FileResult<bool>> LabelBlob(Metadata* metadata, std::string blob, std::string bucket) {
  std::set<std::string> buckets;
  for (RowCursor references(*metadata, RowKey(Table::kReferences, blob));;) {
    COT_CO_ASSIGN(const txn::Item* const row, co_await references.Peek());
    if (row == nullptr) break;
    buckets.insert(row->value());
    references.SkipTo(PrefixEnd(ReferenceGroupOf(row->key())));
  }
  if (buckets.empty()) buckets.insert(std::move(bucket));
  const std::string prefix = RowKey(Table::kChunks, blob);
  COT_CO_ASSIGN(const auto rows, co_await metadata->rows.Scan(prefix, PrefixEnd(prefix), 0));
  bool changed = false;
  for (const txn::Item& row : rows) {
    COT_CO_ASSIGN(Chunk chunk, ParseChunk(row.value()));
    if (std::ranges::equal(chunk.buckets(), buckets)) continue;
    chunk.clear_buckets();
    for (const std::string& name : buckets) chunk.add_buckets(name);
    COT_CO_TRY(metadata->Put(row.key(), chunk));
    changed = true;
  }
  co_return changed;
}

}  // namespace coterie::files
