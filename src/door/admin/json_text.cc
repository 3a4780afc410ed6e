#include "door/admin/json_text.h"

#include <fmt/format.h>

#include "base/hint.h"
#include "json/writer.h"

namespace coterie::door::admin {
std::string ErrorJson(const Error& error) {
  const ErrorInfo& info = InfoOf(error.code);
  const json::Object body{
      {"code", CodeText(error.code)},
      {"outcome", error.outcome == Outcome::kUnknown ? "unknown" : "not applied"},
      {"message", error.message},
      {"cause", info.cause},
      {"hint", HintFor(error)}};
  return body.text() + "\n";
}

void AddCondition(const Conditions& conditions, std::string& body) {
  if (!body.starts_with(R"({"code":"COT-1)")) return;
  const auto* critical = conditions.critical();
  if (critical == nullptr) return;
  const ConditionInfo& info = InfoOf(critical->first.first);
  // A quote within a text is escaped: what closes the message is there once.
  body.insert(body.find(R"(","cause":)"), fmt::format(" ({}: {})", info.name, info.meaning));
}

int HttpStatusOf(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kPromiseContradiction:
    case ErrorCode::kBadBatch:
      return 400;
    case ErrorCode::kPermissionDenied:
    case ErrorCode::kRefusedOutsideDemo:
      return 403;
    case ErrorCode::kNoKeyspace:
    case ErrorCode::kNoNode:
    case ErrorCode::kKeyNotFound:
    case ErrorCode::kNoStream:
    case ErrorCode::kNoSaga:
    case ErrorCode::kNoTransaction:
    case ErrorCode::kOffsetOutOfRange:
    case ErrorCode::kNoView:
    case ErrorCode::kNoSchedule:
      return 404;
    case ErrorCode::kKeyspaceExists:
    case ErrorCode::kTooFewNodes:
    case ErrorCode::kTransactionExists:
    case ErrorCode::kStreamExists:
    case ErrorCode::kSagaState:
    case ErrorCode::kScheduleExists:
      return 409;
    case ErrorCode::kFeedBehind:
    case ErrorCode::kFeedPosition:
      return 410;
    case ErrorCode::kTooLarge:
      return 413;
    case ErrorCode::kSagaExists:
      return 422;
    case ErrorCode::kUnimplemented:
      return 501;
    case ErrorCode::kIo:
    case ErrorCode::kCorruptLog:
    case ErrorCode::kCorruptState:
      return 500;
    default:
      return 503;
  }
}

}  // namespace coterie::door::admin
