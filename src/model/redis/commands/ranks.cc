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
using From = KvTransaction::From;

}  // namespace

// A snapshot cannot use the node's counts, which follow the store. A second query pays for a count
// of its own, so that a script with many ranks scans the set twice and not once for each.
const CountedRange* Objects::OwnCount(const KeyRange& range, std::int64_t count) {
  if (!kv_.large() || count < CountedFrom() || !HoldsScores(range)) return nullptr;
  const auto [at, first_query] = own_counts_.try_emplace(range.begin);
  if (first_query) return nullptr;
  const auto scan = [&](const std::string& begin, const CountedRange::Visitor& visit) {
    constexpr Knob kOwnCountPage{"redis.own_count_page", 256};
    for (KeyRange rest{begin, range.end};;) {
      const auto page = kv_.Scan(rest, kOwnCountPage.value());
      const auto visit_one = [&visit](const auto& entry) { return visit(entry.record); };
      if (!std::ranges::all_of(page, visit_one) || page.size() < kOwnCountPage.value()) return Ok();
      rest.begin = page.back().record + '\0';
    }
  };
  if (at->second == nullptr || std::cmp_not_equal(at->second->size(), count)) {
    auto counted = std::make_unique<CountedRange>(range);
    counted->keeps_names = true;
    const auto append = [&counted](std::string_view record, auto...) {
      counted->Append(record);
      return true;
    };
    // Stored records are not charged to the transaction, as it keeps none of them.
    const auto changes = kv_.ChangesIn(range);
    Status read = changes && changes->records == 0
                      ? kv_.records().VisitRange(range.begin, range.end, 0, append)
                      : scan(range.begin, append);
    if (!read) Refuse(std::move(read.error()));
    counted->Finish();
    kv_.Charge(counted->bytes());
    at->second = std::move(counted);
  }
  return at->second->Settle(scan) ? at->second.get() : nullptr;
}

void Objects::WriteScore(const Identity& owner, const std::string& record, bool creates) {
  creates ? kv_.PutNew(record, "") : kv_.Erase(record);
  if (own_counts_.empty()) return;
  const auto found = own_counts_.find(ordered::Scores(owner).begin);
  if (found == own_counts_.end() || found->second == nullptr) return;
  creates ? found->second->Insert(record) : found->second->Erase(record);
}

// A collection that this transaction has created gets another identity in each attempt, so the
// next attempt would never find its count.
bool Objects::RequestCount(const KeyRange& range, std::int64_t count) {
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
  } else if (counts() != nullptr && count >= CountedFrom()) {
    if (const CountedRange* const counted = counts()->Find(range)) {
      mark = counted->Before(record);
    } else if (RequestCount(range, count)) {
      return 0;
    }
    const auto changes = kv_.ChangesIn({range.begin, mark.record});
    if (!changes) mark = {.record = range.begin};
    added = changes ? changes->more : 0;
  }
  const std::size_t rest = mark.record < record ? kv_.Count({mark.record, record}) : 0;
  return static_cast<std::int64_t>(mark.before + rest) + added;
}

std::vector<KvTransaction::Entry> Objects::RecordsAt(const KeyRange& range, std::int64_t count,
                                                     std::int64_t first, std::int64_t max) {
  max = std::min(max, count - first);
  if (first < 0 || max <= 0) return {};
  const std::int64_t behind = count - first - max;
  const bool small = counts() == nullptr || std::min(first, behind) < CountedFrom();
  const auto changes = small ? std::nullopt : kv_.ChangesIn(range);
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
  const bool inner = std::min(first, behind) >= CountedFrom();
  if (const CountedRange* const own = inner ? OwnCount(range, count) : nullptr) {
    return from_mark(own->At(static_cast<std::size_t>(first)), 0);
  }
  const CountedRange* const counted = changes ? counts()->Find(range) : nullptr;
  if (counted == nullptr) {
    if (changes && RequestCount(range, count)) return {};
    const From side = first <= behind ? From::kFirst : From::kLast;
    const std::int64_t passed = std::min(first, behind);
    auto entries = kv_.Scan(range, static_cast<std::size_t>(passed + max), side);
    skip(entries, passed);
    if (side == From::kLast) std::ranges::reverse(entries);
    return entries;
  }
  // What this transaction has put in front moves the others by as much at most.
  const auto mark =
      counted->At(static_cast<std::size_t>(std::max<std::int64_t>(first - changes->records, 0)));
  const auto before = kv_.ChangesIn({range.begin, mark.record});
  return from_mark(mark, before.value_or(KvTransaction::Changes{}).more);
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
  if (counts() == nullptr || count < CountedFrom() || counts()->Find(all) == nullptr) {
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
  return ScoredIn(key, RecordsAt(ordered::Scores(object.identity), object.count, first, max));
}

std::int64_t Objects::Rank(std::string_view key, double score, std::string_view member) {
  const Object& object = Find(key);
  if (object.packed()) return CountScores(key, "", ScoreRecord(object.identity, score, member));
  return CountBefore(ordered::Scores(object.identity), object.count,
                     ScoreRecord(object.identity, score, member));
}

}  // namespace coterie::redis::ordered
