#include "model/ranges/changes.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

constexpr int kChangesMax = 1000;
constexpr std::size_t kBytesMax = 256u << 10;
constexpr std::size_t kLookedAtMax = 5000;
constexpr std::size_t kFullWindowsMax = 3;
constexpr std::size_t kFoundWindowsMax = 64;
constexpr int kBlockedMax = 100;
constexpr std::size_t kAbortedOwnersMax = 256;
constexpr std::size_t kPushedOwnersMax = 256;
constexpr Knob kRecentRunsMax("ranges.recent_runs", 64);
constexpr std::size_t kPassedSpansMax = 4096;
constexpr Knob kPassedRunMin("ranges.passed_run", 32);  // intents
constexpr std::size_t kOverhead = 96;                   // of a key in a set

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

std::size_t BytesOf(const Written& written) { return kOverhead + written.key.size(); }

bool IsInside(std::string_view key, const feed::Wanted& wanted) {
  return key >= wanted.begin() && (wanted.end().empty() || key < wanted.end());
}

/// The first key that is still wanted of the time wanted.at().
std::string FirstKeyWanted(const feed::Wanted& wanted) {
  return wanted.key().empty() ? wanted.begin() : std::max(wanted.begin(), wanted.key() + '\0');
}

bool ReachesEnd(const ChangeWindow& window, const feed::Wanted& wanted) {
  return txn::FirstEnd(wanted.end(), window.end) == wanted.end();
}

/// The keys of a range deletion are merged with all that was written at its time.
bool MayBeReadInParts(const Store& store, const feed::Wanted& wanted) {
  txn::Span span;
  span.set_begin(wanted.begin());
  span.set_end(wanted.end());
  const HybridTime at(wanted.at());
  return store.tombstones().FirstDeletions(span, at, HybridTime(at.value + 1)).empty();
}

/// Each span of each feed has its own window, so small ones must not displace each other.
void TrimFoundWindows(std::deque<ChangeWindow>& found) {
  std::size_t kept = 0, bytes = 0;
  for (; kept < std::min(found.size(), kFoundWindowsMax); ++kept) {
    bytes += std::min(found[kept].bytes, ChangeWindow::kBytesMax);
    if (bytes > kFullWindowsMax * ChangeWindow::kBytesMax) break;
  }
  while (found.size() > kept) found.pop_back();
}

}  // namespace

void ChangeWindow::Add(HybridTime at, std::string key) {
  if (at < from || at >= to) return;
  const auto [place, added] = written.insert({at, std::move(key)});
  if (added) bytes += BytesOf(*place);
  if (bytes > kBytesMax) to.value == UINT64_MAX ? BeginLater() : EndEarlier();
}

void ChangeWindow::BeginLater() {
  while (bytes > kBytesMax) {
    from = HybridTime(written.begin()->at.value + 1);
    while (!written.empty() && written.begin()->at < from)
      bytes -= BytesOf(written.extract(written.begin()).value());
  }
}

void ChangeWindow::EndEarlier() {
  while (bytes > kBytesMax && written.rbegin()->at != from) {
    to = written.rbegin()->at;
    while (!written.empty() && written.rbegin()->at == to) {
      bytes -= BytesOf(written.extract(std::prev(written.end())).value());
    }
  }
}

Changes::Changes(Store& store) : store_(store) {
  store_.SetFollower(this);
  OnReplaced();
}

Changes::~Changes() { store_.SetFollower(nullptr); }

void Changes::OnReplaced() {
  recent_ = {.from = HybridTime(store_.newest().value + 1)};
  runs_.clear();
  found_.clear();
  passed_.clear();
  ++state_;
}

void Changes::OnRunCommitted(const txn::Run& run) {
  if (runs_.size() >= kRecentRunsMax.value()) return OnReplaced();
  runs_.push_back(run);
}

bool Changes::IsAborted(const txn::Owner& owner) const {
  return std::ranges::find(aborted_, OwnerKey(owner)) != aborted_.end();
}

