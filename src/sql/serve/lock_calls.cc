// How updates of strong table locks reach all reactors of all nodes (state/locks/README.md).
#include <utility>
#include <vector>

#include "runtime/at_once.h"
#include "sql/serve/server.h"
#include "sql/state/locks/lock_manager.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kLockUpdateTimeout = 2s;
constexpr Duration kSilentNodeProbeInterval = 200ms;
constexpr std::size_t kLockUpdatesAtOnce = 128;

Task<void> AddLockResponse(Task<Result<table_locks::Response>> asked, table_locks::Response* all) {
  const Result<table_locks::Response> part = co_await std::move(asked);
  if (part) CombineLockResponses(*part, all);
  if (!part) all->set_incomplete(true);
}

}  // namespace

void Server::ShareTableLocks(Database* database, const std::string& name, ShardId identity) {
  database->lock_manager().broadcast = [this, name, identity](table_locks::Update update) {
    update.set_database(name);
    update.set_identity(identity.value);
    return BroadcastLocks(std::move(update));
  };
}

Task<table_locks::Response> Server::BroadcastLocks(table_locks::Update update) {
  Task<Result<table_locks::Response>> asked;
  if (index_ == 0) {
    asked = UpdateLocksOfNodes(std::move(update));
  } else {
    asked = runtime::Ask<table_locks::Response>(
        siblings_->reactors[index_].lane, siblings_->reactors[0].lane,
        world_.Now() + LockManager::kTerm,
        [all = siblings_, update] { return all->servers[0]->UpdateLocksOfNodes(update); });
  }
  table_locks::Response all;
  co_await AddLockResponse(std::move(asked), &all);
  co_return all;
}

Task<Result<table_locks::Response>> Server::UpdateLocksOfNodes(table_locks::Update update) {
  std::vector<NodeId> nodes(1, directory_.self());
  const placement::ClusterMapPtr map = directory_.map();
  for (const auto& [id, node] : map->nodes) {
    if (id != directory_.self() && peers_ != nullptr) nodes.push_back(id);
  }
  const std::string body = update.SerializeAsString();
  table_locks::Response all;
  const auto ask = [&](std::size_t i) {
    return AddLockResponse(i == 0 ? UpdateLocksOfReactors(update) : UpdateLocksOf(nodes[i], body),
                           &all);
  };
  co_await runtime::ForEachAtOnce(&world_.executor(), nodes.size(), kLockUpdatesAtOnce, &ask);
  co_return all;
}

// A node that does not respond would delay every statement of a migration, so it is left out until
// it responds to a probe.
Task<Result<table_locks::Response>> Server::UpdateLocksOf(NodeId node, std::string body) {
  if (silent_nodes_.contains(node)) co_return Fail(ErrorCode::kTimedOut);
  const Instant began = world_.Now();
  const Result<std::string> answer = co_await peers_->Call(
      node, node::Method::kTableLocks, std::move(body), began + kLockUpdateTimeout);
  table_locks::Response response;
  // A node without the SQL front end has no sessions.
  if (answer ? response.ParseFromString(*answer) : answer.error().code == ErrorCode::kUnimplemented)
    co_return response;
  if (world_.Now() - began > kSilentNodeProbeInterval && silent_nodes_.insert(node).second)
    probing_.Spawn(ProbeSilentNode(node));
  co_return Fail(ErrorCode::kTimedOut);
}

Task<void> Server::ProbeSilentNode(NodeId node) {
  while (directory_.map()->nodes.contains(node)) {
    const Result<std::string> answer = co_await peers_->Call(node, node::Method::kTableLocks, "",
                                                             world_.Now() + kLockUpdateTimeout);
    if (answer || answer.error().code == ErrorCode::kUnimplemented) break;
    co_await runtime::Sleep(world_.executor(), kSilentNodeProbeInterval);
  }
  silent_nodes_.erase(node);
}

Task<Result<std::string>> Server::AnswerLockUpdate(std::string body) {
  table_locks::Update update;
  if (!update.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "an update of locks");
  COT_CO_ASSIGN(const table_locks::Response all, co_await UpdateLocksOfReactors(std::move(update)));
  co_return all.SerializeAsString();
}

Task<Result<table_locks::Response>> Server::UpdateLocksOfReactors(table_locks::Update update) {
  table_locks::Response all = ApplyLockUpdate(update);
  if (siblings_ == nullptr || siblings_->servers.size() == 1) co_return all;
  const Instant deadline = world_.Now() + kLockUpdateTimeout;
  const auto ask = [&](std::size_t before) {
    const std::size_t i = before + 1;
    const auto apply = [servers = siblings_, i, update] {
      // A reactor gets its server with the front end, after the node has started.
      Server* const server = servers->servers[i];
      return runtime::Ready<table_locks::Response>(
          server == nullptr ? table_locks::Response() : server->ApplyLockUpdate(update));
    };
    return AddLockResponse(
        runtime::Ask<table_locks::Response>(siblings_->reactors[0].lane,
                                            siblings_->reactors[i].lane, deadline, apply),
        &all);
  };
  const std::size_t others = siblings_->servers.size() - 1;
  co_await runtime::ForEachAtOnce(&world_.executor(), others, others, &ask);
  co_return all;
}

table_locks::Response Server::ApplyLockUpdate(const table_locks::Update& update) {
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Keyspace* const keyspace = map->Find(update.database());
  node::Ranges* const ranges = directory_.ranges();
  // A reactor that has yet to hear of the database reports the next update as missed.
  if (keyspace == nullptr || ranges == nullptr || keyspace->shards.empty() ||
      keyspace->shards.front().id.value != update.identity()) {
    return {};
  }
  // Looking up a known database destroys none, and so none that is sending an update.
  const auto known = databases_.find(update.database());
  if (known != databases_.end() && !known->second->host.dropped())
    return known->second->lock_manager().Apply(update);
  return DatabaseOf(update.database(), keyspace->shards.front().id, *ranges)
      ->lock_manager()
      .Apply(update);
}

}  // namespace coterie::sql
