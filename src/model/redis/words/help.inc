// What HELP says of subcommands: COT_HELP(command, usage, meaning).
COT_HELP(kClient, "CACHING (YES|NO)",
         "Track the keys of the next command, or do not (OPTIN, OPTOUT).")
COT_HELP(kClient, "GETNAME", "The name of this connection.")
COT_HELP(kClient, "GETREDIR",
         "The client that is told of changes in this one's place; 0: none, -1: tracking is off.")
COT_HELP(kClient, "ID", "The number of this connection.")
COT_HELP(kClient, "INFO", "The line of CLIENT LIST that is about this connection.")
COT_HELP(kClient, "KILL <ip:port>", "End the connection from that address.")
COT_HELP(
    kClient, "KILL <option> <value> [<option> <value> ...]",
    "End those that fit all of ID, ADDR, TYPE (normal|pubsub), USER; SKIPME no: this one, too.")
COT_HELP(kClient, "LIST [ID <id> ...|TYPE (normal|pubsub)]",
         "The clients of this node, one a line.")
COT_HELP(kClient, "NO-EVICT (ON|OFF)", "Changes nothing: clients are not evicted.")
COT_HELP(kClient, "NO-TOUCH (ON|OFF)", "Changes nothing: no key is forgotten for not being used.")
COT_HELP(kClient, "PAUSE <milliseconds> [ALL|WRITE]",
         "Serve the clients of this node, or their writes, only after that time.")
COT_HELP(kClient, "REPLY (ON|OFF|SKIP)",
         "Whether this connection is answered; SKIP: not the next time.")
COT_HELP(kClient, "SETINFO (LIB-NAME|LIB-VER) <text>",
         "What CLIENT LIST says of this client's library.")
COT_HELP(kClient, "SETNAME <name>", "Name this connection.")
COT_HELP(
    kClient,
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]",
    "Be told when keys that were read change.")
COT_HELP(kClient, "TRACKINGINFO", "How this connection tracks keys.")
COT_HELP(kClient, "UNBLOCK <id> [TIMEOUT|ERROR]", "End the wait of a client for a key.")
COT_HELP(kClient, "UNPAUSE", "End a PAUSE.")
COT_HELP(kCommand, "(no subcommand)", "All commands, with their words, flags and keys.")
COT_HELP(kCommand, "COUNT", "How many commands there are.")
COT_HELP(kCommand, "DOCS [<name> ...]", "Which keyspaces serve them.")
COT_HELP(kCommand, "GETKEYS <command> [<arg> ...]", "The keys among the words of a command.")
COT_HELP(kCommand, "GETKEYSANDFLAGS <command> [<arg> ...]", "The same, with what is done to each.")
COT_HELP(kCommand, "INFO [<name> ...]", "As without a subcommand, of these.")
COT_HELP(kCommand, "LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
         "Their names.")
COT_HELP(kConfig, "GET <pattern> [<pattern> ...]", "The settings that match.")
COT_HELP(kConfig, "SET <name> <value> [<name> <value> ...]",
         "Change what may be changed while this node runs; all or none.")
COT_HELP(kConfig, "RESETSTAT", "Begin to count anew.")
COT_HELP(kConfig, "REWRITE", "Refused: the configuration file is its owner's.")
COT_HELP(kDebug, "ERROR <text>", "Answer that error.")
COT_HELP(kDebug, "PROTOCOL <type>", "Answer a value of that type.")
COT_HELP(kDebug, "SLEEP <seconds>", "Answer after that time; nobody else waits.")
COT_HELP(kLatency, "DOCTOR", "What to look at.")
COT_HELP(kLatency, "GRAPH <event>", "Slow commands as bars.")
COT_HELP(kLatency, "HISTOGRAM [<command> ...]",
         "How many calls took at most how many microseconds.")
COT_HELP(kLatency, "HISTORY <event>",
         "When slow commands ended, and how many milliseconds they took.")
COT_HELP(kLatency, "LATEST", "The last of them, and the slowest.")
COT_HELP(kLatency, "RESET [<event> ...]", "Forget them.")
COT_HELP(kMemory, "DOCTOR", "What to look at.")
COT_HELP(kMemory, "MALLOC-STATS", "The memory of this node's process.")
COT_HELP(kMemory, "PURGE", "Changes nothing: memory is given back when it is free.")
COT_HELP(kMemory, "STATS", "What the memory of this node is used for.")
COT_HELP(kMemory, "USAGE <key> [SAMPLES <count>]",
         "What one replica stores of a key, by so many of its elements.")
COT_HELP(kSlowlog, "GET [<count>]", "The newest slow operations; -1: all that are kept.")
COT_HELP(kSlowlog, "LEN", "How many are kept.")
COT_HELP(kSlowlog, "RESET", "Forget them.")
COT_HELP(kPubsub, "CHANNELS [<pattern>]", "Channels that somebody has subscribed to, at any node.")
COT_HELP(kPubsub, "NUMPAT", "How many patterns there are subscriptions to.")
COT_HELP(kPubsub, "NUMSUB [<channel> ...]", "How many have subscribed to each.")
COT_HELP(kPubsub, "SHARDCHANNELS [<pattern>]", "The same as CHANNELS, of shard channels.")
COT_HELP(kPubsub, "SHARDNUMSUB [<channel> ...]", "The same as NUMSUB, of shard channels.")
COT_HELP(kFunction, "DELETE <library>", "Remove a library and its functions.")
COT_HELP(kFunction, "DUMP", "All libraries, for RESTORE.")
COT_HELP(kFunction, "FLUSH [ASYNC|SYNC]", "Remove all libraries.")
COT_HELP(kFunction, "KILL", "Refused: a function has ended before another command is read.")
COT_HELP(kFunction, "LIST [LIBRARYNAME <pattern>] [WITHCODE]", "Libraries and their functions.")
COT_HELP(kFunction, "LOAD [REPLACE] <text>", "Add a library to the keyspace: all nodes have it.")
COT_HELP(kFunction, "RESTORE <payload> [FLUSH|APPEND|REPLACE]", "Add the libraries of a DUMP.")
COT_HELP(kFunction, "STATS", "How many libraries and functions there are.")
COT_HELP(kScript, "EXISTS <sha1> [<sha1> ...]", "Which scripts EVALSHA would find here.")
COT_HELP(kScript, "FLUSH [ASYNC|SYNC]", "Forget all scripts of the keyspace.")
COT_HELP(kScript, "KILL", "Refused: a script has ended before another command is read.")
COT_HELP(kScript, "LOAD <text>", "Keep a script in the keyspace: all nodes have it.")
