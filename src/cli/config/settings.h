#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/host/config.h"
#include "node/settings/setting_text.h"

namespace coterie::cli {

/// One thing a node can be told: `name` in the file, `--name` with '-' for '_' on the command line,
/// COTERIE_NAME in the environment.
struct Setting {
  std::string_view name;
  std::string_view form;  ///< what a value looks like, for help and messages: "HOST:PORT"
  std::string_view help;  ///< one line
  /// Checks `text` and puts it into `config`. The error's message says what is wrong with the value
  /// alone; the caller adds name and origin.
  Status (*set)(std::string_view text, node::NodeConfig& config);
  /// The value in force, in the form `set` takes.
  std::string (*get)(const node::NodeConfig& config);
};

/// The form of those that need no value on the command line.
inline constexpr std::string_view kTrueOrFalse = "true|false";

/// Every setting, in the order they are shown.
std::span<const Setting> Settings();
const Setting* FindSetting(std::string_view name);

/// The name among `names` that is the fewest edits (insert, delete, replace, swap of neighbours)
/// away from `wrong`, or "" if none is within a third of its length.
std::string_view NearestName(std::string_view wrong, std::span<const std::string_view> names);
/// The names of Settings().
std::vector<std::string_view> SettingNames();

using node::BytesText;
using node::DurationText;
using node::ParseBytes;
using node::ParseDuration;

/// The doors that `members` has room for; of any other the cluster hears from each node itself.
inline constexpr std::array<std::string_view, 3> kMemberDoors = {"etcd", "redis", "admin"};
/// "ID/NAME/PEER", "1/n1/127.0.0.1:7071", and after it "/ETCD/REDIS/ADMIN/DOMAIN" as
/// far as they are known; the doors' and the domain may be empty. Error kInvalidConfig.
Result<node::MemberConfig> ParseMember(std::string_view text);
std::string MemberText(const node::MemberConfig& member);

}  // namespace coterie::cli
