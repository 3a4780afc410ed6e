#include "cql/system_tables.h"

#include <algorithm>
#include <map>
#include <utility>

#include "cql/prepared.h"
#include "cql/roles.h"
#include "cql/schema/options.h"
#include "cql/schema/statements.h"
#include "cql/topology.h"
#include "cql/types/key.h"
#include "cql/types/text.h"
#include "placement/hash_range.h"

namespace coterie::cql {
namespace {

using runtime::Task;
using NamedValues = std::vector<std::pair<std::string_view, Value>>;

constexpr std::uint32_t kSampleRows = 500;

/// Collects the rows of one system table. It ignores values for which the table has no column.
class RowCollector {
 public:
  explicit RowCollector(const Table& table) : table_(table) {}

  void Add(NamedValues values) {
    Values by_position(table_.columns.size());
    for (auto& [name, value] : values) {
      if (const Column* const column = table_.FindColumn(name))
        by_position[column->position] = std::move(value);
    }
    tables::Row row{.marker = tables::Cell()};
    for (const Column& column : table_.columns) {
      Value& value = by_position[column.position];
      if (column.kind == Column::Kind::kClustering) AppendKey(row.clustering, column.type, *value);
      if (!column.is_key() && value)
        row.cells.push_back({.column = column.id, .value = std::move(*value)});
    }
    std::ranges::sort(row.cells, {}, &tables::Cell::column);
    const std::string& key = *by_position.front();
    partitions_[tables::PartitionId(TokenOf(key), key)].push_back(std::move(row));
  }

  std::vector<tables::Partition> Finish() {
    std::vector<tables::Partition> all;
    for (auto& [id, rows] : partitions_) {
      std::ranges::sort(rows, {}, &tables::Row::clustering);
      all.push_back({.id = id, .rows = std::move(rows)});
    }
    return all;
  }

