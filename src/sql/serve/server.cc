#include "sql/serve/server.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/route/range_keyspace.h"
#include "sql/serve/sql_session.h"

namespace coterie::sql {

using runtime::Task;

namespace {
constexpr std::string_view kDefault = "postgres";
constexpr Duration kPatience = 10s;
/// Nodes of older versions would misread what is of users' own types.
constexpr std::uint32_t kTypesSince = 8;
constexpr std::uint32_t kInlineViewsSince = 9;
constexpr std::uint32_t kBindingsSince = 10;
}  // namespace

Server::Server(runtime::World& world, const node::Directory& directory, node::Control& control,
               node::Peers* peers, node::AccessControl* access)
    : world_(world), directory_(directory), control_(control), access_(access) {
  if (peers == nullptr) return;
  const auto others = [this] {
    std::vector<NodeId> out;
    const placement::ClusterMapPtr map = directory_.map();
    for (const auto& [id, node] : map->nodes)
      if (id != directory_.self()) out.push_back(id);
    return out;
  };
  const auto deliver = [this](std::string_view database,
                              std::span<const Notifier::Notification> all) {
    ForgetDropped();
    const auto found = databases_.find(database);
    if (found != databases_.end()) found->second->channels().Deliver(all);
  };
  const auto missed = [this] {
    for (const auto& [name, database] : databases_) database->channels().Miss();
  };
  notifier_.emplace(Notifier::Surroundings{
      .world = world, .peers = *peers, .others = others, .deliver = deliver, .missed = missed});
}

void Server::ForgetDropped() {
  std::erase_if(databases_, [](const auto& one) {
    if (!one.second->host.dropped()) return false;
    one.second->channels().Miss();
    return true;
  });
}

std::shared_ptr<Database> Server::DatabaseOf(const std::string& name, ShardId identity,
                                             node::Ranges& ranges) {
  ForgetDropped();
  std::shared_ptr<Database>& database = databases_[name];
  if (database != nullptr) return database;
  database = std::make_shared<Database>(world_, ranges, name);
  database->host = {.access = access_, .knows_types = [this] {
                      return directory_.map()->active_version >= kTypesSince;
                    }};
  database->host.knows_inline_views = [this] {
    return directory_.map()->active_version >= kInlineViewsSince;
  };
  database->host.knows_bindings = [this] {
    return directory_.map()->active_version >= kBindingsSince;
  };
  database->host.dropped = [this, name, identity] {
    const placement::ClusterMapPtr map = directory_.map();
    const placement::Keyspace* const now = map->Find(name);
    return now == nullptr || now->shards.front().id != identity;
  };
  database->host.key_commands = key_commands_;
  if (notifier_) {
    database->channels().OnNotify(
        [this, name](std::span<const Notifier::Notification> all) { notifier_->Tell(name, all); });
  }
  return database;
}

Task<SqlStatus> Server::MakeKeyspace(std::string name) {
  const Status made = co_await node::MakeRangeKeyspace(&directory_, &control_, std::move(name),
                                                       world_.Now() + kPatience);
  if (made) co_return SqlStatus();
  SqlError error{.state = "57P03", .message = "the database cannot be made now"};
  error.detail = Describe(made.error());
  co_return std::unexpected(std::move(error));
}

Task<SqlResult<std::unique_ptr<Session>>> Server::Connect(SessionStart start) {
  const std::string name = start.database;
  if (name == kDefault && directory_.map()->Find(name) == nullptr)
    COT_CO_TRY(co_await MakeKeyspace(name));
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  node::Ranges* const ranges = directory_.ranges();
  if (keyspace == nullptr || ranges == nullptr ||
      keyspace->promise.partition != keyspace::Partition::kRange) {
    SqlError error{.state = "3D000",
                   .message = fmt::format("database \"{}\" does not exist", name)};
    error.hint = "A database is a keyspace that is partitioned by range.";
    co_return std::unexpected(std::move(error));
  }
  auto session = std::make_unique<SqlSession>(
      DatabaseOf(name, keyspace->shards.front().id, *ranges), std::move(start));
  SessionState& state = session->state();
  for (const auto& [setting, value] : state.start.settings)
    COT_CO_TRY(state.settings.Set(setting, value));
  COT_CO_TRY(state.settings.Set("session_authorization", state.start.user));
  state.settings.Settle();
  co_return session;
}

}  // namespace coterie::sql
