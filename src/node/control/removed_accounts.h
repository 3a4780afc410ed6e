#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/users.h"
#include "base/coding.h"
#include "base/text.h"
#include "node/control/policy.h"
#include "security/signing.h"

// A provider's tokens outlive the user that they created, so removing an external user leaves a
// mark: a setting of the cluster with the date, in seconds since 1970, up to which the account's
// tokens are refused.
//
// A token can have any lifetime, so no mark expires. Instead the oldest ones merge into one date,
// up to which no token creates a user.
namespace coterie::node {

inline constexpr std::size_t kRemovalMarksMax = 256;
// No tunable has a name with a space in it.
inline constexpr char kRemovalMarkPrefix[] = "removed account ";
inline constexpr char kMergedRemovalMark[] = "removed accounts";
/// The date up to which all tokens are refused. A restore sets it, since its backup cannot know of
/// later removals and logouts. It does not wait for version 13, since the tokens of those would
/// meanwhile be valid again. Release 12 keeps and ignores it.
inline constexpr char kRestoredAccountsMark[] = "restored accounts";

/// It has a digest, because an issuer and a subject can exceed kSettingBytesMax.
inline std::string RemovalMarkOf(const std::string& issuer, const std::string& subject) {
  return kRemovalMarkPrefix + Hex(security::HashOf(issuer + '\0' + subject).substr(0, 16));
}

inline bool IsRemovalMark(const SettingName& setting) {
  return setting.keyspace.empty() && setting.name.starts_with(kRemovalMarkPrefix);
}

inline std::int64_t ParseRemovalDate(std::string_view value) {
  return static_cast<std::int64_t>(text::ParseUnsigned(value).value_or(0));
}

/// 0: there is no such mark.
inline std::int64_t RemovalDate(const Policy& policy, const std::string& mark) {
  const auto found = policy.settings.find({"", mark});
  return found == policy.settings.end() ? 0 : ParseRemovalDate(found->second);
}

/// The marks, with their dates, that must be stored before `next` replaces `from`.
inline std::map<std::string, std::int64_t> NeededRemovalMarks(const access::Users& from,
                                                              const access::Users& next,
                                                              std::int64_t now_s) {
  std::map<std::string, std::int64_t> marks;
  for (const auto& [name, user] : from.users) {
    if (!user.is_external() || next.users.contains(name)) continue;
    const access::ExternalAccount& account = user.external;
    const auto is_new_name = [&](const auto& other) {
      return other.second.external == account && !from.users.contains(other.first);
    };
    if (std::ranges::any_of(next.users, is_new_name)) continue;
    std::int64_t& date_s = marks[RemovalMarkOf(account.issuer, account.subject)];
    date_s = std::max({date_s, now_s, account.issued_s});  // the provider's clock may be ahead
  }
  return marks;
}

/// For the state machine. No date ever decreases.
inline void AddRemovalMark(Policy& policy, const std::string& mark, std::int64_t date_s) {
  const auto advance = [&policy](const std::string& name, std::int64_t to_s) {
    if (to_s > RemovalDate(policy, name)) policy.settings[{"", name}] = std::to_string(to_s);
  };
  advance(mark, date_s);
  std::vector<std::pair<std::int64_t, std::string>> marks;
  for (const auto& [setting, value] : policy.settings) {
    if (IsRemovalMark(setting)) marks.emplace_back(ParseRemovalDate(value), setting.name);
  }
  std::ranges::sort(marks);
  std::size_t left = marks.size();
  for (const auto& [oldest_s, name] : marks) {
    if (left <= kRemovalMarksMax && policy.settings.size() <= kSettingsMax) break;
    advance(kMergedRemovalMark, oldest_s);
    policy.settings.erase({"", name});
    --left;
  }
}

}  // namespace coterie::node
