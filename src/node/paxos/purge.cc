#include "node/paxos/purge.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/contains.h"
#include "base/knob.h"
#include "clock/wall_interval.h"
#include "keyspace/tables.h"
#include "node/kind/decision_expiry.h"
#include "node/paxos/mutants.h"
#include "node/paxos/voters.h"
#include "runtime/at_once.h"
#include "storage/nonblocking_read.h"

namespace coterie::node::registers {
namespace {

constexpr Knob kPurgePageKeys("paxos_purged_keys", 256);
constexpr std::size_t kPurgePageBytes = 512U << 10;
constexpr std::size_t kRewritesAtOnce = 64;
constexpr Duration kPurgeCallTimeout = 5s;
/// After a pass that found nothing, the job rests this many times as long as the pass took.
constexpr int kRestPerIdlePass = 20;

/// The greatest time stands for a value that does not expire, and 0 for no value.
std::uint64_t EndOfRegisterValue(const Bytes& bytes) {
  if (!bytes) return 0;
  const std::uint64_t expires_ms = ExpiryOf(*bytes);
  return expires_ms == 0 ? UINT64_MAX : expires_ms;
}

}  // namespace

Purge::Purge(Host host, std::size_t reactor)
    : host_(host),
      job_(host.world, {.kind = runtime::JobKind::kPurge,
                        .subject = fmt::format("registers on reactor {}", reactor)}) {}

runtime::Task<void> Purge::Run(Duration interval) {
  LogIndex seen;
  for (Duration pause = interval;;) {
    job_.Idle({});
    co_await runtime::Sleep(host_.world.executor(), pause);
    const LogIndex last = host_.store.journal().last();
    if (std::exchange(seen, last) == last && clock::MiddleMs(host_.world.DateNow()) < due_ms_)
      continue;
    const Instant began = host_.world.Now();
    co_await Pass();
    pause = std::max(interval, (due_ms_ == 0 ? 0 : kRestPerIdlePass) * (host_.world.Now() - began));
    if (old_decisions_.has_notes()) pause = std::max(pause, kDecisionQuarantine);
  }
}

runtime::Task<void> Purge::Pass() {
  due_ms_ = UINT64_MAX;
  old_decisions_.BeginPass();
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!HasRegisters(keyspace)) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      if (!host_.store.Owns(shard.id) ||
          !RangeContains(ReplicasOf(shard).voters, host_.rounds.self()))
        continue;
      const bool moves = std::ranges::any_of(shard.replicas, [](const auto& replica) {
        return replica.phase != placement::Phase::kActive;
      });
      if (moves || host_.control.IsBeingRestored(name)) {
        due_ms_ = 0;
        continue;
      }
      // It fails while a replica is down, which other conditions report.
      Group all{.promise = &keyspace.promise, .shard = &shard, .voters = ReplicasOf(shard).voters};
      const Status purged = co_await PurgeShard(map.get(), std::move(all));
      if (!purged) due_ms_ = 0;
    }
  }
}

runtime::Task<Status> Purge::PurgeShard(const placement::ClusterMap* map, Group group) {
  if (HasLocalRegisters(*map, group.shard->id)) group.data_center.emplace();
  COT_CO_TRY(co_await PurgeGroup(&group));
  for (const auto& entry : group.promise->data_centers) {
    group.data_center = entry.first;
    group.voters = ReplicasIn(*map, *group.shard, entry.first).voters;
    if (RangeContains(group.voters, host_.rounds.self())) COT_CO_TRY(co_await PurgeGroup(&group));
  }
  co_return Ok();
}

runtime::Task<Status> Purge::PurgeGroup(const Group* group) {
  const placement::Shard& shard = *group->shard;
  for (std::optional<std::string> after;;) {
    COT_CO_ASSIGN(Page page,
                  co_await storage::ReadWithoutBlocking([&] { return ReadPage(*group, after); }));
    after = page.resume_after;
    due_ms_ = page.dead.tombstones.empty() ? std::min(due_ms_, page.next_expiry_ms) : 0;
    COT_CO_ASSIGN(const std::size_t done, co_await PurgePage(group, std::move(page)));
    co_await job_.Pace(
        {.done = done, .position = fmt::format("shard {}, page {}", shard.id.value, ++pages_)});
    if (!after) co_return Ok();
  }
}

