#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "model/streams/declared_queue.h"
#include "model/streams/in_order.h"
#include "model/streams/settings.h"
#include "node/kind/queues.h"
#include "node/kind/streams.h"

// What SQS, the HTTP API and SQL must agree on about the queue that has its stream's name.

namespace coterie::node {

/// Its name among the queues of that stream. It keeps the order of keys if the stream's name ends
/// as that of such a queue does (model/streams/in_order.h).
inline std::string OwnQueueOf(std::string_view stream) {
  std::string own = "default";
  if (streams::IsInOrder(stream)) own += streams::kInOrderSuffix;
  return own;
}

/// A receipt is "PARTITION-OFFSET-NUMBER". Nullopt: it is none.
inline std::optional<Queues::Settlement> ReadReceipt(std::string_view receipt) {
  std::array<std::uint64_t, 3> parts{};
  for (std::uint64_t& part : parts) {
    const std::size_t end = std::min(receipt.find('-'), receipt.size());
    const std::string_view digits = receipt.substr(0, end);
    const auto [read, error] = std::from_chars(digits.begin(), digits.end(), part);
    if (error != std::errc() || read != digits.end()) return std::nullopt;
    receipt.remove_prefix(std::min(end + 1, receipt.size()));
  }
  if (!receipt.empty() || parts[0] > UINT32_MAX || parts[1] > INT64_MAX) return std::nullopt;
  return Queues::Settlement{.partition = static_cast<std::uint32_t>(parts[0]),
                            .offset = static_cast<std::int64_t>(parts[1]),
                            .receipt = parts[2]};
}

/// A delayed message holds back the retention of all later ones, so its delay is bounded. Error:
/// kInvalidArgument.
inline Status CheckMessageDelay(std::int64_t delay_ms, const streams::Limits& limits) {
  if (!limits.deletes || limits.keep_ms < 0 || delay_ms <= 0 || delay_ms < limits.keep_ms)
    return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("A delay of {} ms is not below the queue's retention of {} ms. Raise "
                          "its retention.ms (MessageRetentionPeriod), or set that to -1.",
                          delay_ms, limits.keep_ms));
}

/// Retention looks for delayed messages only in queues, so the stream must become one first.
inline runtime::Task<Status> DeclareAsQueue(Streams* all, std::string name, Instant deadline) {
  COT_CO_TRY(co_await all->CatchUp(deadline));
  const StreamInfo* const stream = all->Find(name);
  if (stream == nullptr || streams::IsDeclaredQueue(stream->settings)) co_return Ok();
  StreamInfo wanted{.name = std::move(name)};
  wanted.settings["queue.delay.ms"] = "0";
  const Status changed = co_await all->Change(std::move(wanted), deadline);
  // Whatever became of the change, no message was sent.
  if (!changed) co_return Fail(changed.error().code, changed.error().message);
  co_return Ok();
}

}  // namespace coterie::node
