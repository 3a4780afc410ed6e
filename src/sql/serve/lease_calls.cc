// How a schema change reaches the leases of all reactors of a node (state/catalog_lease.h).
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "base/feature.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"
#include "sql/serve/server.h"
#include "sql/state/catalog_lease.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool HasPlacedTablespace(const placement::Keyspace& keyspace) {
  const std::string end =
      StorageKey(kFirstTablespaceStorage + (kTablespacesMax * kTablespaceStorages));
  for (auto shard = std::prev(keyspace.shards.UpperBound(StorageKey(kFirstTablespaceStorage)));
       shard != keyspace.shards.end() && shard->begin < end; ++shard) {
    if (shard->placement) return true;
  }
  return false;
}

}  // namespace

void Server::ShareLeases(Database* database, const std::string& name) {
  database->host.has_tablespaces = [this, name] {
    const placement::ClusterMapPtr map = directory_.map();
    const placement::Keyspace* const keyspace = map->Find(name);
    return keyspace != nullptr && HasPlacedTablespace(*keyspace);
  };
  database->host.node = directory_.self().value;
  database->host.may_lease = [this, name] {
    return world_.BootNow() >= started_ + CatalogLease::kQuarantine &&
           !control_.IsBeingRestored(name);
  };
  database->host.revoke_leases = [this, name](std::uint64_t node, Instant deadline) {
    return RevokeLeases(name, NodeId(node), deadline);
  };
}

Task<std::optional<clock::HybridTime>> Server::RevokeLeases(std::string name, NodeId node,
                                                            Instant deadline) {
  Task<Result<std::string>> asked;
  if (node == directory_.self()) {
    asked = GiveUpAllLeases(std::move(name), deadline);
  } else if (peers_ != nullptr || siblings_ == nullptr) {
    asked = CallLeaseHolder(std::move(name), node, deadline);
  } else {
    asked =
        runtime::Ask<std::string>(siblings_->reactors[index_].lane, siblings_->reactors[0].lane,
                                  deadline, [all = siblings_, name, node, deadline] {
                                    return all->servers[0]->CallLeaseHolder(name, node, deadline);
                                  });
  }
  const Result<std::string> answer = co_await std::move(asked);
  if (!answer) co_return std::nullopt;
  std::string_view bytes = *answer;
  const std::optional<std::uint64_t> used = GetBigEndian64(bytes);
  if (!used) co_return std::nullopt;
  co_return clock::HybridTime(*used);
}

Task<Result<std::string>> Server::CallLeaseHolder(std::string name, NodeId node, Instant deadline) {
  if (peers_ == nullptr) co_return Fail(ErrorCode::kConnectFailed);
  co_return co_await peers_->Call(node, node::Method::kCatalogLease, std::move(name), deadline);
}

Task<Result<std::string>> Server::GiveUpAllLeases(std::string name, Instant deadline) {
  COT_CO_ASSIGN(clock::HybridTime used, co_await GiveUpLease(name));
  for (std::size_t i = 0; siblings_ != nullptr && i < siblings_->servers.size(); ++i) {
    if (i == index_) continue;
    auto asked = runtime::Ask<clock::HybridTime>(
        siblings_->reactors[index_].lane, siblings_->reactors[i].lane, deadline,
        [all = siblings_, i, name] { return all->servers[i]->GiveUpLease(name); });
    COT_CO_ASSIGN(const clock::HybridTime there, co_await std::move(asked));
    used = std::max(used, there);
  }
  std::string answer;
  PutBigEndian64(answer, used.value);
  co_return answer;
}

Task<Result<clock::HybridTime>> Server::GiveUpLease(std::string name) {
  // The process before this one may have had a lease, and commits that are still on their way.
  if (world_.BootNow() < started_ + CatalogLease::kQuarantine) co_return Fail(ErrorCode::kTimedOut);
  const auto found = databases_.find(name);
  if (found == databases_.end()) co_return clock::HybridTime();
  const std::shared_ptr<Database> database = found->second;
  const std::optional<clock::HybridTime> used = co_await database->lease().GiveUp();
  if (!used) co_return Fail(ErrorCode::kTimedOut);
  co_return *used;
}

}  // namespace coterie::sql