Result<Purge::Page> Purge::ReadPage(const Group& group, const std::optional<std::string>& after) {
  const placement::Shard& shard = *group.shard;
  Page page{
      .dead = {.shard = shard.id, .epoch = shard.epoch},
      .promises = {.shard = shard.id, .epoch = shard.epoch, .step = PurgeRequest::Step::kErase}};
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  std::size_t keys = 0;
  std::size_t bytes = 0;
  bool forgets_writers = false;
  const auto visit = [&](std::string_view key, const paxos::Register& state) {
    const Bytes& value = state.value.bytes;
    std::uint64_t ends_ms =
        group.holds_decisions() ? EndOfDecision(*group.promise, value) : EndOfRegisterValue(value);
    if (group.data_center && keyspace::DataCenterOfRegister(key) != *group.data_center)
      ends_ms = UINT64_MAX;
    if (ends_ms > now_ms) {
      page.next_expiry_ms = std::min(page.next_expiry_ms, ends_ms);
    } else if (group.holds_decisions() && value &&
               !old_decisions_.MayDelete(shard.id, key, *value)) {
      old_decisions_.Note(shard.id, key, *value);
      page.next_expiry_ms = 0;
    } else if (state.accepted != paxos::Ballot{}) {
      page.dead.tombstones.emplace_back(key, state.accepted);
      if (value) page.expired.emplace(key);
      for (const paxos::ChangeId& change : state.value.applied)
        page.writers.insert(clock::NodeOf(change.proposer));
      forgets_writers = forgets_writers || state.value.applied.size() >= paxos::kWritersMax;
    } else if (state.promised != paxos::Ballot{}) {
      page.promises.tombstones.emplace_back(key, state.accepted);
    }
    bytes += key.size() + (value ? value->size() : 0);
    if (++keys >= kPurgePageKeys.value() || bytes >= kPurgePageBytes) page.resume_after = key;
    return !page.resume_after;
  };
  COT_TRY(host_.store.VisitAll(shard.id, after.value_or(""), !after, visit));
  const placement::ClusterMapPtr map = host_.control.map();
  std::erase_if(page.writers, [&map](NodeId node) { return !map->nodes.contains(node); });
  if (forgets_writers) {
    for (const auto& [id, node] : map->nodes) page.writers.insert(id);
  }
  return page;
}

