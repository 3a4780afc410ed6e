#include "model/ranges/quiet_spans.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "model/ranges/layout.h"

namespace coterie::ranges {

namespace {

constexpr Knob kQuietSpansMax("ranges.quiet_spans", 4096, 4);
/// A shorter run of records is read again rather than remembered.
constexpr Knob kQuietRecordsMin("ranges.quiet_records", 16);
/// What opening an iterator costs, in records.
constexpr std::size_t kQuietSeekRecords = 8;

struct QuietRun {
  std::optional<std::string> stop{};  ///< the key at which it ended; nullopt: at the span's end
  std::size_t records = 0;
};

/// Reads until a version is later than `since`, or for `records_max` records.
Result<QuietRun> ReadQuietRun(const storage::Engine& engine, const txn::Span& span,
                              clock::HybridTime since, bool reverse, std::size_t records_max) {
  QuietRun run;
  const auto at =
      engine.Iterate(kv::layout::KeyPrefix(span.begin()), layout::VersionsEnd(span.end()));
  for (reverse ? at->SeekToLast() : at->SeekToFirst(); at->Valid();
       reverse ? at->Prev() : at->Next()) {
    const auto record = kv::layout::ParseKeyRecord(at->key());
    if (!record) return Fail(ErrorCode::kCorruptState, "ranges: version");
    if (static_cast<std::uint64_t>(record->revision) <= since.value && ++run.records < records_max)
      continue;
    std::string scratch;
    const auto key = kv::layout::UserKey(record->prefix, scratch);
    if (!key) return Fail(ErrorCode::kCorruptState, "ranges: version");
    run.stop.emplace(*key);
    break;
  }
  COT_TRY(at->status());
  return run;
}

}  // namespace

void QuietSpans::Forget(const std::string& begin, const std::string& end) {
  auto here = spans_.upper_bound(begin);
  if (here != spans_.begin() && std::prev(here)->second.end > begin) --here;
  while (here != spans_.end() && here->first < end) {
    if (here->second.end > end) spans_.emplace(end, here->second);
    if (here->first < begin && spans_.size() <= kQuietSpansMax.value()) {
      here++->second.end = begin;
    } else {
      here = spans_.erase(here);
    }
  }
}

void QuietSpans::Disturb(std::string_view record) {
  std::string scratch;
  const auto parsed = kv::layout::ParseKeyRecord(record);
  const auto key = parsed ? kv::layout::UserKey(parsed->prefix, scratch) : std::nullopt;
  if (!key) return Clear();
  const auto next = spans_.upper_bound(*key);
  if (next == spans_.begin()) return;
  const Quiet& quiet = std::prev(next)->second;
  if (*key >= quiet.end || static_cast<std::uint64_t>(parsed->revision) <= quiet.since.value)
    return;
  const std::string begin(*key);
  Forget(begin, begin + '\0');
}

void QuietSpans::Add(const txn::Span& span, HybridTime since) {
  if (span.begin() >= span.end()) return;
  if (spans_.size() >= kQuietSpansMax.value()) Clear();
  Forget(span.begin(), span.end());
  auto added = spans_.emplace(span.begin(), Quiet{.end = span.end(), .since = since}).first;
  const auto join_next = [this](auto one) {
    const auto next = std::next(one);
    if (next == spans_.end() || next->first != one->second.end) return;
    if (next->second.since != one->second.since) return;
    one->second.end = std::move(next->second.end);
    spans_.erase(next);
  };
  join_next(added);
  if (added != spans_.begin()) join_next(std::prev(added));
}

txn::Span QuietSpans::TrimKnown(HybridTime since, bool reverse, txn::Span& span) const {
  for (;;) {
    txn::Span unknown = span;
    if (span.begin() >= span.end()) return unknown;
    const auto next = reverse ? spans_.lower_bound(span.end()) : spans_.upper_bound(span.begin());
    const auto here = next == spans_.begin() ? spans_.end() : std::prev(next);
    const bool inside = here != spans_.end() && (reverse ? here->second.end >= span.end()
                                                         : here->second.end > span.begin());
    if (inside && here->second.since <= since) {
      reverse ? span.set_end(std::max(here->first, span.begin()))
              : span.set_begin(std::min(here->second.end, span.end()));
      continue;
    }
    if (!reverse && next != spans_.end()) unknown.set_end(std::min(next->first, span.end()));
    if (reverse && here != spans_.end())
      unknown.set_begin(std::max(inside ? here->first : here->second.end, span.begin()));
    return unknown;
  }
}

Status QuietSpans::Trim(const storage::Engine& engine, HybridTime since, bool reverse,
                        txn::Span& span, std::size_t& records) {
  while (records > 0) {
    txn::Span quiet = TrimKnown(since, reverse, span);
    if (span.begin() >= span.end()) break;
    COT_ASSIGN(const QuietRun run, ReadQuietRun(engine, quiet, since, reverse, records));
    records -= std::min(records, run.records + kQuietSeekRecords);
    if (run.stop) reverse ? quiet.set_begin(*run.stop + '\0') : quiet.set_end(*run.stop);
    if (run.records >= kQuietRecordsMin.value()) Add(quiet, since);
    reverse ? span.set_end(quiet.begin()) : span.set_begin(quiet.end());
    if (run.stop) break;
  }
  return Ok();
}

}  // namespace coterie::ranges
