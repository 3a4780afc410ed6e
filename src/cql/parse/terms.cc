// Names, types, values and selectors.
#include <utility>

#include "base/user_text.h"
#include "cql/parse/parser.h"
#include "cql/types/text.h"

namespace coterie::cql {
namespace {

using ast::Term;

Term Compose(Term::Kind kind, std::string text, Term first, std::optional<Term> second = {}) {
  Term term{.kind = kind, .text = std::move(text)};
  term.terms.push_back(std::move(first));
  if (second) term.terms.push_back(std::move(*second));
  return term;
}

}  // namespace

void Parser::Nesting::Deepen() {
  if (++parser_.depth_ <= kDepthMax) return;
  parser_.Fail(Code::kInvalid, fmt::format("Terms and types may nest at most {} deep", kDepthMax));
}

ast::Name Parser::ParseName() {
  ast::Name name{.name = Identifier()};
  if (Accept(".")) name.keyspace = std::exchange(name.name, Identifier());
  return name;
}

std::vector<std::string> Parser::ParseIdentifiers() {
  std::vector<std::string> names;
  Expect("(");
  do names.push_back(Identifier());
  while (Accept(","));
  Expect(")");
  return names;
}

ast::TypeName Parser::ParseType() {
  const Nesting nesting(*this);
  if (Peek().kind == Token::Kind::kString) return {.name = {.name = TakeText()}, .is_class = true};
  if (Accept({"vector", "<"})) {
    ast::TypeName vector{.name = {.name = "vector"}, .parameters = {ParseType()}};
    Expect(",");
    if (Peek().kind != Token::Kind::kInteger) Fail(Code::kSyntax, "A vector needs a dimension");
    vector.dimension = TakeText();
    Expect(">");
    return vector;
  }
  ast::TypeName type{.quoted = Peek().kind == Token::Kind::kQuotedName};
  type.name = Is("set") ? ast::Name{.name = TakeText()} : ParseName();
  if (Accept("<")) {
    do type.parameters.push_back(ParseType());
    while (Accept(","));
    Expect(">");
  }
  return type;
}

Term Parser::ParseTerm() {
  Nesting nesting(*this);
  Term term = ParseProduct();
  while (Is("+") || Is("-")) {
    nesting.Deepen();
    std::string operation = TakeText();
    term = Compose(Term::Kind::kCall, std::move(operation), std::move(term), ParseProduct());
  }
  return term;
}

Term Parser::ParseProduct() {
  Term term = ParseUnary();
  if (!Is("*") && !Is("/") && !Is("%")) return term;
  for (Nesting nesting(*this); Is("*") || Is("/") || Is("%"); nesting.Deepen()) {
    std::string operation = TakeText();
    term = Compose(Term::Kind::kCall, std::move(operation), std::move(term), ParseUnary());
  }
  return term;
}

Term Parser::ParseSubscript(Term whole) {
  Term term = Compose(Term::Kind::kElement, "", std::move(whole));
  const bool has_from = !Is("..");
  if (has_from) term.terms.push_back(ParseTerm());
  if (!Accept("..")) return term;
  term.kind = Term::Kind::kSlice;
  if (has_from) term.fields.emplace_back("from");
  if (has_from && Is("]")) return term;
  term.fields.emplace_back("to");
  term.terms.push_back(ParseTerm());
  return term;
}

Term Parser::ParseUnary() {
  const bool negative = Accept("-");
  Term term = ParsePrimary();
  if (Is(".") || Is("[")) {
    for (Nesting nesting(*this); Is(".") || Is("["); nesting.Deepen()) {
      if (Accept(".")) {
        term = Compose(Term::Kind::kField, Identifier(), std::move(term));
        continue;
      }
      Take();
      term = ParseSubscript(std::move(term));
      Expect("]");
    }
  }
  if (!negative) return term;
  const bool is_number = term.kind == Term::Kind::kInteger || term.kind == Term::Kind::kFloat ||
                         term.kind == Term::Kind::kDuration;
  if (!is_number) return Compose(Term::Kind::kCall, "-", std::move(term));
  if (term.text != "nan") term.text.insert(0, "-");
  return term;
}

Term Parser::ParseConstant() {
  Term::Kind kind = Term::Kind::kString;
  switch (Peek().kind) {
    case Token::Kind::kString:
      break;
    case Token::Kind::kInteger:
      kind = Term::Kind::kInteger;
      break;
    case Token::Kind::kFloat:
      kind = Term::Kind::kFloat;
      break;
    case Token::Kind::kUuid:
      kind = Term::Kind::kUuid;
      break;
    case Token::Kind::kHex:
      kind = Term::Kind::kHex;
      break;
    case Token::Kind::kDuration:
      kind = Term::Kind::kDuration;
      if (!ParseDuration(Peek().text)) FailExpecting("a term");
      break;
    default:
      if (Is("true") || Is("false")) {
        kind = Term::Kind::kBoolean;
      } else if (Is("nan") || Is("infinity")) {
        kind = Term::Kind::kFloat;
      } else if (Is("null")) {
        kind = Term::Kind::kNull;
      } else {
        FailExpecting("a term");
      }
  }
  return {.kind = kind, .text = TakeText()};
}

Term Parser::ParseMarker() {
  Term term{.kind = Term::Kind::kMarker, .marker = markers_++};
  if (markers_ > kMarkersMax) {
    Fail(Code::kInvalid, fmt::format("Too many markers(?). At most {} are allowed", kMarkersMax));
  }
  if (Accept("?")) return term;
  Expect(":");
  term.text = Identifier();
  return term;
}

std::vector<Term> Parser::ParseTerms(std::string_view close) {
  std::vector<Term> terms;
  if (Accept(close)) return terms;
  do terms.push_back(ParseTerm());
  while (Accept(","));
  Expect(close);
  return terms;
}

Term Parser::ParseBraces() {
  Term term{.kind = Term::Kind::kSet};
  if (Accept("}")) return term;
  if (IsIdentifier() && Is(":", 1)) term.kind = Term::Kind::kUserType;
  do {
    if (term.kind == Term::Kind::kUserType) {
      term.fields.push_back(Identifier());
    } else {
      term.terms.push_back(ParseTerm());
      if (term.terms.size() == 1 && Is(":")) term.kind = Term::Kind::kMap;
    }
    if (term.kind == Term::Kind::kSet) continue;
    Expect(":");
    term.terms.push_back(ParseTerm());
  } while (Accept(","));
  Expect("}");
  return term;
}

Term Parser::ParseParentheses() {
  const bool names_type = (IsIdentifier() || Is("set")) && Is("<", 1);
  const bool term_follows =
      IsIdentifier() && Is(")", 1) && !Is("from", 2) && !Is("as", 2) &&
      Peek(2).kind != Token::Kind::kEnd &&
      (Peek(2).kind != Token::Kind::kSymbol || Is("?", 2) || Is(":", 2) || Is("{", 2) ||
       Is("(", 2) || (Is("-", 2) && FindScalar(user_text::Lowercase(Peek().text))));
  if (names_type || term_follows) {
    ast::TypeName type = ParseType();
    Expect(")");
    const Nesting nesting(*this);
    Term term = Compose(Term::Kind::kHint, "", ParseUnary());
    term.type.push_back(std::move(type));
    return term;
  }
  if (Is(")")) FailExpecting("a term");
  return {.kind = Term::Kind::kTuple, .terms = ParseTerms(")")};
}

Term Parser::ParseCall() {
  Term term{.kind = Term::Kind::kCall, .text = TakeText()};
  if (Accept(".")) {
    if (term.text != "system") FailUnsupported("user-defined functions");
    term.text = TakeText();
  }
  Expect("(");
  if (term.text == "cast") {
    term = Compose(Term::Kind::kCast, "", ParseTerm());
    Expect("as");
    term.type.push_back(ParseType());
    Expect(")");
  } else if (term.text == "count" && (Is("*") || Peek().text == "1") && Is(")", 1)) {
    Take();
    Take();
    term.terms.push_back({.kind = Term::Kind::kStar});
  } else {
    term.terms = ParseTerms(")");
  }
  return term;
}

Term Parser::ParsePrimary() {
  if (Is("?") || Is(":")) return ParseMarker();
  if (Accept("[")) return {.kind = Term::Kind::kList, .terms = ParseTerms("]")};
  if (Accept("{")) return ParseBraces();
  if (Accept("(")) return ParseParentheses();
  if (!IsIdentifier() && !Is("token")) return ParseConstant();
  if (Is("(", 1) || Is("token") || (Is(".", 1) && Is("(", 3))) return ParseCall();
  const Token& word = Peek();
  const bool is_duration = word.text.starts_with('P') && ParseDuration(word.text);
  return {.kind = is_duration ? Term::Kind::kDuration : Term::Kind::kColumn, .text = TakeText()};
}

}  // namespace coterie::cql
