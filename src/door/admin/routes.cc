// Every route of the admin API. tools/doc_http.py compares the table with the manual.
#include "door/admin/routes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "door/admin/backup_schedules.h"
#include "door/admin/cluster_json.h"
#include "door/admin/logins.h"
#include "door/admin/mesh_keys.h"
#include "door/admin/replace_keyspace.h"
#include "door/admin/restore_progress.h"

namespace coterie::door::admin {
namespace {

constexpr Permission kPublic(Permission::Scope::kNone);
constexpr Permission kMonitoring(Permission::Scope::kMonitoring);
constexpr Permission kAnyUser(Permission::Scope::kUser);
constexpr Permission kPerObject(Permission::Scope::kPerObject);
constexpr Permission kStreamRead(Permission::Scope::kStream, access::kRead);
constexpr Permission kStreamWrite(Permission::Scope::kStream, access::kWrite);
constexpr Permission kStreamAdmin(Permission::Scope::kStream, access::kAdmin);
constexpr Permission kGroupRead(Permission::Scope::kGroup, access::kRead);
constexpr Permission kRead(Permission::Scope::kKeyspace, access::kRead);
constexpr Permission kWrite(Permission::Scope::kKeyspace, access::kWrite);
constexpr Permission kReadWrite(Permission::Scope::kKeyspace, access::kWrite, access::kRead);
constexpr Permission kAdmin(Permission::Scope::kKeyspace, access::kAdmin);
constexpr Permission kCluster(Permission::Scope::kCluster);

/// What `coterie recover` sends to save the data of a node without a majority.
constexpr unsigned kRecovery = Route::kReadOnly | Route::kForOwner;

bool CopiesUsers(const net::HttpRequest& request) {
  auto texts = ParseTexts(request.body);
  return texts && (*texts)["do"] == "copy";
}

/// Grants that are kept apply to a keyspace that is yet to be created.
bool KeepsGrants(const net::HttpRequest& request) {
  return Parameter(request.query, "keep_grants").has_value();
}

/// An archiver sends these every second, which would displace all else in the audit log.
bool ContinuesCut(const net::HttpRequest& request) {
  return Parameter(request.query, "cut").has_value();
}
bool ReadsChanges(const net::HttpRequest& request) {
  return Parameter(request.query, "since").has_value();
}

bool ReadsLocalData(const net::HttpRequest& request) {
  return Parameter(request.query, "alone").has_value();
}

bool AsksForTokens(const net::HttpRequest& request) {
  return Parameter(request.query, "tokens").has_value();
}

constexpr Route kRoutes[] = {
    {"GET", "/", kPublic, GetConsoleAsset},
    {"GET", "/console/FILE", kPublic, GetConsoleAsset},
    {"GET", "/session", kAnyUser, GetSession},
    {"GET", "/cluster", kAnyUser, GetCluster},
    {"GET", "/status", kAnyUser, GetStatus},
    {"GET", "/sizes", kPerObject, GetSizes},
    {"GET", "/healthz", kMonitoring, GetHealth},
    {"GET", "/metrics", kCluster, GetMetrics, 0, AsksForTokens},
    {"GET", "/metrics", kMonitoring, GetMetrics},
    {"GET", "/history", kAnyUser, GetHistory},
    {"GET", "/slow", kCluster, GetSlow},
    {"GET", "/breakers", kCluster, GetBreakers},
    {"GET", "/jobs", kCluster, ListJobs, Route::kForOwner},
    {"GET", "/log", kCluster, GetLog, Route::kForOwner},
    {"GET", "/audit", kCluster, GetAudit, Route::kForOwner},
    {"GET", "/statements", kPerObject, ListStatements},
    {"GET", "/statements/top", kPerObject, ListTopStatements},
    {"POST", "/statements/PROCESS/cancel", kPerObject, SignalStatement},
    {"POST", "/statements/PROCESS/terminate", kPerObject, SignalStatement},
    {"GET", "/verify", kCluster, ListVerifyRuns},
    {"POST", "/verify", kCluster, StartVerifyRun},
    {"GET", "/verify/ID", kCluster, GetVerifyRun},
    {"DELETE", "/verify/ID", kCluster, CancelVerifyRun},

    {"GET", "/nodes", kAnyUser, ListNodes},
    {"POST", "/nodes/token", kCluster, CreateJoinToken},
    {"POST", "/nodes/NAME/drain", kCluster, DrainNode},
    {"POST", "/nodes/NAME/undrain", kCluster, UndrainNode},
    {"DELETE", "/nodes/NAME", kCluster, RemoveNode},
    {"GET", "/upgrade", kAnyUser, GetUpgrade},
    {"POST", "/upgrade/hold", kCluster, HoldVersion},
    {"POST", "/upgrade/finalize", kCluster, FinalizeUpgrade},
    {"POST", "/upgrade/migrate", kCluster, RestartMigrations},
    {"GET", "/encryption", kAnyUser, GetEncryption},
    {"POST", "/encryption/rotate", kCluster, RotateEncryptionKey},
    {"GET", "/settings", kAnyUser, GetSettings},
    {"POST", "/settings", kCluster, ChangeSetting},
    {"POST", "/fault", kCluster, InjectFault, Route::kAnyOrigin},
    {"POST", "/nodes/NAME/kill", kCluster, ControlDemoNode},
    {"POST", "/nodes/NAME/restart", kCluster, ControlDemoNode},

    {"GET", "/users", kCluster, ListUsers, Route::kForOwner},
    {"POST", "/users", kCluster, ChangeUsers, kRecovery, CopiesUsers},
    {"POST", "/users", kCluster, ChangeUsers},
    {"POST", "/login", kPublic, LogIn, Route::kAnyOrigin},
    {"GET", "/login/oidc", kPublic, GetOidcLogin},
    {"POST", "/login/oidc", kPublic, ContinueOidcLogin, Route::kAnyOrigin | Route::kRoutine},
    {"POST", "/logout", kAnyUser, LogOut, Route::kAnyOrigin},
    {"GET", "/oidc", kCluster, GetOidcSettings, Route::kForOwner},
    {"POST", "/oidc", kCluster, ChangeOidcSettings},
    {"POST", "/oidc-providers", kCluster, ChangeOidcSettings},
    {"POST", "/token", kAnyUser, CreateToken, Route::kAnyOrigin},
    {"POST", "/certificates", kCluster, RevokeCertificates},

    {"POST", "/access-key", kAnyUser, GetAccessKey},
    {"GET", "/access-keys", kAnyUser, ListAccessKeys},
    {"POST", "/access-keys", kAnyUser, ChangeAccessKeys},
    {"GET", "/buckets", kPerObject, ListBuckets},
    {"GET", "/buckets/NAME", kPerObject, ListObjects},
    {"GET", "/buckets/NAME/size", kPerObject, GetBucketSize},
    {"GET", "/buckets/NAME/object", kPerObject, DownloadObject},
    // These handlers audit an object with its key, once it is stored.
    {"POST", "/buckets/NAME/object", kPerObject, UploadObject, Route::kRoutine},
    {"POST", "/buckets/NAME/uploads", kPerObject, BeginObjectUpload, Route::kRoutine},
    {"POST", "/buckets/NAME/uploads/ID", kPerObject, UploadObjectPart, Route::kRoutine},
    {"POST", "/buckets/NAME/uploads/ID/complete", kPerObject, CompleteObjectUpload,
     Route::kRoutine},
    {"DELETE", "/buckets/NAME/uploads/ID", kPerObject, AbortObjectUpload, Route::kRoutine},
    {"POST", "/buckets/NAME/check", kCluster, CheckBucket, Route::kReadOnly},
    {"GET", "/keyspaces", kAnyUser, ListKeyspaces},
    {"POST", "/keyspaces", kCluster, CreateKeyspace},
    {"GET", "/keyspaces/NAME", kAnyUser, GetKeyspace},
    {"POST", "/keyspaces/NAME", kAdmin, AlterKeyspace},
    {"DELETE", "/keyspaces/NAME", kCluster, DropKeyspace, 0, KeepsGrants},
    {"DELETE", "/keyspaces/NAME", kAdmin, DropKeyspace},
    {"POST", "/keyspaces/NAME/replace", kCluster, ReplaceKeyspace},
    {"POST", "/keyspaces/NAME/lead", kAdmin, TransferLeader},
    {"GET", "/keyspaces/NAME/digest", kAnyUser, GetDigest},
    {"GET", "/keyspaces/NAME/conflicts", kRead, GetConflicts},
    {"GET", "/keyspaces/NAME/lost", kRead, GetLostWrites},
    {"POST", "/keyspaces/NAME/backup", kAdmin, BackUpKeyspace, kRecovery, ReadsLocalData},
    {"POST", "/keyspaces/NAME/backup", kAdmin, BackUpKeyspace, kRecovery | Route::kRoutine,
     ContinuesCut},
    {"POST", "/keyspaces/NAME/backup", kAdmin, BackUpKeyspace, Route::kReadOnly | Route::kRoutine,
     ReadsChanges},
    {"POST", "/keyspaces/NAME/backup", kAdmin, BackUpKeyspace, Route::kReadOnly},
    {"POST", "/keyspaces/NAME/restore", kAdmin, RestoreKeyspace},
    {"GET", "/restore-progress", kCluster, GetRestoreProgress},
    {"POST", "/restore-progress", kCluster, SetRestoreProgress},
    {"GET", "/backup-schedules", kCluster, ListBackupSchedules},
    {"POST", "/backup-schedules", kCluster, CreateBackupSchedule},
    {"GET", "/backup-schedules/NAME", kCluster, GetBackupSchedule},
    {"POST", "/backup-schedules/NAME", kCluster, AlterBackupSchedule},
    {"DELETE", "/backup-schedules/NAME", kCluster, DropBackupSchedule},
    {"POST", "/backup-schedules/NAME/run", kCluster, RunBackupSchedule},
    {"POST", "/backup-schedules/NAME/pause", kCluster, PauseBackupSchedule},
    {"POST", "/backup-schedules/NAME/resume", kCluster, ResumeBackupSchedule},

    {"GET", "/keyspaces/NAME/heat", kRead, GetHeat},
    {"POST", "/keyspaces/NAME/split", kAdmin, SplitShard},
    {"POST", "/keyspaces/NAME/merge", kAdmin, MergeShards},
    {"POST", "/keyspaces/NAME/scatter", kAdmin, ScatterShards},
    {"POST", "/keyspaces/NAME/limits", kAdmin, SetShardLimits},
    {"POST", "/keyspaces/NAME/place", kAdmin, PlaceShards},

    {"GET", "/keyspaces/NAME/explain", kAnyUser, ExplainKeyspace},
    {"GET", "/keyspaces/NAME/keys", kPerObject, ListKeys},
    {"GET", "/keyspaces/NAME/value", kPerObject, GetKeyValue},
    {"POST", "/keyspaces/NAME/sql", kPerObject, RunSql},
    {"GET", "/cql", kPerObject, ListCqlTables},
    {"POST", "/keyspaces/NAME/cql", kPerObject, RunCql},
    {"POST", "/keyspaces/NAME/txn", kReadWrite, TransactKeys},
    {"POST", "/keyspaces/NAME/remove", kReadWrite, RemoveKeys},
    // The replicas authorize a signed request by its signature.
    {"GET", "/keyspaces/NAME/bft", kAnyUser, GetBftState, Route::kNoHead},
    {"POST", "/keyspaces/NAME/bft", kAnyUser, SendBftRequest},
    {"GET", "/keyspaces/NAME/feed", kRead, ReadFeed},
    {"GET", "/keyspaces/NAME/follow", kRead, FollowFeed},

    {"GET", "/keyspaces/NAME/transactions[/]", kRead, ListTransactions},
    {"POST", "/keyspaces/NAME/transactions[/]", kAdmin, BeginTransaction},
    {"GET", "/keyspaces/NAME/transactions/ID+", kRead, GetTransaction},
    {"POST", "/keyspaces/NAME/transactions/ID+", kAdmin, BeginTransaction},
    {"DELETE", "/keyspaces/NAME/transactions/ID+", kAdmin, AbandonTransaction},

    {"GET", "/keyspaces/NAME/saga-definitions[/]", kAnyUser, ListSagaDefinitions, Route::kNoHead},
    {"POST", "/keyspaces/NAME/saga-definitions[/]", kAdmin, DefineSaga},
    {"GET", "/keyspaces/NAME/sagas[/]", kRead, ListSagas, Route::kNoHead},
    {"POST", "/keyspaces/NAME/sagas[/]", kReadWrite, StartSaga},
    {"GET", "/keyspaces/NAME/sagas/ID[/]", kRead, GetSaga, Route::kNoHead},
    {"POST", "/keyspaces/NAME/sagas/ID/signal", kReadWrite, SignalSaga},
    {"POST", "/keyspaces/NAME/sagas/ID/cancel", kReadWrite, CancelSaga},
    {"POST", "/keyspaces/NAME/sagas/ID/retry", kReadWrite, RetrySagaStep},
    {"POST", "/keyspaces/NAME/sagas/ID/skip", kReadWrite, SkipSagaStep},
    {"POST", "/keyspaces/NAME/saga-tasks[/]", kReadWrite, SettleSagaTask},
    {"POST", "/keyspaces/NAME/saga-tasks/QUEUE+", kReadWrite, TakeSagaTasks},

    {"GET", "/mesh/services", kPerObject, ListMeshServices},
    {"POST", "/mesh/services", kPerObject, RegisterInstance, Route::kRoutine},
    {"GET", "/mesh/services/NAME", kPerObject, GetMeshService},
    {"DELETE", "/mesh/services/NAME/ID", kPerObject, DeregisterInstance},
    {"POST", "/mesh/services/NAME/ID/drain", kPerObject, DrainInstance},
    {"DELETE", "/mesh/services/NAME/ID/drain", kPerObject, DrainInstance},
    {"POST", "/mesh/policies", kPerObject, ApplyMeshPolicy},
    {"GET", "/mesh/policies/NAME", kPerObject, GetMeshPolicies},
    {"DELETE", "/mesh/policies/NAME", kPerObject, DeleteMeshPolicy},
    {"POST", "/mesh/policies/NAME/rollback", kPerObject, RollBackMeshPolicy},
    {"POST", "/mesh/identities/NAME", kPerObject, IssueIdentity,
     Route::kReadOnly | Route::kRoutine},
    {"POST", "/mesh/ca", kCluster, RotateWorkloadCa},
    {"GET", "/mesh/keys", kPerObject, ListMeshKeys},
    {"GET", "/mesh/keys/KEY+", kPerObject, GetMeshKey},
    {"POST", "/mesh/keys/KEY+", kPerObject, ChangeMeshKey},
    {"DELETE", "/mesh/keys/KEY+", kPerObject, ChangeMeshKey},
    {"GET", "/mesh/proxies", kPerObject, ListMeshProxies},
    {"GET", "/mesh/traffic", kPerObject, GetMeshTraffic},
    {"GET", "/mesh/settings", kAnyUser, GetMeshSettings},
    {"POST", "/mesh/settings", kCluster, ChangeMeshSettings},

    {"GET", "/views[/]", kCluster, ListViews},
    {"POST", "/views[/]", kCluster, CreateView},
    {"GET", "/views/NAME[/]", kRead, GetView},
    {"POST", "/views/NAME[/]", kCluster, RebuildView},
    {"DELETE", "/views/NAME[/]", kCluster, DropView},
    {"GET", "/views/NAME/rows/KEY*", kRead, GetViewRow},

    {"GET", "/streams[/]", kPerObject, ListStreams},
    {"POST", "/streams[/]", kPerObject, CreateStream},
    {"GET", "/streams/NAME[/]", kStreamRead, GetStream},
    {"POST", "/streams/NAME[/]", kStreamAdmin, AlterStream},
    {"DELETE", "/streams/NAME[/]", kStreamAdmin, DeleteStream},
    {"GET", "/streams/NAME/records", kStreamRead, FetchRecords},
    {"POST", "/streams/NAME/records", kStreamWrite, ProduceRecords},
    {"POST", "/streams/NAME/trim", kStreamAdmin, TrimStream},
    {"GET", "/groups[/]", kPerObject, ListGroups},
    {"GET", "/groups/NAME[/]", kGroupRead, GetGroup},
    // The handlers also check the queue's own permission.
    {"GET", "/queues/STREAM[/]", kStreamRead, ListQueues, Route::kNoHead},
    {"POST", "/queues/STREAM/NAME/receive[/]", kStreamRead, ReceiveMessages},
    {"POST", "/queues/STREAM/NAME/settle[/]", kStreamRead, SettleMessages},
    {"GET", "/queues/STREAM/NAME/dead[/]", kStreamRead, GetDeadLetters, Route::kNoHead},
    {"POST", "/queues/STREAM/NAME/redrive[/]", kStreamRead, RedriveQueue},

    {"POST", "/events/KEYSPACE/append", kPerObject, AppendEvents},
    {"POST", "/events/KEYSPACE/end", kPerObject, DeleteEventStream},
    {"POST", "/events/KEYSPACE/snapshot", kWrite, PutSnapshot},
    {"POST", "/events/KEYSPACE/encrypt", kAdmin, EncryptEvents},
    {"POST", "/events/KEYSPACE/shred", kWrite, ShredEvents},
    {"GET", "/events/KEYSPACE/read", kPerObject, ReadEvents, Route::kNoHead},
    {"GET", "/events/KEYSPACE/follow", kPerObject, FollowEvents, Route::kNoHead},
    {"GET", "/events/KEYSPACE/streams", kRead, ListEventStreams, Route::kNoHead},
    {"GET", "/events/KEYSPACE/subscriptions", kRead, ListSubscriptions, Route::kNoHead},
    {"GET", "/events/KEYSPACE/verify", kRead, VerifyEvents, Route::kNoHead},
};

/// Removes the first segment from `path`, and returns it with its leading slash.
std::string_view TakeSegment(std::string_view& path) {
  const std::string_view segment = path.substr(0, path.find('/', 1));
  path.remove_prefix(segment.size());
  return segment;
}

std::string_view WithoutOptionalSlash(std::string_view pattern) {
  return pattern.substr(0, pattern.find('['));
}

bool MatchPath(std::string_view pattern, std::string_view path,
               std::vector<std::string>& arguments) {
  arguments.clear();
  if (pattern.ends_with(']') && path.ends_with('/')) path.remove_suffix(1);
  for (pattern = WithoutOptionalSlash(pattern); !pattern.empty();) {
    if (!path.starts_with('/')) return false;
    const std::string_view wanted = TakeSegment(pattern);
    const bool takes_rest = wanted.ends_with('+') || wanted.ends_with('*');
    const std::string_view found = takes_rest ? std::exchange(path, {}) : TakeSegment(path);
    if (wanted == "/" || wanted[1] > 'Z') {
      if (found != wanted) return false;
    } else if (found == "/" && pattern.empty() && !wanted.ends_with('*')) {
      return false;
    } else {
      arguments.emplace_back(found.substr(1));
    }
  }
  return path.empty();
}

/// 405 with the methods of this path, or 404 with the paths that begin like it.
AsyncResponse RefuseUnmatched(Call* call) {
  std::vector<std::string_view> methods, neighbors, sections;
  const auto add = [](std::vector<std::string_view>& list, std::string_view item) {
    if (std::ranges::count(list, item) == 0) list.push_back(item);
  };
  std::string_view rest = call->request.path;
  const std::string_view section = TakeSegment(rest);
  for (const Route& route : kRoutes) {
    if (MatchPath(route.path, call->request.path, call->arguments)) add(methods, route.method);
    std::string_view path = WithoutOptionalSlash(route.path);
    const std::string_view first = TakeSegment(path);
    add(sections, first);
    if (first == section && !path.empty()) add(neighbors, WithoutOptionalSlash(route.path));
  }
  if (neighbors.empty() && methods.empty() && !IsRead(call->request)) methods = {"GET"};
  if (!methods.empty()) {
    co_return net::HttpResponse{.status = 405,
                                .body = fmt::format("{} only\n", fmt::join(methods, ", "))};
  }
  co_return net::HttpResponse{
      .status = 404,
      .body = fmt::format("{}\n", fmt::join(neighbors.empty() ? sections : neighbors, " "))};
}

/// The permission needed to learn that a request matches no route. Other clients get 401 or 403.
Permission UnmatchedPermission(const net::HttpRequest& request,
                               std::vector<std::string>& arguments) {
  if (request.path == "/login") return kPublic;
  if (request.path == "/healthz" || request.path == "/metrics") return kMonitoring;
  if (request.path == "/token") return kAnyUser;
  std::string_view rest = request.path;
  const std::string_view section = TakeSegment(rest);
  if (section == "/streams" || section == "/groups" || section == "/queues") return kPerObject;
  if (rest.empty()) return kCluster;
  arguments = {std::string(TakeSegment(rest).substr(1))};
  if (section == "/keyspaces") return IsRead(request) ? kAnyUser : kAdmin;
  if (section == "/events") return IsRead(request) ? kRead : kWrite;
  return section == "/views" && IsRead(request) ? kRead : kCluster;
}

}  // namespace

bool IsRead(const net::HttpRequest& request) {
  return request.method == "GET" || request.method == "HEAD";
}

Route FindRoute(const net::HttpRequest& request, std::vector<std::string>& arguments) {
  for (const Route& route : kRoutes) {
    const bool as_get = request.method == "HEAD" && (route.flags & Route::kNoHead) == 0;
    if (route.method == (as_get ? "GET" : std::string_view(request.method)) &&
        MatchPath(route.path, request.path, arguments) &&
        (route.condition == nullptr || route.condition(request))) {
      return route;
    }
  }
  return {"", "", UnmatchedPermission(request, arguments), RefuseUnmatched, Route::kAnyOrigin};
}

}  // namespace coterie::door::admin
