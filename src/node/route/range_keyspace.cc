#include "node/route/range_keyspace.h"

#include <utility>

#include "node/control/default_database.h"

namespace coterie::node {

namespace {
constexpr std::uint32_t kReplicas = 3;
}  // namespace

runtime::Task<Status> MakeRangeKeyspace(const Directory* directory, Control* control,
                                        std::string name, Instant deadline,
                                        std::uint32_t redis_database) {
  // Of a new cluster it is not known at once how many copies there can be.
  while (directory->map()->nodes.empty()) {
    const bool notified = co_await directory->changed().WaitUntil(deadline);
    if (!notified) co_return Fail(ErrorCode::kNoLeader, "the cluster map is not there yet");
  }
  const auto nodes = static_cast<std::uint32_t>(directory->map()->nodes.size());
  keyspace::Promise promise{.name = std::move(name), .partition = keyspace::Partition::kRange};
  promise.redis_database = redis_database == keyspace::kNoRedisDatabase
                               ? DefaultRedisDatabase(*directory->map())
                               : redis_database;
  promise.replicas = nodes >= kReplicas ? kReplicas : 1;
  const Status made = co_await control->CreateKeyspace(std::move(promise), deadline);
  co_return made || made.error().code == ErrorCode::kKeyspaceExists ? Ok() : made;
}

runtime::Task<Status> RemoveSome(RangeTransaction* transaction, std::string begin, std::string end,
                                 std::size_t enough, RemovedPart* removed) {
  *removed = {.next = std::move(begin)};
  do {
    ScanPart part{.begin = std::move(removed->next), .end = end, .limit = 1000};
    COT_CO_ASSIGN(ScanPage page, co_await transaction->ScanSome(std::move(part)));
    for (txn::Item& item : page.items) {
      COT_CO_TRY(transaction->Remove(std::move(*item.mutable_key())));
    }
    removed->records += page.items.size();
    removed->next = std::move(page.next);
  } while (!removed->next.empty() && removed->records < enough);
  co_return Ok();
}

}  // namespace coterie::node
