#include "node/shards/range_decider.h"

#include <set>
#include <utility>

#include "clock/wall_interval.h"
#include "node/control/apply.h"
#include "node/control/batch.h"
#include "node/settings/full.h"
#include "node/settings/range_settings.h"
#include "node/shards/compute.h"
#include "runtime/at_once.h"

namespace coterie::node {

using placement::RangeStep;

namespace {
constexpr Duration kDecideInterval = 1s;
constexpr Duration kDecisionTimeout = 5s;
constexpr std::size_t kRangeStepsAtOnce = 64;
/// A border that balances a load stays for so long after that has ceased: it may come back.
constexpr std::uint64_t kKeptAfterLoadMs = 30 * 60 * 1000;
/// As long as a backup holds the history for, so that neither shortens the other's hold.
constexpr std::uint64_t kHistoryHeldMs = 10 * 60 * 1000;
constexpr std::uint64_t kIndivisibleForMs = 60'000;
}  // namespace

runtime::Task<void> RangeDecider::Loop() {
  for (;;) {
    co_await runtime::Sleep(host_.world.executor(), kDecideInterval);
    LoadTable* const table = uplink_.table();
    if (table == nullptr) continue;
    std::vector<std::string> names = DueKeyspaces(*table);
    if (!names.empty()) uplink_.ProbeNodes();
    for (std::string& name : names) co_await Decide(std::move(name));
  }
}

std::vector<std::string> RangeDecider::DueKeyspaces(LoadTable& table) {
  const placement::ClusterMapPtr map = state_.map();
  if (map->version != planned_map_version_ || table.major_revision() != planned_major_revision_) {
    planned_map_version_ = map->version;
    planned_major_revision_ = table.major_revision();
    due_ms_.clear();
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (keyspace.promise.partition == keyspace::Partition::kRange) due_ms_[name] = 0;
    }
  }
  const std::set<std::string> changed = table.TakeChangedKeyspaces();
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  std::vector<std::string> names;
  for (auto& [name, due_ms] : due_ms_) {
    if (changed.contains(name)) due_ms = 0;
    if (due_ms <= now_ms) names.push_back(name);
  }
  return names;
}

runtime::Task<void> RangeDecider::Decide(std::string name) {
  const LoadTable* const table = uplink_.table();
  if (table == nullptr) co_return;
  const placement::ClusterLoad load = table->Snapshot(host_.world.Now());
  const placement::Keyspace* const keyspace = state_.map()->Find(name);
  if (keyspace == nullptr || keyspace->promise.partition != keyspace::Partition::kRange) co_return;
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  std::erase_if(indivisible_, [&](const auto& entry) { return entry.second.until_ms <= now_ms; });
  auto compute = [data = state_.published(), keyspace, limits = state_.RangeLimitsOf(name), load,
                  now_ms, indivisible = indivisible_] {
    return PlanRanges(data->map, *keyspace, data->borders, limits, load, now_ms, indivisible);
  };
  RangePlan plan =
      co_await ComputePlan<RangePlan>(&host_.world, keyspace->shards.size(), std::move(compute));
  if (plan.old_reader) co_await HoldHistory(name);
  const Status judged = co_await JudgeQuota(name, plan.bytes, plan.all_known);
  if (!judged) LogFailure(name, judged.error());
  // A new leader that knows only some nodes' shards would take those nodes for overloaded.
  if (!load.complete) {
    std::erase_if(plan.steps,
                  [](const RangeStep& step) { return step.what == RangeStep::What::kLead; });
  }
  const bool finished = load.complete && judged && plan.steps.empty() && !plan.old_reader;
  due_ms_[name] = finished ? plan.next_release_ms : 0;
  co_await CarryOut(std::move(name), std::move(plan.steps), &load);
}

// A statement that is still reading must find its snapshot in the shards that it comes to later.
runtime::Task<void> RangeDecider::HoldHistory(std::string keyspace) {
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  const std::uint64_t held_until_ms = RangeSettingsOf(*state_.policy(), keyspace).held_until_ms;
  if (held_until_ms > now_ms + kHistoryHeldMs / 2) co_return;
  control::Command command;
  command.mutable_change_setting()->set_keyspace(std::move(keyspace));
  command.mutable_change_setting()->set_name(std::string(kHeldSetting));
  command.mutable_change_setting()->set_value(std::to_string(now_ms + kHistoryHeldMs));
  // If it fails, the next round tries again.
  (void)co_await control_.ProposeCommand(command.SerializeAsString(),
                                         host_.world.Now() + kDecisionTimeout);
}

