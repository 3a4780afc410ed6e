// Conditions that few rooms raise, as rows of the same table: see more_conditions.h.
COT_CONDITION(kQuota, "quota", kWarning, "A keyspace has reached its quota. Writes that add data are refused; reads and deletes continue.", "Delete keys, or raise the quota: `coterie set bytes_max 20GiB --keyspace NAME`.")
COT_CONDITION(kNoUsers, "no_users", kNotice, "Authentication is disabled on a non-loopback address, so every client with a certificate has full access.", "`coterie user add root`, then `coterie auth enable`.")
