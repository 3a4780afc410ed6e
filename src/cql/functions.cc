// The built-in functions and operators.
#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "cql/binder.h"
#include "cql/types/json.h"
#include "cql/types/key.h"
#include "cql/types/number.h"
#include "cql/types/text.h"

namespace coterie::cql {
namespace {

using ast::Term;
using enum TypeId;

constexpr std::pair<std::string_view, Aggregate::Kind> kAggregates[] = {
    {"count", Aggregate::Kind::kCount},
    {"min", Aggregate::Kind::kMin},
    {"max", Aggregate::Kind::kMax},
    {"sum", Aggregate::Kind::kSum},
    {"avg", Aggregate::Kind::kAverage}};
constexpr std::string_view kTimeConversions[] = {"totimestamp", "todate", "tounixtimestamp",
                                                 "mintimeuuid", "maxtimeuuid"};

constexpr std::string_view kMathFunctions[] = {"abs", "exp", "log", "log10", "round"};
constexpr std::string_view kSimilarities[] = {"similaritycosine", "similaritydotproduct",
                                              "similarityeuclidean"};

/// Whether its type follows from where it stands.
bool IsUntyped(const Term& term) { return term.kind <= Term::Kind::kMarker; }
bool IsTemporal(const Type& type) {
  return type.id == kTimestamp || type.id == kDate || type.id == kTimeuuid;
}

std::int64_t MillisecondsOf(TypeId type, std::string_view bytes) {
  if (type == kTimeuuid) return TimeuuidMs(bytes);
  return type == kDate ? ((DecodeInteger(bytes) & UINT32_MAX) - kEpochDay) * kDayMs
                       : DecodeInteger(bytes);
}

std::string FromMilliseconds(TypeId type, std::int64_t ms) {
  return type == kDate ? EncodeInteger(FloorDivide(ms, kDayMs) + kEpochDay, 4)
                       : EncodeInteger(ms, 8);
}

/// now(), uuid(), and the current date and time; nullopt: `name` is none of them.
std::optional<Expression> Current(std::string_view name) {
  const bool by_time = name == "now" || name == "currenttimeuuid";
  Expression call{.kind = Expression::Kind::kCall};
  if (by_time || name == "uuid") {
    call.type = {by_time ? kTimeuuid : kUuid};
    call.function = [by_time](Values&, const Context& context) {
      return Value((*context.new_uuid)(by_time));
    };
    return call;
  }
  if (name != "currenttimestamp" && name != "currentdate" && name != "currenttime")
    return std::nullopt;
  call.type = {name == "currentdate" ? kDate : name == "currenttime" ? kTime : kTimestamp};
  call.function = [type = call.type.id](Values&, const Context& context) {
    const std::int64_t ms = context.now_us / 1000;
    return Value(type == kTime ? EncodeInteger(ms % kDayMs * 1'000'000, 8)
                               : FromMilliseconds(type, ms));
  };
  return call;
}

/// Cassandra makes a decimal of an integer through a double, which adds the digit `.0`. Here only
/// small integers go that way, so no digit is lost.
CqlResult<std::string> ToOperand(const Type& from, std::string_view value, const Type& to) {
  constexpr std::int64_t kPlainBelow = 10'000'000;
  if (to.id == kDecimal && from.integer_bytes() > 0) {
    const std::int64_t number = DecodeInteger(value);
    if (number > -kPlainBelow && number < kPlainBelow) {
      return ConvertNumber({kDouble}, EncodeDouble(static_cast<double>(number)), to);
    }
  }
  return ConvertNumber(from, value, to);
}

Expression::Function Arithmetic(char operation, const Type& left, const Type& right,
                                const Type& result) {
  return Strict([=](Values& arguments) -> CqlResult<Value> {
    COT_ASSIGN(const std::string a, ToOperand(left, *arguments[0], result));
    COT_ASSIGN(const std::string b, ToOperand(right, *arguments[1], result));
    return Calculate(operation, result, a, b);
  });
}

Expression::Function ShiftTime(bool subtracts, TypeId type) {
  return Strict([=](Values& arguments) -> CqlResult<Value> {
    CqlDuration by = *DecodeDuration(*arguments[1]);
    if (by.nanoseconds % 1'000'000 != 0 || (type == kDate && by.nanoseconds != 0)) {
      auto error = Refuse(Code::kFunctionFailure, "The duration is more precise than a {}",
                          ToText(Type{type}));
      error.error().subject = subtracts ? "-" : "+";
      return error;
    }
    if (subtracts) by = {-by.months, -by.days, -by.nanoseconds};
    return FromMilliseconds(type, AddDuration(MillisecondsOf(type, *arguments[0]), by));
  });
}

Expression::Function Concatenate() {
  return [](Values& arguments, const Context&) -> CqlResult<Value> {
    return arguments[0] && arguments[1] ? Value(*arguments[0] + *arguments[1]) : std::nullopt;
  };
}

CqlResult<Value> Token(Values& arguments, const Context&) {
  std::vector<std::string> key;
  for (Value& argument : arguments) {
    if (!argument) return Value();
    key.push_back(std::move(*argument));
  }
  return EncodeInteger(TokenOf(JoinPartitionKey(key)), 8);
}

/// The latest time up to `ms` that is a whole number of steps after `start_ms`.
CqlResult<std::int64_t> FloorTime(std::int64_t ms, const CqlDuration& step, std::int64_t start_ms) {
  constexpr std::int64_t kMsMax = 10'000LL * 366 * kDayMs;
  if (ms < start_ms)
    return Invalid("The floor function starting time is greater than the provided time");
  if (ms > kMsMax || start_ms < -kMsMax)
    return Invalid("The time is out of range for the floor function");
  if (step.months < 0 || step.days < 0 || step.nanoseconds < 0 || step.nanoseconds % 1'000'000 != 0)
    return Invalid(
        "The floor function needs a duration of whole milliseconds that is not negative");
  const std::int64_t fixed_ms = step.days * kDayMs + step.nanoseconds / 1'000'000;
  if (step.months == 0) return fixed_ms == 0 ? ms : ms - (ms - start_ms) % fixed_ms;
  const auto after = [&](std::int64_t steps) {
    return AddDuration(start_ms, {.months = steps * step.months}) + steps * fixed_ms;
  };
  // Months differ in length, so the number of steps is found by bisection.
  std::int64_t low = 0;
  for (std::int64_t high = (ms - start_ms) / (step.months * 28 * kDayMs + fixed_ms) + 1;
       high - low > 1;) {
    const std::int64_t middle = (low + high) / 2;
    (after(middle) <= ms ? low : high) = middle;
  }
  return after(low);
}

}  // namespace

CqlResult<Expression> Binder::BindArguments(const Term& call, const std::vector<Type>& types,
                                            Type result, Expression::Function function) {
  if (call.terms.size() != types.size()) {
    return Invalid(
        "Invalid number of arguments in call to function system.{}: {} required but {} provided",
        call.text, types.size(), call.terms.size());
  }
  Expression bound{
      .kind = Expression::Kind::kCall, .type = std::move(result), .function = std::move(function)};
  for (std::size_t i = 0; i < types.size(); ++i) {
    COT_ASSIGN(Expression argument,
               Bind(call.terms[i], types[i], fmt::format("arg{}(system.{})", i, call.text)));
    bound.arguments.push_back(std::move(argument));
  }
  return bound;
}

CqlResult<Expression> Binder::BindOperator(const Term& call, const Type* expected) {
  const char operation = call.text.front();
  const Type* const numeric = expected != nullptr && expected->is_number() ? expected : nullptr;
  if (call.terms.size() == 1) {
    COT_ASSIGN(Expression operand, BindAny(call.terms.front(), numeric, "arg0(system._negate)"));
    const Type type = operand.type.id == kCounter ? Type{kBigint} : operand.type;
    if (!type.is_number()) return Invalid("Cannot negate a value of type {}", ToText(type));
    Expression negated = CallOf(type, Arithmetic('*', type, {kVarint}, type), std::move(operand));
    negated.arguments.push_back(Constant({kVarint}, EncodeInteger(-1, 1)));
    return negated;
  }
  // An operand with a type of its own goes first, since a marker beside it gets that type.
  const std::size_t first =
      call.terms[0].kind >= Term::Kind::kNull && IsUntyped(call.terms[0]) ? 1 : 0;
  const bool both_untyped = IsUntyped(call.terms[0]) && IsUntyped(call.terms[1]);
  const bool shifts = expected != nullptr && IsTemporal(*expected);
  const Type duration{kDuration};
  Expression bound{.kind = Expression::Kind::kCall, .arguments = std::vector<Expression>(2)};
  for (const std::size_t i : {shifts ? 0 : first, shifts ? 1 : 1 - first}) {
    const Term& term = call.terms[i];
    const Type* hint = both_untyped ? numeric : nullptr;
    if (shifts && i == 0 && IsUntyped(term)) hint = expected;
    if (i == 1 && (first == 0 || shifts) && IsTemporal(bound.arguments[0].type)) hint = &duration;
    if (hint == nullptr && i != first && term.kind >= Term::Kind::kNull && IsUntyped(term))
      hint = &bound.arguments[first].type;
    COT_ASSIGN(bound.arguments[i],
               BindAny(term, hint, fmt::format("arg{}(system.{})", i, call.text)));
  }
  const Type& left = bound.arguments[0].type;
  const Type& right = bound.arguments[1].type;
  if (left.is_number() && right.is_number()) {
    bound.type = ArithmeticType(left, right);
    bound.function = Arithmetic(operation, left, right, bound.type);
  } else if ((left.id == kTimestamp || left.id == kDate) && right.id == kDuration &&
             (operation == '+' || operation == '-')) {
    bound.type = left;
    bound.function = ShiftTime(operation == '-', left.id);
  } else if (left.is_text() && right.is_text() && operation == '+') {
    bound.type = left.id == kAscii ? right : left;
    bound.function = Concatenate();
  } else {
    return Invalid("the '{}' operation is not supported between {} and {}", operation, ToText(left),
                   ToText(right));
  }
  return bound;
}

CqlResult<Expression> Binder::BindCast(const Term& cast) {
  COT_ASSIGN(const Type to, ResolveType(keyspace_, cast.type.front()));
  COT_ASSIGN(Expression operand, BindAny(cast.terms.front(), nullptr, "the argument of cast"));
  const Type from = operand.type;
  if (from.id == to.id && from.is_scalar()) return operand;
  Expression::Function function;
  if (from.is_number() && to.is_number() && to.id != kCounter) {
    function = Strict([=](Values& arguments) -> CqlResult<Value> {
      return ConvertNumber(from, *arguments[0], to);
    });
  } else if (from.id == kAscii && to.id == kText) {
    function = [](Values& arguments, const Context&) { return std::move(arguments[0]); };
  } else if (to.is_text() && from.is_scalar() && from.id != kBlob && from.id != kDuration &&
             from.id != kText) {
    function = Strict([=](Values& arguments) { return Value(ScalarToText(from, *arguments[0])); });
  } else if (IsTemporal(from) && (to.id == kDate || to.id == kTimestamp)) {
    function = Strict([from = from.id, to = to.id](Values& arguments) {
      return Value(FromMilliseconds(to, MillisecondsOf(from, *arguments[0])));
    });
  } else {
    return Invalid("{} cannot be cast to {}", ToText(from), ToText(to));
  }
  return CallOf(to, std::move(function), std::move(operand));
}

CqlResult<Expression> Binder::BindAggregate(const Term& call, Aggregate::Kind kind) {
  if (aggregates_ == nullptr)
    return Invalid("Aggregate functions are only allowed in the selection, and cannot be nested");
  std::vector<Aggregate>* const aggregates = std::exchange(aggregates_, nullptr);
  COT_ASSIGN(Expression argument, BindAny(call.terms.front(), nullptr, call.text));
  aggregates_ = aggregates;
  if (kind >= Aggregate::Kind::kSum && !argument.type.is_number()) {
    return Invalid("Function system.{} does not take a {}", call.text, ToText(argument.type));
  }
  Expression bound{.kind = Expression::Kind::kAggregate,
                   .type = kind == Aggregate::Kind::kCount ? Type{kBigint} : argument.type,
                   .index = aggregates->size()};
  aggregates->push_back({kind, std::move(argument)});
  return bound;
}

CqlResult<Expression> Binder::BindFloor(const Term& call) {
  COT_ASSIGN(Expression time, BindAny(call.terms[0], nullptr, "arg0(system.floor)"));
  const TypeId from = time.type.id;
  if (!IsTemporal(time.type) && (from != kTime || call.terms.size() == 3))
    return Invalid("Function system.floor does not take a {}", ToText(time.type));
  const TypeId to = from == kTimeuuid ? kTimestamp : from;
  const auto floor = [from, to](Values& arguments) -> CqlResult<Value> {
    const CqlDuration step = *DecodeDuration(*arguments[1]);
    if (to == kTime) {
      if (step.months != 0 || step.days != 0 || step.nanoseconds < 0 ||
          step.nanoseconds > kDayMs * 1'000'000)
        return Invalid("The floor of a time needs a duration of at most 24 hours");
      const std::int64_t ns = DecodeInteger(*arguments[0]);
      return EncodeInteger(step.nanoseconds == 0 ? ns : ns - ns % step.nanoseconds, 8);
    }
    if (to == kDate && step.nanoseconds != 0)
      return Invalid("The floor of a date needs a duration of whole days");
    const std::int64_t start_ms = arguments.size() == 3 ? MillisecondsOf(to, *arguments[2]) : 0;
    COT_ASSIGN(const std::int64_t ms,
               FloorTime(MillisecondsOf(from, *arguments[0]), step, start_ms));
    return FromMilliseconds(to, ms);
  };
  Expression bound = CallOf({to}, Strict(floor), std::move(time));
  for (std::size_t i = 1; i < call.terms.size(); ++i) {
    COT_ASSIGN(bound.arguments.emplace_back(), Bind(call.terms[i], {i == 1 ? kDuration : to},
                                                    fmt::format("arg{}(system.floor)", i)));
  }
  return bound;
}

CqlResult<Expression> Binder::BindTimeFunction(const Term& call, const std::string& name) {
  const Term& term = call.terms.front();
  const Type hint{term.kind == Term::Kind::kUuid ? kTimeuuid : kTimestamp};
  COT_ASSIGN(Expression argument, BindAny(term, IsUntyped(term) ? &hint : nullptr,
                                          fmt::format("arg0(system.{})", call.text)));
  const TypeId from = argument.type.id;
  if (!IsTemporal(argument.type) && from != kBigint) {
    return Invalid("Function system.{} does not take a {}", call.text, ToText(argument.type));
  }
  const TypeId to = name.ends_with("timeuuid") ? kTimeuuid
                    : name == "todate"         ? kDate
                    : name == "totimestamp"    ? kTimestamp
                                               : kBigint;
  const bool greatest = name == "maxtimeuuid";
  auto convert = [from, to, greatest](Values& arguments) {
    const std::int64_t ms = MillisecondsOf(from, *arguments[0]);
    if (to != kTimeuuid) return Value(FromMilliseconds(to, ms));
    const std::uint64_t ticks = static_cast<std::uint64_t>(ms) * 10'000 + (greatest ? 9'999 : 0);
    // The rest of a timeuuid compares as signed bytes.
    return Value(MakeTimeuuid(static_cast<std::int64_t>(ticks),
                              greatest ? 0x7f7f7f7f7f7f7f7f : 0x8080808080808080));
  };
  return CallOf({to}, Strict(convert), std::move(argument));
}

