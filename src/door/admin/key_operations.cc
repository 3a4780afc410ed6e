// The steps of `coterie kv` on keyspaces that have no range transactions.
#include "door/admin/key_operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "door/admin/query.h"
#include "door/admin/removals.h"
#include "door/admin/reply.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"
#include "model/kv/command_codec.h"
#include "model/kv/range_reader.h"
#include "model/kv/store.h"
#include "node/kind/key_commands.h"
#include "node/kind/kv_keyspace.h"

namespace coterie::door::admin {
namespace {

using node::RangeOperation;
using Kind = RangeOperation::Kind;
using runtime::Task;

constexpr std::size_t kScanBytesMax = 32u << 20;
constexpr std::size_t kDeletedAtOnce = 2000;

net::HttpResponse Committed(const json::Array& results) {
  return JsonReply({{"committed", true}, {"results", results}});
}

/// The store reads "" as "this key only", and a zero byte as "no end".
std::string RangeEnd(const std::string& end) { return end.empty() ? std::string(1, '\0') : end; }

Result<net::HttpResponse> ScanStore(const kv::Store& store, const RangeOperation& scan) {
  const std::size_t limit = scan.limit == 0 ? node::kScanItemsMax : scan.limit;
  json::Array items;
  std::size_t count = 0;
  const kv::Store::Visit add = [&](std::string_view key, std::string_view value, kv::Revision) {
    items.Add({{"key", key}, {"value", value}});
    return ++count < limit && items.text().size() <= kScanBytesMax;
  };
  const std::string end = RangeEnd(scan.end);
  if (scan.end.empty() || scan.key < scan.end) {
    COT_TRY(scan.reverse ? kv::RangeReader::VisitBackwards(store, scan.key, end, add)
                         : store.VisitRange(scan.key, end, add));
  }
  if (items.text().size() > kScanBytesMax) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("The scan's result exceeds {} bytes. Use a limit below {}.",
                            kScanBytesMax, count));
  }
  return Committed(json::Array().Add({{"items", items}}));
}

Result<std::optional<std::string>> ValueIn(const kv::Store& store, const std::string& key) {
  std::optional<std::string> found;
  COT_TRY(store.VisitRange(key, "", [&](std::string_view, std::string_view value, kv::Revision) {
    found = value;
    return false;
  }));
  return found;
}

/// It compares values, not revisions: a new primary may reuse the revisions of lost writes.
etcdserverpb::TxnRequest TxnOf(const OptimisticAttempt& attempt) {
  etcdserverpb::TxnRequest txn;
  for (const auto& [key, value] : attempt.read) {
    etcdserverpb::Compare& compare = *txn.add_compare();
    compare.set_key(key);
    compare.set_result(etcdserverpb::Compare::EQUAL);
    compare.set_target(value ? etcdserverpb::Compare::VALUE : etcdserverpb::Compare::VERSION);
    if (value) {
      compare.set_value(*value);
    } else {
      compare.set_version(0);
    }
  }
  for (const auto& [key, value] : attempt.written) {
    if (value) {
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(key);
      put.set_value(*value);
    } else {
      txn.add_success()->mutable_request_delete_range()->set_key(key);
    }
  }
  return txn;
}

/// This node's replica, once it has every acknowledged write. It may close at any suspension.
Task<Result<node::KvKeyspace*>> CurrentReplica(KeysHost host, std::string name) {
  node::KvKeyspace* here = host.directory->kv(name);
  if (here == nullptr) co_return Fail(ErrorCode::kNotReplica, name);
  COT_CO_TRY(co_await here->replica().ReadBarrier(host.deadline));
  if (host.directory->kv(name) != here) co_return Fail(ErrorCode::kNotReplica, name);
  co_return here;
}

template <class Response>
Task<Result<Response>> ProposeTo(node::KvKeyspace* here, std::string command, Instant deadline) {
  COT_CO_ASSIGN(const auto answer, co_await here->replica().Propose(std::move(command), deadline));
  auto& response = static_cast<kv::Answer&>(*answer).response;
  if (!response) co_return std::unexpected(std::move(response.error()));
  co_return std::get<Response>(std::move(*response));
}

