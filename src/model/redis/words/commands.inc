// Every core command of Redis 8.8, SENTINEL and COTERIE:
// COT_COMMAND(id, name, arity, flags, first key, last key, key step, group, kinds that serve it,
//             why leaderless keyspaces do not).

// -- connection
COT_COMMAND(kAuth, "auth", -2, kFast | kNoScript, 0, 0, 0, "connection", kDoor, kPlain)
COT_COMMAND(kClient, "client", -2, 0, 0, 0, 0, "connection", kDoor, kPlain)
COT_COMMAND(kEcho, "echo", 2, kFast, 0, 0, 0, "connection", kDoor, kPlain)
COT_COMMAND(kHello, "hello", -1, kFast | kNoScript, 0, 0, 0, "connection", kDoor, kPlain)
COT_COMMAND(kPing, "ping", -1, kFast | kSubscribed, 0, 0, 0, "connection", kDoor, kPlain)
COT_COMMAND(kQuit, "quit", -1, kFast | kNoScript | kSubscribed, 0, 0, 0, "connection", kDoor,
            kPlain)
COT_COMMAND(kReset, "reset", 1, kFast | kNoScript | kSubscribed, 0, 0, 0, "connection", kDoor,
            kPlain)
COT_COMMAND(kSelect, "select", 2, kFast, 0, 0, 0, "connection", kDoor, kPlain)

// -- server
COT_COMMAND(kAcl, "acl", -2, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kBgrewriteaof, "bgrewriteaof", 1, kAdmin | kNoScript, 0, 0, 0, "server", kNobody,
            kRedisOnly)
COT_COMMAND(kBgsave, "bgsave", -1, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kCommand, "command", -1, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kConfig, "config", -2, 0, 0, 0, 0, "server", kDoor | kKv, kPlain)
COT_COMMAND(kDbsize, "dbsize", 1, kRead | kFast, 0, 0, 0, "server", kAll, kPlain)
COT_COMMAND(kDebug, "debug", -2, kAdmin | kNoScript, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kFailover, "failover", -1, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kFlushall, "flushall", -1, kWrite, 0, 0, 0, "server", kAll, kPlain)
COT_COMMAND(kFlushdb, "flushdb", -1, kWrite, 0, 0, 0, "server", kAll, kPlain)
COT_COMMAND(kHotkeys, "hotkeys", -2, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kInfo, "info", -1, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kLastsave, "lastsave", 1, kFast, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kLatency, "latency", -2, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kLolwut, "lolwut", -1, kRead | kFast, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kMemory, "memory", -2, 0, 0, 0, 0, "server", kDoor | kOrdered, kPlain)
COT_COMMAND(kModule, "module", -2, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kMonitor, "monitor", 1, kAdmin | kNoScript, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kPsync, "psync", -3, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kReplconf, "replconf", -1, kAdmin | kNoScript, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kReplicaof, "replicaof", 3, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kRestoreAsking, "restore-asking", -4, kWrite | kOom, 1, 1, 1, "server", kKv,
            kSerialized)
COT_COMMAND(kRole, "role", 1, kFast | kNoScript, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kSave, "save", 1, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kShutdown, "shutdown", -1, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kSlaveof, "slaveof", 3, kAdmin | kNoScript, 0, 0, 0, "server", kNobody, kRedisOnly)
COT_COMMAND(kSlowlog, "slowlog", -2, 0, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kSwapdb, "swapdb", 3, kWrite | kFast, 0, 0, 0, "server", kNobody, kPromises)
COT_COMMAND(kSync, "sync", 1, kAdmin | kNoScript, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kTime, "time", 1, kFast, 0, 0, 0, "server", kDoor, kPlain)
COT_COMMAND(kTrimslots, "trimslots", -5, kWrite, 0, 0, 0, "server", kNobody, kRedisOnly)

// -- coterie
COT_COMMAND(kCoterie, "coterie", -2, 0, 0, 0, 0, "coterie", kDoor, kPlain)

// Also spelled `COTERIE DELIF ...`, for clients that do not know their names.
COT_COMMAND(kDelif, "delif", 3, kWrite | kFast, 1, 1, 1, "coterie", kOrdered, kDecides)
COT_COMMAND(kPexpireif, "pexpireif", 4, kWrite | kFast, 1, 1, 1, "coterie", kOrdered, kDecides)

