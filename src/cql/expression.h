#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cql/request_memory.h"
#include "cql/row.h"

namespace coterie::cql {

/// The values of a statement's markers.
struct Bindings {
  Values values;
  std::vector<bool> unset;  ///< by marker; such a value is null in `values`
};

/// What expressions are evaluated against. All of it outlives the evaluation.
struct Context {
  const Bindings* bindings = nullptr;
  std::int64_t now_us = 0;
  std::uint64_t now_s = 0;  ///< for TTLs; a client may set it
  /// Returns a new UUID, of version 1 or else 4.
  const std::function<std::string(bool by_time)>* new_uuid = nullptr;
  const RowView* row = nullptr;
  const Values* aggregates = nullptr;
  RequestMemory* memory = nullptr;  ///< null: nothing is counted

  /// Counts memory until the request ends or rewinds. Errors: of RequestMemory::Take.
  CqlStatus Reserve(std::size_t bytes) const {
    return memory == nullptr ? CqlStatus() : memory->Take(bytes);
  }
};

/// Returns what is reserved during its life.
class TemporaryMemory {
 public:
  explicit TemporaryMemory(RequestMemory* memory)
      : memory_(memory), used_(memory == nullptr ? 0 : memory->used()) {}
  TemporaryMemory(const TemporaryMemory&) = delete;
  TemporaryMemory& operator=(const TemporaryMemory&) = delete;
  ~TemporaryMemory() {
    if (memory_ != nullptr) memory_->Rewind(used_);
  }

 private:
  RequestMemory* const memory_;
  const std::size_t used_;
};

inline std::size_t MemoryOf(const Value& value) {
  return sizeof value + (value ? value->size() : 0);
}

/// A term or selector whose types are checked.
struct Expression {
  enum class Kind : std::uint8_t { kConstant, kMarker, kColumn, kAggregate, kCall };
  /// It may move from `arguments`.
  using Function = std::function<CqlResult<Value>(Values& arguments, const Context& context)>;

  Kind kind = Kind::kConstant;
  Type type{};
  Value constant{};
  std::size_t index = 0;  ///< of the marker or the aggregate
  const Column* column = nullptr;
  Function function{};
  std::vector<Expression> arguments{};

  /// Errors: kInvalid for a marker that is unset or a value that is too large; those of
  /// Context::Reserve. The caller reserves the result if it keeps it.
  CqlResult<Value> Evaluate(const Context& context) const;
  bool IsUnset(const Context& context) const {
    return kind == Kind::kMarker && context.bindings->unset[index];
  }
};

inline Expression Constant(Type type, Value value) {
  return {.type = std::move(type), .constant = std::move(value)};
}

/// A function whose result is null if an argument is null or empty.
template <class Body>
Expression::Function Strict(Body body) {
  return [body = std::move(body)](Values& arguments, const Context&) -> CqlResult<Value> {
    const bool missing =
        std::ranges::any_of(arguments, [](const Value& value) { return !value || value->empty(); });
    if (missing) return Value();
    return body(arguments);
  };
}

inline Expression CallOf(Type type, Expression::Function function, Expression argument) {
  Expression call{
      .kind = Expression::Kind::kCall, .type = std::move(type), .function = std::move(function)};
  call.arguments.push_back(std::move(argument));
  return call;
}

struct Aggregate {
  enum class Kind : std::uint8_t { kCount, kMin, kMax, kSum, kAverage };
  Kind kind = Kind::kCount;
  Expression argument;
};

/// The state of one aggregate over the rows of a group.
class Accumulator {
 public:
  /// `aggregate` outlives it.
  explicit Accumulator(const Aggregate& aggregate) : aggregate_(&aggregate) {}
  CqlStatus Add(const Context& context);
  CqlResult<Value> Finish() const;

 private:
  /// Sums are exact, or of doubles, until the end.
  Type SumType() const;

  const Aggregate* aggregate_;
  std::int64_t count_ = 0;
  Value value_;
  std::size_t reserved_bytes_ = 0;  // for value_
  double compensation_ = 0;
};

/// Whether `actual op wanted` holds; `op` is no IN. For CONTAINS `wanted` is an element or key.
bool Satisfies(const Type& type, const Value& actual, ast::Operator op, const Value& wanted);
/// The value at an index of a list or a key of a map; of a set, `key` if it is there.
Value ElementAt(const Type& collection, const Value& value, std::string_view key);

}  // namespace coterie::cql
