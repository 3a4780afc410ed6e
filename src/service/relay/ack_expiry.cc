#include "service/relay/ack_expiry.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "clock/wall_interval.h"
#include "node/kind/queues.h"
#include "node/kind/ranges.h"
#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "service/relay/layout.h"
#include "service/relay/step.h"

namespace coterie::relay {

using runtime::JobStep;
using runtime::Task;

namespace {

constexpr Duration kAckExpiryInterval = std::chrono::minutes(1);
constexpr Duration kAckExpiryTimeout = 10s;
constexpr std::uint32_t kAcksOfStep = 500;
constexpr std::uint64_t kOrphanedAckMs = std::uint64_t{30} * 24 * 60 * 60 * 1000;

/// The first offset that the partition still has; nullopt: there is no such partition.
Task<Result<std::optional<std::int64_t>>> StartOfAckedPartition(const Host* host,
                                                                AckedMessage message) {
  const Instant now = host->world->Now();
  node::StreamPartition partition{.stream = std::move(message.topic), .number = message.partition};
  const auto read = co_await host->queues->Follow(std::move(partition), node::Queues::kEnd, 1, now,
                                                  now + kAckExpiryTimeout);
  if (read) co_return std::optional(read->extent.start);
  if (read.error().code == ErrorCode::kNoStream) co_return std::optional<std::int64_t>();
  co_return std::unexpected(read.error());
}

/// Looks at the first records of one partition from `*from` on, and advances that.
Task<Result<JobStep>> ExpireSomeAcks(const Host* host, const std::string* keyspace,
                                     std::string* from) {
  if (host->directory->control().IsBeingRestored(*keyspace))
    co_return JobStep::IdleFor(kAckExpiryInterval);
  COT_CO_ASSIGN(const auto transaction, host->directory->ranges()->Begin(
                                            *keyspace, {.isolation = txn::Isolation::kSnapshot},
                                            host->world->Now() + kAckExpiryTimeout));
  txn::ScanPart part{.begin = *from, .end = PrefixEnd(AckPrefix()), .limit = kAcksOfStep};
  COT_CO_ASSIGN(const txn::ScanPage page, co_await ScanFirst(transaction.get(), std::move(part)));
  if (page.items.empty()) {
    *from = AckPrefix();
    co_return JobStep::IdleFor(kAckExpiryInterval);
  }
  const std::optional<AckedMessage> first = ParseAckKey(page.items.front().key());
  if (!first) co_return Fail(ErrorCode::kCorruptState, "the key of an acknowledged message");
  COT_CO_ASSIGN(const auto start, co_await StartOfAckedPartition(host, *first));
  const std::string next_partition = AckKey(first->topic, first->partition + 1, 0);
  const std::string first_kept =
      start ? AckKey(first->topic, first->partition, *start) : next_partition;
  const std::uint64_t now_ms = clock::MiddleMs(host->world->DateNow());
  std::uint64_t removed = 0;
  for (const txn::Item& item : page.items) {
    COT_CO_ASSIGN(const auto acked, ParseRow<effects::Acknowledged>(item.value()));
    if (item.key() >= first_kept || (!start && acked.time_ms() + kOrphanedAckMs > now_ms)) break;
    COT_CO_TRY(transaction->Remove(item.key()));
    ++removed;
  }
  if (removed > 0) COT_CO_TRY(co_await transaction->Commit());
  *from = removed == page.items.size() ? page.items.back().key() + '\0' : next_partition;
  co_return JobStep::Continue({.done = removed, .backlog = 1});
}

}  // namespace

Task<void> ExpireAcks(const Host* host, std::string keyspace) {
  std::string from = AckPrefix();
  const auto step = [&] { return ExpireSomeAcks(host, &keyspace, &from); };
  runtime::JobSpec spec{.kind = runtime::JobKind::kExpiry,
                        .subject = "acknowledged messages of " + keyspace};
  co_await runtime::RunJob(host->world, std::move(spec), step, kAckExpiryInterval);
}

}  // namespace coterie::relay
