// The n-th element of a collection, and how many are in front of one.
#include <algorithm>
#include <utility>

#include "model/redis/commands/counts.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {
namespace {

std::int64_t CountedFrom() { return static_cast<std::int64_t>(Counts::kWorthIt.value()); }
using From = KvTransaction::From;

}  // namespace

std::int64_t Objects::CountBefore(const KeyRange& range, std::int64_t count,
                                  const std::string& record) {
  const bool small = counts() == nullptr || count < CountedFrom();
  if (small || !kv_.ChangesIn(range)) {
    return static_cast<std::int64_t>(kv_.Count({range.begin, record}));
  }
  const CountedRange* const counted = counts()->Find(range);
  if (counted == nullptr) {
    uncounted = range;
    return 0;
  }
  const auto mark = counted->Before(record);
  const auto before = kv_.ChangesIn({range.begin, mark.record});
  return static_cast<std::int64_t>(mark.before) + before.value_or(KvTransaction::Changes{}).more +
         static_cast<std::int64_t>(kv_.Count({mark.record, record}));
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
  if (!changes) {
    const From side = first <= behind ? From::kFirst : From::kLast;
    const std::int64_t passed = std::min(first, behind);
    auto entries = kv_.Scan(range, static_cast<std::size_t>(passed + max), side);
    skip(entries, passed);
    if (side == From::kLast) std::ranges::reverse(entries);
    return entries;
  }
  const CountedRange* const counted = counts()->Find(range);
  if (counted == nullptr) {
    uncounted = range;
    return {};
  }
  // What this transaction has put in front moves the others by as much at most.
  const auto mark =
      counted->At(static_cast<std::size_t>(std::max<std::int64_t>(first - changes->records, 0)));
  const auto before = kv_.ChangesIn({range.begin, mark.record});
  const std::int64_t place =
      static_cast<std::int64_t>(mark.before) + before.value_or(KvTransaction::Changes{}).more;
  const std::int64_t passed = std::max<std::int64_t>(first - place, 0);
  auto entries = kv_.Scan({mark.record, range.end}, static_cast<std::size_t>(passed + max));
  skip(entries, passed);
  return entries;
}

std::vector<Scored> Objects::Scores(std::string_view key, std::string from, std::string to,
                                    std::size_t max, From side) {
  std::vector<Scored> out;
  if (Find(key).count == 0) return out;
  KeyRange range = ordered::Scores(key);
  if (!from.empty()) range.begin = std::move(from);
  if (!to.empty()) range.end = std::move(to);
  if (range.begin >= range.end) return out;
  const auto entries = kv_.Scan(range, max, side);
  out.reserve(entries.size());
  for (const auto& entry : entries) {
    kv_.Tick();
    out.push_back(ScoredOf(key, entry.record));
  }
  return out;
}

std::int64_t Objects::CountScores(std::string_view key, std::string from, std::string to) {
  const std::int64_t count = Find(key).count;
  const KeyRange all = ordered::Scores(key);
  const KeyRange range{from.empty() ? all.begin : std::move(from),
                       to.empty() ? all.end : std::move(to)};
  if (count == 0 || range.begin >= range.end) return 0;
  // Where few are asked for the whole need not be counted.
  const auto some = std::ssize(kv_.Scan(range, Counts::kWorthIt.value() / 4));
  if (some < CountedFrom() / 4) return some;
  return CountBefore(all, count, range.end) - CountBefore(all, count, range.begin);
}

std::vector<Scored> Objects::ScoresAt(std::string_view key, std::int64_t first, std::int64_t max) {
  std::vector<Scored> out;
  for (const auto& entry : RecordsAt(ordered::Scores(key), Find(key).count, first, max)) {
    out.push_back(ScoredOf(key, entry.record));
  }
  return out;
}

std::int64_t Objects::Rank(std::string_view key, double score, std::string_view member) {
  return CountBefore(ordered::Scores(key), Find(key).count, ScoreRecord(key, score, member));
}

}  // namespace coterie::redis::ordered
