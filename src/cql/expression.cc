#include "cql/expression.h"

#include <cmath>
#include <utility>

#include "cql/types/key.h"
#include "cql/types/number.h"

namespace coterie::cql {
namespace {

/// Of a function's result that is the argument of another, as of a bound value.
constexpr std::size_t kIntermediateBytesMax = 16U << 20;
constexpr std::size_t kArgumentsBytesMax = 64U << 20;
/// An argument, its parts, and its share of the result.
constexpr std::size_t kArgumentCopies = 3;

}  // namespace

CqlResult<Value> Expression::Evaluate(const Context& context) const {
  switch (kind) {
    case Kind::kConstant:
      return constant;
    case Kind::kMarker:
      if (IsUnset(context)) return Invalid("Invalid unset value for bind marker {}", index + 1);
      return context.bindings->values[index];
    case Kind::kColumn:
      return context.row == nullptr ? Value() : context.row->Get(*column);
    case Kind::kAggregate:
      return (*context.aggregates)[index];
    case Kind::kCall:
      break;
  }
  const TemporaryMemory temporary(context.memory);
  std::size_t bytes = 0;
  Values values;
  values.reserve(arguments.size());
  for (const Expression& argument : arguments) {
    COT_ASSIGN(Value value, argument.Evaluate(context));
    if (argument.kind == Kind::kCall && value && value->size() > kIntermediateBytesMax) {
      return Invalid("An intermediate value of an expression exceeds 16 MiB");
    }
    bytes += MemoryOf(value);
    if (bytes > kArgumentsBytesMax) return Invalid("The operands of an expression exceed 64 MiB");
    COT_TRY(context.Reserve(kArgumentCopies * MemoryOf(value)));
    values.push_back(std::move(value));
  }
  return function(values, context);
}

Type Accumulator::SumType() const {
  const TypeId id = aggregate_->argument.type.id;
  return {id == TypeId::kFloat || id == TypeId::kDouble ? TypeId::kDouble
          : id == TypeId::kDecimal                      ? TypeId::kDecimal
                                                        : TypeId::kVarint};
}

CqlStatus Accumulator::Add(const Context& context) {
  COT_ASSIGN(Value value, aggregate_->argument.Evaluate(context));
  if (!value) return {};
  const Type& type = aggregate_->argument.type;
  const Aggregate::Kind kind = aggregate_->kind;
  if (kind == Aggregate::Kind::kMin || kind == Aggregate::Kind::kMax) {
    const int order = value_ ? Compare(type, *value, *value_) : 0;
    if (!value_ || (kind == Aggregate::Kind::kMin ? order < 0 : order > 0))
      value_ = std::move(value);
  } else if (kind != Aggregate::Kind::kCount) {
    if (value->empty()) return {};
    const Type sum_type = SumType();
    COT_ASSIGN(std::string term, ConvertNumber(type, *value, sum_type));
    if (!value_) {
      COT_ASSIGN(value_, ConvertNumber({TypeId::kBigint}, EncodeInteger(0, 8), sum_type));
    }
    if (kind == Aggregate::Kind::kAverage && type.id == TypeId::kDecimal) {
      // Cassandra keeps a running mean, and rounds it at every step.
      COT_ASSIGN(term, Calculate('-', type, term, *value_));
      term = EncodeDecimal(DivideAtScale(DecodeDecimal(term), count_ + 1));
    }
    if (sum_type.id == TypeId::kDouble) {
      // Kahan summation, as in Cassandra.
      const double before = DecodeReal(*value_);
      const double corrected = DecodeReal(term) - compensation_;
      const double sum = before + corrected;
      compensation_ = std::isfinite(sum) ? (sum - before) - corrected : 0;
      value_ = EncodeDouble(sum);
    } else {
      COT_ASSIGN(value_, Calculate('+', sum_type, *value_, term));
    }
  }
  if (value_ && value_->size() > reserved_bytes_) {
    COT_TRY(context.Reserve(value_->size() - reserved_bytes_));
    reserved_bytes_ = value_->size();
  }
  ++count_;
  return {};
}

CqlResult<Value> Accumulator::Finish() const {
  const Type& type = aggregate_->argument.type;
  const Aggregate::Kind kind = aggregate_->kind;
  if (kind == Aggregate::Kind::kCount) return EncodeInteger(count_, 8);
  if (kind == Aggregate::Kind::kMin || kind == Aggregate::Kind::kMax) return value_;
  const Type bigint{TypeId::kBigint};
  if (!value_) return ConvertNumber(bigint, EncodeInteger(0, 8), type);
  const Type sum_type = SumType();
  if (type.id == TypeId::kDecimal) return value_;
  const std::string sum =
      sum_type.id == TypeId::kDouble ? EncodeDouble(DecodeReal(*value_) + compensation_) : *value_;
  if (kind == Aggregate::Kind::kSum) return ConvertNumber(sum_type, sum, type);
  COT_ASSIGN(const std::string count, ConvertNumber(bigint, EncodeInteger(count_, 8), sum_type));
  COT_ASSIGN(const std::string average, Calculate('/', sum_type, sum, count));
  return ConvertNumber(sum_type, average, type);
}

bool Satisfies(const Type& type, const Value& actual, ast::Operator op, const Value& wanted) {
  using enum ast::Operator;
  if (!actual || !wanted) {
    return op == (actual.has_value() == wanted.has_value() ? kEqual : kNotEqual);
  }
  if (op == kContains || op == kContainsKey) {
    const Values parts = Split(type, *actual).value_or(Values());
    const std::size_t width = type.parts.size();
    for (std::size_t i = op == kContains ? width - 1 : 0; i < parts.size(); i += width) {
      if (parts[i] && Compare(PartType(type, i), *parts[i], *wanted) == 0) return true;
    }
    return false;
  }
  const int order = Compare(type, *actual, *wanted);
  if (order == 0) return op == kEqual || op == kLessOrEqual || op == kGreaterOrEqual;
  return op == kNotEqual ||
         (order < 0 ? op == kLess || op == kLessOrEqual : op == kGreater || op == kGreaterOrEqual);
}

Value ElementAt(const Type& collection, const Value& value, std::string_view key) {
  Values parts = value ? Split(collection, *value).value_or(Values()) : Values();
  if (collection.id == TypeId::kList) {
    const auto index = static_cast<std::size_t>(DecodeInteger(key));
    return index < parts.size() ? std::move(parts[index]) : std::nullopt;
  }
  const std::size_t width = collection.parts.size();
  for (std::size_t i = 0; i < parts.size(); i += width) {
    if (parts[i] && Compare(collection.parts.front(), *parts[i], key) == 0)
      return std::move(parts[i + width - 1]);
  }
  return std::nullopt;
}

}  // namespace coterie::cql
