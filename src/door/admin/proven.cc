#include "door/admin/proven.h"

#include <fmt/format.h>

#include "door/admin/call.h"
#include "node/kind/proven.h"
#include "security/base64.h"

namespace coterie::door::admin {
namespace {

Result<node::ProvenRegisters*> RegistersOf(const Call& call) {
  const node::Directory& directory = *call.parts.directory;
  const placement::ClusterMapPtr map = directory.map();
  const placement::Keyspace* const keyspace = map->Find(call.name());
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, call.name());
  if (!directory.Serves(*keyspace, keyspace->shards.front())) {
    return Fail(ErrorCode::kNotReplica, call.name());
  }
  if (auto* const registers = node::ProvenOf(directory.registers(call.name()))) return registers;
  return Fail(ErrorCode::kUnimplemented,
              fmt::format("Keyspace '{}' is not pbft: its answers have no proofs.", call.name()));
}

}  // namespace

Status Misbehave(const node::Directory& directory, std::string_view behaviour) {
  Status done = Fail(ErrorCode::kNotReplica, "this node has no replica of a pbft keyspace");
  const placement::ClusterMapPtr map = directory.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    node::ProvenRegisters* const registers = node::ProvenOf(directory.registers(name));
    if (registers != nullptr) done = registers->Misbehave(behaviour);
  }
  return done;
}

// model/proven/ has the formats of what is in base64: roster.h, request.h and answer.h.
AsyncResponse GetBftState(Call* call) {
  COT_CO_ASSIGN(const node::ProvenRegisters* const registers, RegistersOf(*call));
  COT_CO_ASSIGN(const auto report, registers->Tell());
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
  COT_CO_ASSIGN(node::ProvenRegisters* const registers, RegistersOf(*call));
  COT_CO_ASSIGN(const auto answer,
                co_await registers->Ask(std::move(call->request.body), call->deadline));
  co_return JsonReply({{"answer", security::ToBase64(answer)}});
}

}  // namespace coterie::door::admin
