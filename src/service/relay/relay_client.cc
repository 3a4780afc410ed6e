#include "service/relay/relay_client.h"

#include <chrono>
#include <utility>

#include "base/prefix_end.h"
#include "coterie/effects.pb.h"
#include "node/route/directory.h"
#include "service/relay/layout.h"
#include "service/relay/relays.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr Duration kRelayWakeTimeout = 30s;
/// Well within the time for which a woken relay stays active.
constexpr Duration kRelayUseInterval = std::chrono::minutes(1);
}  // namespace

void RelayClient::NoteUse(const std::string& keyspace) {
  const auto known = backlogs_.find(keyspace);
  if (known == backlogs_.end() || known->second.used + kRelayUseInterval < world_.Now())
    NoteCommit(keyspace, 0);
}

void RelayClient::NoteCommit(const std::string& keyspace, std::uint64_t bytes) {
  if (!backlogs_.contains(keyspace)) {
    const placement::ClusterMapPtr map = directory_.map();
    std::erase_if(backlogs_, [&map](const auto& one) {
      return !one.second.waking && map->Find(one.first) == nullptr;
    });
  }
  Backlog& backlog = backlogs_[keyspace];
  backlog.committed += bytes;
  backlog.used = world_.Now();
  backlog.due = true;
  if (!std::exchange(backlog.waking, true)) scope_.Spawn(WakeWhileDue(keyspace));
}

std::int64_t RelayClient::ProducerOf(const std::string& keyspace) const {
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr) return -1;
  return relay::ProducerOfKeyspace(relays_.cluster_id(), found->shards.front().id);
}

std::uint64_t RelayClient::BacklogOf(const std::string& keyspace) const {
  const auto known = backlogs_.find(keyspace);
  if (known == backlogs_.end()) return 0;
  return known->second.reported + (known->second.committed - known->second.covered);
}

Task<void> RelayClient::WakeWhileDue(std::string keyspace) {
  Backlog& backlog = backlogs_[keyspace];
  while (std::exchange(backlog.due, false))
    co_await RefreshBacklog(keyspace, world_.Now() + kRelayWakeTimeout);
  backlog.waking = false;
}

Task<void> RelayClient::RefreshBacklog(std::string keyspace, Instant deadline) {
  const std::uint64_t committed = backlogs_[keyspace].committed;
  effects::Wake wake;
  wake.set_keyspace(keyspace);
  const auto reply = co_await Call(std::move(wake), deadline);
  Backlog& backlog = backlogs_[keyspace];
  if (!reply || committed < backlog.covered || committed > backlog.committed) co_return;
  backlog.reported = reply->backlog_bytes();
  backlog.covered = committed;
}

Task<Result<bool>> RelayClient::AwaitDelivery(std::string keyspace, std::string commit_key,
                                              std::vector<std::string> destinations,
                                              Instant deadline) {
  effects::Wake wake;
  wake.set_keyspace(std::move(keyspace));
  wake.set_await_commit(std::move(commit_key));
  for (std::string& one : destinations) wake.add_destinations(std::move(one));
  COT_CO_ASSIGN(const effects::WakeReply reply, co_await Call(std::move(wake), deadline));
  co_return !reply.refused();
}

Task<Status> RelayClient::AwaitAll(std::string keyspace, Instant deadline) {
  COT_CO_TRY(
      co_await AwaitDelivery(std::move(keyspace), PrefixEnd(relay::CommitPrefix()), {}, deadline));
  co_return Ok();
}

Task<Result<effects::WakeReply>> RelayClient::Call(effects::Wake wake, Instant deadline) {
  const ShardLocator* const locator = directory_.locator();
  if (locator == nullptr || locator->index() == 0)
    co_return co_await relays_.Wake(std::move(wake), deadline);
  auto call = [relays = &relays_, wake = std::move(wake), deadline](const Reactor&) {
    return relays->Wake(wake, deadline);
  };
  co_return co_await locator->Ask<effects::WakeReply>(0, deadline, std::move(call));
}

std::shared_ptr<RelayClient> NewRelayClient(runtime::World& world, Relays* relays,
                                            const Directory& directory) {
  return relays == nullptr ? nullptr : std::make_shared<RelayClient>(world, *relays, directory);
}

}  // namespace coterie::node
