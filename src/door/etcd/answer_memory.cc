#include "door/etcd/answer_memory.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "model/kv/answer_budget.h"

namespace coterie::door::etcd {
namespace {

// The usual transactions return this many keys at most, and are not worth a second read.
constexpr std::int64_t kUnmeasuredPairsMax = 4;

/// Adds the ranges whose keys and values either branch returns.
void AddReturnedRanges(const etcdserverpb::TxnRequest& request,
                       std::vector<etcdserverpb::RangeRequest>& ranges) {
  for (const auto* const branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) AddReturnedRanges(op.request_txn(), ranges);
      if (op.has_request_range() && !op.request_range().count_only()) {
        etcdserverpb::RangeRequest& range = ranges.emplace_back(op.request_range());
        range.clear_sort_order();
        range.clear_sort_target();
      }
      if (op.request_put().prev_kv()) ranges.emplace_back().set_key(op.request_put().key());
      if (!op.request_delete_range().prev_kv()) continue;
      ranges.emplace_back().set_key(op.request_delete_range().key());
      ranges.back().set_range_end(op.request_delete_range().range_end());
    }
  }
}

/// A range without a small limit counts as more than kUnmeasuredPairsMax.
std::int64_t PairsReturnedAtMost(const etcdserverpb::TxnRequest& request) {
  const auto pairs_in = [](const std::string& range_end, std::int64_t limit) -> std::int64_t {
    if (range_end.empty()) return 1;
    return limit > 0 && limit <= kUnmeasuredPairsMax ? limit : kUnmeasuredPairsMax + 1;
  };
  std::int64_t most = 0;
  for (const auto* const branch : {&request.success(), &request.failure()}) {
    std::int64_t pairs = 0;
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_txn()) pairs += PairsReturnedAtMost(op.request_txn());
      if (op.has_request_range() && !op.request_range().count_only()) {
        pairs += pairs_in(op.request_range().range_end(), op.request_range().limit());
      }
      if (op.request_put().prev_kv()) ++pairs;
      if (op.request_delete_range().prev_kv()) {
        pairs += pairs_in(op.request_delete_range().range_end(), 0);
      }
    }
    most = std::max(most, pairs);
  }
  return most;
}

/// At most `bytes_max`. 0 if it cannot be read: the request itself then fails, and says why.
runtime::Task<std::size_t> MeasureAnswer(Shared* shared, etcdserverpb::RangeRequest range,
                                         std::size_t bytes_max, Instant deadline) {
  const auto reader = co_await shared->keyspace.OpenRange(
      std::move(range), {.held_bytes_max = 0, .answer_bytes_max = bytes_max});
  if (!reader) co_return 0;
  for (bool first = true; shared->keyspace.world().Now() < deadline; first = false) {
    const Result<bool> measured = co_await (*reader)->Measure();
    if (!measured) co_return measured.error().code == ErrorCode::kTooLarge ? bytes_max : 0;
    if (*measured) co_return std::min((*reader)->bytes(), bytes_max);
    if (!first) co_await shared->turns.Next();
  }
  co_return 0;
}

}  // namespace

bool MayReturnMuch(const etcdserverpb::TxnRequest& request) {
  return PairsReturnedAtMost(request) > kUnmeasuredPairsMax;
}

runtime::Task<std::optional<net::GrpcStatus>> ReserveAnswer(Shared* shared,
                                                            const etcdserverpb::TxnRequest* request,
                                                            runtime::Reservation* memory,
                                                            Instant deadline) {
  std::vector<etcdserverpb::RangeRequest> ranges;
  AddReturnedRanges(*request, ranges);
  std::size_t bytes = 0;
  for (etcdserverpb::RangeRequest& range : ranges) {
    if (bytes == kv::AnswerBudget::kBytesMax) break;
    bytes += co_await MeasureAnswer(shared, std::move(range), kv::AnswerBudget::kBytesMax - bytes,
                                    deadline);
  }
  if (shared->keyspace.world().Now() >= deadline) co_return StatusOf(EtcdError::kTooManyRequests);
  const Status reserved = co_await memory->Grow(kAnswerCopies * bytes, deadline);
  if (!reserved) co_return StatusOf(reserved.error());
  co_return std::nullopt;
}

runtime::Task<Status> AwaitAnswerMemory(runtime::Reservation* memory, std::size_t bytes,
                                        Instant deadline) {
  memory->Resize(0);
  return memory->Grow(bytes, deadline);
}

}  // namespace coterie::door::etcd
