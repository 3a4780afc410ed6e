#pragma once

// What each format version adds to commands, records and messages. A released version is closed: a
// new feature gets the next one, and raises kNewestVersion (node/host/config.h) to it.

#include <cstdint>

namespace coterie {

/// Something that nodes of older versions cannot read. The enumerators' values are never stored.
enum class Feature : std::uint8_t {
  kSharedEngine,           ///< a node's Raft groups share a storage engine
  kQuiescence,             ///< idle Raft groups stop their heartbeats
  kSessions,               ///< forwarded requests carry their session
  kRecordsOnWire,          ///< Raft entries are sent as their log records
  kAnyDoor,                ///< nodes announce the address of any listener
  kAppointedLeaders,       ///< primary-backup keyspaces
  kBirths,                 ///< a re-created group differs from the lost one
  kUsers,                  ///< users, roles and grants
  kRangeShards,            ///< keyspaces partitioned by range
  kKvImports,              ///< restores of key-value keyspaces
  kLogSessions,            ///< sessions on keyspaces that have a log
  kPbft,                   ///< PBFT keyspaces
  kPbftMoves,              ///< PBFT replica moves, range reads, multi-key writes
  kEvents,                 ///< event keyspaces
  kMultiLeader,            ///< multi-leader keyspaces
  kStreams,                ///< stream keyspaces
  kPolicies,               ///< operators' settings in the control group
  kMinitransactions,       ///< Redis commands as minitransactions
  kLocks,                  ///< key locks, and isolation below serializable
  kPbftGrowth,             ///< a PBFT keyspace can gain replicas
  kSqlUserTypes,           ///< user-defined types in SQL
  kPrimaryRelays,          ///< replicas relay the primary's log
  kExpectations,           ///< the records of node/control/expected.h
  kSparedCopies,           ///< old epoch starts merge where no copy needs them
  kRowImports,             ///< restores of streams and events
  kStreamDecisions,        ///< transaction markers carry a decision number
  kKafkaConsumerProtocol,  ///< the broker assigns a group's partitions
  kEventsTogether,         ///< one record holds many Redis events
  kRangeTombstones,        ///< deletes of whole key ranges
  kKeyspaceRenaming,       ///< a range keyspace can be renamed, as views need
  kOutboxes,               ///< outbox views
  kSqlInlineViews,         ///< inline views in SQL
  kSagaGrpc,               ///< saga steps that call gRPC services
  kEncryptedEvents,        ///< event encryption, snapshots, ordered consumers
  kQueueMoves,             ///< a queue's position can be moved
  kKafkaShareGroups,       ///< Kafka's share groups
  kLostMinitransactions,   ///< minitransactions lost with a primary are detected
  kTables,                 ///< wide-column keyspaces, and data centers
  kFiles,                  ///< file storage
  kOptionalRedisDatabase,  ///< a Redis database number may be absent or change
  kUnicodeCase,            ///< views convert letter case by Unicode's rules
  kSqlBindings,            ///< what version 10 adds to the SQL catalog
  kSqlLargeRows,           ///< SQL rows larger than one value
  kMesh,                   ///< the service registry
  kForwardedRedisJobs,     ///< a replica forwards Redis jobs to its leader
  kExpiringKeyCounts,      ///< a peer counts its Redis keys that expire
  kStreamedTransactions,   ///< large transactions stream their writes
  kLostWritesCall,         ///< the RPC about writes lost with a primary
  kLeaderLeases,           ///< Raft leaders serve reads under a lease
  kDropRevokesGrants,      ///< dropping a keyspace revokes its grants
  kBulkConnections,        ///< bulk connections and their methods
  kShardTable,             ///< Raft groups on reactors other than the first
  kReactorConnections,     ///< a connection from each reactor of a peer
  kOldReaders,             ///< historical readers are reported to a shard
  kLockHandover,           ///< the log command that hands locks over
  kLagCall,                ///< the RPC that reports lagging stream replicas
  kHandOverCall,           ///< the RPC that transfers a partition's leadership
  kQueueDepth,             ///< the request for a queue's depth
  kSqsMetadata,            ///< stored metadata of SQS queues
  kTopicSettings,          ///< further Kafka topic settings
  kWiderStreamSettings,    ///< SQS settings, and wider values of older ones
  kStagedTxns,             ///< the commands of model/kv/staged_txn.h
  kCommandOptions,         ///< kv::CommandOptions on a proposal
  kServiceHostNames,       ///< host names in the URLs of external services
  kReclaimingWrites,       ///< the mark of a deletion's puts, which a full disk admits
  kRestoreSteps,           ///< the mark of a keyspace's restore; restores of one table
  kRestoredAccessKeys,     ///< users keep the access keys of a backup
  kSqlCommonTypes,         ///< SQL definitions that resolve mixed types as PostgreSQL does
  kSqlStatistics,          ///< stored statistics of SQL tables, and the RPC that announces them
  kEmptiedCells,           ///< an expired cell of a table without its value
  kMeshRules,              ///< known callers, consent to routes, and further fields of the mesh
  kDefaultReplicas,        ///< keyspaces and buckets with default redundancy follow the cluster
  kChunkConversions,       ///< chunks name their buckets, and are converted to their redundancy
  kSharedBlobs,            ///< copies of an object share its blobs
  kMarkedUploads,          ///< the garbage row of an upload differs from that of a deleted blob
  kFeedWaits,              ///< an idle change feed waits at the shards for a write
  kScanPrograms,           ///< reads that filter and aggregate SQL rows at the shard
  kUserLimits,             ///< a user's limits on connections and requests
  kWriteSequences,         ///< a transaction numbers its writes, and can take back streamed ones
  kCatalogLeases,          ///< leases on the SQL catalog, and the record of what a version changed
  kSqlRoutines,            ///< PL/pgSQL, procedures, aggregates, and further forms of functions
  kSqlTriggers,            ///< triggers, options of views, and deferrable unique constraints
  kSqlDomains,             ///< domains and composite types
  kSqlOwnership,           ///< owners, privileges beyond tables, nested roles, and row security
  kSqlPartitions,          ///< partitioned tables, and further options of tables and indexes
  kSqlMoreBuiltins,        ///< the SQL types and functions that version 10 lacks
  kSqlRangeTypes,          ///< users' range types, and exclusion constraints
  kSqlIndexMethods,        ///< inverted indexes, and the other access methods
  kSqlTextSearch,          ///< text search configurations and dictionaries
  kSqlExtensions,          ///< extensions that bring types and operators
  kSqlCollations,          ///< ICU collations
  kSqlActivity,            ///< the RPCs that list and stop SQL sessions and statements
  kSpanCommits,            ///< one log entry ends a large transaction in a shard
  kSpanIntents,            ///< deletes of a span within a transaction
  kIngestion,              ///< sorted blocks that bypass the intents
  kBatchedResolution,      ///< resolutions of intents that ride on other entries
  kConditionalWrites,      ///< writes that require their key to be absent
  kRedisModel,             ///< the state machine, commands and records of `--model redis`
  kRedisLongElements,      ///< elements of Redis collections that are stored in chunks
  kRedis8,                 ///< what the commands of Redis 7.2 to 8 store and forward
  kMapDeltas,              ///< the cluster map is stored and sent as changes; batches of commands
  kLargeClusters,          ///< more than 100 nodes, which follow the map outside its group
  kLoadReports,            ///< nodes report their load to the control leader
  kManyRangeShards,        ///< more than 1,024 shards in a range keyspace
  kPlacement,              ///< confinement to data centers, preferred leaders, non-voting replicas
  kLeaderlessSplits,       ///< leaderless shards split as they grow
  kChunksByNode,           ///< the index of the chunks that each node has
  kTraceContext,           ///< calls between nodes carry the trace of their request
  kBackupSchedules,        ///< backup schedules in the control group
  kEncryptionAtRest,       ///< encrypted files, the mark of a node that has a key, and S3's AES256
  kLogins,                 ///< OpenID Connect, stored access keys, and revoked tokens
  kTableRegisterReactors,  ///< the Paxos registers of tables on reactors other than the first
  kBucketRules,            ///< conditions in bucket policies, object lock, and notifications
  kFileAttributes,         ///< permissions, owners and access times of files
  kSnsTopics,              ///< SNS topics and their subscriptions
  kKafkaAdministration,    ///< what Kafka's administration requests store
  kCqlIndexOptions,        ///< the classes and options of CQL indexes
  kCqlViews,               ///< the materialized views of CQL tables
  kConsulQueries,          ///< Consul's prepared queries and user events
  kCount,                  ///< not a feature
};

struct FeatureVersion {
  Feature feature;
  std::uint32_t version;
};

/// In the order of the enum.
inline constexpr FeatureVersion kFeatureVersions[] = {
    {Feature::kSharedEngine, 3},
    {Feature::kQuiescence, 3},
    {Feature::kSessions, 3},
    {Feature::kRecordsOnWire, 4},
    {Feature::kAnyDoor, 4},
    {Feature::kAppointedLeaders, 5},
    {Feature::kBirths, 6},
    {Feature::kUsers, 6},
    {Feature::kRangeShards, 6},
    {Feature::kKvImports, 6},
    {Feature::kLogSessions, 6},
    {Feature::kPbft, 6},
    {Feature::kPbftMoves, 7},
    {Feature::kEvents, 7},
    {Feature::kMultiLeader, 7},
    {Feature::kStreams, 7},
    {Feature::kPolicies, 7},
    {Feature::kMinitransactions, 7},
    {Feature::kLocks, 7},
    {Feature::kPbftGrowth, 8},
    {Feature::kSqlUserTypes, 8},
    {Feature::kPrimaryRelays, 8},
    {Feature::kExpectations, 8},
    {Feature::kSparedCopies, 8},
    {Feature::kRowImports, 8},
    {Feature::kStreamDecisions, 8},
    {Feature::kKafkaConsumerProtocol, 8},
    {Feature::kEventsTogether, 8},
    {Feature::kRangeTombstones, 8},
    {Feature::kKeyspaceRenaming, 8},
    {Feature::kOutboxes, 9},
    {Feature::kSqlInlineViews, 9},
    {Feature::kSagaGrpc, 9},
    {Feature::kEncryptedEvents, 9},
    {Feature::kQueueMoves, 9},
    {Feature::kKafkaShareGroups, 9},
    {Feature::kLostMinitransactions, 9},
    {Feature::kTables, 10},
    {Feature::kFiles, 10},
    {Feature::kOptionalRedisDatabase, 10},
    {Feature::kUnicodeCase, 10},
    {Feature::kSqlBindings, 10},
    {Feature::kSqlLargeRows, 10},
    {Feature::kMesh, 10},
    {Feature::kForwardedRedisJobs, 10},
    {Feature::kExpiringKeyCounts, 10},
    {Feature::kStreamedTransactions, 10},
    {Feature::kLostWritesCall, 10},
    {Feature::kLeaderLeases, 10},
    {Feature::kDropRevokesGrants, 10},
    {Feature::kBulkConnections, 10},
    {Feature::kShardTable, 10},
    {Feature::kReactorConnections, 10},
    {Feature::kOldReaders, 10},
    {Feature::kLockHandover, 10},
    {Feature::kLagCall, 10},
    {Feature::kHandOverCall, 10},
    {Feature::kQueueDepth, 10},
    {Feature::kSqsMetadata, 10},
    {Feature::kTopicSettings, 10},
    {Feature::kWiderStreamSettings, 10},
    {Feature::kStagedTxns, 10},
    {Feature::kCommandOptions, 10},
    {Feature::kServiceHostNames, 10},
    {Feature::kReclaimingWrites, 11},
    {Feature::kRestoreSteps, 11},
    {Feature::kRestoredAccessKeys, 11},
    {Feature::kSqlCommonTypes, 11},
    {Feature::kSqlStatistics, 11},
    {Feature::kEmptiedCells, 11},
    {Feature::kMeshRules, 11},
    {Feature::kDefaultReplicas, 11},
    {Feature::kChunkConversions, 11},
    {Feature::kSharedBlobs, 11},
    {Feature::kMarkedUploads, 11},
    {Feature::kFeedWaits, 11},
    {Feature::kScanPrograms, 11},
    {Feature::kUserLimits, 11},
    {Feature::kWriteSequences, 11},
    {Feature::kCatalogLeases, 11},
    {Feature::kSqlRoutines, 11},
    {Feature::kSqlTriggers, 11},
    {Feature::kSqlDomains, 11},
    {Feature::kSqlOwnership, 11},
    {Feature::kSqlPartitions, 11},
    {Feature::kSqlMoreBuiltins, 11},
    {Feature::kSqlRangeTypes, 11},
    {Feature::kSqlIndexMethods, 11},
    {Feature::kSqlTextSearch, 11},
    {Feature::kSqlExtensions, 11},
    {Feature::kSqlCollations, 11},
    {Feature::kSqlActivity, 11},
    {Feature::kSpanCommits, 11},
    {Feature::kSpanIntents, 11},
    {Feature::kIngestion, 11},
    {Feature::kBatchedResolution, 11},
    {Feature::kConditionalWrites, 11},
    {Feature::kRedisModel, 11},
    {Feature::kRedisLongElements, 11},
    {Feature::kRedis8, 11},
    {Feature::kMapDeltas, 11},
    {Feature::kLargeClusters, 11},
    {Feature::kLoadReports, 11},
    {Feature::kManyRangeShards, 11},
    {Feature::kPlacement, 11},
    {Feature::kLeaderlessSplits, 11},
    {Feature::kChunksByNode, 11},
    {Feature::kTraceContext, 11},
    {Feature::kBackupSchedules, 11},
    {Feature::kEncryptionAtRest, 11},
    {Feature::kLogins, 11},
    {Feature::kTableRegisterReactors, 11},
    {Feature::kBucketRules, 11},
    {Feature::kFileAttributes, 11},
    {Feature::kSnsTopics, 11},
    {Feature::kKafkaAdministration, 11},
    {Feature::kCqlIndexOptions, 11},
    {Feature::kCqlViews, 11},
    {Feature::kConsulQueries, 11},
};

static_assert(
    [] {
      int next = 0;
      for (const FeatureVersion& row : kFeatureVersions) {
        if (static_cast<int>(row.feature) != next++) return false;
      }
      return next == static_cast<int>(Feature::kCount);
    }(),
    "kFeatureVersions needs one row for each feature, in the order of the enum.");

/// The first format version that has `feature`.
constexpr std::uint32_t MinVersionOf(Feature feature) {
  return kFeatureVersions[static_cast<int>(feature)].version;
}

/// Whether format `version` has `feature`. A node may write or send a feature only if the cluster's
/// active version has it.
constexpr bool HasFeature(std::uint32_t version, Feature feature) {
  return version >= MinVersionOf(feature);
}

constexpr bool HasAllFeatures(std::uint32_t version) {
  for (const FeatureVersion& row : kFeatureVersions) {
    if (!HasFeature(version, row.feature)) return false;
  }
  return true;
}

}  // namespace coterie
