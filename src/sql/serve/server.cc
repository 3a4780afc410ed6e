#include "sql/serve/server.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/feature.h"
#include "resilience/backoff.h"
#include "service/relay/relay_client.h"
#include "sql/catalog/collations.h"
#include "sql/serve/sql_session.h"
#include "sql/state/logins.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/state/stored_settings.h"
#include "sql/types/reals.h"

namespace coterie::sql {

using runtime::Task;

namespace {
constexpr std::string_view kDefault = "postgres";
constexpr Duration kPatience = 10s;
constexpr Duration kSessionsEndWithin = 5s;  ///< as long as PostgreSQL's DROP DATABASE waits
constexpr Duration kListenersCheckInterval = 3s;
constexpr Duration kListenersEndAfter = 15s;  ///< without reaching a majority

/// A lane runs posted work in the order of its arrival, whoever has posted it.
Task<void> AwaitPosted(runtime::Lane* lane) {
  std::ignore =
      co_await runtime::Ask<void>(lane, lane, Instant::max(), [] { return runtime::Ready(Ok()); });
}

/// A database whose relay does not respond can still be dropped, since it may be beyond repair.
Task<SqlStatus> AwaitEffectsBeforeDrop(runtime::World* world, node::RelayClient* relay,
                                       std::string name) {
  const Status delivered = co_await relay->AwaitAll(name, world->Now() + kPatience);
  if (delivered) co_return SqlStatus();
  co_await relay->RefreshBacklog(name, world->Now() + 1s);
  if (relay->BacklogOf(name) == 0) co_return SqlStatus();
  co_return std::unexpected(SqlError{
      .state = "55006",
      .message =
          fmt::format("database \"{}\" has records or events that are not yet delivered", name),
      .hint = "Try again later, or discard them with DROP DATABASE ... WITH (FORCE)."});
}
}  // namespace

Server::Server(runtime::World& world, const node::Directory& directory, node::Control& control,
               node::Peers* peers, node::AccessControl* access)
    : world_(world), directory_(directory), control_(control), peers_(peers), access_(access) {
  ServeActivity();
  if (peers == nullptr) return;
  peers->OnCall(node::Method::kStatistics, [this](NodeId, std::string message, Instant) {
    ReloadStatistics(message);
    TellSiblings([message](Server& other) { other.ReloadStatistics(message); });
    return runtime::Ready<std::string>(std::string());
  });
  peers->OnCall(node::Method::kCatalogLease, [this](NodeId, std::string name, Instant deadline) {
    return GiveUpAllLeases(std::move(name), deadline);
  });
  peers->OnCall(node::Method::kTableLocks, [this](NodeId, std::string body, Instant) {
    return AnswerLockUpdate(std::move(body));
  });
  const auto others = [this] {
    std::vector<NodeId> out;
    const placement::ClusterMapPtr map = directory_.map();
    for (const auto& [id, node] : map->nodes)
      if (id != directory_.self()) out.push_back(id);
    return out;
  };
  const auto deliver = [this](std::string_view database,
                              std::span<const Notifier::Notification> all) {
    Deliver(database, all);
    TellSiblings([name = std::string(database), all = std::vector(all.begin(), all.end())](
                     Server& other) { other.Deliver(name, all); });
  };
  const auto missed = [this] {
    MissNotifications();
    TellSiblings([](Server& other) { other.MissNotifications(); });
  };
  const auto stopped = [this] {
    const auto warn = [](Server& server) {
      for (const auto& [name, database] : server.databases_) database->channels().WarnOfLoss();
    };
    warn(*this);
    TellSiblings(warn);
  };
  const auto next_node = [this] { return directory_.map()->next_node; };
  notifier_.emplace(Notifier::Surroundings{.world = world,
                                           .peers = *peers,
                                           .others = others,
                                           .deliver = deliver,
                                           .missed = missed,
                                           .sender_stopped = stopped,
                                           .next_node = next_node});
}

void Server::Join(std::shared_ptr<Siblings> siblings, std::size_t index) {
  siblings_ = std::move(siblings);
  index_ = index;
  siblings_->servers[index] = this;
}

void Server::TellSiblings(const std::function<void(Server&)>& work) const {
  for (std::size_t i = 0; siblings_ != nullptr && i < siblings_->servers.size(); ++i) {
    if (i == index_) continue;
    siblings_->reactors[i].lane->Post([all = siblings_, i, work] { work(*all->servers[i]); });
  }
}

void Server::TellSiblings(const std::string& name, ShardId identity,
                          std::function<void(Database&)> work) const {
  TellSiblings([name, identity, work = std::move(work)](Server& other) {
    const placement::ClusterMapPtr map = other.directory_.map();
    const placement::Keyspace* const keyspace = map->Find(name);
    if (keyspace == nullptr || keyspace->shards.front().id != identity) return;
    work(*other.DatabaseOf(name, identity, *other.directory_.ranges()));
  });
}

void Server::Deliver(std::string_view database, std::span<const Notifier::Notification> all) {
  ForgetDropped();
  const auto found = databases_.find(database);
  if (found != databases_.end()) found->second->channels().Deliver(all);
}

void Server::MissNotifications() {
  for (const auto& [name, database] : databases_) database->channels().Miss();
}

// A listener sends nothing, so it could not tell a partition from a quiet channel.
Task<void> Server::WatchListeners() {
  const auto listens = [](const auto& one) { return one.second->channels().has_listeners(); };
  while (std::ranges::any_of(databases_, listens)) {
    co_await runtime::Sleep(world_.executor(), kListenersCheckInterval);
    const Instant until = world_.Now() + kListenersEndAfter;
    for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
      const Status reached = co_await control_.Newest(world_.Now() + kListenersCheckInterval);
      if (reached || reached.error().code == ErrorCode::kUnimplemented) break;
      if (world_.Now() >= until) {
        MissNotifications();
        break;
      }
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
    ForgetDropped();
  }
}

void Server::Notify(const std::string& database, std::span<const Notifier::Notification> all) {
  if (notifier_) notifier_->Tell(database, all);
  if (siblings_ == nullptr) return;
  TellSiblings([database, all = std::vector(all.begin(), all.end())](Server& other) {
    if (other.notifier_) other.notifier_->Tell(database, all);
    other.Deliver(database, all);
  });
}

void Server::ShareStatistics(Database* database, const std::string& name) {
  database->host.stores_statistics = true;
  database->host.refreshes_statistics = true;
  if (siblings_ != nullptr) database->host.flush_siblings = [this] { return FlushSiblings(); };
  database->host.announce_statistics = [this, name](Oid table, std::uint32_t storage) {
    std::string message;
    PutLengthPrefixed(message, name);
    PutVarint(message, table);
    PutVarint(message, storage);
    AnnounceStatistics(message);
    TellSiblings([message](Server& other) { other.AnnounceStatistics(message); });
  };
}

Task<void> Server::FlushSiblings() {
  for (std::size_t i = 0; i < siblings_->servers.size(); ++i) {
    if (i == index_) continue;
    std::ignore =
        co_await runtime::Ask<void>(siblings_->reactors[index_].lane, siblings_->reactors[i].lane,
                                    world_.Now() + kPatience, [] { return runtime::Ready(Ok()); });
  }
}

void Server::AnnounceStatistics(const std::string& message) {
  constexpr std::size_t kCallsMax = 4096;
  if (peers_ == nullptr) return;
  const placement::ClusterMapPtr map = directory_.map();
  for (const auto& [id, node] : map->nodes) {
    if (id != directory_.self() && announcing_.size() < kCallsMax)
      announcing_.Spawn(SendStatisticsNews(id, message));
  }
}

Task<void> Server::SendStatisticsNews(NodeId to, std::string message) {
  std::ignore = co_await peers_->Call(to, node::Method::kStatistics, std::move(message),
                                      world_.Now() + kPatience);
}

void Server::ReloadStatistics(std::string_view message) {
  const auto name = GetLengthPrefixed(message);
  const auto table = GetVarint(message);
  const auto storage = GetVarint(message);
  if (!name || !table || !storage) return;
  const auto found = databases_.find(*name);
  if (found == databases_.end()) return;
  found->second->statistics().Reload(static_cast<Oid>(*table),
                                     static_cast<std::uint32_t>(*storage));
}

bool Server::HasSessions(const std::string& name) {
  ForgetDropped();
  const auto found = databases_.find(name);
  return found != databases_.end() && found->second.use_count() > 1;
}

Task<bool> Server::IsInUse(std::string name) {
  for (std::size_t i = 0; siblings_ != nullptr && i < siblings_->servers.size(); ++i) {
    const auto used = co_await runtime::Ask<bool>(
        siblings_->reactors[index_].lane, siblings_->reactors[i].lane, world_.Now() + kPatience,
        [all = siblings_, i, name] {
          return runtime::Ready<bool>(all->servers[i]->HasSessions(name));
        });
    if (used.value_or(true)) co_return true;
  }
  co_return HasSessions(name);
}

void Server::ForgetDropped() {
  std::erase_if(databases_, [](const auto& one) {
    if (!one.second->host.dropped()) return false;
    one.second->channels().Miss();
    return true;
  });
}

void Server::ShareKeyspaces(Database* database) {
  Database::Host& host = database->host;
  host.databases = [this] { return DatabaseNames(); };
  host.refresh_databases = [this] { return control_.Newest(world_.Now() + kPatience); };
  host.create_database = [this](NewDatabase wanted) {
    return keyspaces_.Create(std::move(wanted));
  };
  host.rename_database = [this](std::string from, std::string to) {
    return keyspaces_.Rename(std::move(from), std::move(to));
  };
  host.drop_database = [this](std::string name, bool force) {
    return Drop(std::move(name), force);
  };
}

std::shared_ptr<Database> Server::DatabaseOf(const std::string& name, ShardId identity,
                                             node::Ranges& ranges) {
  ForgetDropped();
  std::shared_ptr<Database>& database = databases_[name];
  if (database != nullptr) return database;
  database = std::make_shared<Database>(world_, ranges, name, monitor_);
  database->host.access = access_;
  database->host.has_feature = [this](Feature feature) {
    return HasFeature(directory_.map()->active_version, feature);
  };
  database->host.request_migration = [this, name] {
    const auto request = [name](Server& server) {
      if (server.request_migration_) server.request_migration_(name);
    };
    request(*this);
    TellSiblings(request);
  };
  database->host.catalog_of = [this](std::string other) {
    return LatestCatalogOf(std::move(other));
  };
  ShareLeases(database.get(), name);
  ShareTableLocks(database.get(), name, identity);
  database->offloader = offloader_;
  database->host.dropped = [this, name, identity, seen = std::uint64_t{0}, gone = false]() mutable {
    const placement::ClusterMapPtr map = directory_.map();
    if (seen != 0 && map->version == seen) return gone;  // each request asks
    const placement::Keyspace* const now = map->Find(name);
    // A renamed keyspace may get its name back, but this object has been forgotten by then.
    gone = gone || now == nullptr || now->shards.front().id != identity;
    seen = map->version;
    return gone;
  };
  database->host.being_restored = [this, name] { return control_.IsBeingRestored(name); };
  ShareKeyspaces(database.get());
  database->host.temp_dir = temp_dir_;
  if (services_.directory != nullptr) database->host.services = &services_;
  ShareStatistics(database.get(), name);
  database->channels().OnNotify(
      [this, name](std::span<const Notifier::Notification> all) { Notify(name, all); });
  database->channels().OnListen([this] {
    if (!watching_.empty()) return;
    watching_.Spawn(WatchListeners());
    const auto watch_senders = [](Server& server) {
      if (server.notifier_) server.notifier_->WatchSenders();
    };
    watch_senders(*this);
    TellSiblings(watch_senders);
  });
  if (siblings_ != nullptr) {
    database->host.tell_siblings = [this, name, identity](std::function<void(Database&)> work) {
      TellSiblings(name, identity, std::move(work));
    };
    database->host.await_siblings = [lane = siblings_->reactors[index_].lane] {
      return AwaitPosted(lane);
    };
  }
  return database;
}

SqlResult<std::shared_ptr<Database>> Server::OpenDatabase(const std::string& name) {
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  node::Ranges* const ranges = directory_.ranges();
  if (!IsDatabase(keyspace) || ranges == nullptr)
    return Refuse("3D000", fmt::format("database \"{}\" does not exist", name));
  if (control_.IsBeingRestored(name))
    return Refuse("57P03", fmt::format("database \"{}\" is being restored", name));
  return DatabaseOf(name, keyspace->shards.front().id, *ranges);
}

Task<SqlResult<CatalogPtr>> Server::LatestCatalogOf(std::string name) {
  COT_CO_ASSIGN(const std::shared_ptr<Database> database, OpenDatabase(name));
  co_return co_await database->LatestCatalog();
}

Task<SqlStatus> Server::MakeKeyspace(std::string name) {
  const Status made = co_await keyspaces_.CreateEmpty(std::move(name));
  if (made) co_return SqlStatus();
  SqlError error{.state = "57P03", .message = "the database cannot be made now"};
  error.detail = Describe(made.error());
  co_return std::unexpected(std::move(error));
}

std::vector<std::string> Server::DatabaseNames() const {
  std::vector<std::string> names;
  const placement::ClusterMapPtr map = directory_.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (IsDatabase(&keyspace)) names.push_back(name);
  }
  return names;
}

