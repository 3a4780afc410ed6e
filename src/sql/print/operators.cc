// Operators, and the constructs that PostgreSQL stores as operators: IN, BETWEEN, row comparisons.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/print/printer.h"
#include "sql/types/arrays.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The pretty style knows the precedence of these operators only; 0: another one.
int ArithmeticPrecedenceOf(std::string_view sign) {
  if (sign == "+" || sign == "-") return 1;
  return sign == "*" || sign == "/" || sign == "%" ? 2 : 0;
}

}  // namespace

DefinitionPrinter::ChosenOperator DefinitionPrinter::ChooseOperator(Name name, Oid left,
                                                                    Oid right) {
  if (name.size() > 2) name.erase(name.begin());  // the database
  const std::string& sign = name.back();
  if (failed_) return {.text = sign};
  const FunctionPtr user = ChooseCatalogOperator(name, left, right, names_).value_or(nullptr);
  const std::vector<Oid> given = left == 0 ? std::vector{right} : std::vector{left, right};
  std::vector<Oid> types = given;
  if (user != nullptr) {
    std::ranges::transform(user->arguments(), types.begin(), &catalog::Argument::type);
    if (!SettleTypes(given, types, user->result(), &names_)) Fail();
  } else if (auto call = ResolveOperator(sign, left, right, &names_)) {
    types = std::move(call->arguments);
  } else {
    Fail();
  }
  ChosenOperator out{.text = sign, .left = left == 0 ? 0 : types.front(), .right = types.back()};
  const auto printed = [](Oid own, Oid wanted) {
    return wanted == type_oid::kRecord ? own : wanted;
  };
  const SqlResult<FunctionPtr> found = ChooseCatalogOperator(
      {sign}, printed(left, out.left), printed(right, out.right), *shown_.names);
  const Oid schema = user == nullptr ? kPgCatalog : user->schema();
  if (!found || *found != user ||
      (user != nullptr && std::ranges::count(shown_.names->path(), schema) == 0))
    out.text = fmt::format("OPERATOR({}.{})", Quoted(session_.catalog->SchemaName(schema)), sign);
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::MakeOperation(const Name& name, Term left, Term right) {
  const ChosenOperator chosen = ChooseOperator(name, left.type, right.type);
  const int precedence = ArithmeticPrecedenceOf(chosen.text);
  const auto operand = [&](const Term& side, int least) {
    const bool binds_tighter = precedence > 0 && side.form == Form::kOperator &&
                               ArithmeticPrecedenceOf(side.word) >= least;
    return binds_tighter ? side.text : Operand(side);
  };
  return {.text = Enclosed(operand(Coerced(std::move(left), chosen.left), precedence) + " " +
                           chosen.text + " " +
                           operand(Coerced(std::move(right), chosen.right), precedence + 1)),
          .form = Form::kOperator,
          .word = chosen.text};
}

DefinitionPrinter::Term DefinitionPrinter::CompareRows(const Name& name, Terms left, Terms right) {
  if (left.size() != right.size()) return Fail();
  if (name.back() == "=" || name.back() == "<>" || left.size() == 1) {
    for (std::size_t i = 0; i < left.size(); ++i)
      left[i] = MakeOperation(name, std::move(left[i]), std::move(right[i]));
    return MakeLogic(name.back() == "=" ? Form::kAnd : Form::kOr, left);
  }
  std::string sign;
  for (std::size_t i = 0; i < left.size(); ++i) {
    const ChosenOperator chosen = ChooseOperator(name, left[i].type, right[i].type);
    // No schema can be written if the operators of the fields are in several.
    sign = i == 0 || sign == chosen.text ? chosen.text : name.back();
    left[i] = Coerced(std::move(left[i]), chosen.left);
    right[i] = Coerced(std::move(right[i]), chosen.right);
  }
  return {.text = fmt::format("({} {} {})", MakeRow(std::move(left)).text, sign,
                              MakeRow(std::move(right)).text),
          .form = Form::kCompound};
}

DefinitionPrinter::Term DefinitionPrinter::MakeQuantified(const Name& name, Term left, Term array,
                                                          bool any) {
  const Oid element = array.type == type_oid::kUnknown ? array.type : ElementOf(BaseOf(array.type));
  const ChosenOperator chosen = ChooseOperator(name, left.type, element);
  const bool takes_rows = chosen.right == type_oid::kRecord && element == type_oid::kUnknown;
  array = Coerced(std::move(array), ArrayTypeOf(takes_rows ? BaseOf(left.type) : chosen.right));
  std::string values = Operand(array);
  // Without a cast it would be read as ANY (subquery).
  if (array.form == Form::kSubquery && array.text.starts_with('('))
    values += "::" + TypeText(array.type, array.modifier);
  return {
      .text = Enclosed(fmt::format("{} {} {} ({})", Operand(Coerced(std::move(left), chosen.left)),
                                   chosen.text, any ? "ANY" : "ALL", values)),
      .form = Form::kCompound};
}

DefinitionPrinter::Term DefinitionPrinter::MakeDistinct(Term left, Term right, bool distinct) {
  const auto is_null = [](const Term& one) {
    return one.form == Form::kConstant && one.type == type_oid::kUnknown && one.literal == nullptr;
  };
  if (is_null(left)) std::swap(left, right);
  if (is_null(right)) {
    // IS NULL would test the fields of a row.
    const char* const of_row = distinct ? " IS DISTINCT FROM NULL" : " IS NOT DISTINCT FROM NULL";
    const char* const of_scalar = distinct ? " IS NOT NULL" : " IS NULL";
    return {.text = Enclosed(Operand(left) + (IsComposite(left.type) ? of_row : of_scalar)),
            .form = Form::kTest};
  }
  if (!distinct)
    return MakeLogic(Form::kNot, {MakeDistinct(std::move(left), std::move(right), true)});
  if (left.form == Form::kRow && right.form == Form::kRow) {
    Term out = MakeConstant({type_oid::kBool}, Datum(false));
    for (std::size_t i = 0; i < std::min(left.parts.size(), right.parts.size()); ++i) {
      const Term one = MakeDistinct(std::move(left.parts[i]), std::move(right.parts[i]), true);
      out = i == 0 ? one : MakeLogic(Form::kOr, {out, one});
    }
    return out;
  }
  const ChosenOperator chosen = ChooseOperator({"="}, left.type, right.type);
  return {.text = Enclosed(Operand(Coerced(std::move(left), chosen.left)) + " IS DISTINCT FROM " +
                           Operand(Coerced(std::move(right), chosen.right))),
          .form = Form::kTest};
}

DefinitionPrinter::Term DefinitionPrinter::PrintOperator(const PgQuery__AExpr& expression) {
  const auto kind = expression.kind;
  if (kind == PG_QUERY__A__EXPR__KIND__AEXPR_IN) return PrintIn(expression);
  if (kind >= PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN) return PrintBetween(expression);
  const Name name = NameOf(COT_NODES(&expression, name));
  if (expression.lexpr == nullptr) {
    Term operand = Print(expression.rexpr);
    const ChosenOperator chosen = ChooseOperator(name, 0, operand.type);
    return {
        .text = Enclosed(chosen.text + " " + Operand(Coerced(std::move(operand), chosen.right))),
        .form = Form::kOperator};
  }
  Term left = Print(expression.lexpr);
  // The binder makes no value of a subquery whose columns are compared with a row.
  if (expression.rexpr->node_case == COT_NODE(SUB_LINK) &&
      !trace_.values.contains(expression.rexpr))
    return CompareWithQuery(name, std::move(left),
                            *expression.rexpr->sub_link->subselect->select_stmt, "");
  Term right = Print(expression.rexpr);
  switch (kind) {
    case PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY:
    case PG_QUERY__A__EXPR__KIND__AEXPR_OP_ALL:
      return MakeQuantified(name, std::move(left), std::move(right),
                            kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY);
    case PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_DISTINCT:
      return MakeDistinct(std::move(left), std::move(right),
                          kind == PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT);
    case PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF: {
      const ChosenOperator chosen = ChooseOperator(name, left.type, right.type);
      return {.text = fmt::format("NULLIF({}, {})", Coerced(std::move(left), chosen.left).text,
                                  Coerced(std::move(right), chosen.right).text),
              .form = Form::kKeywordCall};
    }
    default:
      if (left.form == Form::kRow && right.form == Form::kRow)
        return CompareRows(name, std::move(left.parts), std::move(right.parts));
      return MakeOperation(name, std::move(left), std::move(right));
  }
}

// Several items that read no column form one array. Each other item has its own comparison.
DefinitionPrinter::Term DefinitionPrinter::PrintIn(const PgQuery__AExpr& expression) {
  // PostgreSQL nests the comparisons in pairs. A long list would exceed the depth of a statement.
  constexpr std::size_t kNestedTestsMax = 100;
  const Name name = NameOf(COT_NODES(&expression, name));
  const bool any = name.back() == "=";
  const Term left = Print(expression.lexpr);
  const Nodes items = COT_NODES(expression.rexpr->list, items);
  std::vector<Oid> types = {left.type};
  for (const Node* item : items) {
    if (!ReadsOwnRow(item)) types.push_back(Bound(item).type);
  }
  const Oid common = types.size() > 2 ? CommonTypeOf(types) : 0;
  const bool has_array = common != 0 && common != type_oid::kRecord && ArrayTypeOf(common) != 0;
  Terms elements, tests;
  for (const Node* item : items) {
    Term value = Print(item);
    if (has_array && !ReadsOwnRow(item)) {
      elements.push_back(value.form == Form::kRow ? CastTo(std::move(value), {common})
                                                  : std::move(value));
    } else if (left.form == Form::kRow && value.form == Form::kRow) {
      tests.push_back(CompareRows(name, left.parts, std::move(value.parts)));
    } else {
      tests.push_back(MakeOperation(name, left, std::move(value)));
    }
    if (tests.size() * left.text.size() > kTextBytesMax) return Fail();
  }
  if (has_array)
    tests.insert(tests.begin(),
                 MakeQuantified(name, left, MakeArray(std::move(elements), common), any));
  const Form form = any ? Form::kOr : Form::kAnd;
  if (tests.size() > kNestedTestsMax) return MakeLogic(form, tests);
  for (std::size_t i = 1; i < tests.size(); ++i) tests[0] = MakeLogic(form, {tests[0], tests[i]});
  return tests[0];
}

DefinitionPrinter::Term DefinitionPrinter::PrintBetween(const PgQuery__AExpr& expression) {
  const bool inside = expression.kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN ||
                      expression.kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM;
  const Term value = Print(expression.lexpr);
  const Terms ends = PrintList(COT_NODES(expression.rexpr->list, items));
  const auto compare = [&](const char* sign, const Term& end) {
    return value.form == Form::kRow && end.form == Form::kRow
               ? CompareRows({sign}, value.parts, end.parts)
               : MakeOperation({sign}, value, end);
  };
  // With these operators NOT BETWEEN is bound by >= and <=, so the definition lacks < and >.
  const auto is_users = [&](const Term& end) {
    const FunctionPtr own =
        ChooseCatalogOperator({">="}, value.type, end.type, names_).value_or(nullptr);
    return own != nullptr && (own->extension() != 0 || names_.has_old_bindings());
  };
  const bool negates = !inside && std::ranges::any_of(ends, is_users);
  const auto test = [&](const Term& low, const Term& high) {
    return inside || negates ? MakeLogic(Form::kAnd, {compare(">=", low), compare("<=", high)})
                             : MakeLogic(Form::kOr, {compare("<", low), compare(">", high)});
  };
  Term out = test(ends[0], ends[1]);
  if (expression.kind >= PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM)
    out = MakeLogic(inside || negates ? Form::kOr : Form::kAnd, {out, test(ends[1], ends[0])});
  return negates ? MakeLogic(Form::kNot, {out}) : out;
}

DefinitionPrinter::Term DefinitionPrinter::PrintSubquery(const PgQuery__SubLink& link) {
  const PgQuery__SelectStmt& select = *link.subselect->select_stmt;
  if (link.testexpr != nullptr) {
    return CompareWithQuery(
        link.n_oper_name == 0 ? Name{"="} : NameOf(COT_NODES(&link, oper_name)),
        Print(link.testexpr), select,
        link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK ? " ANY" : " ALL");
  }
  std::string text = "(" + PrintSelect(select, {.names_matter = false}) + ")";
  if (link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXISTS_SUBLINK) text = "(EXISTS " + text + ")";
  if (link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__ARRAY_SUBLINK) text = "ARRAY" + text;
  return {.text = std::move(text), .form = Form::kSubquery};
}

DefinitionPrinter::Term DefinitionPrinter::CompareWithQuery(const Name& name, Term left,
                                                            const PgQuery__SelectStmt& select,
                                                            std::string_view quantifier) {
  const Outputs& columns = ColumnsOf(select);
  Terms fields = left.form == Form::kRow ? std::move(left.parts) : Terms{left};
  std::string sign = name.back();
  Name texts;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (fields.size() == columns.size() && fields[i].form != Form::kWholeRow) {
      const Oid type = columns[i].value.type;
      const ChosenOperator chosen = ChooseOperator(name, fields[i].type, CommonTypeOf({&type, 1}));
      sign = i == 0 || sign == chosen.text ? chosen.text : name.back();
      fields[i] = Coerced(std::move(fields[i]), chosen.left);
    }
    texts.push_back(Unexpanded(fields[i]));
  }
  std::string operand = "(" + Listed(texts) + ")";
  if (fields.size() == 1) {
    // A condition binds less tightly than IN.
    operand = fields[0].type == type_oid::kBool ? Operand(fields[0]) : fields[0].text;
  }
  sign += quantifier;
  return {.text = fmt::format("({} {} ({}))", operand, sign == "= ANY" ? "IN" : sign,
                              PrintSelect(select, {.names_matter = false})),
          .form = Form::kSubquery};
}

}  // namespace coterie::sql