void Changes::PassAborted(const txn::Owner& owner) {
  if (IsAborted(owner)) return;
  if (aborted_.size() == kAbortedOwnersMax) aborted_.pop_front();
  aborted_.emplace_back(owner);
}

bool Changes::PassPushed(const txn::Owner& owner, std::uint64_t earliest) {
  const std::pair id(owner.id().began(), owner.id().number());
  if (pushed_.size() >= kPushedOwnersMax && !pushed_.contains(id)) return false;
  Pushed& pushed = pushed_[id];
  pushed = {.owner = owner, .earliest = std::max(pushed.earliest, earliest)};
  return true;
}

std::vector<txn::Owner> Changes::PushedBefore(std::uint64_t before) const {
  std::vector<txn::Owner> owners;
  for (const auto& [id, pushed] : pushed_) {
    if (pushed.earliest < before) owners.push_back(pushed.owner);
  }
  return owners;
}

bool Changes::IsPassed(const txn::Owner& owner) const {
  return pushed_.contains({owner.id().began(), owner.id().number()}) || IsAborted(owner);
}

void Changes::ForgetOutdated(std::uint64_t before) {
  const auto may_commit = [before](const auto& one) { return one.second.earliest < before; };
  if (std::erase_if(pushed_, may_commit) > 0) passed_.clear();
  // A run may have grown into a passed span, and OnIntent does not hear of its keys.
  for (const txn::Run& run : store_.runs()) {
    if (IsCommitted(run) || IsPassed(run.owner())) continue;
    std::erase_if(passed_, [&run](const auto& span) {
      return span.first < run.keys().end() && run.keys().begin() < span.second;
    });
  }
}

bool Changes::HasPassedOwner(std::string_view record, std::string_view value) const {
  if (record.starts_with(layout::kIntents)) {
    txn::Intent intent;
    return intent.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
           IsPassed(intent.owner());
  }
  return std::ranges::any_of(store_.runs(), [&](const txn::Run& run) {
    return record.starts_with(layout::RunKey(run.number(), {})) && IsPassed(run.owner());
  });
}

void Changes::OnIntent(std::string_view record, std::string_view value) {
  const std::string_view key = layout::KeyOfIntent(record).value_or("");
  auto span = passed_.upper_bound(key);
  if (span == passed_.begin() || (--span)->second <= key) return;
  // ForgetOutdated drops all spans before a window in which that owner may commit.
  if (HasPassedOwner(record, value)) return;
  std::string end = std::exchange(span->second, std::string(key));
  if (span->first == key) passed_.erase(span);
  AddPassed(std::string(key) + '\0', std::move(end));
}

void Changes::AddPassed(std::string begin, std::string end) {
  if (begin >= end) return;
  const auto next = passed_.lower_bound(begin);
  if (next != passed_.begin() && std::prev(next)->second == begin) {
    std::prev(next)->second = std::move(end);
  } else if (passed_.size() < kPassedSpansMax) {
    passed_.emplace_hint(next, std::move(begin), std::move(end));
  }
}

