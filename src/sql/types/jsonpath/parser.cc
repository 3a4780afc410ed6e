// A recursive descent parser of jsonpath. Expressions and predicates are read by the same rules,
// since a parenthesis may open either, and each operator then checks which it was given.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "sql/types/json.h"
#include "sql/types/jsonpath/jsonpath.h"
#include "sql/types/jsonpath/tokens.h"
#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// Each node of a jsonpath's text takes about 100 bytes while it is parsed.
constexpr std::size_t kJsonpathNodesMax = 200'000;

struct ParsedJsonpath {
  JsonpathKind kind = JsonpathKind::kRoot;
  std::string text{};
  std::vector<ParsedJsonpath> operands{};
  int depth = 1;
};

void EncodeJsonpath(const ParsedJsonpath& node, std::string& out) {
  out += static_cast<char>(node.kind);
  AppendBigEndian(node.text.size(), 4, out);
  const std::size_t size_at = out.size();
  out.append(4, '\0').append(node.text);
  const std::size_t begin = out.size();
  for (const ParsedJsonpath& operand : node.operands) EncodeJsonpath(operand, out);
  std::string size;
  AppendBigEndian(out.size() - begin, 4, size);
  out.replace(size_at, size.size(), size);
}

/// After the first error all tokens are the end, so that every rule returns soon.
class JsonpathParser {
 public:
  explicit JsonpathParser(std::string_view text) : text_(text), in_(text) { Advance(); }
  SqlResult<std::string> Parse();

 private:
  using enum JsonpathKind;
  using Node = ParsedJsonpath;
  using TokenKind = JsonpathToken::Kind;

  void Fail(SqlError error);
  void Fail(std::string_view state, std::string message) {
    Fail(SqlError{.state = state, .message = std::move(message)});
  }
  void Require(bool holds);
  /// Gives the text of the token that it leaves.
  std::string Advance();
  bool Take(std::string_view symbol_or_keyword);
  void Expect(std::string_view symbol_or_keyword) { Require(Take(symbol_or_keyword)); }
  std::optional<JsonpathKind> TakeOneOf(std::initializer_list<JsonpathKind> kinds);
  std::string TakeString();

  Node Make(JsonpathKind kind, std::string text = {});
  Node Quoted(JsonpathKind kind, std::string_view text);
  void Attach(Node& parent, Node operand);
  Node Wrap(JsonpathKind kind, Node operand);
  Node AsPredicate(Node node);
  Node AsExpression(Node node);

  Node Any();
  Node Logic(JsonpathKind kind);
  Node Comparison();
  Node LikeRegex(Node text);
  Node Arithmetic(bool is_sum);
  Node Signed();
  Node Delimited();
  Node Path();
  Node Primary();
  std::optional<Node> Accessor();
  Node Member();
  Node Descendants();
  Node Subscripts();

  const std::string_view text_;
  TextCursor in_;
  JsonpathToken token_;
  std::optional<SqlError> error_;
  int depth_ = 0, filters_ = 0, subscripts_ = 0;
  std::size_t nodes_ = 0, bytes_ = 0;
};

void JsonpathParser::Fail(SqlError error) {
  if (!error_) error_ = std::move(error);
  token_ = {};
}

void JsonpathParser::Require(bool holds) {
  if (holds || error_) return;
  Fail(state::kSyntax,
       token_.kind == TokenKind::kEnd
           ? "syntax error at end of jsonpath input"
           : fmt::format("syntax error at or near \"{}\" of jsonpath input", token_.text));
}

std::string JsonpathParser::Advance() {
  std::string text = std::exchange(token_, {}).text;
  if (error_) return text;
  SqlResult<JsonpathToken> next = TakeJsonpathToken(in_);
  if (next) {
    token_ = std::move(*next);
  } else {
    Fail(std::move(next.error()));
  }
  return text;
}

bool JsonpathParser::Take(std::string_view symbol_or_keyword) {
  const TokenKind kind =
      ascii::IsLetter(symbol_or_keyword[0]) ? TokenKind::kWord : TokenKind::kSymbol;
  if (token_.kind != kind || !IsWord(token_.text, symbol_or_keyword)) return false;
  Advance();
  return true;
}

std::optional<JsonpathKind> JsonpathParser::TakeOneOf(std::initializer_list<JsonpathKind> kinds) {
  for (const JsonpathKind kind : kinds) {
    if (Take(JsonpathNameOf(kind))) return kind;
  }
  return std::nullopt;
}

std::string JsonpathParser::TakeString() {
  Require(token_.kind == TokenKind::kString);
  return Advance();
}

ParsedJsonpath JsonpathParser::Make(JsonpathKind kind, std::string text) {
  bytes_ += text.size();
  if (++nodes_ > kJsonpathNodesMax || bytes_ > kJsonpathBytesMax)
    Fail(state::kTooLarge, "jsonpath value is too large");
  return {.kind = kind, .text = std::move(text)};
}

