#include "sql/views/define.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/feature.h"
#include "base/prefix_end.h"
#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/traits.h"
#include "service/views/building.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/old_definitions.h"
#include "sql/types/letter_case.h"
#include "sql/types/names.h"
#include "sql/types/type.h"
#include "sql/views/outbox.h"
#include "sql/views/outbox_log.h"
#include "sql/views/query.h"
#include "sql/views/source.h"
#include "sql/views/topic_source.h"

namespace coterie::sql {

using runtime::Task;
using view::Definition;

namespace {

constexpr std::size_t kFromMax = 16;
constexpr std::size_t kSelectBytesMax = 64u << 10;
constexpr Duration kReadWithin = 5s;
/// What FROM calls the rows of all keyspaces of a view.
constexpr std::string_view kAll = "source";

std::unexpected<Error> Refused(const SqlError& error) {
  const ErrorCode code =
      error.state == "0A000" ? ErrorCode::kUnimplemented : ErrorCode::kInvalidArgument;
  return Fail(code, fmt::format("{} {}", error.state, error.message));
}

Result<Definition::Rows> RowsOf(const placement::ClusterMap& map, const std::string& name) {
  const placement::Keyspace* const keyspace = map.Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  const keyspace::Traits& traits = keyspace::TraitsOf(keyspace->promise);
  if (keyspace::IsShardedRedis(keyspace->promise)) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("A view cannot follow keyspace '{}': the shards of a Redis database "
                            "have no common order of changes.",
                            name));
  }
  if (traits.model == keyspace::Model::kEvents) return Definition::EVENTS;
  if (traits.model == keyspace::Model::kKv || traits.model == keyspace::Model::kRanges) {
    return Definition::KEYS;
  }
  return Fail(
      ErrorCode::kUnimplemented,
      fmt::format("Keyspace '{}' is {}: views are made from changes that have an order, "
                  "those of raft and primary keyspaces, of ranges, of events and of topics.",
                  name, traits.name));
}

/// Null: it has none. `view` gets the database's locale. Error XX001.
Task<Result<TablePtr>> FindTable(node::ViewHost host, const std::string* keyspace,
                                 const ViewTable* table, Definition::Mode mode,
                                 Definition* view = nullptr) {
  COT_CO_ASSIGN(const auto reader,
                host.directory->ranges()->Begin(*keyspace, {}, host.world->Now() + kReadWithin));
  COT_CO_ASSIGN(const auto version, co_await reader->Get(VersionKey()));
  if (!version) co_return TablePtr();
  const std::string entries = EntryKey(0).substr(0, 2);
  COT_CO_ASSIGN(const auto items, co_await reader->Scan(entries, PrefixEnd(entries), 0));
  const auto catalog = Catalog::Read(*version, items);
  if (!catalog) co_return Refused(catalog.error());
  if (view != nullptr) view->set_locale(LocaleOf(**catalog).SerializeAsString());
  const Oid schema = (*catalog)->SchemaOf(table->schema);
  TablePtr found = schema == 0 ? nullptr : (*catalog)->Find(schema, table->name);
  if (found != nullptr && found->is_partitioned() && mode == Definition::OUTBOX) co_return found;
  if (found != nullptr && (found->is_partitioned() || (*catalog)->HasChildren(found->oid()))) {
    co_return Fail(ErrorCode::kUnimplemented,
                   fmt::format("A view cannot be made from '{}', which has partitions or children.",
                               table->name));
  }
  co_return found != nullptr && found->is_table() ? found : nullptr;
}

/// Arrays and what users made come as JSON and text: so feeds tell them.
Oid TypeInView(Oid type) {
  type = RepresentationOf(type);
  if (ElementOf(type) != 0 || IsComposite(type)) return type_oid::kJsonb;
  return FindType(type) == nullptr ? type_oid::kText : type;
}

void TakeColumns(const Table& table, Definition* out) {
  out->set_rows(Definition::TABLE);
  std::map<int, std::uint32_t> places;
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    const catalog::Column& column = table.stored.columns(i);
    if (column.dropped()) continue;
    places[i] = static_cast<std::uint32_t>(out->columns_size());
    view::Column& own = *out->add_columns();
    own.set_name(column.name());
    own.set_type(TypeInView(column.type()));
    if (IsLegacyCollation(column.collation())) own.set_collation(column.collation());
  }
  const catalog::Index* const primary = table.primary();
  if (primary == nullptr) return;
  for (const catalog::IndexPart& part : primary->parts()) {
    out->add_key(places[static_cast<int>(part.column()) - 1]);
  }
}

