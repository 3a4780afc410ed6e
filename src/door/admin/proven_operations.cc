// The steps of `coterie kv` on a keyspace whose nodes may lie: this node signs for the user.

#include <utility>

#include "door/admin/key_operations.h"
#include "door/admin/proven.h"
#include "door/admin/reply.h"
#include "node/kind/proven.h"

namespace coterie::door::admin {
namespace {

using node::RangeOperation;
using Kind = RangeOperation::Kind;

/// Nothing is written where something is not as expected; that it is so is looked at all the same.
std::vector<proven::Step> ProvenStepsOf(const OptimisticAttempt& attempt) {
  using Step = proven::Step;
  std::vector<Step> steps;
  steps.reserve(attempt.read.size() + attempt.written.size());
  for (const auto& [key, value] : attempt.read) steps.push_back({Step::Kind::kExpect, key, value});
  if (!attempt.unexpected.empty()) return steps;
  for (const auto& [key, value] : attempt.written) {
    steps.push_back({value ? Step::Kind::kPut : Step::Kind::kDelete, key, value});
  }
  return steps;
}

runtime::Task<net::HttpResponse> Scan(node::ProvenRegisters* registers, RangeOperation scan,
                                      Instant deadline) {
  if (scan.reverse) co_return Refuse(ErrorCode::kUnimplemented, "backwards on a pbft keyspace");
  const std::size_t limit = scan.limit == 0 ? node::kScanItemsMax : scan.limit;
  json::Array items;
  std::size_t count = 0;
  for (bool more = true; more && count < limit;) {
    const auto listing = co_await registers->List(scan.key, scan.end, deadline);
    if (!listing) co_return Refuse(listing.error());
    for (const auto& [key, value] : listing->items) {
      if (count++ == limit) break;
      items.Add({{"key", key}, {"value", value}});
    }
    more = listing->more;
    if (more) scan.key = listing->items.back().first + '\0';
  }
  co_return JsonReply({{"committed", true},
                       {"results", json::Array().Add(node::ScanResultOf(scan, items, count))}});
}

}  // namespace

runtime::Task<net::HttpResponse> TransactProven(node::ProvenRegisters* registers,
                                                std::vector<RangeOperation> operations,
                                                Instant deadline) {
  const bool scans = std::ranges::any_of(
      operations, [](const RangeOperation& operation) { return operation.kind == Kind::kScan; });
  if (scans && operations.size() == 1) {
    net::HttpResponse listed = co_await Scan(registers, std::move(operations.front()), deadline);
    co_return listed;
  }
  if (scans) {
    co_return Refuse(ErrorCode::kUnimplemented,
                     "On a pbft keyspace a scan is the only step: others may write in between.");
  }
  for (;;) {
    OptimisticAttempt attempt{
        .peek = [registers](const std::string& key) { return registers->Peek(key); }};
    for (const RangeOperation& operation : operations) {
      const Status done = attempt.Do(operation);
      if (!done) co_return Refuse(done.error());
    }
    // Somebody was faster, or this node was behind: by now it knows what it did not.
    const auto other = co_await registers->Transact(ProvenStepsOf(attempt), deadline);
    if (!other) co_return Refuse(other.error());
    if (!*other) co_return attempt.Response();
  }
}

}  // namespace coterie::door::admin
