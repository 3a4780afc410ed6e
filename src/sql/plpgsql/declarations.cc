// The compiler's part for variables: their declarations, their types, and their use as targets.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/fields.h"
#include "sql/plpgsql/compiler.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql::plpgsql {

namespace {

/// A name is looked up by a walk over its scope.
constexpr std::size_t kRoutineNamesMax = 20'000;

struct TriggerVariableInfo {
  std::string_view name;
  Oid type;
};
/// In the order of TriggerVariable.
constexpr TriggerVariableInfo kTriggerVariables[] = {
    {"new", type_oid::kRecord},         {"old", type_oid::kRecord},
    {"tg_name", type_oid::kName},       {"tg_when", type_oid::kText},
    {"tg_level", type_oid::kText},      {"tg_op", type_oid::kText},
    {"tg_relid", type_oid::kOid},       {"tg_relname", type_oid::kName},
    {"tg_table_name", type_oid::kName}, {"tg_table_schema", type_oid::kName},
    {"tg_nargs", type_oid::kInt4},      {"tg_argv", type_oid::kTextArray}};

std::optional<Variables::Conflict> ConflictNamed(std::string_view word) {
  if (word == "error") return Variables::Conflict::kError;
  if (word == "use_variable") return Variables::Conflict::kUseVariable;
  if (word == "use_column") return Variables::Conflict::kUseColumn;
  return std::nullopt;
}

/// The type in `SELECT NULL::type` or `CREATE FUNCTION f() RETURNS type`; null: there is more.
const PgQuery__TypeName* DeclaredTypeIn(const Node& statement) {
  if (statement.node_case == COT_NODE(CREATE_FUNCTION_STMT))
    return statement.create_function_stmt->return_type;
  const PgQuery__SelectStmt& select = *statement.select_stmt;
  if (select.n_target_list != 1 || select.n_from_clause != 0) return nullptr;
  const PgQuery__ResTarget& target = *select.target_list[0]->res_target;
  const bool plain = *target.name == '\0' && target.val->node_case == COT_NODE(TYPE_CAST) &&
                     target.val->type_cast->arg->node_case == COT_NODE(A_CONST);
  return plain ? target.val->type_cast->type_name : nullptr;
}

}  // namespace

SqlStatus Compiler::ReadOptions() {
  const Settings& settings = session_.settings;
  out_.conflict = *ConflictNamed(settings.Get("plpgsql.variable_conflict"));
  out_.prints_strict_parameters = settings.IsOn("plpgsql.print_strict_params");
  while (Accept("#")) {
    if (Accept("variable_conflict")) {
      const auto conflict = ConflictNamed(Peek().text);
      if (!conflict) return SyntaxError();
      out_.conflict = *conflict;
    } else if (Accept("print_strict_params")) {
      if (!Peek().Is("on") && !Peek().Is("off")) return SyntaxError();
      out_.prints_strict_parameters = Peek().Is("on");
    } else if (!Accept("option") || !Peek().Is("dump")) {
      return SyntaxError();
    }
    Take();
  }
  return {};
}

int Compiler::AddVariable(Variable variable) {
  out_.variables.push_back(std::move(variable));
  return static_cast<int>(out_.variables.size()) - 1;
}

void Compiler::AddName(std::string name, int variable) {
  out_.names.push_back({.name = std::move(name), .variable = variable, .previous = scope_});
  scope_ = static_cast<int>(out_.names.size()) - 1;
}

int Compiler::Declare(Variable variable) {
  const int number = AddVariable(std::move(variable));
  AddName(out_.variable(number).name, number);
  return number;
}