// -- generic
COT_COMMAND(kCopy, "copy", -3, kWrite | kOom, 1, 2, 1, "generic", kKv, kDecides)
COT_COMMAND(kDel, "del", -2, kWrite, 1, -1, 1, "generic", kAll, kPlain)
COT_COMMAND(kDump, "dump", 2, kRead, 1, 1, 1, "generic", kKv, kSerialized)
COT_COMMAND(kExists, "exists", -2, kRead | kFast, 1, -1, 1, "generic", kAll, kPlain)
COT_COMMAND(kExpire, "expire", -3, kWrite | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kExpireat, "expireat", -3, kWrite | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kExpiretime, "expiretime", 2, kRead | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kKeys, "keys", 2, kRead, 0, 0, 0, "generic", kAll, kPlain)
COT_COMMAND(kMigrate, "migrate", -6, kWrite | kMovable, 3, 3, 1, "generic", kNobody, kSerialized)
COT_COMMAND(kMove, "move", 3, kWrite | kFast, 1, 1, 1, "generic", kKv, kDecides)
COT_COMMAND(kObject, "object", -2, 0, 0, 0, 0, "generic", kAll, kPlain)
COT_COMMAND(kPersist, "persist", 2, kWrite | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kPexpire, "pexpire", -3, kWrite | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kPexpireat, "pexpireat", -3, kWrite | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kPexpiretime, "pexpiretime", 2, kRead | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kPttl, "pttl", 2, kRead | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kRandomkey, "randomkey", 1, kRead, 0, 0, 0, "generic", kAll, kPlain)
COT_COMMAND(kRename, "rename", 3, kWrite, 1, 2, 1, "generic", kKv, kDecides)
COT_COMMAND(kRenamenx, "renamenx", 3, kWrite | kFast, 1, 2, 1, "generic", kKv, kDecides)
COT_COMMAND(kRestore, "restore", -4, kWrite | kOom, 1, 1, 1, "generic", kKv, kSerialized)
COT_COMMAND(kScan, "scan", -2, kRead, 0, 0, 0, "generic", kAll, kPlain)
COT_COMMAND(kSort, "sort", -2, kWrite | kOom | kMovable, 1, 1, 1, "generic", kKv, kComputes)
COT_COMMAND(kSortRo, "sort_ro", -2, kRead | kMovable, 1, 1, 1, "generic", kKv, kNotServed)
COT_COMMAND(kTouch, "touch", -2, kRead | kFast, 1, -1, 1, "generic", kAll, kPlain)
COT_COMMAND(kTtl, "ttl", 2, kRead | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kType, "type", 2, kRead | kFast, 1, 1, 1, "generic", kAll, kPlain)
COT_COMMAND(kUnlink, "unlink", -2, kWrite | kFast, 1, -1, 1, "generic", kAll, kPlain)
COT_COMMAND(kWait, "wait", 3, 0, 0, 0, 0, "generic", kDoor, kPlain)
COT_COMMAND(kWaitaof, "waitaof", 4, 0, 0, 0, 0, "generic", kDoor, kPlain)

// -- string
COT_COMMAND(kAppend, "append", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kOrdered, kComputes)
COT_COMMAND(kDecr, "decr", 2, kWrite | kOom | kFast, 1, 1, 1, "string", kCrdt | kOrdered, kPlain)
COT_COMMAND(kDecrby, "decrby", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kCrdt | kOrdered,
            kPlain)
COT_COMMAND(kDelex, "delex", -2, kWrite | kFast, 1, 1, 1, "string", kOrdered, kDecides)
COT_COMMAND(kDigest, "digest", 2, kRead | kFast, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kGet, "get", 2, kRead | kFast, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kGetdel, "getdel", 2, kWrite | kFast, 1, 1, 1, "string", kOrdered, kDecides)
COT_COMMAND(kGetex, "getex", -2, kWrite | kFast, 1, 1, 1, "string", kCells | kOrdered, kPlain)
COT_COMMAND(kGetrange, "getrange", 4, kRead, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kGetset, "getset", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kOrdered, kDecides)
COT_COMMAND(kIncr, "incr", 2, kWrite | kOom | kFast, 1, 1, 1, "string", kCrdt | kOrdered, kPlain)
COT_COMMAND(kIncrby, "incrby", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kCrdt | kOrdered,
            kPlain)
