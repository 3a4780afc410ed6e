// The compiler's part for blocks, conditions, loops and RETURN.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "sql/guard.h"
#include "sql/plpgsql/compiler.h"
#include "sql/plpgsql/conditions.h"
#include "sql/state/fiber.h"

namespace coterie::sql::plpgsql {

namespace {

/// The name under which the conditions of CASE see its value.
constexpr std::string_view kCaseSubject = "case subject";

}  // namespace

SqlResult<std::string> Compiler::ReadLabel() {
  if (!Accept("<<")) return "";
  COT_ASSIGN(std::string label, ReadName());
  COT_TRY(Expect(">>"));
  return label;
}

SqlStatus Compiler::ReadEndLabel(const std::string& label) {
  if (!Peek().is_name()) return {};
  const Token& token = Take();
  if (token.text == label) return {};
  return ErrorAt(
      token, "42601",
      label.empty()
          ? fmt::format("end label \"{}\" specified for unlabeled block", token.text)
          : fmt::format("end label \"{}\" differs from block's label \"{}\"", token.text, label));
}

SqlStatus Compiler::ReadBlock(const std::string& label) {
  const int outer_scope = scope_;
  const int outer_region = region_;
  AddName(label, kNone);
  if (Accept("declare")) COT_TRY(ReadDeclarations());
  line_ = Peek().line;
  activity_ = "during statement block entry";
  COT_TRY(Expect("begin"));
  const int guard = Emit(op::Guard{});
  region_ = NewRegion(false);
  enclosing_.push_back({.label = label, .outer_region = outer_region, .inner_region = region_});
  COT_TRY(ReadStatements());
  if (Accept("exception")) COT_TRY(ReadHandlers(guard));
  for (const int exit : enclosing_.back().exits) Land(exit);
  enclosing_.pop_back();
  region_ = outer_region;
  scope_ = outer_scope;
  COT_TRY(Expect("end"));
  return ReadEndLabel(label);
}

SqlStatus Compiler::ReadHandlers(int guard) {
  regions_[static_cast<std::size_t>(region_)].exists = true;
  const auto leave = [this] {
    activity_ = "during statement block exit";
    enclosing_.back().exits.push_back(EmitJump(kNone, enclosing_.back().outer_region));
  };
  leave();
  op::Guard out;
  out.sqlstate = Declare({.name = "sqlstate", .type = {type_oid::kText}, .constant = true});
  out.sqlerrm = Declare({.name = "sqlerrm", .type = {type_oid::kText}, .constant = true});
  do {
    COT_TRY(Expect("when"));
    COT_ASSIGN(std::vector<std::string> states, ReadConditions());
    out.handlers.push_back({.states = std::move(states), .to = Here()});
    COT_TRY(ReadStatements());
    leave();
  } while (Peek().Is("when"));
  out_.code[static_cast<std::size_t>(guard)].operation = std::move(out);
  return {};
}

SqlResult<std::vector<std::string>> Compiler::ReadConditions() {
  std::vector<std::string> states;
  do {
    const Token& at = Peek();
    if (Accept("sqlstate")) {
      COT_ASSIGN(std::string state, ReadString());
      if (!IsSqlState(state)) return ErrorAt(at, "42601", "invalid SQLSTATE code");
      states.push_back(std::move(state));
      continue;
    }
    COT_ASSIGN(const std::string name, ReadName());
    if (name == kOthers) {
      states.push_back(name);
      continue;
    }
    COT_ASSIGN(std::vector<std::string> named, StatesOf(name));
    std::ranges::move(named, std::back_inserter(states));
  } while (Accept("or"));
  COT_TRY(Expect("then"));
  return states;
}

SqlStatus Compiler::ReadStatements() {
  COT_TRY(CheckStack());
  constexpr std::string_view kEnds[] = {"end", "else", "elsif", "elseif", "when", "exception"};
  const auto is_next = [this](std::string_view word) { return Peek().Is(word); };
  while (BeginsAssignment() || std::ranges::none_of(kEnds, is_next)) {
    if (Peek().kind == Token::Kind::kEnd) return SyntaxError();
    if (session_.fiber != nullptr) COT_TRY(session_.fiber->Step());
    used_temporaries_ = 0;
    line_ = Peek().line;
    COT_TRY(ReadStatement());
    COT_TRY(Expect(";"));
  }
  return {};
}

/// Each function that it calls begins at the statement's first token, and leaves the semicolon.
SqlStatus Compiler::ReadStatement() {
  struct Form {
    std::string_view word;
    std::string_view activity;
    SqlStatus (Compiler::*read)();
  };
  static constexpr Form kForms[] = {
      {"<<", "", &Compiler::ReadLabeled},
      {"declare", "", &Compiler::ReadLabeled},
      {"begin", "", &Compiler::ReadLabeled},
      {"loop", "", &Compiler::ReadLabeled},
      {"while", "", &Compiler::ReadLabeled},
      {"for", "", &Compiler::ReadLabeled},
      {"foreach", "", &Compiler::ReadLabeled},
      {"if", "at IF", &Compiler::ReadIf},
      {"case", "at CASE", &Compiler::ReadCase},
      {"exit", "at EXIT", &Compiler::ReadExit},
      {"continue", "at CONTINUE", &Compiler::ReadExit},
      {"return", "at RETURN", &Compiler::ReadReturn},
      {"raise", "at RAISE", &Compiler::ReadRaise},
      {"assert", "at ASSERT", &Compiler::ReadAssert},
      {"execute", "at EXECUTE", &Compiler::ReadExecute},
      {"perform", "at PERFORM", &Compiler::ReadPerform},
      {"call", "at CALL", &Compiler::ReadSql},
      {"do", "at DO", &Compiler::ReadSql},
      {"get", "at GET DIAGNOSTICS", &Compiler::ReadDiagnostics},
      {"open", "at OPEN", &Compiler::ReadOpen},
      {"fetch", "at FETCH", &Compiler::ReadFetch},
      {"move", "at MOVE", &Compiler::ReadFetch},
      {"close", "at CLOSE", &Compiler::ReadClose},
      {"commit", "at COMMIT", &Compiler::ReadTransactionEnd},
      {"rollback", "at ROLLBACK", &Compiler::ReadTransactionEnd},
  };
  activity_ = "at assignment";
  if (BeginsAssignment()) return ReadAssignment();
  if (Accept("null")) return {};
  for (const Form& form : kForms) {
    if (!Peek().Is(form.word)) continue;
    activity_ = form.activity;
    return (this->*form.read)();
  }
  activity_ = "at SQL statement";
  return Peek().is_name() ? ReadSql() : SyntaxError();
}

SqlStatus Compiler::ReadLabeled() {
  COT_ASSIGN(const std::string label, ReadLabel());
  if (Peek().Is("declare") || Peek().Is("begin")) return ReadBlock(label);
  line_ = Peek().line;
  const int outer_scope = scope_;
  AddName(label, kNone);
  if (Accept("for")) {
    COT_TRY(ReadFor(label));
  } else if (Accept("foreach")) {
    COT_TRY(ReadForeach(label));
  } else {
    COT_TRY(ReadLoop(label));
  }
  scope_ = outer_scope;
  return {};
}

SqlStatus Compiler::ReadIf() {
  const int line = line_;
  std::vector<int> ends;
  do {
    Take();
    line_ = line;
    activity_ = "at IF";
    used_temporaries_ = 0;
    COT_ASSIGN(const int condition, ReadOperand({"then"}, type_oid::kBool));
    Take();
    const int skip = Emit(op::Branch{.condition = condition, .when = false});
    COT_TRY(ReadStatements());
    if (!Peek().Is("end")) ends.push_back(EmitJump(kNone, region_));
    Land(skip);
  } while (Peek().Is("elsif") || Peek().Is("elseif"));
  if (Accept("else")) COT_TRY(ReadStatements());
  for (const int end : ends) Land(end);
  COT_TRY(Expect("end"));
  return Expect("if");
}

SqlStatus Compiler::ReadCase() {
  Take();
  const int line = line_;
  int subject = kNone;
  if (!Peek().Is("when")) {
    COT_ASSIGN(const Range range, ReadUntil({"when"}));
    COT_ASSIGN(const Fragment* const value, AddExpression(range));
    subject = AddVariable({.name = std::string(kCaseSubject)});
    Emit(op::Assign{.target = {.variable = subject}, .value = value});
  }
  std::vector<int> ends;
  while (Accept("when")) {
    line_ = line;
    activity_ = "at CASE";
    used_temporaries_ = 0;
    COT_ASSIGN(const int condition, ReadCaseCondition(subject));
    Take();
    const int skip = Emit(op::Branch{.condition = condition, .when = false});
    COT_TRY(ReadStatements());
    ends.push_back(EmitJump(kNone, region_));
    Land(skip);
  }
  if (Accept("else")) {
    COT_TRY(ReadStatements());
  } else {
    line_ = line;
    activity_ = "at CASE";
    Emit(op::Fail{"20000", "case not found", "CASE statement is missing ELSE part."});
  }
  for (const int end : ends) Land(end);
  COT_TRY(Expect("end"));
  return Expect("case");
}

SqlResult<int> Compiler::ReadCaseCondition(int subject) {
  if (subject == kNone) return ReadOperand({"then"}, type_oid::kBool);
  COT_ASSIGN(const Range range, ReadUntil({"then"}));
  const int outer_scope = scope_;
  AddName(std::string(kCaseSubject), subject);
  COT_ASSIGN(
      const Fragment* const value,
      AddFragment(Fragment::Kind::kExpression, fmt::format("SELECT \"{}\" IN ", kCaseSubject),
                  fmt::format("({})", TextOf(range)), tokens_[range.first].begin));
  scope_ = outer_scope;
  const int condition = Temporary({.type = type_oid::kBool});
  Emit(op::Assign{.target = {.variable = condition}, .value = value});
  return condition;
}

SqlStatus Compiler::ReadLoop(const std::string& label) {
  const int next = Here();
  activity_ = Peek().Is("while") ? "at WHILE" : "at LOOP";
  if (!Accept("while")) return ReadLoopBody(label, next, kNone, false);
  COT_ASSIGN(const int condition, ReadOperand({"loop"}, type_oid::kBool));
  return ReadLoopBody(label, next, Emit(op::Branch{.condition = condition, .when = false}), false);
}

SqlStatus Compiler::ReadLoopBody(const std::string& label, int next, int exit, bool is_region) {
  COT_TRY(Expect("loop"));
  const int line = line_;
  const std::string_view activity = activity_;
  const int outer_region = std::exchange(region_, NewRegion(is_region));
  enclosing_.push_back({.label = label,
                        .is_loop = true,
                        .outer_region = outer_region,
                        .inner_region = region_,
                        .next = next});
  COT_TRY(ReadStatements());
  line_ = line;
  activity_ = activity;
  EmitJump(next, region_);
  if (exit != kNone) Land(exit);
  for (const int jump : enclosing_.back().exits) Land(jump);
  enclosing_.pop_back();
  region_ = outer_region;
  COT_TRY(Expect("end"));
  COT_TRY(Expect("loop"));
  return ReadEndLabel(label);
}

SqlStatus Compiler::ReadFor(const std::string& label) {
  // What follows IN decides whether the name is a target or declares a variable.
  const std::size_t names = at_;
  COT_TRY(ReadUntil({"in"}));
  const bool one_name = at_ == names + 1 && tokens_[names].is_name();
  Take();
  const std::vector<std::string_view> words = PeekDottedName();
  const Program::Match cursor = words.empty() ? Program::Match() : out_.Find(scope_, words);
  if (cursor.variable != kNone && cursor.words == words.size() &&
      out_.variable(cursor.variable).type.type == type_oid::kRefcursor) {
    if (one_name) return ReadCursorLoop(label, tokens_[names].text);
    return ErrorAt(tokens_[names], "42601", "cursor FOR loop must have only one target variable");
  }
  op::RowLoop loop;
  activity_ = Peek().Is("execute") ? "at FOR over EXECUTE statement" : "at FOR over SELECT rows";
  if (Peek().Is("execute")) {
    COT_ASSIGN(loop.query, ReadQuery("loop"));
  } else {
    const bool reverse = Accept("reverse");
    COT_ASSIGN(const Range range, ReadUntil({"loop", ".."}));
    if (Accept("..")) {
      if (one_name) return ReadCountLoop(label, tokens_[names].text, range, reverse);
      return ErrorAt(tokens_[names], "42601",
                     "integer FOR loop must have only one target variable");
    }
    if (reverse) return SyntaxError("cannot specify REVERSE in query FOR loop");
    COT_ASSIGN(loop.query.fixed, AddStatement(range));
  }
  const std::size_t body = std::exchange(at_, names);
  COT_ASSIGN(Targets targets, ReadTargets());
  COT_TRY(Expect("in"));
  at_ = body;
  Emit(std::move(loop));
  const int next = Emit(op::NextRow{.targets = std::move(targets)});
  return ReadLoopBody(label, next, next, true);
}

SqlStatus Compiler::ReadCountLoop(const std::string& label, std::string variable, Range first,
                                  bool reverse) {
  activity_ = "at FOR with integer loop variable";
  op::CountLoop loop{.step = kNone, .reverse = reverse};
  COT_ASSIGN(loop.first, EmitOperand(first, type_oid::kInt4));
  COT_ASSIGN(loop.last, ReadOperand({"loop", "by"}, type_oid::kInt4));
  if (Accept("by")) {
    COT_ASSIGN(loop.step, ReadOperand({"loop"}, type_oid::kInt4));
  }
  Emit(loop);
  const int counter = Declare({.name = std::move(variable), .type = {type_oid::kInt4}});
  const int next = Emit(op::NextCount{.variable = counter});
  return ReadLoopBody(label, next, next, true);
}

SqlStatus Compiler::ReadCursorLoop(const std::string& label, std::string variable) {
  activity_ = "at FOR over cursor";
  const Token& at = Peek();
  COT_ASSIGN(const int cursor, ReadCursorVariable());
  const int bound = out_.variable(cursor).cursor;
  if (bound == kNone)
    return ErrorAt(at, "42601", "cursor FOR loop must use a bound cursor variable");
  COT_TRY(ReadCursorArguments(cursor));
  Emit(op::RowLoop{.query = {.fixed = out_.cursors[static_cast<std::size_t>(bound)].query},
                   .cursor = cursor});
  const int record = Declare({.name = std::move(variable), .type = {type_oid::kRecord}});
  const int next = Emit(op::NextRow{.targets = {{.variable = record}}});
  return ReadLoopBody(label, next, next, true);
}

SqlStatus Compiler::ReadForeach(const std::string& label) {
  activity_ = "at FOREACH over array";
  COT_ASSIGN(Targets targets, ReadTargets());
  int slice = 0;
  if (Accept("slice")) {
    const std::string& text = Peek().text;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), slice);
    if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return SyntaxError();
    Take();
  }
  COT_TRY(Expect("in"));
  COT_TRY(Expect("array"));
  COT_ASSIGN(const Range range, ReadUntil({"loop"}));
  COT_ASSIGN(const Fragment* const value, AddExpression(range));
  const int array = AddVariable({});  // no Temporary, which the body could reuse
  Emit(op::Assign{.target = {.variable = array}, .value = value});
  Emit(op::ArrayLoop{.array = array, .slice = slice, .targets = targets});
  const int next = Emit(op::NextElement{.targets = std::move(targets)});
  return ReadLoopBody(label, next, next, true);
}