/// The columns that a table has now. False: there is none, and all stays as it is.
Task<Result<bool>> LookUpColumns(node::ViewHost host, const std::string* keyspace,
                                 const std::string* select, Definition* of) {
  const ViewTable wanted{.schema = of->schema(), .name = of->table()};
  COT_CO_ASSIGN(const TablePtr found, co_await FindTable(host, keyspace, &wanted, of->mode(), of));
  if (found == nullptr) co_return false;
  if (const SqlStatus plain = CheckCollatedColumns(*select, *found); !plain)
    co_return Refused(plain.error());
  of->clear_columns();
  of->clear_key();
  TakeColumns(*found, of);
  co_return true;
}

Task<Status> AddJoined(node::ViewHost host, const ViewTable* table, Definition* out) {
  if (out->rows() != Definition::TABLE) {
    co_return Fail(ErrorCode::kUnimplemented, "A view joins tables of one database only.");
  }
  Definition* const joined = out->mutable_joined();
  joined->set_exact_text_rules(out->exact_text_rules());
  joined->set_schema(table->schema);
  joined->set_table(table->name);
  COT_CO_ASSIGN(const bool there,
                co_await LookUpColumns(host, &out->from(0), &out->select(), joined));
  if (there) co_return Ok();
  co_return Fail(ErrorCode::kInvalidArgument, fmt::format("There is no table '{}'.", table->name));
}

/// Sets the keyspaces, the kind of rows, and a table's columns.
Task<Status> AddSources(node::ViewHost host, std::vector<std::string> from, Definition* out) {
  COT_CO_ASSIGN(const auto of_topic, co_await KeyspaceOfViewedTopic(host, from, out->table()));
  if (of_topic) {
    if (out->mode() == Definition::OUTBOX)
      co_return Fail(ErrorCode::kUnimplemented, "An outbox cannot be made from a topic.");
    out->set_rows(Definition::TOPIC);
    out->add_from(*of_topic);
    co_return Ok();
  }
  const placement::ClusterMapPtr map = host.directory->map();
  for (std::size_t i = 0; i < from.size(); ++i) {
    COT_CO_ASSIGN(const Definition::Rows rows, RowsOf(*map, from[i]));
    if (i > 0 && rows != out->rows()) {
      co_return Fail(ErrorCode::kInvalidArgument, "Keys and events are different rows.");
    }
    out->set_rows(rows);
    out->add_from(from[i]);
  }
  const placement::Keyspace& first = *map->Find(from.front());
  if (from.size() == 1 && keyspace::TraitsOf(first.promise).model == keyspace::Model::kRanges) {
    COT_CO_TRY(co_await LookUpColumns(host, &from.front(), &out->select(), out));
  }
  co_return Ok();
}

}  // namespace

