// A client of SimulatedRanges flushes writes that it then rolls back, and reads beside them.
#include <fmt/format.h>

#include <iterator>

#include "base/assert.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

namespace {
constexpr std::string_view kRolledBack = "-3";
}  // namespace

bool SimulatedRanges::BeginDetour(Running& running) {
  if (!streams_ || running.own.empty() || random_.Chance(0.8)) return false;
  Transaction& transaction = running.transaction;
  Detour& detour = running.detour.emplace();
  // A calm run relies on all clients taking their keys in the same order.
  detour.key = calm_ || random_.Chance(0.5) ? std::prev(running.own.end())->first
                                            : KeyAt(random_.Below(kKeys));
  detour.pin = transaction.Pin();
  detour.savepoint = transaction.Mark();
  COT_ASSERT(transaction.Put(detour.key, std::string(kRolledBack)).has_value());
  transaction.Flush({}, Tick(running.node));
  return true;
}

void SimulatedRanges::CheckDetourRead(Running& running) {
  const ScanPage page = running.transaction.TakePage();
  const std::string seen = page.items.empty() ? "" : page.items.front().value();
  const auto own = running.own.find(running.detour->key);
  if (own == running.own.end() ? seen != kRolledBack : seen == own->second) return;
  too_long_ = fmt::format("a transaction read \"{}\" in {} from before its savepoint", seen,
                          running.detour->key);
}

void SimulatedRanges::GoOnWithDetour(Running& running) {
  Transaction& transaction = running.transaction;
  Detour& detour = *running.detour;
  const ScanPart part{.begin = detour.key, .end = detour.key + '\0', .limit = 1};
  switch (detour.step++) {
    case 0:
      transaction.SetReadView({.before = detour.pin});
      return transaction.Read(part);
    case 1:
      CheckDetourRead(running);
      transaction.SetReadView({});
      transaction.Unpin(detour.pin);
      COT_ASSERT(transaction.GoBackSome(detour.savepoint, 1));
      return transaction.UndoFlushed(detour.savepoint);
    case 2:
      transaction.Release(detour.savepoint);
      return transaction.Read(part);
    default:
      CheckDetourRead(running);
      running.detour.reset();
      ++rolled_back_;
  }
}

void SimulatedRanges::GuardReads(Running& running) {
  if (!guards_reads_ || running.transaction.at() == clock::HybridTime()) return;
  for (const auto& step : running.record.steps) {
    Span span;
    span.set_begin(step.key);
    span.set_end(step.key + '\0');
    running.transaction.Guard(std::move(span), running.transaction.at());
  }
}

}  // namespace coterie::txn::testing
