#include "sql/types/search/query_syntax.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/status.h"
#include "sql/types/reals.h"
#include "sql/types/search/characters.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

namespace {

constexpr std::string_view kOperatorSigns = "!&|()<";

/// Turns infix order into the builder's postfix order.
class PendingOperators {
 public:
  explicit PendingOperators(TsqueryBuilder& out) : out_(out) {}

  /// Errors of both: 54001.
  SqlStatus Add(NodeKind kind, int distance = 0) {
    if (kind != NodeKind::kNot) ApplyDownTo(PrecedenceOf(kind));
    return Push({kind, distance});
  }
  SqlStatus Open() { return Push({}); }
  /// Applies the operators since the last Open. False: there was none.
  bool Close() {
    ApplyDownTo(0);
    if (pending_.empty()) return false;
    pending_.pop_back();
    return true;
  }

 private:
  struct Pending {
    std::optional<NodeKind> kind{};  // none: a parenthesis
    int distance = 0;
  };

  SqlStatus Push(Pending one) {
    if (pending_.size() == kQueryNestingMax)
      return Refuse(state::kTooDeep, "stack depth limit exceeded");
    pending_.push_back(one);
    return {};
  }
  void ApplyDownTo(int precedence) {
    for (; !pending_.empty(); pending_.pop_back()) {
      const auto [kind, distance] = pending_.back();
      if (!kind || PrecedenceOf(*kind) < precedence) break;
      out_.Apply(*kind, distance);
    }
  }

  TsqueryBuilder& out_;
  std::vector<Pending> pending_;
};

LexemeFilter ReadLexemeFilter(TextCursor& in) {
  LexemeFilter filter;
  if (!in.Take(':')) return filter;
  for (;; in.TakeBytes(1)) {
    const auto weight = WeightOfLetter(in.Peek());
    if (!weight && in.Peek() != '*') return filter;
    filter.bits |= weight ? 1U << *weight : LexemeFilter::kPrefix;
  }
}

SqlStatus ReadBinaryOperator(TextCursor& in, std::string_view text, PendingOperators& operators) {
  if (in.Take('&')) return operators.Add(NodeKind::kAnd);
  if (in.Take('|')) return operators.Add(NodeKind::kOr);
  if (!in.Take('<')) return SearchSyntaxError("tsquery", text);
  const std::string_view digits = in.Take('-') ? "1" : in.TakeDigits();
  int distance = 0;
  for (const char digit : digits) {
    distance = (distance * 10) + (digit - '0');
    if (distance > kDistanceMax) return BadPhraseDistance();
  }
  if (digits.empty() || !in.Take('>')) return SearchSyntaxError("tsquery", text);
  return operators.Add(NodeKind::kPhrase, distance);
}

/// Consumes "or" where it is a word of its own that something follows.
bool TakeWebOr(TextCursor& in) {
  TextCursor after = in;
  if (!IsWord(after.TakeBytes(2), "or")) return false;
  const Character next = CharacterAt(after.rest(), 0);
  if (next.is_alphanumeric() || after.IsAtOneOf("-_")) return false;
  after.TakeBytes(next.size);
  SkipSpaces(after);
  if (after.done()) return false;
  in.TakeBytes(2);
  return true;
}

/// A quoted text, or a word.
std::string_view TakeWebOperand(TextCursor& in) {
  if (in.Take('"')) {
    const std::string_view quoted = in.TakeWhile([](char c) { return c != '"'; });
    in.Take('"');
    return quoted;
  }
  const std::string_view rest = in.rest();
  std::size_t end = CharacterAt(rest, 0).size;
  while (end < rest.size() && !kOperatorSigns.contains(rest[end]) && rest[end] != '"' &&
         rest[end] != ':') {
    const Character next = CharacterAt(rest, end);
    if (next.is_space()) break;
    end += next.size;
  }
  return in.TakeBytes(end);
}

void SkipWebSeparators(TextCursor& in) {
  for (SkipSpaces(in); in.IsAtOneOf(kOperatorSigns); SkipSpaces(in)) in.TakeBytes(1);
}

}  // namespace

int PrecedenceOf(NodeKind kind) {
  switch (kind) {
    case NodeKind::kOr:
      return 1;
    case NodeKind::kAnd:
      return 2;
    case NodeKind::kPhrase:
      return 3;
    case NodeKind::kNot:
      return 4;
    case NodeKind::kLexeme:
      break;
  }
  return 5;
}

std::unexpected<SqlError> BadPhraseDistance() {
  return Refuse(state::kBadParameter,
                fmt::format("distance in phrase operator must be an integer value between zero "
                            "and {} inclusive",
                            kDistanceMax));
}

SqlResult<std::string> ParseQuery(std::string_view text, const OperandReader& read) {
  TsqueryBuilder out;
  PendingOperators operators(out);
  TextCursor in(text);
  std::string word;
  SkipSpaces(in);
  if (in.done()) return out.Finish();
  while (!out.failed()) {
    for (SkipSpaces(in); in.IsAtOneOf("!("); SkipSpaces(in))
      COT_TRY(in.TakeBytes(1) == "!" ? operators.Add(NodeKind::kNot) : operators.Open());
    if (in.done())
      return Refuse(state::kSyntax, fmt::format("no operand in tsquery: \"{}\"", text));
    if (in.Peek() == ':' || !ReadLexeme(in, kOperatorSigns, word))
      return SearchSyntaxError("tsquery", text);
    read(word, ReadLexemeFilter(in), out);
    for (SkipSpaces(in); in.Take(')'); SkipSpaces(in)) {
      if (!operators.Close()) return SearchSyntaxError("tsquery", text);
    }
    if (in.done()) {
      if (operators.Close()) return SearchSyntaxError("tsquery", text);
      break;
    }
    COT_TRY(ReadBinaryOperator(in, text, operators));
  }
  return out.Finish();
}

SqlResult<std::string> ParseWebQuery(std::string_view text, const OperandReader& read) {
  TsqueryBuilder out;
  PendingOperators operators(out);
  TextCursor in(text);
  while (!out.failed()) {
    for (SkipWebSeparators(in); in.Take('-'); SkipWebSeparators(in))
      COT_TRY(operators.Add(NodeKind::kNot));
    read(TakeWebOperand(in), {}, out);
    SkipWebSeparators(in);
    if (in.done()) break;
    COT_TRY(operators.Add(TakeWebOr(in) ? NodeKind::kOr : NodeKind::kAnd));
  }
  if (!out.failed()) operators.Close();
  return out.Finish();
}

}  // namespace coterie::sql::fts