COT_COMMAND(kIncrbyfloat, "incrbyfloat", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kOrdered,
            kComputes)
COT_COMMAND(kIncrex, "increx", -2, kWrite | kOom | kFast, 1, 1, 1, "string", kOrdered, kComputes)
COT_COMMAND(kLcs, "lcs", -3, kRead, 1, 2, 1, "string", kKv, kNotServed)
COT_COMMAND(kMget, "mget", -2, kRead | kFast, 1, -1, 1, "string", kAll, kPlain)
COT_COMMAND(kMset, "mset", -3, kWrite | kOom, 1, -1, 2, "string", kAll, kPlain)
COT_COMMAND(kMsetex, "msetex", -4, kWrite | kOom | kMovable, 0, 0, 0, "string", kOrdered, kDecides)
COT_COMMAND(kMsetnx, "msetnx", -3, kWrite | kOom, 1, -1, 2, "string", kOrdered, kDecides)
COT_COMMAND(kPsetex, "psetex", 4, kWrite | kOom, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kSet, "set", -3, kWrite | kOom, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kSetex, "setex", 4, kWrite | kOom, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kSetnx, "setnx", 3, kWrite | kOom | kFast, 1, 1, 1, "string", kOrdered, kDecides)
COT_COMMAND(kSetrange, "setrange", 4, kWrite | kOom, 1, 1, 1, "string", kOrdered, kComputes)
COT_COMMAND(kStrlen, "strlen", 2, kRead | kFast, 1, 1, 1, "string", kAll, kPlain)
COT_COMMAND(kSubstr, "substr", 4, kRead, 1, 1, 1, "string", kAll, kPlain)

// -- hash
COT_COMMAND(kHdel, "hdel", -3, kWrite | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHexists, "hexists", 3, kRead | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHexpire, "hexpire", -6, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHexpireat, "hexpireat", -6, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHexpiretime, "hexpiretime", -5, kRead | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHget, "hget", 3, kRead | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHgetall, "hgetall", 2, kRead, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHgetdel, "hgetdel", -5, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHgetex, "hgetex", -5, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHincrby, "hincrby", 4, kWrite | kOom | kFast, 1, 1, 1, "hash", kCrdt | kKv, kPlain)
COT_COMMAND(kHincrbyfloat, "hincrbyfloat", 4, kWrite | kOom | kFast, 1, 1, 1, "hash", kKv,
            kComputes)
COT_COMMAND(kHkeys, "hkeys", 2, kRead, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHlen, "hlen", 2, kRead | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHmget, "hmget", -3, kRead | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHmset, "hmset", -4, kWrite | kOom | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv,
            kPlain)
COT_COMMAND(kHpersist, "hpersist", -5, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHpexpire, "hpexpire", -6, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHpexpireat, "hpexpireat", -6, kWrite | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHpexpiretime, "hpexpiretime", -5, kRead | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHpttl, "hpttl", -5, kRead | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHrandfield, "hrandfield", -2, kRead, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHscan, "hscan", -3, kRead, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHset, "hset", -4, kWrite | kOom | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHsetex, "hsetex", -6, kWrite | kOom | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHsetnx, "hsetnx", 4, kWrite | kOom | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHstrlen, "hstrlen", 3, kRead | kFast, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)
COT_COMMAND(kHttl, "httl", -5, kRead | kFast, 1, 1, 1, "hash", kKv, kDecides)
COT_COMMAND(kHvals, "hvals", 2, kRead, 1, 1, 1, "hash", kCrdt | kLww | kKv, kPlain)

