#include "door/consul/filter.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <re2/re2.h>
#include <simdjson.h>
#include <memory>
#include <span>
#include <utility>
#include <vector>
#include "base/user_text.h"

namespace coterie::door::consul {
namespace {

using Element = simdjson::dom::element;
using Test = std::function<bool(Element)>;
using Expression = std::function<Result<bool>(Element)>;
using Selector = std::vector<std::string>;

constexpr std::size_t kFilterBytesMax = 4096;
constexpr int kFilterDepthMax = 32;

std::string ScalarText(Element value) {
  return value.is_string() ? std::string(value.get_string().value_unsafe())
                           : simdjson::minify(value);
}

bool HasValue(Element value, const std::string& wanted) {
  if (value.is_object()) return value.at_key(wanted).error() == simdjson::SUCCESS;
  simdjson::dom::array items;
  if (value.get(items) != simdjson::SUCCESS)
    return value.is_string() && ScalarText(value).contains(wanted);
  bool found = false;
  for (const Element item : items) found = found || ScalarText(item) == wanted;
  return found;
}

bool IsEmptyValue(Element value) {
  const std::string text = simdjson::minify(value);
  return text == "null" || text == "[]" || text == "{}" || text == R"("")";
}

struct Comparison {
  Selector selector;
  Test test;
  bool negated = false;
  bool if_absent = false;

  /// A list on the way matches if any of its items does.
  Result<bool> operator()(Element value, std::size_t step = 0) const {
    if (step == selector.size()) return test(value) != negated;
    if (simdjson::dom::array items; value.get(items) == simdjson::SUCCESS) {
      for (const Element item : items) {
        COT_ASSIGN(const bool matches, (*this)(item, step));
        if (matches) return true;
      }
      return false;
    }
    const std::string& name = selector[step];
    if (Element member; value.at_key(name).get(member) == simdjson::SUCCESS)
      return (*this)(member, step + 1);
    const auto is_map = [](const std::string& field) {
      return field.ends_with("Meta") || field.ends_with("TaggedAddresses");
    };
    if (is_map(name) || name == "Kind" || (step > 0 && is_map(selector[step - 1])))
      return if_absent != negated;
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The filter selects the unknown field '{}'.", name));
  }
};

class FilterParser {
 public:
  explicit FilterParser(std::string_view text) : rest_(text) {}

  Result<Expression> All() {
    COT_ASSIGN(Expression expression, Junction(true, 0));
    if (!user_text::Trimmed(rest_).empty()) return Expected("'and' or 'or'");
    return expression;
  }

 private:
  static bool IsWord(char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '-';
  }

  std::unexpected<Error> Expected(std::string_view what) const {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The filter needs {} at '{}'.", what, rest_.substr(0, 32)));
  }

  bool Take(std::string_view token) {
    rest_ = user_text::Trimmed(rest_);
    if (!rest_.starts_with(token)) return false;
    if (IsWord(token.back()) && rest_.size() > token.size() && IsWord(rest_[token.size()]))
      return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  Result<std::string> Word() {
    std::string word;
    for (const std::string_view quote : {"\"", "`"}) {
      if (!Take(quote)) continue;
      for (; !rest_.empty() && !rest_.starts_with(quote); rest_.remove_prefix(1)) {
        if (quote != "`" && rest_.size() > 1 && rest_.front() == '\\') rest_.remove_prefix(1);
        word += rest_.front();
      }
      if (!Take(quote)) return Expected("a closing quote");
      return word;
    }
    for (; !rest_.empty() && IsWord(rest_.front()); rest_.remove_prefix(1)) word += rest_.front();
    if (word.empty()) return Expected("a field or a value");
    return word;
  }

  Result<Selector> Operand() {
    Selector parts;
    for (bool bracket = false; parts.empty() || bracket || Take("."); bracket = Take("[")) {
      COT_ASSIGN(parts.emplace_back(), Word());
      if (bracket && !Take("]")) return Expected("']'");
    }
    return parts;
  }

  Result<Expression> Compare() {
    COT_ASSIGN(Selector left, Operand());
    if (Take("is")) {
      const bool negated = Take("not");
      if (!Take("empty")) return Expected("'empty'");
      return Comparison{left, IsEmptyValue, negated, true};
    }
    const bool negated = Take("not");
    std::string_view op;
    for (const std::string_view one : {"==", "!=", "in", "contains", "matches"}) {
      if (op.empty() && Take(one)) op = one;
    }
    if (op.empty()) return Expected("an operator");
    COT_ASSIGN(Selector right, Operand());
    if (op == "in") std::swap(left, right);
    const std::string text = fmt::format("{}", fmt::join(right, "."));
    if (op.ends_with('='))
      return Comparison{left, [text](Element value) { return ScalarText(value) == text; },
                        negated != (op == "!=")};
    if (op != "matches")
      return Comparison{left, [text](Element value) { return HasValue(value, text); }, negated};
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(256 << 10);
    const auto pattern = std::make_shared<RE2>(text, options);
    if (!pattern->ok()) return Expected("a valid regular expression");
    return Comparison{
        left, [pattern](Element value) { return RE2::PartialMatch(ScalarText(value), *pattern); },
        negated};
  }

  Result<Expression> Unary(int depth) {
    if (depth > kFilterDepthMax) return Expected("less nesting");
    if (Take("not")) {
      COT_ASSIGN(Expression inner, Unary(depth + 1));
      return [inner = std::move(inner)](Element value) -> Result<bool> {
        COT_ASSIGN(const bool matches, inner(value));
        return !matches;
      };
    }
    if (!Take("(")) return Compare();
    COT_ASSIGN(Expression inner, Junction(true, depth + 1));
    if (!Take(")")) return Expected("')'");
    return inner;
  }

  /// Terms joined by "or" if `any`, else by "and".
  Result<Expression> Junction(bool any, int depth) {
    std::vector<Expression> terms;
    while (terms.empty() || Take(any ? "or" : "and")) {
      COT_ASSIGN(terms.emplace_back(), any ? Junction(false, depth) : Unary(depth));
    }
    return [any, terms = std::move(terms)](Element value) -> Result<bool> {
      for (const Expression& term : terms) {
        COT_ASSIGN(const bool matches, term(value));
        if (matches == any) return any;
      }
      return !any;
    };
  }

  std::string_view rest_;
};

}  // namespace

Result<Filter> ParseFilter(std::string_view text) {
  if (text.size() > kFilterBytesMax)
    return Fail(ErrorCode::kInvalidArgument, "A filter has at most 4,096 bytes.");
  COT_ASSIGN(Expression expression, FilterParser(text).All());
  return [expression = std::move(expression), parser = std::make_shared<simdjson::dom::parser>()](
             const std::string& json) -> Result<bool> {
    Element root;
    if (parser->parse(json).get(root) != simdjson::SUCCESS) return false;
    return expression(root);
  };
}

}  // namespace coterie::door::consul
