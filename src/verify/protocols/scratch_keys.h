#pragma once

#include <fmt/format.h>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include "base/text.h"
#include "check/trace.h"
#include "verify/run/target.h"

// Steps that the drivers of several protocols share.
namespace coterie::verify {

/// The workload's key with this name, for etcd and Consul, where it lies beside the users' own
/// keys. With an empty name, the prefix of all its keys.
inline std::string ScratchKey(const Target& target, std::string_view name) {
  return fmt::format("coterie-verify/{}/{}", target.scratch, name);
}

/// The number that a client stored as `text`.
inline std::int64_t StoredNumber(std::string_view text) {
  const std::uint64_t number = text::ParseUnsigned(text).value_or(0);
  return number == 0 || number > INT64_MAX ? check::kForeignValue
                                           : static_cast<std::int64_t>(number);
}

/// The core of a SetUp: awaits `probe(endpoint)` for each endpoint, and names the first that fails.
template <class Probe>
runtime::Task<Status> ProbeEndpoints(const Target* target, Probe probe) {
  for (std::size_t endpoint = 0; endpoint < target->endpoints.size(); ++endpoint) {
    const Status served = co_await probe(endpoint);
    if (served) continue;
    const ErrorCode code = served.error().code;
    const bool lasts = code == ErrorCode::kPermissionDenied || code == ErrorCode::kUnimplemented;
    co_return Fail(lasts ? code : ErrorCode::kConnectFailed,
                   fmt::format("{} does not serve requests: {}",
                               ToText(target->endpoints[endpoint]), served.error().message));
  }
  co_return Ok();
}

}  // namespace coterie::verify
