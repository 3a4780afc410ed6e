// A transaction that only reads one key needs no coordinator: nothing is left to check at its end.

#include <utility>

#include "service/txn/transactions.h"

namespace coterie::node {

namespace {
// A leader that is cut off never responds.
constexpr Duration kSingleReadTimeout = 1s;
}  // namespace

runtime::Task<Result<Ranges::SingleRead>> Transactions::ReadSingle(const std::string* keyspace,
                                                                   std::string key) {
  // A strict transaction chooses its own timestamp, and waits until that has passed.
  if (host_.is_strict && host_.is_strict(*keyspace)) co_return Fail(ErrorCode::kUnimplemented);
  COT_CO_ASSIGN(const RoutesPtr routes, RoutesOf(*keyspace));
  const ShardId shard = routes->ShardOf(key);
  txn::Request request;
  txn::Read& read = *request.mutable_read();
  read.mutable_id()->set_began(clock_.last().value);
  read.mutable_id()->set_number(NewNumber());
  read.mutable_span()->set_end(key + '\0');
  read.mutable_span()->set_begin(std::move(key));
  read.set_limit(1);
  auto reply =
      co_await AskLeader(shard, std::move(request), host_.world.Now() + kSingleReadTimeout);
  if (!reply) co_return std::unexpected(std::move(reply.error()));
  // An empty page that continues proves nothing.
  if (reply->result() != txn::Reply::DONE || (reply->items().empty() && !reply->next().empty()))
    co_return Fail(ErrorCode::kContended);
  SingleRead out{.at = clock::HybridTime(reply->at())};
  if (!reply->items().empty()) out.value = std::move(*reply->mutable_items(0)->mutable_value());
  co_return out;
}

}  // namespace coterie::node
