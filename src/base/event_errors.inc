// Errors of keyspaces of events, as rows of the same table: see model/events/errors.h. Numbers are
// stable here, too.
COT_ERROR(kWrongRevision, 4080, "The event stream is not at the expected revision.", "Read the new events, then append with the stream's current revision.")
COT_ERROR(kStreamGone, 4081, "The event stream was permanently deleted.", "Use another name; a tombstoned stream accepts no appends.")
COT_ERROR(kNoSubscription, 4082, "Subscription not found.", "Create it first; `coterie events subscriptions` lists the subscriptions.")
COT_ERROR(kSubscriptionExists, 4083, "Subscription already exists.", "Choose another group name, or update the existing subscription.")
COT_ERROR(kTooManyConsumers, 4084, "The subscription has reached its consumer limit.", "Disconnect a consumer, or raise the subscription's maximum.")
COT_ERROR(kNoEventKey, 4085, "The stream's encryption key is missing, although it was not shredded.", "Restore the keyspace `event-keys` from a backup no older than the events, or abandon the stream with `coterie events shred`.")
