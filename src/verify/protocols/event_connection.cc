#include "verify/protocols/event_connection.h"

#include <fmt/format.h>
#include <algorithm>
#include "base/coding.h"
#include "verify/workloads/log.h"

namespace coterie::verify {

Task<Status> EventConnection::Execute(check::Call* call) {
  // The share of acknowledged appends that are sent again, as if the response had been lost.
  constexpr double kResendShare = 0.125;
  if (!call->writes) {
    check::Action& poll = call->actions.front();
    poll.value = poll.position;
    co_return co_await Poll(&poll);
  }
  const auto conflicts = [](const Status& status) {
    return !status && status.error().code == ErrorCode::kWrongRevision;
  };
  Status appended = co_await Append(call);
  const bool unknown = !appended && appended.error().outcome == Outcome::kUnknown;
  if (unknown || (appended && target_.world->random().Chance(kResendShare))) {
    const std::vector<check::Action> first = call->actions;
    // The store recognizes the event IDs, so a conflict now would deny an acknowledged append.
    const Status again = co_await Append(call);
    if (appended && again && call->actions != first)
      call->wrong_reply = "An append got other revisions when it was resent.";
    if (again || (appended && conflicts(again))) appended = again;
  }
  call->rejected = conflicts(appended);
  co_return appended;
}

std::string EventConnection::EventId(const check::Action& send) const {
  return fmt::format("{:08x}-0000-4000-8000-{:012x}", Crc32c(target_.scratch),
                     send.value.value_or(0));
}

Status EventConnection::PlaceSends(std::span<check::Action> sends, std::int64_t last) {
  if (last < 0 || last > kLogOffsetMax)
    return FailUnknown(ErrorCode::kMalformed, "The append returned an invalid revision.");
  std::int64_t next = last + 1 - std::ssize(sends);
  for (check::Action& action : sends) action.position = next++;
  return Ok();
}

Status EventConnection::AddEvent(check::Action& poll, std::int64_t offset, std::int64_t value) {
  if (offset < 0 || offset > kLogOffsetMax)
    return Fail(ErrorCode::kMalformed, "An event has an invalid revision or position.");
  poll.positions.push_back(offset);
  poll.values.push_back(value);
  poll.value = std::max(poll.value.value_or(0), offset + 1);
  return Ok();
}

std::string EventStreamName(const Target& target, std::string_view log) {
  return fmt::format("{}_{}", target.scratch, log);
}

}  // namespace coterie::verify
