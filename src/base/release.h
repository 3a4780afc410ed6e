#pragma once

// CMake generates the definitions, so that a new commit recompiles one small file.

#include <string_view>

namespace coterie {

/// The project's version, such as "0.13.0". The second number is the newest format version.
extern const std::string_view kReleaseVersion;

/// The first eight digits of the commit that was built, or "unknown" for sources without one.
extern const std::string_view kReleaseCommit;

}  // namespace coterie
