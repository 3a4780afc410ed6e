#pragma once

#include <string_view>

namespace coterie::storage {

/// An Engine in a directory whose name ends so is for large values that stay as they are: each is
/// written once, to a file that only such are in, and not again when others are merged. What
/// Engine::ApproximateBytes says of a part of it does not count them. Once segment files are in use
/// (segments/), this serves the batches of earlier versions.
inline constexpr std::string_view kForLargeValues = "-large";

}  // namespace coterie::storage
