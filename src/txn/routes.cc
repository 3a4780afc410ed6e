#include "txn/routes.h"

#include <iterator>

#include "base/assert.h"

namespace coterie::txn {

Routes::Routes(const std::vector<Part>& parts) {
  for (const Part& part : parts) {
    shards.push_back({.id = part.shard, .epoch = {}, .replicas = {}, .begin = part.begin});
  }
}

ShardId Routes::ShardOf(std::string_view key) const {
  const auto next = shards.UpperBound(key);
  COT_ASSERT(next != shards.begin());
  return std::prev(next)->id;
}

std::string Routes::EndOf(std::string_view key) const {
  const auto next = shards.UpperBound(key);
  return next == shards.end() ? std::string() : next->begin;
}

const std::string& Routes::BeginBefore(std::string_view end) const {
  const auto next = end.empty() ? shards.end() : shards.UpperBound(end);
  COT_ASSERT(next != shards.begin());
  const auto last = std::prev(next);
  return !end.empty() && last->begin == end ? std::prev(last)->begin : last->begin;
}

Span Routes::SpanOf(ShardId shard) const {
  const auto here = shards.Locate(shard);
  COT_ASSERT(here != shards.end());
  Span span;
  span.set_begin(here->begin);
  if (std::next(here) != shards.end()) span.set_end(std::next(here)->begin);
  return span;
}

}  // namespace coterie::txn