 private:
  const Table& table_;
  std::map<std::string, std::vector<tables::Row>> partitions_;
};

std::string Texts(TypeId collection, Values texts) {
  return JoinSorted({collection, {{TypeId::kText}}}, std::move(texts));
}

std::string TextMap(const std::map<std::string, std::string>& map) {
  Values parts;
  for (const auto& [key, value] : map) parts.insert(parts.end(), {key, value});
  return Join({TypeId::kMap, {{TypeId::kText}, {TypeId::kText}}}, parts);
}

void AddNodes(Engine& engine, bool local, RowCollector& rows) {
  const node::Directory& directory = engine.tables().directory();
  for (const Peer& peer : PeersOf(*directory.map())) {
    if ((peer.id == directory.self()) != local || (!local && !peer.native)) continue;
    const Endpoint native = peer.native.value_or(Endpoint{std::string(4, '\0'), 0});
    const Endpoint internode = peer.internode.value_or(native);
    Values tokens;
    for (const std::int64_t token : peer.tokens) tokens.emplace_back(std::to_string(token));
    rows.Add(
        {{"key", "local"},
         {"bootstrapped", "COMPLETED"},
         {"cluster_name", engine.host().cluster_name},
         {"cql_version", std::string(kCqlVersion)},
         {"native_protocol_version", "5"},
         {"partitioner", "org.apache.cassandra.dht.Murmur3Partitioner"},
         {"release_version", std::string(kReleaseVersion)},
         {"data_center", peer.data_center},
         {"rack", peer.rack},
         {"host_id", NameBasedUuid(fmt::format("{} {}", engine.host().cluster_id, peer.id.value))},
         // A request through any node waits for a newer schema if it needs one.
         {"schema_version", engine.catalog()->Version()},
         {"tokens", Texts(TypeId::kSet, std::move(tokens))},
         {"peer", internode.address},
         {"broadcast_address", internode.address},
         {"listen_address", internode.address},
         {"peer_port", EncodeInteger(internode.port, 4)},
         {"broadcast_port", EncodeInteger(internode.port, 4)},
         {"listen_port", EncodeInteger(internode.port, 4)},
         {"rpc_address", native.address},
         {"native_address", native.address},
         {"rpc_port", EncodeInteger(native.port, 4)},
         {"native_port", EncodeInteger(native.port, 4)}});
  }
}

std::string IdOf(const Keyspace& keyspace, const Table& table) {
  if (const auto id = table.options.find("id"); id != table.options.end())
    return ParseScalar({TypeId::kUuid}, id->second.text).value_or("");
  return NameBasedUuid(
      fmt::format("{} {} {}", keyspace.name, keyspace.first_shard.value, table.created_id));
}

void AddTable(const Keyspace& keyspace, const Table& table, RowCollector& rows,
              NamedValues values = {}) {
  Values flags{"compound"};
  if (table.has_counters()) flags.emplace_back("counter");
  values.insert(values.end(), {{"keyspace_name", keyspace.name},
                               {"table_name", table.name},
                               {"id", IdOf(keyspace, table)},
                               {"flags", Texts(TypeId::kSet, std::move(flags))},
                               {"read_repair_chance", EncodeDouble(0)},
                               {"dclocal_read_repair_chance", EncodeDouble(0)}});
  for (const OptionInfo& info : TableOptions()) {
    const ast::Option option = OptionOf(table, info.name);
    values.emplace_back(info.name, option.map ? TextMap(*option.map)
                                              : ParseScalar({info.type}, option.text).value_or(""));
  }
  rows.Add(std::move(values));
}

void AddColumn(const Table& table, const Column& column, RowCollector& rows) {
  constexpr const char* kKinds[] = {"partition_key", "clustering", "static", "regular"};
  const bool clusters = column.kind == Column::Kind::kClustering;
  const auto position =
      static_cast<std::int64_t>(column.position - (clusters ? table.partition_columns : 0));
  rows.Add({{"keyspace_name", table.keyspace},
            {"table_name", table.name},
            {"column_name", column.name},
            {"column_name_bytes", column.name},
            {"clustering_order", !clusters           ? "none"
                                 : column.descending ? "desc"
                                                     : "asc"},
            {"kind", kKinds[static_cast<int>(column.kind)]},
            {"position", EncodeInteger(column.is_key() ? position : -1, 4)},
            {"type", ToText(column.type)}});
}

void AddIndex(const Table& table, const Index& index, RowCollector& rows) {
  std::map<std::string, std::string> options = index.options;
  options["target"] = TargetText(table, index);
  if (!index.custom_class.empty()) options["class_name"] = index.custom_class;
  rows.Add({{"keyspace_name", table.keyspace},
            {"table_name", table.name},
            {"index_name", index.name},
            {"kind", index.custom_class.empty() ? "COMPOSITES" : "CUSTOM"},
            {"options", TextMap(options)}});
}

void AddView(const Keyspace& keyspace, const Table& base, const View& view, std::string_view of,
             RowCollector& rows) {
  for (const Column& column : view.table.columns) {
    if (of == "columns") AddColumn(view.table, column, rows);
  }
  if (of != "views" && (of != "built_views" || !view.built)) return;
  AddTable(keyspace, view.table, rows,
           {{"view_name", view.table.name},
            {"base_table_name", base.name},
            {"base_table_id", IdOf(keyspace, base)},
            {"include_all_columns", EncodeInteger(view.selects_all ? 1 : 0, 1)},
            {"where_clause", view.where},
            {"status_replicated", EncodeInteger(1, 1)}});
}

void AddSchema(const Keyspace& keyspace, std::string_view of, RowCollector& rows) {
  if (of == "keyspaces") {
    rows.Add({{"keyspace_name", keyspace.name},
              {"durable_writes", std::string(1, keyspace.durable_writes ? '\1' : '\0')},
              {"replication", TextMap(keyspace.replication)}});
  }
  for (const auto& [name, type] : keyspace.types) {
    if (of != "types") break;
    Values types;
    for (const Type& part : type.parts) types.emplace_back(ToText(part));
    rows.Add({{"keyspace_name", keyspace.name},
              {"type_name", name},
              {"field_names", Texts(TypeId::kList, {type.fields.begin(), type.fields.end()})},
              {"field_types", Texts(TypeId::kList, std::move(types))}});
  }
  for (const auto& [name, table] : keyspace.tables) {
    if (of == "tables") AddTable(keyspace, table, rows);
    for (const View& view : table.views) AddView(keyspace, table, view, of, rows);
    for (const Column& column : table.columns) {
      if (of == "columns") AddColumn(table, column, rows);
    }
    for (const Index& index : table.indexes) {
      if (of == "indexes") AddIndex(table, index, rows);
      // Cassandra has the keyspace in the column table_name.
      if (of == "IndexInfo" && index.built)
        rows.Add({{"table_name", keyspace.name}, {"index_name", index.name}});
    }
  }
}

/// Password verifiers are never shown.
void AddRoles(const access::Users& users, bool members, RowCollector& rows) {
  const auto add = [&rows](const std::string& name, bool login, bool super, const Values& roles) {
    rows.Add({{"role", name},
              {"can_login", EncodeInteger(login ? 1 : 0, 1)},
              {"is_superuser", EncodeInteger(super ? 1 : 0, 1)},
              {"member_of", roles.empty() ? Value() : Texts(TypeId::kSet, roles)}});
  };
  for (const auto& [name, role] : users.roles) {
    if (!members && users.Find(name) == nullptr) add(name, false, name == access::kRoot, {});
  }
  for (const auto& [name, user] : users.users) {
    Values roles(user.roles.begin(), user.roles.end());
    const bool super = std::erase(roles, access::kRoot) > 0;
    if (!members) add(name, !user.disabled, super, roles);
    for (const Value& role : members ? roles : Values())
      rows.Add({{"role", role}, {"member", name}});
  }
}

void AddPermissions(const Catalog& catalog, const access::Users& users, RowCollector& rows) {
  std::map<std::pair<std::string, std::string>, unsigned> granted;
  const auto add = [&](const std::string& role, const std::vector<access::Grant>& grants) {
    for (const access::Grant& grant : grants) {
      std::string resource = "data";
      if (!CoversAllKeyspaces(grant.keyspace)) {
        if (catalog.Find(KeyspaceName(grant.keyspace)) == nullptr) continue;
        resource += "/" + KeyspaceName(grant.keyspace);
        if (grant.keys != access::AllKeys()) resource += "/" + grant.keys.begin;
      }
      granted[{role, resource}] |= grant.access;
    }
  };
  for (const auto& [name, role] : users.roles) add(name, role.grants);
  for (const auto& [name, user] : users.users) add(name, user.grants);
  for (const auto& [key, bits] : granted) {
    const std::vector<std::string> names = PermissionNames(bits);
    rows.Add({{"role", key.first},
              {"resource", key.second},
              {"permissions", Texts(TypeId::kSet, Values(names.begin(), names.end()))}});
  }
}

/// Tokens are uniform, so the part of the ring that the first rows cover gives the size of all.
Task<void> AddEstimates(const Call* call, const Keyspace* keyspace, const Table* table,
                        RowCollector* rows) {
  Engine& engine = call->engine;
  const tables::ReadRequest request{.table = table->version,
                                    .rows_max = kSampleRows,
                                    .now_s = static_cast<std::uint64_t>(call->now_us / 1'000'000)};
  const auto sample = co_await engine.tables().Read(keyspace->stored_name, &request,
                                                    node::AnyReplicas(1), engine.Deadline());
  const node::View view = engine.tables().directory().Find(keyspace->stored_name);
  if (!sample || view.keyspace == nullptr) co_return;
  std::size_t bytes = 0;
  for (const tables::Partition& partition : sample->partitions) {
    for (const tables::Row& row : partition.rows) {
      bytes += partition.id.size() + row.clustering.size();
      for (const tables::Cell& cell : row.cells) bytes += cell.value.size();
    }
  }
  const auto count = std::ssize(sample->partitions);
  std::string_view end = sample->next ? *sample->next : std::string_view();
  const double covered =
      std::max(static_cast<double>(GetBigEndian64(end).value_or(UINT64_MAX)), 1.0) /
      static_cast<double>(UINT64_MAX);
  const placement::ShardList& shards = view.keyspace->shards;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    if (shards[i].replicas.front().node != engine.tables().directory().self()) continue;
    const placement::HashRange range = placement::HashRangeOf(shards, i);
    const double share =
        static_cast<double>(range.last - range.first) / static_cast<double>(UINT64_MAX);
    const double in_shard = std::min(static_cast<double>(count) / covered * share, 1e15);
    rows->Add({{"keyspace_name", keyspace->name},
               {"table_name", table->name},
               {"range_type", "primary"},
               {"range_start", std::to_string(i == 0 ? INT64_MIN : LastToken(shards, i - 1))},
               {"range_end", std::to_string(LastToken(shards, i))},
               {"partitions_count", EncodeInteger(static_cast<std::int64_t>(in_shard), 8)},
               {"mean_partition_size",
                EncodeInteger(count == 0 ? 0 : static_cast<std::int64_t>(bytes) / count, 8)}});
  }
}

}  // namespace

