#include "model/redis/types/sorted_range.h"

namespace coterie::redis {

bool SortedRange::IsAboveMin(std::string_view member, double score) const {
  if (by == By::kRank) return true;
  if (by == By::kScore)
    return min_score.exclusive ? score > min_score.score : score >= min_score.score;
  if (min_bytes.kind != BytesLimit::Kind::kValue)
    return min_bytes.kind == BytesLimit::Kind::kLowest;
  return min_bytes.exclusive ? member > min_bytes.bytes : member >= min_bytes.bytes;
}

bool SortedRange::IsBelowMax(std::string_view member, double score) const {
  if (by == By::kRank) return true;
  if (by == By::kScore)
    return max_score.exclusive ? score < max_score.score : score <= max_score.score;
  if (max_bytes.kind != BytesLimit::Kind::kValue)
    return max_bytes.kind == BytesLimit::Kind::kHighest;
  return max_bytes.exclusive ? member < max_bytes.bytes : member <= max_bytes.bytes;
}

}  // namespace coterie::redis