Result<bool> Changes::LookForIntents(const feed::Wanted& wanted, Walk& walk, feed::Found& blocked) {
  ForgetOutdated(wanted.before());
  if (FindSpanIntent(wanted, walk, blocked)) return true;
  txn::Span span;  // up to the next one that is passed
  span.set_begin(std::max(walk.next, wanted.begin()));
  auto passed = passed_.upper_bound(span.begin());
  if (passed != passed_.begin() && std::prev(passed)->second > span.begin()) {
    span.set_begin(std::prev(passed)->second);
  }
  if (!wanted.end().empty() && span.begin() >= wanted.end()) return true;
  passed = passed_.lower_bound(span.begin());
  const std::string_view next_passed = passed == passed_.end() ? std::string_view() : passed->first;
  span.set_end(std::string(txn::FirstEnd(wanted.end(), next_passed)));
  std::size_t looked = 0;
  std::size_t run = 0;  // passed intents in a row
  std::string run_begin = span.begin();
  std::string run_last;
  const auto end_run = [&] {
    if (std::exchange(run, 0) >= kPassedRunMin.value()) AddPassed(run_begin, run_last + '\0');
  };
  const auto visit = [&](std::string_view key, const txn::Intent& intent) {
    if (++looked > kLookedAtMax || blocked.blocked_size() == kBlockedMax) return false;
    if (IsPassed(intent.owner())) {
      if (run++ == 0 && looked > 1) run_begin = key;
      run_last = key;
      return true;
    }
    end_run();
    if (intent.at() >= wanted.before()) return true;
    blocked.add_blocked(std::string(key));
    if (intent.owner().streams() && !walk.streaming) walk.streaming = intent.owner();
    return true;
  };
  COT_ASSIGN(const std::string stopped, store_.VisitIntents(span, visit));
  // Each new intent divides a span. Unless they are joined again, few keys stay covered.
  const bool is_gap = passed != passed_.begin() && passed != passed_.end() &&
                      std::prev(passed)->second == span.begin() && passed->first == span.end();
  if (is_gap && stopped.empty() && run == looked) {
    std::prev(passed)->second = std::move(passed->second);
    passed_.erase(passed);
  } else if (!stopped.empty() && run >= kPassedRunMin.value()) {
    AddPassed(run_begin, stopped);  // so that the next step's span joins it
  } else {
    end_run();
  }
  walk.next = stopped.empty() ? span.end() : stopped;
  return blocked.blocked_size() == kBlockedMax || walk.next == wanted.end();
}

const ChangeWindow* Changes::WindowOf(const feed::Wanted& wanted) {
  const HybridTime at(wanted.at());
  const auto is_wanted = [&wanted](const txn::Run& run) {
    return run.committed_at() >= wanted.at() && run.committed_at() < wanted.before() &&
           run.keys().end() > wanted.begin() &&
           (wanted.end().empty() || run.keys().begin() < wanted.end());
  };
  if (recent_.from <= at && std::ranges::none_of(runs_, is_wanted)) return &recent_;
  const auto found = std::ranges::find_if(found_, [&](const ChangeWindow& one) {
    if (at < one.from || at >= one.to) return false;
    if (one.to.value > at.value + 1) return one.begin <= wanted.begin() && ReachesEnd(one, wanted);
    // For a single timestamp, it is enough that the window contains the next key.
    const std::string first = FirstKeyWanted(wanted);
    return one.begin <= first && (ReachesEnd(one, wanted) ||
                                  (first < one.end && one.end.size() > 1 &&
                                   one.end.back() == '\0' && MayBeReadInParts(store_, wanted)));
  });
  if (found == found_.end()) return nullptr;
  std::rotate(found_.begin(), found, std::next(found));
  return &found_.front();
}

/// What the key held before the change, and holds since. False: nothing, both times.
Result<bool> Changes::AddValues(storage::Iterator& versions, feed::Change& change) const {
  const std::string own = layout::VersionKey(change.key(), HybridTime(change.at()));
  versions.Seek(own);
  if (!versions.Valid() || versions.key() != own) {
    COT_TRY(versions.status());
    return Corrupt("ranges: a change without its version");
  }
  const auto after = layout::ParseVersion(versions.value());
  if (!after) return Corrupt("ranges: version");
  if (!after->removed) change.set_after(std::string(after->value));
  versions.Next();
  if (versions.Valid() && versions.key().starts_with(kv::layout::KeyPrefix(change.key()))) {
    const auto before = layout::ParseVersion(versions.value());
    const auto record = kv::layout::ParseKeyRecord(versions.key());
    if (!before || !record) return Corrupt("ranges: version");
    const HybridTime written(static_cast<std::uint64_t>(record->revision));
    const HybridTime removed =
        store_.tombstones().RemovedAt(change.key(), written, HybridTime(change.at() - 1));
    if (!before->removed && removed == HybridTime()) change.set_before(std::string(before->value));
  }
  COT_TRY(versions.status());
  return change.has_before() || change.has_after();
}

