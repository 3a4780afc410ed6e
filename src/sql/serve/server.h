#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/control/control.h"
#include "node/route/directory.h"
#include "runtime/world.h"
#include "sql/serve/database_keyspaces.h"
#include "sql/serve/notifier.h"
#include "sql/serve/shared_trees.h"
#include "sql/session.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/cluster_services.h"
#include "sql/state/database.h"
#include "sql/state/offloader.h"

namespace coterie::table_locks {
class Response;
class Update;
}  // namespace coterie::table_locks

namespace coterie::sql {

/// Databases as one reactor serves them: each is the keyspace of its name, which is partitioned by
/// range. `postgres` comes into being when somebody first wants it.
class Server {
 public:
  /// All outlive it; it outlives its sessions. `peers` null: a node alone; `access` null: there are
  /// no users.
  Server(runtime::World& world, const node::Directory& directory, node::Control& control,
         node::Peers* peers = nullptr, node::AccessControl* access = nullptr);

  /// The servers on the reactors of one node. Each element is used only on its reactor.
  struct Siblings {
    const node::Reactors& reactors;
    std::vector<Server*> servers;
  };
  /// Makes this the server of one of several reactors, before its first session. They share
  /// notifications, catalogs and statistics. Only the first has `peers`.
  void Join(std::shared_ptr<Siblings> siblings, std::size_t index);

  /// What redis() does in databases that are connected to from now on; it outlives all statements.
  void SetKeyCommands(node::KeyCommands* commands) { key_commands_ = commands; }
  /// What the functions of schema `coterie` use. Call it before the first session.
  void SetServices(ClusterServices services, std::shared_ptr<node::RelayClient> relay) {
    relay_ = std::move(relay);
    services_ = std::move(services);
    services_.relay = relay_.get();
  }
  /// `request` gets the name of a database that waits for the migration. For the first reactor's.
  void OnMigrationWanted(std::function<void(const std::string&)> request) {
    request_migration_ = std::move(request);
  }
  /// Where statements put rows that do not fit in memory.
  void SetTempDir(std::string directory) { temp_dir_ = std::move(directory); }

  /// See NewSession. Errors also: 57P03, there is no majority that could make the keyspace.
  runtime::Task<SqlResult<std::unique_ptr<Session>>> Connect(SessionStart start);

  /// The sessions and statements of this reactor, through which those of all are reached.
  Monitor& monitor() { return *monitor_; }
  /// What the process IDs of this node count from (activity/process_ids.h).
  std::int32_t process_base() const;
  /// Obeys a CancelRequest for a session of any reactor and node. It returns once that is done, or
  /// after a few seconds.
  runtime::Task<void> Cancel(std::int32_t process, std::int32_t key);
  /// See Database::Host::catalog_of.
  runtime::Task<SqlResult<CatalogPtr>> LatestCatalogOf(std::string name);
  /// It counts as in use while the result is held. Errors: 3D000; 57P03, it is being restored.
  SqlResult<std::shared_ptr<Database>> OpenDatabase(const std::string& name);
  /// For a session that is no connection of the PostgreSQL protocol.
  std::int32_t NextProcess();

