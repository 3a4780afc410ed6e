// CREATE STATISTICS and ALTER STATISTICS ... SET STATISTICS. objects.cc has the other statements.
#include "sql/define/extended_statistics.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/utf8.h"
#include "sql/catalog/extended_statistics.h"
#include "sql/catalog/resolver.h"
#include "sql/define/clauses.h"
#include "sql/define/objects.h"
#include "sql/define/statements.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

using StatisticsDefinition = catalog::ExtendedStatistics;

SqlStatus CheckStatisticsType(const Definer& definer, Oid type) {
  if (definer.CheckOrdered(type)) return {};
  return Refuse("0A000", fmt::format("type {} cannot be used in statistics, because it has no "
                                     "default btree operator class",
                                     definer.NameOf(type)));
}

SqlResult<std::uint32_t> NumberOfStatisticsColumn(const Table& table, const std::string& name) {
  if (const int at = table.ColumnOf(name); at >= 0) return static_cast<std::uint32_t>(at) + 1;
  if (!CheckColumnName(name) || name == table.name())
    return Refuse("0A000", "statistics on system columns and whole rows are not supported");
  return Refuse("42703", fmt::format("column \"{}\" does not exist", name));
}

SqlStatus AddStatisticsElement(const Definer& definer, const Table& table,
                               const PgQuery__StatsElem& element, StatisticsDefinition* out) {
  const Node* const value = element.expr;
  if (value != nullptr && value->node_case != COT_NODE(COLUMN_REF)) {
    COT_ASSIGN(std::string text, TextOverTable(value));
    if (std::ranges::count(out->expressions(), text) > 0)
      return Refuse("42701", "duplicate expression in statistics definition");
    for (const std::string& name : ColumnsIn(text)) {
      COT_ASSIGN(const std::uint32_t used, NumberOfStatisticsColumn(table, name));
      out->add_used(used);
    }
    out->add_expressions(std::move(text));
    return {};
  }
  const std::string name(value == nullptr ? element.name
                                          : LastWord(COT_NODES(value->column_ref, fields)));
  COT_ASSIGN(const std::uint32_t number, NumberOfStatisticsColumn(table, name));
  if (std::ranges::count(out->columns(), number) > 0)
    return Refuse("42701", "duplicate column name in statistics definition");
  out->add_columns(number);
  return CheckStatisticsType(definer, table.types[number - 1]);
}

SqlStatus BindStatisticsExpressions(Definer& definer, const TablePtr& table, bool combines,
                                    StatisticsDefinition* out) {
  std::string texts;
  for (const std::string& text : out->expressions()) texts += text;
  const auto bind_all = [&](Binder& binder) -> SqlStatus {
    for (const std::string& text : out->expressions()) {
      COT_ASSIGN(const ExprPtr value, binder.BindOver(table, text, 0));
      if (combines) COT_TRY(CheckStatisticsType(definer, value->type));
    }
    return {};
  };
  COT_ASSIGN(*out->mutable_bindings(), definer.Record(table->stored, texts, bind_all));
  return {};
}

/// As pg_statistic_ext.stxkind, without the letter for expressions.
SqlResult<std::string> StatisticsKindsOf(Nodes written) {
  std::set<char> kinds;
  for (const Node* node : written) {
    const std::string_view word = WordOf(node);
    if (word != "ndistinct" && word != "dependencies" && word != "mcv")
      return Refuse("42601", fmt::format("unrecognized statistics kind \"{}\"", word));
    kinds.insert(word == "ndistinct" ? 'd' : word == "mcv" ? 'm' : 'f');
  }
  return kinds.empty() ? "dfm" : std::string(kinds.begin(), kinds.end());
}

SqlResult<StatisticsDefinition> ReadStatisticsDefinition(Definer& definer, const TablePtr& table,
                                                         const PgQuery__CreateStatsStmt& s) {
  if (std::cmp_greater(s.n_exprs, kStatisticsColumnsMax)) {
    return Refuse("54011", fmt::format("cannot have more than {} columns in statistics",
                                       kStatisticsColumnsMax));
  }
  StatisticsDefinition out;
  out.set_table(table->oid());
  out.set_target(-1);
  for (const Node* node : COT_NODES(&s, exprs))
    COT_TRY(AddStatisticsElement(definer, *table, *node->stats_elem, &out));
  std::ranges::sort(*out.mutable_columns());
  COT_TRY(BindStatisticsExpressions(definer, table, s.n_exprs > 1, &out));
  if (s.n_exprs > 1) {
    COT_ASSIGN(*out.mutable_kinds(), StatisticsKindsOf(COT_NODES(&s, stat_types)));
  } else if (out.expressions().empty()) {
    return Refuse("42P17", "extended statistics require at least 2 columns");
  } else if (s.n_stat_types > 0) {
    return Refuse("0A000", "statistics on a single expression cannot specify kinds");
  }
  return out;
}

