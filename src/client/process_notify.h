#pragma once

#include <string_view>

namespace coterie::cli {

/// Tells whoever started this process as a service how it is (sd_notify(3)): "READY=1". Nothing if
/// nobody wants to know.
void NotifyService(std::string_view state);

}  // namespace coterie::cli
