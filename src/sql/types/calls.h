#pragma once

#include <fmt/format.h>

#include <concepts>
#include <cstdint>
#include <span>
#include <utility>

#include "sql/types/function.h"
#include "sql/types/states.h"

/// Defines a function of the tables. `of`: what PostgreSQL's catalog calls its implementation
/// (prosrc), or else numbers of pg_proc or signatures such as "lower(text)", with blanks between;
/// facts.py makes a row of functions.inc of each. In it `a` are the arguments, none NULL if the
/// function is strict, and `types` what they are.
#define COT_SQL(name, of)                                                           \
  SqlResult<Datum> name([[maybe_unused]] Arguments a, [[maybe_unused]] Types types, \
                        [[maybe_unused]] const CallContext& context)
/// The same for an aggregate; `of`: "sum(int4) sum(int2)".
#define COT_SQL_AGGREGATE(name, of)                               \
  std::unique_ptr<Accumulator> name([[maybe_unused]] Types types, \
                                    [[maybe_unused]] const CallContext& context)

namespace coterie::sql {

using Arguments = std::span<const Datum>;
using Types = std::span<const Oid>;

inline Datum Integer(std::int64_t value) { return Datum(value); }

template <std::integral T>
std::unexpected<SqlError> OutOfRange() {
  constexpr std::string_view kName = sizeof(T) == 2   ? "smallint"
                                     : sizeof(T) == 4 ? "integer"
                                                      : "bigint";
  return Refuse(state::kOutOfRange, fmt::format("{} out of range", kName));
}
template <std::integral T>
SqlResult<Datum> Narrow(std::int64_t value) {
  if (!std::in_range<T>(value)) return OutOfRange<T>();
  return Datum(value);
}

template <class T>
inline constexpr bool kIsResult = false;
template <class T>
inline constexpr bool kIsResult<SqlResult<T>> = true;

/// What `then` makes of a value, or the error that stands in its place.
template <class T, class F>
auto Then(SqlResult<T> value, F then) {
  using Out = std::invoke_result_t<F, T>;
  using Result = std::conditional_t<kIsResult<Out>, Out, SqlResult<Out>>;
  if (!value) return Result(ForwardError(value));
  return Result(then(std::move(*value)));
}

inline std::unexpected<SqlError> DivisionByZero() {
  return Refuse(state::kDivisionByZero, "division by zero");
}
/// "invalid input syntax for type integer: "x""
std::unexpected<SqlError> BadText(std::string_view type, std::string_view text);

/// Error: 54000, a result of so many bytes is not made.
inline SqlStatus CheckSize(std::size_t bytes, const CallContext& context) {
  if (bytes <= context.result_bytes_max) return {};
  return Refuse(state::kTooLarge, "requested length too large");
}

}  // namespace coterie::sql