// -- set
COT_COMMAND(kSadd, "sadd", -3, kWrite | kOom | kFast, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kScard, "scard", 2, kRead | kFast, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSdiff, "sdiff", -2, kRead, 1, -1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSdiffstore, "sdiffstore", -3, kWrite | kOom, 1, -1, 1, "set", kKv, kComputes)
COT_COMMAND(kSinter, "sinter", -2, kRead, 1, -1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSintercard, "sintercard", -3, kRead | kMovable, 0, 0, 0, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSinterstore, "sinterstore", -3, kWrite | kOom, 1, -1, 1, "set", kKv, kComputes)
COT_COMMAND(kSismember, "sismember", 3, kRead | kFast, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSmembers, "smembers", 2, kRead, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSmismember, "smismember", -3, kRead | kFast, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSmove, "smove", 4, kWrite | kFast, 1, 2, 1, "set", kKv, kDecides)
COT_COMMAND(kSpop, "spop", -2, kWrite | kFast, 1, 1, 1, "set", kKv, kGivesOut)
COT_COMMAND(kSrandmember, "srandmember", -2, kRead, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSrem, "srem", -3, kWrite | kFast, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSscan, "sscan", -3, kRead, 1, 1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSunion, "sunion", -2, kRead, 1, -1, 1, "set", kCrdt | kKv, kPlain)
COT_COMMAND(kSunionstore, "sunionstore", -3, kWrite | kOom, 1, -1, 1, "set", kKv, kComputes)

// -- sorted-set
COT_COMMAND(kBzmpop, "bzmpop", -5, kWrite | kBlocking | kMovable, 0, 0, 0, "sorted-set", kKv,
            kGivesOut)
COT_COMMAND(kBzpopmax, "bzpopmax", -3, kWrite | kFast | kBlocking, 1, -2, 1,
            "sorted-set", kKv, kGivesOut)
COT_COMMAND(kBzpopmin, "bzpopmin", -3, kWrite | kFast | kBlocking, 1, -2, 1,
            "sorted-set", kKv, kGivesOut)
COT_COMMAND(kZadd, "zadd", -4, kWrite | kOom | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZcard, "zcard", 2, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZcount, "zcount", 4, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZdiff, "zdiff", -3, kRead | kMovable, 0, 0, 0, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZdiffstore, "zdiffstore", -4, kWrite | kOom | kMovable, 1, 1, 1, "sorted-set", kKv,
            kComputes)
COT_COMMAND(kZincrby, "zincrby", 4, kWrite | kOom | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZinter, "zinter", -3, kRead | kMovable, 0, 0, 0, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZintercard, "zintercard", -3, kRead | kMovable, 0, 0, 0, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZinterstore, "zinterstore", -4, kWrite | kOom | kMovable, 1, 1, 1, "sorted-set",
            kKv, kComputes)
COT_COMMAND(kZlexcount, "zlexcount", 4, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZmpop, "zmpop", -4, kWrite | kMovable, 0, 0, 0, "sorted-set", kKv, kGivesOut)
COT_COMMAND(kZmscore, "zmscore", -3, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZpopmax, "zpopmax", -2, kWrite | kFast, 1, 1, 1, "sorted-set", kKv, kGivesOut)
COT_COMMAND(kZpopmin, "zpopmin", -2, kWrite | kFast, 1, 1, 1, "sorted-set", kKv, kGivesOut)
COT_COMMAND(kZrandmember, "zrandmember", -2, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZrange, "zrange", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZrangebylex, "zrangebylex", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZrangebyscore, "zrangebyscore", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZrangestore, "zrangestore", -5, kWrite | kOom, 1, 2, 1, "sorted-set", kKv, kComputes)
COT_COMMAND(kZrank, "zrank", -3, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZrem, "zrem", -3, kWrite | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZremrangebylex, "zremrangebylex", 4, kWrite, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZremrangebyrank, "zremrangebyrank", 4, kWrite, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZremrangebyscore, "zremrangebyscore", 4, kWrite, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZrevrange, "zrevrange", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZrevrangebylex, "zrevrangebylex", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZrevrangebyscore, "zrevrangebyscore", -4, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv,
            kPlain)
COT_COMMAND(kZrevrank, "zrevrank", -3, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZscan, "zscan", -3, kRead, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZscore, "zscore", 3, kRead | kFast, 1, 1, 1, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZunion, "zunion", -3, kRead | kMovable, 0, 0, 0, "sorted-set", kCrdt | kKv, kPlain)
COT_COMMAND(kZunionstore, "zunionstore", -4, kWrite | kOom | kMovable, 1, 1, 1, "sorted-set",
            kKv, kComputes)

