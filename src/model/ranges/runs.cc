#include "model/ranges/runs.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/inline_varint.h"
#include "model/ranges/layout.h"
#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

bool IsPendingRunOf(const txn::Run& run, const txn::Id& id) {
  return !IsCommitted(run) && txn::IsSame(run.owner().id(), id);
}

std::uint64_t RunBytesOf(const std::string& key, const txn::Intent& intent) {
  return layout::kRunPrefixBytes + key.size() + intent.value().size();
}

void ClipRunSpan(txn::Span& span, const txn::ShardMeta& meta) {
  if (span.begin() < meta.begin()) span.set_begin(meta.begin());
  if (txn::FirstEnd(span.end(), meta.end()) != span.end()) span.set_end(meta.end());
}

/// The payload of the next protobuf field, as a number or as bytes. False: it is damaged.
bool GetWireField(std::uint64_t tag, std::string_view& in, std::uint64_t& number,
                  std::string_view& bytes) {
  constexpr std::uint64_t kVarint = 0;
  constexpr std::uint64_t kFixed64 = 1;
  constexpr std::uint64_t kLengthDelimited = 2;
  const std::uint64_t type = tag & 7U;
  if (type == kFixed64 && in.size() >= sizeof number) {
    number = LoadFixed64(&in.front());
    in.remove_prefix(sizeof number);
    return true;
  }
  if ((type != kVarint && type != kLengthDelimited) || !GetInlineVarint(in, number)) return false;
  if (type == kVarint) return true;
  if (number > in.size()) return false;
  bytes = in.substr(0, number);
  in.remove_prefix(number);
  return true;
}

}  // namespace

txn::Run* RunFor(const txn::Owner& owner, std::string_view key, txn::ShardMeta& meta) {
  if (!owner.in_runs() || key.size() > kRunKeyBytesMax) return nullptr;
  int pending = 0;
  for (txn::Run& run : *meta.mutable_runs()) {
    if (IsPendingRunOf(run, owner.id()) && SpanContains(run.bounds(), key)) return &run;
    pending += IsCommitted(run) ? 0 : 1;
  }
  const std::size_t longest =
      std::max({owner.anchor().size(), meta.begin().size(), meta.end().size()});
  if (pending >= kPendingRunsMax || longest > kRunKeyBytesMax) return nullptr;
  meta.set_last_run(meta.last_run() + 1);
  txn::Run& run = *meta.add_runs();
  run.set_number(meta.last_run());
  *run.mutable_owner() = owner;
  run.mutable_bounds()->set_begin(meta.begin());
  run.mutable_bounds()->set_end(meta.end());
  run.mutable_keys()->set_begin(std::string(key));
  run.mutable_keys()->set_end(std::string(key) + '\0');
  return &run;
}

void PutInRun(const std::string& key, const txn::Intent* before, txn::Intent& intent, txn::Run& run,
              storage::Batch& batch) {
  txn::Owner* const owner = intent.unsafe_arena_release_owner();
  intent.clear_run();
  batch.Put(layout::RunKey(run.number(), key), intent.SerializeAsString());
  intent.unsafe_arena_set_allocated_owner(owner);
  intent.set_run(run.number());

  txn::Span& keys = *run.mutable_keys();
  if (key < keys.begin()) keys.set_begin(key);
  if (key >= keys.end()) keys.mutable_end()->assign(key).push_back('\0');
  if (intent.undone()) run.set_has_undone(true);
  const std::uint64_t bytes = run.bytes() + RunBytesOf(key, intent);
  run.set_bytes(bytes - (before == nullptr ? 0 : std::min(bytes, RunBytesOf(key, *before))));
  if (before == nullptr) run.set_records(run.records() + 1);
}

void DropRunRecords(const txn::Run& run, storage::Batch& batch) {
  batch.DeleteRange(layout::RunKey(run.number(), run.bounds().begin()),
                    layout::RunEnd(run.number(), run.bounds().end()));
}

void ConcludeRuns(const txn::Resolve& resolve, txn::ShardMeta& meta, storage::Batch& batch,
                  std::vector<txn::Run>& concluded) {
  auto& runs = *meta.mutable_runs();
  for (auto run = runs.begin(); run != runs.end();) {
    if (!IsPendingRunOf(*run, resolve.id())) {
      ++run;
      continue;
    }
    if (resolve.committed()) run->set_committed_at(resolve.at());
    concluded.push_back(*run);
    if (!IsCommitted(*run)) {
      DropRunRecords(*run, batch);
      run = runs.erase(run);
      continue;
    }
    // An undone intent leaves no version that would move later writes of its key past the commit.
    if (run->has_undone() && !COT_TXN_MUTANT(kNoWriteFloor))
      meta.set_write_floor(std::max(meta.write_floor(), resolve.at()));
    ++run;
  }
}

