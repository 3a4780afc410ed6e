// The compiler's part for statements that have no others inside.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sql/plpgsql/compiler.h"
#include "sql/plpgsql/conditions.h"
#include "sql/types/names.h"

namespace coterie::sql::plpgsql {

namespace {

constexpr std::size_t kOperandsMax = 10'000;

std::size_t PlaceholdersIn(std::string_view format) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < format.size(); ++i) {
    if (format.substr(i).starts_with("%%")) {
      ++i;
    } else if (format[i] == '%') {
      ++count;
    }
  }
  return count;
}

}  // namespace

bool Compiler::BeginsAssignment() const {
  const Token& next = Peek(1);
  return Peek().is_name() && (next.Is(":=") || next.Is("=") || next.Is("[") || next.Is("."));
}

SqlStatus Compiler::ReadAssignment() {
  COT_ASSIGN(Target target, ReadTarget());
  if (!Accept(":=") && !Accept("=")) return ReadPartAssignment(std::move(target));
  COT_ASSIGN(const Range range, ReadUntil({";"}));
  COT_ASSIGN(const Fragment* const value, AddExpression(range));
  Emit(op::Assign{.target = std::move(target), .value = value});
  return {};
}

SqlStatus Compiler::ReadPartAssignment(Target base) {
  const TypeRef type = out_.variable(base.variable).type;
  bool plain = base.field.empty() && !IsDomain(type.type) && CategoryOf(type.type) == 'A';
  const Oid subscript_type = CategoryOf(type.type) == 'A' ? type_oid::kInt4 : 0;
  const std::size_t begin = Peek().begin;
  std::vector<int> subscripts;
  std::string path;
  while (!Accept(":=") && !Accept("=")) {
    if (subscripts.size() >= kOperandsMax) return SyntaxError("too many subscripts");
    if (Peek().Is(".") && Peek(1).kind != Token::Kind::kEnd) {
      path += TextOf({at_, at_ + 2});
      at_ += 2;
      plain = false;
      continue;
    }
    COT_TRY(Expect("["));
    path += '[';
    while (!Accept("]")) {
      if (Accept(":")) {
        path += ':';
        plain = false;
        continue;
      }
      COT_ASSIGN(const int subscript, ReadOperand({"]", ":"}, subscript_type));
      subscripts.push_back(subscript);
      path += fmt::format("${}", subscript + 1);
    }
    path += ']';
  }
  op::AssignPart out{.base = std::move(base)};
  COT_ASSIGN(out.path, AddFragment(Fragment::Kind::kPath, "UPDATE t SET c",
                                   fmt::format("{} = NULL", path), begin));
  COT_ASSIGN(const Range range, ReadUntil({";"}));
  COT_ASSIGN(const Fragment* const value, AddExpression(range));
  out.value = Temporary(plain ? TypeRef{ElementOf(type.type), type.modifier} : TypeRef());
  Emit(op::Assign{.target = {.variable = out.value}, .value = value});
  if (plain) out.subscripts = std::move(subscripts);
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadSql() {
  const std::size_t first = at_;
  const std::size_t kind = Peek(1).Is("or") ? 3 : 1;
  const bool defines_routine =
      Peek().Is("create") && (Peek(kind).Is("function") || Peek(kind).Is("procedure"));
  op::Execute out;
  Range into{};
  // A semicolon may stand within parentheses, or within BEGIN ATOMIC ... END.
  for (int depth = 0; depth > 0 || !Peek().Is(";");) {
    const Token& token = Peek();
    if (token.kind == Token::Kind::kEnd)
      return SyntaxError("unexpected end of function definition");
    if (token.Is("into") && !defines_routine && !tokens_[at_ - 1].Is("insert") &&
        !tokens_[at_ - 1].Is("merge") && !tokens_[first].Is("import")) {
      into.first = at_;
      COT_TRY(ReadInto(&out));
      into.last = at_;
      continue;
    }
    if (token.Is("(") || (defines_routine && (token.Is("atomic") || token.Is("case")))) ++depth;
    if (depth > 0 && (token.Is(")") || (defines_routine && token.Is("end")))) --depth;
    Take();
  }
  std::string text(TextOf({first, at_}));
  if (!out.into.empty()) {
    // Blanks keep the positions of errors right.
    const std::size_t size = TextOf(into).size();
    text.replace(tokens_[into.first].begin - tokens_[first].begin, size, size, ' ');
    text.resize(text.find_last_not_of(" \t\n\r") + 1);
  }
  COT_ASSIGN(out.query.fixed,
             AddFragment(Fragment::Kind::kStatement, "", text, tokens_[first].begin));
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadInto(op::Execute* out) {
  if (!out->into.empty()) return SyntaxError("INTO specified more than once");
  Take();
  out->strict = Accept("strict");
  COT_ASSIGN(out->into, ReadTargets());
  return {};
}

SqlStatus Compiler::ReadPerform() {
  COT_ASSIGN(const Range range, ReadUntil({";"}, "statement"));
  const std::string text = fmt::format("SELECT{}", TextOf(range).substr(sizeof "perform" - 1));
  COT_ASSIGN(const Fragment* const query,
             AddFragment(Fragment::Kind::kStatement, "", text, tokens_[range.first].begin + 1));
  Emit(op::Execute{.query = {.fixed = query}, .discards = true});
  return {};
}

SqlStatus Compiler::ReadExecute() {
  Take();
  op::Execute out;
  COT_ASSIGN(out.query.text, ReadOperand({";", "into", "using"}));
  while (!Peek().Is(";")) {
    if (Peek().Is("into")) {
      COT_TRY(ReadInto(&out));
    } else if (out.query.arguments.empty() && Accept("using")) {
      COT_TRY(ReadUsing({";", ",", "into"}, &out.query));
    } else {
      return SyntaxError();
    }
  }
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadUsing(Words ends, QuerySource* out) {
  do {
    if (out->arguments.size() >= kOperandsMax) return SyntaxError("too many arguments");
    COT_ASSIGN(const int argument, ReadOperand(ends));
    out->arguments.push_back(argument);
  } while (Accept(","));
  return {};
}

SqlResult<QuerySource> Compiler::ReadQuery(std::string_view end) {
  QuerySource out;
  if (!Accept("execute")) {
    COT_ASSIGN(const Range range, ReadUntil({end}, "statement"));
    COT_ASSIGN(out.fixed, AddStatement(range));
    return out;
  }
  COT_ASSIGN(out.text, ReadOperand({end, "using"}));
  if (Accept("using")) COT_TRY(ReadUsing({end, ","}, &out));
  return out;
}

SqlStatus Compiler::ReadTransactionEnd() {
  op::EndTransaction out{.commits = Take().Is("commit")};
  if (Accept("and")) {
    out.chains = !Accept("no");
    COT_TRY(Expect("chain"));
  }
  Emit(out);
  return {};
}

SqlResult<int> Compiler::ReadCursorVariable() {
  const std::vector<std::string_view> words = PeekDottedName();
  if (words.empty()) return SyntaxError();
  const Program::Match match = out_.Find(scope_, words);
  if (match.variable == kNone)
    return ErrorAt(Peek(), "42601", fmt::format("\"{}\" is not a known variable", words[0]));
  const Variable& variable = out_.variable(match.variable);
  if (variable.type.type != type_oid::kRefcursor) {
    return ErrorAt(Peek(), "42804",
                   fmt::format("variable \"{}\" must be of type cursor or "
                               "refcursor",
                               variable.name));
  }
  at_ += (2 * words.size()) - 1;
  return match.variable;
}

SqlStatus Compiler::ReadCursorArguments(int variable) {
  const std::string name = out_.variable(variable).name;
  const std::vector<int> parameters =
      out_.cursors[static_cast<std::size_t>(out_.variable(variable).cursor)].parameters;
  const auto refuse = [&](std::string message) {
    return ErrorAt(Peek(), "42601", std::move(message));
  };
  if (parameters.empty() == Peek().Is("("))
    return refuse(fmt::format("cursor \"{}\" has {}arguments", name, Peek().Is("(") ? "no " : ""));
  std::vector<bool> given(parameters.size());
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    if (Peek().Is(")")) return refuse(fmt::format("not enough arguments for cursor \"{}\"", name));
    Take();
    auto parameter = parameters.begin() + static_cast<std::ptrdiff_t>(i);
    if (Peek().is_name() && Peek(1).Is(":=")) {
      parameter = std::ranges::find_if(
          parameters, [this](int number) { return out_.variable(number).name == Peek().text; });
      if (parameter == parameters.end())
        return refuse(fmt::format("cursor \"{}\" has no argument named \"{}\"", name, Peek().text));
      at_ += 2;
    }
    const auto position = static_cast<std::size_t>(parameter - parameters.begin());
    if (given[position]) {
      return refuse(
          fmt::format("value for parameter \"{}\" of cursor \"{}\" specified more than "
                      "once",
                      out_.variable(*parameter).name, name));
    }
    given[position] = true;
    COT_ASSIGN(const Range range, ReadUntil({")", ","}));
    COT_ASSIGN(const Fragment* const value, AddExpression(range));
    Emit(op::Assign{.target = {.variable = *parameter}, .value = value});
  }
  if (parameters.empty() || Accept(")")) return {};
  return refuse(fmt::format("too many arguments for cursor \"{}\"", name));
}

SqlResult<CursorOptions::Scroll> Compiler::ReadScroll() {
  if (Accept("scroll")) return CursorOptions::Scroll::kScroll;
  if (!Accept("no")) return CursorOptions::Scroll::kDefault;
  COT_TRY(Expect("scroll"));
  return CursorOptions::Scroll::kNoScroll;
}

SqlStatus Compiler::ReadOpen() {
  Take();
  op::Open out{};
  COT_ASSIGN(out.cursor, ReadCursorVariable());
  if (const int bound = out_.variable(out.cursor).cursor; bound != kNone) {
    COT_TRY(ReadCursorArguments(out.cursor));
    out.query.fixed = out_.cursors[static_cast<std::size_t>(bound)].query;
    out.scroll = out_.cursors[static_cast<std::size_t>(bound)].scroll;
  } else {
    COT_ASSIGN(out.scroll, ReadScroll());
    COT_TRY(Expect("for"));
    COT_ASSIGN(out.query, ReadQuery(";"));
  }
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadFetch() {
  const Token& at = Take();
  op::Fetch out;
  bool many = false;
  COT_TRY(ReadDirection(&out, &many));
  COT_ASSIGN(out.cursor, ReadCursorVariable());
  if (at.Is("fetch")) {
    COT_TRY(Expect("into"));
    COT_ASSIGN(out.into, ReadTargets());
    if (many) return ErrorAt(at, "0A000", "FETCH statement cannot return multiple rows");
  }
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadDirection(op::Fetch* out, bool* many) {
  if (Accept("from") || Accept("in")) return {};
  const std::vector<std::string_view> words = PeekDottedName();
  if (!words.empty() && out_.Find(scope_, words).variable != kNone) return {};
  CursorMove& move = out->move;
  bool counted = false;
  if (Accept("prior")) {
    move.direction = PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD;
  } else if (Peek().Is("first") || Peek().Is("last")) {
    move = {.direction = PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE,
            .count = Take().Is("first") ? 1 : -1};
  } else if (Peek().Is("absolute") || Peek().Is("relative")) {
    move.direction = Take().Is("absolute") ? PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE
                                           : PG_QUERY__FETCH_DIRECTION__FETCH_RELATIVE;
    counted = true;
  } else if (!Accept("next")) {
    if (Peek().Is("backward")) move.direction = PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD;
    if (Peek().Is("backward") || Peek().Is("forward")) Take();
    *many = !Peek().Is("from") && !Peek().Is("in");
    counted = *many && !Accept("all");
    if (*many && !counted) move.count = INT64_MAX;
  }
  if (counted) {
    COT_ASSIGN(out->count, ReadOperand({"from", "in"}, type_oid::kInt4));
  }
  if (Accept("from") || Accept("in")) return {};
  return SyntaxError("expected FROM or IN");
}

SqlStatus Compiler::ReadClose() {
  Take();
  COT_ASSIGN(const int cursor, ReadCursorVariable());
  Emit(op::Close{cursor});
  return {};
}

SqlStatus Compiler::ReadRaise() {
  constexpr std::pair<std::string_view, std::string_view> kLevels[] = {
      {"exception", ""}, {"warning", "WARNING"}, {"notice", "NOTICE"},
      {"info", "INFO"},  {"log", "LOG"},         {"debug", "DEBUG"}};
  constexpr std::string_view kOptions[] = {"errcode",    "message",  "detail", "hint",  "column",
                                           "constraint", "datatype", "table",  "schema"};
  Take();
  if (Peek().Is(";")) {
    Emit(op::Reraise{});
    return {};
  }
  op::Raise out;
  for (const auto& [word, severity] : kLevels) {
    if (!Accept(word)) continue;
    out.severity = severity;
    break;
  }
  if (!Peek().Is("using")) COT_TRY(ReadRaiseMessage(&out));
  for (bool more = Accept("using"); more; more = Accept(",")) {
    if (std::ranges::count(kOptions, Peek().text) == 0 || out.options.size() >= kOperandsMax)
      return SyntaxError("unrecognized RAISE statement option");
    std::string option = Take().text;
    if (!Accept(":=")) COT_TRY(Expect("="));
    COT_ASSIGN(const int value, ReadOperand({";", ","}));
    out.options.emplace_back(std::move(option), value);
  }
  Emit(std::move(out));
  return {};
}

SqlStatus Compiler::ReadRaiseMessage(op::Raise* out) {
  const Token& at = Peek();
  if (Accept("sqlstate")) {
    COT_ASSIGN(out->condition, ReadString());
    if (!IsSqlState(out->condition)) return ErrorAt(at, "42601", "invalid SQLSTATE code");
    out->state = out->condition;
    return {};
  }
  if (at.kind != Token::Kind::kString) {
    COT_ASSIGN(out->condition, ReadName());
    COT_ASSIGN(const std::vector<std::string> states, StatesOf(out->condition));
    out->state = states.front();
    return {};
  }
  COT_ASSIGN(out->format, ReadString());
  while (Accept(",")) {
    if (out->arguments.size() >= kOperandsMax) return SyntaxError("too many arguments");
    COT_ASSIGN(const int argument, ReadOperand({";", ",", "using"}));
    out->arguments.push_back(argument);
  }
  const std::size_t wanted = PlaceholdersIn(*out->format);
  if (wanted == out->arguments.size()) return {};
  return Refuse("42601", fmt::format("too {} parameters specified for RAISE",
                                     wanted > out->arguments.size() ? "few" : "many"));
}

SqlStatus Compiler::ReadAssert() {
  Take();
  const int skip = Emit(op::SkipAssert{});
  COT_ASSIGN(const int condition, ReadOperand({";", ","}, type_oid::kBool));
  const int holds = Emit(op::Branch{.condition = condition, .when = true});
  int message = kNone;
  if (Accept(",")) {
    COT_ASSIGN(message, ReadOperand({";"}));
  }
  Emit(op::FailAssert{message});
  Land(skip);
  Land(holds);
  return {};
}

SqlStatus Compiler::ReadDiagnostics() {
  constexpr std::string_view kStackedItems[] = {
      "returned_sqlstate", "message_text",    "pg_exception_detail", "pg_exception_hint",
      "column_name",       "constraint_name", "pg_datatype_name",    "pg_exception_context",
      "table_name",        "schema_name"};
  Take();
  const bool stacked = !Accept("current") && Accept("stacked");
  if (stacked) activity_ = "at GET STACKED DIAGNOSTICS";
  COT_TRY(Expect("diagnostics"));
  const int value = Temporary();
  do {
    const Token& at = Peek();
    COT_ASSIGN(Target target, ReadTarget());
    const Variable& variable = out_.variable(target.variable);
    if (target.field.empty() && IsComposite(variable.type.type))
      return ErrorAt(at, "42601", fmt::format("\"{}\" is not a scalar variable", variable.name));
    if (!Accept(":=")) COT_TRY(Expect("="));
    const bool of_errors = std::ranges::count(kStackedItems, Peek().text) > 0;
    if (!of_errors && !Peek().Is("row_count") && !Peek().Is("pg_context"))
      return SyntaxError("unrecognized GET DIAGNOSTICS item");
    if (of_errors != stacked && !Peek().Is("pg_context")) {
      return ErrorAt(Peek(), "42601",
                     fmt::format("diagnostics item {} is not allowed in GET {} DIAGNOSTICS",
                                 TextOf({at_, at_ + 1}), stacked ? "STACKED" : "CURRENT"));
    }
    Emit(op::Diagnose{.item = Take().text, .stacked = stacked, .variable = value});
    Emit(op::Move{.from = value, .target = std::move(target)});
  } while (Accept(","));
  return {};
}

}  // namespace coterie::sql::plpgsql
