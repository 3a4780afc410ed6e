// Every lasting condition that a node can be in and an operator should know of:
// COT_CONDITION(kind, name, severity, meaning, hint). `name` is the label in /status and /metrics.
// kNotice: worth knowing. kWarning: will need somebody. kCritical: this node cannot keep a promise;
// /healthz answers 503.
COT_CONDITION(kLogCut, "log_cut", kWarning, "The end of the write-ahead log was damaged and was truncated at the last start.", "Check the disk. The message says what was truncated.")
COT_CONDITION(kCatchingUp, "catching_up", kWarning, "A replica may have lost writes that it acknowledged. It neither votes nor acknowledges until it has caught up.", "Keep the other replicas running until the condition clears.")
COT_CONDITION(kContradiction, "contradiction", kCritical, "A replica's log contradicts the committed log, and the replica has stopped.", "Keep the data directory. Add a new node, then `coterie node remove` this one.")
COT_CONDITION(kClockUnsynchronized, "clock_unsynchronized", kNotice, "The operating system does not report its clock as synchronised. The clock still counts towards the cluster's time.", "Run an NTP service (chrony, systemd-timesyncd).")
COT_CONDITION(kClockAlone, "clock_alone", kWarning, "This node has reached no peer since it started, so timestamps and expiry depend on its clock alone.", "Check the network. If this clock is wrong, correct it before clients write to this node.")
COT_CONDITION(kClockSkew, "clock_skew", kWarning, "This node's clock differs from a peer's by more than the limit. Timestamps and expiry follow the majority of clocks.", "Check that all nodes synchronise their clocks.")
COT_CONDITION(kNoControl, "no_control", kCritical, "This node has not reached a majority of the control keyspace for a long time. It may have been removed.", "Check the network, and run `coterie status` against other nodes.")
COT_CONDITION(kRemoved, "removed", kCritical, "This node was removed from the cluster and is stopping.", "To use the machine again, join it as a new node with an empty data directory.")
COT_CONDITION(kNewerVersion, "newer_version", kCritical, "The cluster uses a format version that this binary does not support.", "Start this node with the newer version.")
COT_CONDITION(kDescriptors, "descriptors", kWarning, "The connection limit or the file descriptor limit is reached, and new connections are refused.", "Close idle connections, or raise `ulimit -n` (LimitNOFILE=) or connections_max.")
COT_CONDITION(kDiskNearlyFull, "disk_nearly_full", kWarning, "The disk of the data directory is nearly full.", "Free space or give the node a larger disk, before writes are refused.")
COT_CONDITION(kDiskFull, "disk_full", kCritical, "The disk is full. This node refuses writes that add data; reads, deletes and compactions continue.", "Free space, and writes resume automatically. `coterie status` and `coterie doctor` say how each keyspace frees space.")
COT_CONDITION(kInsecure, "insecure", kWarning, "This node serves unauthenticated clients on a non-loopback address, because `insecure` is set.", "Configure certificates (`coterie cert`, setting `certs`), then remove `insecure`.")
COT_CONDITION(kCertificate, "certificate", kWarning, "This node's certificate needs renewal, or new certificate files cannot be loaded.", "Renew it with `coterie cert issue NAME`. The node reloads it automatically.")
COT_CONDITION(kStateDamaged, "state_damaged", kCritical, "Stored data cannot be read or written, because of a disk error or a damaged file.", "Keep the data directory. Add a new node, then `coterie node remove` this one.")
COT_CONDITION(kQuota, "quota", kWarning, "A keyspace has reached its quota. Writes that add data are refused; reads and deletes continue.", "Delete keys, or raise the quota: `coterie set bytes_max 20GiB --keyspace NAME`.")
COT_CONDITION(kNoUsers, "no_users", kNotice, "Authentication is disabled on a non-loopback address, so every client with a certificate has full access.", "`coterie user add root`, then `coterie auth enable`.")
COT_CONDITION(kChunkDiskUnwritable, "chunk_disk_unwritable", kWarning, "A chunk directory is full, read-only or failing. New fragments of files go to other disks and nodes.", "Delete objects, add a disk to chunk_dirs, or repair the disk. The condition then clears by itself.")
COT_CONDITION(kJobStalled, "job_stalled", kWarning, "A background job has work to do, and has made no progress for five minutes.", "`coterie jobs` shows its backlog and its last error.")
