#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <expected>
#include <string>
#include <utility>

#include "base/status.h"

namespace coterie::cql {

/// The error codes of the native protocol. Drivers choose whether to retry by them.
enum class Code : std::int32_t {
  kServerError = 0x0000,
  kProtocol = 0x000A,
  kAuthentication = 0x0100,
  kUnavailable = 0x1000,
  kOverloaded = 0x1001,
  kTruncate = 0x1003,
  kWriteTimeout = 0x1100,
  kReadTimeout = 0x1200,
  kFunctionFailure = 0x1400,
  kSyntax = 0x2000,
  kUnauthorized = 0x2100,
  kInvalid = 0x2200,
  kConfiguration = 0x2300,
  kAlreadyExists = 0x2400,
  kUnprepared = 0x2500,
};

enum class Consistency : std::uint16_t {
  kAny = 0,
  kOne = 1,
  kTwo = 2,
  kThree = 3,
  kQuorum = 4,
  kAll = 5,
  kLocalQuorum = 6,
  kEachQuorum = 7,
  kSerial = 8,
  kLocalSerial = 9,
  kLocalOne = 10,
};

struct CqlError {
  Code code = Code::kInvalid;
  std::string message;
  // Of kUnavailable and the timeouts.
  Consistency consistency = Consistency::kOne;
  std::int32_t required = 0;
  std::int32_t alive = 0;
  /// The write type of kWriteTimeout, the table of kAlreadyExists, the function of
  /// kFunctionFailure, or the ID of kUnprepared.
  std::string subject;
  std::string keyspace;  ///< of kAlreadyExists
  /// Nothing was applied, and a newer schema may change the result.
  bool stale_schema = false;
  /// Nothing was applied, and the request may wait for memory and run again.
  bool lacks_memory = false;
};

}  // namespace coterie::cql

COT_BOXED_ERROR(coterie::cql::CqlError);

namespace coterie::cql {

template <class T>
using CqlResult = Expected<T, CqlError>;
using CqlStatus = CqlResult<void>;

/// Not a template, so that each message costs little code.
std::unexpected<CqlError> MakeError(Code code, fmt::string_view format, fmt::format_args arguments);

template <class... Arguments>
std::unexpected<CqlError> Refuse(Code code, fmt::format_string<Arguments...> format,
                                 Arguments&&... arguments) {
  return MakeError(code, format, fmt::make_format_args(arguments...));
}
template <class... Arguments>
std::unexpected<CqlError> Invalid(fmt::format_string<Arguments...> format,
                                  Arguments&&... arguments) {
  return MakeError(Code::kInvalid, format, fmt::make_format_args(arguments...));
}
/// As Invalid, for a name that a newer schema may have.
template <class... Arguments>
std::unexpected<CqlError> Unknown(fmt::format_string<Arguments...> format,
                                  Arguments&&... arguments) {
  auto error = MakeError(Code::kInvalid, format, fmt::make_format_args(arguments...));
  error.error().stale_schema = true;
  return error;
}

}  // namespace coterie::cql