SqlStatus Compiler::ReadExit() {
  const Token& at = Take();
  const bool exits = at.Is("exit");
  const std::string label = Peek().is_name() ? Take().text : "";
  const auto found = std::find_if(
      enclosing_.rbegin(), enclosing_.rend(),
      [&](const Enclosing& one) { return label.empty() ? one.is_loop : one.label == label; });
  // The routine's name labels a block around its body.
  const bool returns = found == enclosing_.rend() && exits && label == out_.signature.name;
  if (found == enclosing_.rend() && label.empty()) {
    return ErrorAt(at, "42601",
                   exits ? "EXIT cannot be used outside a loop, unless it has a label"
                         : "CONTINUE cannot be used outside a loop");
  }
  if (found == enclosing_.rend() && !returns) {
    return ErrorAt(at, "42601",
                   fmt::format("there is no label \"{}\" attached to any block or "
                               "loop enclosing this statement",
                               label));
  }
  Enclosing& target = returns ? enclosing_.front() : *found;
  if (!exits && !target.is_loop)
    return ErrorAt(at, "42601",
                   fmt::format("block label \"{}\" cannot be used in CONTINUE", label));
  int skip = kNone;
  if (Accept("when")) {
    COT_ASSIGN(const int condition, ReadOperand({";"}, type_oid::kBool));
    skip = Emit(op::Branch{.condition = condition, .when = false});
  }
  if (exits) {
    target.exits.push_back(EmitJump(kNone, target.outer_region));
  } else {
    EmitJump(target.next, target.inner_region);
  }
  if (skip != kNone) Land(skip);
  return {};
}

