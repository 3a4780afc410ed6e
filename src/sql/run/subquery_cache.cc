#include "sql/run/subquery_cache.h"

#include "base/knob.h"
#include "sql/mutants.h"
#include "sql/run/execution.h"
#include "sql/run/spill/spill_file.h"

namespace coterie::sql {
namespace {

constexpr Knob kSubqueryCacheBytes("sql.subquery_cache_bytes", 4U << 20, 1024);
/// A subquery is judged only after so many misses.
constexpr Knob kSubqueryMissesMin("sql.subquery_misses", 1000, 4);
constexpr std::size_t kSubqueryMissesPerHitMax = 20;
constexpr std::size_t kCachedCaptureBytesMax = 4096;
constexpr std::size_t kCachedAnswerOverheadBytes = 104;

}  // namespace

bool SubqueryCache::EncodeCaptures(const Expr& subquery, const Frame& frame) {
  key_.clear();
  for (const Place place : subquery.captures) {
    const Frame* at = &frame;
    for (int depth = place.depth; depth > 0; --depth) at = at->outer;
    const Datum& value = (*at->row)[static_cast<std::size_t>(place.slot)];
    if (key_.size() + BytesOf(value) > kCachedCaptureBytesMax) return false;
    AppendSpilled(value, key_);
  }
  return true;
}

const Datum* SubqueryCache::Find(const Expr& subquery, const Frame& frame) {
  const auto known = subqueries_.find(&subquery);
  if (known == subqueries_.end()) return nullptr;
  Answers& answers = known->second;
  if (answers.by_captures.empty() || !EncodeCaptures(subquery, frame)) return nullptr;
  const auto found = answers.by_captures.find(key_);
  if (found == answers.by_captures.end()) return nullptr;
  ++answers.hits;
  return &found->second;
}

void SubqueryCache::Add(const Expr& subquery, const Frame& frame, const Datum& answer) {
  Answers& answers = subqueries_[&subquery];
  if (answers.disabled || !EncodeCaptures(subquery, frame)) return;
  ++answers.misses;
  const std::size_t bytes = kCachedAnswerOverheadBytes + key_.size() + BytesOf(answer);
  if (bytes > kSubqueryCacheBytes.value() / 4) return;
  if (bytes_ + bytes > kSubqueryCacheBytes.value()) Clear();
  if (!answers.disabled && answers.by_captures.try_emplace(key_, answer).second) bytes_ += bytes;
}

void SubqueryCache::Invalidate() {
  if (COT_SQL_MUTANT(kStaleSubqueries)) return;
  ++epoch_;
  if (bytes_ > 0) Clear();
}

void SubqueryCache::Clear() {
  bytes_ = 0;
  for (auto& [subquery, answers] : subqueries_) {
    // clear() would keep the buckets, and go through all of them each time.
    answers.by_captures = decltype(answers.by_captures)();
    if (answers.misses < kSubqueryMissesMin.value()) continue;
    answers.disabled = answers.hits * kSubqueryMissesPerHitMax < answers.misses;
    answers.hits = answers.misses = 0;
  }
}

}  // namespace coterie::sql