SqlStatus Compiler::DeclareParameters() {
  const Signature& signature = out_.signature;
  AddName(signature.name, kNone);
  for (const Signature::Parameter& parameter : signature.parameters) {
    const std::string numbered = fmt::format("${}", out_.variables.size() + 1);
    const std::string_view name = parameter.name.empty() ? numbered : parameter.name;
    if (out_.Find(scope_, {&name, 1}).variable != kNone)
      return Refuse("42P13", fmt::format("parameter name \"{}\" used more than once", name));
    const int number = Declare({.name = std::string(name), .type = {.type = parameter.type}});
    if (!parameter.name.empty()) AddName(numbered, number);
    if (parameter.is_input) out_.inputs.push_back(number);
    if (parameter.is_output) out_.outputs.push_back(number);
  }
  if (signature.polymorphic_result && out_.outputs.empty())
    Declare({.name = "$0", .type = {.type = signature.result}});
  if (signature.kind == Signature::Kind::kTrigger) DeclareTriggerVariables();
  out_.found = Declare({.name = "found", .type = {.type = type_oid::kBool}});
  out_.result = AddVariable({});
  return {};
}

/// Only those that the source names, since each call has to fill them.
void Compiler::DeclareTriggerVariables() {
  for (std::size_t i = 0; i < std::size(kTriggerVariables); ++i) {
    const auto& [name, type] = kTriggerVariables[i];
    if (std::ranges::count(tokens_, name, &Token::text) == 0) continue;
    out_.trigger_variables.emplace_back(static_cast<TriggerVariable>(i),
                                        Declare({.name = std::string(name), .type = {type}}));
  }
}

SqlStatus Compiler::ReadDeclarations() {
  while (!Peek().Is("begin")) {
    if (Accept("declare")) continue;
    if (Peek().Is("<<"))
      return ErrorAt(Peek(), "42601", "block label must be placed before DECLARE, not after");
    line_ = Peek().line;
    activity_ = "during statement block local variable initialization";
    COT_ASSIGN(std::string name, ReadNewName());
    if (Accept("alias")) {
      COT_TRY(ReadAlias(std::move(name)));
    } else if (Peek().Is("cursor") || Peek().Is("scroll") || Peek().Is("no")) {
      COT_TRY(ReadCursor(std::move(name)));
    } else {
      COT_TRY(ReadVariable(std::move(name)));
    }
    COT_TRY(Expect(";"));
  }
  return {};
}

SqlResult<std::string> Compiler::ReadNewName() {
  const Token& token = Peek();
  if (!token.is_name()) return SyntaxError();
  if (out_.names.size() >= kRoutineNamesMax)
    return ErrorAt(token, "54000", "a routine can have at most 20000 variables and blocks");
  for (int at = scope_; out_.names[static_cast<std::size_t>(at)].variable != kNone;) {
    const Name& entry = out_.names[static_cast<std::size_t>(at)];
    if (entry.name == token.text) return SyntaxError("duplicate declaration");
    at = entry.previous;
  }
  const ExtraCheck check = mode_ == CompileMode::kValidate
                               ? ExtraCheckOf(session_.settings, "shadowed_variables")
                               : ExtraCheck::kOff;
  const std::string_view name = token.text;
  if (check != ExtraCheck::kOff && out_.Find(scope_, {&name, 1}).variable != kNone) {
    std::string message =
        fmt::format("variable \"{}\" shadows a previously defined variable", name);
    if (check == ExtraCheck::kError) return ErrorAt(token, "42712", std::move(message));
    session_.Notice("WARNING", {.state = "42712", .message = std::move(message)});
  }
  return Take().text;
}

