#include "backup/archived_states.h"

#include "backup/selective_restore.h"
#include "backup/state_rows.h"

namespace coterie::cli {
namespace {

/// The first state for which `wanted` holds; nullopt: there is none.
template <class Predicate>
Result<std::optional<ArchivedState>> FindState(OpenBackup& backup, const BackedUpKeyspace& keyspace,
                                               Predicate wanted) {
  std::optional<ArchivedState> state;
  // A keyspace that has never had an event gets no window.
  if (ArchiveModelOf(keyspace.declared) == ArchiveModel::kEvents && !keyspace.parts.empty())
    state = {keyspace.parts.back().ended_ms, keyspace.archived.at_ms};
  bool found = false;
  const auto take = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
    if (record.kind != storage::BackupKind::kMoment) return true;
    const auto moment = DecodeMoment(record.bytes);
    if (!moment) return Fail(ErrorCode::kDamagedBackup, "a time in the archive");
    if (state) state->complete_ms = moment->before_ms;
    found = state && wanted(*state, moment->at.at_ms);
    if (!found) state = {moment->at.at_ms, keyspace.archived.at_ms};
    return !found;
  };
  COT_TRY(VisitRecords(backup, keyspace.changes, take));
  return found || (state && wanted(*state, kNeverMs)) ? state : std::nullopt;
}

}  // namespace

Result<std::optional<ArchivedState>> FirstStateCompleteAt(OpenBackup& backup,
                                                          const BackedUpKeyspace& keyspace,
                                                          std::uint64_t at_ms) {
  return FindState(backup, keyspace, [at_ms](const ArchivedState& state, std::uint64_t) {
    return state.complete_ms >= at_ms;
  });
}

Result<std::optional<ArchivedState>> LastStateEndedBy(OpenBackup& backup,
                                                      const BackedUpKeyspace& keyspace,
                                                      std::uint64_t at_ms) {
  const auto is_last = [at_ms](const ArchivedState&, std::uint64_t next_ended_ms) {
    return next_ended_ms > at_ms;
  };
  COT_ASSIGN(const auto state, FindState(backup, keyspace, is_last));
  return state && state->ended_ms <= at_ms ? state : std::nullopt;
}

}  // namespace coterie::cli