 private:
  runtime::Task<SqlStatus> MakeKeyspace(std::string name);
  /// See Database::Host.
  runtime::Task<SqlStatus> Drop(std::string name, bool force);
  std::vector<std::string> DatabaseNames() const;
  /// `identity`: the keyspace's first shard, which no other keyspace ever has.
  std::shared_ptr<Database> DatabaseOf(const std::string& name, ShardId identity,
                                       node::Ranges& ranges);
  void ShareKeyspaces(Database* database);
  /// Their sessions keep them until they end, at their next statement.
  void ForgetDropped();
  /// Has the servers of the other reactors run `work`, soon and in order.
  void TellSiblings(const std::function<void(Server&)>& work) const;
  /// The same with their Database of that name, which is created if need be.
  void TellSiblings(const std::string& name, ShardId identity,
                    std::function<void(Database&)> work) const;
  void Deliver(std::string_view database, std::span<const Notifier::Notification> all);
  void MissNotifications();
  /// Ends the sessions that listen if the node is cut off, for as long as there are any.
  runtime::Task<void> WatchListeners();
  /// Passes on what a transaction of this reactor has notified.
  void Notify(const std::string& database, std::span<const Notifier::Notification> all);
  /// Connects a new database to the other reactors and nodes, and has it refresh its statistics.
  void ShareStatistics(Database* database, const std::string& name);
  /// Returns once the other reactors have run what this one has told them.
  runtime::Task<void> FlushSiblings();
  /// Tells the other nodes, once: one that misses it reads the record again within a minute of use.
  void AnnounceStatistics(const std::string& message);
  runtime::Task<void> SendStatisticsNews(NodeId to, std::string message);
  void ReloadStatistics(std::string_view message);
  // lease_calls.cc. An answer is a timestamp in eight bytes.
  void ShareLeases(Database* database, const std::string& name);
  runtime::Task<std::optional<clock::HybridTime>> RevokeLeases(std::string name, NodeId node,
                                                               Instant deadline);
  runtime::Task<Result<std::string>> CallLeaseHolder(std::string name, NodeId node,
                                                     Instant deadline);
  runtime::Task<Result<std::string>> GiveUpAllLeases(std::string name, Instant deadline);
  runtime::Task<Result<clock::HybridTime>> GiveUpLease(std::string name);
  // lock_calls.cc. All but the first two and the last run on the reactor that has the peers.
  void ShareTableLocks(Database* database, const std::string& name, ShardId identity);
  runtime::Task<table_locks::Response> BroadcastLocks(table_locks::Update update);
  runtime::Task<Result<table_locks::Response>> UpdateLocksOfNodes(table_locks::Update update);
  runtime::Task<Result<table_locks::Response>> UpdateLocksOf(NodeId node, std::string body);
  runtime::Task<void> ProbeSilentNode(NodeId node);
  runtime::Task<Result<std::string>> AnswerLockUpdate(std::string body);
  runtime::Task<Result<table_locks::Response>> UpdateLocksOfReactors(table_locks::Update update);
  table_locks::Response ApplyLockUpdate(const table_locks::Update& update);
  // activity_calls.cc
  void ServeActivity();
  /// The node's bound on clients, which its first reactor keeps.
  runtime::Task<Result<std::size_t>> ConnectionsMax();
  /// See Monitor::AskCluster.
  runtime::Task<activity::Report> AskCluster(activity::Request request);
  /// The same on the reactor that has the peers.
  runtime::Task<Result<activity::Report>> AskNodes(activity::Request request);
  runtime::Task<Result<activity::Report>> AskNode(NodeId node, const activity::Request* request);
  runtime::Task<activity::Report> AskReactors(activity::Request request);
  runtime::Task<Result<std::string>> AnswerNode(std::string body);
  bool HasSessions(const std::string& name);
  /// On any reactor.
  runtime::Task<bool> IsInUse(std::string name);

  runtime::World& world_;
  const node::Directory& directory_;
  node::Control& control_;
  node::Peers* const peers_;
  node::AccessControl* const access_;
  node::KeyCommands* key_commands_ = nullptr;
  std::shared_ptr<node::RelayClient> relay_;
  ClusterServices services_;  // without a directory: there are only tables
  std::string temp_dir_;
  std::function<void(const std::string&)> request_migration_;
  std::shared_ptr<Siblings> siblings_;  // null: the node has one reactor
  std::size_t index_ = 0;
  const Instant started_ = world_.BootNow();
  const std::shared_ptr<Offloader> offloader_ = std::make_shared<Offloader>(world_);
  const std::shared_ptr<Monitor> monitor_ = std::make_shared<Monitor>(world_);
  DatabaseKeyspaces keyspaces_{world_, directory_, control_, *monitor_};
  SharedTrees trees_;
  std::int32_t last_process_ = 0;  // of NextProcess, on this reactor
  std::map<std::string, std::shared_ptr<Database>, std::less<>> databases_;
  std::set<NodeId> silent_nodes_;  // that get no updates of table locks
  // Last: they use the databases.
  std::optional<Notifier> notifier_;
  runtime::Scope watching_;
  runtime::Scope announcing_;
  runtime::Scope probing_;
};

}  // namespace coterie::sql