SqlStatus Compiler::ReadVariable(std::string name) {
  Variable variable{.name = std::move(name), .constant = Accept("constant")};
  const Token& at = Peek();
  variable.collation = PeekCopiedCollation();
  COT_ASSIGN(variable.type, ReadType());
  const Type* const known = FindType(variable.type.type);
  if (known != nullptr && known->category == 'P' && known->oid != type_oid::kRecord) {
    return ErrorAt(at, "0A000",
                   fmt::format("variable \"{}\" has pseudo-type {}", variable.name,
                               FormatType(known->oid, -1)));
  }
  if (Accept("collate")) {
    COT_ASSIGN(const Range collation, ReadUntil({";", "not", ":=", "=", "default"}));
    COT_ASSIGN(const Parsed parsed,
               ParseText(fmt::format("SELECT '' COLLATE {}", TextOf(collation))));
    const PgQuery__SelectStmt& select = *parsed.statement->select_stmt;
    const Node* const clause =
        select.n_target_list == 1 ? select.target_list[0]->res_target->val : nullptr;
    if (clause == nullptr || clause->node_case != COT_NODE(COLLATE_CLAUSE)) return SyntaxError();
    Binder binder(session_, "", {});
    COT_ASSIGN(variable.collation, binder.FindCollation(clause->collate_clause, 0));
    out_.uses_catalog = out_.uses_catalog || *variable.collation >= kFirstUserOid;
  }
  variable.not_null = Accept("not");
  if (variable.not_null) COT_TRY(Expect("null"));
  const Fragment* value = nullptr;
  if (Accept(":=") || Accept("=") || Accept("default")) {
    COT_ASSIGN(const Range range, ReadUntil({";"}));
    COT_ASSIGN(value, AddExpression(range));
  } else if (variable.not_null) {
    return ErrorAt(at, "22004",
                   fmt::format("variable \"{}\" must have a default value, since it's "
                               "declared NOT NULL",
                               variable.name));
  } else if (IsDomain(variable.type.type)) {
    COT_ASSIGN(value, AddFragment(Fragment::Kind::kExpression, "SELECT ", "NULL", at.begin));
  }
  const int number = Declare(std::move(variable));
  if (value == nullptr) {
    Emit(op::Clear{number});
  } else {
    Emit(op::Assign{.target = {.variable = number}, .value = value});
  }
  return {};
}

SqlStatus Compiler::ReadAlias(std::string name) {
  COT_TRY(Expect("for"));
  const std::vector<std::string_view> words = PeekDottedName();
  if (words.empty()) return SyntaxError();
  const Program::Match match = out_.Find(scope_, words);
  if (match.words != words.size()) {
    return ErrorAt(Peek(), "42704",
                   fmt::format("variable \"{}\" does not exist", fmt::join(words, ".")));
  }
  at_ += (2 * words.size()) - 1;
  AddName(std::move(name), match.variable);
  return {};
}

SqlStatus Compiler::ReadCursor(std::string name) {
  BoundCursor cursor;
  COT_ASSIGN(cursor.scroll, ReadScroll());
  COT_TRY(Expect("cursor"));
  const int outer = scope_;
  AddName(name, kNone);
  if (Accept("(")) {
    do {
      COT_ASSIGN(std::string parameter, ReadNewName());
      COT_ASSIGN(const TypeRef type, ReadType());
      cursor.parameters.push_back(Declare({.name = std::move(parameter), .type = type}));
    } while (Accept(","));
    COT_TRY(Expect(")"));
  }
  if (!Accept("is")) COT_TRY(Expect("for"));
  const std::size_t begin = Peek().begin;
  COT_ASSIGN(const Range range, ReadUntil({";"}, "statement"));
  COT_ASSIGN(cursor.query, AddStatement(range));
  scope_ = outer;
  // The variable starts with its own name.
  COT_ASSIGN(const Fragment* const value,
             AddFragment(Fragment::Kind::kExpression, "SELECT ", QuoteLiteral(name), begin));
  const int number = Declare({.name = std::move(name),
                              .type = {.type = type_oid::kRefcursor},
                              .cursor = static_cast<int>(out_.cursors.size())});
  out_.cursors.push_back(std::move(cursor));
  Emit(op::Assign{.target = {.variable = number}, .value = value});
  return {};
}

std::optional<Oid> Compiler::PeekCopiedCollation() {
  const std::vector<std::string_view> words = PeekDottedName();
  if (words.empty() || !Peek(2 * words.size()).Is("type")) return std::nullopt;
  const Program::Match match = out_.Find(scope_, words);
  if (match.words == words.size()) return out_.variable(match.variable).collation;
  if (words.size() < 2) return std::nullopt;
  const TablePtr table = LookUpTable(session_.names(), DottedName(words.begin(), words.end() - 1));
  const int column = table == nullptr ? -1 : table->ColumnOf(words.back());
  if (column < 0 || table->stored.columns(column).collation() == 0) return std::nullopt;
  return table->stored.columns(column).collation();
}

