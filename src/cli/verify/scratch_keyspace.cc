#include "cli/verify/scratch_keyspace.h"

#include <fmt/format.h>
#include "base/coding.h"
#include "cli/bft/bft_client.h"
#include "client/keyspace_view.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "security/scram.h"
#include "verify/protocols/postgres.h"
#include "verify/selection.h"

namespace coterie::cli {
namespace {

/// Redis clients reach a pbft keyspace only through nodes that its owner has allowed.
Status AllowReplicas(BftClient& owner, const std::string& keyspace) {
  COT_TRY(owner.Ask(keyspace, {.op = proven::Op::kClaim}));
  COT_ASSIGN(const proven::Lineage lineage, owner.LineageOf(keyspace));
  for (const auto& [replica, key] : lineage.current().keys)
    COT_TRY(owner.Ask(keyspace, {.op = proven::Op::kAllow, .key = key}));
  return Ok();
}

}  // namespace

Status ScratchKeyspace::CreateLike(const verify::Subject& original,
                                   std::optional<keyspace::ReadConsistency> level) {
  promise_ = original.promise;
  if (promise_.partition == keyspace::Partition::kRange) {
    promise_.split_at = verify::SqlTableBoundaries();
    promise_.split_at.emplace_back("y");  // between the workloads' Redis keys
    promise_.shards = 0;
  }
  promise_.name = std::string(verify::kScratchKeyspacePrefix) + Hex(security::RandomBytes(6));
  promise_.redis_database = keyspace::kNoRedisDatabase;
  COT_ASSIGN(Json declaration, Json::Parse(DeclarationOf(promise_, true)));
  const Json chosen = level ? Json(ToText(*level)) : original.described["read_level"];
  if (!chosen.IsNull()) declaration.Set("read_level", chosen);
  Result<Json> created =
      AskCluster(cluster_, {{}, "POST", "/keyspaces", "", declaration.ToText()}, kChangePatience);
  may_exist_ = created || created.error().outcome == Outcome::kUnknown;
  COT_TRY(created);
  COT_ASSIGN(promise_, keyspace::Complete(promise_));
  if (original.strict) {
    const Json setting =
        Json::Object().Set("name", "strict").Set("value", "yes").Set("keyspace", promise_.name);
    COT_TRY(AskCluster(cluster_, {{}, "POST", "/settings", "", setting.ToText()}, kChangePatience));
  }
  if (!keyspace::IsByzantine(promise_)) return Ok();
  COT_ASSIGN(BftClient owner, BftClient::Open(cluster_, ""));
  // The replicas first have to exchange their keys.
  for (const Instant deadline = MonotonicNow() + 60s;; SleepFor(200ms)) {
    Status allowed = AllowReplicas(owner, promise_.name);
    if (allowed || MonotonicNow() >= deadline) return allowed;
  }
}

std::optional<bool> ScratchKeyspace::Refuses(keyspace::ReadConsistency level) const {
  const std::string body = Json::Object().Set("read_level", ToText(level)).ToText();
  const Result<Json> altered =
      AskCluster(cluster_, {{}, "POST", "/keyspaces/" + promise_.name, "", body}, kChangePatience);
  if (altered) return false;
  return altered.error().code == ErrorCode::kReadLevel ? std::optional(true) : std::nullopt;
}

ScratchKeyspace::~ScratchKeyspace() {
  LogInAgain();
  for (int attempt = 0; may_exist_ && attempt < 3; ++attempt) {
    const Result<Json> dropped =
        AskCluster(cluster_, {{}, "DELETE", "/keyspaces/" + promise_.name}, kChangePatience);
    may_exist_ = !dropped && dropped.error().code != ErrorCode::kNoKeyspace;
  }
  if (may_exist_)
    fmt::print(stderr, "warning: the scratch keyspace remains; run `coterie keyspace drop {}`.\n",
               promise_.name);
}

}  // namespace coterie::cli
