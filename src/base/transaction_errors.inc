// Errors of transactions that people name, as rows of the same table: see transaction_errors.h.
// Numbers are stable here, too.
COT_ERROR(kNoTransaction, 4035, "Transaction not found.", "Check the ID and the keyspace. `coterie txn list NAME` shows open transactions; with --ended, those of the last hour.")
