#pragma once

#include <string_view>

namespace coterie::sql {

/// Whether it is a setting of an earlier release. A role, a database or a function may still have a
/// stored value, which is neither applied nor shown.
inline bool IsWithdrawnSetting(std::string_view name) { return name == "coterie.legacy_grants"; }

}  // namespace coterie::sql