CqlResult<Expression> Binder::BindCall(const Term& call, const Type* expected) {
  // Cassandra 5 has each function also in snake case.
  std::string name = call.text;
  std::erase(name, '_');
  const std::size_t count = call.terms.size();
  if (name.size() == 1 && std::string_view("+-*/%").contains(name) && count > 0 && count <= 2)
    return BindOperator(call, expected);
  if (auto current = Current(name); current && count == 0) return std::move(*current);
  if (name == "token") {
    std::vector<Type> types;
    for (const Column& column : table_.partition_key()) types.push_back(column.type);
    return BindArguments(call, types, {kBigint}, Token);
  }
  if (name == "floor" && (count == 2 || count == 3)) return BindFloor(call);
  if (RangeContains(kSimilarities, name) && count == 2) return BindSimilarity(call, name);
  if (count != 1) return Invalid("Unknown function {} with {} arguments", call.text, count);
  for (const auto& [word, kind] : kAggregates) {
    if (name == word) return BindAggregate(call, kind);
    if (name == fmt::format("collection{}", word)) return BindCollectionAggregate(call, kind);
  }
  if (name == "mapkeys" || name == "mapvalues") return BindMapParts(call, name == "mapkeys");
  if (RangeContains(kMathFunctions, name)) return BindMath(call, name, expected);
  if (name == "writetime" || name == "maxwritetime" || name == "ttl")
    return BindCellProperty(call, name);
  if (RangeContains(kTimeConversions, name)) return BindTimeFunction(call, name);
  if (name == "tojson") {
    COT_ASSIGN(Expression argument, BindAny(call.terms.front(), nullptr, "arg0(system.tojson)"));
    auto to_json = [type = argument.type](Values& arguments, const Context&) -> CqlResult<Value> {
      return ToJson(type, arguments[0]);
    };
    return CallOf({kText}, std::move(to_json), std::move(argument));
  }
  if (name == "fromjson" && expected != nullptr) {
    return BindArguments(call, {{kText}}, *expected, Strict([type = *expected](Values& arguments) {
                           return FromJson(type, *arguments[0]);
                         }));
  }
  for (const ScalarName& scalar : ScalarNames()) {
    const Type type{scalar.id};
    const bool to_blob = name == fmt::format("{}asblob", scalar.name);
    if (!to_blob && name != fmt::format("blobas{}", scalar.name)) continue;
    const Type result = to_blob ? Type{kBlob} : type;
    auto convert = [result](Values& arguments, const Context&) -> CqlResult<Value> {
      if (!arguments[0]) return Value();
      return Normalize(result, std::move(*arguments[0]));
    };
    return BindArguments(call, {to_blob ? type : Type{kBlob}}, result, std::move(convert));
  }
  return Invalid("Unknown function {}", call.text);
}

}  // namespace coterie::cql
