#include "cli/verify/scratch_keyspace.h"

#include <fmt/format.h>
#include "base/coding.h"
#include "base/text.h"
#include "cli/bft/bft_client.h"
#include "client/keyspace_view.h"
#include "keyspace/redis_database.h"
#include "security/scram.h"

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

Status ScratchKeyspace::CreateLike(const std::string& original) {
  using enum keyspace::Replication;
  COT_ASSIGN(const Json described,
             AskCluster(cluster_, {{}, "GET", "/keyspaces/" + text::PercentEncode(original)},
                        kChangePatience));
  COT_ASSIGN(promise_, PromiseFromJson(described));
  if (promise_.partition == keyspace::Partition::kRange) {
    promise_.split_at = {"y"};  // between the workload's keys
    promise_.shards = 0;
  } else if (promise_.partition != keyspace::Partition::kUsual && !keyspace::HoldsRedis(promise_)) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Keyspace '{}' holds streams, events or wide columns; only keys and "
                            "values can be verified.",
                            original));
  }
  promise_.name = "verify-" + Hex(security::RandomBytes(6));
  promise_.redis_database = keyspace::kNoRedisDatabase;
  COT_ASSIGN(Json declaration, Json::Parse(DeclarationOf(promise_, true)));
  if (promise_.replication == kLeaderless) level_ = {keyspace::ReadLevel::kEventual};
  if (promise_.replication == kMultiLeader) level_ = {keyspace::ReadLevel::kCausal};
  if (const Json& chosen = described["read_level"]; !chosen.IsNull()) {
    COT_ASSIGN(level_, keyspace::ParseReadConsistency(chosen.Text()));
    declaration.Set("read_level", chosen);
  }
  Result<Json> created =
      AskCluster(cluster_, {{}, "POST", "/keyspaces", "", declaration.ToText()}, kChangePatience);
  may_exist_ = created || created.error().outcome == Outcome::kUnknown;
  COT_TRY(created);
  if (promise_.replication != kPbft) return Ok();
  COT_ASSIGN(BftClient owner, BftClient::Open(cluster_, ""));
  // The replicas first have to exchange their keys.
  for (const Instant deadline = MonotonicNow() + 60s;; SleepFor(200ms)) {
    Status allowed = AllowReplicas(owner, promise_.name);
    if (allowed || MonotonicNow() >= deadline) return allowed;
  }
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
