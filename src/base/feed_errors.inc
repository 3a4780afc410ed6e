// Errors of feeds of changes, as rows of the same table: see feed_errors.h. Numbers are
// stable here, too.
COT_ERROR(kFeedBehind, 4090, "The change feed no longer retains the requested position.", "Restart from a snapshot: `coterie feed NAME --from start`. To retain changes longer: `coterie set history 24h --keyspace NAME`.")
COT_ERROR(kFeedPosition, 4091, "Invalid change feed position.", "It belongs to another keyspace, or to writes lost in a failover (`coterie keyspace lost`). Restart with `coterie feed NAME --from start`.")
COT_ERROR(kNoView, 4092, "View not found.", "`coterie view ls` lists the views, including those still being built.")
COT_ERROR(kViewBehind, 4093, "The view has not caught up yet.", "Wait longer or accept older data; `coterie view show NAME` shows its progress.")