// -- hyperloglog
COT_COMMAND(kPfadd, "pfadd", -2, kWrite | kOom | kFast, 1, 1, 1, "hyperloglog", kCrdt | kKv, kPlain)
COT_COMMAND(kPfcount, "pfcount", -2, kRead, 1, -1, 1, "hyperloglog", kCrdt | kKv, kPlain)
COT_COMMAND(kPfdebug, "pfdebug", 3, kWrite | kOom | kAdmin, 2, 2, 1, "hyperloglog", kKv, kNotServed)
COT_COMMAND(kPfmerge, "pfmerge", -2, kWrite | kOom, 1, -1, 1, "hyperloglog", kCrdt | kKv, kPlain)

// -- stream
COT_COMMAND(kXack, "xack", -4, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXackdel, "xackdel", -6, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXadd, "xadd", -5, kWrite | kOom | kFast, 1, 1, 1, "stream", kCrdt | kKv, kPlain)
COT_COMMAND(kXautoclaim, "xautoclaim", -6, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXcfgset, "xcfgset", -2, kWrite | kFast, 1, 1, 1, "stream", kKv, kDecides)
COT_COMMAND(kXclaim, "xclaim", -6, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXdel, "xdel", -3, kWrite | kFast, 1, 1, 1, "stream", kCrdt | kKv, kPlain)
COT_COMMAND(kXdelex, "xdelex", -5, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXgroup, "xgroup", -2, 0, 0, 0, 0, "stream", kKv, kOneConsumer)
COT_COMMAND(kXidmprecord, "xidmprecord", 5, kWrite | kOom | kFast, 1, 1, 1, "stream", kKv, kDecides)
COT_COMMAND(kXinfo, "xinfo", -2, 0, 0, 0, 0, "stream", kKv, kOneConsumer)
COT_COMMAND(kXlen, "xlen", 2, kRead | kFast, 1, 1, 1, "stream", kCrdt | kKv, kPlain)
COT_COMMAND(kXnack, "xnack", -7, kWrite | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXpending, "xpending", -3, kRead, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXrange, "xrange", -4, kRead, 1, 1, 1, "stream", kCrdt | kKv, kPlain)
COT_COMMAND(kXread, "xread", -4, kRead | kBlocking | kMovable, 0, 0, 0, "stream", kCrdt | kKv,
            kPlain)
COT_COMMAND(kXreadgroup, "xreadgroup", -7, kWrite | kBlocking | kMovable, 0, 0, 0, "stream",
            kKv, kOneConsumer)
COT_COMMAND(kXrevrange, "xrevrange", -4, kRead, 1, 1, 1, "stream", kCrdt | kKv, kPlain)
COT_COMMAND(kXsetid, "xsetid", -3, kWrite | kOom | kFast, 1, 1, 1, "stream", kKv, kOneConsumer)
COT_COMMAND(kXtrim, "xtrim", -4, kWrite, 1, 1, 1, "stream", kKv, kOneOrder)

// -- list
COT_COMMAND(kBlmove, "blmove", 6, kWrite | kOom | kBlocking, 1, 2, 1, "list", kKv,
            kOneOrder)
COT_COMMAND(kBlmpop, "blmpop", -5, kWrite | kBlocking | kMovable, 0, 0, 0, "list", kKv, kOneOrder)
COT_COMMAND(kBlpop, "blpop", -3, kWrite | kBlocking, 1, -2, 1, "list", kKv, kOneOrder)
COT_COMMAND(kBrpop, "brpop", -3, kWrite | kBlocking, 1, -2, 1, "list", kKv, kOneOrder)
COT_COMMAND(kBrpoplpush, "brpoplpush", 4, kWrite | kOom | kBlocking, 1, 2, 1, "list",
            kKv, kOneOrder)
