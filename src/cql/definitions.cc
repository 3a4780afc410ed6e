#include "cql/definitions.h"

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/user_text.h"
#include "cql/index.h"
#include "cql/roles.h"
#include "cql/schema/options.h"
#include "cql/view_read.h"
#include "keyspace/reserved_names.h"
#include "keyspace/tables.h"
#include "placement/data_centers.h"

namespace coterie::cql {
namespace {

using ast::Definition;
using runtime::Task;
using Action = Definition::Action;

constexpr std::size_t kKeyspaceNameBytesMax = 48;
constexpr Duration kDefinitionTimeout = 10s;
constexpr Duration kAgreementTimeout = 2s;

std::unexpected<CqlError> Failed(const Error& error) {
  if (error.code == ErrorCode::kTooLarge || error.code == ErrorCode::kPromiseContradiction)
    return Invalid("{}", error.message);
  if (error.outcome == Outcome::kNotApplied)
    return Refuse(Code::kOverloaded, "{}", Describe(error));
  return std::unexpected(CqlError{.code = Code::kWriteTimeout,
                                  .message = Describe(error),
                                  .consistency = Consistency::kQuorum,
                                  .required = 1,
                                  .subject = "SIMPLE"});
}

Response Changed(SchemaChange change) {
  if (change.change.empty()) return {};
  return {.kind = Response::Kind::kSchemaChange, .change = std::move(change)};
}

/// A change of a table or of its indexes and views needs a permission on that table, and any other
/// change within the keyspace one on all tables. `keyspace` null: it does not exist.
CqlStatus AuthorizeDefinition(const Call& call, const Definition& definition,
                              const Keyspace* keyspace) {
  const bool creates = definition.action == Action::kCreate;
  if (creates && keyspace == nullptr && definition.object == Definition::Object::kKeyspace &&
      coterie::keyspace::IsReservedName(StoredName(call.KeyspaceOf(definition.name))))
    return call.Authorize(access::kAdmin, access::kEveryKeyspace, "");
  std::string_view table =
      definition.object == Definition::Object::kKeyspace ? std::string_view() : kAllTables;
  if (definition.object == (creates ? Definition::Object::kIndex : Definition::Object::kTable)) {
    table = definition.name.name;
  } else if (definition.object == Definition::Object::kIndex && keyspace != nullptr) {
    if (const Table* const indexed = keyspace->FindIndexed(definition.name.name))
      table = indexed->name;
  } else if (definition.object == Definition::Object::kView && keyspace != nullptr) {
    const Table* const base = keyspace->FindView(definition.name.name).base;
    table = base != nullptr ? base->name : definition.base.name;
  }
  return call.Authorize(definition.action == Action::kTruncate ? access::kWrite : access::kAdmin,
                        StoredName(call.KeyspaceOf(definition.name)), table);
}

/// Applies `edit` to the newest schema of a keyspace, again if another change came first.
/// The same step revokes the grants on `revoked_table`.
using Edit = std::function<CqlResult<SchemaChange>(Keyspace&)>;
Task<CqlResult<SchemaChange>> ChangeSchema(Engine* engine, std::string name, Edit edit,
                                           std::string revoked_table = "") {
  const Instant deadline = engine->world().Now() + kDefinitionTimeout;
  for (;;) {
    COT_CO_ASSIGN(const KeyspacePtr current, engine->catalog()->Get(name));
    Keyspace keyspace = *current;
    if (!keyspace.HasEntries()) {
      keyspace.entries_checked =
          HasFeature(engine->control().map()->active_version, Feature::kCqlCheckedEntries);
    }
    COT_CO_ASSIGN(SchemaChange change, edit(keyspace));
    if (change.change.empty()) co_return change;
    placement::TableSchema schema = EncodeSchema(keyspace);
    // Decoding checks the limits of the types that use a changed one.
    COT_CO_TRY(DecodeSchema({.promise = {.name = keyspace.stored_name},
                             .shards = {{}},
                             .schema = placement::SharedTableSchema(schema)}));
    Status changed = co_await engine->control().ChangeSchema(
        keyspace.stored_name, keyspace.first_shard, std::move(schema), revoked_table, deadline);
    if (changed) co_return change;
    const ErrorCode code = changed.error().code;
    if (code == ErrorCode::kStaleEpoch || code == ErrorCode::kNoKeyspace)
      changed = co_await engine->control().Newest(deadline);
    if (!changed) co_return Failed(changed.error());
  }
}

/// Gives each data center as many replicas as were asked for, or as it has nodes.
void SetReplicas(const placement::ClusterMap& map, const KeyspaceOptions& options,
                 keyspace::Promise& promise, Response& response) {
  promise.replicas = 0;
  promise.data_centers.clear();
  for (const auto& [data_center, wanted] : options.factors) {
    const std::uint32_t replicas =
        std::min({wanted, CountOpenNodes(map, data_center), keyspace::kReplicasMax});
    promise.replicas += replicas;
    if (!data_center.empty()) promise.data_centers[data_center] = replicas;
    if (replicas == wanted) continue;
    response.warnings.push_back(fmt::format(
        "The replication factor {} exceeds the number of nodes, or the maximum of {}, "
        "so the keyspace has {} replicas{}{}. Run ALTER KEYSPACE again after you add nodes.",
        wanted, keyspace::kReplicasMax, replicas, data_center.empty() ? "" : " in ", data_center));
  }
}

/// Which registers a serial level uses depends on the data centers (call.cc).
void WarnOfOtherRegisters(const keyspace::Promise& before, const keyspace::Promise& after,
                          Response& response) {
  const auto only = [](const keyspace::Promise& promise) {
    return promise.data_centers.size() == 1 ? promise.data_centers.begin()->first : "";
  };
  const bool other_class = before.data_centers.empty() != after.data_centers.empty();
  if (!other_class && only(before) == only(after)) return;
  response.warnings.push_back(
      fmt::format("Lightweight transactions{} that were in progress during this change are not "
                  "ordered with later ones.",
                  other_class ? "" : " at SERIAL"));
}

keyspace::Durability DurabilityOf(bool durable_writes) {
  return durable_writes ? keyspace::Durability::kQuorumFsync : keyspace::Durability::kMemory;
}

Task<CqlResult<Response>> DeclareKeyspace(Engine* engine, const Definition* definition) {
  const std::string& name = definition->name.keyspace;
  const bool creates = definition->action == Action::kCreate;
  const placement::ClusterMapPtr map = engine->control().map();
  COT_CO_ASSIGN(
      const KeyspaceOptions options,
      ParseKeyspaceOptions(definition->options, *map, engine->catalog()->Find(name).get()));
  if (creates && options.replication.empty())
    co_return Refuse(Code::kConfiguration, "Missing mandatory option 'replication'");
  Response response = Changed({creates ? "CREATED" : "UPDATED", "KEYSPACE", name});
  const Instant deadline = engine->world().Now() + kDefinitionTimeout;
  const placement::Keyspace* const stored = map->Find(StoredName(name));
  if (!creates && (stored == nullptr || !keyspace::HoldsTables(stored->promise))) {
    if (definition->conditional) co_return Response();
    co_return Invalid("Keyspace '{}' doesn't exist", name);
  }
  keyspace::Promise promise =
      creates ? keyspace::TablesPromise(StoredName(name), 0, DurabilityOf(true)) : stored->promise;
  if (!options.factors.empty()) SetReplicas(*map, options, promise, response);
  if (!creates) WarnOfOtherRegisters(stored->promise, promise, response);
  if (options.durable_writes) promise.durability = DurabilityOf(*options.durable_writes);
  Task<Status> declaring = creates ? engine->control().CreateKeyspace(promise, deadline)
                                   : engine->host().alter_keyspace(promise, deadline);
  const Status declared = co_await std::move(declaring);
  co_await engine->RefreshSchema();
  if (!declared && declared.error().code == ErrorCode::kKeyspaceExists) {
    if (engine->catalog()->Find(name) == nullptr)
      co_return Invalid("The name '{}' belongs to a keyspace of another data model", name);
    if (definition->conditional) co_return Response();
    co_return std::unexpected(
        CqlError{.code = Code::kAlreadyExists,
                 .message = fmt::format("Cannot add existing keyspace \"{}\"", name),
                 .keyspace = name});
  }
  if (!declared) co_return Failed(declared.error());
  const Edit record = [&](Keyspace& keyspace) {
    if (!options.replication.empty()) keyspace.replication = options.replication;
    return response.change;
  };
  COT_CO_TRY(co_await ChangeSchema(engine, name, record));
  std::ignore = co_await engine->tables().AwaitSchema(promise.name, false,
                                                      engine->world().Now() + kAgreementTimeout);
  co_return response;
}

Task<CqlResult<Response>> DropKeyspace(Engine* engine, const Definition* definition) {
  const std::string& name = definition->name.keyspace;
  Status dropped = Fail(ErrorCode::kNoKeyspace);
  if (engine->catalog()->Find(name) != nullptr) {
    dropped = co_await engine->control().DropKeyspace(StoredName(name),
                                                      engine->world().Now() + kDefinitionTimeout);
  }
  if (dropped) co_return Changed({"DROPPED", "KEYSPACE", name});
  if (dropped.error().code != ErrorCode::kNoKeyspace) co_return Failed(dropped.error());
  if (definition->conditional) co_return Response();
  co_return Invalid("Keyspace '{}' doesn't exist", name);
}

/// The types and values of a new view's WHERE clause.
CqlStatus CheckViewFilter(const Call& call, const Keyspace& keyspace, const std::string& view) {
  COT_ASSIGN(const std::vector<Restriction> filter,
             BindViewFilter(keyspace, keyspace.FindView(view)));
  const Bindings none;
  COT_TRY(MakeFilters(filter, call.ContextOf(none)));
  return {};
}

/// Builds the indexes and views of a table that are not built. Until then, queries filter the table
/// instead of using the index, and the view cannot be read.
Task<CqlStatus> BuildIndexes(Engine* engine, std::string keyspace_name, std::string table_name) {
  for (;;) {
    COT_CO_ASSIGN(const KeyspacePtr keyspace, engine->catalog()->Get(keyspace_name));
    const auto table = keyspace->tables.find(table_name);
    if (table == keyspace->tables.end()) co_return CqlStatus();
    if (std::ranges::all_of(table->second.indexes, &Index::built) &&
        std::ranges::all_of(table->second.views, &View::built))
      co_return CqlStatus();
    Status built = co_await engine->tables().AwaitSchema(
        keyspace->stored_name, true, engine->world().Now() + kDefinitionTimeout);
    if (built) built = co_await BuildEntries(engine, keyspace, &table->second);
    if (!built && built.error().code == ErrorCode::kNotFound) {
      co_await engine->RefreshSchema();
      if (engine->catalog()->Find(keyspace_name) != keyspace) continue;
    }
    if (!built) co_return Failed(built.error());
    const Edit mark = [&](Keyspace& next) {
      // A restored copy has the same table IDs, but not the entries that were just written.
      if (next.first_shard != keyspace->first_shard) return SchemaChange{};
      for (auto& [name, changed] : next.tables) {
        if (changed.version.id != table->second.version.id) continue;
        // Those that were created meanwhile have higher IDs.
        for (Index& each : changed.indexes) each.built |= each.id < keyspace->next_table;
        for (View& each : changed.views) each.built |= each.table.version.id < keyspace->next_table;
      }
      return SchemaChange{"UPDATED"};
    };
    COT_CO_TRY(co_await ChangeSchema(engine, keyspace_name, mark));
  }
}

/// The table or view whose grants end with `definition`, or "".
std::string TableToRevoke(const Definition& definition) {
  const bool has_grants = definition.object == Definition::Object::kTable ||
                          definition.object == Definition::Object::kView;
  return has_grants && definition.action == Action::kDrop ? definition.name.name : "";
}

/// Tells the client where a definition has another effect than in Cassandra.
void WarnOfDifferences(const Definition& definition, Response& response) {
  for (const auto& [name, option] : definition.options) {
    if (name == "cdc" && user_text::Lowercase(option.text) == "true") {
      response.warnings.emplace_back(
          "The option 'cdc' writes no commit log files. Every table has a change feed; see "
          "`coterie feed`.");
    }
    if (name == "extensions" && option.map && !option.map->empty())
      response.warnings.emplace_back("The option 'extensions' is ignored.");
    if (definition.object == Definition::Object::kIndex && option.map &&
        option.map->contains("ascii") && user_text::Lowercase(option.map->at("ascii")) == "true") {
      response.warnings.emplace_back("The option 'ascii' does not fold phonetic letters.");
    }
  }
}

Task<CqlResult<Response>> DefineInKeyspace(const Call* call, const Definition* definition,
                                           std::string name) {
  Engine& engine = call->engine;
  const bool truncates = definition->action == Action::kTruncate;
  if (definition->conditional && definition->action != Action::kCreate && !name.empty() &&
      engine.catalog()->Find(name) == nullptr) {
    co_return Response();
  }
  // A replica that missed it would go on taking writes for the old table.
  if (truncates && !engine.tables().ReachesAllNodes())
    co_return Refuse(Code::kTruncate, "TRUNCATE needs all nodes to be up");
  const bool creates_view =
      definition->object == Definition::Object::kView && definition->action == Action::kCreate;
  const Edit edit = [call, definition,
                     creates_view](Keyspace& keyspace) -> CqlResult<SchemaChange> {
    // In the newest schema an index may belong to another table.
    COT_TRY(AuthorizeDefinition(*call, *definition, &keyspace));
    COT_ASSIGN(SchemaChange change, Define(keyspace, *definition));
    if (creates_view) COT_TRY(CheckViewFilter(*call, keyspace, definition->name.name));
    return change;
  };
  const std::string revoked = TableToRevoke(*definition);
  COT_CO_ASSIGN(SchemaChange change, co_await ChangeSchema(&engine, name, edit, revoked));
  const Status agreed = co_await engine.tables().AwaitSchema(
      StoredName(name), truncates,
      engine.world().Now() + (truncates ? kDefinitionTimeout : kAgreementTimeout));
  if (!agreed)
    co_return Refuse(Code::kTruncate, "Not every replica has confirmed the TRUNCATE: {}",
                     Describe(agreed.error()));
  if (truncates) co_return Response();
  Response response = Changed(std::move(change));
  WarnOfDifferences(*definition, response);
  if (creates_view) COT_CO_TRY(co_await BuildIndexes(&engine, name, definition->base.name));
  if (definition->object == Definition::Object::kIndex && definition->action == Action::kCreate) {
    const CqlStatus built = co_await BuildIndexes(&engine, name, definition->name.name);
    if (!built) {
      response.warnings.push_back(
          fmt::format("The index is not built yet, so queries that use it read the whole table. "
                      "Run CREATE INDEX IF NOT EXISTS "
                      "again when all replicas are up. {}",
                      built.error().message));
    }
  }
  co_return response;
}

}  // namespace

Task<CqlResult<Response>> RunDefinition(const Call* call, const Definition* definition) {
  Engine& engine = call->engine;
  const std::string name(call->KeyspaceOf(definition->name));
  COT_CO_TRY(CheckName("Keyspace", name, kKeyspaceNameBytesMax));
  if (const KeyspacePtr known = engine.catalog()->Find(name);
      known != nullptr && known->is_system) {
    co_return Refuse(Code::kUnauthorized, "System keyspace '{}' is not user-modifiable", name);
  }
  COT_CO_TRY(AuthorizeDefinition(*call, *definition, engine.catalog()->Find(name).get()));
  if (const Status newest =
          co_await engine.control().Newest(engine.world().Now() + kDefinitionTimeout);
      !newest) {
    co_return Refuse(Code::kOverloaded, "{}", Describe(newest.error()));
  }
  if (definition->object != Definition::Object::kKeyspace)
    co_return co_await DefineInKeyspace(call, definition, name);
  const bool drops = definition->action == Action::kDrop;
  CqlResult<Response> response =
      co_await (drops ? DropKeyspace : DeclareKeyspace)(&engine, definition);
  if (response && !response->change.change.empty()) {
    call->Audit(drops                                   ? "drop keyspace"
                : definition->action == Action::kCreate ? "create keyspace"
                                                        : "alter keyspace",
                StoredName(name));
  }
  co_return response;
}

}  // namespace coterie::cql
