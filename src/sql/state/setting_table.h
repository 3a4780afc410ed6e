#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace coterie::sql {

/// A known setting, as pg_settings describes it.
struct SettingInfo {
  std::string_view name;
  std::string_view initial;
  enum class Kind : std::uint8_t { kText, kBool, kInteger, kMilliseconds, kEnum, kFixed } kind;
  bool reported = false;       ///< a change is sent to the client
  std::string_view choices{};  ///< of an enum: separated by commas
};
std::span<const SettingInfo> AllSettings();
/// As in PostgreSQL, pg_settings and SHOW ALL leave these out.
std::span<const SettingInfo> UnlistedSettings();
/// Searches both lists, ignoring case. Null if there is no such setting.
const SettingInfo* FindSetting(std::string_view name);

}  // namespace coterie::sql