// The first replica purges. The others only rewrite what it lacks, so that it learns of that.
runtime::Task<Result<std::size_t>> Purge::PurgePage(const Group* group, Page page) {
  const std::vector<NodeId>& replicas = group->voters;
  const std::vector<NodeId> all = ReplicasOf(*group->shard).voters;
  if (!page.promises.tombstones.empty() || (!page.dead.tombstones.empty() && replicas != all)) {
    // Erasing raises the floor, which would restart the recall of a replica that is recovering.
    const PurgeRequest probe{.shard = page.promises.shard, .epoch = page.promises.epoch};
    std::string none;
    for (const NodeId node : all) COT_CO_TRY(co_await Call(node, &probe, &none));
    COT_CO_TRY(co_await host_.acceptors.Purge(&page.promises));
  }
  PurgeRequest& request = page.dead;
  if (request.tombstones.empty()) co_return page.promises.tombstones.size();
  const bool purges = replicas.front() == host_.rounds.self();
  std::string verdicts;
  for (const NodeId node : replicas) {
    COT_CO_TRY(co_await Call(node, &request, &verdicts));
    if (!purges || COT_REGISTERS_MUTANT(kPurgeUnconfirmed)) break;
  }
  // If the first replica has just purged a tombstone, it is gone here too.
  std::string own;
  COT_CO_TRY(co_await Call(host_.rounds.self(), &request, &own));
  request.step = PurgeRequest::Step::kCheckProposer;
  for (const NodeId node : page.writers) {
    if (purges && !RangeContains(replicas, node) && !COT_REGISTERS_MUTANT(kPurgeWhileProposing))
      COT_CO_TRY(co_await Call(node, &request, &verdicts));
  }
  PurgeRequest erase{
      .shard = request.shard, .epoch = request.epoch, .step = PurgeRequest::Step::kErase};
  std::vector<std::string> rewritten;
  for (std::size_t i = 0; i < verdicts.size(); ++i) {
    if (PurgeVerdict{own[i]} == PurgeVerdict::kDiffers) continue;
    const std::string& key = request.tombstones[i].first;
    const PurgeVerdict verdict{verdicts[i]};
    if (verdict == PurgeVerdict::kDiffers || (purges && page.expired.contains(key))) {
      rewritten.push_back(key);
    } else if (purges && verdict == PurgeVerdict::kReady) {
      erase.tombstones.push_back(request.tombstones[i]);
    }
  }
  for (const NodeId node : std::views::reverse(replicas)) {
    if (!erase.tombstones.empty()) COT_CO_TRY(co_await Call(node, &erase, &verdicts));
  }
  const auto rewrite = [&](std::size_t i) { return Rewrite(group, rewritten[i]); };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), rewritten.size(), kRewritesAtOnce,
                                  &rewrite);
  co_return page.promises.tombstones.size() + erase.tombstones.size();
}

runtime::Task<Status> Purge::Call(NodeId node, const PurgeRequest* request, std::string* verdicts) {
  auto call = node == host_.rounds.self()
                  ? OnRequest(Encode(*request))
                  : host_.transport.Call(node, Method::kPaxosPurge, Encode(*request),
                                         host_.world.Now() + kPurgeCallTimeout);
  COT_CO_ASSIGN(const std::string reply, co_await std::move(call));
  if (reply.size() != request->tombstones.size())
    co_return Fail(ErrorCode::kMalformed, "the reply to a purge");
  verdicts->resize(reply.size());
  std::ranges::transform(*verdicts, reply, verdicts->begin(),
                         [](char a, char b) { return std::max(a, b); });
  co_return Ok();
}

runtime::Task<Result<std::string>> Purge::OnRequest(std::string body) {
  const std::optional<PurgeRequest> request = DecodePurgeRequest(body);
  if (!request) co_return Fail(ErrorCode::kMalformed, "a purge of registers");
  std::vector<PurgeVerdict> verdicts(request->tombstones.size(), PurgeVerdict::kReady);
  if (request->step != PurgeRequest::Step::kCheckProposer) {
    COT_CO_ASSIGN(verdicts, co_await host_.acceptors.Purge(&*request));
  }
  std::string reply;
  for (std::size_t i = 0; i < verdicts.size(); ++i) {
    const bool changing = host_.rounds.IsChanging(request->shard, request->tombstones[i].first);
    reply += std::to_underlying(changing ? PurgeVerdict::kLater : verdicts[i]);
  }
  co_return reply;
}

runtime::Task<void> Purge::Rewrite(const Group* group, std::string key) {
  const ShardId shard = group->shard->id;
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  Fold fold = [this, group, shard, key, now_ms](const Bytes& current, std::uint64_t) {
    const bool ended = group->holds_decisions()
                           ? current && old_decisions_.MayDelete(shard, key, *current)
                           : EndOfRegisterValue(current) <= now_ms;
    return paxos::Decision{.write = true, .bytes = ended ? Bytes() : current};
  };
  // The next pass finds the register again if this fails.
  std::ignore = co_await host_.rounds.Change(shard, std::move(key), std::move(fold),
                                             host_.world.Now() + kPurgeCallTimeout);
}

}  // namespace coterie::node::registers
