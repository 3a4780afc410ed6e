#include "backup/restore_access.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "access/membership.h"
#include "access/restore.h"
#include "backup/cluster.h"
#include "client/listed.h"
#include "client/process.h"
#include "node/host/join.h"
#include "resilience/backoff.h"
#include "sql/state/key_grants.h"

namespace coterie::cli {
namespace {

constexpr Duration kMemberLookupTimeout = 2s;
constexpr Duration kUsersSpreadTimeout = 30s;
/// A node may have to store the dates of 256 removed accounts, one after the other.
constexpr Duration kUsersRestoreTimeout = 60s;

std::vector<std::string> NamesIn(const Json& list) {
  std::vector<std::string> names;
  names.reserve(list.items().size());
  for (const Json& one : list.items()) names.push_back(one.Text());
  return names;
}

Result<std::vector<NodeView>> ClusterMembers(const ClusterChoice& cluster) {
  COT_ASSIGN(std::vector<NodeView> nodes, FindNodesWithRetry(cluster, kMemberLookupTimeout));
  std::erase_if(nodes, [](const NodeView& node) { return node.standing == Standing::kOutside; });
  return nodes;
}

bool IsSourceCluster(const BackupManifest& manifest, const std::vector<NodeView>& nodes) {
  return !manifest.cluster_id.empty() && std::ranges::any_of(nodes, [&](const NodeView& node) {
    return node.report && node.report->raw["cluster_id"].Text() == manifest.cluster_id;
  });
}

Result<bool> HadAuthentication(const BackupManifest& manifest, bool uses_archive) {
  COT_ASSIGN(const access::Users saved, SavedUsers(manifest.users));
  if (manifest.authentication || saved.enabled) return true;
  if (!uses_archive) return false;
  COT_ASSIGN(const access::Users archived, SavedUsers(manifest.users["archived"]));
  return manifest.archive_authentication || archived.enabled;
}

/// For a cluster without authentication. Earlier releases recorded it only with the users.
Status CheckUnknownAuthentication(const AccessRestore& restore) {
  const BackupManifest& manifest = restore.manifest;
  if (!manifest.authentication_unknown || !manifest.users.IsNull() || restore.source_had_no_auth)
    return Ok();
  COT_ASSIGN(const std::vector<NodeView> nodes, ClusterMembers(restore.cluster));
  // Clusters that began with format version 1 have the same ID if they have the same name.
  const bool has_own_id =
      manifest.cluster_id != fmt::format("{:016x}", node::NameIdOf(manifest.cluster));
  if (has_own_id && IsSourceCluster(manifest, nodes)) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              "The backup does not record whether its data needed a login, and authentication is "
              "disabled in this cluster. Run `coterie auth enable` first, or pass "
              "--source-had-no-auth if the data needed none.");
}

Result<Json> SendUsers(const AccessRestore& restore, const std::vector<NodeView>& nodes,
                       std::string_view action) {
  const auto flag = [](bool set) { return set ? "yes" : "no"; };
  std::string keyspaces;
  for (const BackedUpKeyspace* const one : restore.keyspaces) keyspaces += one->name + "\n";
  Json body = Json::Object();
  body.Set("do", action)
      .Set("copy", (*restore.users)["copy"])
      .Set("removals", (*restore.users)["removals"].Text())
      .Set("everything", flag(restore.everything))
      .Set("replace", flag(restore.replace))
      .Set("same_cluster", flag(IsSourceCluster(restore.manifest, nodes)))
      .Set("keyspaces", restore.in_place ? keyspaces : "");
  Result<Json> done =
      AskCluster(restore.cluster, {.method = "POST", .path = "/users", .body = body.ToText()},
                 kUsersRestoreTimeout);
  // A node of release 12 lists the actions that it knows.
  if (done || !done.error().message.starts_with("'do' is ")) return done;
  return Fail(ErrorCode::kUnimplemented,
              "A node is of an earlier release, which cannot restore users before their data. "
              "Upgrade all nodes, or use that release's `coterie`.");
}

/// Catalogs and policies name roles by ID. A user who only has the name of the backup's would lose
/// its tables, and escape the restrictive policies for it.
Status CheckRoleIds(const AccessRestore& restore, const access::Users& current) {
  const auto names_roles = [](const BackedUpKeyspace* one) {
    return one->declared["partition"].Text() == "range";
  };
  if (restore.everything || std::ranges::none_of(restore.keyspaces, names_roles)) return Ok();
  COT_ASSIGN(const access::Users saved, SavedUsers(restore.manifest.users));
  const std::vector<std::string> names = access::NamesWithOtherIds(current, saved);
  if (names.empty()) return Ok();
  COT_ASSIGN(const std::vector<NodeView> nodes, ClusterMembers(restore.cluster));
  if (IsSourceCluster(restore.manifest, nodes)) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("The backup's owners, privileges and policies would not apply to these "
                          "users or roles, which have other IDs here: {}. Restore them first, with "
                          "--users --replace.",
                          Listed(names)));
}