SqlStatus CreateStatisticsObject(Definer& definer, const Node& statement) {
  const PgQuery__CreateStatsStmt& s = *statement.create_stats_stmt;
  definer.SetTag("CREATE STATISTICS");
  COT_TRY(CheckFields(s.base, "defnames stat_types exprs relations if_not_exists"));
  if (s.n_relations != 1 || s.relations[0]->node_case != COT_NODE(RANGE_VAR))
    return Refuse("0A000", "CREATE STATISTICS needs the name of a single table");
  SessionState& session = definer.session();
  COT_ASSIGN(const TablePtr table, definer.Find(*s.relations[0]->range_var, "rm"));
  COT_TRY(CheckOwner(session, *table));
  if (table->is_temporary())
    return Refuse("0A000", "statistics objects on a temporary table are not supported");
  const DottedName name = DottedNameOf(COT_NODES(&s, defnames));
  COT_TRY(CheckObjectName(name, session.start.database));
  COT_ASSIGN(const Oid schema, session.CreationSchema(WrittenSchema(name)));
  if (definer.current().FindObject(ObjectKind::kStatistics, schema, name.back()) != nullptr) {
    const std::string message = fmt::format("statistics object \"{}\" already exists", name.back());
    if (s.if_not_exists == 0) return Refuse("42710", message);
    definer.Notice(message + ", skipping", "42710");
    return {};
  }
  catalog::Object object;
  COT_ASSIGN(*object.mutable_statistics(), ReadStatisticsDefinition(definer, table, s));
  object.set_oid(definer.current().NewOid());
  object.set_name(name.back());
  object.set_schema(schema);
  return definer.Store(std::move(object));
}

SqlStatus AlterStatisticsTarget(Definer& definer, const Node& statement) {
  constexpr int kTargetMax = 10'000;
  const PgQuery__AlterStatsStmt& s = *statement.alter_stats_stmt;
  definer.SetTag("ALTER STATISTICS");
  if (s.stxstattarget < -1)
    return Refuse("22023", fmt::format("statistics target {} is too low", s.stxstattarget));
  const SqlResult<ObjectPtr> found =
      FindObjectToChange(definer, ObjectKind::kStatistics, COT_NODES(&s, defnames));
  if (!found && s.missing_ok != 0 && (found.error().Is("42704") || found.error().Is("3F000"))) {
    definer.Notice(found.error().message + ", skipping");
    return {};
  }
  COT_TRY(found);
  catalog::Object object = **found;
  object.mutable_statistics()->set_target(std::min(s.stxstattarget, kTargetMax));
  return definer.Store(std::move(object));
}

std::string NameOfCopiedStatistics(const Catalog& catalog, const Table& table,
                                   const StatisticsDefinition& statistics) {
  constexpr std::size_t kBytesMax = 63;
  std::string stem = table.name();
  for (const std::uint32_t column : statistics.columns())
    stem += "_" + table.stored.columns(static_cast<int>(column) - 1).name();
  for (int i = 0; i < statistics.expressions_size(); ++i) stem += "_expr";
  for (int n = 0;; ++n) {
    const std::string suffix = n == 0 ? "_stat" : fmt::format("_stat{}", n);
    std::string name = std::string(utf8::Prefix(stem, kBytesMax - suffix.size())) + suffix;
    if (catalog.FindObject(ObjectKind::kStatistics, table.stored.schema(), name) == nullptr)
      return name;
  }
}

}  // namespace

SqlStatus CopyStatisticsObjects(Definer& definer, const Table& from, Oid to, bool with_comments) {
  const TablePtr table = definer.current().Find(to);
  if (table->is_temporary()) return {};
  for (const ObjectPtr& original : StatisticsObjectsOf(definer.current(), from.oid())) {
    catalog::Object object = *original;
    StatisticsDefinition& statistics = *object.mutable_statistics();
    for (auto* const numbers : {statistics.mutable_columns(), statistics.mutable_used()}) {
      for (std::uint32_t& number : *numbers) {
        const std::string& name = from.stored.columns(static_cast<int>(number) - 1).name();
        COT_ASSIGN(number, NumberOfStatisticsColumn(*table, name));
      }
      std::ranges::sort(*numbers);
    }
    statistics.set_table(to);
    statistics.set_target(-1);
    if (!with_comments) object.clear_comment();
    object.set_oid(definer.current().NewOid());
    object.set_schema(table->stored.schema());
    object.set_name(NameOfCopiedStatistics(definer.current(), *table, statistics));
    COT_TRY(definer.Store(std::move(object)));
  }
  return {};
}

SqlStatus RenameColumnInStatistics(Definer& definer, Oid table, const std::string& from,
                                   const std::string& to) {
  for (const ObjectPtr& old : StatisticsObjectsOf(definer.current(), table)) {
    if (old->statistics().expressions().empty()) continue;
    catalog::Object object = *old;
    for (std::string& text : *object.mutable_statistics()->mutable_expressions())
      text = WithColumnRenamed(text, from, to);
    COT_TRY(definer.Store(std::move(object)));
  }
  return {};
}

std::span<const DefinitionStatement> StatisticsStatements() {
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(CREATE_STATS_STMT), .run = CreateStatisticsObject},
      {.node = COT_NODE(ALTER_STATS_STMT), .run = AlterStatisticsTarget}};
  return kAll;
}

}  // namespace coterie::sql