SqlStatus Compiler::ReadReturn() {
  Take();
  const std::string_view word = Peek().text;
  const bool is_variable = out_.Find(scope_, {&word, 1}).variable != kNone;
  if ((Peek().Is("next") || Peek().Is("query")) && (out_.signature.returns_set || !is_variable))
    return ReadReturnRows();
  const Signature& signature = out_.signature;
  if (signature.returns_set || signature.result == type_oid::kVoid || !out_.outputs.empty()) {
    const bool procedure = signature.kind == Signature::Kind::kProcedure;
    const std::string_view where = procedure               ? "a procedure"
                                   : signature.returns_set ? "function returning set"
                                   : out_.outputs.empty()  ? "function returning void"
                                                           : "function with OUT parameters";
    if (!Peek().Is(";")) {
      return ErrorAt(Peek(), procedure && out_.outputs.empty() ? "42601" : "42804",
                     fmt::format("RETURN cannot have a parameter in {}", where));
    }
  } else {
    COT_ASSIGN(const Range range, ReadUntil({";"}));
    COT_ASSIGN(const Fragment* const value, AddExpression(range));
    Emit(op::Assign{.target = {.variable = out_.result}, .value = value});
  }
  returns_.push_back(EmitJump(kNone, 0));
  return {};
}

SqlStatus Compiler::ReadReturnRows() {
  const Token& at = Take();
  activity_ = at.Is("next") ? "at RETURN NEXT" : "at RETURN QUERY";
  if (!out_.signature.returns_set) {
    return ErrorAt(at, "42804",
                   fmt::format("cannot use {} in a non-SETOF function", activity_.substr(3)));
  }
  if (at.Is("query")) {
    COT_ASSIGN(QuerySource query, ReadQuery(";"));
    Emit(op::ReturnQuery{std::move(query)});
    return {};
  }
  int value = kNone;
  if (out_.outputs.empty()) {
    COT_ASSIGN(value, ReadOperand({";"}));
  } else if (!Peek().Is(";")) {
    return ErrorAt(Peek(), "42804",
                   "RETURN NEXT cannot have a parameter in function with OUT parameters");
  }
  Emit(op::ReturnNext{value});
  return {};
}

}  // namespace coterie::sql::plpgsql