/// A node that has not heard of the users would serve the data without them.
Status AwaitUsersOnAllNodes(std::vector<NodeView> nodes) {
  const Instant deadline = MonotonicNow() + kUsersSpreadTimeout;
  for (resilience::Backoff backoff(resilience::kPeerRetry);; SleepFor(backoff.Next())) {
    std::vector<AdminRequest> requests;
    requests.reserve(nodes.size());
    // The node first catches up with the control keyspace.
    for (const NodeView& node : nodes)
      requests.push_back({.node = node.admin, .method = "GET", .path = "/restore-progress"});
    const std::vector<Result<Json>> responses = CallAdmin(std::move(requests), kChangePatience);
    std::vector<NodeView> behind;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const Result<Json>& response = responses[i];
      if (!response || !(*response)["authentication"].Bool()) behind.push_back(std::move(nodes[i]));
    }
    nodes = std::move(behind);
    if (nodes.empty()) return Ok();
    if (MonotonicNow() < deadline) continue;
    return FailUnknown(ErrorCode::kTimedOut,
                       fmt::format("Node {} has not confirmed the restored users, so the restore "
                                   "stops. Run the command again, with --user root.",
                                   nodes.front().name));
  }
}

std::string RestoredUsersText(const Json& done, bool had_passwords) {
  std::string text;
  const auto tell = [&](std::string_view what, const std::vector<std::string>& names) {
    if (!names.empty()) text += fmt::format("{}: {}.\n", what, Listed(names));
  };
  std::vector<std::string> added = NamesIn(done["users"]);
  tell("Restored users", added);
  tell("Restored roles", NamesIn(done["roles"]));
  tell("Already existed, and now have the backup's IDs, grants and roles",
       NamesIn(done["replaced"]));
  tell("Already existed, left unchanged", NamesIn(done["kept"]));
  tell("Removed, because the backup lacks them", NamesIn(done["removed"]));
  tell("Role assignments skipped, because these roles have different grants in this cluster",
       NamesIn(done["withheld"]));
  tell("Access keys skipped, because their IDs are in use in this cluster",
       NamesIn(done["skipped_access_keys"]));
  if (!had_passwords && !added.empty()) {
    text +=
        "The backup is not encrypted, so it has no passwords. Set them with `coterie user password "
        "NAME`; client certificates still work.\n";
  }
  for (const std::string& name : NamesIn(done["access_keys"])) std::erase(added, name);
  tell("These users have new S3 and SQS access keys, which `coterie fs access-key` shows", added);
  return text + (done["enabled"].Bool()
                     ? "Authentication is enabled: pass --user NAME or set COTERIE_USER.\n"
                     : "Authentication is disabled, as it was in the backup.\n");
}

}  // namespace

