// The text search functions that run a query or change a setting.
#include "sql/run/text_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "sql/run/execution.h"
#include "sql/run/session_functions.h"
#include "sql/state/nested.h"
#include "sql/state/offloader.h"
#include "sql/types/reals.h"
#include "sql/types/search/query_rewrite.h"
#include "sql/types/search/tsquery.h"
#include "sql/types/search/tsvector.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A query that a function was given as text.
struct ArgumentQuery {
  std::string_view text;
  std::vector<Oid> types;     ///< of the columns that it must have
  std::string_view mismatch;  ///< the error if it has others
  /// Takes a row without NULLs, and returns the work that it took, in rows.
  std::function<Task<SqlResult<std::size_t>>(const Row*)> visit;
};

Task<SqlStatus> RunArgumentQuery(Execution* x, const ArgumentQuery* query) {
  COT_CO_ASSIGN(NestedStatements* const nested, NestedStatementsOf(x->session));
  NestingLevel level(x->session);
  COT_CO_TRY(level.Check());
  COT_CO_TRY(co_await nested->Enter(/*read_only=*/true));
  NestedSource source{.text = query->text};
  COT_CO_ASSIGN(const PreparedPtr statement, co_await nested->Prepare(std::move(source)));
  if (!statement->returns_rows()) co_return Refuse("42P11", "cannot open this statement as cursor");
  const auto base_type = [x](const Column& one) { return BaseType(one.type, x->call.style.names); };
  if (!std::ranges::equal(statement->columns, query->types, {}, base_type))
    co_return Refuse("22023", std::string(query->mismatch));
  if (!statement->parameters.empty()) co_return Refuse("42P02", "there is no parameter $1");
  const std::unique_ptr<Portal> portal = nested->Open(statement, {}, {.read_only = true});
  for (bool done = false; !done;) {
    COT_CO_ASSIGN(const Portal::Rows batch, co_await portal->Fetch(0));
    done = batch.done;
    for (const Row& row : batch.rows) {
      if (std::ranges::any_of(row, &Datum::is_null)) continue;
      COT_CO_ASSIGN(const std::size_t work, co_await query->visit(&row));
      if (x->Count(work)) COT_CO_TRY(co_await x->Rest());
    }
  }
  co_return SqlStatus();
}

const std::vector<SessionFunction::Output>& LexemeStatisticsOutputs() {
  static const std::vector<SessionFunction::Output> outputs = {
      {"word", type_oid::kText}, {"ndoc", type_oid::kInt4}, {"nentry", type_oid::kInt4}};
  return outputs;
}

/// The counts of ts_stat.
class LexemeStatistics {
 public:
  LexemeStatistics(Execution& x, std::string_view weights) : memory_(x) {
    for (const char letter : weights) {
      if (const auto weight = fts::WeightOfLetter(letter)) filter_.bits |= 1U << *weight;
    }
  }

  SqlResult<std::size_t> Add(const Row& row) {
    constexpr std::size_t kBytesOfEntry = 400;  // with its row of the result
    const fts::Tsvector vector(row[0].text());
    for (std::size_t i = 0; i < vector.size(); ++i) {
      const fts::Lexeme lexeme = vector[i];
      std::int64_t entries = lexeme.count() == 0 && filter_.weights() == 0 ? 1 : 0;
      for (std::size_t j = 0; j < lexeme.count(); ++j)
        entries += filter_.Accepts(lexeme.position(j).weight()) ? 1 : 0;
      if (entries == 0) continue;
      auto found = counts_.find(lexeme.text);
      if (found == counts_.end()) {
        COT_TRY(memory_.Take(kBytesOfEntry + (2 * lexeme.text.size())));
        found = counts_.emplace(lexeme.text, Counts()).first;
      }
      ++found->second.documents;
      found->second.entries += entries;
    }
    return 1 + (vector.size() / 4);
  }

  SqlResult<Datum> Finish() const {
    std::vector<Row> rows;
    rows.reserve(counts_.size());
    for (const auto& [word, counts] : counts_) {
      if (!std::in_range<std::int32_t>(counts.entries))
        return Refuse("22003", "integer out of range");
      rows.push_back({Datum::Text(word), Datum(counts.documents), Datum(counts.entries)});
    }
    return SessionRecords(LexemeStatisticsOutputs(), std::move(rows));
  }

