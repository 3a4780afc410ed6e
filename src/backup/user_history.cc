#include "backup/user_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "access/common_rights.h"
#include "access/users.h"
#include "backup/cluster.h"
#include "backup/past.h"
#include "base/assert.h"
#include "coterie/sql.pb.h"
#include "node/control/users_codec.h"
#include "security/base64.h"
#include "sql/catalog/acl.h"

namespace coterie::cli {
namespace {

constexpr std::int64_t kEndOfArchiveMs = std::numeric_limits<std::int64_t>::max();

/// `users`, without the newer state that it may have as its member `archived`.
Json UserState(const Json& users, std::int64_t from_ms, std::int64_t until_ms) {
  Json state = Json::Object();
  for (const char* name : {"users", "roles", "passwords", "removals", "copy", "source_version"})
    state.Set(name, users[name]);
  return std::move(state.Set("from_ms", from_ms).Set("until_ms", until_ms));
}

/// An archive of an earlier release has only the backup's users and the newest ones.
std::vector<Json> UserStatesOf(const BackupManifest& manifest) {
  if (!manifest.user_history.empty()) return manifest.user_history;
  if (manifest.users.IsNull()) return {};
  const Json& newest = manifest.users["archived"];
  if (newest.IsNull()) return {UserState(manifest.users, 0, 0)};
  const std::int64_t at_ms = newest["at_ms"].Int();
  return {UserState(manifest.users, 0, 0), UserState(newest, at_ms, at_ms)};
}

/// A database without a record has the default one.
std::string CommonDatabaseRecord(const std::string& earlier, const std::string& later) {
  catalog::DatabaseSecurity other;
  catalog::DatabaseSecurity record;
  if (earlier == later || !other.ParseFromString(earlier) || !record.ParseFromString(later))
    return later;
  const catalog::Security was = sql::Explicit(other.security(), sql::AclKind::kDatabase);
  const catalog::Security is = sql::Explicit(record.security(), sql::AclKind::kDatabase);
  catalog::Security& common = *record.mutable_security();
  if (was.owner() != is.owner()) common.clear_owner();
  common.mutable_acl()->clear_items();
  for (catalog::AclItem item : is.acl().items()) {
    const auto same = std::ranges::find_if(was.acl().items(), [&item](const catalog::AclItem& one) {
      return one.grantee() == item.grantee() && one.grantor() == item.grantor();
    });
    if (same == was.acl().items().end()) continue;
    item.set_privileges(item.privileges() & same->privileges());
    item.set_grantable(item.grantable() & same->grantable());
    if (item.privileges() != 0) *common.mutable_acl()->add_items() = item;
  }
  record.set_admits_public(record.admits_public() && other.admits_public());
  record.set_is_template(record.is_template() && other.is_template());
  record.set_refuses_connections(record.refuses_connections() || other.refuses_connections());
  return record.SerializeAsString();
}

/// One state that stands for the whole time of both.
Result<Json> CommonUserState(const BackupManifest& manifest, const Json& earlier, Json later) {
  COT_ASSIGN(access::Users before, SavedUsers(earlier));
  COT_ASSIGN(const access::Users after, SavedUsers(later));
  const bool may_have_policies = std::ranges::any_of(manifest.keyspaces, [](const auto& one) {
    return one.declared["partition"].Text() == "range";
  });
  access::Users common = access::CommonRights(before, after, may_have_policies);
  for (const auto& [name, record] : before.databases) common.databases.try_emplace(name);
  for (auto& [name, record] : common.databases) {
    // The record of "" has only settings and comments.
    if (!name.empty()) record = CommonDatabaseRecord(before.databases[name], record);
  }
  std::erase_if(common.databases, [](const auto& one) { return one.second.empty(); });
  control::Users message;
  node::ToProto(common, &message);
  later.Replace("copy", security::ToBase64(message.SerializeAsString()))
      .Replace("from_ms", earlier["from_ms"])
      .Replace("merged", true);
  return later;
}

/// Merges the neighbors that span the least time, but never the last state, which may still hold.
Status BoundUserHistory(BackupManifest& manifest) {
  std::vector<Json>& states = manifest.user_history;
  const auto span_ms = [&states](std::size_t i) {
    return states[i + 1]["until_ms"].Int() - states[i]["from_ms"].Int();
  };
  while (states.size() > 2) {
    std::size_t bytes = 0;
    for (const Json& state : states)
      bytes += state["copy"].Text().size() + state["removals"].Text().size();
    if (states.size() <= kUserHistoryStatesMax && bytes <= kUserHistoryBytesMax) break;
    std::size_t first = 0;
    for (std::size_t i = 1; i + 2 < states.size(); ++i) {
      if (span_ms(i) < span_ms(first)) first = i;
    }
    COT_ASSIGN(states[first + 1], CommonUserState(manifest, states[first], states[first + 1]));
    states.erase(states.begin() + static_cast<std::ptrdiff_t>(first));
  }
  return Ok();
}

std::string UncertaintyText(std::int64_t from_ms, std::int64_t until_ms) {
  const auto time = [](std::int64_t ms) { return TimeText(static_cast<std::uint64_t>(ms)); };
  return fmt::format(
      "The users changed between {} and {}, and the archive does not say exactly when. Only the "
      "users and rights that lasted throughout are restored, and a user whose roles or Redis "
      "rules changed may be disabled.",
      from_ms == 0 ? "the backup" : time(from_ms), time(until_ms));
}

}  // namespace

Status AppendUserState(BackupManifest& manifest, const Json& users, UsersSeen seen) {
  std::vector<Json>& states = manifest.user_history;
  if (states.empty()) states = UserStatesOf(manifest);
  Json state = UserState(users, static_cast<std::int64_t>(seen.received_ms),
                         static_cast<std::int64_t>(seen.sent_ms));
  if (!states.empty()) {
    COT_ASSIGN(access::Users last, SavedUsers(states.back()));
    COT_ASSIGN(access::Users now, SavedUsers(state));
    if (access::HaveSameRights(std::move(last), std::move(now))) {
      state.Replace("from_ms", states.back()["from_ms"]);
      states.pop_back();
    }
  }
  states.push_back(std::move(state));
  return BoundUserHistory(manifest);
}

void ExtendUserState(BackupManifest& manifest, std::uint64_t until_ms) {
  COT_ASSERT(!manifest.user_history.empty());
  manifest.user_history.back().Replace("until_ms", until_ms);
}

Result<UsersOfMoment> UsersAt(const BackupManifest& manifest, std::uint64_t at_ms) {
  std::vector<Json> states = UserStatesOf(manifest);
  COT_ASSERT(!states.empty());
  if (manifest.user_history.empty()) states.back().Replace("until_ms", kEndOfArchiveMs);
  // The last state that was seen by the moment, and the first that was seen from then on.
  std::size_t before = 0;
  std::size_t after = states.size() - 1;
  const auto moment_ms = static_cast<std::int64_t>(at_ms);
  for (std::size_t i = 0; i < states.size() && at_ms != 0; ++i) {
    if (states[i]["from_ms"].Int() <= moment_ms) before = i;
    if (states[i]["until_ms"].Int() >= moment_ms) after = std::min(after, i);
  }
  const std::size_t first = std::min(before, after);
  const std::size_t last = std::max(before, after);
  UsersOfMoment found{.users = states[first]};
  for (std::size_t i = first + 1; i <= last; ++i) {
    COT_ASSIGN(found.users, CommonUserState(manifest, found.users, states[i]));
  }
  if (found.users["merged"].Bool()) {
    found.uncertainty = UncertaintyText(
        states[first][states[first]["merged"].Bool() ? "from_ms" : "until_ms"].Int(),
        states[last][states[last]["merged"].Bool() ? "until_ms" : "from_ms"].Int());
  }
  if (const std::int64_t end_ms = states.back()["until_ms"].Int(); end_ms < moment_ms) {
    found.shortfall =
        fmt::format("The archive of the users ends early, at {}. Repeat any later revocation.",
                    TimeText(static_cast<std::uint64_t>(end_ms)));
  }
  // A time in place of "as in the backup" (cluster_plan.cc).
  if (last > 0 && at_ms != 0) found.users.Replace("at_ms", at_ms);
  return found;
}

}  // namespace coterie::cli