Result<bool> CheckAccessRestore(const AccessRestore& restore) {
  if (restore.keyspaces.empty() && restore.users == nullptr) return false;
  COT_ASSIGN(const auto current, CurrentUsers(restore.cluster));
  const bool enabled = !current || current->enabled;
  COT_ASSIGN(const access::Users saved,
             SavedUsers(restore.users != nullptr ? *restore.users : Json()));
  COT_ASSIGN(const bool needed, HadAuthentication(restore.manifest, restore.uses_archive));
  if (needed && !enabled && !saved.enabled && !restore.keyspaces.empty()) {
    COT_ASSIGN(const access::Users base, SavedUsers(restore.manifest.users));
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The backup's data needed a login, but authentication is disabled in "
                            "this cluster. Run `coterie auth enable` first{}.",
                            base.enabled && !restore.everything ? ", or add --users" : ""));
  }
  if (!enabled && !restore.keyspaces.empty()) COT_TRY(CheckUnknownAuthentication(restore));
  if (restore.users == nullptr) {
    if (current) COT_TRY(CheckRoleIds(restore, *current));
    return false;
  }
  COT_ASSIGN(const std::vector<NodeView> nodes, ClusterMembers(restore.cluster));
  COT_ASSIGN(const Json planned, SendUsers(restore, nodes, "check_restore"));
  const auto silent =
      std::ranges::find_if(nodes, [](const NodeView& node) { return !node.report; });
  if (saved.enabled && !enabled && silent != nodes.end()) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Node {} is unreachable, and would not require a login. Start or "
                            "remove it first.",
                            silent->name));
  }
  return (saved.enabled && !enabled) || !planned["replaced"].items().empty();
}

Result<std::string> RestoreUsers(const AccessRestore& restore) {
  COT_ASSIGN(std::vector<NodeView> nodes, ClusterMembers(restore.cluster));
  COT_ASSIGN(const Json done, SendUsers(restore, nodes, "restore"));
  if (done["replaced"].IsNull()) {
    return FailUnknown(ErrorCode::kUnimplemented,
                       "A node of an earlier release took the request. Upgrade all nodes first.");
  }
  if (!done["token"].Text().empty()) UseToken(done["token"].Text());
  if (done["enabled"].Bool() && (!restore.keyspaces.empty() || !done["token"].IsNull()))
    COT_TRY(AwaitUsersOnAllNodes(std::move(nodes)));
  return RestoredUsersText(done, (*restore.users)["passwords"].Bool());
}

namespace {

Status SendDatabaseAccess(const ClusterChoice& cluster, const Json& users,
                          const std::string& keyspace, bool narrow, bool only_tables) {
  Json body = Json::Object();
  body.Set("do", "restore_database")
      .Set("copy", users["copy"])
      .Set("keyspace", keyspace)
      .Set("narrow", narrow ? "yes" : "no")
      .Set("only_tables", only_tables ? "yes" : "no");
  const auto send = [&]() -> Status {
    COT_ASSIGN(const Json done,
               AskCluster(cluster, {.method = "POST", .path = "/users", .body = body.ToText()},
                          kUsersRestoreTimeout));
    if (!done["changed"].Bool() || !done["enabled"].Bool()) return Ok();
    COT_ASSIGN(std::vector<NodeView> nodes, ClusterMembers(cluster));
    return AwaitUsersOnAllNodes(std::move(nodes));
  };
  Status sent = send();
  if (sent || narrow) return sent;
  return FailUnknown(sent.error().code,
                     fmt::format("Keyspace '{}' is restored, but may lack its owner and "
                                 "privileges. Run the command again. {}",
                                 keyspace, sent.error().message));
}

}  // namespace

Status RestoreDatabaseAccess(const ClusterChoice& cluster, const Json& users,
                             const std::string& keyspace, bool narrow) {
  return SendDatabaseAccess(cluster, users, keyspace, narrow, /*only_tables=*/false);
}

Status RestoreOldTableGrants(const ClusterChoice& cluster, const Json& users,
                             const std::string& keyspace) {
  if (users.IsNull()) return Ok();
  COT_ASSIGN(const access::Users saved, SavedUsers(users));
  const auto is_on_table = [&keyspace](const access::Grant& grant) {
    return grant.keyspace == keyspace && sql::IsSqlOnlyGrant(grant) &&
           grant != sql::ConnectGrant(keyspace) && grant != sql::GuestGrant(keyspace);
  };
  const auto has_any = [&is_on_table](const access::Principal& one) {
    return std::ranges::any_of(one.grants(), is_on_table);
  };
  if (std::ranges::none_of(access::AllPrincipals(saved), has_any)) return Ok();
  Status sent =
      SendDatabaseAccess(cluster, users, keyspace, /*narrow=*/false, /*only_tables=*/true);
  if (sent || sent.error().code != ErrorCode::kPermissionDenied) return sent;
  fmt::print(stderr,
             "Warning: {}: its grants on tables are among the backup's users. Only an "
             "administrator of the cluster can restore them.\n",
             keyspace);
  return Ok();
}

}  // namespace coterie::cli
