#include "door/admin/backup_schedules.h"

#include <fmt/format.h>

#include <array>
#include <functional>
#include <tuple>
#include <utility>

#include "clock/wall_interval.h"
#include "door/admin/cluster_json.h"
#include "node/settings/setting_text.h"
#include "service/backup/schedule_store.h"

namespace coterie::door::admin {
namespace {

using schedules::Schedule;

std::uint64_t ScheduleNowMs(const Call& call) {
  return clock::MiddleMs(call.node.world().DateNow());
}

json::Value TimeOrNull(std::uint64_t ms) { return ms == 0 ? json::Value() : json::Value(ms); }

json::Value PeriodOrNull(std::uint64_t ms) {
  if (ms == 0) return {};
  constexpr std::array<std::pair<std::uint64_t, char>, 3> kUnits = {
      {{86'400'000, 'd'}, {3'600'000, 'h'}, {60'000, 'm'}}};
  for (const auto& [unit_ms, suffix] : kUnits) {
    if (ms % unit_ms == 0) return fmt::format("{}{}", ms / unit_ms, suffix);
  }
  return node::DurationText(std::chrono::milliseconds(ms));
}

json::Object BackupRunJson(const schedules::Run& run) {
  constexpr std::array<std::string_view, 4> kStates = {"running", "succeeded", "failed",
                                                       "interrupted"};
  const auto state = static_cast<std::size_t>(run.state());
  return {{"number", run.number()},
          {"state", state < kStates.size() ? kStates[state] : "unknown"},
          {"node", run.node()},
          {"started_ms", run.started_ms()},
          {"ended_ms", TimeOrNull(run.ended_ms())},
          {"backup", run.backup()},
          {"incremental", run.incremental()},
          {"verified", run.verified()},
          {"extra", run.extra()},
          {"stored_bytes", run.stored_bytes()},
          {"deleted", run.deleted()},
          {"error", json::OrNull(run.error())}};
}

std::string_view ScheduleStateOf(const Schedule& schedule, std::uint64_t now_ms) {
  if (!node::DelayOf(schedule, now_ms).empty()) return "overdue";
  if (node::RunInProgress(schedule) != nullptr) return "running";
  if (schedule.plan().paused()) return "paused";
  const bool fails =
      !node::FailureOf(schedule).empty() || !node::ArchiveProblemOf(schedule, now_ms).empty();
  return fails ? "failing" : "idle";
}

json::Object ScheduleJson(const std::string& name, const Schedule& schedule, std::uint64_t now_ms) {
  const schedules::Plan& plan = schedule.plan();
  json::Object object{{"name", name},
                      {"destination", plan.destination()},
                      {"every", PeriodOrNull(plan.every_ms())},
                      {"cron", json::OrNull(plan.cron())},
                      {"keyspaces", json::ArrayOf(plan.keyspaces())},
                      {"nodes", json::ArrayOf(plan.nodes())},
                      {"keep", plan.keep()},
                      {"keep_for", PeriodOrNull(plan.keep_for_ms())},
                      {"full_every", plan.full_every()},
                      {"verify", plan.verify()},
                      {"archive", plan.archive()},
                      {"rate", node::BytesText(plan.bytes_per_second())},
                      {"encrypted", !plan.key_file().empty()},
                      {"key_file", json::OrNull(plan.key_file())},
                      {"endpoint_url", json::OrNull(plan.endpoint_url())},
                      {"paused", plan.paused()},
                      {"state", ScheduleStateOf(schedule, now_ms)},
                      {"next_run_ms", node::NextRunMs(schedule)},
                      {"failures", schedule.failures()},
                      {"archived_until_ms", TimeOrNull(schedule.archive().until_ms())},
                      {"archive_error", json::OrNull(node::ArchiveProblemOf(schedule, now_ms))}};
  json::Value last_success;
  if (schedule.has_last_success()) last_success = BackupRunJson(schedule.last_success());
  object.Add("last_success", last_success);
  object.Add("runs", json::ArrayOf(schedule.runs(), BackupRunJson));
  return object;
}

std::unexpected<Error> NoSuchSchedule(const std::string& name) {
  return Fail(ErrorCode::kNoSchedule, fmt::format("'{}'.", name));
}

/// Checks what depends on the cluster, if the options name it.
Status CheckPlanInCluster(const Call& call, const node::PlanOptions& options,
                          const schedules::Plan& plan) {
  const placement::ClusterMapPtr map = call.parts.control->map();
  // A paused schedule may come from a backup, and name what this cluster has yet to get.
  if (plan.paused()) return Ok();
  for (const std::string& keyspace : plan.keyspaces()) {
    if (options.contains("keyspaces") && map->Find(keyspace) == nullptr)
      return Fail(ErrorCode::kNoKeyspace, fmt::format("'{}'.", keyspace));
  }
  for (const std::string& name : plan.nodes()) {
    const auto is_named = [&name](const auto& one) { return one.second.name == name; };
    if (options.contains("nodes") && std::ranges::none_of(map->nodes, is_named))
      return Fail(ErrorCode::kNoNode, fmt::format("'{}'.", name));
  }
  return node::CheckBackupEncryption(plan, call.node.config());
}

AsyncResponse StoreSchedule(Call* call, std::string name, node::ScheduleEdit edit) {
  COT_CO_ASSIGN(const std::optional<Schedule> stored,
                co_await node::UpdateSchedule(call->parts.control, &call->node.operators(), name,
                                              std::move(edit), call->deadline));
  if (!stored) co_return JsonReply({{"dropped", name}});
  co_return JsonReply(ScheduleJson(name, *stored, ScheduleNowMs(*call)));
}

AsyncResponse AlterPlan(Call* call, node::PlanOptions options) {
  auto alter = [call, options = std::move(options)](std::optional<Schedule>& schedule) -> Status {
    if (!schedule) return NoSuchSchedule(call->name());
    schedules::Plan plan = schedule->plan();
    COT_TRY(node::ApplyPlanOptions(options, plan));
    COT_TRY(CheckPlanInCluster(*call, options, plan));
    node::ChangePlan(*schedule, std::move(plan), ScheduleNowMs(*call));
    return Ok();
  };
  return StoreSchedule(call, call->name(), std::move(alter));
}

/// Without a majority, operators get what this node last knew.
runtime::Task<node::PolicyPtr> RecentPolicy(Call* call) {
  std::ignore = co_await call->parts.control->Newest(call->Now() + 1s);
  co_return call->node.operators().policy();
}

}  // namespace

AsyncResponse ListBackupSchedules(Call* call) {
  const node::PolicyPtr policy = co_await RecentPolicy(call);
  json::Array list;
  for (const auto& [name, record] : policy->backup_schedules) {
    if (const auto schedule = node::FindSchedule(*policy, name))
      list.Add(ScheduleJson(name, *schedule, ScheduleNowMs(*call)));
  }
  co_return JsonReply({{"schedules", list}});
}

AsyncResponse GetBackupSchedule(Call* call) {
  const node::PolicyPtr policy = co_await RecentPolicy(call);
  const std::optional<Schedule> schedule = node::FindSchedule(*policy, call->name());
  if (!schedule) co_return NoSuchSchedule(call->name());
  co_return JsonReply(ScheduleJson(call->name(), *schedule, ScheduleNowMs(*call)));
}

AsyncResponse CreateBackupSchedule(Call* call) {
  COT_CO_ASSIGN(node::PlanOptions options, ParseTexts(call->request.body));
  const std::string name = options["name"];
  options.erase("name");
  COT_CO_TRY(node::CheckScheduleName(name));
  Schedule created;
  created.set_id(call->node.world().random().Next() | 1U);
  created.set_created_ms(ScheduleNowMs(*call));
  *created.mutable_plan() = node::DefaultPlan();
  COT_CO_TRY(node::ApplyPlanOptions(options, *created.mutable_plan()));
  const auto create = [&](std::optional<Schedule>& schedule) -> Status {
    if (schedule) return Fail(ErrorCode::kScheduleExists, fmt::format("'{}'.", name));
    schedule = created;
    return CheckPlanInCluster(*call, options, created.plan());
  };
  co_return co_await StoreSchedule(call, name, create);
}

AsyncResponse AlterBackupSchedule(Call* call) {
  COT_CO_ASSIGN(node::PlanOptions options, ParseTexts(call->request.body));
  co_return co_await AlterPlan(call, std::move(options));
}

AsyncResponse PauseBackupSchedule(Call* call) { return AlterPlan(call, {{"paused", "true"}}); }

AsyncResponse ResumeBackupSchedule(Call* call) { return AlterPlan(call, {{"paused", "false"}}); }

AsyncResponse RunBackupSchedule(Call* call) {
  return StoreSchedule(call, call->name(), [call](std::optional<Schedule>& schedule) -> Status {
    if (!schedule) return NoSuchSchedule(call->name());
    if (schedule->requested_ms() == 0) schedule->set_requested_ms(ScheduleNowMs(*call));
    return Ok();
  });
}

AsyncResponse DropBackupSchedule(Call* call) {
  return StoreSchedule(call, call->name(), [call](std::optional<Schedule>& schedule) -> Status {
    if (!schedule) return NoSuchSchedule(call->name());
    schedule.reset();
    return Ok();
  });
}

}  // namespace coterie::door::admin