Task<SqlStatus> Server::Drop(std::string name, bool force) {
  // A client that has just closed its connection may still have a session.
  const Instant until = world_.Now() + kSessionsEndWithin;
  for (resilience::Backoff backoff(resilience::kConflictRetry); !force;) {
    if (const bool used = co_await IsInUse(name); !used) break;
    if (world_.Now() >= until) {
      co_return Refuse("55006",
                       fmt::format("database \"{}\" is being accessed by other users", name));
    }
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  if (!force && relay_ != nullptr && IsDatabase(control_.map()->Find(name))) {
    COT_CO_TRY(co_await AwaitEffectsBeforeDrop(&world_, relay_.get(), name));
  }
  const Instant deadline = world_.Now() + kPatience;
  Status done = co_await control_.Newest(deadline);
  if (done && !IsDatabase(control_.map()->Find(name)))
    co_return Refuse("3D000", fmt::format("database \"{}\" does not exist", name));
  if (done) done = co_await control_.DropKeyspace(name, deadline);
  if (!done) co_return RefuseForControl("drop", done.error());
  co_return SqlStatus();
}

Task<SqlResult<std::unique_ptr<Session>>> Server::Connect(SessionStart start) {
  const std::string name = start.database;
  if (name == kDefault && directory_.map()->Find(name) == nullptr)
    COT_CO_TRY(co_await MakeKeyspace(name));
  // CREATE DATABASE may just have returned on another node.
  if (directory_.map()->Find(name) == nullptr)
    std::ignore = co_await control_.Newest(world_.Now() + kPatience);
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  node::Ranges* const ranges = directory_.ranges();
  if (!IsDatabase(keyspace) || ranges == nullptr) {
    SqlError error{.state = "3D000",
                   .message = fmt::format("database \"{}\" does not exist", name)};
    error.hint = "A database is a keyspace that is partitioned by range.";
    co_return std::unexpected(std::move(error));
  }
  std::shared_ptr<Database> database = DatabaseOf(name, keyspace->shards.front().id, *ranges);
  database->host.key_commands = key_commands_;
  co_await database->statistics().Preload();
  const Result<std::size_t> connections = co_await ConnectionsMax();
  if (start.process == 0) start.process = NextProcess();
  auto session = std::make_unique<SqlSession>(std::move(database), std::move(start));
  session->ShareTrees(trees_);
  SessionState& state = session->state();
  if (connections) state.settings.SetFixed("max_connections", std::to_string(*connections));
  const catalog::DatabaseSecurity record = DatabaseSecurityIn(VisibleUsers(state), name);
  if (record.refuses_connections()) {
    co_return Refuse("55000",
                     fmt::format("database \"{}\" is not currently accepting connections", name));
  }
  COT_CO_TRY(AdmitLogin(state));
  if (record.c_ctype()) {  // before format version 12, that had no effect
    COT_CO_ASSIGN(const CatalogPtr catalog, co_await state.database.LatestCatalog());
    if (LocaleOf(*catalog).c_ctype()) state.settings.SetFixed("lc_ctype", "C");
  }
  ApplyStoredSettings(state);
  for (const auto& [setting, value] : state.start.settings) {
    if (!IsWord(setting, "session_authorization")) COT_CO_TRY(state.settings.Set(setting, value));
  }
  state.settings.Settle();
  co_return session;
}

}  // namespace coterie::sql
