// The predicates of jsonpath, which are true, false or unknown.
#include <algorithm>
#include <utility>

#include "sql/types/jsonpath/evaluator.h"

namespace coterie::sql {
namespace {

bool JsonpathOrderHolds(JsonpathKind kind, int order) {
  using enum JsonpathKind;
  if (order == 0) return kind == kEqual || kind == kLessOrEqual || kind == kGreaterOrEqual;
  if (kind == kUnequal) return true;
  return order < 0 ? kind == kLess || kind == kLessOrEqual
                   : kind == kGreater || kind == kGreaterOrEqual;
}

/// Compares numbers as jsonb writes them: without an exponent, leading zeros or a negative zero.
int CompareJsonNumbers(std::string_view a, std::string_view b) {
  const bool negative = a.starts_with('-');
  if (negative != b.starts_with('-')) return negative ? -1 : 1;
  const auto rank = [](std::string_view digits) {
    const std::size_t point = digits.find('.');
    if (point == std::string_view::npos) return std::pair(digits.size(), digits);
    const std::size_t last = digits.find_last_not_of('0');
    return std::pair(point, digits.substr(0, last == point ? point : last + 1));
  };
  const int order = static_cast<int>(rank(b) < rank(a)) - static_cast<int>(rank(a) < rank(b));
  return negative ? -order : order;
}

}  // namespace

JsonpathFault JsonpathEvaluator::Test(JsonpathNode predicate, Truth& out) {
  using enum JsonpathKind;
  const JsonpathKind kind = predicate.kind();
  if (kind == kAnd || kind == kOr) {
    const Truth decisive = kind == kAnd ? Truth::kFalse : Truth::kTrue;
    out = kind == kAnd ? Truth::kTrue : Truth::kFalse;
    for (JsonpathNode operand = predicate.first(); operand && out != decisive;
         operand = operand.next()) {
      Truth truth = Truth::kUnknown;
      if (Fault fault = Test(operand, truth)) return fault;
      out = kind == kAnd ? std::min(out, truth) : std::max(out, truth);
    }
    return nullptr;
  }
  if (kind == kNot || kind == kIsUnknown) {
    if (Fault fault = Test(predicate.first(), out)) return fault;
    const bool holds = out == (kind == kNot ? Truth::kFalse : Truth::kUnknown);
    if (kind == kIsUnknown || out != Truth::kUnknown) out = holds ? Truth::kTrue : Truth::kFalse;
    return nullptr;
  }
  Fault fault;
  const bool suppressed_before = std::exchange(suppresses_, true);
  if (kind == kExists) {
    bool exists = false;
    fault = Exists(predicate.first(), exists);
    out = exists ? Truth::kTrue : Truth::kFalse;
  } else {
    fault = TestPairs(predicate, out);
  }
  suppresses_ = suppressed_before;
  if (fault == nullptr || !fault->suppressible) return fault;
  out = Truth::kUnknown;
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Exists(JsonpathNode node, bool& out) {
  Items items;
  if (lax_ && (node.kind() == JsonpathKind::kPlus || node.kind() == JsonpathKind::kMinus)) {
    // PostgreSQL then passes over what is no number.
    Fault fault = EvaluateUnwrapped(node.first(), items);
    out = std::ranges::count(items, '-', &Item::kind) > 0;
    return fault;
  }
  Fault fault = Evaluate(node, items);
  out = !items.empty();
  return lax_ && out ? nullptr : std::move(fault);
}

/// True if it holds for any pair of items. In strict mode it must also be known for all.
JsonpathFault JsonpathEvaluator::TestPairs(JsonpathNode predicate, Truth& out) {
  Items lefts, rights;
  if (Fault fault = EvaluateUnwrapped(predicate.first(), lefts)) return fault;
  const JsonpathNode second = predicate.first().next();
  // The left items stay in memory while a nested path is evaluated.
  computed_bytes_ += sizeof(void*) * lefts.size();
  Fault failed;
  if (!second) {
    rights.push_back({"null"});
  } else {
    failed = predicate.kind() == JsonpathKind::kStartsWith ? Evaluate(second, rights)
                                                           : EvaluateUnwrapped(second, rights);
  }
  computed_bytes_ -= sizeof(void*) * lefts.size();
  if (failed != nullptr) return failed;
  out = Truth::kFalse;
  for (const Item left : lefts) {
    for (const Item right : rights) {
      Truth truth = Truth::kUnknown;
      if (Fault fault = TestPair(predicate, left, right, truth)) return fault;
      const bool decides = truth == (lax_ ? Truth::kTrue : Truth::kUnknown);
      out = decides ? truth : std::max(out, truth);
      if (decides) return nullptr;
    }
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::TestPair(JsonpathNode predicate, Item left, Item right,
                                          Truth& out) {
  constexpr std::size_t kStepsPerPair = 32;
  const auto known = [&](bool holds) -> Fault {
    out = holds ? Truth::kTrue : Truth::kFalse;
    return nullptr;
  };
  steps_ += kStepsPerPair;
  if (Fault fault = CheckLimits({})) return fault;
  const JsonpathKind kind = predicate.kind();
  if (kind != JsonpathKind::kStartsWith && kind != JsonpathKind::kLikeRegex) {
    if ((left.kind() == 'n') != (right.kind() == 'n')) return known(kind == JsonpathKind::kUnequal);
    std::optional<int> order;
    if (Fault fault = Order(left, right, order)) return fault;
    return order ? known(JsonpathOrderHolds(kind, *order)) : nullptr;
  }
  if (left.kind() != '"') return nullptr;
  std::string scratch, other;
  const std::string_view text = CharactersOfJson(left.json, scratch);
  steps_ += left.json.size() + right.json.size();
  if (kind == JsonpathKind::kStartsWith)
    return right.kind() == '"' ? known(text.starts_with(CharactersOfJson(right.json, other)))
                               : nullptr;
  if (context_.patterns == nullptr && !patterns_) patterns_.emplace();
  auto regex = Compile(predicate.text().substr(1), JsonpathRegexOptions(predicate.text()[0]), text,
                       patterns_ ? &*patterns_ : context_.patterns);
  if (!regex) return Fatal(std::move(regex.error()));
  steps_ += (text.size() + kStepsPerPair) * (*regex)->size();
  SqlResult<bool> matches = (*regex)->Matches();
  if (!matches) return Fatal(std::move(matches.error()));
  steps_ += (*regex)->extra_steps();
  return known(*matches);
}

/// `out` stays nullopt if they cannot be compared.
JsonpathFault JsonpathEvaluator::Order(Item left, Item right, std::optional<int>& out) {
  const auto kind_of = [](Item item) { return item.kind() == 'f' ? 't' : item.kind(); };
  const char kind = kind_of(left);
  if (kind != kind_of(right) || kind == '[' || kind == '{') return nullptr;
  steps_ += left.json.size() + right.json.size();
  if (kind == 'd') {
    auto order = CompareJsonpathDateTimes(*left.date_time, *right.date_time,
                                          uses_time_zone_ ? &context_.style : nullptr);
    if (!order) return Fatal(std::move(order.error()));
    out = *order;
  } else if (kind == '"') {
    std::string scratch, other;
    out = CharactersOfJson(left.json, scratch).compare(CharactersOfJson(right.json, other));
  } else {
    out = kind == '-' ? CompareJsonNumbers(left.json, right.json) : left.json.compare(right.json);
  }
  return nullptr;
}

}  // namespace coterie::sql
