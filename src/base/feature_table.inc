// COT_FEATURE(enumerator, the first format version that has it). See feature.h.

COT_FEATURE(kRedisDatabaseGrants, 13)  // grants on redis:databases
COT_FEATURE(kWidenedRights, 13)  // users and roles record when they last gained a right
COT_FEATURE(kErasableEventKeys, 13)  // a backup erases shredded event keys from earlier ones
COT_FEATURE(kWorldReadableBuckets, 13)  // every node clears Bucket.world_readable
COT_FEATURE(kNewUserNames, 13)  // users record that they got their names from this version on
COT_FEATURE(kSqlPublicConnect, 13)  // roles and databases are marked for PUBLIC's default CONNECT
COT_FEATURE(kClosedToRedisPatterns, 13)  // keyspaces that may hold etcd's keys are marked
COT_FEATURE(kNodeKeys, 13)  // the map has each node's public key, which its connections prove
COT_FEATURE(kCqlCheckedEntries, 13)  // a CQL schema says that its indexes and views miss no rows
COT_FEATURE(kWithdrawnSettings, 13)  // stored values of settings that no longer exist are removed
