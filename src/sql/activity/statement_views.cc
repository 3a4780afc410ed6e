// The functions of pg_stat_statements.
#include <cmath>
#include <string>
#include <utility>

#include "sql/activity/survey.h"
#include "sql/types/extensions/stat_statements.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

std::vector<SessionFunction::Output> OutputsOfFields(const std::vector<Field>& fields) {
  std::vector<SessionFunction::Output> outputs;
  outputs.reserve(fields.size());
  for (const Field& field : fields) outputs.push_back({.name = field.name, .type = field.type});
  return outputs;
}

void AppendTiming(const activity::Timing& timing, Row& row) {
  const auto count = static_cast<double>(std::max<std::uint64_t>(timing.count(), 1));
  row.push_back(Counted(timing.count()));
  for (const double value : {timing.total(), timing.min(), timing.max(), timing.total() / count,
                             std::sqrt(std::max(timing.squares(), 0.0) / count)}) {
    row.emplace_back(value);
  }
}

Task<SqlResult<Datum>> ListTrackedStatements(Row arguments, Execution* x) {
  const bool texts = arguments[0].boolean();
  activity::Request request;
  request.set_statements(true);
  request.set_texts(texts);
  COT_CO_ASSIGN(const activity::Report report,
                co_await SurveyCluster(&x->session, std::move(request)));
  const Observer observer(x->session);
  const std::vector<Field>& columns = StatStatementsColumns();
  // There are no blocks, WAL records or compiled expressions to count.
  Row zeros;
  for (const Field& column : columns)
    zeros.push_back(FromText(column.type, -1, "0", {}).value_or(Datum()));
  std::vector<Row> rows;
  for (const activity::Statement& statement : report.statements()) {
    const bool visible = observer.MaySee(statement.role(), statement.user());
    Row row = {
        RoleOidFor(statement.role(), *x), DatabaseOidFor(statement.database(), *x),
        Datum(statement.top_level()), visible ? Counted(statement.query()) : Datum(),
        !texts ? Datum() : Text(visible ? std::string_view(statement.text()) : kHiddenQuery)};
    AppendTiming(statement.planning(), row);
    AppendTiming(statement.execution(), row);
    row.push_back(Counted(statement.rows()));
    row.insert(row.end(), zeros.begin() + std::ssize(row), zeros.end());
    rows.push_back(std::move(row));
    if (x->Count(4)) COT_CO_TRY(co_await x->Rest());
  }
  co_return SessionRecords(OutputsOfFields(columns), std::move(rows));
}

Task<SqlResult<Datum>> DescribeTrackedStatements(Row, Execution* x) {
  activity::Request request;
  request.set_statements(true);
  COT_CO_ASSIGN(const activity::Report report,
                co_await SurveyCluster(&x->session, std::move(request)));
  co_return SessionRecord(OutputsOfFields(StatStatementsInfoColumns()),
                          {Counted(report.evictions()), NumberOrNull(report.statements_reset())});
}

Task<SqlResult<Datum>> ResetTrackedStatements(Row arguments, Execution* x) {
  SessionState& session = x->session;
  activity::Request request;
  activity::ResetStatements& reset = *request.mutable_reset_statements();
  if (const std::int64_t user = arguments[0].integer(); user != 0)
    reset.set_user(RoleNameOf(session, RoleOfShownOid(session, static_cast<Oid>(user))));
  if (const std::int64_t database = arguments[1].integer(); database != 0)
    reset.set_database(DatabaseWithOid(session, database));
  if (const std::int64_t query = arguments[2].integer(); query != 0)
    reset.set_query(static_cast<std::uint64_t>(query));
  // The owner of a database may reset its statements alone.
  const bool owns = reset.database() == session.start.database && CurrentActor(session)->owns_all();
  if (!owns && !Observer(session).is_superuser())
    co_return Refuse("42501", "permission denied for function pg_stat_statements_reset");
  COT_CO_TRY(co_await SurveyCluster(&session, std::move(request)));
  co_return Text("");
}

std::vector<SessionFunction> StatementReaders(std::string_view list, std::string_view info) {
  return {{.name = list,
           .arguments = {type_oid::kBool},
           .result = type_oid::kRecord,
           .set = true,
           .outputs = OutputsOfFields(StatStatementsColumns()),
           .ask = ListTrackedStatements},
          {.name = info,
           .arguments = {},
           .result = type_oid::kRecord,
           .outputs = OutputsOfFields(StatStatementsInfoColumns()),
           .ask = DescribeTrackedStatements}};
}

}  // namespace

// The extension's views call these, since they can name only what pg_catalog has.
std::span<const SessionFunction> TrackedStatementFunctions() {
  static const std::vector<SessionFunction> functions =
      StatementReaders("coterie_stat_statements", "coterie_stat_statements_info");
  return functions;
}

std::span<const SessionFunction> StatStatementsFunctions() {
  static const std::vector<SessionFunction> functions = [] {
    std::vector<SessionFunction> all =
        StatementReaders("pg_stat_statements", "pg_stat_statements_info");
    all.push_back({.name = "pg_stat_statements_reset",
                   .arguments = {type_oid::kOid, type_oid::kOid, type_oid::kInt8},
                   .result = type_oid::kVoid,
                   .ask = ResetTrackedStatements});
    return all;
  }();
  return functions;
}

}  // namespace coterie::sql
