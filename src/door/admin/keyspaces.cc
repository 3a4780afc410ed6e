#include <fmt/format.h>

#include <algorithm>
#include "clock/wall_interval.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/key_operations.h"
#include "door/admin/pending_effects.h"
#include "door/admin/proven.h"
#include "door/admin/reply_memory.h"
#include "keyspace/pbft.h"
#include "keyspace/traits.h"
#include "node/control/apply_alter.h"
#include "node/control/operator_control.h"
#include "node/kind/cells.h"
#include "node/kind/proven.h"
#include "node/route/conflicts.h"
#include "service/commit/commits.h"
#include "service/commit/operations.h"

namespace coterie::door::admin {

using placement::ClusterMapPtr;
using placement::Keyspace;

namespace {

/// The keyspace in the path, whose replicas merge. Errors: kNoKeyspace, kUnimplemented.
Result<const Keyspace*> MergingKeyspace(const Call& call, const placement::ClusterMap& map) {
  const std::string& name = call.name();
  const Keyspace* const keyspace = map.Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  const keyspace::Traits& traits = keyspace::TraitsOf(keyspace->promise);
  if (traits.model != keyspace::Model::kCells) {
    return Fail(
        ErrorCode::kUnimplemented,
        fmt::format("Keyspace '{}' is {}: digests and conflicts are of those whose replicas "
                    "merge.",
                    name, traits.name));
  }
  if (call.parts.directory->cells() == nullptr) {
    return Fail(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  return keyspace;
}

/// A transaction that has a name is done once: `before` is what has become of it then.
struct Named {
  std::string id;  // "": it has none
  std::uint64_t now_ms = 0;
  std::optional<commit::Record> before{};
};

runtime::Task<Status> RunNamed(node::RangeTransaction* transaction, Named* named,
                               const std::vector<node::RangeOperation>* operations,
                               node::RangeResults* results) {
  if (!named->id.empty()) {
    COT_CO_ASSIGN(named->before, co_await node::NoteCommit(*transaction, named->id, named->now_ms));
    if (named->before) co_return Ok();
  }
  Status done = co_await node::RunOperations(transaction, operations, results);
  co_return done;
}

net::HttpResponse DoneBefore(const commit::Record& record) {
  if (record.participants_size() > 0) return Refuse(ErrorCode::kTransactionExists, record.id());
  const bool committed = node::DecisionOf(record) == atomic_commit::Decision::kCommit;
  return JsonReply({{"committed", committed}, {"before", true}, {"results", json::Array()}});
}

AsyncResponse TransactOnRanges(Call* call, std::vector<node::RangeOperation> operations) {
  node::Ranges& ranges = *call->parts.directory->ranges();
  Named named{.id = std::string(call->Query("id").value_or("")),
              .now_ms = clock::MiddleMs(call->node.world().DateNow())};
  if (!named.id.empty()) COT_CO_TRY(node::CheckTransactionId(named.id));
  COT_CO_ASSIGN(const std::uint64_t at_ms, node::ParseAtMs(call->request.body));
  const net::RequestMemory* const memory = call->request.memory;
  node::RangeResults results{.memory = net::ReserveIn(memory)};
  if (at_ms != 0) {
    const auto as_of = clock::MakeHybridTime(at_ms, UINT16_MAX);
    COT_CO_ASSIGN(const auto past, ranges.Begin(call->name(), {.as_of = as_of}, call->deadline));
    if (memory != nullptr) past->ChargeTo(memory->account);
    COT_CO_TRY(co_await node::RunOperations(past.get(), &operations, &results));
    co_return JsonReply({{"committed", true}, {"time_ms", at_ms}, {"results", results.list}});
  }
  const auto run = [&operations, &results, &named, memory](node::RangeTransaction& transaction) {
    if (memory != nullptr) transaction.ChargeTo(memory->account);
    return RunNamed(&transaction, &named, &operations, &results);
  };
  const auto at = co_await ranges.Run(call->name(), run, call->deadline);
  if (!at && !results.unexpected.empty() && at.error().code == ErrorCode::kCancelled) {
    co_return JsonReply({{"committed", false}, {"unexpected", results.unexpected}});
  }
  if (!at) co_return Refuse(at.error());
  if (named.before) co_return DoneBefore(*named.before);
  co_return JsonReply(
      {{"committed", true}, {"time_ms", clock::PhysicalMs(*at)}, {"results", results.list}});
}

AsyncResponse RunKeyTransaction(Call* call) {
  const node::Directory& directory = *call->parts.directory;
  const ClusterMapPtr map = call->parts.control->map();
  const Keyspace* const keyspace = map->Find(call->name());
  if (keyspace != nullptr && IsServedByKeyOperations(keyspace->promise)) {
    const KeysHost host{&call->node.world(), &directory, call->parts.doors, call->deadline};
    co_return co_await ServeKeys(host, keyspace->promise, /*removes=*/false, call->request);
  }
  COT_CO_TRY(call->ranges());
  COT_CO_ASSIGN(auto operations, node::ParseOperations(call->request.body));
  if (keyspace != nullptr && keyspace::IsByzantine(keyspace->promise)) {
    co_return co_await TransactAtReplica(call, std::move(operations));
  }
  if (!call->BypassesPolicies(call->name())) COT_CO_TRY(node::KeepOffSqlKeys(operations));
  co_return co_await TransactOnRanges(call, std::move(operations));
}

bool OnlyReads(const std::string& request) {
  using enum node::RangeOperation::Kind;
  const auto operations = node::ParseOperations(request);
  return operations && std::ranges::all_of(*operations, [](const node::RangeOperation& one) {
           return one.kind == kGet || one.kind == kScan || one.kind == kExpect;
         });
}

}  // namespace

AsyncResponse ListKeyspaces(Call* call) {
  const ClusterMapPtr map = call->parts.control->map();
  json::Array keyspaces;
  for (const auto& [name, keyspace] : map->keyspaces)
    keyspaces.Add(KeyspaceJson(*map, keyspace, call->BordersOf(name)));
  co_return JsonReply({{"version", map->version}, {"keyspaces", keyspaces}});
}

AsyncResponse DropKeyspace(Call* call) {
  node::Control& control = *call->parts.control;
  COT_CO_TRY(
      co_await AwaitEffectsBeforeDrop(call, call->name(), call->Now() + kDropDeliveryTimeout));
  if (call->Query("keep_grants") == "1") {
    node::SettingName drop{call->name(), node::kDropKeepingGrantsSetting};
    COT_CO_TRY(co_await call->node.operators().Set(std::move(drop), "yes", call->deadline));
  } else {
    COT_CO_TRY(co_await control.DropKeyspace(call->name(), call->deadline));
  }
  co_return JsonReply({{"dropped", call->name()}});
}

AsyncResponse GetDigest(Call* call) {
  const ClusterMapPtr map = call->parts.control->map();  // keeps the keyspace alive
  COT_CO_ASSIGN(const Keyspace* const keyspace, MergingKeyspace(*call, *map));
  COT_CO_ASSIGN(const auto digests,
                co_await call->parts.directory->cells()->Digests(*keyspace, call->deadline));
  co_return JsonReply(DigestJson(*map, *keyspace, digests));
}

AsyncResponse GetConflicts(Call* call) {
  const ClusterMapPtr map = call->parts.control->map();
  COT_CO_ASSIGN(const Keyspace* const keyspace, MergingKeyspace(*call, *map));
  COT_CO_ASSIGN(const auto conflicts,
                co_await node::CollectConflicts(call->parts.directory, *keyspace, call->deadline));
  co_return JsonReply(ConflictsJson(call->node.config().name, *keyspace, conflicts));
}

AsyncResponse GetLostWrites(Call* call) {
  auto lost = co_await call->parts.directory->Lost(call->name());
  if (!lost && lost.error().code == ErrorCode::kUnimplemented) {
    lost.error().message =
        fmt::format("Keyspace '{}' has no primary: nothing that it acknowledged is lost with one.",
                    call->name());
  }
  if (!lost) co_return Refuse(lost.error());
  co_return JsonReply(LostJson(call->node.config().name, call->name(), *lost));
}

AsyncResponse TransactKeys(Call* call) {
  COT_CO_ASSIGN(net::HttpResponse response, co_await RunKeyTransaction(call));
  if (response.body.size() > runtime::kSmallAccountBytes && OnlyReads(call->request.body)) {
    COT_CO_TRY(CheckReplyFits(call->request, response.body.size()));
  }
  co_return response;
}

}  // namespace coterie::door::admin
