#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/grant.h"
#include "base/text.h"
#include "door/admin/admin_door.h"
#include "door/admin/placement_json.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "door/common/followers.h"
#include "json/writer.h"
#include "net/resolver.h"
#include "node/access/author.h"
#include "security/scram.h"
#include "sql/follow/feed_guard.h"

namespace coterie::door::admin {

class HistorySampler;
class VerifyRuns;

/// What handlers keep between requests.
struct AdminState {
  /// A SCRAM login that awaits the client's second message.
  struct PendingLogin {
    security::ScramServer server;
    Instant until{};
  };
  std::string version;
  Instant started;
  std::shared_ptr<node::Backups> backups{};             ///< null without a directory
  std::shared_ptr<node::RestoreMarks> restore_marks{};  ///< the same
  std::shared_ptr<sql::LiveReads> live_reads{};
  std::shared_ptr<net::Resolver> resolver{};
  std::shared_ptr<HistorySampler> history{};
  std::shared_ptr<VerifyRuns> verify_runs{};
  std::map<std::string, PendingLogin> logins{};   ///< by nonce
  std::map<std::size_t, node::LaneLoad> loads{};  ///< by reactor, as of an earlier /status
  FollowedSources followed{};                     ///< by keyspace
  sql::FeedGuard feed_guard{};
};

/// One request, whose client has the permission of its route. It outlives the handler.
struct Call {
  node::Node& node;
  const AdminParts& parts;
  AdminState& state;
  net::HttpRequest request;
  std::vector<std::string> arguments{};  ///< the values of the placeholders in the route's path
  std::optional<node::Identity> user{};  ///< nullopt: no authentication, or the directory's owner
  Instant deadline{};
  bool is_owner = false;  ///< of the data directory

