#include "sql/plpgsql/compiler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/user_text.h"
#include "sql/guard.h"
#include "sql/scoped_assign.h"
#include "sql/state/fiber.h"
#include "sql/state/offloader.h"

namespace coterie::sql::plpgsql {

namespace {

/// Runs `work` on a copy of `text`, off the reactor if the text is large and a Fiber can wait.
template <class Function>
auto RunOnText(SessionState& session, const std::string& text, Function work)
    -> decltype(work(text)) {
  if (session.fiber == nullptr || text.size() < kLargeStatementBytes.value()) return work(text);
  const auto answer = std::make_shared<decltype(work(text))>();
  const auto job = [answer, work, text]() -> SqlStatus {
    *answer = work(text);
    return {};
  };
  COT_TRY(session.fiber->Await([&] { return session.database.offloader->Run(job); }));
  return std::move(*answer);
}

}  // namespace

ExtraCheck ExtraCheckOf(const Settings& settings, std::string_view check) {
  const auto is_listed = [&](std::string_view setting) {
    const std::string& list = settings.Get(setting);
    return list == "all" || list.contains(check);
  };
  if (is_listed("plpgsql.extra_errors")) return ExtraCheck::kError;
  return is_listed("plpgsql.extra_warnings") ? ExtraCheck::kWarning : ExtraCheck::kOff;
}

SqlResult<std::shared_ptr<Program>> Compile(SessionState& session, Signature signature,
                                            const std::string& source, CompileMode mode) {
  auto program = std::make_shared<Program>(Program{.signature = std::move(signature)});
  Compiler compiler(session, source, mode, *program);
  SqlStatus compiled;
  COT_TRY(Contain([&] { compiled = compiler.Run(); }));
  if (compiled) return program;
  compiled.error().SetQuery(source);
  compiled.error().AddContext(
      fmt::format("compilation of PL/pgSQL function \"{}\"", program->signature.name));
  return std::unexpected(std::move(compiled.error()));
}

runtime::Task<SqlResult<std::shared_ptr<Program>>> CompileInTurns(SessionState* session,
                                                                  Signature signature,
                                                                  const std::string* source,
                                                                  CompileMode mode) {
  if (source->size() < kLargeStatementBytes.value())
    co_return Compile(*session, std::move(signature), *source, mode);
  std::shared_ptr<Program> program;
  // The fiber is destroyed first: an unfinished compiler must still find it.
  const ScopedAssign<Fiber*> current(session->fiber, nullptr);
  Fiber fiber(session->database.world(), [&]() -> SqlStatus {
    COT_ASSIGN(program, Compile(*session, std::move(signature), *source, mode));
    return {};
  });
  session->fiber = &fiber;
  COT_CO_TRY(co_await fiber.Run());
  co_return program;
}

SqlStatus Compiler::Run() {
  COT_ASSIGN(tokens_, RunOnText(session_, source_, &Tokenize));
  COT_TRY(ReadOptions());
  COT_TRY(DeclareParameters());
  COT_ASSIGN(const std::string label, ReadLabel());
  COT_TRY(ReadBlock(label));
  Accept(";");
  if (Peek().kind != Token::Kind::kEnd) return SyntaxError();
  const Signature& signature = out_.signature;
  line_ = 0;
  if (signature.kind == Signature::Kind::kTrigger) {
    Emit(op::Fail{"2F005", "control reached end of trigger procedure without RETURN"});
  } else if (signature.result != type_oid::kVoid && !signature.returns_set &&
             out_.outputs.empty()) {
    Emit(op::Fail{"2F005", "control reached end of function without RETURN"});
  }
  for (const int jump : returns_) Land(jump);
  ResolveDepths();
  return {};
}

const Token& Compiler::Peek(std::size_t ahead) const {
  return tokens_[std::min(at_ + ahead, tokens_.size() - 1)];
}

const Token& Compiler::Take() {
  const Token& token = Peek();
  if (token.kind != Token::Kind::kEnd) ++at_;
  return token;
}

bool Compiler::Accept(std::string_view what) {
  if (!Peek().Is(what)) return false;
  ++at_;
  return true;
}

SqlStatus Compiler::Expect(std::string_view what) {
  if (Accept(what)) return {};
  return SyntaxError();
}

SqlResult<std::string> Compiler::ReadName() {
  if (!Peek().is_name()) return SyntaxError();
  return Take().text;
}

std::vector<std::string_view> Compiler::PeekDottedName() const {
  std::vector<std::string_view> words;
  for (std::size_t ahead = 0; words.size() < 3 && Peek(ahead).is_name(); ahead += 2) {
    words.emplace_back(Peek(ahead).text);
    if (!Peek(ahead + 1).Is(".")) break;
  }
  return words;
}

SqlResult<std::string> Compiler::ReadString() {
  if (Peek().kind != Token::Kind::kString) return SyntaxError();
  // Only the grammar tells what a literal's escapes mean.
  const SqlResult<Parsed> parsed = ParseText(fmt::format("SELECT {}", TextOf({at_, at_ + 1})));
  if (!parsed) return ErrorAt(Peek(), parsed.error().state, parsed.error().message);
  const Node* const value = parsed->statement->select_stmt->target_list[0]->res_target->val;
  if (value->node_case != COT_NODE(A_CONST) ||
      value->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL) {
    return SyntaxError();
  }
  Take();
  return value->a_const->sval->sval;
}

std::unexpected<SqlError> Compiler::ErrorAt(const Token& token, std::string_view state,
                                            std::string message) const {
  return std::unexpected(SqlError{.state = state,
                                  .message = std::move(message),
                                  .position = PositionOf(source_, static_cast<int>(token.begin))});
}

std::unexpected<SqlError> Compiler::SyntaxError(std::string_view what) const {
  if (Peek().kind == Token::Kind::kEnd)
    return ErrorAt(Peek(), "42601", fmt::format("{} at end of input", what));
  return ErrorAt(Peek(), "42601",
                 fmt::format("{} at or near \"{}\"", what, TextOf({at_, at_ + 1})));
}

SqlResult<Compiler::Range> Compiler::ReadUntil(Words ends, std::string_view what) {
  const std::size_t first = at_;
  for (int depth = 0;; Take()) {
    const Token& token = Peek();
    const auto is_token = [&](std::string_view end) { return token.Is(end); };
    if (depth == 0 && std::ranges::any_of(ends, is_token)) break;
    if (token.Is("(") || token.Is("[")) ++depth;
    if (token.Is(")") || token.Is("]")) --depth;
    const bool over = token.kind == Token::Kind::kEnd || token.Is(";");
    if (depth < 0 || (over && depth > 0)) return SyntaxError("mismatched parentheses");
    if (!over) continue;
    const std::string expected = user_text::Uppercase(*ends.begin());
    return ErrorAt(token, "42601", fmt::format("missing \"{}\" at end of SQL {}", expected, what));
  }
  if (at_ == first) return SyntaxError(fmt::format("missing {}", what));
  if (session_.fiber != nullptr) COT_TRY(session_.fiber->Step());
  return Range{.first = first, .last = at_};
}

std::string_view Compiler::TextOf(Range range) const {
  const std::size_t begin = tokens_[range.first].begin;
  return std::string_view(source_).substr(begin, tokens_[range.last - 1].end - begin);
}

SqlResult<Parsed> Compiler::ParseText(const std::string& text) {
  // Parsing takes much longer than one of the binder's steps.
  constexpr std::size_t kParseSteps = 50;
  for (std::size_t i = 0; session_.fiber != nullptr && i < kParseSteps + (text.size() / 8); ++i)
    COT_TRY(session_.fiber->Step());
  return RunOnText(session_, text, &Parse);
}

SqlResult<const Fragment*> Compiler::AddFragment(Fragment::Kind kind, std::string_view prefix,
                                                 std::string_view text, std::size_t begin) {
  Fragment& fragment =
      out_.fragments.emplace_back(Fragment{.kind = kind,
                                           .text = fmt::format("{}{}", prefix, text),
                                           .prefix = prefix.size(),
                                           .scope = scope_});
  if (mode_ == CompileMode::kRun) return &fragment;
  SqlResult<Parsed> parsed = ParseText(fragment.text);
  if (!parsed) {
    int& position = parsed.error().position;
    if (position > 0) {
      position = PositionOf(source_, static_cast<int>(begin)) +
                 std::max(0, position - 1 - static_cast<int>(prefix.size()));
    }
    return std::unexpected(std::move(parsed.error()));
  }
  if (mode_ == CompileMode::kBlock) fragment.parsed = std::move(*parsed);
  return &fragment;
}

SqlResult<const Fragment*> Compiler::AddExpression(Range range) {
  return AddFragment(Fragment::Kind::kExpression, "SELECT ", TextOf(range),
                     tokens_[range.first].begin);
}

SqlResult<const Fragment*> Compiler::AddStatement(Range range) {
  return AddFragment(Fragment::Kind::kStatement, "", TextOf(range), tokens_[range.first].begin);
}

int Compiler::Emit(Operation operation) {
  out_.code.push_back({.operation = std::move(operation), .line = line_, .activity = activity_});
  return Here() - 1;
}

int Compiler::EmitJump(int to, int region) {
  return Emit(op::Jump{.to = to, .depth = static_cast<std::size_t>(region)});
}

void Compiler::Land(int instruction) {
  const auto land = [this](auto& operation) {
    if constexpr (requires { operation.to; }) operation.to = Here();
    if constexpr (requires { operation.exit; }) operation.exit = Here();
  };
  std::visit(land, out_.code[static_cast<std::size_t>(instruction)].operation);
}

int Compiler::NewRegion(bool exists) {
  regions_.push_back({.parent = region_, .exists = exists});
  return static_cast<int>(regions_.size()) - 1;
}

void Compiler::ResolveDepths() {
  std::vector<std::size_t> depths;
  depths.reserve(regions_.size());
  for (const RegionNode& region : regions_) {
    const std::size_t outer =
        region.parent == kNone ? 0 : depths[static_cast<std::size_t>(region.parent)];
    depths.push_back(outer + (region.exists ? 1 : 0));
  }
  for (Instruction& instruction : out_.code) {
    if (auto* const jump = std::get_if<op::Jump>(&instruction.operation))
      jump->depth = depths[jump->depth];
  }
}

int Compiler::Temporary(TypeRef type) {
  const auto unused = temporaries_.begin() + static_cast<std::ptrdiff_t>(used_temporaries_);
  auto found = std::find_if(unused, temporaries_.end(),
                            [&](int number) { return out_.variable(number).type == type; });
  if (found == temporaries_.end()) found = temporaries_.insert(found, AddVariable({.type = type}));
  std::swap(*found, temporaries_[used_temporaries_]);
  return temporaries_[used_temporaries_++];
}

SqlResult<int> Compiler::EmitOperand(Range range, Oid type) {
  COT_ASSIGN(const Fragment* const value, AddExpression(range));
  const int variable = Temporary({.type = type});
  Emit(op::Assign{.target = {.variable = variable}, .value = value});
  return variable;
}

SqlResult<int> Compiler::ReadOperand(Words ends, Oid type) {
  COT_ASSIGN(const Range range, ReadUntil(ends));
  return EmitOperand(range, type);
}

}  // namespace coterie::sql::plpgsql
