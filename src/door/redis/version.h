#pragma once

#include <string_view>

namespace coterie::door::redis {

/// The version of Redis that INFO and HELLO report. Clients choose commands by it.
inline constexpr std::string_view kReportedVersion = "8.8.0";

}  // namespace coterie::door::redis
