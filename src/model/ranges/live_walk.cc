#include "model/ranges/live_walk.h"

#include <algorithm>

#include "storage/skip_count.h"
#include "storage/skip_limit.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
/// What opening an iterator costs.
constexpr std::size_t kStepsOfGap = 8;

bool HasNoKeys(const txn::Span& span) { return !span.end().empty() && span.begin() >= span.end(); }

/// Whether the previous page of a scan has left a dead span that this one may continue.
bool IsBehindDeadSpan(const DeadSpans& dead, const std::string& front,
                      const LiveWalk::Options& options) {
  if (dead.bytes() == 0 || front.empty()) return false;
  txn::Span passed;
  options.reverse ? passed.set_begin(front) : passed.set_end(front);
  return dead.AtFront(passed, !options.reverse, options.times.at).has_value();
}
}  // namespace

std::string LiveWalk::Before(std::string_view prefix) const {
  return kv::layout::KeyOfBound(prefix).append(options_.reverse ? 1 : 0, '\0');
}

std::string LiveWalk::Behind(std::string_view prefix) const {
  if (prefix.empty()) return Front(rest_);
  return kv::layout::KeyOfBound(prefix).append(options_.reverse ? 0 : 1, '\0');
}

std::string LiveWalk::Reached() const {
  if (done_) return Back(rest_);
  return Behind(versions_.Valid() ? versions_.prefix() : versions_.previous());
}

void LiveWalk::AdvanceTo(const std::string& bound) {
  options_.reverse ? rest_.set_end(bound) : rest_.set_begin(bound);
  done_ = bound.empty() || HasNoKeys(rest_);
}

bool LiveWalk::Next() {
  while (conflict_ == HybridTime()) {
    if (work_ >= options_.work_max ||
        (options_.removals != nullptr && options_.removals->ends_page()))
      break;
    if (versions_.Valid()) {
      versions_.Next();
    } else if (Result<bool> opened = OpenGap(); !opened || !*opened) {
      if (!opened) status_ = std::unexpected(std::move(opened.error()));
      return false;
    }
    if (versions_.Valid()) {
      if (Examine()) return true;
      continue;
    }
    status_ = versions_.status();
    if (!status_) break;
    CloseGap();
  }
  // The next page, or the next attempt after a cache miss, continues the stretch however short it
  // is.
  if (std::exchange(stretch_.open, false)) RememberStretch(Reached());
  return false;
}

Result<bool> LiveWalk::OpenGap() {
  done_ = done_ || HasNoKeys(rest_);
  if (work_ == 0) after_dead_ = IsBehindDeadSpan(dead_, Front(rest_), options_);
  while (!done_) {
    if (auto dead = dead_.AtFront(rest_, options_.reverse, options_.times.at)) {
      AdvanceTo(options_.reverse ? dead->begin : dead->end);
      after_dead_ = true;
      if (dead->records < kDeadRecordsMin.value()) COT_TRY(Verify(std::move(*dead)));
      if (done_) break;
    }
    gap_ = rest_;
    before_dead_ = dead_.EndAtNext(gap_, options_.reverse, options_.times.at);
    if (options_.removals != nullptr) COT_TRY(SkipHidden());
    if (!HasNoKeys(gap_)) {
      versions_.Open(gap_);
      return true;
    }
    if (work_ >= options_.work_max) break;
  }
  return false;
}

// Writes have cut the span, and may have left nothing in this part that is worth a seek.
Status LiveWalk::Verify(DeadSpans::Dead dead) {
  const std::size_t enough = kDeadRecordsMin.value();
  const storage::SkipLimit limit(enough);
  storage::SkipCount markers;
  const auto at = engine_.Iterate(kv::layout::KeyPrefix(dead.begin), layout::VersionsEnd(dead.end));
  std::size_t records = 0;
  for (at->SeekToFirst(); at->Valid() && records < enough; at->Next()) ++records;
  const bool has_many_markers = storage::SkipLimit::Reached(at->status());
  if (!has_many_markers) COT_TRY(at->status());
  records += markers.Take();
  work_ += kStepsOfGap + records;
  skipped_ += records;
  after_dead_ = has_many_markers || records >= enough;
  dead.records = 2 * enough;
  after_dead_ ? dead_.Add(std::move(dead)) : dead_.Forget(dead.begin, dead.end);
  return Ok();
}

