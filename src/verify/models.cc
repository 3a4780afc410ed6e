#include "verify/models.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <string_view>
#include "check/list_append.h"
#include "check/log.h"
#include "check/pipeline.h"
#include "verify/workloads/leases.h"
#include "verify/workloads/locks.h"
#include "verify/workloads/queue.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/sets.h"
#include "verify/workloads/watches.h"

namespace coterie::verify {
namespace {

/// Error kInvalidArgument, also for an empty trace: the checker has no such level.
using ModelChecker = Result<check::Findings> (*)(const check::Trace& trace, std::string_view level,
                                                 const check::Expired& expired);

const std::map<std::string_view, ModelChecker>& ModelCheckers() {
  static const std::map<std::string_view, ModelChecker> checkers{
      // In alphabetical order.
      {"counter", CheckCounterTrace},
      {"lease", CheckLeaseTrace},
      {"list-append", check::CheckListAppend},
      {"lock", CheckLockTrace},
      {"log", check::CheckLogs},
      {"pipeline", check::CheckPipeline},
      {"queue", CheckQueueTrace},
      {"register", CheckRegisterTrace},
      {"set", CheckSetTrace},
      {"watch", CheckWatchTrace},
  };
  return checkers;
}

/// The calls of a trace, without the final ones.
struct CallCounts {
  explicit CallCounts(const check::Trace& trace, bool only_ended = false) {
    for (const check::Call& call : trace) {
      const bool in_progress =
          call.outcome == check::Call::Outcome::kUnknown && call.return_ns == check::kNever;
      if (call.final || IsInputOfPipeline(call) || (only_ended && in_progress)) continue;
      ++calls;
      succeeded += call.ok() ? 1 : 0;
      // Losing a conflict is no failure of the server.
      writes += call.writes && !call.rejected ? 1 : 0;
      written += call.writes && call.ok() ? 1 : 0;
      if (call.actions.empty() || call.actions.front().f != check::kMigrate) continue;
      ++migrations;
      migrated += call.ok() ? 1 : 0;
    }
  }
  bool writes_fail() const { return written * kCallsPerSuccessMax < writes; }
  bool migrations_fail() const { return migrations > 0 && migrated == 0; }
  bool calls_fail() const { return succeeded * kCallsPerSuccessMax < calls; }

  std::size_t calls = 0;
  std::size_t succeeded = 0;
  std::size_t writes = 0;
  std::size_t written = 0;
  std::size_t migrations = 0;
  std::size_t migrated = 0;
};

}  // namespace

bool IsInputOfPipeline(const check::Call& call) {
  return !call.actions.empty() && call.actions.front().f == check::kPipelineProduce;
}

std::string LackOfProgress(const check::Trace& trace) {
  const CallCounts counts(trace);
  if (counts.written < kSuccessfulWritesMin || counts.writes_fail())
    return fmt::format("Too little progress: only {} of {} writes succeeded.", counts.written,
                       std::ranges::count(trace, true, &check::Call::writes));
  if (counts.calls_fail())
    return fmt::format("Too little progress: only {} of {} calls succeeded.", counts.succeeded,
                       counts.calls);
  if (counts.migrations_fail())
    return fmt::format("Too little progress: none of {} migrations succeeded.", counts.migrations);
  return "";
}

bool NeedsMoreTime(const check::Trace& trace) {
  // On a slow server, the first calls may all be in progress still.
  const CallCounts counts(trace, /*only_ended=*/true);
  const bool fails = counts.calls >= 2 * kCallsPerSuccessMax && counts.calls_fail();
  const bool lacks = counts.written < kSuccessfulWritesMin || CallCounts(trace).migrations_fail();
  return lacks && !counts.writes_fail() && !fails;
}

Result<check::Findings> CheckStoredTrace(const check::Trace& trace, const Model& model,
                                         const check::Expired& expired) {
  const auto checker = ModelCheckers().find(model.checker);
  if (checker == ModelCheckers().end())
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("There is no checker named '{}'.", model.checker));
  COT_ASSIGN(check::Findings findings, checker->second(trace, model.level, expired));
  // The checker of registers has added them, because they also decide its levels.
  if (model.checker != "register") check::AddWrongReplies(trace, findings);
  return findings;
}

Result<check::Findings> CheckTrace(const check::Trace& trace, const Model& model,
                                   const check::Expired& expired) {
  COT_ASSIGN(check::Findings findings, CheckStoredTrace(trace, model, expired));
  if (std::string lack = LackOfProgress(trace); !lack.empty()) findings.undecided = std::move(lack);
  return findings;
}

bool IsKnownModel(const Model& model) {
  return CheckStoredTrace({}, model, [] { return false; }).has_value();
}

}  // namespace coterie::verify
