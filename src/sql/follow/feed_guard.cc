#include "sql/follow/feed_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "coterie/sql.pb.h"
#include "keyspace/promise.h"
#include "node/control/control.h"
#include "sql/catalog/layout.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kFeedGuardTimeout = 5s;

bool IsSecuredEntry(const txn::Item& item) {
  catalog::Entry entry;
  return !entry.ParseFromString(item.value()) || entry.relation().row_security();
}

std::unexpected<Error> DenySecuredFeed(const std::string& keyspace) {
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("Database '{}' has row-level security, or had it at that position. Its "
                          "change feed needs BYPASSRLS or admin permission on it.",
                          keyspace));
}

}  // namespace

Task<Status> FeedGuard::Examine(node::RangeTransaction* reader, Examined* known) {
  COT_CO_ASSIGN(const std::optional<std::string> stored, co_await reader->Get(VersionKey()));
  const std::string version = stored.value_or("");
  if (version == known->version) co_return Ok();
  const std::string prefix = EntryKey(0).substr(0, 2);
  COT_CO_ASSIGN(const auto entries, co_await reader->Scan(prefix, PrefixEnd(prefix), 0));
  known->version = version;
  known->has_row_security = std::ranges::any_of(entries, IsSecuredEntry);
  co_return Ok();
}

Task<Result<feed::Page>> FeedGuard::Check(runtime::World* world, const node::Directory* directory,
                                          std::string name, feed::Page page) {
  if (page.row_security()) co_return DenySecuredFeed(name);
  const placement::ClusterMapPtr map = directory->map();
  const placement::Keyspace* const found = map->Find(name);
  if (found == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
  if (found->promise.partition != keyspace::Partition::kRange) co_return page;
  // Its rows may have arrived before its catalog.
  if (directory->control().IsBeingRestored(name)) co_return Fail(ErrorCode::kBeingRestored, name);
  std::erase_if(examined_, [&map](const auto& one) {
    const placement::Keyspace* const now = map->Find(one.first);
    return now == nullptr || now->shards.front().id != one.second.identity;
  });
  Examined known{.identity = found->shards.front().id, .version = ""};
  if (const auto cached = examined_.find(name); cached != examined_.end()) known = cached->second;
  const auto examine = [&known](node::RangeTransaction& reader) {
    return Examine(&reader, &known);
  };
  COT_CO_TRY(co_await directory->ranges()->Run(name, examine, world->Now() + kFeedGuardTimeout));
  examined_[name] = known;
  if (known.has_row_security) co_return DenySecuredFeed(name);
  // RowFeed passes them on as they are while the keyspace has no catalog.
  auto& changes = *page.mutable_changes();
  const auto is_raw = [](const feed::Change& change) { return change.key().starts_with(kLayout); };
  changes.erase(std::remove_if(changes.begin(), changes.end(), is_raw), changes.end());
  co_return page;
}

}  // namespace coterie::sql
