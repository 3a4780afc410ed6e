// SQL over HTTP. Each request has a session of its own.
#include <algorithm>
#include <utility>
#include "door/admin/call.h"
#include "door/admin/reply.h"
#include "sql/serve/server.h"
#include "sql/serve/sql_session.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kSqlTextBytesMax = 1u << 20;
constexpr std::size_t kSqlRowsMax = 1000;
constexpr std::size_t kSqlResponseBytes = 4u << 20;
constexpr Duration kSqlTimeout = 30s;

json::Array SqlRowJson(const std::vector<sql::Column>& columns, const sql::Row& row,
                       const sql::TextStyle& style) {
  json::Array values;
  for (std::size_t i = 0; i < columns.size(); ++i)
    values.Add(row[i].is_null() ? json::Value()
                                : json::Value(sql::ToText(columns[i].type, row[i], style)));
  return values;
}

/// Runs to the end also when rows are left out, since the statement may write.
runtime::Task<sql::SqlStatus> RunSqlStatement(const Call* call, sql::Session* session,
                                              std::string text, bool alone, json::Array* results) {
  COT_CO_ASSIGN(const auto prepared, co_await session->Prepare(std::move(text), {}));
  if (!prepared->parameters.empty())
    co_return sql::Refuse("42P02", "a query over HTTP has no parameters");
  COT_CO_ASSIGN(const auto portal, co_await session->Bind(prepared, {}));
  if (portal->copy() != nullptr) co_return sql::Refuse("0A000", "COPY needs a PostgreSQL client");
  if (alone) session->Alone();
  const auto context = static_cast<sql::SqlSession*>(session)->state().MakeContext();
  json::Array rows;
  std::size_t count = 0;
  bool truncated = false;
  sql::Portal::Rows fetched;
  while (!fetched.done) {
    COT_CO_ASSIGN(fetched, co_await portal->Fetch(0));
    for (const sql::Row& row : fetched.rows) {
      truncated =
          ++count > kSqlRowsMax || results->text().size() + rows.text().size() > kSqlResponseBytes;
      if (!truncated) rows.Add(SqlRowJson(portal->columns(), row, context->call.style));
    }
    co_await runtime::Yield(call->node.world().executor());
  }
  results->Add({{"columns", json::ArrayOf(portal->columns(), &sql::Column::name)},
                {"rows", rows},
                {"tag", fetched.tag},
                {"truncated", truncated}});
  co_return sql::SqlStatus();
}

runtime::Task<sql::SqlStatus> RunSqlText(const Call* call, sql::Server* server,
                                         json::Array* results) {
  COT_CO_TRY(sql::CheckText(call->request.body));
  sql::SessionStart start{.user = call->user ? call->user->user : "postgres",
                          .database = call->name(),
                          .client_address = call->request.client,
                          .rights = [call] { return call->rights(); }};
  COT_CO_ASSIGN(const auto session, co_await server->Connect(std::move(start)));
  COT_CO_ASSIGN(const auto statements, co_await session->Split(call->request.body));
  for (const std::string& statement : statements)
    COT_CO_TRY(
        co_await RunSqlStatement(call, session.get(), statement, statements.size() == 1, results));
  COT_CO_TRY(co_await session->EndImplicit());
  if (session->transaction() == sql::Session::Transaction::kIdle) co_return sql::SqlStatus();
  co_return sql::Refuse(
      "25001",
      "the transaction was rolled back, because it must end in the request that begins it");
}

}  // namespace

AsyncResponse RunSql(Call* call) {
  const access::Rights* const rights = call->rights();
  if (rights != nullptr && !rights->AllowsSome(call->name()))
    COT_CO_TRY(call->PermitReading(access::AllKeys()));
  const auto& doors = *call->parts.doors;
  const auto door =
      std::ranges::find_if(doors, [](const auto& one) { return one->sql_server() != nullptr; });
  if (door == doors.end())
    co_return Fail(ErrorCode::kUnimplemented,
                   "SQL needs a node with a PostgreSQL listener (postgres_listen).");
  if (call->request.body.size() > kSqlTextBytesMax)
    co_return Fail(ErrorCode::kTooLarge, "A query over HTTP has at most 1 MiB.");
  sql::Server* const server = (*door)->sql_server();
  server->SetKeyCommands(KeyCommandsOf(doors));
  json::Array results;
  const auto ran = co_await runtime::WithDeadline(
      call->node.world().executor(), RunSqlText(call, server, &results), call->Now() + kSqlTimeout);
  if (!ran)
    co_return FailUnknown(ErrorCode::kTimedOut,
                          "A query over HTTP may take 30 s; use a PostgreSQL client.");
  if (*ran) co_return JsonReply({{"results", results}});
  const sql::SqlError& error = ran->error();
  net::HttpResponse response = JsonReply({{"sqlstate", error.state},
                                          {"message", error.message},
                                          {"detail", error.detail},
                                          {"hint", error.hint},
                                          {"results", results}});
  response.status = error.state == "42501" ? 403 : 400;
  co_return response;
}

}  // namespace coterie::door::admin