Task<Result<Definition>> DefineView(node::ViewHost host, std::string name,
                                    std::vector<std::string> from, std::string select,
                                    Definition::Mode mode) {
  const placement::ClusterMapPtr map = host.directory->map();
  const std::set<std::string> distinct(from.begin(), from.end());
  if (from.empty() || from.size() > kFromMax || distinct.size() != from.size() ||
      select.size() > kSelectBytesMax) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "A view is made from 1 to 16 keyspaces, by a SELECT of 64 KiB at most.");
  }
  if (distinct.contains(name)) {
    co_return Fail(ErrorCode::kInvalidArgument, "A view cannot be made from itself.");
  }
  if (node::BuildingNameOf(name).size() > keyspace::kNameBytesMax) {
    co_return Fail(ErrorCode::kInvalidArgument, "A view's name has at most 58 characters.");
  }
  COT_CO_TRY(keyspace::Complete({.name = name}));
  const auto tables = TablesOfView(select);
  if (!tables) co_return Refused(tables.error());
  if (const SqlStatus plain = CheckNotConverted(select); !plain) co_return Refused(plain.error());
  const ViewTable* const table = &tables->front();
  Definition out;
  out.set_name(std::move(name));
  out.set_select(std::move(select));
  out.set_mode(mode);
  out.set_unicode_case(true);
  out.set_exact_text_rules(true);
  out.set_postgres_words(true);
  out.set_common_types(true);
  out.set_schema(table->schema);
  out.set_table(table->name);
  COT_CO_TRY(co_await AddSources(host, from, &out));
  if (tables->size() > 1) COT_CO_TRY(co_await AddJoined(host, &tables->back(), &out));
  if (out.rows() != Definition::TABLE) {
    const bool named = out.rows() == Definition::TOPIC || table->name == kAll ||
                       (from.size() == 1 && table->name == from.front());
    if (!named) {
      co_return Fail(ErrorCode::kInvalidArgument,
                     fmt::format("FROM names '{}': the rows of all keyspaces of a view are called "
                                 "'{}', and those of a single one also as that is.",
                                 table->name, kAll));
    }
    for (view::Column& column : ColumnsOf(out.rows())) *out.add_columns() = std::move(column);
  }
  const auto query = ViewQuery::Open(*host.world, *host.directory->ranges(), out);
  if (!query) co_return Refused(query.error());
  if (mode == Definition::OUTBOX) COT_CO_TRY(CheckOutbox((*query)->select()));
  if (mode == Definition::LIVE && out.has_joined()) {
    co_return Fail(ErrorCode::kUnimplemented, "A live view has no joins: SQL's CREATE VIEW does.");
  }
  const bool has_keys = from.size() == 1 && (out.rows() != Definition::TABLE || out.key_size() > 0);
  if (!(*query)->select().grouped && !has_keys) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "Without GROUP BY a view's rows have the keys of those that it is made from: of "
                   "one keyspace, and of a table with a primary key.");
  }
  co_return out;
}

bool IsOutdatedView(const Definition& definition) {
  // An outbox has no rows, and would publish its records again.
  return definition.mode() == Definition::ASYNC &&
         MayGiveOtherResults(definition.select(),
                             {.unicode_case = definition.unicode_case(),
                              .common_types = definition.common_types(),
                              .exact_text_rules = definition.exact_text_rules(),
                              .postgres_words = definition.postgres_words()});
}

Task<Result<Definition>> RedefineView(node::ViewHost host, Definition definition) {
  if (IsOutdatedView(definition)) {
    ConvertText(definition.mutable_select(), /*ignores_collate=*/!definition.exact_text_rules());
    definition.set_unicode_case(true);
    definition.set_common_types(true);
    definition.set_exact_text_rules(true);
    definition.set_postgres_words(true);
  }
  if (definition.rows() != Definition::TABLE) co_return definition;
  COT_CO_ASSIGN(const bool there, co_await LookUpColumns(host, &definition.from(0),
                                                         &definition.select(), &definition));
  if (!there) co_return definition;
  if (definition.has_joined()) {
    COT_CO_TRY(co_await LookUpColumns(host, &definition.from(0), &definition.select(),
                                      definition.mutable_joined()));
  }
  const auto query = ViewQuery::Open(*host.world, *host.directory->ranges(), definition);
  if (!query) co_return Refused(query.error());
  if (!(*query)->select().grouped && definition.key_size() == 0) {
    co_return Fail(ErrorCode::kUnimplemented, "The view's table has no primary key any more.");
  }
  co_return definition;
}

Task<Result<std::string>> WhyViewStopped(node::ViewHost host, Definition definition) {
  if (definition.rows() == Definition::TOPIC)
    co_return co_await WhyTopicViewStopped(host, std::move(definition));
  if (definition.rows() != Definition::TABLE) co_return "";
  std::vector<Definition*> tables(1, &definition);
  if (definition.has_joined()) tables.push_back(definition.mutable_joined());
  for (Definition* const table : tables) {
    const ViewTable wanted{.schema = table->schema(), .name = table->table()};
    COT_CO_ASSIGN(const TablePtr there,
                  co_await FindTable(host, &definition.from(0), &wanted, table->mode()));
    if (there == nullptr)
      co_return fmt::format("table '{}' was renamed or dropped", table->table());
  }
  const Result<Definition> redefined = co_await RedefineView(host, definition);
  if (redefined) co_return "";
  const ErrorCode code = redefined.error().code;
  if (code != ErrorCode::kInvalidArgument && code != ErrorCode::kUnimplemented) {
    co_return std::unexpected(redefined.error());
  }
  co_return "its SELECT no longer fits the table: " + redefined.error().message;
}

}  // namespace coterie::sql
