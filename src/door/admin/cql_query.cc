// CQL over HTTP. Each request has a session of its own.
#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"
#include "base/utf8.h"
#include "cql/call.h"
#include "cql/session.h"
#include "cql/types/json.h"
#include "cql/types/text.h"
#include "door/admin/call.h"

namespace coterie::door::admin {
namespace {

namespace wide = ::coterie::cql;

constexpr std::size_t kCqlTextBytesMax = 1u << 20;
constexpr std::int32_t kCqlPageRows = 100;
constexpr std::size_t kCqlCellBytesMax = 4u << 10;
/// A collection is shown whole or not at all, since a part of its bytes cannot be decoded.
constexpr std::size_t kCqlCollectionBytesMax = 64u << 10;

Result<wide::Engine*> CqlEngineOf(const Call& call) {
  for (const auto& door : *call.parts.doors) {
    if (wide::Engine* const engine = door->cql_engine()) return engine;
  }
  return Fail(ErrorCode::kUnimplemented, "CQL needs a node with a CQL listener (cql_listen).");
}

json::Object CqlTableJson(const wide::Table& table) {
  constexpr std::array<std::string_view, 4> kKinds = {"partition key", "clustering", "static",
                                                      "regular"};
  json::Array columns;
  for (const wide::Column& column : table.columns) {
    columns.Add({{"name", column.name},
                 {"type", wide::ToText(column.type)},
                 {"kind", kKinds[static_cast<std::size_t>(column.kind)]},
                 {"descending", column.descending}});
  }
  return {{"name", table.name},
          {"quoted", wide::QuoteName(table.keyspace) + '.' + wide::QuoteName(table.name)},
          {"columns", columns},
          {"indexes", json::ArrayOf(table.indexes, &wide::Index::name)}};
}

json::Value CqlCellJson(const wide::Type& type, const wide::Value& value) {
  if (!value) return {};
  std::string text;
  if (type.is_text() || type.id == wide::TypeId::kBlob) {
    text = wide::ScalarToText(type, std::string_view(*value).substr(0, kCqlCellBytesMax + 1));
  } else if (value->size() > kCqlCollectionBytesMax) {
    text = fmt::format("({} bytes)", value->size());
  } else if (type.is_scalar()) {
    text = wide::ScalarToText(type, *value);
  } else {
    text = wide::ToJson(type, value).value_or("(too large)");
  }
  if (text.size() <= kCqlCellBytesMax) return text;
  return std::string(utf8::Prefix(text, kCqlCellBytesMax)) + "…";
}

Result<wide::QueryOptions> CqlOptionsOf(const Call& call) {
  using enum wide::Consistency;
  constexpr std::pair<std::string_view, wide::Consistency> kLevels[] = {
      {"ONE", kOne},       {"LOCAL_ONE", kLocalOne},       {"ALL", kAll},
      {"QUORUM", kQuorum}, {"LOCAL_QUORUM", kLocalQuorum}, {"SERIAL", kSerial}};
  wide::QueryOptions options{.page_size = kCqlPageRows,
                             .keyspace = wide::KeyspaceName(call.name())};
  if (const auto page = call.Query("page"); page && !page->empty()) {
    options.paging_state = text::HexDecode(*page);
    if (!options.paging_state) return Bad("'page' must be the 'next' of the previous response.");
  }
  for (const auto& [name, level] : kLevels) {
    if (call.Query("consistency").value_or("QUORUM") != name) continue;
    options.consistency = level;
    return options;
  }
  return Bad("'consistency' must be ONE, LOCAL_ONE, QUORUM, LOCAL_QUORUM, ALL or SERIAL.");
}

net::HttpResponse CqlErrorReply(const wide::CqlError& error) {
  using enum wide::Code;
  const bool unknown =
      error.code == kWriteTimeout || error.code == kTruncate || error.code == kServerError;
  const bool transient = unknown || error.code == kUnavailable || error.code == kOverloaded ||
                         error.code == kReadTimeout;
  net::HttpResponse response =
      JsonReply({{"cql_code", fmt::format("{:#06x}", static_cast<int>(error.code))},
                 {"outcome", unknown ? "unknown" : "not applied"},
                 {"message", error.message}});
  response.status = transient ? 503 : 400;
  if (error.code == kUnauthorized) response.status = 403;
  return response;
}

}  // namespace

AsyncResponse ListCqlTables(Call* call) {
  COT_CO_ASSIGN(wide::Engine* const engine, CqlEngineOf(*call));
  const std::shared_ptr<const wide::Catalog> catalog = engine->catalog();
  const access::Rights* const rights = call->rights();
  const bool sees_all = rights == nullptr || rights->administers() ||
                        rights->AllowsAll(access::kRead, wide::kEveryCqlKeyspace);
  json::Array keyspaces;
  for (const auto& [name, keyspace] : catalog->keyspaces()) {
    if (keyspace->is_system || !(sees_all || rights->AllowsSome(keyspace->stored_name))) continue;
    json::Array tables;
    for (const auto& [table_name, table] : keyspace->tables) {
      if (sees_all || rights->AllowsKey(access::kRead, keyspace->stored_name, table_name))
        tables.Add(CqlTableJson(table));
    }
    keyspaces.Add({{"name", name},
                   {"keyspace", keyspace->stored_name},
                   {"replication", json::ObjectOf(keyspace->replication)},
                   {"tables", tables}});
  }
  co_return JsonReply({{"keyspaces", keyspaces}});
}

AsyncResponse RunCql(Call* call) {
  const access::Rights* const rights = call->rights();
  if (rights != nullptr && !rights->AllowsSome(call->name()) &&
      !rights->AllowsSome(wide::kEveryCqlKeyspace))
    COT_CO_TRY(call->PermitReading(access::AllKeys()));
  COT_CO_ASSIGN(wide::Engine* const engine, CqlEngineOf(*call));
  if (call->request.body.size() > kCqlTextBytesMax)
    co_return Fail(ErrorCode::kTooLarge, "A query over HTTP has at most 1 MiB.");
  if (!utf8::IsValid(call->request.body)) co_return Bad("The statement must be UTF-8.");
  wide::Request request;
  request.statements.push_back({.text = call->request.body});
  COT_CO_ASSIGN(request.options, CqlOptionsOf(*call));
  wide::RequestMemory memory(net::ReserveIn(call->request.memory), 0);
  request.options.memory = &memory;
  wide::Session session(*engine, call->request.client);
  if (call->user) {
    const wide::CqlStatus admitted = session.LogIn(*call->user);
    if (!admitted) co_return CqlErrorReply(admitted.error());
  }
  const wide::CqlResult<wide::Response> response = co_await session.Run(&request);
  if (!response) co_return CqlErrorReply(response.error());
  const wide::ColumnSpecs none;
  const wide::ColumnSpecs& columns = response->columns == nullptr ? none : *response->columns;
  json::Array rows;
  for (const wide::Values& row : response->rows) {
    json::Array cells;
    for (std::size_t i = 0; i < std::min(row.size(), columns.size()); ++i)
      cells.Add(CqlCellJson(columns[i].type, row[i]));
    rows.Add(cells);
    co_await runtime::Yield(call->node.world().executor());
  }
  co_return JsonReply({{"columns", json::ArrayOf(columns, &wide::ColumnSpec::name)},
                       {"rows", rows},
                       {"next", json::OrNull(Hex(response->paging_state.value_or("")))},
                       {"warnings", json::ArrayOf(response->warnings)}});
}

}  // namespace coterie::door::admin
