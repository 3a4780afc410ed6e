// COT_FEATURE(enumerator, the first format version that has it). See feature.h.

COT_FEATURE(kSharedEngine, 3)  // a node's Raft groups share a storage engine
COT_FEATURE(kQuiescence, 3)  // idle Raft groups stop their heartbeats
COT_FEATURE(kSessions, 3)  // forwarded requests carry their session
COT_FEATURE(kRecordsOnWire, 4)  // Raft entries are sent as their log records
COT_FEATURE(kAnyDoor, 4)  // nodes announce the address of any listener
COT_FEATURE(kAppointedLeaders, 5)  // primary-backup keyspaces
COT_FEATURE(kBirths, 6)  // a re-created group differs from the lost one
COT_FEATURE(kUsers, 6)  // users, roles and grants
COT_FEATURE(kRangeShards, 6)  // keyspaces partitioned by range
COT_FEATURE(kKvImports, 6)  // restores of key-value keyspaces
COT_FEATURE(kLogSessions, 6)  // sessions on keyspaces that have a log
COT_FEATURE(kPbft, 6)  // PBFT keyspaces
COT_FEATURE(kPbftMoves, 7)  // PBFT replica moves, range reads, multi-key writes
COT_FEATURE(kEvents, 7)  // event keyspaces
COT_FEATURE(kMultiLeader, 7)  // multi-leader keyspaces
COT_FEATURE(kStreams, 7)  // stream keyspaces
COT_FEATURE(kPolicies, 7)  // operators' settings in the control group
COT_FEATURE(kMinitransactions, 7)  // Redis commands as minitransactions
COT_FEATURE(kLocks, 7)  // key locks, and isolation below serializable
COT_FEATURE(kPbftGrowth, 8)  // a PBFT keyspace can gain replicas
COT_FEATURE(kSqlUserTypes, 8)  // user-defined types in SQL
COT_FEATURE(kPrimaryRelays, 8)  // replicas relay the primary's log
COT_FEATURE(kExpectations, 8)  // the records of node/control/expected.h
COT_FEATURE(kSparedCopies, 8)  // old epoch starts merge where no copy needs them
COT_FEATURE(kRowImports, 8)  // restores of streams and events
COT_FEATURE(kStreamDecisions, 8)  // transaction markers carry a decision number
COT_FEATURE(kKafkaConsumerProtocol, 8)  // the broker assigns a group's partitions
COT_FEATURE(kEventsTogether, 8)  // one record holds many Redis events
COT_FEATURE(kRangeTombstones, 8)  // deletes of whole key ranges
COT_FEATURE(kKeyspaceRenaming, 8)  // a range keyspace can be renamed, as views need
COT_FEATURE(kOutboxes, 9)  // outbox views
COT_FEATURE(kSqlInlineViews, 9)  // inline views in SQL
COT_FEATURE(kSagaGrpc, 9)  // saga steps that call gRPC services
COT_FEATURE(kEncryptedEvents, 9)  // event encryption, snapshots, ordered consumers
COT_FEATURE(kQueueMoves, 9)  // a queue's position can be moved
COT_FEATURE(kKafkaShareGroups, 9)  // Kafka's share groups
COT_FEATURE(kLostMinitransactions, 9)  // minitransactions lost with a primary are detected
COT_FEATURE(kTables, 10)  // wide-column keyspaces, and data centers
COT_FEATURE(kFiles, 10)  // file storage
COT_FEATURE(kOptionalRedisDatabase, 10)  // a Redis database number may be absent or change
COT_FEATURE(kUnicodeCase, 10)  // views convert letter case by Unicode's rules
COT_FEATURE(kSqlBindings, 10)  // what version 10 adds to the SQL catalog
COT_FEATURE(kSqlLargeRows, 10)  // SQL rows larger than one value
COT_FEATURE(kMesh, 10)  // the service registry
COT_FEATURE(kForwardedRedisJobs, 10)  // a replica forwards Redis jobs to its leader
COT_FEATURE(kExpiringKeyCounts, 10)  // a peer counts its Redis keys that expire
COT_FEATURE(kStreamedTransactions, 10)  // large transactions stream their writes
COT_FEATURE(kLostWritesCall, 10)  // the RPC about writes lost with a primary
COT_FEATURE(kLeaderLeases, 10)  // Raft leaders serve reads under a lease
COT_FEATURE(kDropRevokesGrants, 10)  // dropping a keyspace revokes its grants
COT_FEATURE(kBulkConnections, 10)  // bulk connections and their methods
COT_FEATURE(kShardTable, 10)  // Raft groups on reactors other than the first
COT_FEATURE(kReactorConnections, 10)  // a connection from each reactor of a peer
COT_FEATURE(kOldReaders, 10)  // historical readers are reported to a shard
COT_FEATURE(kLockHandover, 10)  // the log command that hands locks over
COT_FEATURE(kLagCall, 10)  // the RPC that reports lagging stream replicas
COT_FEATURE(kHandOverCall, 10)  // the RPC that transfers a partition's leadership
COT_FEATURE(kQueueDepth, 10)  // the request for a queue's depth
COT_FEATURE(kSqsMetadata, 10)  // stored metadata of SQS queues
COT_FEATURE(kTopicSettings, 10)  // further Kafka topic settings
COT_FEATURE(kWiderStreamSettings, 10)  // SQS settings, and wider values of older ones
COT_FEATURE(kStagedTxns, 10)  // the commands of model/kv/staged_txn.h
COT_FEATURE(kCommandOptions, 10)  // kv::CommandOptions on a proposal
COT_FEATURE(kServiceHostNames, 10)  // host names in the URLs of external services
COT_FEATURE(kReclaimingWrites, 11)  // the mark of a deletion's puts, which a full disk admits
COT_FEATURE(kRestoreSteps, 11)  // the mark of a keyspace's restore; restores of one table
COT_FEATURE(kRestoredAccessKeys, 11)  // users keep the access keys of a backup
COT_FEATURE(kSqlCommonTypes, 11)  // SQL definitions that resolve mixed types as PostgreSQL does
COT_FEATURE(kSqlStatistics, 11)  // stored statistics of SQL tables, and the RPC that announces them
COT_FEATURE(kEmptiedCells, 11)  // an expired cell of a table without its value
COT_FEATURE(kMeshRules, 11)  // known callers, consent to routes, and further fields of the mesh
// keyspaces and buckets with default redundancy follow the cluster
COT_FEATURE(kDefaultReplicas, 11)
// chunks name their buckets, and are converted to their redundancy
COT_FEATURE(kChunkConversions, 11)
COT_FEATURE(kSharedBlobs, 11)  // copies of an object share its blobs
COT_FEATURE(kMarkedUploads, 11)  // the garbage row of an upload differs from that of a deleted blob
COT_FEATURE(kFeedWaits, 11)  // an idle change feed waits at the shards for a write
COT_FEATURE(kScanPrograms, 11)  // reads that filter and aggregate SQL rows at the shard
COT_FEATURE(kUserLimits, 11)  // a user's limits on connections and requests
// a transaction numbers its writes, and can take back streamed ones
COT_FEATURE(kWriteSequences, 11)
// leases on the SQL catalog, and the record of what a version changed
COT_FEATURE(kCatalogLeases, 11)
COT_FEATURE(kSqlRoutines, 11)  // PL/pgSQL, procedures, aggregates, and further forms of functions
COT_FEATURE(kSqlTriggers, 11)  // triggers, options of views, and deferrable unique constraints
COT_FEATURE(kSqlDomains, 11)  // domains and composite types
COT_FEATURE(kSqlOwnership, 11)  // owners, privileges beyond tables, nested roles, and row security
COT_FEATURE(kSqlPartitions, 11)  // partitioned tables, and further options of tables and indexes
COT_FEATURE(kSqlMoreBuiltins, 11)  // the SQL types and functions that version 10 lacks
COT_FEATURE(kSqlRangeTypes, 11)  // users' range types, and exclusion constraints
COT_FEATURE(kSqlIndexMethods, 11)  // inverted indexes, and the other access methods
COT_FEATURE(kSqlTextSearch, 11)  // text search configurations and dictionaries
COT_FEATURE(kSqlExtensions, 11)  // extensions that bring types and operators
COT_FEATURE(kSqlCollations, 11)  // ICU collations
COT_FEATURE(kSqlActivity, 11)  // the RPCs that list and stop SQL sessions and statements
COT_FEATURE(kSpanCommits, 11)  // one log entry ends a large transaction in a shard
COT_FEATURE(kSpanIntents, 11)  // deletes of a span within a transaction
COT_FEATURE(kIngestion, 11)  // sorted blocks that bypass the intents
COT_FEATURE(kBatchedResolution, 11)  // resolutions of intents that ride on other entries
COT_FEATURE(kConditionalWrites, 11)  // writes that require their key to be absent
COT_FEATURE(kRedisModel, 11)  // the state machine, commands and records of `--model redis`
COT_FEATURE(kRedisLongElements, 11)  // elements of Redis collections that are stored in chunks
COT_FEATURE(kRedis8, 11)  // what the commands of Redis 7.2 to 8 store and forward
COT_FEATURE(kMapDeltas, 11)  // the cluster map is stored and sent as changes; batches of commands
COT_FEATURE(kLargeClusters, 11)  // more than 100 nodes, which follow the map outside its group
COT_FEATURE(kLoadReports, 11)  // nodes report their load to the control leader
COT_FEATURE(kManyRangeShards, 11)  // more than 1,024 shards in a range keyspace
COT_FEATURE(kPlacement, 11)  // confinement to data centers, preferred leaders, non-voting replicas
COT_FEATURE(kLeaderlessSplits, 11)  // leaderless shards split as they grow
COT_FEATURE(kChunksByNode, 11)  // the index of the chunks that each node has
COT_FEATURE(kTraceContext, 11)  // calls between nodes carry the trace of their request
COT_FEATURE(kBackupSchedules, 11)  // backup schedules in the control group
// encrypted files, the mark of a node that has a key, and S3's AES256
COT_FEATURE(kEncryptionAtRest, 11)
COT_FEATURE(kLogins, 11)  // OpenID Connect, stored access keys, and revoked tokens
// the Paxos registers of tables on reactors other than the first
COT_FEATURE(kTableRegisterReactors, 11)
COT_FEATURE(kBucketRules, 11)  // conditions in bucket policies, object lock, and notifications
COT_FEATURE(kFileAttributes, 11)  // permissions, owners and access times of files
COT_FEATURE(kSnsTopics, 11)  // SNS topics and their subscriptions
COT_FEATURE(kKafkaAdministration, 11)  // what Kafka's administration requests store
COT_FEATURE(kCqlIndexOptions, 11)  // the classes and options of CQL indexes
COT_FEATURE(kCqlViews, 11)  // the materialized views of CQL tables
COT_FEATURE(kConsulQueries, 11)  // Consul's prepared queries and user events
COT_FEATURE(kFilePermissions, 12)  // buckets that enforce the permissions of their files
COT_FEATURE(kStrictGrants, 12)  // grants on cql:* and redis:*; DROP TABLE can revoke grants
COT_FEATURE(kCqlExactClustering, 12)  // rows keep the scale of decimal clustering values
COT_FEATURE(kFailedAgentChecks, 12)  // the unchecked instances of a failed agent are critical
COT_FEATURE(kSpreadAllData, 12)  // chunks, voters and all replicas spread over data centers
COT_FEATURE(kDeadNodes, 12)  // the map marks nodes whose replicas are rebuilt elsewhere
COT_FEATURE(kEarlyMapTree, 12)  // a cluster is large above kSmallClusterNodesMax nodes
COT_FEATURE(kFixedSnapshots, 12)  // a reader settles its time before its first read
COT_FEATURE(kQueuesStartAtEnd, 12)  // share.auto.offset.reset=latest
COT_FEATURE(kStreamCleanup, 12)  // stored compaction state; offsets and producer names expire
COT_FEATURE(kSegmentFiles, 12)  // the large batches of streams lie in segment files
COT_FEATURE(kRegisterPurge, 12)  // acceptors remove the registers of deleted keys
COT_FEATURE(kRecordPurge, 12)  // range shards list the owners of their intents
COT_FEATURE(kIndivisibleShards, 12)  // a range shard says that it cannot be halved
COT_FEATURE(kHistoryHolds, 12)  // backups and archives hold history under their names
COT_FEATURE(kStagedRestores, 12)  // a restore fills a hidden keyspace, then swaps it in
COT_FEATURE(kKeyedMessageIds, 12)  // the deduplication ID of an HTTP message includes its key
COT_FEATURE(kPublishSequences, 12)  // Redis pub/sub messages between nodes are numbered
COT_FEATURE(kReplyParts, 12)  // a large reply to a forwarded Redis command is sent in parts
COT_FEATURE(kRedisNoTouch, 12)  // a forwarded command carries CLIENT NO-TOUCH
COT_FEATURE(kRedisKeyHolds, 12)  // MOVE holds its key at the leader
COT_FEATURE(kRedisReservations, 12)  // blocked clients reserve keys, and retry on several
COT_FEATURE(kRedisCollectionFeeds, 12)  // feeds of the Redis model show collections
COT_FEATURE(kOidcProviders, 12)  // several OpenID Connect providers and clients
COT_FEATURE(kRebuilds, 12)  // Raft replicas are compared, and damaged stores are rebuilt
COT_FEATURE(kRedisFlushall, 12)  // the setting redis_flushall
COT_FEATURE(kRedisEntryHashes, 12)  // XADD IDMPAUTO stores the hash that Redis computes
COT_FEATURE(kRedisResidentRecords, 12)  // checkpoints without versions, and clearing a store
COT_FEATURE(kRedisPacking, 12)  // packed collections, and effects that splice a record
COT_FEATURE(kSqlPartitionActions, 12)  // referential actions are disabled for each partition
COT_FEATURE(kSqlNames, 12)  // definitions have `exact_names`, and objects `follows_path`
COT_FEATURE(kSqlExactGrants, 12)  // a grant implies no more than it does in PostgreSQL
COT_FEATURE(kSqlValueRecords, 12)  // indexes that record what they have computed for each row
COT_FEATURE(kSqlKeyTypes, 12)  // B-trees compare as their operator class does
COT_FEATURE(kEventRuns, 12)  // the events of an append share engine records
COT_FEATURE(kSqlAmcheck, 12)  // the extension amcheck
COT_FEATURE(kSqlInsertLogs, 12)  // a table with an outbox logs its inserts
COT_FEATURE(kSqlRowVersions, 12)  // rows end with their xmin
COT_FEATURE(kFoundingVersion, 12)  // a Bootstrap command names the first active version
COT_FEATURE(kSqlTextRules, 12)  // definitions with PostgreSQL's regular expressions
COT_FEATURE(kSnsRegions, 12)  // new SNS topics have one of Amazon's regions in their ARN
COT_FEATURE(kSqlDatabaseOptions, 12)  // templates, locales and renames of databases
COT_FEATURE(kSqlExtendedStatistics, 12)  // the objects of CREATE STATISTICS
COT_FEATURE(kSqlBoundFields, 12)  // stored ROW() values and reg* literals follow their objects
COT_FEATURE(kCqlStaleEntries, 12)  // a replica leaves stale entries out of a read
COT_FEATURE(kSqlLocks, 12)  // table locks, and the waits for them and for advisory locks
COT_FEATURE(kMovedRows, 12)  // the removal of a row says where an update has moved it
COT_FEATURE(kKeyLists, 12)  // one request reads or locks a sorted list of keys
COT_FEATURE(kIngestedRuns, 12)  // large updates and deletions flush sorted blocks
COT_FEATURE(kSqlEffects, 12)  // SQL transactions publish, consume and append, through a relay
COT_FEATURE(kTopicViews, 12)  // views of a topic; definitions that call functions of schema coterie
COT_FEATURE(kLogicalReplication, 12)  // publications, replication slots and logical messages
COT_FEATURE(kSqlVectors, 12)  // the extension vector, with its types and indexes
COT_FEATURE(kSqlSettingNames, 12)  // roles, databases and functions store the newest settings
COT_FEATURE(kKafka44Settings, 12)  // the topic settings that Kafka 4.4 added
COT_FEATURE(kRedisDatabaseGrants, 13)  // grants on redis:databases
COT_FEATURE(kWidenedRights, 13)  // users and roles record when they last gained a right
COT_FEATURE(kErasableEventKeys, 13)  // a backup erases shredded event keys from earlier ones
COT_FEATURE(kWorldReadableBuckets, 13)  // every node clears Bucket.world_readable
COT_FEATURE(kNewUserNames, 13)  // users record that they got their names from this version on
COT_FEATURE(kSqlPublicConnect, 13)  // roles and databases are marked for PUBLIC's default CONNECT
COT_FEATURE(kClosedToRedisPatterns, 13)  // keyspaces that may hold etcd's keys are marked
COT_FEATURE(kNodeKeys, 13)  // the map has each node's public key, which its connections prove
