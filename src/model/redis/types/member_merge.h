#pragma once

// Unions, intersections and differences of sets and sorted sets. They merge their sources in the
// order of the members' bytes, so they hold only one page of each source that has pages.

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>

#include "model/redis/types/key_view.h"

namespace coterie::redis::types {

struct MergeSource {
  std::string_view key;
  ObjectType type = ObjectType::kSet;
  std::int64_t size = 0;
  // Only for the caller:
  std::size_t position = 0;
  double weight = 1;
};
using MergeSources = std::span<const MergeSource>;

/// A member's score in one source.
struct Occurrence {
  const MergeSource* source = nullptr;
  double score = 0;
};
/// Takes each member of the result once, with its occurrences in the order of the sources.
using MergeVisitor = std::function<void(std::string_view member, std::span<const Occurrence>)>;

// All require at least one source.
void VisitUnion(KeyView& keys, MergeSources sources, const MergeVisitor& visit);
/// Stops after `limit` members (0: never). The smallest source should be the first.
void VisitIntersection(KeyView& keys, MergeSources sources, std::int64_t limit,
                       const MergeVisitor& visit);
/// The members of the first source that no other has.
void VisitDifference(KeyView& keys, MergeSources sources, const MergeVisitor& visit);

}  // namespace coterie::redis::types
