#pragma once

// The steps of reads that take several requests, which indexes and views share.

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "model/tables/requests.h"
#include "runtime/at_once.h"

namespace coterie::cql {

/// Ends `reply` with its first incomplete partition, if it has one. The scan then continues from
/// `reply.next`, with the result as its ReadRequest::resume.
inline std::optional<std::string> EndAtIncompletePartition(tables::ReadReply& reply) {
  const auto incomplete = std::ranges::find_if(
      reply.partitions, [](const tables::Partition& each) { return each.resume.has_value(); });
  if (incomplete == reply.partitions.end()) return std::nullopt;
  reply.partitions.erase(incomplete + 1, reply.partitions.end());
  reply.next = reply.partitions.back().id;
  return reply.partitions.back().resume;
}

template <class T>
runtime::Task<void> StoreReadResult(runtime::Task<Result<T>> read, Result<T>* result) {
  *result = co_await std::move(read);
}

/// Runs `(*read)(done)`, `(*read)(done + 1)` and so on in parallel, at most `count_max` of them.
/// Batches begin with one read and double, so that the caller can stop early if results are large.
template <class T, class Read>
runtime::Task<std::vector<Result<T>>> ReadNextBatch(runtime::Executor* executor, std::size_t done,
                                                    std::size_t count_max, const Read* read) {
  constexpr std::size_t kParallelReadsMax = 16;
  std::vector<Result<T>> results(std::min({count_max, done + 1, kParallelReadsMax}));
  const auto store = [&](std::size_t i) {
    return StoreReadResult<T>((*read)(done + i), &results[i]);
  };
  co_await runtime::ForEachAtOnce(executor, results.size(), results.size(), &store);
  co_return results;
}

}  // namespace coterie::cql