Task<Result<net::HttpResponse>> TransactOnStore(KeysHost host, std::string name,
                                                std::vector<RangeOperation> operations) {
  const bool scans = std::ranges::count(operations, Kind::kScan, &RangeOperation::kind) > 0;
  if (scans && operations.size() > 1) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "A scan must be the only step, except in a keyspace partitioned by range.");
  }
  do {
    COT_CO_ASSIGN(node::KvKeyspace* const here, co_await CurrentReplica(host, name));
    if (scans) co_return ScanStore(here->store(), operations.front());
    OptimisticAttempt attempt{
        .peek = [here](const std::string& key) { return ValueIn(here->store(), key); }};
    for (const RangeOperation& operation : operations) COT_CO_TRY(attempt.Do(operation));
    // All reads saw one state, so only writes need validation.
    if (attempt.written.empty() || !attempt.unexpected.empty()) co_return attempt.Response();
    const std::size_t keys_max = kv::StoreOptions().txn_operations_max;
    if (std::max(attempt.read.size(), attempt.written.size()) > keys_max) {
      co_return Fail(
          ErrorCode::kTooManyOperations,
          fmt::format("A transaction in '{}' may read {} keys and write as many.", name, keys_max));
    }
    std::string command = kv::EncodeTxn(TxnOf(attempt).SerializeAsString());
    COT_CO_ASSIGN(const auto done, co_await ProposeTo<etcdserverpb::TxnResponse>(
                                       here, std::move(command), host.deadline));
    if (done.succeeded()) co_return attempt.Response();
  } while (host.world->Now() < host.deadline);
  co_return Fail(ErrorCode::kContended);
}

Task<Result<net::HttpResponse>> RemoveFromStore(KeysHost host, std::string name, std::string body) {
  COT_CO_ASSIGN(const access::Range keys, KeysToRemove(body));
  COT_CO_ASSIGN(node::KvKeyspace* const here, co_await CurrentReplica(host, name));
  etcdserverpb::DeleteRangeRequest part;
  part.set_key(keys.begin);
  part.set_range_end(RangeEnd(keys.end));
  std::size_t seen = 0;
  const kv::Store::Visit count = [&](std::string_view key, std::string_view, kv::Revision) {
    if (++seen > kDeletedAtOnce) part.set_range_end(std::string(key));
    return seen <= kDeletedAtOnce;
  };
  COT_CO_TRY(here->store().VisitRange(keys.begin, RangeEnd(keys.end), count));
  std::string command = kv::EncodeDeleteRange(part.SerializeAsString());
  COT_CO_ASSIGN(const auto done, co_await ProposeTo<etcdserverpb::DeleteRangeResponse>(
                                     here, std::move(command), host.deadline));
  co_return JsonReply({{"removed", done.deleted()}, {"more", seen > kDeletedAtOnce}});
}

/// The Redis command that does what the step does; empty if there is none.
std::vector<std::string> RedisCommandOf(const RangeOperation& step) {
  if (step.kind == Kind::kGet) return {"GET", step.key};
  if (step.kind == Kind::kPut) return {"SET", step.key, step.value.value_or("")};
  if (step.kind == Kind::kDelete) return {"DEL", step.key};
  if (step.kind == Kind::kAdd) return {"INCRBY", step.key, std::to_string(step.amount)};
  return {};
}

/// The Redis front end defines how these keyspaces store a string, and routes it to its shard.
Task<Result<net::HttpResponse>> RunAsRedis(KeysHost host, std::string name, RangeOperation step) {
  node::KeyCommands* commands = nullptr;
  for (std::size_t i = 0; host.doors != nullptr && i < host.doors->size() && !commands; ++i) {
    commands = dynamic_cast<node::KeyCommands*>((*host.doors)[i].get());
  }
  if (commands == nullptr) {
    co_return Fail(ErrorCode::kUnimplemented,
                   fmt::format("Keys of '{}' are served only by nodes that have a Redis listener "
                               "(redis_listen), and this node has none.",
                               name));
  }
  node::KeyCommands::Asked asked{.keyspace = std::move(name), .words = RedisCommandOf(step)};
  COT_CO_ASSIGN(const auto value, co_await commands->RunIn(nullptr, std::move(asked)));
  const bool returns = step.kind == Kind::kGet || step.kind == Kind::kAdd;
  co_return Committed(json::Array().Add(returns ? json::Object{{"value", value}} : json::Object()));
}

