// Each replica turns the records of committed runs into versions by itself (README.md, "Runs").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"

namespace coterie::ranges {

/// What some steps have read of a run.
struct ConvertedPart {
  std::string next;  ///< the first key that is left; "": none
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  std::uint64_t bytes_without_garbage = 0;
  storage::Batch batch{};  ///< the garbage records
};

struct ConvertedFile {
  std::string run;  ///< as it was described when the file was begun
  ConvertedPart part;
  txn::BlockBuilder versions{};
  std::size_t count = 0;
};

namespace {

constexpr std::size_t kConvertedBytesMax = 512U << 10;  // in one step

/// One step: shows `add` the key, record and value of each version. After an error, such as a cache
/// miss, `part` covers exactly what was shown.
template <class Add>
Status ReadRunPart(const storage::Engine& stored, const txn::Run& run, std::size_t records_max,
                   ConvertedPart& part, Add add) {
  const HybridTime committed(run.committed_at());
  const std::uint64_t bytes_max = part.bytes + kConvertedBytesMax;
  layout::KeyList garbage;
  std::string version;
  std::string value;
  const auto at = stored.Iterate(layout::RunKey(run.number(), part.next),
                                 layout::RunEnd(run.number(), run.keys().end()));
  for (at->SeekToFirst(); at->Valid() && records_max > 0 && part.bytes < bytes_max;
       at->Next(), --records_max) {
    const std::string_view key = at->key().substr(layout::kRunPrefixBytes);
    const auto record = ParseRunRecord(at->value());
    if (!record) return Fail(ErrorCode::kCorruptState, "ranges: run");
    const std::size_t bytes = layout::kRunPrefixBytes + key.size() + record->value.size();
    part.next.assign(key).push_back('\0');
    ++part.records;
    part.bytes += bytes;
    const bool stays = record->BecomesVersion(committed.value);
    if (stays && (record->replaces || record->removed)) {
      garbage.Add(key);
    } else {
      part.bytes_without_garbage += bytes;
    }
    if (!stays) continue;
    version.clear();
    kv::layout::AppendKeyPrefix(version, key);
    PutBigEndian64(version, ~committed.value);
    value.clear();
    layout::AppendVersion(value, record->version());
    add(key, version, value);
  }
  if (!garbage.bytes().empty())
    part.batch.Put(layout::GarbageKey(committed, layout::kKeyList, garbage.last()),
                   garbage.bytes());
  COT_TRY(at->status());
  part.next = at->Valid() ? at->key().substr(layout::kRunPrefixBytes) : std::string_view();
  return Ok();
}

/// The meta record once `part` of the first run of that commit has become versions of `bytes`.
txn::ShardMeta AfterConversion(txn::ShardMeta meta, HybridTime committed, ConvertedPart& part,
                               std::size_t bytes) {
  const auto run =
      std::ranges::find(*meta.mutable_runs(), committed.value, &txn::Run::committed_at);
  meta.set_bytes(meta.bytes() + bytes);
  if (part.next.empty()) {
    DropRunRecords(*run, part.batch);
    meta.mutable_runs()->erase(run);
    return meta;
  }
  run->mutable_keys()->set_begin(part.next);
  run->set_records(run->records() - std::min(run->records(), part.records));
  run->set_bytes(run->bytes() - std::min(run->bytes(), part.bytes));
  return meta;
}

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
    if (run.committed_at() < left.oldest.value) left.next_bytes = run.bytes();
    left.oldest = std::min(left.oldest, HybridTime(run.committed_at()));
  }
  return left;
}

Result<std::size_t> Store::ConvertSome(std::size_t records_max) {
  COT_ASSERT(stored_ != nullptr && records_max > 0);
  converted_.reset();
  const HybridTime committed = unconverted().oldest;
  // The pages of a merge must all be of one state.
  if (frozen() || ingesting_ || committed == Unconverted().oldest) return 0;
  const txn::Run& run = *std::ranges::find(runs(), committed.value, &txn::Run::committed_at);
  ConvertedPart part{.next = run.keys().begin()};
  std::size_t bytes = 0;
  const auto add = [&](std::string_view, const std::string& version, const std::string& value) {
    bytes += version.size() + value.size();
    part.batch.Put(version, value);
  };
  COT_TRY(ReadRunPart(*stored_, run, records_max, part, add));
  txn::ShardMeta meta = AfterConversion(meta_, committed, part, bytes);
  COT_TRY(Write(std::move(part.batch), std::move(meta)));
  ended_run_bytes_ += part.bytes_without_garbage;
  return std::max<std::size_t>(part.records, 1);
}

Result<std::size_t> Store::ConvertByFile(std::size_t records_max, std::size_t file_bytes) {
  COT_ASSERT(stored_ != nullptr && records_max > 0);
  if (ingests_conversion()) {
    COT_TRY(FinishIngest());
    return ingesting_ ? 0 : 1;
  }
  if (ingesting_) return 0;
  const HybridTime committed = unconverted().oldest;
  if (frozen() || committed == Unconverted().oldest) {
    converted_.reset();
    return 0;
  }
  const txn::Run& run = *std::ranges::find(runs(), committed.value, &txn::Run::committed_at);
  // A split may have cut the run since the last step, or an older commit may have come.
  if (std::string described = run.SerializeAsString();
      !converted_ || converted_->run != described) {
    converted_ = std::make_shared<ConvertedFile>(
        ConvertedFile{.run = std::move(described), .part = {.next = run.keys().begin()}});
  }
  const std::shared_ptr<ConvertedFile> file = converted_;
  ConvertedPart& part = file->part;
  const std::uint64_t before = part.records;
  const auto add = [&](std::string_view key, const std::string& version, const std::string& value) {
    file->versions.Add(version, value);
    ++file->count;
    tracker_.AddKey(key, committed.value);
  };
  COT_TRY(ReadRunPart(*stored_, run, records_max, part, add));
  const std::size_t records = std::max<std::size_t>(part.records - before, 1);
  const std::size_t bytes = file->versions.expanded_bytes();
  if (!part.next.empty() && bytes < file_bytes) return records;

  converted_.reset();
  ended_run_bytes_ += part.bytes_without_garbage;
  txn::ShardMeta meta = AfterConversion(meta_, committed, part, bytes);
  if (file->count == 0) {
    COT_TRY(Write(std::move(part.batch), std::move(meta)));
    return records;
  }
  storage::SortedRecords versions = TakeRecords(file->versions);
  versions.count = file->count;
  StartIngest({.meta = std::move(meta),
               .converts = true,
               .after = std::move(part.batch),
               .records = std::move(versions)});
  return records;
}

Status Store::AbandonConvertedFile() {
  converted_.reset();
  if (!ingests_conversion()) return Ok();
  COT_TRY(FinishIngest());
  ingesting_.reset();
  return Ok();
}

bool Store::TakeEndedRuns(std::uint64_t bytes_min) {
  if (ended_run_bytes_ < bytes_min) return false;
  ended_run_bytes_ = 0;
  return true;
}

}  // namespace coterie::ranges
