// The arithmetic and the item methods of jsonpath.
#include <algorithm>
#include <cmath>

#include "base/assert.h"
#include "sql/types/json_walk.h"
#include "sql/types/jsonpath/evaluator.h"
#include "sql/types/numeric_binary.h"
#include "sql/types/reals.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kNonNumericJsonItem = "22036";

std::string WrongMethodTarget(JsonpathKind method, std::string_view target) {
  return fmt::format("jsonpath item method .{}() can only be applied to {}", JsonpathNameOf(method),
                     target);
}

std::string JsonpathTypeOf(JsonpathItem item) {
  switch (item.kind()) {
    case 'd':
      return FormatType(item.date_time->type, -1);
    case '{':
      return "object";
    case '[':
      return "array";
    case '"':
      return "string";
    case '-':
      return "number";
    case 'n':
      return "null";
    default:
      return "boolean";
  }
}

SqlResult<Numeric> ApplyJsonpathOperator(JsonpathKind kind, const Numeric& a, const Numeric& b) {
  if (kind == JsonpathKind::kAdd) return Sum(a, b);
  if (kind == JsonpathKind::kSubtract) return Difference(a, b);
  if (kind == JsonpathKind::kMultiply) return Product(a, b);
  if (kind == JsonpathKind::kDivide) return Quotient(a, b);
  if (b.is_zero()) return DivisionByZero();
  const int scale = std::max(a.scale, b.scale);
  return Numeric((a.units * PowerOfTen(scale - a.scale)) % (b.units * PowerOfTen(scale - b.scale)),
                 scale);
}

Numeric ApplyNumericMethod(JsonpathKind kind, const Numeric& value) {
  if (kind == JsonpathKind::kAbs) return {abs(value.units), value.scale};
  Numeric whole = Truncated(value, 0);
  const int rest = CompareNumerics(value, whole);
  if (kind == JsonpathKind::kFloor && rest < 0) whole.units -= 1;
  if (kind == JsonpathKind::kCeiling && rest > 0) whole.units += 1;
  return whole;
}

/// keyvalue() identifies an object by its offset in PostgreSQL's binary jsonb. A container there
/// has a word, a word for each key and value, the keys, and then the values. Containers and
/// numbers are aligned to words.
class BinaryJsonbLayout {
 public:
  BinaryJsonbLayout(std::unordered_map<const char*, std::int64_t>& offsets, std::size_t& steps,
                    std::size_t steps_max)
      : offsets_(offsets), steps_(steps), steps_max_(steps_max) {}

  void Add(std::string_view value) {
    const char kind = KindOfJson(value);
    if (kind == '"') end_ += std::ssize(CharactersOfJson(value, scratch_));
    if (kind != '-' && kind != '[' && kind != '{') return;
    end_ = (end_ + kWord - 1) / kWord * kWord;
    if (kind == '-') return AddNumber(value);
    if (kind == '{') offsets_[value.data()] = end_;
    steps_ += 2 * value.size();
    if (steps_ > steps_max_) return;
    end_ += kWord;
    for (JsonWalk walk(value); walk.Next();)
      end_ +=
          kind == '[' ? kWord : (2 * kWord) + std::ssize(CharactersOfJson(walk.key(), scratch_));
    for (JsonWalk walk(value); walk.Next();) Add(walk.value());
  }

 private:
  static constexpr std::int64_t kWord = 4;

  /// A word, a header of two or four bytes, and the digits as on the wire.
  void AddNumber(std::string_view digits) {
    constexpr std::int64_t kWireHeader = 8;
    const Numeric number = NumericFromText(digits).value_or(Numeric());
    const int weight = LeadingDigitOf(number).weight;
    const bool is_short = number.scale < 64 && weight >= -64 && weight < 64;
    end_ += kWord + (is_short ? 2 : 4) + std::ssize(NumericToBinary(number)) - kWireHeader;
  }

