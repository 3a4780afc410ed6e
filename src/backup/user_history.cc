#include "backup/user_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "access/change.h"
#include "access/common_rights.h"
#include "access/membership.h"
#include "access/users.h"
#include "backup/cluster.h"
#include "backup/past.h"
#include "base/assert.h"
#include "coterie/sql.pb.h"
#include "node/control/users_codec.h"
#include "security/base64.h"
#include "sql/catalog/common_database_record.h"

namespace coterie::cli {
namespace {

constexpr std::int64_t kEndOfArchiveMs = std::numeric_limits<std::int64_t>::max();
/// A longer interval between two states may hide a revocation that came well before a drop.
constexpr std::int64_t kDropIntervalMsMax = 10'000;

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

/// Whether the keyspace was dropped or renamed between two states, and not created again. Nothing
/// else removes a record that has an owner, an ACL or the mark of CREATE DATABASE.
bool WasDatabaseDropped(const BackupManifest& manifest, const std::string& name,
                        const std::string& earlier_record, const Json& earlier, const Json& later) {
  catalog::DatabaseSecurity record;
  if (!record.ParseFromString(earlier_record)) return false;
  const auto is_successor = [&](const BackedUpKeyspace& one) {
    if (one.name != name || &one == manifest.Find(name)) return false;
    const auto begun_ms = static_cast<std::int64_t>(one.moment().at_ms);
    return begun_ms > earlier["until_ms"].Int() && begun_ms <= later["until_ms"].Int();
  };
  return (record.has_security() || record.admits_public()) &&
         std::ranges::none_of(manifest.keyspaces, is_successor);
}

/// Gives `after` the record and the grants that a drop has removed, which revoked nothing while the
/// database existed.
void UndoDatabaseDrop(const access::Users& before, const std::string& name, access::Users& after) {
  after.databases[name] = before.databases.at(name);
  for (const access::Principal& one : AllPrincipals(before)) {
    const access::Holder holder{.role = one.role != nullptr, .name = std::string(one.name)};
    for (const access::Grant& grant : one.grants()) {
      if (grant.keyspace == name) std::ignore = access::AddGrant(after, holder, grant);
    }
  }
}

/// One state that stands for the whole time of both.
Result<Json> CommonUserState(const BackupManifest& manifest, const Json& earlier, Json later) {
  COT_ASSIGN(access::Users before, SavedUsers(earlier));
  COT_ASSIGN(access::Users after, SavedUsers(later));
  const bool is_brief = later["from_ms"].Int() - earlier["until_ms"].Int() <= kDropIntervalMsMax;
  for (const auto& [name, record] : before.databases) {
    if (is_brief && !after.databases.contains(name) &&
        WasDatabaseDropped(manifest, name, record, earlier, later))
      UndoDatabaseDrop(before, name, after);
  }
  const bool may_have_policies = std::ranges::any_of(manifest.keyspaces, [](const auto& one) {
    return one.declared["partition"].Text() == "range";
  });
  access::Users common = access::CommonRights(before, after, may_have_policies);
  for (const auto& [name, record] : before.databases) common.databases.try_emplace(name);
  for (auto& [name, record] : common.databases) {
    // The record of "" has only settings and comments.
    if (!name.empty()) record = sql::CommonDatabaseRecord(before.databases[name], record);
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
      "rules changed may be disabled. If that time exceeds 10 s, a database that was dropped in "
      "it is restored without its owner and its grants.",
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