runtime::Task<Status> RangeDecider::JudgeQuota(std::string keyspace, std::uint64_t bytes,
                                               bool all) {
  const PolicyPtr policy = state_.policy();
  const std::uint64_t most = QuotaOf(*policy, keyspace).bytes;
  const bool was_full = IsFull(*policy, keyspace);
  const bool full = IsFull(most, bytes, was_full);
  // Shards of unknown size may hold the rest; without a quota that does not matter.
  if (full == was_full || (!full && most != 0 && !all)) co_return Ok();
  control::Command command;
  command.mutable_change_setting()->set_keyspace(std::move(keyspace));
  command.mutable_change_setting()->set_name(std::string(kFullSetting));
  command.mutable_change_setting()->set_value(full ? "yes" : "");
  const Status done = co_await control_.ProposeCommand(command.SerializeAsString(),
                                                       host_.world.Now() + kDecisionTimeout);
  co_return done;
}

runtime::Task<void> RangeDecider::CarryOut(std::string keyspace, std::vector<RangeStep> steps,
                                           const placement::ClusterLoad* load) {
  std::vector<control::Command> commands;
  const auto prepare = [&](std::size_t n) {
    const placement::ShardLoad& reported = load->shards.at(steps[n].shard);
    return Prepare(std::move(steps[n]), &reported, keyspace, &commands);
  };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), steps.size(), kRangeStepsAtOnce,
                                  &prepare);
  for (std::string& entry : EncodeBatches(std::move(commands))) {
    const Status done =
        co_await control_.ProposeCommand(std::move(entry), host_.world.Now() + kDecisionTimeout);
    // kStaleEpoch: another change of the shard was first, which the next round sees.
    if (!done && done.error().code != ErrorCode::kStaleEpoch) LogFailure(keyspace, done.error());
  }
}

runtime::Task<void> RangeDecider::Prepare(RangeStep step, const placement::ShardLoad* load,
                                          std::string keyspace,
                                          std::vector<control::Command>* commands) {
  control::ChangeBorder change;
  txn::Request request;
  if (step.what == RangeStep::What::kLead) {
    request.mutable_lead()->set_node(step.to.value);
    const auto moved = co_await borders_.AskShard(step.shard, std::move(request));
    if (!moved) co_return LogFailure(keyspace, moved.error());
    if (LoadTable* const table = uplink_.table())
      table->NoteTransfer(step.shard, load->term, step.to);
    co_return;
  }
  if (step.what == RangeStep::What::kHalve) {
    request.mutable_halve();
    const auto middle = co_await borders_.AskShard(step.shard, std::move(request));
    if (!middle) co_return LogFailure(keyspace, middle.error());
    if (middle->indivisible()) {
      indivisible_[step.shard] = {
          .bytes = load->bytes,
          .until_ms = clock::MiddleMs(host_.world.WallNow()) + kIndivisibleForMs};
    }
    if (middle->next().empty()) co_return;  // it is still looking, or has only one key
    change.set_at(middle->next());
  } else if (step.what == RangeStep::What::kSplit) {
    change.set_at(std::move(step.at));
    change.set_kept_until_ms(clock::MiddleMs(host_.world.WallNow()) + kKeptAfterLoadMs);
  } else {
    const placement::Shard* const shard = state_.map()->FindShard(step.shard);
    if (shard == nullptr) co_return;
    change.set_at(shard->begin);
    change.set_merge(true);
  }
  change.set_keyspace(std::move(keyspace));
  *commands->emplace_back().mutable_change_border() = std::move(change);
}

void RangeDecider::LogFailure(const std::string& keyspace, const Error& error) const {
  host_.world.log().Info("ranges", "{}: {}", keyspace, DescribeCode(error.code));
}

}  // namespace coterie::node
