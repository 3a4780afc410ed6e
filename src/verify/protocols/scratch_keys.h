#pragma once

#include <fmt/format.h>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include "base/text.h"
#include "check/trace.h"
#include "verify/run/target.h"

// Shared by the drivers of etcd and Consul, which work beside the users' own keys.
namespace coterie::verify {

/// The workload's key with this name. With an empty name, the prefix of all its keys.
inline std::string ScratchKey(const Target& target, std::string_view name) {
  return fmt::format("coterie-verify/{}/{}", target.scratch, name);
}

/// The number that a client stored as `text`.
inline std::int64_t StoredNumber(std::string_view text) {
  const std::uint64_t number = text::ParseUnsigned(text).value_or(0);
  return number == 0 || number > INT64_MAX ? check::kForeignValue
                                           : static_cast<std::int64_t>(number);
}

/// The error of a SetUp whose request to the endpoint failed.
inline std::unexpected<Error> NotServing(const Target& target, std::size_t endpoint,
                                         const Error& error) {
  const bool denied = error.code == ErrorCode::kPermissionDenied;
  return Fail(denied ? error.code : ErrorCode::kConnectFailed,
              fmt::format("{} does not serve requests: {}", ToText(target.endpoints[endpoint]),
                          error.message));
}

}  // namespace coterie::verify
