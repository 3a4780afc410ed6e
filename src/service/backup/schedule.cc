#include "service/backup/schedule.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/text.h"
#include "base/user_text.h"
#include "node/settings/setting_text.h"
#include "service/backup/cron.h"

namespace coterie::node {
namespace {

using schedules::Plan;
using schedules::Run;
using schedules::Schedule;

constexpr std::size_t kScheduleNameBytesMax = 64;
constexpr std::size_t kPlanBytesMax = 16U << 10;
constexpr std::int64_t kDayMs = 86'400'000;
constexpr std::uint64_t kLateAfterMs = 600'000;
constexpr std::uint64_t kFirstRetryMs = 5'000;
constexpr std::uint64_t kRetryMaxMs = 3'600'000;

std::unexpected<Error> BadPlan(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}

template <std::int64_t kLowMs>
Result<std::uint64_t> ParsePlanPeriod(std::string_view text) {
  if (text.empty() || text == "0") return 0;
  Duration duration{};
  COT_TRY((SetDuration<kLowMs, 3650 * kDayMs>(text, duration)));
  return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

template <std::uint64_t kHigh>
Result<std::uint32_t> ParsePlanCount(std::string_view text) {
  std::uint64_t count = 0;
  COT_TRY((SetCount<1, kHigh>(text, count)));
  return static_cast<std::uint32_t>(count);
}

template <class List>
void SetPlanList(std::string_view text, List* list) {
  list->Clear();
  while (!text.empty()) {
    const std::string_view item = user_text::Trimmed(text::Cut(text, ','));
    if (!item.empty()) list->Add(std::string(item));
  }
}

Status SetPlanFlag(std::string_view name, std::string_view value, Plan& plan) {
  COT_ASSIGN(const bool on, ParseBool(value));
  if (name == "verify") plan.set_verify(on);
  if (name == "archive") plan.set_archive(on);
  if (name == "paused") plan.set_paused(on);
  return Ok();
}

Status SetPlanOption(std::string_view name, const std::string& value, Plan& plan) {
  if (name == "verify" || name == "archive" || name == "paused")
    return SetPlanFlag(name, value, plan);
  if (name == "destination") {
    plan.set_destination(value.substr(0, value.find_last_not_of('/') + 1));
  } else if (name == "every") {
    COT_ASSIGN(const std::uint64_t ms, ParsePlanPeriod<1000>(value));
    plan.set_every_ms(ms);
    if (ms != 0) plan.clear_cron();
  } else if (name == "cron") {
    plan.set_cron(value);
    if (!value.empty()) plan.clear_every_ms();
  } else if (name == "keep") {
    COT_ASSIGN(const std::uint32_t count, ParsePlanCount<100'000>(value));
    plan.set_keep(count);
  } else if (name == "keep_for") {
    COT_ASSIGN(const std::uint64_t ms, ParsePlanPeriod<1000>(value));
    plan.set_keep_for_ms(ms);
  } else if (name == "full_every") {
    COT_ASSIGN(const std::uint32_t count, ParsePlanCount<1000>(value));
    plan.set_full_every(count);
  } else if (name == "rate") {
    COT_ASSIGN(const std::uint64_t bytes, ParseBytes(value));
    plan.set_bytes_per_second(bytes);
  } else if (name == "key_file") {
    plan.set_key_file(value);
  } else if (name == "endpoint_url") {
    plan.set_endpoint_url(value);
  } else if (name == "keyspaces") {
    SetPlanList(value, plan.mutable_keyspaces());
  } else if (name == "nodes") {
    SetPlanList(value, plan.mutable_nodes());
  } else {
    return BadPlan("a schedule has no such option");
  }
  return Ok();
}

Status CheckPlan(const Plan& plan) {
  const std::string& to = plan.destination();
  const bool in_bucket = to.starts_with("s3://") && !to.starts_with("s3:///");
  if (!in_bucket && !to.starts_with('/'))
    return BadPlan("The destination must be an absolute path below /, or s3://BUCKET/PREFIX.");
  if (!plan.key_file().empty() && !plan.key_file().starts_with('/'))
    return BadPlan("The key file must be an absolute path on the nodes.");
  const std::string& url = plan.endpoint_url();
  const bool is_url = url.starts_with("http://") || url.starts_with("https://");
  if (!url.empty() && (!is_url || url.contains('@') || !in_bucket))
    return BadPlan("The endpoint must be https://HOST:PORT, and needs a destination in S3.");
  if (plan.every_ms() == 0 && plan.cron().empty())
    return BadPlan("A schedule needs either 'every' or 'cron'.");
  if (!plan.cron().empty()) COT_TRY(Cron::Parse(plan.cron()));
  if (plan.ByteSizeLong() > kPlanBytesMax)
    return BadPlan(fmt::format("A schedule's options have at most {} bytes.", kPlanBytesMax));
  return Ok();
}

/// Intervals count from the schedule's creation, so that other runs do not shift them.
std::uint64_t NextRegularMs(const Schedule& schedule, std::uint64_t after_ms) {
  const std::uint64_t every = schedule.plan().every_ms();
  if (every != 0) {
    const std::uint64_t elapsed = after_ms - std::min(after_ms, schedule.created_ms());
    return schedule.created_ms() + (((elapsed / every) + 1) * every);
  }
  constexpr std::uint64_t kNever = INT64_MAX;
  const Result<Cron> cron = Cron::Parse(schedule.plan().cron());
  return cron ? cron->NextAfter(after_ms).value_or(kNever) : kNever;
}

std::string ScheduleTimeText(std::uint64_t ms) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

std::string RunIdPart(std::uint64_t id) { return fmt::format("-{:08x}-", id >> 32U); }

}  // namespace

Status CheckScheduleName(std::string_view name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
  };
  if (!name.empty() && name.size() <= kScheduleNameBytesMax && std::ranges::all_of(name, allowed))
    return Ok();
  return BadPlan(fmt::format("A schedule's name has 1 to {} lowercase letters, digits, '-' or '_'.",
                             kScheduleNameBytesMax));
}

Plan DefaultPlan() {
  Plan plan;
  plan.set_keep(7);
  plan.set_full_every(7);
  plan.set_verify(true);
  plan.set_bytes_per_second(24 * kMiB);
  return plan;
}

Status ApplyPlanOptions(const PlanOptions& options, Plan& plan) {
  const auto given = [&options](const char* name) {
    return options.contains(name) && !options.at(name).empty();
  };
  if (given("every") && given("cron")) return BadPlan("Pass either 'every' or 'cron', not both.");
  for (const auto& [name, value] : options) {
    if (std::ranges::any_of(value, [](unsigned char c) { return c < ' '; }))
      return BadPlan(fmt::format("'{}' contains a control character.", name));
    const Status set = SetPlanOption(name, value, plan);
    if (!set) return BadPlan(fmt::format("{} = '{}': {}.", name, value, set.error().message));
  }
  return CheckPlan(plan);
}

void ChangePlan(Schedule& schedule, Plan plan, std::uint64_t now_ms) {
  const Plan& old = schedule.plan();
  const bool same_backups = old.archive() && old.destination() == plan.destination() &&
                            old.endpoint_url() == plan.endpoint_url() &&
                            old.key_file() == plan.key_file() &&
                            std::ranges::equal(old.keyspaces(), plan.keyspaces());
  if (plan.archive() && !same_backups && !plan.paused()) schedule.set_requested_ms(now_ms);
  if (!plan.archive()) {
    schedule.clear_archive();
    schedule.clear_extra_ms();
  }
  *schedule.mutable_plan() = std::move(plan);
}

const Run* RunInProgress(const Schedule& schedule) {
  const bool running = schedule.runs_size() > 0 && schedule.runs(0).state() == Run::RUNNING;
  return running ? &schedule.runs(0) : nullptr;
}

std::optional<std::uint64_t> NextRunMs(const Schedule& schedule) {
  if (schedule.requested_ms() != 0) return schedule.requested_ms();
  if (schedule.plan().paused()) return std::nullopt;
  if (schedule.runs().empty()) return schedule.created_ms();
  const Run& last = schedule.runs(0);
  const std::uint64_t regular = NextRegularMs(schedule, last.started_ms());
  if (last.state() == Run::RUNNING) return regular;
  if (schedule.failures() > 0) {
    const std::uint64_t pause = kFirstRetryMs << std::min(schedule.failures() - 1, 20U);
    return std::min(regular, last.ended_ms() + std::min(pause, kRetryMaxMs));
  }
  if (schedule.plan().archive() && !schedule.has_archive()) return last.ended_ms();
  return schedule.extra_ms() != 0 ? std::min(regular, schedule.extra_ms()) : regular;
}

void BeginRun(Schedule& schedule, std::string_view name, const std::string& node,
              std::uint64_t now_ms) {
  Run run;
  run.set_number(schedule.runs().empty() ? 1 : schedule.runs(0).number() + 1);
  run.set_node(node);
  run.set_started_ms(now_ms);
  run.set_extra(schedule.requested_ms() == 0 && schedule.extra_ms() != 0 &&
                now_ms < NextRegularMs(schedule, schedule.last_success().started_ms()));
  run.set_backup(
      fmt::format("{}/{}", schedule.plan().destination(), BackupNameOf(name, schedule.id(), run)));
  schedule.clear_requested_ms();
  auto& runs = *schedule.mutable_runs();
  if (runs.size() >= kScheduleRunsKept) runs.RemoveLast();
  *runs.Add() = std::move(run);
  for (int i = runs.size() - 1; i > 0; --i) runs.SwapElements(i, i - 1);
}

void EndRun(Schedule& schedule, const Run& result, bool archives, std::uint64_t now_ms) {
  Run& run = *schedule.mutable_runs(0);
  run.MergeFrom(result);
  run.set_ended_ms(now_ms);
  run.set_state(run.error().empty() ? Run::SUCCEEDED : Run::FAILED);
  schedule.set_failures(run.error().empty() ? 0 : schedule.failures() + 1);
  if (!run.error().empty()) return;
  *schedule.mutable_last_success() = run;
  schedule.set_extras(run.extra() ? schedule.extras() + 1 : 0);
  schedule.clear_extra_ms();
  schedule.clear_archive();
  if (archives && schedule.plan().archive()) schedule.mutable_archive()->set_node(run.node());
}

void InterruptRun(Schedule& schedule, std::uint64_t now_ms) {
  Run result;
  result.set_error(fmt::format("Node {} stopped during the backup.", schedule.runs(0).node()));
  EndRun(schedule, result, /*archives=*/false, now_ms);
  schedule.mutable_runs(0)->set_state(Run::INTERRUPTED);
}

std::string FailureOf(const Schedule& schedule) {
  for (const Run& run : schedule.runs()) {
    if (run.state() == Run::RUNNING) continue;
    if (run.error().empty() || schedule.plan().paused()) break;
    return fmt::format("Run {} on {}: {}", run.number(), run.node(), run.error());
  }
  return "";
}

std::string DelayOf(const Schedule& schedule, std::uint64_t now_ms) {
  const Run* const running = RunInProgress(schedule);
  const std::optional<std::uint64_t> due_ms =
      running != nullptr ? NextRegularMs(schedule, running->started_ms()) : NextRunMs(schedule);
  if (!due_ms || now_ms <= *due_ms + kLateAfterMs) return "";
  if (running == nullptr) return fmt::format("A backup was due at {}.", ScheduleTimeText(*due_ms));
  return fmt::format("Run {} has been running on {} since {}.", running->number(), running->node(),
                     ScheduleTimeText(running->started_ms()));
}

std::string ArchiveProblemOf(const Schedule& schedule, std::uint64_t now_ms) {
  if (!schedule.has_archive() || schedule.plan().paused()) return "";
  if (!schedule.archive().error().empty()) return schedule.archive().error();
  const std::uint64_t until_ms =
      std::max(schedule.archive().until_ms(), schedule.last_success().ended_ms());
  if (now_ms <= until_ms + kLateAfterMs) return "";
  return fmt::format("The archive ends at {}.", ScheduleTimeText(until_ms));
}

std::string BackupNameOf(std::string_view name, std::uint64_t id, const Run& run) {
  return fmt::format("{}-{:%Y%m%dT%H%M%SZ}{}{}", name,
                     fmt::gmtime(static_cast<std::time_t>(run.started_ms() / 1000)), RunIdPart(id),
                     run.number());
}

std::optional<std::uint64_t> RunNumberOf(std::string_view backup_name, std::string_view name,
                                         std::uint64_t id) {
  constexpr std::size_t kTimeBytes = std::string_view("-20261231T020000Z").size();
  if (!backup_name.starts_with(name) || backup_name.size() < name.size() + kTimeBytes)
    return std::nullopt;
  const std::string_view rest = backup_name.substr(name.size() + kTimeBytes);
  const std::string part = RunIdPart(id);
  return rest.starts_with(part) ? text::ParseUnsigned(rest.substr(part.size())) : std::nullopt;
}

}  // namespace coterie::node
