// SELECT, VALUES, set operations and WITH, and the layout of their clauses.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/guard.h"
#include "sql/print/printer.h"
#include "sql/scoped_assign.h"

namespace coterie::sql {

namespace {

bool HasClausesOfItsOwn(const PgQuery__SelectStmt& select) {
  return select.with_clause != nullptr || select.n_sort_clause > 0 || select.n_locking_clause > 0 ||
         select.limit_count != nullptr || select.limit_offset != nullptr;
}

/// Whether a branch belongs to the tree of the set operation around it.
bool IsInnerSetOperation(const PgQuery__SelectStmt& select) {
  return select.larg != nullptr && !HasClausesOfItsOwn(select);
}

/// GROUP BY (a, b) means GROUP BY a, b.
void FlattenGroupItems(Nodes items, std::vector<const Node*>* out) {
  for (const Node* item : items) {
    if (item->node_case == COT_NODE(ROW_EXPR) &&
        item->row_expr->row_format == PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST) {
      FlattenGroupItems(COT_NODES(item->row_expr, args), out);
    } else {
      out->push_back(item);
    }
  }
}

}  // namespace

std::string DefinitionPrinter::Line(int indent, int extra) const {
  // Deeper levels are indented less and then start over, which keeps the text linear in size.
  constexpr int kIndentMax = 40;
  if (!style_.lines) return "";
  const int blanks =
      indent < kIndentMax ? std::max(indent, 0) : (indent - kIndentMax) / kItemIndent % kIndentMax;
  return kBreak +
         std::string(static_cast<std::size_t>(blanks) + static_cast<std::size_t>(extra), ' ');
}

std::string DefinitionPrinter::Clause(std::string_view keyword, int extra) const {
  return Line(indent_ - kQueryIndent, extra).append(keyword);
}

void DefinitionPrinter::AppendWrapped(const std::string& item, bool must_wrap,
                                      std::string* out) const {
  *out += ", ";
  if (style_.lines && style_.wrap_column >= 0 && !item.starts_with(kBreak)) {
    const std::size_t line = out->size() - (out->rfind(kBreak) + 1);
    if (must_wrap || std::cmp_greater(line + item.size(), style_.wrap_column))
      *out += Clause("", kItemIndent);
  }
  *out += item;
}

std::string DefinitionPrinter::PrintCondition(std::string_view keyword, const Node* condition,
                                              int extra) {
  if (condition == nullptr) return "";
  return Clause(keyword, extra) + Typed(Print(condition), type_oid::kBool).text;
}

std::string DefinitionPrinter::OpenQuery(const PgQuery__WithClause* with, Nodes from) {
  if (!table_->AddFrom(from, trace_, names_)) return Fail().text;
  table_->ChooseNames();
  if (with == nullptr) return "";
  for (const Node* node : COT_NODES(with, ctes))
    table_->with_names.insert(node->common_table_expr->ctename);
  const std::string end = style_.lines ? Line(indent_) : " ";
  const ScopedAssign hidden(table_->hidden, true);
  const ScopedAssign inside(indent_, indent_ + kQueryIndent);
  Name queries;
  for (const Node* node : COT_NODES(with, ctes))
    queries.push_back(PrintWithQuery(*node->common_table_expr));
  return fmt::format("{}WITH {}{}{}", style_.lines ? " " : "", with->recursive ? "RECURSIVE " : "",
                     Listed(queries), end);
}

std::string DefinitionPrinter::PrintWithQuery(const PgQuery__CommonTableExpr& query) {
  std::string out = Quoted(query.ctename);
  if (query.n_aliascolnames > 0) out += "(" + QuotedNames(COT_NODES(&query, aliascolnames)) + ")";
  out += " AS ";
  if (query.ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeAlways)
    out += "MATERIALIZED ";
  if (query.ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeNever)
    out += "NOT MATERIALIZED ";
  out += "(" + Line(indent_) + PrintStatement(*query.ctequery, {}) + Line(indent_) + ")";
  if (const auto* const search = query.search_clause) {
    out += fmt::format(
        " SEARCH {} FIRST BY {} SET {}", search->search_breadth_first ? "BREADTH" : "DEPTH",
        QuotedNames(COT_NODES(search, search_col_list)), Quoted(search->search_seq_column));
  }
  if (const auto* const cycle = query.cycle_clause) {
    const Terms marks = {Print(cycle->cycle_mark_value), Print(cycle->cycle_mark_default)};
    out += fmt::format(" CYCLE {} SET {}", QuotedNames(COT_NODES(cycle, cycle_col_list)),
                       Quoted(cycle->cycle_mark_column));
    // The grammar takes no cast with :: here, so the type goes before the literal.
    const auto mark = [this](const Term& one) {
      return one.form != Form::kConstant || one.text == one.word ? one.text
             : one.word == "NULL" ? one.word
                                  : TypeText(one.type) + " " + one.word;
    };
    if (marks[0].text != "true" || marks[1].text != "false")
      out += " TO " + mark(marks[0]) + " DEFAULT " + mark(marks[1]);
    out += " USING " + Quoted(cycle->cycle_path_column);
  }
  return out;
}

std::string DefinitionPrinter::PrintSelect(const PgQuery__SelectStmt& select,
                                           const Header& header) {
  if (failed_ || !HasStack()) return Fail().text;
  RangeTable table(table_);
  table.windows = COT_NODES(&select, window_clause);
  const ScopedAssign current(table_, &table);
  const ScopedAssign qualifies(qualifies_, true);
  std::string out = OpenQuery(select.with_clause, COT_NODES(&select, from_clause));
  if (failed_) return "";
  const bool is_operation = select.larg != nullptr;
  const ScopedAssign inside(indent_, indent_ + (is_operation ? 0 : kQueryIndent));
  if (is_operation || select.n_values_lists > 0) {
    out += is_operation ? PrintSetOperation(select, header) : PrintValues(select, header);
    if (select.n_sort_clause > 0)
      out += Clause(" ORDER BY ", 1) +
             PrintOrder(COT_NODES(&select, sort_clause), ColumnsOf(select), /*by_position=*/true);
  } else {
    out += PrintSimpleSelect(select, header);
  }
  return out + PrintLimit(select) + PrintLocking(COT_NODES(&select, locking_clause));
}

std::string DefinitionPrinter::PrintSimpleSelect(const PgQuery__SelectStmt& select,
                                                 const Header& header) {
  const Outputs outputs = PrintOutputs(COT_NODES(&select, target_list), header);
  std::string out = style_.lines ? " SELECT" : "SELECT";
  Name keys;
  for (const Node* key : COT_NODES(&select, distinct_clause)) {
    if (key != nullptr && key->node_case != PG_QUERY__NODE__NODE__NOT_SET)
      keys.push_back(PrintKey(key, outputs));
  }
  if (select.n_distinct_clause > 0)
    out += keys.empty() ? " DISTINCT" : " DISTINCT ON (" + Listed(keys) + ")";
  AppendOutputs(outputs, header, &out);
  AppendFrom(" FROM ", &out);
  out += PrintCondition(" WHERE ", select.where_clause);
  if (select.n_group_clause > 0) {
    out += Clause(select.group_distinct ? " GROUP BY DISTINCT " : " GROUP BY ", 1) +
           PrintGroups(COT_NODES(&select, group_clause), outputs);
  }
  out += PrintCondition(" HAVING ", select.having_clause, 0);
  for (const Node* node : table_->windows) {
    out += node == table_->windows.front() ? Clause(" WINDOW ", 1) : ", ";
    out += Quoted(node->window_def->name) + " AS " + PrintWindow(*node->window_def);
  }
  if (select.n_sort_clause > 0)
    out += Clause(" ORDER BY ", 1) + PrintOrder(COT_NODES(&select, sort_clause), outputs);
  return out;
}

DefinitionPrinter::Outputs DefinitionPrinter::DescribeList(Nodes items) {
  Outputs out;
  for (const Node* item : items) {
    const bool is_target = item->node_case == COT_NODE(RES_TARGET);
    const Node* const node = is_target ? item->res_target->val : item;
    if (const auto star = trace_.stars.find(node); star != trace_.stars.end()) {
      for (const VisibleColumn& column : star->second) {
        if (!column.name.empty())
          out.push_back({.value = {.type = column.value->type}, .name = column.name});
      }
    } else if (node->node_case == COT_NODE(SET_TO_DEFAULT)) {
      out.push_back({.value = {.type = type_oid::kUnknown}, .name = ""});
    } else {
      out.push_back({.value = {.type = Bound(node).type},
                     .name = is_target ? NameOfTarget(*item->res_target, Bound(node)) : ""});
    }
  }
  return out;
}

const DefinitionPrinter::Outputs& DefinitionPrinter::ColumnsOf(const PgQuery__SelectStmt& select) {
  // A chain of set operations nests to the left, and may have thousands of branches.
  std::vector<const PgQuery__SelectStmt*> chain;
  for (const auto* one = &select; one != nullptr && !columns_.contains(one); one = one->larg)
    chain.push_back(one);
  for (; !chain.empty(); chain.pop_back()) {
    const PgQuery__SelectStmt& one = *chain.back();
    std::vector<Outputs> rows;
    if (one.larg != nullptr) rows = {columns_[one.larg], ColumnsOf(*one.rarg)};
    for (const Node* row : COT_NODES(&one, values_lists))
      rows.push_back(DescribeList(COT_NODES(row->list, items)));
    Outputs& out = columns_[&one] =
        rows.empty() ? DescribeList(COT_NODES(&one, target_list)) : rows[0];
    for (std::size_t i = 0; !rows.empty() && i < out.size(); ++i) {
      std::vector<Oid> types;
      for (const Outputs& row : rows) {
        if (i < row.size()) types.push_back(row[i].value.type);
      }
      out[i].value.type = CommonTypeOf(types);
      if (one.larg == nullptr) out[i].name = fmt::format("column{}", i + 1);
    }
  }
  return columns_[&select];
}

DefinitionPrinter::Outputs DefinitionPrinter::PrintOutputs(Nodes targets, const Header& header) {
  Outputs out = DescribeList(targets);
  std::size_t at = 0;
  for (const Node* target : targets) {
    for (Term& value : PrintList({&target->res_target->val, 1})) {
      const Oid type = at < header.types.size() ? header.types[at] : type_oid::kText;
      out[at++].value =
          value.type == type_oid::kUnknown ? Coerced(std::move(value), type) : std::move(value);
    }
  }
  return out;
}

void DefinitionPrinter::AppendOutputs(const Outputs& outputs, const Header& header,
                                      std::string* out) {
  bool after_lines = false;
  // The * of a view from before format version 10 may have grown beyond the view's columns.
  const std::size_t count =
      header.names.empty() ? outputs.size() : std::min(outputs.size(), header.names.size());
  for (std::size_t i = 0; i < count; ++i) {
    const Term& value = outputs[i].value;
    const std::string& name = header.names.empty() ? outputs[i].name : header.names[i];
    std::string item = Unexpanded(value);
    const bool is_implied = value.form == Form::kColumn
                                ? value.word == name
                                : !header.names_matter && name == "?column?";
    if (!is_implied && !name.empty()) item += " AS " + Quoted(name);
    if (i == 0) {
      *out += " " + item;
    } else {
      AppendWrapped(item, after_lines, out);
    }
    after_lines = item.find(kBreak, 1) != std::string::npos;
  }
}

std::string DefinitionPrinter::PrintValues(const PgQuery__SelectStmt& select,
                                           const Header& header) {
  Outputs columns = ColumnsOf(select);
  Name rows;
  for (const Node* row : COT_NODES(&select, values_lists)) {
    Name values;
    for (Term& value : PrintList(COT_NODES(row->list, items)))
      values.push_back(Unexpanded(Typed(std::move(value), columns[values.size()].value.type)));
    rows.push_back("(" + Listed(values, ",") + ")");
  }
  std::string out = style_.lines ? " " : "";
  if (header.names.empty() || std::ranges::equal(header.names, columns, {}, {}, &Output::name))
    return out + "VALUES " + Listed(rows);
  for (Output& column : columns)
    column.value = {
        .text = "\"*VALUES*\"." + column.name, .form = Form::kColumn, .word = column.name};
  out += "SELECT";
  AppendOutputs(columns, header, &out);
  return out + Clause(" FROM (VALUES ", 2) + Listed(rows) + ") \"*VALUES*\"";
}

std::string DefinitionPrinter::PrintSetOperation(const PgQuery__SelectStmt& select,
                                                 const Header& header) {
  if (!HasStack()) return Fail().text;
  std::vector<const PgQuery__SelectStmt*> chain = {&select};
  for (const auto* left = select.larg;
       IsInnerSetOperation(*left) && left->op == select.op && left->all == select.all;
       left = left->larg)
    chain.push_back(left);
  const char* const keyword = select.op == PG_QUERY__SET_OPERATION__SETOP_UNION    ? "UNION "
                              : select.op == PG_QUERY__SET_OPERATION__SETOP_EXCEPT ? "EXCEPT "
                                                                                   : "INTERSECT ";
  std::string out;
  for (Header own = header; !chain.empty(); chain.pop_back()) {
    const PgQuery__SelectStmt& one = *chain.back();
    own.types.clear();
    for (const Output& column : ColumnsOf(one)) own.types.push_back(column.value.type);
    const bool is_first = out.empty();
    if (is_first) out = PrintBranch(*one.larg, own);
    out += !style_.lines || (is_first && IsInnerSetOperation(*one.larg)) ? " " : Line(indent_);
    out += keyword;
    if (select.all) out += "ALL ";
    own.names_matter = false;
    if (!IsInnerSetOperation(*one.rarg)) out += Line(indent_);
    out += PrintBranch(*one.rarg, own);
  }
  return out;
}

std::string DefinitionPrinter::PrintBranch(const PgQuery__SelectStmt& select,
                                           const Header& header) {
  if (HasClausesOfItsOwn(select)) return "(" + PrintSelect(select, header) + ")";
  if (select.larg == nullptr) return PrintSelect(select, header);
  const ScopedAssign inside(indent_, indent_ + kQueryIndent);
  return "(" + Line(indent_) + PrintSetOperation(select, header) + Clause(")", 0);
}

std::string DefinitionPrinter::PrintGroups(Nodes items, const Outputs& outputs) {
  std::vector<const Node*> flat;
  FlattenGroupItems(items, &flat);
  Name texts;
  for (const Node* item : flat) {
    std::string text = PrintGroupingSet(item, outputs, /*in_sets=*/false);
    if (item->node_case == COT_NODE(GROUPING_SET) || std::ranges::count(texts, text) == 0)
      texts.push_back(std::move(text));
  }
  return Listed(texts);
}

std::string DefinitionPrinter::PrintGroupingSet(const Node* node, const Outputs& outputs,
                                                bool in_sets) {
  if (!HasStack()) return Fail().text;
  if (node->node_case == COT_NODE(ROW_EXPR) &&
      node->row_expr->row_format == PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST)
    return "(" + PrintGroups(COT_NODES(node->row_expr, args), outputs) + ")";
  if (node->node_case != COT_NODE(GROUPING_SET))
    return in_sets ? "(" + PrintKey(node, outputs) + ")" : PrintKey(node, outputs);
  const auto kind = node->grouping_set->kind;
  const bool is_sets = kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_SETS;
  Name texts;
  for (const Node* one : COT_NODES(node->grouping_set, content))
    texts.push_back(PrintGroupingSet(one, outputs, is_sets));
  if (is_sets) return in_sets ? Listed(texts) : "GROUPING SETS (" + Listed(texts) + ")";
  if (texts.empty()) return "()";
  return (kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_CUBE ? "CUBE(" : "ROLLUP(") +
         Listed(texts) + ")";
}

std::string DefinitionPrinter::PrintLimit(const PgQuery__SelectStmt& select) {
  // The binder skips a count that is NULL.
  const auto count = [this](const Node* node, const char* if_null) {
    return trace_.values.contains(node) ? Typed(Print(node), type_oid::kInt8).text : if_null;
  };
  std::string out;
  if (select.limit_offset != nullptr)
    out = Clause(" OFFSET ", 0) + count(select.limit_offset, "NULL::bigint");
  if (select.limit_count == nullptr) return out;
  const std::string limit = count(select.limit_count, "ALL");
  if (select.limit_option == PG_QUERY__LIMIT_OPTION__LIMIT_OPTION_WITH_TIES)
    return out + Clause(" FETCH FIRST (", 0) + limit + ") ROWS WITH TIES";
  return out + Clause(" LIMIT ", 0) + limit;
}

}  // namespace coterie::sql
