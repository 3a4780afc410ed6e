#include "sql/serve/explain.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "runtime/waits.h"
#include "sql/bind/binder.h"
#include "sql/define/materialized_views.h"
#include "sql/explain/describe.h"
#include "sql/plan/plan_variants.h"
#include "sql/run/open_plan.h"
#include "sql/run/profile.h"
#include "sql/run/scan/statement_snapshot.h"
#include "sql/scoped_assign.h"
#include "sql/state/rights.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// BUFFERS, WAL and SETTINGS choose details that no plan here has.
SqlResult<ExplainOptions> ReadExplainOptions(const PgQuery__ExplainStmt& s) {
  constexpr std::string_view kSwitches[] = {"analyze", "verbose", "costs",  "settings",
                                            "buffers", "wal",     "timing", "summary"};
  ExplainOptions out;
  std::optional<bool> summary;
  for (const Node* node : COT_NODES(&s, options)) {
    const std::string_view name = node->def_elem->defname;
    if (name == "format") {
      const std::string_view format = WordOf(node->def_elem->arg);
      if (format != "text" && format != "json")
        return Refuse("0A000", "EXPLAIN has no other formats than text and json");
      out.json = format == "json";
      continue;
    }
    if (std::ranges::count(kSwitches, name) == 0)
      return Refuse("42601", fmt::format("unrecognized EXPLAIN option \"{}\"", name));
    COT_ASSIGN(const bool on, IsOptionOn(*node->def_elem));
    if (name == "analyze") out.analyze = on;
    if (name == "verbose") out.verbose = on;
    if (name == "costs") out.costs = on;
    if (name == "timing") out.timing = on;
    if (name == "summary") summary = on;
  }
  out.summary = summary.value_or(out.analyze);
  return out;
}

ExplainProperty ExplainedCount(std::string name, std::uint64_t count) {
  return {.name = std::move(name),
          .values = {std::to_string(count)},
          .form = ExplainProperty::Form::kNumber};
}

ExplainProperty ExplainedTime(std::string name, Duration took) {
  return {.name = std::move(name),
          .values = {fmt::format("{:.3f}", static_cast<double>(took.count()) / 1e6)},
          .form = ExplainProperty::Form::kMilliseconds};
}

/// A statement that is to be explained, and may be run.
struct ExplainedQuery {
  Work* work = nullptr;  ///< in whose catalog it was planned
  PlanVariantPtr variant{};
  Row parameters{};
  TableUses uses{};
};

Task<SqlResult<ExplainedQuery>> PlanExplainedQuery(SqlSession* session, StatementPtr statement,
                                                   Row parameters) {
  COT_CO_ASSIGN(Work* const work, co_await session->Enter());
  SessionState& state = session->state();
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  Binder binder(state, statement->text, statement->parameters);
  binder.SetVariables(statement->variables);
  COT_CO_ASSIGN(const Query query, binder.BindStatement(statement->node()->explain_stmt->query));
  COT_CO_TRY(CheckRights(state, binder.uses(), binder.locks()));
  ExplainedQuery out{.work = work, .parameters = std::move(parameters), .uses = binder.uses()};
  PlanVariants plans(query, binder.column_ids(), statement->text.size());
  COT_CO_ASSIGN(out.variant, co_await plans.Choose(&state, &out.parameters));
  co_return out;
}

Task<SqlResult<ExplainedQuery>> PlanExplainedExecute(SqlSession* session, StatementPtr statement,
                                                     bool analyze) {
  const PgQuery__ExecuteStmt* const execute = statement->node()->explain_stmt->query->execute_stmt;
  COT_CO_ASSIGN(StatementPtr inner, FindPrepared(*session, execute->name));
  if (inner->plans == nullptr)
    co_return Refuse("0A000", "EXPLAIN EXECUTE needs a prepared query, INSERT, UPDATE or DELETE");
  ExplainedQuery out;
  COT_CO_ASSIGN(out.parameters, co_await ArgumentsOfExecute(session, statement, execute, inner));
  COT_CO_ASSIGN(out.work, co_await session->Enter());
  COT_CO_ASSIGN(inner, co_await session->Renew(inner));
  // A read-only transaction was checked against the statement that had the name before.
  if (analyze && inner->writes && !statement->writes)
    co_return Refuse("0A000", "the prepared statement has changed since EXPLAIN was prepared");
  SessionState& state = session->state();
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  COT_CO_TRY(CheckRights(state, inner->uses, inner->locks));
  out.uses = inner->uses;
  COT_CO_ASSIGN(out.variant, co_await inner->plans->Choose(&state, &out.parameters));
  co_return out;
}

/// Then the counts of requests, and of rows that were read or removed, would reveal hidden rows.
bool HasPolicies(const TableUses& uses) {
  return std::ranges::any_of(uses, [](const auto& use) { return use.second.has_policies; });
}

void HideRowsRead(ExplainedStep* plan) {
  for (std::vector<ExplainedStep*> left = {plan}; !left.empty();) {
    ExplainedStep& step = *left.back();
    left.pop_back();
    step.actual.rows_read = 0;
    step.actual.keys_skipped = 0;
    step.actual.requests = 0;
    std::erase_if(step.details,
                  [](const ExplainProperty& one) { return one.name.starts_with("Rows Removed"); });
    for (ExplainedStep& child : step.children) left.push_back(&child);
  }
}

