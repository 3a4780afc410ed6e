#include "door/admin/proven.h"

#include <fmt/format.h>

#include "door/admin/call.h"
#include "keyspace/pbft.h"
#include "node/kind/proven.h"
#include "node/route/shard_client.h"
#include "security/base64.h"

namespace coterie::door::admin {
namespace {

/// Runs `work` on the reactor of this node's replica. It owns what it needs, is given the
/// ProvenRegisters, and returns a Task<Result<T>>.
template <class T, class Work>
runtime::Task<Result<T>> RunAtProvenReplica(const Call* call, Work work) {
  constexpr Duration kSlack = 500ms;  // lets the work's own error arrive
  const node::Directory& directory = *call->parts.directory;
  const node::View view = directory.Find(call->name());
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, call->name());
  if (!keyspace::IsByzantine(view.keyspace->promise)) {
    co_return Fail(
        ErrorCode::kUnimplemented,
        fmt::format("Keyspace '{}' is not pbft: its answers have no proofs.", call->name()));
  }
  auto run = [name = call->name(), work = std::move(work)](const node::Directory& at) mutable {
    node::ProvenRegisters* const registers = node::ProvenOf(at.registers(name));
    if (registers == nullptr) return runtime::Ready<T>(Fail(ErrorCode::kNotReplica, name));
    return work(registers);
  };
  const std::size_t owner = directory.ReactorOf(view.keyspace->shards.front().id);
  if (owner == 0) co_return co_await run(directory);
  auto run_there = [run = std::move(run)](const node::Reactor& there) mutable {
    return run(there.shards->directory());
  };
  co_return co_await directory.locator()->Ask<T>(owner, call->deadline + kSlack,
                                                 std::move(run_there));
}

AsyncResponse AsResult(runtime::Task<net::HttpResponse> response) {
  co_return co_await std::move(response);
}

}  // namespace

AsyncResponse TransactAtReplica(Call* call, std::vector<node::RangeOperation> operations) {
  return RunAtProvenReplica<net::HttpResponse>(
      call, [steps = std::move(operations),
             deadline = call->deadline](node::ProvenRegisters* registers) mutable {
        return AsResult(TransactProven(registers, std::move(steps), deadline));
      });
}

Status Misbehave(const node::Directory& directory, std::string_view behaviour) {
  Status done = Fail(ErrorCode::kNotReplica, "this node has no replica of a pbft keyspace");
  const placement::ClusterMapPtr map = directory.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::IsByzantine(keyspace.promise) || directory.registers(name) == nullptr) continue;
    COT_TRY(node::ParseMisbehaviour(behaviour));
    const auto apply = [of = name, how = std::string(behaviour)](const node::Directory& at) {
      if (auto* const registers = node::ProvenOf(at.registers(of)))
        std::ignore = registers->Misbehave(how);
    };
    apply(directory);
    if (directory.locator() != nullptr) {
      directory.locator()->Broadcast(
          [apply](const node::Reactor& there) { apply(there.shards->directory()); });
    }
    done = Ok();
  }
  return done;
}

// model/proven/ has the formats of what is in base64: roster.h, request.h and answer.h.
AsyncResponse GetBftState(Call* call) {
  const auto tell = [](node::ProvenRegisters* registers) {
    return runtime::Ready(registers->Tell());
  };
  COT_CO_ASSIGN(const auto report,
                co_await RunAtProvenReplica<node::ProvenRegisters::Report>(call, tell));
  json::Array contradictions;
  for (const std::string& one : report.contradictions) contradictions.Add(security::ToBase64(one));
  co_return JsonReply({{"roster", security::ToBase64(report.roster)},
                       {"lineage", security::ToBase64(report.lineage)},
                       {"view", report.view},
                       {"primary", call->parts.directory->map()->NameOf(report.primary)},
                       {"executed", report.executed},
                       {"proven", report.proven},
                       {"contradictions", contradictions}});
}

AsyncResponse SendBftRequest(Call* call) {
  auto ask = [body = std::move(call->request.body),
              deadline = call->deadline](node::ProvenRegisters* registers) mutable {
    return registers->Ask(std::move(body), deadline);
  };
  COT_CO_ASSIGN(const auto answer, co_await RunAtProvenReplica<std::string>(call, std::move(ask)));
  co_return JsonReply({{"answer", security::ToBase64(answer)}});
}

}  // namespace coterie::door::admin
