// The printer's entry points, and the expressions that resolve no name.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/guard.h"
#include "sql/plan/expression.h"
#include "sql/print/printer.h"
#include "sql/scoped_assign.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

DefinitionPrinter::DefinitionPrinter(SessionState& session, const BindTrace& trace,
                                     const Context& shown, PrintStyle style)
    : session_(session),
      trace_(trace),
      shown_(shown),
      style_(style),
      stored_(session.MakeContext()),
      names_(*stored_->names),
      binder_(session, {}, {}) {}

RangeEntry& DefinitionPrinter::AddTable(const TablePtr& table, std::string written, bool is_alias) {
  qualifies_ = !outermost_.entries().empty();
  return outermost_.AddTarget(table, std::move(written), is_alias, names_);
}

std::string DefinitionPrinter::Expression(TypeRef type) {
  outermost_.ChooseNames();
  Term value = Print(trace_.tree.statement);
  return (type.type == 0 ? Settled(std::move(value))
                         : Typed(std::move(value), type.type, type.modifier))
      .text;
}

std::string DefinitionPrinter::ViewQuery(const Table& view) {
  Name columns;
  for (const catalog::Column& column : view.stored.columns()) columns.push_back(column.name());
  // PostgreSQL keeps a view as a rule, which has these two entries.
  outermost_.ReserveName("old");
  outermost_.ReserveName("new");
  return PrintStatement(*trace_.tree.statement, {.names = columns});
}

std::string DefinitionPrinter::BodyStatement(const catalog::Function& function) {
  function_ = &function;
  const Node& statement = *trace_.tree.statement;
  if (function.standard_body() == "r")
    return Unexpanded(Settled(Print(statement.select_stmt->target_list[0]->res_target->val)));
  indent_ = 1;
  return PrintStatement(statement, {.names_matter = false});
}

