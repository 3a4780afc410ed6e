// INSERT, UPDATE, DELETE and MERGE, which SQL-standard function bodies may contain.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/print/printer.h"
#include "sql/scoped_assign.h"

namespace coterie::sql {

namespace {

/// What the four statements have in common.
struct WriteStatementParts {
  std::string_view keyword{};
  const PgQuery__RangeVar* relation = nullptr;
  const PgQuery__WithClause* with = nullptr;
  Nodes from{};
  const Node* where = nullptr;
  Nodes returning{};
};

WriteStatementParts PartsOfWriteStatement(const Node& node) {
  if (node.node_case == COT_NODE(INSERT_STMT)) {
    const auto* const s = node.insert_stmt;
    return {"INSERT INTO ", s->relation, s->with_clause, {}, nullptr, COT_NODES(s, returning_list)};
  }
  if (node.node_case == COT_NODE(UPDATE_STMT)) {
    const auto* const s = node.update_stmt;
    return {"UPDATE ",       s->relation,
            s->with_clause,  COT_NODES(s, from_clause),
            s->where_clause, COT_NODES(s, returning_list)};
  }
  if (node.node_case == COT_NODE(DELETE_STMT)) {
    const auto* const s = node.delete_stmt;
    return {"DELETE FROM ",  s->relation,
            s->with_clause,  COT_NODES(s, using_clause),
            s->where_clause, COT_NODES(s, returning_list)};
  }
  const auto* const s = node.merge_stmt;
  return {"MERGE INTO ", s->relation, s->with_clause, {&s->source_relation, 1}};
}

std::string_view OverridingClauseOf(PgQuery__OverridingKind kind) {
  if (kind == PG_QUERY__OVERRIDING_KIND__OVERRIDING_USER_VALUE) return " OVERRIDING USER VALUE";
  return kind == PG_QUERY__OVERRIDING_KIND__OVERRIDING_SYSTEM_VALUE ? " OVERRIDING SYSTEM VALUE"
                                                                    : "";
}

}  // namespace

std::string DefinitionPrinter::PrintStatement(const Node& statement, const Header& header) {
  const auto kind = statement.node_case;
  if (kind == COT_NODE(SELECT_STMT)) return PrintSelect(*statement.select_stmt, header);
  const WriteStatementParts parts = PartsOfWriteStatement(statement);
  const PgQuery__RangeVar& name = *parts.relation;
  const SqlResult<TablePtr> relation = binder_.FindTable(name);
  if (!relation) return Fail().text;
  RangeTable table(table_);
  const ScopedAssign current(table_, &table);
  const ScopedAssign qualifies(qualifies_, true);
  const bool has_alias = name.alias != nullptr, inserts = kind == COT_NODE(INSERT_STMT);
  const RangeEntry& target = table.AddTarget(
      *relation, has_alias ? name.alias->aliasname : name.relname, has_alias, names_);
  const bool has_excluded = inserts && statement.insert_stmt->on_conflict_clause != nullptr;
  if (has_excluded) table.ReserveName("excluded");
  std::string out = OpenQuery(parts.with, parts.from);
  if (failed_) return "";
  if (has_excluded) table.AddTarget(*relation, "excluded", true, names_).shown = "excluded";
  const ScopedAssign inside(indent_, indent_ + kQueryIndent);
  out += fmt::format(" {}{}", parts.keyword, PrintRelation(target, name, inserts ? " AS" : ""));
  if (inserts) out += PrintInsert(*statement.insert_stmt, target);
  if (kind == COT_NODE(UPDATE_STMT))
    out += " SET " + PrintAssignments(COT_NODES(statement.update_stmt, target_list), target);
  AppendFrom(kind == COT_NODE(UPDATE_STMT) ? " FROM " : " USING ", &out);
  if (kind == COT_NODE(MERGE_STMT)) {
    out += PrintCondition(" ON ", statement.merge_stmt->join_condition, 2);
    for (const Node* when : COT_NODES(statement.merge_stmt, merge_when_clauses))
      out += PrintMergeAction(*when->merge_when_clause, target);
  }
  if (parts.where != nullptr && parts.where->node_case == COT_NODE(CURRENT_OF_EXPR)) {
    out += Clause(" WHERE CURRENT OF ", 1) + Quoted(parts.where->current_of_expr->cursor_name);
  } else {
    out += PrintCondition(" WHERE ", parts.where);
  }
  if (parts.returning.empty()) return out;
  out += Clause(" RETURNING", 1);
  AppendOutputs(PrintOutputs(parts.returning, header), header, &out);
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::PrintTargetColumn(std::string_view name, Nodes steps,
                                                             const RangeEntry& target) {
  const auto column = std::ranges::find(target.columns, name, &RangeColumn::written);
  if (column == target.columns.end()) return Fail();
  return PrintSteps(
      {.text = Quoted(column->shown), .type = column->type.type, .modifier = column->type.modifier},
      steps, /*is_target=*/true);
}

DefinitionPrinter::Terms DefinitionPrinter::AppendInsertColumns(Nodes names, std::size_t count,
                                                                const RangeEntry& target,
                                                                std::string* out) {
  Terms columns;
  for (std::size_t i = 0; i < count; ++i) {
    columns.push_back(
        names.empty() ? PrintTargetColumn(target.columns[i].written, {}, target)
                      : PrintTargetColumn(names[i]->res_target->name,
                                          COT_NODES(names[i]->res_target, indirection), target));
    *out += (i == 0 ? " (" : ", ") + columns.back().text;
  }
  if (count > 0) *out += ")";
  return columns;
}

std::string DefinitionPrinter::PrintInsertedRow(Nodes values, const Terms& columns,
                                                std::string_view between) {
  Name texts;
  for (Term& value : PrintList(values)) {
    const Term& column = columns[texts.size()];
    texts.push_back(Unexpanded(Typed(std::move(value), column.type, column.modifier)));
  }
  return "(" + Listed(texts, between) + ")";
}

std::string DefinitionPrinter::PrintInsert(const PgQuery__InsertStmt& insert,
                                           const RangeEntry& target) {
  std::string out;
  if (insert.select_stmt == nullptr) {
    out = " DEFAULT VALUES";
  } else {
    const ScopedAssign hidden(table_->hidden, true);
    const PgQuery__SelectStmt& select = *insert.select_stmt->select_stmt;
    const Terms columns =
        AppendInsertColumns(COT_NODES(&insert, cols), ColumnsOf(select).size(), target, &out);
    out.append(OverridingClauseOf(insert.override)).append(" ");
    if (select.n_values_lists == 0 || select.with_clause != nullptr || select.n_sort_clause > 0 ||
        select.limit_count != nullptr || select.limit_offset != nullptr) {
      // Its literals stay without a type, and so take those of the columns.
      out +=
          PrintSelect(select, {.types = std::vector<Oid>(columns.size()), .names_matter = false});
    } else {
      const bool is_single = select.n_values_lists == 1;
      Name rows;
      for (const Node* row : COT_NODES(&select, values_lists))
        rows.push_back(
            PrintInsertedRow(COT_NODES(row->list, items), columns, is_single ? ", " : ","));
      out += (is_single ? Clause("VALUES ", 2) : "VALUES ") + Listed(rows);
    }
  }
  if (insert.on_conflict_clause != nullptr)
    out += PrintConflict(*insert.on_conflict_clause, target);
  return out;
}

std::string DefinitionPrinter::PrintConflict(const PgQuery__OnConflictClause& clause,
                                             const RangeEntry& target) {
  std::string out = " ON CONFLICT";
  if (clause.infer != nullptr && *clause.infer->conname != '\0') {
    out += " ON CONSTRAINT " + Quoted(names_.CurrentIndexName(clause.infer->conname));
  } else if (clause.infer != nullptr) {
    const ScopedAssign qualifies(qualifies_, false);
    Name keys;
    for (const Node* node : COT_NODES(clause.infer, index_elems)) {
      const PgQuery__IndexElem& element = *node->index_elem;
      const Term key = element.expr != nullptr ? Print(element.expr)
                                               : PrintTargetColumn(element.name, {}, target);
      const bool is_bare =
          element.expr == nullptr || key.form == Form::kColumn || key.form == Form::kCall;
      keys.push_back(is_bare ? key.text : "(" + key.text + ")");
    }
    out += "(" + Listed(keys) + ")" + PrintCondition(" WHERE ", clause.infer->where_clause);
  }
  if (clause.action != PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_UPDATE) return out + " DO NOTHING";
  return out + " DO UPDATE SET " + PrintAssignments(COT_NODES(&clause, target_list), target) +
         PrintCondition(" WHERE ", clause.where_clause);
}

std::string DefinitionPrinter::PrintAssignments(Nodes assignments, const RangeEntry& target) {
  Name texts;
  Terms row;
  const Node* source = nullptr;  // each column of (a, b) = ... has a copy, and the first is bound
  for (const Node* node : assignments) {
    const PgQuery__ResTarget& one = *node->res_target;
    const Term column = PrintTargetColumn(one.name, COT_NODES(&one, indirection), target);
    const auto assign = [&](Term value) {
      texts.push_back(column.text + " = " +
                      Typed(std::move(value), column.type, column.modifier).text);
    };
    if (one.val->node_case != COT_NODE(MULTI_ASSIGN_REF)) {
      assign(Print(one.val));
      continue;
    }
    const PgQuery__MultiAssignRef& part = *one.val->multi_assign_ref;
    if (part.colno == 1 || source == nullptr) source = part.source;
    if (source->node_case == COT_NODE(ROW_EXPR)) {
      if (part.colno == 1) row = PrintList(COT_NODES(source->row_expr, args));
      assign(std::move(row[static_cast<std::size_t>(part.colno) - 1]));
      continue;
    }
    texts.push_back((part.colno == 1 ? "(" : "") + column.text);
    if (part.colno == part.ncolumns) texts.back() += ") = " + PrintSubquery(*source->sub_link).text;
  }
  return Listed(texts);
}

std::string DefinitionPrinter::PrintMergeAction(const PgQuery__MergeWhenClause& clause,
                                                const RangeEntry& target) {
  std::string out = Clause(clause.matched ? " WHEN MATCHED" : " WHEN NOT MATCHED", 2) +
                    PrintCondition(" AND ", clause.condition, 3) + Clause(" THEN ", 3);
  const Nodes targets = COT_NODES(&clause, target_list), values = COT_NODES(&clause, values);
  if (clause.command_type == PG_QUERY__CMD_TYPE__CMD_UPDATE)
    return out + "UPDATE SET " + PrintAssignments(targets, target);
  if (clause.command_type == PG_QUERY__CMD_TYPE__CMD_DELETE) return out + "DELETE";
  if (clause.command_type != PG_QUERY__CMD_TYPE__CMD_INSERT) return out + "DO NOTHING";
  out += "INSERT";
  if (values.empty()) return out + " DEFAULT VALUES";
  const Terms columns = AppendInsertColumns(targets, DescribeList(values).size(), target, &out);
  out += OverridingClauseOf(clause.override);
  return out + Clause(" VALUES ", kItemIndent) + PrintInsertedRow(values, columns, ", ");
}

}  // namespace coterie::sql
