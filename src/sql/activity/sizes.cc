// The sizes of relations and databases, as their shards estimate them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "sql/activity/survey.h"
#include "sql/catalog/layout.h"
#include "sql/state/object_rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// `prefix` "": the whole keyspace.
Task<SqlResult<Datum>> SizeOfPrefixes(Execution* x, std::string keyspace,
                                      std::vector<std::string> prefixes) {
  constexpr Duration kSizeTimeout = 10s;
  Database& database = x->session.database;
  std::uint64_t total = 0;
  for (const std::string& prefix : prefixes) {
    const Result<std::uint64_t> bytes = co_await database.ranges().SizeOf(
        keyspace, prefix, prefix.empty() ? "" : PrefixEnd(prefix), x->world.Now() + kSizeTimeout);
    if (!bytes && bytes.error().code == ErrorCode::kNoKeyspace) co_return Datum();
    if (!bytes) co_return std::unexpected(ErrorOf(bytes.error()));
    total += *bytes;
    COT_CO_TRY(x->session.CheckRunning());
  }
  co_return Counted(total);
}

enum SizePart : unsigned { kMainPart = 1, kLargeRowsPart = 2, kIndexesPart = 4 };

/// A table's rows are the entries of its primary key, which so takes no space of its own.
Task<SqlResult<Datum>> SizeOfParts(Execution* x, Oid relation, unsigned parts) {
  const Catalog& catalog = *x->session.catalog;
  std::vector<std::string> prefixes;
  const auto add = [&](SizePart part, std::uint32_t storage) {
    if ((parts & part) == 0 || storage == 0) return;
    prefixes.push_back(part == kLargeRowsPart ? ChunksKey(storage) : StorageKey(storage));
  };
  if (const catalog::Index* const index = catalog.FindIndex(relation).index) {
    if (!index->primary()) add(kMainPart, index->storage());
  } else if (const TablePtr table = catalog.Find(relation)) {
    add(kMainPart, table->stored.storage());
    add(kLargeRowsPart, table->stored.storage());
    add(kMainPart, table->stored.group_storage());
    for (const catalog::Index& one : table->stored.indexes()) {
      if (!one.primary()) add(kIndexesPart, one.storage());
    }
  } else {
    co_return Datum();
  }
  co_return co_await SizeOfPrefixes(x, x->session.database.keyspace(), std::move(prefixes));
}

template <unsigned kParts>
Task<SqlResult<Datum>> RelationSize(Row arguments, Execution* x) {
  const std::string fork = arguments.size() > 1 ? arguments[1].text() : "main";
  if (fork != "main" && fork != "fsm" && fork != "vm" && fork != "init")
    co_return Refuse("22023", "invalid fork name");
  co_return co_await SizeOfParts(x, static_cast<Oid>(arguments[0].integer()),
                                 fork == "main" ? kParts : 0);
}

bool MaySeeSizeOf(const SessionState& session, const std::string& database) {
  const ActorPtr actor = ClusterActor(session);
  return (HeldOnDatabase(session, *actor, database).privileges & privilege::kConnect) != 0 ||
         Observer(session).reads_all_statistics();
}

Task<SqlResult<Datum>> DatabaseSize(Row arguments, Execution* x) {
  const SessionState& session = x->session;
  const Datum& wanted = arguments[0];
  std::string name = wanted.is_text() ? wanted.text() : DatabaseWithOid(session, wanted.integer());
  if (std::ranges::count(DatabaseNamesFor(session), name) == 0) {
    if (!wanted.is_text()) co_return Datum();
    co_return Refuse("3D000", fmt::format("database \"{}\" does not exist", name));
  }
  if (!MaySeeSizeOf(session, name)) co_return DenyPrivilege("database", name);
  co_return co_await SizeOfPrefixes(x, std::move(name), std::vector<std::string>(1));
}

/// All databases are in pg_default.
Task<SqlResult<Datum>> TablespaceSize(Row arguments, Execution* x) {
  constexpr Oid kDefaultTablespace = 1663;
  const Datum& wanted = arguments[0];
  if (wanted.is_text() && wanted.text() != "pg_default")
    co_return Refuse("42704", fmt::format("tablespace \"{}\" does not exist", wanted.text()));
  if (!wanted.is_text() && wanted.integer() != kDefaultTablespace) co_return Datum();
  std::int64_t total = 0;
  for (std::string& name : DatabaseNamesFor(x->session)) {
    if (!MaySeeSizeOf(x->session, name)) continue;
    COT_CO_ASSIGN(const Datum bytes,
                  co_await SizeOfPrefixes(x, std::move(name), std::vector<std::string>(1)));
    if (bytes.is_null()) co_return Datum();
    total += bytes.integer();
  }
  co_return Number(total);
}

}  // namespace

std::span<const SessionFunction> SizeFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_relation_size",
       .since = 10,
       .arguments = {kRegclass, kText},
       .result = kInt8,
       .defaults = 1,
       .ask = RelationSize<kMainPart>},
      {.name = "pg_table_size",
       .since = 10,
       .arguments = {kRegclass},
       .result = kInt8,
       .ask = RelationSize<kMainPart | kLargeRowsPart>},
      {.name = "pg_indexes_size",
       .arguments = {kRegclass},
       .result = kInt8,
       .ask = RelationSize<kIndexesPart>},
      {.name = "pg_total_relation_size",
       .since = 10,
       .arguments = {kRegclass},
       .result = kInt8,
       .ask = RelationSize<kMainPart | kLargeRowsPart | kIndexesPart>},
      {.name = "pg_tablespace_size", .arguments = {kName}, .result = kInt8, .ask = TablespaceSize},
      {.name = "pg_tablespace_size", .arguments = {kOid}, .result = kInt8, .ask = TablespaceSize},
      {.name = "pg_database_size",
       .since = 10,
       .arguments = {kName},
       .result = kInt8,
       .ask = DatabaseSize},
      {.name = "pg_database_size",
       .since = 10,
       .arguments = {kOid},
       .result = kInt8,
       .ask = DatabaseSize}};
  return functions;
}

}  // namespace coterie::sql