Task<Result<net::HttpResponse>> DispatchKeys(KeysHost host, keyspace::Promise promise, bool removes,
                                             net::HttpRequest request) {
  const auto refused = [&promise](std::string_view why) {
    return Fail(ErrorCode::kUnimplemented, fmt::format("Keyspace '{}' {}.", promise.name, why));
  };
  if (keyspace::HoldsStreams(promise)) {
    co_return refused("holds streams, not keys and values. Use `coterie stream`");
  }
  if (keyspace::HoldsEvents(promise)) {
    co_return refused("holds events, not keys and values. Use `coterie events`");
  }
  const bool has_store = keyspace::TraitsOf(promise).model == keyspace::Model::kKv;
  const std::string one_key = fmt::format(
      "is {}, which supports one get, put, delete or add at a time. Transactions, ordered scans "
      "and prefix deletion need a raft keyspace; Redis's SCAN lists the keys of this one",
      ToText(promise.replication));
  if (removes) {
    if (!has_store) co_return refused(one_key);
    auto removed = co_await RemoveFromStore(host, promise.name, std::move(request.body));
    co_return removed;
  }
  COT_CO_ASSIGN(std::vector<RangeOperation> operations, node::ParseOperations(request.body));
  COT_CO_ASSIGN(const std::uint64_t at_ms, node::ParseAtMs(request.body));
  if (at_ms != 0 || !Parameter(request.query, "id").value_or("").empty()) {
    co_return refused(
        "is not partitioned by range, which historical reads and transaction ids need");
  }
  if (!has_store && (operations.size() != 1 || RedisCommandOf(operations.front()).empty())) {
    co_return refused(one_key);
  }
  auto run = has_store ? TransactOnStore(host, promise.name, std::move(operations))
                       : RunAsRedis(host, promise.name, std::move(operations.front()));
  auto done = co_await std::move(run);
  co_return done;
}

}  // namespace

Result<std::optional<std::string>> OptimisticAttempt::Find(const std::string& key) {
  const auto own = written.find(key);
  if (own != written.end()) return own->second;
  const auto known = read.find(key);
  if (known != read.end()) return known->second;
  COT_ASSIGN(auto held, peek(key));
  return read[key] = std::move(held);
}

Status OptimisticAttempt::Do(const RangeOperation& operation) {
  const std::string& key = operation.key;
  json::Object result;
  if (operation.kind == Kind::kPut || operation.kind == Kind::kDelete) {
    written[key] = operation.kind == Kind::kPut ? operation.value : std::nullopt;
  } else {
    COT_ASSIGN(std::optional<std::string> value, Find(key));
    if (operation.kind == Kind::kExpect && value != operation.value) unexpected = key;
    if (operation.kind == Kind::kAdd) {
      COT_ASSIGN(value, node::SumOf(value, operation.amount));
      written[key] = value;
    }
    result.Add("value", value);
  }
  results.Add(result);
  return Ok();
}

net::HttpResponse OptimisticAttempt::Response() const {
  if (unexpected.empty()) return Committed(results);
  return JsonReply({{"committed", false}, {"unexpected", unexpected}});
}

bool IsServedByKeyOperations(const keyspace::Promise& promise) {
  return promise.partition != keyspace::Partition::kRange && promise.replication != keyspace::kPbft;
}

Task<net::HttpResponse> ServeKeys(KeysHost host, keyspace::Promise promise, bool removes,
                                  net::HttpRequest request) {
  auto done = co_await DispatchKeys(host, std::move(promise), removes, std::move(request));
  co_return done ? std::move(*done) : Refuse(done.error());
}

}  // namespace coterie::door::admin
