// How replicas agree on their keys before anything is signed with them.
#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "node/pbft/replica.h"
#include "node/pbft/wire.h"
#include "resilience/backoff.h"

namespace coterie::node::bft {
namespace {
constexpr Duration kPatience = 1s;
}  // namespace

runtime::Task<void> Replica::FoundAndRun() {
  // The machine may have been in the keyspace before, and has dropped what it signed then.
  if (place_.joins && !found_.lineage && !found_.key) MakeOwnKey();
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (!found_.lineage) {
    bool known = false;
    if (place_.joins) {
      known = co_await LearnLineage();
    } else {
      known = co_await AgreeOnKeys();
    }
    if (!known) co_await runtime::Sleep(host_.world.executor(), backoff.Next());
  }
  if (found_.lineage->current().Has(host_.self)) Begin();
  co_await Run();
}

/// Every replica says its key to every other, and which keys it has heard. They begin once all have
/// heard the same: one that tells two keys can prevent that, but never split them.
runtime::Task<bool> Replica::AgreeOnKeys() {
  proven::Roster roster{.keyspace = keyspace_, .shard = shard_, .keys = {}};
  std::vector<std::string> heard;
  std::string question(1, static_cast<char>(Asked::kKey));
  PutVarint(question, shard_.value);
  const std::vector<NodeId> replicas = place_.before;
  if (replicas.size() % 3 != 1 || replicas.size() < 4) co_return false;
  for (const NodeId replica : replicas) {
    if (replica == host_.self) {
      roster.keys.emplace_back(replica, host_.key.public_key());
      continue;
    }
    const auto answer = co_await host_.transport.Call(replica, Method::kPbft, question,
                                                      host_.world.Now() + kPatience);
    if (!answer) co_return false;
    std::string_view in = *answer;
    const auto key = GetLengthPrefixed(in);
    if (!key || key->size() != security::kPublicKeyBytes) co_return false;
    roster.keys.emplace_back(replica, std::string(*key));
    heard.emplace_back(in);
  }
  candidate_ = roster;
  const std::string own = roster.Id();
  if (!std::ranges::all_of(heard, [&](const std::string& id) { return id == own; })) {
    co_return false;
  }
  proven::Lineage lineage(std::move(roster));
  host_.shelf.Keep(shard_, lineage);
  co_await host_.shelf.journal().Durable(host_.shelf.journal().last());
  ledger_ = proven::Ledger(lineage.current(), found_.state);
  found_.lineage = std::move(lineage);
  co_return true;
}

std::string Replica::OnKeyAsked() const {
  std::string answer;
  PutLengthPrefixed(answer, key_.public_key());
  const proven::Roster& known = found_.lineage ? found_.lineage->current() : candidate_;
  if (!known.keys.empty()) answer += known.Id();
  return answer;
}

}  // namespace coterie::node::bft