  std::unordered_map<const char*, std::int64_t>& offsets_;
  std::size_t& steps_;
  const std::size_t steps_max_;
  std::int64_t end_ = 0;
  std::string scratch_;
};

}  // namespace

Numeric JsonpathEvaluator::NumberOf(Item item) {
  constexpr std::size_t kStepsPerDigit = 64;
  steps_ += kStepsPerDigit * (item.json.size() + 4);
  return NumericFromText(item.json).value_or(Numeric());
}

JsonpathFault JsonpathEvaluator::KeepNumber(SqlResult<Numeric> number, Items& out) {
  SqlResult<Datum> checked = Then(std::move(number), ToDatum);
  if (!checked) return Suppressible(std::move(checked.error()));
  out.push_back(Keep({NumericToText(Unpack(checked->text()))}));
  return CheckLimits(out);
}

JsonpathFault JsonpathEvaluator::Sign(JsonpathNode node, Items& out) {
  Items operands;
  if (Fault fault = EvaluateUnwrapped(node.first(), operands)) return fault;
  for (const Item item : operands) {
    if (item.kind() != '-') {
      return Suppressible(
          "2203B", fmt::format("operand of unary jsonpath operator {} is not a numeric value",
                               JsonpathNameOf(node.kind())));
    }
    if (node.kind() == JsonpathKind::kPlus) {
      out.push_back(item);
    } else if (Fault fault = KeepNumber(Difference(Numeric(), NumberOf(item)), out)) {
      return fault;
    }
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Arithmetic(JsonpathNode node, Items& out) {
  Items left, right;
  if (Fault fault = EvaluateUnwrapped(node.first(), left)) return fault;
  if (left.size() > 1) left = Items();  // it is an error, and need not stay in memory
  if (Fault fault = EvaluateUnwrapped(node.first().next(), right)) return fault;
  const auto is_number = [](const Items& items) {
    return items.size() == 1 && items[0].kind() == '-';
  };
  if (!is_number(left) || !is_number(right)) {
    return Suppressible(
        "22038", fmt::format("{} operand of jsonpath operator {} is not a single numeric value",
                             is_number(left) ? "right" : "left", JsonpathNameOf(node.kind())));
  }
  return Calculate(node.kind(), left[0], right[0], out);
}

JsonpathFault JsonpathEvaluator::Calculate(JsonpathKind kind, Item left, Item right, Items& out) {
  return KeepNumber(ApplyJsonpathOperator(kind, NumberOf(left), NumberOf(right)), out);
}

JsonpathFault JsonpathEvaluator::Method(JsonpathNode method, Item item, Items& out) {
  using enum JsonpathKind;
  switch (method.kind()) {
    case kType:
      out.push_back(Keep({fmt::format("\"{}\"", JsonpathTypeOf(item))}));
      return nullptr;
    case kSize:
      if (item.kind() == '[') {
        Members scratch;
        out.push_back(Keep({fmt::format_int(MembersOf(item.json, scratch).size()).str()}));
        return nullptr;
      }
      if (lax_) out.push_back({"1"});
      return Structural("22039", "jsonpath item method .size() can only be applied to an array");
    case kDouble:
      return Double(item, out);
    case kDateTime:
      return DateTime(method, item, out);
    case kKeyValue:
      return KeyValue(item, out);
    default:
      if (item.kind() == '-')
        return KeepNumber(ApplyNumericMethod(method.kind(), NumberOf(item)), out);
      return Suppressible(kNonNumericJsonItem, WrongMethodTarget(method.kind(), "a numeric value"));
  }
}

JsonpathFault JsonpathEvaluator::Double(Item item, Items& out) {
  if (item.kind() != '-' && item.kind() != '"')
    return Suppressible(kNonNumericJsonItem,
                        WrongMethodTarget(JsonpathKind::kDouble, "a string or numeric value"));
  steps_ += item.json.size();
  std::string scratch;
  const SqlResult<double> real =
      RealFromText(item.kind() == '-' ? item.json : CharactersOfJson(item.json, scratch), false);
  if (!real || !std::isfinite(*real)) {
    return Suppressible(
        kNonNumericJsonItem,
        item.kind() == '-'
            ? "numeric argument of jsonpath item method .double() is out of range for "
              "type double precision"
            : "string argument of jsonpath item method .double() is not a valid "
              "representation of a double precision number");
  }
  if (item.kind() == '"') return KeepNumber(NumericFromReal(*real, false), out);
  out.push_back(item);
  return nullptr;
}

JsonpathFault JsonpathEvaluator::DateTime(JsonpathNode method, Item item, Items& out) {
  constexpr std::size_t kStepsPerByte = 200;
  if (item.kind() != '"')
    return Suppressible("22031", WrongMethodTarget(JsonpathKind::kDateTime, "a string"));
  std::string scratch;
  SqlResult<std::vector<TimePattern>> patterns;
  if (method.first())
    patterns = ReadJsonpathTemplate(CharactersOfJson(method.first().text(), scratch));
  if (!patterns) return Fatal(std::move(patterns.error()));
  steps_ += kStepsPerByte * (item.json.size() + patterns->size());
  const std::string_view text = CharactersOfJson(item.json, scratch);
  auto value = method.first() ? ReadJsonpathDateTime(text, *patterns) : ReadJsonpathDateTime(text);
  if (!value) return Suppressible(std::move(value.error()));
  out.push_back(Keep({.json = value->ToJson(), .date_time = *value}));
  return nullptr;
}

JsonpathFault JsonpathEvaluator::KeyValue(Item item, Items& out) {
  if (item.kind() != '{')
    return Suppressible("2203C", WrongMethodTarget(JsonpathKind::kKeyValue, "an object"));
  const std::int64_t id = ObjectId(item.json);
  Members scratch;
  for (const Member& member : MembersOf(item.json, scratch)) {
    if (Fault fault = CheckLimits(out)) return fault;
    // The text of a number is printed as it is, and the key and the value are JSON already.
    const Json pair{
        .kind = Json::Kind::kObject,
        .keys = {"id", "key", "value"},
        .items = {Json::Number(fmt::format_int(id).str()), Json::Number(std::string(member.key)),
                  Json::Number(std::string(member.value))}};
    out.push_back(Keep({.json = PrintJsonb(pair), .number = ++objects_made_}));
  }
  return nullptr;
}

/// Its offset, and 10^10 times the number of the value that it is in: 0 for the document, 1 for
/// the variables, and the next ones for the objects that keyvalue() made.
std::int64_t JsonpathEvaluator::ObjectId(std::string_view object) {
  constexpr std::int64_t kOffsetsPerValue = 10'000'000'000;
  if (object.data() == document_.data()) return 0;
  const bool in_document = IsPartOfJson(object, document_);
  if (in_document || IsPartOfJson(object, variables_.value_or(""))) {
    if (!object_offsets_.contains(object.data()))
      BinaryJsonbLayout(object_offsets_, steps_, steps_max_)
          .Add(in_document ? document_ : *variables_);
    return object_offsets_[object.data()] + (in_document ? 0 : kOffsetsPerValue);
  }
  const auto holds_it = [&](const auto& one) { return IsPartOfJson(object, one->json); };
  const auto made = std::find_if(computed_.rbegin(), computed_.rend(), holds_it);
  COT_ASSERT(made != computed_.rend());
  steps_ += static_cast<std::size_t>(made - computed_.rbegin());
  std::unordered_map<const char*, std::int64_t> offsets;
  BinaryJsonbLayout(offsets, steps_, steps_max_).Add((*made)->json);
  return offsets[object.data()] + ((*made)->number * kOffsetsPerValue);
}

}  // namespace coterie::sql
