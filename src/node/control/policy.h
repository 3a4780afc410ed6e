#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

namespace coterie::node {

inline constexpr std::size_t kSettingsMax = 2'000;
inline constexpr std::size_t kSettingBytesMax = 256;  ///< of a name, and of a value
inline constexpr std::size_t kJoinTokensMax = 1'000;
inline constexpr std::size_t kRevocationsMax = 10'000;
inline constexpr std::size_t kBackupSchedulesMax = 100;

struct SettingName {
  std::string keyspace;  ///< "": of every node
  std::string name;
  auto operator<=>(const SettingName&) const = default;
};

/// What operators have told the whole cluster, beside who is in it and who may do what. A part of
/// the control keyspace's state.
struct Policy {
  /// Those that are not the usual ones, as text. What a name means is not the log's business
  /// (node/settings/): programs of two versions may know different ones.
  std::map<SettingName, std::string> settings;
  /// By the digest of the secret: until when, in seconds since the epoch, one machine may join with
  /// it.
  std::map<std::string, std::uint64_t> join_tokens;
  /// By the name in them: certificates that begin to be valid before are void.
  std::map<std::string, std::uint64_t> revocations;
  /// By name; the records are those of service/backup/schedule.h.
  std::map<std::string, std::string> backup_schedules;
  bool operator==(const Policy&) const = default;
};
using PolicyPtr = std::shared_ptr<const Policy>;

/// With this setting at "required" a new machine needs a join token.
inline constexpr char kJoinTokenSetting[] = "join_token";
inline constexpr char kRequired[] = "required";

/// A keyspace has this setting while it is being restored (service/backup/restore_marks.h).
inline constexpr char kRestoringSetting[] = "restoring_until_ms";
inline bool HasRestoreMark(const Policy& policy, const std::string& keyspace) {
  return !policy.settings.empty() && policy.settings.contains({keyspace, kRestoringSetting});
}

}  // namespace coterie::node