Status LiveWalk::SkipHidden() {
  COT_ASSIGN(const std::size_t steps, options_.removals->Skip(engine_, gap_));
  if (Front(gap_) == Front(rest_)) return Ok();
  const bool is_long = steps >= kDeadRecordsMin.value();
  work_ += steps;
  if (is_long) skipped_ += steps;
  passed_changes_ = true;
  after_dead_ = (after_dead_ || is_long) && !options_.removals->has_own();
  if (after_dead_) Remember(Front(rest_), Front(gap_), options_.times.at, steps);
  AdvanceTo(Front(gap_));
  return Ok();
}

// A dead span ends at its last record unless there is a reason to go further: a queue's new jobs
// come right behind it, and each would cut it.
void LiveWalk::CloseGap() {
  const bool has_markers = PassMarkers();
  if (before_dead_ && after_dead_) StartStretch({}, /*includes_start=*/false);
  after_dead_ = after_dead_ || before_dead_;
  const bool to_the_end = (has_markers || before_dead_) && !gap_.end().empty();
  if (EndStretch()) RememberStretch(to_the_end ? Back(gap_) : Behind(versions_.previous()));
  versions_.Close();
  work_ += kStepsOfGap;
  AdvanceTo(Back(gap_));
}

bool LiveWalk::Examine() {
  const VersionWalk::Found& found = versions_.found();
  const bool has_markers = PassMarkers();
  conflict_ = found.conflict;
  HybridTime hidden;
  if (found.has_value && options_.removals != nullptr) {
    hidden = options_.removals->RemovedAt(key(), found.time);
    if (hidden > options_.times.at) conflict_ = hidden;
  }
  const bool is_live = found.has_value && hidden == HybridTime();
  passed_changes_ = passed_changes_ || found.has_later;
  if (!is_live) ++skipped_;
  if (!is_live || found.has_later) work_ += found.steps - (is_live ? 1 : 0);
  // What the reader's own transaction has deleted is still there for others.
  const bool is_dead = !is_live && conflict_ == HybridTime() &&
                       (!found.has_later || COT_TXN_MUTANT(kDeadSpanTakesLater)) &&
                       (hidden == HybridTime() || !options_.removals->has_own());
  if (is_dead) {
    StartStretch(after_dead_ ? versions_.previous() : versions_.prefix(), !after_dead_);
    stretch_.since = std::max({stretch_.since, found.time, hidden});
    ++stretch_.records;
  } else if (EndStretch()) {
    RememberStretch(has_markers ? Before(versions_.prefix()) : Behind(versions_.previous()));
  }
  return is_live;
}

bool LiveWalk::PassMarkers() {
  const std::size_t markers = versions_.markers();
  if (markers == 0) return false;
  skipped_ += markers;
  work_ += markers;
  const bool many = markers >= kDeadRecordsMin.value();
  // A dead span needs an end, which a reverse walk may have started without.
  const bool has_start = !options_.reverse || !rest_.end().empty() || !versions_.previous().empty();
  if (many && has_start) StartStretch(versions_.previous(), /*includes_start=*/false);
  stretch_.records += markers;
  return many;
}

void LiveWalk::StartStretch(const std::string& start, bool includes_start) {
  if (std::exchange(stretch_.open, true)) return;
  stretch_.start = start;
  stretch_.includes_start = includes_start;
  stretch_.since = {};
  stretch_.records = 0;
}

bool LiveWalk::EndStretch() {
  const bool extends_span = std::exchange(after_dead_, false);
  return std::exchange(stretch_.open, false) &&
         (extends_span || stretch_.records >= kDeadRecordsMin.value());
}

void LiveWalk::RememberStretch(std::string to) {
  Remember(stretch_.includes_start ? Before(stretch_.start) : Behind(stretch_.start), std::move(to),
           stretch_.since, stretch_.records);
}

void LiveWalk::Remember(std::string from, std::string to, HybridTime since, std::size_t records) {
  if (options_.reverse) from.swap(to);
  dead_.Add({.begin = std::move(from), .end = std::move(to), .since = since, .records = records});
}

}  // namespace coterie::ranges
