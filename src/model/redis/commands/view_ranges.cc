// Where the parts of a sorted set are among its records.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/counts.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/score_pages.h"
#include "model/redis/commands/view.h"

namespace coterie::redis::ordered {
namespace {

/// ScoreRecords of scores: from the first up to before the other.
struct ScoreRecords {
  std::string from, to;
};

ScoreRecords BetweenScores(const Identity& owner, const ScoreLimit& min, const ScoreLimit& max) {
  const std::string none = ScoreBound(owner, 0, false);
  if (min.score > max.score) return {none, none};
  return {ScoreBound(owner, min.score, min.exclusive),
          ScoreBound(owner, max.score, !max.exclusive)};
}

/// Members with that score between two bounds.
ScoreRecords BetweenBytes(const Identity& owner, double score, const BytesLimit& min,
                          const BytesLimit& max) {
  const std::string first = ScoreBound(owner, score, false),
                    behind = ScoreBound(owner, score, true);
  if (min.kind == BytesLimit::Kind::kHighest || max.kind == BytesLimit::Kind::kLowest) {
    return {first, first};
  }
  ScoreRecords records{first, behind};
  if (min.kind == BytesLimit::Kind::kValue) {
    records.from = ScoreRecord(owner, score, min.bytes);
    if (min.exclusive) records.from += '\0';
  }
  if (max.kind == BytesLimit::Kind::kValue) {
    records.to = ScoreRecord(owner, score, max.bytes);
    if (!max.exclusive) records.to += '\0';
  }
  return records;
}

/// The score that all members have, as they should where they are told apart by their bytes.
std::optional<double> OnlyScore(Objects& objects, std::string_view key) {
  const auto first = objects.Scores(key, "", "", 1);
  const auto last = objects.Scores(key, "", "", 1, KvTransaction::From::kLast);
  if (first.empty() || last.empty() || first.front().score != last.front().score) {
    return std::nullopt;
  }
  return first.front().score;
}

/// nullopt: each member must be compared with the limits.
std::optional<ScoreRecords> RecordsWithin(Objects& objects, std::string_view key,
                                          const SortedRange& range) {
  const View::Object& object = objects.Find(key);
  if (range.by == SortedRange::By::kScore) {
    return BetweenScores(object.identity, range.min_score, range.max_score);
  }
  // Records have only the start of a long member, which is enough to compare it with a short limit.
  const bool long_limit =
      std::max(range.min_bytes.bytes.size(), range.max_bytes.bytes.size()) >= kLongNameBytes;
  const auto score = object.long_names && long_limit ? std::nullopt : OnlyScore(objects, key);
  if (!score) return std::nullopt;
  return BetweenBytes(object.identity, *score, range.min_bytes, range.max_bytes);
}

/// How many are needed before the offset and the limit are applied; 0: all.
std::size_t Needed(const SortedRange& range) {
  std::int64_t sum = 0;
  if (range.limit < 0 || __builtin_add_overflow(range.offset, range.limit, &sum)) return 0;
  return static_cast<std::size_t>(sum);
}

/// Whether ranks find the range's offset at less cost than passing the members before it.
bool SkipsByRank(Objects& objects, std::string_view key, const SortedRange& range) {
  if (std::cmp_less(range.offset, Counts::kWorthIt.value())) return false;
  // Counting the set costs a scan, which only an offset of a similar size repays soon.
  constexpr std::int64_t kScanToOffsetMax = 16;
  const View::Object& object = objects.Find(key);
  return objects.StoredCount(Scores(object.identity)) != nullptr ||
         (objects.counts() != nullptr && range.offset >= object.count / kScanToOffsetMax);
}

/// The same members as a range of ranks, which may be empty.
SortedRange AsRanks(Objects& objects, std::string_view key, const ScoreRecords& records,
                    SortedRange range) {
  const std::int64_t within = objects.CountScores(key, records.from, records.to);
  const std::int64_t rest = within > range.offset ? within - range.offset : 0;
  range.by = SortedRange::By::kRank;
  range.limit = range.limit < 0 ? rest : std::min(range.limit, rest);
  if (rest == 0) return range;
  range.offset += range.reversed ? objects.CountScores(key, records.to, "")
                                 : objects.CountScores(key, "", records.from);
  return range;
}

}  // namespace

std::vector<Scored> View::Within(std::string_view key, const SortedRange& range) {
  Objects& all = *objects();
  if (range.by == SortedRange::By::kRank) {
    const std::int64_t behind = Find(key).count - range.offset - range.limit;
    auto found = all.ScoresAt(key, range.reversed ? behind : range.offset, range.limit);
    if (range.reversed) std::ranges::reverse(found);
    return found;
  }
  std::optional<ScoreRecords> records = RecordsWithin(all, key, range);
  if (records && SkipsByRank(all, key, range)) {
    const SortedRange ranks = AsRanks(all, key, *records, range);
    return ranks.limit == 0 ? std::vector<Scored>() : Within(key, ranks);
  }
  const auto side = range.reversed ? KvTransaction::From::kLast : KvTransaction::From::kFirst;
  std::vector<Scored> found;
  if (records) {
    found = all.Scores(key, std::move(records->from), std::move(records->to), Needed(range), side);
  } else {
    const std::size_t needed = Needed(range);
    VisitScores(all, key, {}, needed, side, [&](Scored& one) {
      if (range.IsAboveMin(one.member, one.score) && range.IsBelowMax(one.member, one.score)) {
        found.push_back(std::move(one));
      }
      return needed == 0 || found.size() < needed;
    });
  }
  found.erase(found.begin(), found.begin() + std::min(range.offset, std::ssize(found)));
  if (range.limit >= 0 && range.limit < std::ssize(found)) {
    found.resize(static_cast<std::size_t>(range.limit));
  }
  return found;
}

std::int64_t View::CountWithin(std::string_view key, const SortedRange& range) {
  std::optional<ScoreRecords> records = RecordsWithin(*objects(), key, range);
  if (!records) return std::ssize(Within(key, range));
  return objects()->CountScores(key, std::move(records->from), std::move(records->to));
}

}  // namespace coterie::redis::ordered
