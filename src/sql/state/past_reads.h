#pragma once

#include <cstdint>

#include "clock/hybrid.h"
#include "sql/state/actor.h"

// What historical and stale reads need beyond the present privileges, which rights.h checks: the
// same privileges at the time that is read, and ownership of whatever has been dropped or replaced
// since. Owners and ACLs of that time are in the transaction's catalog. For memberships and grants
// on keys, see access/widening.h. Denials are 42501.

namespace coterie::sql {

/// The time of the session's historical or stale transaction; 0: it has none. The settings do not
/// tell, since they can be reset after the transaction has begun.
clock::HybridTime PastReadTime(const SessionState& session);

/// A stale read is no older than this, so that gaining a role never interrupts the current user.
clock::HybridTime EarliestStaleReadTime(const SessionState& session);

/// Call it before a transaction begins that reads at `at` (0: the present). It finds out what has
/// been dropped or replaced on other nodes. A read that is only seconds stale is spared that, since
/// it must work without a leader.
runtime::Task<SqlStatus> PreparePastRead(SessionState* session, clock::HybridTime at);

SqlStatus CheckPastUses(const SessionState& session, const Actor& actor, const TableUses& uses);
bool MayShowPastColumn(const SessionState& session, const Actor& actor, const Table& table,
                       int column);
/// For the current user. A plan for which it passed is valid for one PastPlanStamp.
SqlStatus CheckPastCall(const SessionState& session, const catalog::Function& function);
/// 0 while CheckPastCall cannot fail, so that plans outlive most stale transactions.
std::uint64_t PastPlanStamp(const SessionState& session);

}  // namespace coterie::sql