Task<CqlResult<std::vector<tables::Partition>>> SystemRows(const Call* call, const Table* table) {
  Engine& engine = call->engine;
  const std::string& name = table->name;
  RowCollector rows(*table);
  if (name == "local" || name.starts_with("peers")) {
    AddNodes(engine, name == "local", rows);
    co_return rows.Finish();
  }
  if (table->keyspace == "system_auth") {
    COT_CO_TRY(call->Authorize(access::kAdmin, kEveryCqlKeyspace, ""));
    if (engine.host().access == nullptr) co_return rows.Finish();
    const access::Users& users = engine.host().access->users();
    name == "role_permissions" ? AddPermissions(*engine.catalog(), users, rows)
                               : AddRoles(users, name == "role_members", rows);
    co_return rows.Finish();
  }
  if (name == "prepared_statements") {
    // The texts may hold other users' data. Drivers need only the IDs.
    const bool shows_text = call->Authorize(access::kRead, kEveryCqlKeyspace, "").has_value();
    for (const PreparedPtr& prepared : engine.prepared()) {
      const bool shown = shows_text && !std::holds_alternative<ast::Access>(prepared->plan);
      rows.Add({{"prepared_id", prepared->id},
                {"logged_keyspace", prepared->keyspace},
                {"query_string", shown ? Value(prepared->text) : std::nullopt}});
    }
    co_return rows.Finish();
  }
  co_await engine.RefreshSchema();
  const std::shared_ptr<const Catalog> catalog = engine.catalog();
  for (const auto& [keyspace_name, keyspace] : catalog->keyspaces()) {
    if ((keyspace_name == "system_virtual_schema") == (table->keyspace == "system_virtual_schema"))
      AddSchema(*keyspace, name, rows);
    if (!name.ends_with("_estimates") || keyspace->is_system) continue;
    for (const auto& [table_name, estimated] : keyspace->tables)
      co_await AddEstimates(call, keyspace.get(), &estimated, &rows);
  }
  co_return rows.Finish();
}

tables::ReadReply ReadFromMemory(const std::vector<tables::Partition>& partitions,
                                 const tables::ReadRequest& request) {
  tables::ReadReply reply;
  for (const tables::Partition& partition : partitions) {
    const bool in_range =
        partition.id >= request.from && (request.to.empty() || partition.id < request.to);
    if (request.single ? partition.id != request.from : !in_range) continue;
    std::vector<tables::Row>& rows = reply.partitions.emplace_back(partition.id).rows;
    for (const tables::Slice& slice : tables::RemainingSlices(request, partition.id)) {
      const auto first =
          std::ranges::lower_bound(partition.rows, slice.begin, {}, &tables::Row::clustering);
      rows.insert(rows.end(), first,
                  std::ranges::lower_bound(first, partition.rows.end(), slice.end, {},
                                           &tables::Row::clustering));
    }
    if (request.reverse) std::ranges::reverse(rows);
  }
  return reply;
}

}  // namespace coterie::cql