// A pending run without records is removed, since no reader would encounter and resolve it.
Status ClipRuns(const storage::Engine& stored, txn::ShardMeta& meta, storage::Batch& batch) {
  const auto bytes_of = [&stored](const txn::Run& run) {
    return 1 + static_cast<double>(
                   stored.ApproximateBytes(layout::RunKey(run.number(), run.keys().begin()),
                                           layout::RunEnd(run.number(), run.keys().end())));
  };
  auto& runs = *meta.mutable_runs();
  for (auto run = runs.begin(); run != runs.end();) {
    const txn::Run whole = *run;
    ClipRunSpan(*run->mutable_bounds(), meta);
    ClipRunSpan(*run->mutable_keys(), meta);
    bool has_records = run->keys().begin() < run->keys().end();
    if (has_records) {
      const auto at = stored.Iterate(layout::RunKey(run->number(), run->keys().begin()),
                                     layout::RunEnd(run->number(), run->keys().end()));
      at->SeekToFirst();
      COT_TRY(at->status());
      has_records = at->Valid();
    }
    if (!has_records) {
      const txn::Span& bounds = run->bounds();
      if (bounds.end().empty() || bounds.begin() < bounds.end()) DropRunRecords(*run, batch);
      run = runs.erase(run);
      continue;
    }
    const double share = std::min(1.0, bytes_of(*run) / bytes_of(whole));
    run->set_bytes(static_cast<std::uint64_t>(share * static_cast<double>(whole.bytes())));
    run->set_records(static_cast<std::uint64_t>(share * static_cast<double>(whole.records())));
    ++run;
  }
  return Ok();
}

Status DropRunRecordsFrom(const storage::Engine& stored, std::string_view key,
                          storage::Batch& batch) {
  const auto at =
      stored.Iterate(kv::layout::SpaceBegin(layout::kRuns), kv::layout::SpaceEnd(layout::kRuns));
  for (at->SeekToFirst(); at->Valid();) {
    std::string_view record = at->key().substr(1);
    const auto number = GetBigEndian64(record);
    if (!number) return Fail(ErrorCode::kCorruptState, "ranges: run");
    batch.DeleteRange(layout::RunKey(*number, key), layout::RunEnd(*number, {}));
    at->Seek(layout::RunEnd(*number, {}));
  }
  return at->status();
}

Result<txn::Span> LimitUndoneRecords(const storage::Engine& stored, const txn::ShardMeta& meta,
                                     txn::Span span, bool reverse, std::size_t records_max) {
  for (const txn::Run& run : meta.runs()) {
    if (!IsCommitted(run) || !run.has_undone()) continue;
    const std::string begin = std::max(span.begin(), run.keys().begin());
    const std::string end(txn::FirstEnd(span.end(), run.keys().end()));
    if (begin >= end) continue;
    const auto at =
        stored.Iterate(layout::RunKey(run.number(), begin), layout::RunKey(run.number(), end));
    reverse ? at->SeekToLast() : at->SeekToFirst();
    for (std::size_t n = 0; n < records_max && at->Valid(); ++n) reverse ? at->Prev() : at->Next();
    COT_TRY(at->status());
    if (!at->Valid()) continue;
    const std::string key(at->key().substr(layout::kRunPrefixBytes));
    reverse ? span.set_begin(key + '\0') : span.set_end(key);
  }
  return span;
}

std::string ConversionProgress(const txn::ShardMeta& meta) {
  std::string progress;
  for (const txn::Run& run : meta.runs()) {
    if (!IsCommitted(run)) continue;
    PutVarint(progress, run.number());
    PutLengthPrefixed(progress, run.keys().begin());
  }
  return progress;
}

bool RunRecord::BecomesVersion(std::uint64_t committed_at) const {
  return at <= committed_at && (!undone || COT_TXN_MUTANT(kCommitsUndone));
}

std::optional<RunRecord> ParseRunRecord(std::string_view bytes) {
  RunRecord record;
  while (!bytes.empty()) {
    std::uint64_t tag = 0;
    std::uint64_t number = 0;
    std::string_view payload;
    if (!GetInlineVarint(bytes, tag) || !GetWireField(tag, bytes, number, payload))
      return std::nullopt;
    switch (tag >> 3U) {
      case txn::Intent::kAtFieldNumber:
        record.at = number;
        break;
      case txn::Intent::kRemovedFieldNumber:
        record.removed = number != 0;
        break;
      case txn::Intent::kValueFieldNumber:
        record.value = payload;
        break;
      case txn::Intent::kDeparturesFieldNumber:
        record.departures = payload;
        break;
      case txn::Intent::kUndoneFieldNumber:
        record.undone = number != 0;
        break;
      case txn::Intent::kReplacesFieldNumber:
        record.replaces = number != 0;
        break;
      default:
        break;
    }
  }
  return record;
}

}  // namespace coterie::ranges