COT_COMMAND(kLindex, "lindex", 3, kRead, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLinsert, "linsert", 5, kWrite | kOom, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLlen, "llen", 2, kRead | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLmove, "lmove", 5, kWrite | kOom, 1, 2, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLmpop, "lmpop", -4, kWrite | kMovable, 0, 0, 0, "list", kKv, kOneOrder)
COT_COMMAND(kLpop, "lpop", -2, kWrite | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLpos, "lpos", -3, kRead, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLpush, "lpush", -3, kWrite | kOom | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLpushx, "lpushx", -3, kWrite | kOom | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLrange, "lrange", 4, kRead, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLrem, "lrem", 4, kWrite, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLset, "lset", 4, kWrite | kOom, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kLtrim, "ltrim", 4, kWrite, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kRpop, "rpop", -2, kWrite | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kRpoplpush, "rpoplpush", 3, kWrite | kOom, 1, 2, 1, "list", kKv, kOneOrder)
COT_COMMAND(kRpush, "rpush", -3, kWrite | kOom | kFast, 1, 1, 1, "list", kKv, kOneOrder)
COT_COMMAND(kRpushx, "rpushx", -3, kWrite | kOom | kFast, 1, 1, 1, "list", kKv, kOneOrder)

// -- array
COT_COMMAND(kArcount, "arcount", 2, kRead | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArdel, "ardel", -3, kWrite | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArdelrange, "ardelrange", -4, kWrite, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArget, "arget", 3, kRead | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArgetrange, "argetrange", 4, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArgrep, "argrep", -6, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArinfo, "arinfo", -2, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArinsert, "arinsert", -3, kWrite | kOom | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArlastitems, "arlastitems", -3, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArlen, "arlen", 2, kRead | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArmget, "armget", -3, kRead | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArmset, "armset", -4, kWrite | kOom | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArnext, "arnext", 2, kRead | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArop, "arop", -5, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArring, "arring", -4, kWrite | kOom, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArscan, "arscan", -4, kRead, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArseek, "arseek", 3, kWrite | kFast, 1, 1, 1, "array", kKv, kPlain)
COT_COMMAND(kArset, "arset", -4, kWrite | kOom | kFast, 1, 1, 1, "array", kKv, kPlain)

// -- bitmap
COT_COMMAND(kBitcount, "bitcount", -2, kRead, 1, 1, 1, "bitmap", kOrdered, kNotServed)
COT_COMMAND(kBitfield, "bitfield", -2, kWrite | kOom, 1, 1, 1, "bitmap", kOrdered, kComputes)
COT_COMMAND(kBitfieldRo, "bitfield_ro", -2, kRead | kFast, 1, 1, 1, "bitmap", kOrdered, kNotServed)
COT_COMMAND(kBitop, "bitop", -4, kWrite | kOom, 2, -1, 1, "bitmap", kKv, kComputes)
COT_COMMAND(kBitpos, "bitpos", -3, kRead, 1, 1, 1, "bitmap", kOrdered, kNotServed)
COT_COMMAND(kGetbit, "getbit", 3, kRead | kFast, 1, 1, 1, "bitmap", kOrdered, kNotServed)
COT_COMMAND(kSetbit, "setbit", 4, kWrite | kOom, 1, 1, 1, "bitmap", kOrdered, kComputes)

// -- geo
COT_COMMAND(kGeoadd, "geoadd", -5, kWrite | kOom, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeodist, "geodist", -4, kRead, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeohash, "geohash", -2, kRead, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeopos, "geopos", -2, kRead, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeoradius, "georadius", -6, kWrite | kOom | kMovable, 1, 1, 1, "geo", kKv,
            kComputes)
COT_COMMAND(kGeoradiusRo, "georadius_ro", -6, kRead, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeoradiusbymember, "georadiusbymember", -5, kWrite | kOom | kMovable, 1, 1, 1, "geo",
            kKv, kComputes)
COT_COMMAND(kGeoradiusbymemberRo, "georadiusbymember_ro", -5, kRead, 1, 1, 1, "geo", kKv,
            kNotServed)
COT_COMMAND(kGeosearch, "geosearch", -7, kRead, 1, 1, 1, "geo", kKv, kNotServed)
COT_COMMAND(kGeosearchstore, "geosearchstore", -8, kWrite | kOom, 1, 2, 1, "geo", kKv,
            kComputes)

