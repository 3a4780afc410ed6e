// The n-th element of a collection, and how many are in front of one.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/counts.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {
namespace {

std::int64_t CountedFrom() { return static_cast<std::int64_t>(Counts::kWorthIt.value()); }
/// Passing fewer records costs no more than using a count.
std::int64_t PassedMax() { return CountedFrom() / 16; }

using From = KvTransaction::From;

}  // namespace

const CountedRange* Objects::StoredCount(const KeyRange& range) {
  if (counts() != nullptr) return counts()->Find(range);
  const auto found = snapshot_counts.find(range.begin);
  return found == snapshot_counts.end() ? nullptr : &found->second;
}

std::unique_ptr<CountedRange> Objects::BuildOwnCount(const KeyRange& range, std::int64_t count) {
  const auto changes = kv_.ChangesIn(range);
  auto counted = std::make_unique<CountedRange>(range);
  counted->keeps_names = HoldsScores(range);
  if (!changes) {  // as after FLUSHDB
    for (const std::string& record : kv_.ScanNames(range, 0)) counted->Append(record);
    counted->Finish();
    return counted;
  }
  if (const CountedRange* const stored = StoredCount(range)) {
    counted = std::make_unique<CountedRange>(*stored);
  } else if (kv_.large() || count - changes->more < CountedFrom()) {
    // Stored records are not charged to the transaction, as it keeps none of them.
    Status read =
        kv_.records().VisitRange(range.begin, range.end, 0, [&counted](auto record, auto, auto) {
          counted->Append(record);
          return true;
        });
    if (!read) Refuse(std::move(read.error()));
    counted->Finish();
    kv_.AddWork(counted->size());
    kv_.Charge(counted->bytes());
  } else {
    return nullptr;
  }
  kv_.ChangesIn(range, [&counted](std::string_view record, bool created) {
    created ? counted->Insert(record) : counted->Erase(record);
  });
  return counted;
}

// Without it, each query passes the transaction's writes to the range, or the range itself.
const CountedRange* Objects::OwnCount(const KeyRange& range, std::int64_t count) {
  constexpr Knob kQueriesWithoutOwnCount{"redis.own_count_queries", 32};
  const bool node_suffices = !kv_.large() && !kv_.changed() && count >= CountedFrom();
  if (node_suffices || !kv_.on_store() || count <= PassedMax()) return nullptr;
  TrackedRange& tracked = own_counts_[range.begin];
  // A large transaction's first rank may be a low one, which needs no scan of the whole set.
  const std::size_t without = !kv_.large()         ? kQueriesWithoutOwnCount.value()
                              : HoldsScores(range) ? 1
                                                   : 0;
  if (++tracked.queries <= without) return nullptr;
  if (tracked.counted == nullptr || std::cmp_not_equal(tracked.counted->size(), count)) {
    tracked.counted = BuildOwnCount(range, count);
  }
  const auto scan = [&](const std::string& begin, const CountedRange::Visitor& visit) {
    constexpr Knob kOwnCountPage{"redis.own_count_page", 256};
    for (KeyRange rest{begin, range.end};;) {
      const auto page = kv_.Scan(rest, kOwnCountPage.value());
      const auto visit_one = [&visit](const auto& entry) { return visit(entry.record); };
      if (!std::ranges::all_of(page, visit_one) || page.size() < kOwnCountPage.value()) return Ok();
      rest.begin = page.back().record + '\0';
    }
  };
  return tracked.counted && tracked.counted->Settle(scan) ? tracked.counted.get() : nullptr;
}

void Objects::TrackRecord(const KeyRange& range, std::string_view record, bool created) {
  const auto found = own_counts_.find(range.begin);
  if (found == own_counts_.end() || found->second.counted == nullptr) return;
  created ? found->second.counted->Insert(record) : found->second.counted->Erase(record);
}

void Objects::TrackElement(const Identity& owner, std::string_view element, bool created) {
  if (own_counts_.empty()) return;
  TrackRecord(ordered::Elements(owner), ElementRecord(owner, element), created);
}

void Objects::ForgetOwnCounts(const Identity& owner) {
  if (own_counts_.empty()) return;
  own_counts_.erase(ordered::Scores(owner).begin);
  own_counts_.erase(ordered::Elements(owner).begin);
}

void Objects::WriteScore(const Identity& owner, const std::string& record, bool creates) {
  creates ? kv_.PutNew(record, "") : kv_.Erase(record);
  if (!own_counts_.empty()) TrackRecord(ordered::Scores(owner), record, creates);
}

// A collection that this transaction has created gets another identity in each attempt, so the
// next attempt would never find its count.
bool Objects::RequestCount(const KeyRange& range, std::int64_t count) {
  const auto own = own_counts_.find(range.begin);
  if (counts() == nullptr || (own != own_counts_.end() && own->second.counted)) return false;
  const auto changes = kv_.ChangesIn(range);
  if (!changes || changes->more >= count) return false;
  uncounted = range;
  return true;
}