/// Runs the query to its end, and returns the summary of that. Without `summary`, only its reads.
Task<SqlResult<std::vector<ExplainProperty>>> RunExplainedQuery(SqlSession* session,
                                                                const ExplainedQuery* query,
                                                                Profile* profile, bool summary) {
  SessionState& state = session->state();
  COT_CO_TRY(CheckPopulated(*state.catalog, query->uses));
  Work* const work = query->work;
  COT_CO_TRY(co_await session->schema_locks().UseUnchanged(
      work, LocksOfStatement(*state.catalog, query->uses).named));
  runtime::World& world = state.database.world();
  Execution x({.world = world, .work = *work, .session = state}, query->parameters,
              state.MakeContext());
  x.profile = profile;
  if (work->isolation() == txn::Isolation::kReadCommitted)
    COT_CO_TRY(co_await FixStatementSnapshot(&query->variant->reads, &x));
  const SessionState::Running statement{state.running, &x.snapshot, &query->uses};
  const ScopedAssign running(state.running, &statement);
  const Row nothing;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Waits before = waits == nullptr ? runtime::Waits() : *waits;
  const std::size_t rounds = work->rounds();
  const std::uint64_t rows_read = work->rows_read();
  const std::uint64_t keys_skipped = work->keys_skipped();
  const Instant begin = world.BootNow();
  const std::unique_ptr<Cursor> cursor = OpenPlan(*query->variant->plan, x, Frame{.row = &nothing});
  std::size_t rows = 0;
  for (;;) {
    COT_CO_ASSIGN(const Batch some, co_await cursor->Next(kBatchRows.value()));
    if (some.empty()) break;
    rows += some.size();
  }
  std::vector<ExplainProperty> out = {ExplainedCount("Rows Read", work->rows_read() - rows_read),
                                      ExplainedCount("Shard Requests", work->rounds() - rounds)};
  if (work->keys_skipped() > keys_skipped)
    out.insert(out.begin() + 1,
               ExplainedCount("Keys Skipped", work->keys_skipped() - keys_skipped));
  if (HasPolicies(query->uses)) out.clear();
  if (!summary) co_return out;
  out.push_back(ExplainedCount("Rows", rows));
  if (!HasPolicies(query->uses)) out.push_back(ExplainedCount("Rounds", work->rounds() - rounds));
  for (std::size_t i = 1; waits != nullptr && i < runtime::Waits::kKinds; ++i) {
    const auto what = static_cast<runtime::Waits::For>(i);
    const Duration spent = waits->SpentOn(what) - before.SpentOn(what);
    if (spent > Duration())
      out.push_back(ExplainedTime(fmt::format("Waited for {}", runtime::NameOf(what)), spent));
  }
  out.push_back(ExplainedTime("Execution Time", world.BootNow() - begin));
  co_return out;
}

}  // namespace

SqlStatus PrepareExplain(SqlSession& session, Statement* statement) {
  const PgQuery__ExplainStmt& s = *statement->node()->explain_stmt;
  bool writes = false;
  bool may_write = false;
  if (s.query->node_case == COT_NODE(EXECUTE_STMT)) {
    COT_ASSIGN(const StatementPtr inner, FindPrepared(session, s.query->execute_stmt->name));
    writes = inner->writes;
    may_write = inner->may_write;
    statement->table_locks = inner->table_locks;
  } else {
    Binder binder(session.state(), statement->text, statement->parameters);
    binder.SetVariables(statement->variables);
    const SqlResult<Query> bound = binder.BindStatement(s.query);
    statement->table_locks = LocksOfStatement(*statement->catalog, binder.uses());
    COT_TRY(bound);
    COT_ASSIGN(statement->parameters, binder.Parameters());
    writes = binder.writes() || binder.has_effects();
    may_write = binder.may_write();
  }
  COT_ASSIGN(const ExplainOptions options, ReadExplainOptions(s));
  statement->writes = options.analyze && writes;
  statement->may_write = options.analyze && may_write;
  return {};
}

SqlResult<std::vector<Column>> ColumnsOfExplain(const PgQuery__ExplainStmt& explain) {
  COT_ASSIGN(const ExplainOptions options, ReadExplainOptions(explain));
  return std::vector<Column>{
      {.name = "QUERY PLAN", .type = options.json ? type_oid::kJson : type_oid::kText}};
}

Task<SqlResult<CommandAnswer>> RunExplain(SqlSession* session, StatementPtr statement,
                                          Row parameters) {
  const PgQuery__ExplainStmt& s = *statement->node()->explain_stmt;
  COT_CO_ASSIGN(const ExplainOptions options, ReadExplainOptions(s));
  SessionState& state = session->state();
  const Instant begin = state.database.world().BootNow();
  auto planning = s.query->node_case == COT_NODE(EXECUTE_STMT)
                      ? PlanExplainedExecute(session, statement, options.analyze)
                      : PlanExplainedQuery(session, statement, std::move(parameters));
  COT_CO_ASSIGN(const ExplainedQuery query, co_await std::move(planning));
  std::vector<ExplainProperty> summary;
  if (options.summary)
    summary.push_back(ExplainedTime("Planning Time", state.database.world().BootNow() - begin));
  Profile profile(options.timing);
  if (options.analyze) {
    COT_CO_ASSIGN(auto run, co_await RunExplainedQuery(session, &query, &profile, options.summary));
    std::ranges::move(run, std::back_inserter(summary));
  }
  const auto context = state.MakeContext();
  const Profile* const measured = options.analyze ? &profile : nullptr;
  COT_CO_ASSIGN(ExplainedStep plan,
                DescribePlan(*query.variant->plan, measured, options.verbose, *context));
  if (HasPolicies(query.uses)) HideRowsRead(&plan);
  const Explanation explanation{.plan = std::move(plan), .summary = std::move(summary)};
  CommandAnswer out{.tag = "EXPLAIN"};
  if (options.json) {
    out.rows.push_back({Datum(ExplanationJson(explanation, options))});
    co_return out;
  }
  for (std::string& line : ExplanationLines(explanation, options))
    out.rows.push_back({Datum(std::move(line))});
  co_return out;
}

}  // namespace coterie::sql
