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
#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "model/kv/command_codec.h"
#include "node/kind/key_commands.h"
#include "node/route/kv_reactor.h"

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

Task<Result<net::HttpResponse>> ScanStore(const node::KvClient* keyspace, RangeOperation scan) {
  node::KvItems found;
  if (scan.end.empty() || scan.key < scan.end) {
    node::KvScan part{.key = scan.key,
                      .range_end = RangeEnd(scan.end),
                      .reverse = scan.reverse,
                      .items_max = scan.limit == 0 ? node::kScanItemsMax : scan.limit,
                      .bytes_max = kScanBytesMax};
    COT_CO_ASSIGN(found, co_await keyspace->Scan(std::move(part)));
  }
  json::Array items;
  std::size_t count = 0;
  for (; count < found.size() && items.text().size() <= kScanBytesMax; ++count) {
    items.Add({{"key", found[count].first}, {"value", found[count].second}});
  }
  if (items.text().size() > kScanBytesMax) {
    co_return Fail(ErrorCode::kTooLarge,
                   fmt::format("The scan's result exceeds {} bytes. Use a limit below {}.",
                               kScanBytesMax, count));
  }
  co_return Committed(json::Array().Add(node::ScanResultOf(scan, items, count)));
}

std::vector<std::string> KeysReadBy(const std::vector<RangeOperation>& operations) {
  std::vector<std::string> keys;
  for (const RangeOperation& operation : operations) {
    if (operation.kind != Kind::kPut && operation.kind != Kind::kDelete)
      keys.push_back(operation.key);
  }
  return keys;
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

Task<Result<net::HttpResponse>> TransactOnStore(const node::KvClient* keyspace, Instant deadline,
                                                std::string name,
                                                std::vector<RangeOperation> operations) {
  const bool scans = std::ranges::count(operations, Kind::kScan, &RangeOperation::kind) > 0;
  if (scans && operations.size() > 1) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "A scan must be the only step, except in a keyspace partitioned by range.");
  }
  do {
    COT_CO_TRY(co_await keyspace->ReadBarrier({.deadline = deadline}));
    if (scans) co_return co_await ScanStore(keyspace, operations.front());
    COT_CO_ASSIGN(auto values, co_await keyspace->GetMany(KeysReadBy(operations)));
    OptimisticAttempt attempt{
        .peek = [&values](const std::string& key) { return std::move(values[key]); }};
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
    COT_CO_ASSIGN(const auto done,
                  co_await keyspace->Propose(std::move(command), {.deadline = deadline}));
    if (std::get<etcdserverpb::TxnResponse>(done).succeeded()) co_return attempt.Response();
  } while (keyspace->world().Now() < deadline);
  co_return Fail(ErrorCode::kContended);
}

Task<Result<net::HttpResponse>> RemoveFromStore(const node::KvClient* keyspace, Instant deadline,
                                                std::string body) {
  COT_CO_ASSIGN(const access::Range keys, KeysToRemove(body));
  COT_CO_TRY(co_await keyspace->ReadBarrier({.deadline = deadline}));
  node::KvScan first{.key = keys.begin,
                     .range_end = RangeEnd(keys.end),
                     .keys_only = true,
                     .items_max = kDeletedAtOnce + 1};
  COT_CO_ASSIGN(const node::KvItems found, co_await keyspace->Scan(std::move(first)));
  const bool more = found.size() > kDeletedAtOnce;
  etcdserverpb::DeleteRangeRequest part;
  part.set_key(keys.begin);
  part.set_range_end(more ? found.back().first : RangeEnd(keys.end));
  std::string command = kv::EncodeDeleteRange(part.SerializeAsString());
  COT_CO_ASSIGN(const auto done,
                co_await keyspace->Propose(std::move(command), {.deadline = deadline}));
  const std::int64_t removed = std::get<etcdserverpb::DeleteRangeResponse>(done).deleted();
  co_return JsonReply({{"removed", removed}, {"more", more}});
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
  node::KeyCommands* const commands = host.doors == nullptr ? nullptr : KeyCommandsOf(*host.doors);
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
  if (keyspace::HoldsTables(promise)) {
    co_return refused("holds tables, not keys and values. Use a CQL client, such as cqlsh");
  }
  if (keyspace::HoldsEvents(promise)) {
    co_return refused("holds events, not keys and values. Use `coterie events`");
  }
  const bool sharded = keyspace::IsShardedRedis(promise);
  const bool has_store = keyspace::TraitsOf(promise).model == keyspace::Model::kKv && !sharded;
  const std::string one_key = fmt::format(
      "is {}, which supports one get, put, delete or add at a time. Transactions, ordered scans "
      "and prefix deletion need a raft keyspace{}; Redis's SCAN lists the keys of this one",
      sharded ? "a sharded Redis database" : ToText(promise.replication),
      sharded ? " of one shard" : "");
  if (removes) {
    if (!has_store) co_return refused(one_key);
    auto remove = [deadline = host.deadline,
                   body = std::move(request.body)](const node::KvClient& here) {
      return RemoveFromStore(&here, deadline, body);
    };
    co_return co_await node::RunAtKvReplica<net::HttpResponse>(
        host.world, host.directory, promise.name, host.deadline, std::move(remove));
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
  if (!has_store) co_return co_await RunAsRedis(host, promise.name, std::move(operations.front()));
  auto transact = [deadline = host.deadline, name = promise.name,
                   steps = std::move(operations)](const node::KvClient& here) mutable {
    return TransactOnStore(&here, deadline, name, std::move(steps));
  };
  co_return co_await node::RunAtKvReplica<net::HttpResponse>(
      host.world, host.directory, promise.name, host.deadline, std::move(transact));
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
  return promise.partition != keyspace::Partition::kRange && !keyspace::IsByzantine(promise);
}

Task<net::HttpResponse> ServeKeys(KeysHost host, keyspace::Promise promise, bool removes,
                                  net::HttpRequest request) {
  auto done = co_await DispatchKeys(host, std::move(promise), removes, std::move(request));
  co_return done ? std::move(*done) : Refuse(done.error());
}

}  // namespace coterie::door::admin