ParsedJsonpath JsonpathParser::Quoted(JsonpathKind kind, std::string_view text) {
  std::string json;
  AppendJsonString(text, json);
  return Make(kind, std::move(json));
}

void JsonpathParser::Attach(Node& parent, Node operand) {
  if (operand.depth >= kJsonpathDepthMax) Fail(state::kTooDeep, "stack depth limit exceeded");
  if (error_) return;
  parent.depth = std::max(parent.depth, operand.depth + 1);
  parent.operands.push_back(std::move(operand));
}

ParsedJsonpath JsonpathParser::Wrap(JsonpathKind kind, Node operand) {
  Node node = Make(kind);
  Attach(node, std::move(operand));
  return node;
}

ParsedJsonpath JsonpathParser::AsPredicate(Node node) {
  Require(IsPredicate(node.kind));
  return node;
}

ParsedJsonpath JsonpathParser::AsExpression(Node node) {
  Require(!IsPredicate(node.kind));
  return node;
}

SqlResult<std::string> JsonpathParser::Parse() {
  if (!error_ && token_.kind == TokenKind::kEnd) return BadText("jsonpath", text_);
  const bool strict = Take("strict");
  if (!strict) Take("lax");
  const Node root = Any();
  Require(token_.kind == TokenKind::kEnd);
  if (error_) return std::unexpected(std::move(*error_));
  std::string out(1, strict ? 's' : 'l');
  EncodeJsonpath(root, out);
  return out;
}

/// All recursion passes here.
ParsedJsonpath JsonpathParser::Any() {
  if (++depth_ > kJsonpathDepthMax) Fail(state::kTooDeep, "stack depth limit exceeded");
  Node node = error_ ? Node() : Logic(kOr);
  --depth_;
  return node;
}

ParsedJsonpath JsonpathParser::Logic(JsonpathKind kind) {
  const auto operand = [&] { return kind == kOr ? Logic(kAnd) : Comparison(); };
  Node node = operand();
  while (Take(JsonpathNameOf(kind))) {
    if (node.kind != kind) node = Wrap(kind, AsPredicate(std::move(node)));
    Attach(node, AsPredicate(operand()));
  }
  return node;
}

ParsedJsonpath JsonpathParser::Comparison() {
  if (Take("!")) return Wrap(kNot, Delimited());
  if (token_.kind == TokenKind::kWord && IsWord(token_.text, "exists")) return Delimited();
  Node node = Arithmetic(true);
  if (IsPredicate(node.kind)) {  // it stood in parentheses
    if (!Take("is")) return node;
    Expect("unknown");
    return Wrap(kIsUnknown, std::move(node));
  }
  if (Take("like_regex")) return LikeRegex(std::move(node));
  if (Take("starts")) {
    Expect("with");
    Require(token_.kind == TokenKind::kString || token_.kind == TokenKind::kVariable);
    node = Wrap(kStartsWith, std::move(node));
    Attach(node, Primary());
  } else if (const auto kind =
                 TakeOneOf({kEqual, kUnequal, kLess, kLessOrEqual, kGreater, kGreaterOrEqual})) {
    node = Wrap(*kind, std::move(node));
    Attach(node, AsExpression(Arithmetic(true)));
  }
  return node;
}

ParsedJsonpath JsonpathParser::LikeRegex(Node text) {
  const std::string pattern = TakeString();
  const std::string letters = Take("flag") ? TakeString() : "";
  unsigned flags = 0;
  for (const char letter : letters) {
    if (!kJsonpathRegexFlags.contains(letter)) {
      Fail(state::kSyntax, "invalid input syntax for type jsonpath");
      break;
    }
    flags |= 1U << kJsonpathRegexFlags.find(letter);
  }
  if (letters.contains('x') && !letters.contains('q'))
    Fail(state::kNotSupported,
         "XQuery \"x\" flag (expanded regular expressions) is not implemented");
  auto regex = Compile(pattern, JsonpathRegexOptions(static_cast<char>(flags)), "", nullptr);
  if (!regex) Fail(std::move(regex.error()));
  // Compiling takes time for each instruction, and a short pattern may have many.
  if (regex) bytes_ += 16 * (*regex)->size();
  Node node = Make(kLikeRegex, static_cast<char>(flags) + pattern);
  Attach(node, std::move(text));
  return node;
}

ParsedJsonpath JsonpathParser::Arithmetic(bool is_sum) {
  const auto operand = [&] { return is_sum ? Arithmetic(false) : Signed(); };
  Node node = operand();
  while (const auto kind =
             is_sum ? TakeOneOf({kAdd, kSubtract}) : TakeOneOf({kMultiply, kDivide, kModulo})) {
    node = Wrap(*kind, AsExpression(std::move(node)));
    Attach(node, AsExpression(operand()));
  }
  return node;
}