std::int64_t Objects::CountBefore(const KeyRange& range, std::int64_t count,
                                  const std::string& record) {
  CountedRange::Mark mark{.record = range.begin};
  std::int64_t added = 0;  // by this transaction, in front of the mark
  if (const CountedRange* const own = OwnCount(range, count)) {
    mark = own->Before(record);
  } else if (count >= CountedFrom()) {
    if (const CountedRange* const counted = StoredCount(range)) {
      mark = counted->Before(record);
    } else if (RequestCount(range, count)) {
      return 0;
    }
    const bool written = kv_.changed() || kv_.in_place();
    const auto changes =
        written ? kv_.ChangesIn({range.begin, mark.record}) : KvTransaction::Changes{};
    if (!changes) mark = {.record = range.begin};
    added = changes ? changes->more : 0;
  }
  const std::size_t rest = mark.record < record ? kv_.Count({mark.record, record}) : 0;
  return static_cast<std::int64_t>(mark.before + rest) + added;
}

std::vector<KvTransaction::Entry> Objects::RecordsAt(const KeyRange& range, std::int64_t count,
                                                     std::int64_t first, std::int64_t max,
                                                     bool tracked) {
  max = std::min(max, count - first);
  if (first < 0 || max <= 0) return {};
  const std::int64_t behind = count - first - max;
  const auto skip = [](auto& entries, std::int64_t n) {
    entries.erase(entries.begin(), entries.begin() + std::min(n, std::ssize(entries)));
  };
  const auto from_mark = [&](const CountedRange::Mark& mark, std::int64_t added) {
    const std::int64_t place = static_cast<std::int64_t>(mark.before) + added;
    const std::int64_t passed = std::max<std::int64_t>(first - place, 0);
    auto entries = kv_.Scan({mark.record, range.end}, static_cast<std::size_t>(passed + max));
    skip(entries, passed);
    return entries;
  };
  const bool inner = std::min(first, behind) > PassedMax();
  if (const CountedRange* const own = inner && tracked ? OwnCount(range, count) : nullptr) {
    return from_mark(own->At(static_cast<std::size_t>(first)), 0);
  }
  const CountedRange* const counted = inner ? StoredCount(range) : nullptr;
  const auto changes = counted != nullptr ? kv_.ChangesIn(range) : std::nullopt;
  if (!changes) {
    if (std::min(first, behind) >= CountedFrom() && RequestCount(range, count)) return {};
    const From side = first <= behind ? From::kFirst : From::kLast;
    const std::int64_t passed = std::min(first, behind);
    auto entries = kv_.Scan(range, static_cast<std::size_t>(passed + max), side);
    skip(entries, passed);
    if (side == From::kLast) std::ranges::reverse(entries);
    return entries;
  }
  // Records that this transaction has added in front move the mark behind `first`.
  for (std::int64_t back = 0;;) {
    const auto mark =
        counted->At(static_cast<std::size_t>(std::max<std::int64_t>(first - back, 0)));
    const std::int64_t added =
        kv_.ChangesIn({range.begin, mark.record}).value_or(KvTransaction::Changes{}).more;
    if (static_cast<std::int64_t>(mark.before) + added <= first) return from_mark(mark, added);
    if (back >= first) return from_mark({.record = range.begin}, 0);
    back = std::max(added, 2 * back + 1);
  }
}

std::vector<Scored> Objects::ScoredIn(std::string_view key,
                                      const std::vector<KvTransaction::Entry>& entries) {
  const ElementRecords records = RecordsOf(key);
  std::vector<Scored> out;
  out.reserve(entries.size());
  for (const auto& entry : entries) {
    kv_.Tick();
    Scored& scored = out.emplace_back(ScoredOf(records.owner(), entry.record));
    scored.member = records.FullName(std::move(scored.member));
  }
  return out;
}

std::vector<Scored> Objects::Scores(std::string_view key, std::string from, std::string to,
                                    std::size_t max, From side) {
  const Object& object = Find(key);
  if (object.count == 0) return {};
  KeyRange range = ordered::Scores(object.identity);
  if (!from.empty()) range.begin = std::move(from);
  if (!to.empty()) range.end = std::move(to);
  if (range.begin >= range.end) return {};
  return ScoredIn(key, RecordsOf(key).ScanShort(range, max, side));
}

std::int64_t Objects::CountScores(std::string_view key, std::string from, std::string to) {
  const std::int64_t count = Find(key).count;
  const KeyRange all = ordered::Scores(Find(key).identity);
  const KeyRange range{from.empty() ? all.begin : std::move(from),
                       to.empty() ? all.end : std::move(to)};
  if (count == 0 || range.begin >= range.end) return 0;
  if (Find(key).packed()) return RecordsOf(key).Count(range);
  // Where few are asked for the whole need not be counted.
  if (count < CountedFrom() || StoredCount(all) == nullptr) {
    const auto some = std::ssize(kv_.Scan(range, Counts::kWorthIt.value() / 4));
    if (some < CountedFrom() / 4) return some;
  }
  return CountBefore(all, count, range.end) - CountBefore(all, count, range.begin);
}

std::vector<Scored> Objects::ScoresAt(std::string_view key, std::int64_t first, std::int64_t max) {
  const Object& object = Find(key);
  if (object.count == 0) return {};
  if (object.packed()) {
    return ScoredIn(key, RecordsOf(key).At(ordered::Scores(object.identity), first, max));
  }
  return ScoredIn(
      key, RecordsAt(ordered::Scores(object.identity), object.count, first, max, /*tracked=*/true));
}

std::int64_t Objects::Rank(std::string_view key, double score, std::string_view member) {
  const Object& object = Find(key);
  if (object.packed()) return CountScores(key, "", ScoreRecord(object.identity, score, member));
  return CountBefore(ordered::Scores(object.identity), object.count,
                     ScoreRecord(object.identity, score, member));
}

}  // namespace coterie::redis::ordered
