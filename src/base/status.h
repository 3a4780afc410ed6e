#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "base/expected.h"

namespace coterie {

/// What went wrong, from the one error table (error_table.inc). Printed as COT-nnnn.
enum class ErrorCode : std::uint16_t {
#define COT_ERROR(name, number, cause, hint) name = number,
#include "base/error_table.inc"
#undef COT_ERROR
};

/// Whether the failed request may have taken effect. Retries, doors and checkers rely on it.
enum class Outcome : std::uint8_t {
  kNotApplied,  ///< it did not happen and will not
  kUnknown,     ///< it may have happened, or may still happen
};

/// One failure: which, whether it happened, and the particulars ("segment 3: checksum mismatch").
struct [[nodiscard]] Error {
  ErrorCode code;
  Outcome outcome = Outcome::kNotApplied;
  std::string message;
};

}  // namespace coterie

COT_BOXED_ERROR(coterie::Error);

namespace coterie {

template <class T>
using Result = Expected<T, Error>;
using Status = Expected<void, Error>;

/// A row of the error table. Views are static.
struct ErrorInfo {
  ErrorCode code;
  std::string_view name;  ///< "kNoLeader"
  std::string_view cause;
  std::string_view hint;
};

/// The table's row for `code`; one that says so for what only newer versions know.
const ErrorInfo& InfoOf(ErrorCode code);
/// The row whose printed form is `text` ("COT-1002"), or nullptr.
const ErrorInfo* FindError(std::string_view text);
/// "COT-1002".
std::string CodeText(ErrorCode code);
/// One line for people: "COT-1002 no leader ... (not applied). Hint: ...".
std::string Describe(const Error& error);
/// The code and its fixed cause. For the log and for conditions, in place of an error whose message
/// may quote a key or a value.
std::string DescribeCode(ErrorCode code);

/// The failure that did not take effect.
[[gnu::cold]] std::unexpected<Error> Fail(ErrorCode code, std::string message) noexcept;
[[gnu::cold]] std::unexpected<Error> Fail(ErrorCode code, const char* message = "") noexcept;
/// The failure that may have taken effect.
[[gnu::cold]] std::unexpected<Error> FailUnknown(ErrorCode code, std::string message = {}) noexcept;
inline Status Ok() { return {}; }

}  // namespace coterie

#define COT_CONCAT_INNER(a, b) a##b
#define COT_CONCAT(a, b) COT_CONCAT_INNER(a, b)

/// Returns from the calling function with the error of `expression`, a Status or Result, if it has
/// one.
#define COT_TRY(expression)                           \
  do {                                                \
    auto&& cot_try_result = (expression);             \
    if (!cot_try_result) [[unlikely]]                 \
      return ::coterie::ForwardError(cot_try_result); \
  } while (0)

/// `COT_ASSIGN(auto x, F())`: x is F's value, or the calling function returns F's error.
#define COT_ASSIGN(declaration, expression)                            \
  auto COT_CONCAT(cot_result_, __LINE__) = (expression);               \
  if (!COT_CONCAT(cot_result_, __LINE__)) [[unlikely]]                 \
    return ::coterie::ForwardError(COT_CONCAT(cot_result_, __LINE__)); \
  declaration = std::move(*COT_CONCAT(cot_result_, __LINE__))

/// The same two inside a coroutine.
#define COT_CO_TRY(expression)                           \
  do {                                                   \
    auto cot_try_result = (expression);                  \
    if (!cot_try_result) [[unlikely]]                    \
      co_return ::coterie::ForwardError(cot_try_result); \
  } while (0)

#define COT_CO_ASSIGN(declaration, expression)                            \
  auto COT_CONCAT(cot_result_, __LINE__) = (expression);                  \
  if (!COT_CONCAT(cot_result_, __LINE__)) [[unlikely]]                    \
    co_return ::coterie::ForwardError(COT_CONCAT(cot_result_, __LINE__)); \
  declaration = std::move(*COT_CONCAT(cot_result_, __LINE__))
