// Each replica turns the records of committed runs into versions by itself (README.md, "Runs").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kConvertedBytesMax = 512U << 10;  // in one step
}  // namespace

std::uint64_t Store::bytes() const {
  std::uint64_t bytes = meta_.bytes();
  for (const txn::Run& run : meta_.runs()) bytes += run.bytes();
  return bytes;
}

Store::Unconverted Store::unconverted() const {
  Unconverted left;
  for (const txn::Run& run : meta_.runs()) {
    if (!IsCommitted(run)) continue;
    ++left.runs;
    left.records += std::max<std::uint64_t>(run.records(), 1);
    left.oldest = std::min(left.oldest, HybridTime(run.committed_at()));
  }
  return left;
}

Result<std::size_t> Store::ConvertSome(std::size_t records_max) {
  COT_ASSERT(stored_ != nullptr && records_max > 0);
  const HybridTime committed = unconverted().oldest;
  // The pages of a merge must all be of one state.
  if (frozen() || ingesting_ || committed == Unconverted().oldest) return 0;
  txn::ShardMeta meta = meta_;
  const auto run =
      std::ranges::find(*meta.mutable_runs(), committed.value, &txn::Run::committed_at);
  storage::Batch batch;
  layout::KeyList garbage;
  std::size_t records = 0;
  std::uint64_t read_bytes = 0;
  const auto at = stored_->Iterate(layout::RunKey(run->number(), run->keys().begin()),
                                   layout::RunEnd(run->number(), run->keys().end()));
  for (at->SeekToFirst(); at->Valid() && records < records_max && read_bytes < kConvertedBytesMax;
       at->Next(), ++records) {
    const std::string_view key = at->key().substr(layout::kRunPrefixBytes);
    const auto record = ParseRunRecord(at->value());
    if (!record) return Fail(ErrorCode::kCorruptState, "ranges: run");
    read_bytes += at->key().size() + record->value.size();
    if (!record->BecomesVersion(committed.value)) continue;
    batch.Put(layout::VersionKey(key, committed), layout::EncodeVersion(record->version()));
    if (record->replaces || record->removed) garbage.Add(key);
  }
  COT_TRY(at->status());
  meta.set_bytes(meta.bytes() + batch.bytes());
  if (!garbage.bytes().empty())
    batch.Put(layout::GarbageKey(committed, layout::kKeyList, garbage.last()), garbage.bytes());
  if (at->Valid()) {
    run->mutable_keys()->set_begin(std::string(at->key().substr(layout::kRunPrefixBytes)));
    run->set_records(run->records() - std::min<std::uint64_t>(run->records(), records));
    run->set_bytes(run->bytes() - std::min(run->bytes(), read_bytes));
  } else {
    DropRunRecords(*run, batch);
    meta.mutable_runs()->erase(run);
  }
  COT_TRY(Write(std::move(batch), std::move(meta)));
  ended_run_bytes_ += read_bytes;
  return std::max<std::size_t>(records, 1);
}

bool Store::TakeEndedRuns(std::uint64_t bytes_min) {
  if (ended_run_bytes_ < bytes_min) return false;
  ended_run_bytes_ = 0;
  return true;
}

}  // namespace coterie::ranges
