#include "node/route/log_reads.h"

#include <algorithm>
#include <string>

#include "node/route/mutants.h"
#include "runtime/sync.h"

namespace coterie::node {

using keyspace::ReadLevel;
using runtime::Task;

namespace {
std::uint64_t RevisionOf(KvKeyspace& keyspace) {
  return static_cast<std::uint64_t>(keyspace.store().revision());
}

Error Moved() {
  return {ErrorCode::kNotReplica, Outcome::kNotApplied, "the keyspace has just moved"};
}
}  // namespace

Task<Status> LogReads::Await(LogNeed need, Instant deadline) {
  KvKeyspace* const keyspace = find_();
  if (keyspace == nullptr) co_return std::unexpected(Moved());
  switch (need.read.level) {
    case ReadLevel::kLinearizable:
      break;
    case ReadLevel::kSequential:
    case ReadLevel::kCausal:
    case ReadLevel::kSession: {
      if (COT_ROUTE_MUTANT(kNoSession)) co_return Ok();
      if (need.seen == 0) break;
      if (RevisionOf(*keyspace) >= need.seen) co_return Ok();
      const Instant until = std::min(deadline, world_.Now() + kPatience);
      const bool here = co_await AwaitRevision(need.seen, until);
      if (here) co_return Ok();
      break;
    }
    case ReadLevel::kBounded:
      if (need.read.versions > 0) {
        Status near = co_await AwaitAllBut(need.read.versions, deadline);
        co_return near;
      }
      if (IsYounger(std::chrono::milliseconds(need.read.age_ms))) co_return Ok();
      break;
    case ReadLevel::kEventual:
      keyspace->replica().CatchUp();
      co_return Ok();
  }
  Status ready = co_await AskLeader(deadline);
  co_return ready;
}

/// A primary's copy that must let go of what its successor has not got begins anew: then what was
/// confirmed says nothing.
bool LogReads::IsYounger(Duration age) const {
  if (COT_ROUTE_MUTANT(kBoundedForever) && confirmed_ > 0) return true;
  return confirmed_ > 0 && world_.BootNow() - confirmed_at_ <= age &&
         RevisionOf(*find_()) >= confirmed_;
}

Task<bool> LogReads::AwaitRevision(std::uint64_t revision, Instant until) {
  const std::string all(1, '\0');  // as etcd writes "from the first key" and "to the last"
  runtime::Notification changed(world_.executor());
  for (;;) {
    KvKeyspace* const keyspace = find_();
    if (keyspace == nullptr) co_return false;
    keyspace->replica().CatchUp();
    if (RevisionOf(*keyspace) >= revision) co_return true;
    // While somebody watches, what is committed is applied at once.
    const auto watcher = keyspace->store().Watch(
        {.key = all, .range_end = all, .start = static_cast<kv::Revision>(revision)}, changed);
    const bool in_time = co_await changed.WaitUntil(until);
    if (!in_time) co_return false;
  }
}

Task<Status> LogReads::AwaitAllBut(std::uint32_t versions, Instant deadline) {
  KvKeyspace* const keyspace = find_();
  if (keyspace == nullptr) co_return std::unexpected(Moved());
  const std::uint64_t entries = COT_ROUTE_MUTANT(kBoundedForever) ? UINT32_MAX : versions;
  Status near = co_await keyspace->replica().ReadBarrierWithin(entries, deadline);
  if (find_() == nullptr) co_return std::unexpected(Moved());
  co_return near;
}

Task<Status> LogReads::AskLeader(Instant deadline) {
  const Instant asked = world_.BootNow();
  KvKeyspace* keyspace = find_();
  if (keyspace == nullptr) co_return std::unexpected(Moved());
  const Status ready = co_await keyspace->replica().ReadBarrier(deadline);
  keyspace = find_();
  if (keyspace == nullptr) co_return std::unexpected(Moved());
  if (!ready || asked < confirmed_at_) co_return ready;
  confirmed_at_ = asked;
  confirmed_ = RevisionOf(*keyspace);
  co_return Ok();
}

}  // namespace coterie::node
