// Errors of keyspaces of events, as rows of the same table: see model/events/errors.h. Numbers are
// stable here, too.
COT_ERROR(kWrongRevision, 4080, "A stream of events is not at the revision that was expected.", "Read what is new in it, decide again, and append with the revision that it has now.")
COT_ERROR(kStreamGone, 4081, "The stream of events was ended for good.", "Use another name: after a tombstone nothing is appended to it any more.")
COT_ERROR(kNoSubscription, 4082, "There is no such subscription.", "Make it first; `coterie events subscriptions` names those there are.")
COT_ERROR(kSubscriptionExists, 4083, "There is such a subscription.", "Choose another group name, or change that one.")
COT_ERROR(kTooManyConsumers, 4084, "The subscription has as many consumers as it may have.", "End one, or raise its maximum.")
COT_ERROR(kNoEventKey, 4085, "The key of an encrypted stream is not there, and was not shredded.", "Restore the keyspace `event-keys` from a backup that is no older than the events; or give the stream up: `coterie events shred`.")
