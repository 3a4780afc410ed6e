// All that is in a span is removed at once, shard by shard.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "resilience/backoff.h"
#include "service/txn/transactions.h"
#include "txn/range_removal.h"

namespace coterie::node {

namespace {
constexpr Duration kAnswerWithin = 1s;

/// Who has left an intent there and is gone is ended by whoever looks.
runtime::Task<Status> Look(RangeTransaction* transaction, std::string key) {
  COT_CO_TRY(co_await transaction->Get(std::move(key)));
  co_return Ok();
}
}  // namespace

runtime::Task<Status> Transactions::DeleteRange(std::string keyspace, std::string begin,
                                                std::string end, Instant deadline) {
  COT_ASSERT(!end.empty());
  txn::Span span;
  span.set_begin(std::move(begin));
  COT_CO_ASSIGN(const RoutesPtr first, RoutesOf(keyspace));
  resilience::Backoff backoff(resilience::kRoutingRetry);
  while (host_.world.Now() < deadline) {
    COT_CO_ASSIGN(const RoutesPtr routes, RoutesOf(keyspace));
    // It was dropped, and another one has its name.
    if (routes->first_shard() != first->first_shard())
      co_return Fail(ErrorCode::kNoKeyspace, keyspace);
    span.set_end(std::string(txn::FirstEnd(end, routes->EndOf(span.begin()))));
    txn::Request request;
    *request.mutable_write() = txn::RemovalOf(span);
    const Instant until = std::min(deadline, host_.world.Now() + kAnswerWithin);
    const auto reply = co_await Ask(&keyspace, first->first_shard(), routes->ShardOf(span.begin()),
                                    std::move(request), until);
    if (reply && reply->result() == txn::Reply::BLOCKED) {
      const auto look = [key = reply->keys(0)](RangeTransaction& transaction) {
        return Look(&transaction, key);
      };
      COT_CO_TRY(co_await Run(keyspace, look, deadline));
      continue;
    }
    if (!reply || reply->result() != txn::Reply::DONE) {
      co_await runtime::Sleep(host_.world.executor(), backoff.Next());
      continue;
    }
    if (span.end() == end) co_return Ok();
    span.set_begin(span.end());
  }
  co_return FailUnknown(ErrorCode::kTimedOut, "some of the keys may be removed");
}

}  // namespace coterie::node