  /// The first placeholder: the keyspace, node, stream, group or view.
  const std::string& name() const { return arguments.front(); }
  Instant Now() const { return node.world().Now(); }
  std::optional<std::string_view> Query(std::string_view key) const {
    return Parameter(request.query, key);
  }
  /// Decoded; empty if it is absent.
  std::string QueryText(std::string_view key) const {
    return text::PercentDecode(Query(key).value_or(""), true);
  }
  std::optional<std::uint64_t> QueryNumber(std::string_view key) const {
    return Number(Query(key));
  }
  /// A query parameter in milliseconds, capped at `most`.
  std::chrono::milliseconds QueryMs(std::string_view key, std::uint64_t absent,
                                    std::uint64_t most) const {
    return std::chrono::milliseconds(std::min(QueryNumber(key).value_or(absent), most));
  }
  /// Error kUnimplemented if this node serves no keyspaces that are partitioned by range.
  Result<node::Ranges*> ranges() const {
    if (node::Ranges* const found = parts.directory->ranges()) return found;
    return Fail(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  /// Empty if it is absent. `key` is in lower case.
  std::string_view Header(std::string_view key) const;
  /// This client, for the audit log's entries about a change of users.
  node::Author author() const { return {"admin", request.client, user ? user->user : ""}; }
  /// Null: authentication is disabled. Valid until the next suspension.
  const access::Rights* rights() const;
  /// Checks read permission on keys of the keyspace name(). Error: kPermissionDenied.
  Status PermitReading(const access::Range& keys) const;
  /// Whether a response may quote any key or value of the keyspace to this client.
  bool MayQuote(std::string_view keyspace) const;
  /// As access::Rights::BypassesPolicies; true without authentication.
  bool BypassesPolicies(std::string_view keyspace) const;
  /// Shown if MayQuote, unless the client asks for `?redact=1`. Borders among the keys of SQL or of
  /// the cluster need admin permission on the keyspace.
  Borders BordersOf(std::string_view keyspace) const;
  /// A handler that streams ends when this changes, so that its client is authorized again.
  std::uint64_t UsersRevision() const;

  /// Checks a permission on a "stream", "group", "queue" or "keyspace", by the rules of the Kafka
  /// and queue protocols. Error: kPermissionDenied.
  Status PermitOnStreams(access::Access access, std::string_view type, std::string_view key) const;
  /// Checks a permission on a stream of the keyspace name(), by the rules of KurrentDB's protocol;
  /// "" is all streams. Error: kPermissionDenied.
  Status PermitOnEvents(access::Access access, std::string_view stream) const;
};

/// An error is sent as ErrorJson, with the status of HttpStatusOf.
using AsyncResponse = runtime::Task<Result<net::HttpResponse>>;
using Handler = AsyncResponse(Call* call);

/// The member `encryption` of /status; empty on a node without a key.
json::Object EncryptionStatus(const Call& call);

/// What `?detail=1` adds to /status.
json::Object StatusDetail(const Call& call);

/// Whether a node can go without the last copies of any data. Requires: `call->state.backups`.
/// Errors: kTooFewNodes (data may be lost with it), kTimedOut (that is not known), kNoLeader.
runtime::Task<Status> CheckRemoval(Call* call, NodeId id);

/// Whether this node's shards are open, and no leader that responds finds its replica behind.
runtime::Task<bool> HasCaughtUp(Call* call);

// The handlers. routes.cc has their paths, and docs/reference/http-api.md their parameters.
Handler GetStatus, GetHealth, GetMetrics, GetSlow, GetBreakers, ListJobs, GetLog, InjectFault;
Handler GetEncryption, RotateEncryptionKey;
Handler ListNodes, CreateJoinToken, DrainNode, UndrainNode, RemoveNode;
Handler GetSettings, ChangeSetting, RevokeCertificates;
Handler GetUpgrade, HoldVersion, FinalizeUpgrade, RestartMigrations;
Handler ListUsers, ChangeUsers, LogIn, CreateToken, GetAccessKey, GetAudit;
Handler GetConsoleAsset, GetSession, GetCluster, ExplainKeyspace, ControlDemoNode;
Handler ListKeys, GetKeyValue, RunSql, ListBuckets, ListObjects, CheckBucket;
Handler GetSizes, GetBucketSize;
Handler GetHistory, ListStatements, ListTopStatements, SignalStatement, ListCqlTables, RunCql;
Handler DownloadObject, UploadObject;
Handler BeginObjectUpload, UploadObjectPart, CompleteObjectUpload, AbortObjectUpload;
Handler StartVerifyRun, ListVerifyRuns, GetVerifyRun, CancelVerifyRun;
Handler ListMeshServices, GetMeshService, RegisterInstance, DeregisterInstance, DrainInstance;
Handler ApplyMeshPolicy, DeleteMeshPolicy, RollBackMeshPolicy, GetMeshPolicies, IssueIdentity;
Handler ListMeshProxies, GetMeshTraffic, GetMeshSettings, ChangeMeshSettings, RotateWorkloadCa;
Handler ListKeyspaces, CreateKeyspace, GetKeyspace, AlterKeyspace, DropKeyspace, TransferLeader;
Handler GetDigest, GetConflicts, GetLostWrites, BackUpKeyspace, RestoreKeyspace;
Handler GetHeat, SplitShard, MergeShards, ScatterShards, SetShardLimits, PlaceShards;
Handler TransactKeys, RemoveKeys, GetBftState, SendBftRequest, ReadFeed, FollowFeed;
Handler BeginTransaction, ListTransactions, GetTransaction, AbandonTransaction;
Handler DefineSaga, ListSagaDefinitions, StartSaga, ListSagas, GetSaga;
Handler SignalSaga, CancelSaga, RetrySagaStep, SkipSagaStep, TakeSagaTasks, SettleSagaTask;
Handler ListViews, CreateView, GetView, RebuildView, DropView, GetViewRow;
Handler ListStreams, CreateStream, GetStream, AlterStream, DeleteStream;
Handler ProduceRecords, FetchRecords, TrimStream, ListGroups, GetGroup;
Handler ListQueues, ReceiveMessages, SettleMessages, GetDeadLetters, RedriveQueue;
Handler AppendEvents, DeleteEventStream, PutSnapshot, EncryptEvents, ShredEvents;
Handler ReadEvents, FollowEvents, ListEventStreams, ListSubscriptions, VerifyEvents;

}  // namespace coterie::door::admin
