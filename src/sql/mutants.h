#pragma once

// Mistakes that SQL over transactions is easily made with, planted one at a time to prove that the
// tests would notice them.

#include "base/mutant.h"

namespace coterie::sql {
enum class Mutant {
  kNone,
  kOldCatalog,         ///< a prepared statement runs although the tables have changed
  kTablesChange,       ///< nobody looks at a commit whether written tables are still the same
  kNoSecondLook,       ///< who has waited for a row changes it as it was found
  kIgnoresRowVersion,  ///< an update that kept all values does not fail a test of xmin
  kLosesMovedRows,     ///< a row whose primary key has changed counts as deleted
  kLocksKeysNotRows,   ///< the row that has taken a key counts as the one that had it
  kKeepsOuterJoins,    ///< a changed row keeps the row that an outer join had found for it
  kNoRowLocks,         ///< rows that UPDATE and DELETE find are not locked
  kKnowsTooMuch,       ///< what a savepoint takes back is still taken for the value of a locked row
  kSweepsWhatStays,    ///< rows go with a table whose DROP was taken back by a savepoint
  kOneSearchPath,      ///< a plan is found again along another search path
  kNowForEver,         ///< a plan is kept though it has the time in it
  kTwins,              ///< a statement may insert the same key twice
  kNullsAreEqual,      ///< a unique index takes one NULL only
  kOrphans,            ///< nobody keeps a row while another begins to refer to it
  kKeepsLocks,         ///< advisory locks of a transaction outlast it
  kTestsTurned,        ///< leaders test a value against a column as if it were the other way round
  kTrustsWholeRows,    ///< a row that a leader could not test counts as one that has passed
  kFiltersOuterJoins,  ///< a runtime filter drops rows that an outer join keeps
  kPositionApart,      ///< how far a view has come is written after its rows, by itself
  kJoinsOnlyKept,      ///< a view joins a row with those that referred to it before its step began
  kRangesHaveNulls,    ///< a range of an index that has one end only includes the NULLs
  kUnionRepeats,       ///< a row that two indexes of a union find is given twice
  kOldGroups,  ///< who has waited for a row of an inline view reads its group as it was before
  kViewsLast,  ///< what a cascade does to an inline view comes before what has caused it

  kComputesAboveOuterJoin,  ///< a view's constant stays where an outer join finds no row
  kNotInIsAntiJoin,         ///< NOT IN ignores NULLs as NOT EXISTS does
  kBarrierLeaks,            ///< any condition is tested on the rows that a barrier view hides
  kOnFiltersPreservedSide,  ///< ON of a left join removes rows of the left side
  kCountOfNoGroupIsNull,    ///< a decorrelated count(*) is NULL instead of 0
  kRemovesAnyLeftJoin,      ///< a left join is dropped although it repeats rows
  kFiltersWrongSide,        ///< a condition on both sides of a join is tested on the left one
  kPrunesUsedColumns,       ///< a column is dropped that only a sort or a condition uses
  kInlinesSameColumns,      ///< two copies of a WITH query produce the same columns
  kInlinesWrites,           ///< a WITH query that writes is dropped if nothing reads it
  kLimitsByFirstColumn,     ///< the branches of a UNION ALL are sorted by the wrong column
  kStaleSubqueries,         ///< a correlated subquery's answers outlast a change of what it reads

  kDecidedForEver,     ///< a plan is used with parameters that decide a condition otherwise
  kIgnoresClaim,       ///< a node analyzes a table that another one is analyzing
  kChangesCountTwice,  ///< changes that a sample has seen are added to its row count

  kPolicyLeaks,       ///< a query's conditions are tested on the rows that a policy hides
  kPlanOutlivesRole,  ///< a plan is used after its role's memberships changed
  kPrunesDefault,     ///< pruning skips the default partition, though a later key part may be NULL

  kOuterReadsLater,         ///< a statement takes the read time of one that is nested in it
  kKnowsLaterValues,        ///< a snapshot sees what a locked key was changed to later
  kSeesLaterPortions,       ///< a snapshot sees the rows that a new table got later
  kSnapshotAtFirstRead,     ///< a statement sees what was committed before it first read a table
  kPortionsUnderSavepoint,  ///< rows of a new table outlast a rollback to a savepoint
  kWritersSlipPast,         ///< DDL after a write misses rows that others commit meanwhile
  kNoTableLocks,            ///< no statement locks a table
  kIgnoresWeakLocks,        ///< a schema change does not wait for the users of a table
  kKeepsOutdatedChange,     ///< a schema change stands although another one was first
  kKeepsLeases,             ///< a schema change does not revoke the leases on the catalog
  kLeaseForEver,            ///< a lease is used after it has expired
  kPresumesLeaseOver,       ///< a schema change does not wait for a holder that is silent
  kLeaseForgetsCommits,     ///< a lease is given up while commits rely on it

  kFiresRolledBackEvents,    ///< a deferred event outlasts a rollback to a savepoint
  kDeferredTwins,            ///< two transactions add one value of a deferrable unique constraint
  kTriggersMissEarlierRows,  ///< a BEFORE trigger misses the rows that its statement has inserted
  kOverwritesTriggers,       ///< a statement writes over what its trigger has done to a row
  kMergeKeepsItsAction,      ///< MERGE keeps the action that it chose before it waited for the row

  kTrustsLongKeys,       ///< a row that a shortened key finds is not rechecked
  kTrustsUnreadKeys,     ///< a row is not rechecked for a key whose entries were not read that far
  kUnreadKeysAreAbsent,  ///< a row is dropped for a key whose entries were not read that far
  kEntriesStayBehind,    ///< a row's inverted entries keep its old primary key
  kEntriesOfOldTime,  ///< an insert that has waited for its key conflicts on its inverted entries
  kRecomputesOldEntries,   ///< the entries to remove are computed from the row again
  kExclusionWithoutLocks,  ///< an exclusion check takes no locks
  kExclusionInSnapshot,    ///< an exclusion check reads only its statement's snapshot

  kPointReadOutlivesLease,  ///< a point select keeps its result though its lease has ended
  kInsertsBlindly,          ///< a lone INSERT neither looks its keys up nor makes them conditions
  kShowsUnconfirmed,        ///< a client sees what a deposed leader has returned with a lock

  kLocksExistingRows,    ///< a unique check locks the row that it finds
  kTrustsUnlockedEntry,  ///< DO UPDATE changes a row that has lost the conflicting value
  kFailureKeepsLocks,    ///< a failed block keeps the locks of its innermost savepoint
  kMissesAdvisoryWaits,  ///< the wait-for graph has no edges of advisory locks
  kAbortsQueuedWaiter,   ///< a cycle that reordering a queue would break is a deadlock

  kCommitsExpiredId,  ///< a transaction commits although the lease of its ID has ended
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::sql
#define COT_SQL_MUTANT(id) COT_MUTANT_IS(::coterie::sql::active_mutant, ::coterie::sql::Mutant::id)
