#pragma once

#include <string_view>

namespace coterie::redis::ordered {

/// The records that hold a keyspace's settings begin with this, and end with the setting's name.
inline constexpr std::string_view kSettingPrefix("\0redis/setting/", 15);

}  // namespace coterie::redis::ordered
