// The items of FROM, and the locking clauses that name them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/guard.h"
#include "sql/print/printer.h"
#include "sql/scoped_assign.h"

namespace coterie::sql {

namespace {

/// " name", or " name(a, b)".
std::string AliasClauseOf(const RangeEntry& entry) {
  std::string out = " " + Quoted(entry.shown);
  std::size_t count = entry.lists_columns ? entry.columns.size() : 0;
  // PostgreSQL does not list the fields that a function's result has gained.
  while (count > 0 && entry.node->node_case == COT_NODE(RANGE_FUNCTION) &&
         entry.columns[count - 1].written.empty() &&
         entry.columns[count - 1].shown == entry.columns[count - 1].actual) {
    --count;
  }
  for (std::size_t i = 0; i < count; ++i)
    out += (i == 0 ? "(" : ", ") + Quoted(entry.columns[i].shown);
  return count == 0 ? out : out + ")";
}

std::string_view JoinKeywordOf(const PgQuery__JoinExpr& join, bool has_condition) {
  if (join.jointype == PG_QUERY__JOIN_TYPE__JOIN_LEFT) return " LEFT JOIN ";
  if (join.jointype == PG_QUERY__JOIN_TYPE__JOIN_RIGHT) return " RIGHT JOIN ";
  if (join.jointype == PG_QUERY__JOIN_TYPE__JOIN_FULL) return " FULL JOIN ";
  return has_condition ? " JOIN " : " CROSS JOIN ";
}

bool LocksRangeEntry(const PgQuery__LockingClause& clause, const RangeEntry& entry) {
  if (entry.relation == nullptr && entry.node->node_case != COT_NODE(RANGE_SUBSELECT)) return false;
  return clause.n_locked_rels == 0 ||
         std::ranges::any_of(COT_NODES(&clause, locked_rels), [&](const Node* name) {
           return name->range_var->relname == entry.written;
         });
}

}  // namespace

void DefinitionPrinter::AppendFrom(std::string_view keyword, std::string* out) {
  for (RangeEntry* const entry : table_->from()) {
    if (entry == table_->from().front()) {
      *out += Clause(keyword, 2) + PrintEntry(*entry);
    } else {
      AppendWrapped(PrintEntry(*entry), /*must_wrap=*/false, out);
    }
  }
}

std::string DefinitionPrinter::PrintEntry(RangeEntry& entry) {
  if (!HasStack()) return Fail().text;
  const Node& node = *entry.node;
  if (node.node_case == COT_NODE(JOIN_EXPR)) return PrintJoin(entry);
  if (node.node_case == COT_NODE(RANGE_FUNCTION)) return PrintFunctions(entry);
  if (node.node_case == COT_NODE(RANGE_VAR)) return PrintRelation(entry, *node.range_var);
  if (node.node_case == COT_NODE(RANGE_SUBSELECT)) {
    const PgQuery__RangeSubselect& range = *node.range_subselect;
    const ScopedAssign hidden(table_->hidden, !range.lateral);
    return (range.lateral ? "LATERAL (" : "(") + PrintSelect(*range.subquery->select_stmt, {}) +
           ")" + AliasClauseOf(entry);
  }
  const PgQuery__RangeTableSample& sample = *node.range_table_sample;
  std::string out = fmt::format(
      "{} TABLESAMPLE {} ({})", PrintRelation(entry, *sample.relation->range_var),
      LastWord(COT_NODES(&sample, method)), Typed(Print(sample.args[0]), type_oid::kFloat4).text);
  if (sample.repeatable != nullptr)
    out += " REPEATABLE (" + Typed(Print(sample.repeatable), type_oid::kFloat8).text + ")";
  return out;
}

std::string DefinitionPrinter::PrintRelation(const RangeEntry& entry, const PgQuery__RangeVar& name,
                                             std::string_view before_alias) const {
  const std::string actual = entry.relation != nullptr ? entry.relation->name() : name.relname;
  std::string out;
  if (entry.relation != nullptr) {
    bool is_visible = shown_.names->FindRelation({actual}) == entry.relation->oid();
    for (const RangeTable* table = table_; table != nullptr; table = table->outer())
      is_visible = is_visible && !table->with_names.contains(actual);
    if (!name.inh) out = "ONLY ";
    if (!is_visible)
      out += Quoted(session_.catalog->SchemaName(entry.relation->stored.schema())) + ".";
  }
  out += Quoted(actual);
  if (entry.has_alias || entry.lists_columns || entry.shown != actual)
    out.append(before_alias).append(AliasClauseOf(entry));
  return out;
}

std::string DefinitionPrinter::PrintJoin(RangeEntry& entry) {
  const PgQuery__JoinExpr& join = *entry.node->join_expr;
  const ScopedAssign inside(entry.is_open, true);
  std::string out = PrintEntry(*entry.left);
  out += Clause(JoinKeywordOf(join, entry.merged > 0 || join.quals != nullptr), kItemIndent);
  const bool encloses_right =
      style_.pretty && entry.right->left != nullptr && !entry.right->has_alias;
  out += encloses_right ? "(" + PrintEntry(*entry.right) + ")" : PrintEntry(*entry.right);
  if (entry.merged > 0) {
    for (std::size_t i = 0; i < entry.merged; ++i)
      out += (i == 0 ? " USING (" : ", ") + Quoted(entry.columns[i].shown);
    out += ")";
    if (join.join_using_alias != nullptr) out += " AS " + Quoted(join.join_using_alias->aliasname);
  } else if (join.quals != nullptr) {
    out += " ON " + Enclosed(Typed(Print(join.quals), type_oid::kBool).text);
  } else if (join.jointype != PG_QUERY__JOIN_TYPE__JOIN_INNER) {
    out += " ON TRUE";
  }
  return entry.has_alias ? "(" + out + ")" + AliasClauseOf(entry) : Enclosed(out);
}

std::string DefinitionPrinter::PrintRowSource(const Node* node) {
  const Term value = Print(node);
  if (value.form == Form::kCall || value.form == Form::kKeywordCall) return value.text;
  return fmt::format("CAST({} AS {})", value.text, TypeText(value.type, value.modifier));
}

std::string DefinitionPrinter::PrintColumnDefinitions(Nodes definitions, const RangeEntry* entry) {
  Name texts;
  for (const Node* node : definitions) {
    const PgQuery__ColumnDef& column = *node->column_def;
    const SqlResult<TypeRef> type = binder_.FindTypeOf(*column.type_name);
    if (!type) return Fail().text;
    texts.push_back(Quoted(entry != nullptr ? entry->columns[texts.size()].shown : column.colname) +
                    " " + TypeText(type->type, type->modifier));
    if (column.coll_clause == nullptr) continue;
    if (const Oid collation = binder_.FindCollation(column.coll_clause, 0).value_or(0))
      texts.back() += " COLLATE " + CollationName(*shown_.names, collation);
  }
  return "(" + Listed(texts) + ")";
}

std::string DefinitionPrinter::PrintFunctions(const RangeEntry& entry) {
  constexpr std::string_view kUnnest = "unnest(";
  const PgQuery__RangeFunction& range = *entry.node->range_function;
  const bool is_single = range.n_functions == 1 && !range.ordinality;
  Nodes definitions = COT_NODES(&range, coldeflist);
  bool is_lateral = range.lateral != 0, has_lists = false;
  Name calls;
  for (const Node* item : COT_NODES(&range, functions)) {
    const Nodes pair = COT_NODES(item->list, items);
    // The binder splits unnest of several arrays into one call for each.
    if (pair[0]->node_case == COT_NODE(FUNC_CALL) && !trace_.values.contains(pair[0])) {
      for (const Node* array : COT_NODES(pair[0]->func_call, args)) {
        is_lateral = is_lateral || ReadsOwnRow(array);
        calls.push_back(MakeFieldCall("unnest", Print(array)).text);
      }
      continue;
    }
    is_lateral = is_lateral || ReadsOwnRow(pair[0]);
    calls.push_back(PrintRowSource(pair[0]));
    if (pair.size() < 2 || pair[1]->node_case != COT_NODE(LIST)) continue;
    if (is_single) {
      definitions = COT_NODES(pair[1]->list, items);
    } else {
      calls.back() += " AS " + PrintColumnDefinitions(COT_NODES(pair[1]->list, items), nullptr);
      has_lists = true;
    }
  }
  std::string out = is_lateral ? "LATERAL " : "";
  if (calls.size() == 1 && !has_lists) {
    out += calls[0];
  } else if (!has_lists && std::ranges::all_of(calls, [&](const std::string& call) {
               return call.starts_with(kUnnest);
             })) {
    for (std::string& call : calls)
      call = call.substr(kUnnest.size(), call.size() - kUnnest.size() - 1);
    out += "UNNEST(" + Listed(calls) + ")";
  } else {
    out += "ROWS FROM(" + Listed(calls) + ")";
  }
  if (range.ordinality) out += " WITH ORDINALITY";
  if (definitions.empty()) return out + AliasClauseOf(entry);
  return out + " " + Quoted(entry.shown) + PrintColumnDefinitions(definitions, &entry);
}

std::string DefinitionPrinter::PrintLocking(Nodes clauses) const {
  constexpr const char* kStrengths[] = {"KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"};
  std::string out;
  for (const Node* node : clauses) {
    const PgQuery__LockingClause& clause = *node->locking_clause;
    for (const RangeEntry& entry : table_->entries()) {
      if (!LocksRangeEntry(clause, entry)) continue;
      out += Clause(" FOR ", 0) +
             kStrengths[clause.strength - PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE];
      out += " OF " + Quoted(entry.shown);
      if (clause.wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitError) out += " NOWAIT";
      if (clause.wait_policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitSkip) out += " SKIP LOCKED";
    }
  }
  return out;
}

}  // namespace coterie::sql