// -- pubsub
COT_COMMAND(kPsubscribe, "psubscribe", -2, kPubSub | kNoScript | kSubscribed, 0, 0, 0, "pubsub",
            kDoor, kPlain)
COT_COMMAND(kPublish, "publish", 3, kFast | kPubSub, 0, 0, 0, "pubsub", kDoor, kPlain)
COT_COMMAND(kPubsub, "pubsub", -2, 0, 0, 0, 0, "pubsub", kDoor, kPlain)
COT_COMMAND(kPunsubscribe, "punsubscribe", -1, kPubSub | kNoScript | kSubscribed, 0, 0, 0, "pubsub",
            kDoor, kPlain)
COT_COMMAND(kSpublish, "spublish", 3, kFast | kPubSub, 1, 1, 1, "pubsub", kDoor, kPlain)
COT_COMMAND(kSsubscribe, "ssubscribe", -2, kPubSub | kNoScript | kSubscribed, 1, -1, 1, "pubsub",
            kDoor, kPlain)
COT_COMMAND(kSubscribe, "subscribe", -2, kPubSub | kNoScript | kSubscribed, 0, 0, 0, "pubsub",
            kDoor, kPlain)
COT_COMMAND(kSunsubscribe, "sunsubscribe", -1, kPubSub | kNoScript | kSubscribed, 1, -1, 1,
            "pubsub", kDoor, kPlain)
COT_COMMAND(kUnsubscribe, "unsubscribe", -1, kPubSub | kNoScript | kSubscribed, 0, 0, 0, "pubsub",
            kDoor, kPlain)

// -- transactions
COT_COMMAND(kDiscard, "discard", 1, kFast | kNoScript, 0, 0, 0, "transactions", kKv, kOneStep)
COT_COMMAND(kExec, "exec", 1, kNoScript, 0, 0, 0, "transactions", kKv, kOneStep)
COT_COMMAND(kMulti, "multi", 1, kFast | kNoScript, 0, 0, 0, "transactions", kKv, kOneStep)
COT_COMMAND(kUnwatch, "unwatch", 1, kFast | kNoScript, 0, 0, 0, "transactions", kKv, kOneStep)
COT_COMMAND(kWatch, "watch", -2, kFast | kNoScript, 1, -1, 1, "transactions", kKv, kOneStep)

// -- scripting
COT_COMMAND(kEval, "eval", -3, kNoScript | kMovable, 0, 0, 0, "scripting", kOrdered, kOneStep)
COT_COMMAND(kEvalRo, "eval_ro", -3, kRead | kNoScript | kMovable, 0, 0, 0, "scripting", kOrdered,
            kOneStep)
COT_COMMAND(kEvalsha, "evalsha", -3, kNoScript | kMovable, 0, 0, 0, "scripting", kOrdered,
            kOneStep)
COT_COMMAND(kEvalshaRo, "evalsha_ro", -3, kRead | kNoScript | kMovable, 0, 0, 0, "scripting",
            kOrdered, kOneStep)
COT_COMMAND(kFcall, "fcall", -3, kNoScript | kMovable, 0, 0, 0, "scripting", kKv, kOneStep)
COT_COMMAND(kFcallRo, "fcall_ro", -3, kRead | kNoScript | kMovable, 0, 0, 0, "scripting", kKv,
            kOneStep)
COT_COMMAND(kFunction, "function", -2, 0, 0, 0, 0, "scripting", kDoor | kKv, kOneStep)
COT_COMMAND(kScript, "script", -2, 0, 0, 0, 0, "scripting", kDoor | kOrdered, kOneStep)

// -- cluster
COT_COMMAND(kAsking, "asking", 1, kFast, 0, 0, 0, "cluster", kDoor, kPlain)
COT_COMMAND(kCluster, "cluster", -2, 0, 0, 0, 0, "cluster", kDoor, kPlain)
COT_COMMAND(kReadonly, "readonly", 1, kFast, 0, 0, 0, "cluster", kDoor, kPlain)
COT_COMMAND(kReadwrite, "readwrite", 1, kFast, 0, 0, 0, "cluster", kDoor, kPlain)

// -- sentinel
COT_COMMAND(kSentinel, "sentinel", -2, kNoScript, 0, 0, 0, "server", kDoor, kPlain)