 private:
  struct Counts {
    std::int64_t documents = 0;
    std::int64_t entries = 0;
  };

  Memory memory_;
  fts::LexemeFilter filter_;
  std::map<std::string, Counts, std::greater<>> counts_;  // in PostgreSQL's order
};

Task<SqlResult<std::size_t>> CountLexemesOfRow(LexemeStatistics* statistics, const Row* row) {
  co_return statistics->Add(*row);
}

Task<SqlResult<Datum>> CountLexemes(Row arguments, Execution* x) {
  LexemeStatistics statistics(*x, arguments.size() > 1 ? arguments[1].text() : std::string());
  const ArgumentQuery query{.text = arguments[0].text(),
                            .types = {type_oid::kTsvector},
                            .mismatch = "ts_stat query must return one tsvector column",
                            .visit = std::bind_front(CountLexemesOfRow, &statistics)};
  COT_CO_TRY(co_await RunArgumentQuery(x, &query));
  co_return statistics.Finish();
}

/// One step of ts_rewrite. Without a rule it only sorts the query.
struct RewriteStep {
  std::string query;
  Row rule;

  SqlResult<std::string> operator()() const {
    return rule.empty() ? fts::SortedQuery(query)
                        : fts::RewriteQuery(query, rule[0].text(), rule[1].text());
  }
};

Task<SqlResult<std::size_t>> ApplyRewriteRule(Execution* x, std::string* query, const Row* rule) {
  RewriteStep step{std::move(*query), *rule};
  // Each lexeme of the query may become a copy of the substitute.
  const std::size_t copies = rule->empty() ? 0 : fts::Tsquery(step.query).size();
  std::size_t bytes = step.query.size();
  if (copies > 0) bytes += (*rule)[0].text().size() + (copies * (*rule)[1].text().size());
  if (bytes < kCostlyValueBytes.value()) {
    COT_CO_ASSIGN(*query, step());
  } else {
    COT_CO_ASSIGN(*query, co_await x->session.database.offloader->Run(std::move(step)));
  }
  co_return 1 + fts::Tsquery(*query).size();
}

Task<SqlResult<Datum>> RewriteByQuery(Row arguments, Execution* x) {
  std::string rewritten = arguments[0].text();
  if (fts::Tsquery(rewritten).empty()) co_return arguments[0];
  const ArgumentQuery query{.text = arguments[1].text(),
                            .types = {type_oid::kTsquery, type_oid::kTsquery},
                            .mismatch = "ts_rewrite query must return two tsquery columns",
                            .visit = std::bind_front(ApplyRewriteRule, x, &rewritten)};
  COT_CO_TRY(co_await RunArgumentQuery(x, &query));
  const Row no_rule;
  COT_CO_TRY(co_await ApplyRewriteRule(x, &rewritten, &no_rule));
  co_return Datum(std::move(rewritten));
}

SqlResult<Datum> SetSimilarityLimit(std::span<const Datum> arguments, Execution& x) {
  COT_TRY(x.session.settings.Set("pg_trgm.similarity_threshold",
                                 RealToText(arguments[0].real(), /*single=*/true, 1)));
  x.subqueries.Invalidate();
  x.FollowSettings();
  return arguments[0];
}

}  // namespace

std::span<const SessionFunction> SearchQueryFunctions() {
  using namespace type_oid;
  static const SessionFunction all[] = {{.name = "ts_stat",
                                         .arguments = {kText, kText},
                                         .result = kRecord,
                                         .defaults = 1,
                                         .set = true,
                                         .runs_queries = true,
                                         .outputs = LexemeStatisticsOutputs(),
                                         .ask = CountLexemes},
                                        {.name = "ts_rewrite",
                                         .arguments = {kTsquery, kText},
                                         .result = kTsquery,
                                         .runs_queries = true,
                                         .ask = RewriteByQuery}};
  return all;
}

std::span<const SessionFunction> TrigramSessionFunctions() {
  static const SessionFunction all[] = {{.name = "set_limit",
                                         .arguments = {type_oid::kFloat4},
                                         .result = type_oid::kFloat4,
                                         .is_volatile = true,
                                         .call = SetSimilarityLimit}};
  return all;
}

}  // namespace coterie::sql