Result<std::optional<feed::Found>> Changes::Read(const feed::Wanted& wanted) {
  if (HybridTime(wanted.at()) < store_.history_begin()) return Fail(ErrorCode::kFeedBehind);
  const ChangeWindow* const window = WindowOf(wanted);
  if (window == nullptr) return std::nullopt;
  std::uint64_t end = std::min(wanted.before(), window->to.value);
  COT_ASSIGN(auto deleted, ReadDeleted(wanted, *window, end));
  if (deleted) return deleted;
  const std::size_t bytes_max = std::min<std::size_t>(wanted.bytes(), kBytesMax);
  const auto versions = store_.engine().Iterate(kv::layout::SpaceBegin(kv::layout::kKeys),
                                                kv::layout::SpaceEnd(kv::layout::kKeys));
  feed::Found found;
  std::size_t looked = 0, bytes = 0;
  auto next = window->written.upper_bound({HybridTime(wanted.at()), wanted.key()});
  for (; next != window->written.end() && next->at.value < end; ++next) {
    const bool full = found.changes_size() == kChangesMax || (bytes >= bytes_max && bytes > 0);
    if (full || ++looked > kLookedAtMax) {
      const Written& last = *std::prev(next);
      found.set_at(last.at.value);
      found.set_key(last.key);
      return found;
    }
    if (!IsInside(next->key, wanted)) continue;
    feed::Change change;
    change.set_at(next->at.value);
    change.set_key(next->key);
    COT_ASSIGN(const bool changed, AddValues(*versions, change));
    if (!changed) continue;
    bytes += change.key().size() + change.before().size() + change.after().size();
    *found.add_changes() = std::move(change);
  }
  const bool is_part = end > wanted.at() && !ReachesEnd(*window, wanted);
  found.set_at(is_part ? wanted.at() : end);
  if (is_part) found.set_key(window->end.substr(0, window->end.size() - 1));
  return found;
}

// Of each key only the versions of that time are looked at, but for one on either side. Other keys
// may still have intents of that time.
Result<bool> Changes::Find(const feed::Wanted& wanted, Walk& walk) {
  // A window that resumes within a commit covers only its timestamp, so each key is scanned once.
  const HybridTime from(wanted.at());
  const HybridTime to(wanted.key().empty() ? wanted.before()
                                           : std::min(wanted.before(), wanted.at() + 1));
  const std::string begin = FirstKeyWanted(wanted);
  if (walk.state != state_) {
    walk = {.found = ChangeWindow{.from = from, .to = to, .begin = begin, .end = wanted.end()},
            .state = state_};
  }
  const auto at = store_.engine().Iterate(std::max(walk.next, kv::layout::KeyPrefix(begin)),
                                          layout::VersionsEnd(wanted.end()));
  std::size_t looked = 0;
  std::string scratch;
  const bool may_stop = MayBeReadInParts(store_, wanted);
  for (at->SeekToFirst(); at->Valid(); ++looked) {
    if (looked == kLookedAtMax) {
      walk.next = at->key();
      return false;
    }
    const auto record = kv::layout::ParseKeyRecord(at->key());
    if (!record) return Corrupt("ranges: version");
    const HybridTime written(static_cast<std::uint64_t>(record->revision));
    if (written >= from && written < to) {
      const auto key = kv::layout::UserKey(record->prefix, scratch);
      if (!key) return Corrupt("ranges: version");
      walk.found->Add(written, std::string(*key));
      if (may_stop && walk.found->bytes > ChangeWindow::kBytesMax) {
        walk.found->to = HybridTime(from.value + 1);
        walk.found->end = walk.found->written.rbegin()->key + '\0';
        break;
      }
    }
    const std::string prefix(record->prefix);
    at->Next();
    if (written >= from || !at->Valid() || !at->key().starts_with(prefix)) continue;
    at->Seek(kv::layout::AfterVersions(prefix));
  }
  COT_TRY(at->status());
  found_.push_front(std::move(*walk.found));
  TrimFoundWindows(found_);
  return true;
}

}  // namespace coterie::ranges