/// The sign of a number becomes a part of it.
ParsedJsonpath JsonpathParser::Signed() {
  std::vector<JsonpathKind> signs;
  while (const auto sign = TakeOneOf({kPlus, kMinus})) {
    signs.push_back(*sign);
    if (std::ssize(signs) > kJsonpathDepthMax) Fail(state::kTooDeep, "stack depth limit exceeded");
  }
  Node node = Path();
  for (; !signs.empty(); signs.pop_back()) {
    if (node.kind != kLiteral || !(ascii::IsDigit(node.text[0]) || node.text[0] == '-')) {
      node = Wrap(signs.back(), AsExpression(std::move(node)));
    } else if (signs.back() == kMinus && node.text.find_first_not_of("0.") != std::string::npos) {
      node.text = node.text[0] == '-' ? node.text.substr(1) : '-' + node.text;
    }
  }
  return node;
}

/// A predicate in parentheses, or exists().
ParsedJsonpath JsonpathParser::Delimited() {
  const bool exists = Take("exists");
  Expect("(");
  Node node = exists ? Wrap(kExists, AsExpression(Any())) : AsPredicate(Any());
  Expect(")");
  return node;
}

ParsedJsonpath JsonpathParser::Path() {
  const bool enclosed = Take("(");
  Node node = enclosed ? Any() : Primary();
  if (enclosed) Expect(")");
  while (std::optional<Node> accessor = Accessor()) {
    if (node.kind != kPath) node = Wrap(kPath, std::move(node));
    Attach(node, std::move(*accessor));
  }
  return node;
}

ParsedJsonpath JsonpathParser::Primary() {
  if (token_.kind == TokenKind::kString) return Quoted(kLiteral, Advance());
  if (token_.kind == TokenKind::kVariable) return Quoted(kVariable, Advance());
  if (token_.kind == TokenKind::kInteger || token_.kind == TokenKind::kNumber) {
    SqlResult<Numeric> number = NumericFromText(Advance());
    if (!number) Fail(std::move(number.error()));
    return Make(kLiteral, number ? NumericToText(*number) : "0");
  }
  const bool is_constant = token_.text == "null" || token_.text == "true" || token_.text == "false";
  if (is_constant) return Make(kLiteral, Advance());
  const std::optional<JsonpathKind> kind = TakeOneOf({kRoot, kCurrent, kLast});
  Require(kind.has_value());
  if (kind == kCurrent && filters_ == 0)
    Fail(state::kSyntax, "@ is not allowed in root expressions");
  if (kind == kLast && subscripts_ == 0)
    Fail(state::kSyntax, "LAST is allowed only in array subscripts");
  return Make(kind.value_or(kRoot));
}

std::optional<ParsedJsonpath> JsonpathParser::Accessor() {
  if (Take(".")) return Member();
  if (Take("[")) return Subscripts();
  if (!Take("?")) return std::nullopt;
  Expect("(");
  ++filters_;
  Node filter = Wrap(kFilter, AsPredicate(Any()));
  --filters_;
  Expect(")");
  return filter;
}

/// What follows a dot.
ParsedJsonpath JsonpathParser::Member() {
  if (Take("*")) return Make(kMembers);
  if (Take("**")) return Descendants();
  const bool is_word = token_.kind == TokenKind::kWord;
  Require(is_word || token_.kind == TokenKind::kString);
  const std::string name = Advance();
  for (const JsonpathKind kind :
       {kType, kSize, kDouble, kAbs, kFloor, kCeiling, kKeyValue, kDateTime}) {
    if (!is_word || !IsWord(name, JsonpathNameOf(kind)) || !Take("(")) continue;
    Node method = Make(kind);
    if (kind == kDateTime && token_.kind == TokenKind::kString) Attach(method, Primary());
    Expect(")");
    return method;
  }
  return Quoted(kKey, name);
}

ParsedJsonpath JsonpathParser::Descendants() {
  const auto level = [&]() -> std::uint32_t {
    if (Take("last")) return kJsonpathLastLevel;
    Require(token_.kind == TokenKind::kInteger);
    SqlResult<Datum> number = FromText(type_oid::kInt4, -1, Advance(), {});
    if (!number) Fail(std::move(number.error()));
    return number ? static_cast<std::uint32_t>(number->integer()) : 0;
  };
  std::uint32_t first = 0, last = kJsonpathLastLevel;
  if (Take("{")) {
    first = level();
    last = Take("to") ? level() : first;
    Expect("}");
  }
  std::string levels;
  AppendBigEndian(first, 4, levels);
  AppendBigEndian(last, 4, levels);
  return Make(kDescendants, std::move(levels));
}

ParsedJsonpath JsonpathParser::Subscripts() {
  Node node = Make(Take("*") ? kElements : kSubscripts);
  ++subscripts_;
  for (bool more = node.kind == kSubscripts; more; more = Take(",")) {
    Node range = Wrap(kRange, AsExpression(Any()));
    if (Take("to")) Attach(range, AsExpression(Any()));
    Attach(node, std::move(range));
  }
  --subscripts_;
  Expect("]");
  return node;
}

}  // namespace

SqlResult<std::string> ParseJsonpath(std::string_view text) { return JsonpathParser(text).Parse(); }

}  // namespace coterie::sql