SqlResult<TypeRef> Compiler::ReadType() {
  const std::vector<std::string_view> words = PeekDottedName();
  const std::size_t percent = (2 * words.size()) - 1;
  if (!words.empty() && Peek(percent).Is("%") &&
      (Peek(percent + 1).Is("type") || Peek(percent + 1).Is("rowtype"))) {
    COT_ASSIGN(const TypeRef type, ReadCopiedType(words, Peek(percent + 1).Is("rowtype")));
    at_ += percent + 2;
    return type;
  }
  const Token& at = Peek();
  COT_ASSIGN(const Range range,
             ReadUntil({";", "collate", "not", ":=", "=", "default", ",", ")"}, "data type"));
  return LookUpType(fmt::format("SELECT NULL::{}", TextOf(range)), at);
}

SqlResult<TypeRef> Compiler::ReadCopiedType(const std::vector<std::string_view>& words, bool row) {
  if (!row) {
    const Program::Match match = out_.Find(scope_, words);
    if (match.words == words.size()) return out_.variable(match.variable).type;
    out_.uses_catalog = true;
    const Range range{.first = at_, .last = at_ + (2 * words.size()) + 1};
    return LookUpType(fmt::format("CREATE FUNCTION f() RETURNS {}", TextOf(range)), Peek());
  }
  out_.uses_catalog = true;
  const DottedName name(words.begin(), words.end());
  COT_TRY(CheckQualifier(session_.names(), name));
  const TablePtr table = LookUpTable(session_.names(), name);
  if (table == nullptr) {
    return ErrorAt(Peek(), "42P01",
                   fmt::format("relation \"{}\" does not exist", fmt::join(words, ".")));
  }
  if (table->stored.row_type() != 0) return TypeRef{.type = table->stored.row_type()};
  // A system table has no row type.
  const std::int32_t modifier = session_.record_types.ModifierOf(table->shape->fields());
  return TypeRef{.type = type_oid::kRecord, .modifier = modifier};
}

SqlResult<TypeRef> Compiler::LookUpType(const std::string& statement, const Token& at) {
  const SqlResult<Parsed> parsed = ParseText(statement);
  if (!parsed) return ErrorAt(at, parsed.error().state, parsed.error().message);
  const PgQuery__TypeName* const name = DeclaredTypeIn(*parsed->statement);
  if (name == nullptr) return ErrorAt(at, "42601", "invalid type name");
  Binder binder(session_, statement, {});
  const auto found = binder.FindTypeOf(*name);
  if (!found) return ErrorAt(at, found.error().state, found.error().message);
  out_.uses_catalog = out_.uses_catalog || IsOfCatalog(found->type);
  return TypeRef{.type = found->type, .modifier = found->modifier};
}

SqlResult<Target> Compiler::ReadTarget() {
  const std::vector<std::string_view> words = PeekDottedName();
  if (words.empty()) return SyntaxError();
  const Program::Match match = out_.Find(scope_, words);
  if (match.variable == kNone) {
    return ErrorAt(Peek(), "42601",
                   fmt::format("\"{}\" is not a known variable", fmt::join(words, ".")));
  }
  const Variable& variable = out_.variable(match.variable);
  if (variable.constant) {
    return ErrorAt(Peek(), "22005",
                   fmt::format("variable \"{}\" is declared CONSTANT", variable.name));
  }
  Target target{.variable = match.variable};
  at_ += (2 * match.words) - 1;
  if (match.words < words.size()) {
    target.field = words[match.words];
    at_ += 2;
  }
  return target;
}

SqlResult<Targets> Compiler::ReadTargets() {
  constexpr std::size_t kTargetsMax = 1024;
  Targets targets;
  do {
    const Token& at = Peek();
    COT_ASSIGN(Target target, ReadTarget());
    const Variable& variable = out_.variable(target.variable);
    if (target.field.empty() && IsComposite(variable.type.type)) {
      if (!targets.empty())
        return ErrorAt(at, "42601", fmt::format("\"{}\" is not a scalar variable", variable.name));
      if (Peek().Is(","))
        return ErrorAt(at, "42601", "record variable cannot be part of multiple-item INTO list");
    }
    if (targets.size() == kTargetsMax)
      return ErrorAt(at, "54000", "too many INTO variables specified");
    targets.push_back(std::move(target));
  } while (Accept(","));
  return targets;
}

}  // namespace coterie::sql::plpgsql