std::optional<std::string> DefinitionPrinter::Finish(std::string_view text) const {
  if (failed_) return std::nullopt;
  std::string out;
  for (const char c : text) {
    while (c == kBreak && out.ends_with(' ')) out.pop_back();
    out += c == kBreak ? '\n' : c;
  }
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::Fail() {
  failed_ = true;
  return {};
}

const Expr& DefinitionPrinter::Bound(const Node* node) {
  static const Expr missing{.kind = Expr::Kind::kConstant, .type = type_oid::kText};
  const auto found = trace_.values.find(node);
  if (found != trace_.values.end()) return *found->second;
  Fail();
  return missing;
}

bool DefinitionPrinter::ReadsOwnRow(const Node* node) {
  bool reads = false;
  ForEachPlace(Bound(node), [&](Place place) { reads = reads || place.depth == 0; });
  return reads;
}

DefinitionPrinter::Name DefinitionPrinter::NameOf(Nodes words) {
  Name out;
  for (const Node* word : words) out.emplace_back(WordOf(word));
  return out;
}

std::string DefinitionPrinter::Listed(std::span<const std::string> texts,
                                      std::string_view between) {
  return fmt::format("{}", fmt::join(texts, between));
}

std::string DefinitionPrinter::QuotedNames(Nodes names) {
  Name out = NameOf(names);
  for (std::string& name : out) name = Quoted(name);
  return Listed(out);
}

std::vector<Oid> DefinitionPrinter::TypesOf(std::span<const Term> terms) {
  std::vector<Oid> out(terms.size());
  std::ranges::transform(terms, out.begin(), &Term::type);
  return out;
}

std::string DefinitionPrinter::Enclosed(const std::string& text) const {
  return style_.pretty ? text : "(" + text + ")";
}

std::string DefinitionPrinter::Operand(const Term& term) const {
  return style_.pretty && term.form > Form::kPrimary ? "(" + term.text + ")" : term.text;
}

std::string DefinitionPrinter::Unexpanded(const Term& term) const {
  return term.form == Form::kWholeRow ? term.text + "::" + TypeText(term.type) : term.text;
}

DefinitionPrinter::Term DefinitionPrinter::Print(const Node* node) {
  if (failed_ || !HasStack()) return Fail();
  if (node->node_case == COT_NODE(SET_TO_DEFAULT)) return {.text = "DEFAULT"};
  Term out = PrintNode(node);
  if (out.text.size() > kTextBytesMax) return Fail();
  const Expr& bound = Bound(node);
  out.type = bound.type;
  out.modifier = bound.modifier;
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::PrintNode(const Node* node) {
  switch (node->node_case) {
    case COT_NODE(A_CONST):
      return PrintConstant(node);
    case COT_NODE(PARAM_REF):
      return MakeParameter(node->param_ref->number - 1);
    case COT_NODE(COLUMN_REF):
      return PrintReference(node);
    case COT_NODE(A_EXPR):
      return PrintOperator(*node->a_expr);
    case COT_NODE(FUNC_CALL):
      return PrintCall(node);
    case COT_NODE(TYPE_CAST):
      return PrintCast(*node->type_cast);
    case COT_NODE(COLLATE_CLAUSE):
      return PrintCollate(*node->collate_clause);
    case COT_NODE(CASE_EXPR):
      return PrintCase(*node->case_expr, Bound(node).type);
    case COT_NODE(COALESCE_EXPR):
      return PrintChoice("COALESCE", COT_NODES(node->coalesce_expr, args), Bound(node).type);
    case COT_NODE(MIN_MAX_EXPR):
      return PrintChoice(ToUpper(NameFor(node)), COT_NODES(node->min_max_expr, args),
                         Bound(node).type);
    case COT_NODE(GROUPING_FUNC):
      return PrintChoice("GROUPING", COT_NODES(node->grouping_func, args), 0);
    case COT_NODE(BOOL_EXPR):
    case COT_NODE(NULL_TEST):
    case COT_NODE(BOOLEAN_TEST):
      return PrintTest(*node);
    case COT_NODE(SUB_LINK):
      return PrintSubquery(*node->sub_link);
    case COT_NODE(A_ARRAY_EXPR):
      return PrintArray(*node->a_array_expr, {});
    case COT_NODE(ROW_EXPR):
      return MakeRow(PrintList(COT_NODES(node->row_expr, args)));
    case COT_NODE(A_INDIRECTION):
      return PrintSteps(Print(node->a_indirection->arg),
                        COT_NODES(node->a_indirection, indirection));
    case COT_NODE(SQLVALUE_FUNCTION): {
      const int precision = node->sqlvalue_function->typmod;
      return {
          .text = ToUpper(NameFor(node)) + (precision < 0 ? "" : fmt::format("({})", precision)),
          .form = Form::kKeywordCall};
    }
    default:
      return Fail();
  }
}

DefinitionPrinter::Terms DefinitionPrinter::PrintList(Nodes nodes) {
  Terms out;
  for (const Node* node : nodes) {
    if (!trace_.stars.contains(node)) {
      out.push_back(Print(node));
      continue;
    }
    for (Output& column : ExpandStar(node)) out.push_back(std::move(column.value));
  }
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::MakeLogic(Form form, const Terms& operands) const {
  if (form != Form::kNot && operands.size() == 1) return operands[0];
  Name texts;
  for (const Term& one : operands) {
    const bool binds_tighter = one.form == Form::kOr ? form == Form::kOr
                               : one.form == Form::kAnd || one.form == Form::kNot
                                   ? form != Form::kNot
                                   : one.form < Form::kAnd;
    texts.push_back(binds_tighter ? one.text : Operand(one));
  }
  const std::string all = Listed(texts, form == Form::kAnd ? " AND " : " OR ");
  return {.text = Enclosed(form == Form::kNot ? "NOT " + all : all), .form = form};
}

DefinitionPrinter::Term DefinitionPrinter::PrintTest(const Node& node) {
  if (node.node_case == COT_NODE(NULL_TEST)) {
    const bool null = node.null_test->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NULL;
    return {.text = Enclosed(Operand(Print(node.null_test->arg)) +
                             (null ? " IS NULL" : " IS NOT NULL")),
            .form = Form::kTest};
  }
  if (node.node_case == COT_NODE(BOOLEAN_TEST)) {
    constexpr const char* kTests[] = {"",          "TRUE",    "NOT TRUE",   "FALSE",
                                      "NOT FALSE", "UNKNOWN", "NOT UNKNOWN"};
    const Term operand = Typed(Print(node.boolean_test->arg), type_oid::kBool);
    return {.text = Enclosed(Operand(operand) + " IS " + kTests[node.boolean_test->booltesttype]),
            .form = Form::kTest};
  }
  Terms operands = PrintList(COT_NODES(node.bool_expr, args));
  for (Term& one : operands) one = Typed(std::move(one), type_oid::kBool);
  const auto kind = node.bool_expr->boolop;
  return MakeLogic(kind == PG_QUERY__BOOL_EXPR_TYPE__AND_EXPR  ? Form::kAnd
                   : kind == PG_QUERY__BOOL_EXPR_TYPE__OR_EXPR ? Form::kOr
                                                               : Form::kNot,
                   operands);
}

DefinitionPrinter::Term DefinitionPrinter::PrintCase(const PgQuery__CaseExpr& expression,
                                                     Oid type) {
  const auto line = [this](int indent) { return style_.lines ? Line(indent) : " "; };
  std::string out = Line(indent_) + "CASE";
  const ScopedAssign inside(indent_, indent_ + kItemIndent);
  Oid subject = 0;
  if (expression.arg != nullptr) {
    const Term value = Settled(Print(expression.arg));
    out += " " + value.text;
    subject = value.type;
  }
  for (const Node* node : COT_NODES(&expression, args)) {
    Term test = Print(node->case_when->expr);
    const Oid wanted =
        subject == 0 ? type_oid::kBool : ChooseOperator({"="}, subject, test.type).right;
    out += line(indent_) + "WHEN " + Typed(std::move(test), wanted).text;
    out += " THEN " + Coerced(Print(node->case_when->result), type).text;
  }
  Term otherwise = expression.defresult != nullptr ? Print(expression.defresult)
                                                   : MakeConstant({type_oid::kUnknown}, Datum());
  out += line(indent_) + "ELSE " + Coerced(std::move(otherwise), type).text;
  return {.text = out + line(indent_ - kItemIndent) + "END"};
}

DefinitionPrinter::Term DefinitionPrinter::PrintChoice(std::string_view keyword, Nodes arguments,
                                                       Oid type) {
  Name texts;
  for (const Node* node : arguments) texts.push_back(Coerced(Print(node), type).text);
  return {.text = fmt::format("{}({})", keyword, Listed(texts)), .form = Form::kKeywordCall};
}

DefinitionPrinter::Term DefinitionPrinter::PrintArray(const PgQuery__AArrayExpr& array,
                                                      TypeRef element) {
  if (!HasStack()) return Fail();
  Terms elements;
  bool nests = false;
  for (const Node* node : COT_NODES(&array, elements)) {
    elements.push_back(node->node_case == COT_NODE(A_ARRAY_EXPR)
                           ? PrintArray(*node->a_array_expr, element)
                           : Print(node));
    const Oid type = elements.back().type;
    nests = nests || (CategoryOf(type) == 'A' && ArrayTypeOf(type) == 0);
  }
  if (element.type == 0) {
    const Oid common = CommonTypeOf(TypesOf(elements));
    return MakeArray(std::move(elements), common);
  }
  if (nests) element.type = ArrayTypeOf(element.type);
  for (Term& one : elements) one = CastTo(std::move(one), element);
  Term out = MakeArray(std::move(elements), element.type);
  if (array.n_elements > 0) out.modifier = element.modifier;
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::MakeArray(Terms elements, Oid element) {
  Name texts;
  for (Term& one : elements) texts.push_back(Coerced(std::move(one), element).text);
  const Oid type = ArrayTypeOf(element) != 0 ? ArrayTypeOf(element) : element;
  return {.text = "ARRAY[" + Listed(texts) + (texts.empty() ? "]::" + TypeText(type) : "]"),
          .type = type};
}

DefinitionPrinter::Term DefinitionPrinter::MakeRow(Terms fields) {
  Name texts;
  for (const Term& field : fields) texts.push_back(Unexpanded(field));
  return {.text = "ROW(" + Listed(texts) + ")",
          .form = Form::kRow,
          .type = type_oid::kRecord,
          .parts = std::move(fields)};
}

}  // namespace coterie::sql
