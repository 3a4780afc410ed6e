#include "verify/history_builder.h"

#include <fmt/format.h>
#include <algorithm>
#include "base/text.h"
#include "base/user_text.h"
#include "client/json.h"

namespace coterie::verify {
namespace {

/// Checkers can add two times or durations below this without an overflow.
constexpr std::int64_t kStoredTimeMax = std::int64_t{1} << 62;

std::size_t StoredBytes(const std::string& text) {
  return text.capacity() <= std::string().capacity() ? 0 : text.capacity();
}

template <class T>
std::size_t StoredBytes(const std::vector<T>& items) {
  return items.capacity() * sizeof(T);
}

}  // namespace

std::unexpected<Error> AtLine(std::size_t line, std::string_view why) {
  return Fail(ErrorCode::kInvalidArgument, fmt::format("line {}: {}", line, why));
}

Status HistoryBuilder::Expect(std::size_t entries) {
  expected_ = entries;
  if (entries <= kHistoryOperationsMax) return Ok();
  return Fail(ErrorCode::kTooLarge, "The history has over 1,200,000 operations.");
}

Status HistoryBuilder::Charge(std::size_t bytes) {
  bytes_ += bytes;
  if (bytes_ <= kHistoryMemoryMax) return Ok();
  return Fail(ErrorCode::kTooLarge, "The history needs over 1 GiB of memory.");
}

Status HistoryBuilder::Add(std::size_t line, check::Operation operation) {
  if (operation.invoke_ns < 0) return AtLine(line, "a time is negative");
  std::size_t bytes = sizeof(operation) + StoredBytes(operation.endpoint) +
                      StoredBytes(operation.error) + StoredBytes(operation.compares);
  for (const check::Compare& compare : operation.compares)
    bytes += StoredBytes(compare.key) + StoredBytes(compare.value);
  for (const auto* const branch : {&operation.success, &operation.failure}) {
    bytes += StoredBytes(*branch);
    for (const check::Step& step : *branch) {
      bytes += StoredBytes(step.key) + StoredBytes(step.value) + StoredBytes(step.seen);
      for (const check::KeyValue& seen : step.seen)
        bytes += StoredBytes(seen.key) + StoredBytes(seen.value);
    }
  }
  operations_.reserve(expected_);
  operations_.emplace_back(line, std::move(operation));
  return Charge(bytes);
}

Status HistoryBuilder::Add(std::size_t line, check::Call call) {
  const bool returned = call.return_ns != check::kNever;
  if (call.invoke_ns < 0 || (returned ? call.return_ns : call.invoke_ns) >= kStoredTimeMax)
    return AtLine(line, "a time is negative or too large");
  if (call.return_ns < call.invoke_ns) return AtLine(line, "the call returned before it began");
  if (!returned && call.outcome != check::Call::Outcome::kUnknown)
    return AtLine(line, "member \"return\" is missing");
  std::size_t bytes = sizeof(call) + StoredBytes(call.endpoint) + StoredBytes(call.error) +
                      StoredBytes(call.wrong_reply) + StoredBytes(call.actions);
  for (const check::Action& action : call.actions) {
    bytes += StoredBytes(action.f) + StoredBytes(action.key) + StoredBytes(action.values) +
             StoredBytes(action.positions);
  }
  trace_.reserve(expected_);
  trace_.push_back(std::move(call));
  return Charge(bytes);
}

Status HistoryBuilder::Finish(StoredHistory* stored) {
  if (size() == 0) return AtLine(1, "the file has no operations");
  if (!std::ranges::is_sorted(trace_, {}, &check::Call::invoke_ns))
    std::ranges::sort(trace_, {}, [](const check::Call& call) {
      return std::pair(call.invoke_ns, call.return_ns);
    });
  stored->trace = std::move(trace_);
  const auto order = [](const auto& one) { return std::pair(one.second.invoke_ns, one.first); };
  if (!std::ranges::is_sorted(operations_, {}, order)) std::ranges::sort(operations_, {}, order);
  stored->history.operations.reserve(operations_.size());
  for (auto& [line, operation] : operations_)
    stored->history.operations.push_back(std::move(operation));
  const Status valid = check::Validate(stored->history);
  if (valid) return Ok();
  std::string_view why = valid.error().message;  // "operation 3: ..."
  text::Cut(why, ' ');
  const std::size_t number = text::ParseUnsigned(text::Cut(why, ':')).value_or(0);
  return AtLine(operations_[number].first, cli::Printable(std::string(user_text::Trimmed(why))));
}

}  // namespace coterie::verify
