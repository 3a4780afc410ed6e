#include "sql/run/row_locks.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/row_version.h"
#include "sql/state/session_state.h"
#include "txn/departures.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::string_view kPartitionMoveMessage =
    "tuple to be locked was already moved to another partition due to concurrent update";

std::unexpected<SqlError> RowWasChanged(std::string_view by = "update") {
  return Refuse("40001", fmt::format("could not serialize access due to concurrent {}", by));
}

bool RechecksRows(const Work& work) { return work.isolation() == txn::Isolation::kReadCommitted; }

const Table& TableOfLockedRow(const RowLockTarget& target, const Row& wide) {
  if (target.tree == nullptr) return *target.table;
  return *target.tree->MemberOf(wide[static_cast<std::size_t>(target.key_place) + 1]).table;
}

/// The row may have moved with its table instead of being deleted. The commit finds that out.
void NoteMissingRow(Execution& x, const Table& table) {
  x.work.NoteWriting(table.oid(), x.session.catalog);
  x.work.Trust();
}

/// A serializable transaction needs the lock on the key itself, which stands for its read.
bool IsTraced(const Work& work, const txn::RowOrigin& origin) {
  return work.MustTrace(origin) && !COT_SQL_MUTANT(kLocksKeysNotRows) &&
         (work.isolation() != txn::Isolation::kSerializable || origin.own_after() != 0);
}

/// Moves the origin to where the row has gone. False: it has ceased to exist.
SqlResult<bool> FollowDeparture(const txn::Departure& departure, Work& work, RowLock& lock) {
  using txn::Departure;
  const Departure::Kind kind = departure.kind();
  if (kind == Departure::ABSENT && !lock.was_read) return false;
  if (kind == Departure::UNKNOWN) return RowWasChanged();
  if (kind != Departure::UNFINISHED && !departure.own()) {
    if (!RechecksRows(work)) return RowWasChanged(kind == Departure::DELETED ? "delete" : "update");
    if (kind == Departure::LEFT_PARTITION)
      return Refuse("40001", std::string(kPartitionMoveMessage));
    if (kind == Departure::REMOVED || kind == Departure::ABSENT) work.NoteUntracedRow();
  }
  if (kind == Departure::MOVED && !COT_SQL_MUTANT(kLosesMovedRows)) {
    lock.origin.set_key(departure.destination());
    lock.has_moved = true;
  } else if (kind != Departure::UNFINISHED) {
    return false;
  }
  lock.origin.set_at(departure.at());
  lock.origin.set_number(departure.own() ? 0 : departure.number());
  if (departure.own()) lock.origin.set_own_after(departure.number());
  return true;
}

/// Committed departures come first, then flushed ones, then those in the write buffer.
std::optional<txn::Departure> NextDeparture(const txn::RowOrigin& origin,
                                            const txn::TrackedRows& traced, const Work& work) {
  const auto row = traced.rows.find(origin.key());
  if (row != traced.rows.end() && row->second.departure) return row->second.departure;
  if (origin.own_after() == 0 || work.transaction() == nullptr) return std::nullopt;
  std::optional<txn::Departure> departure =
      txn::FirstDeparture(work.transaction()->BufferedDepartures(origin.key()), origin.own_after());
  if (departure) departure->set_own(true);
  return departure;
}

/// Takes the locks that fit into one request, which has one origin for each key.
std::vector<RowLock*> TakeLockRound(std::vector<RowLock*>& pending) {
  if (pending.size() == 1) return std::exchange(pending, {});
  std::vector<RowLock*> round;
  std::ranges::sort(pending, {},
                    [](const RowLock* one) { return std::string_view(one->origin.key()); });
  for (RowLock* const lock : std::exchange(pending, {})) {
    const txn::RowOrigin& last = (round.empty() ? lock : round.back())->origin;
    const bool is_other_row =
        last.key() == lock->origin.key() &&
        (last.at() != lock->origin.at() || last.number() != lock->origin.number());
    (is_other_row ? pending : round).push_back(lock);
  }
  return round;
}

bool HasSameColumn(const Table& table, std::size_t column, std::span<const Datum> a,
                   std::span<const Datum> b) {
  if (a[column].is_text() && b[column].is_text()) return a[column].text() == b[column].text();
  const auto type = std::span(table.types).subspan(column, 1);
  return EncodeValues(type, a.subspan(column, 1)) == EncodeValues(type, b.subspan(column, 1));
}

bool IsInUniqueKey(const Table& table, int column) {
  return std::ranges::any_of(table.stored.indexes(), [column](const catalog::Index& index) {
    return index.unique() &&
           std::ranges::count(index.parts(), static_cast<std::uint32_t>(column) + 1,
                              &catalog::IndexPart::column) > 0;
  });
}

/// FOR KEY SHARE sees a row as it was found while its unique keys are the same. Both versions have
/// the target's columns, and `table` stores the row.
bool IsSameRowVersion(const RowLockTarget& target, const Table& table, std::span<const Datum> found,
                      std::span<const Datum> latest) {
  for (int i = 0; i < target.places.count; ++i) {
    if (target.table->stored.columns(i).dropped() ||
        HasSameColumn(*target.table, static_cast<std::size_t>(i), found, latest)) {
      continue;
    }
    const int column =
        target.tree == nullptr ? i : target.tree->MemberOf(table.oid()).columns.Down(i);
    if (target.mode != txn::LockMode::kKeyShare || IsInUniqueKey(table, column)) return false;
  }
  return true;
}

}  // namespace

bool IsPartitionMove(const SqlError& error) { return error.message == kPartitionMoveMessage; }

Task<SqlStatus> FollowAndLock(Execution* x, const RowLockTarget* target, std::span<RowLock> locks) {
  std::vector<RowLock*> pending;
  pending.reserve(locks.size());
  for (RowLock& lock : locks) pending.push_back(&lock);
  while (!pending.empty()) {
    const std::vector<RowLock*> round = TakeLockRound(pending);
    const auto traced = std::make_shared<txn::TrackedRows>();
    std::vector<std::string> keys;
    for (const RowLock* lock : round) {
      const std::string& key = lock->origin.key();
      if (IsTraced(x->work, lock->origin)) traced->rows[key].origin = lock->origin;
      keys.push_back(key);
      if (target->whole) keys.push_back(ReferenceKey(key));
    }
    x->work.TrackRows(traced);
    SqlResult<Work::Held> held =
        co_await LockKeys(x, std::move(keys), target->mode, target->if_locked);
    x->work.TrackRows(nullptr);
    if (!held && held.error().state == "55P03" && target->if_locked == txn::IfLocked::kFail) {
      held.error().message =
          fmt::format("could not obtain lock on row in relation \"{}\"", target->table->name());
    }
    if (!held) co_return std::unexpected(std::move(held.error()));
    for (RowLock* const lock : round) {
      const std::string& key = lock->origin.key();
      if (const auto departure = NextDeparture(lock->origin, *traced, x->work)) {
        COT_CO_ASSIGN(const bool exists, FollowDeparture(*departure, x->work, *lock));
        exists ? pending.push_back(lock) : NoteMissingRow(*x, *target->table);
      } else if (const auto row = held->find(key);
                 row != held->end() && (!target->whole || held->contains(ReferenceKey(key)))) {
        lock->is_held = true;
        lock->stored = row->second;
        if (!lock->stored) NoteMissingRow(*x, *target->table);
      }
    }
    if (!pending.empty()) COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

Task<SqlResult<std::vector<RowLock>>> LockFoundRows(Execution* x, const RowLockTarget* target,
                                                    std::vector<Row*> rows) {
  const auto key_place = static_cast<std::size_t>(target->key_place);
  std::vector<RowLock> locks(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i) {
    locks[i].origin.set_key(TableOfLockedRow(*target, *rows[i]).prefix +
                            (*rows[i])[key_place].text());
    if (!target->is_current) locks[i].origin.set_at(x->work.ReadTimeOf(x->snapshot));
  }
  COT_CO_TRY(co_await FollowAndLock(x, target, locks));
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const Table& table = TableOfLockedRow(*target, *rows[i]);
    if (!locks[i].stored && target->tree != nullptr) NoteMissingRow(*x, table);
    if (locks[i].has_moved)
      (*rows[i])[key_place] = Datum::Text(locks[i].origin.key().substr(table.prefix.size()));
  }
  co_return locks;
}

Task<SqlResult<LatestRow>> TakeLatestRow(Execution* x, const RowLockTarget* target, RowLock* lock,
                                         Row* wide) {
  if (!lock->is_held) co_return LatestRow::kGone;
  std::optional<std::string> stored = std::exchange(lock->stored, std::nullopt);
  const Table& table = TableOfLockedRow(*target, *wide);
  const bool is_large = stored && IsLargeRow(*stored);
  if (is_large) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(x, &*stored, table.types.size()));
    if (!exists) stored.reset();
  }
  if (!stored) {
    if (!RechecksRows(x->work)) co_return RowWasChanged("delete");
    x->work.NoteUntracedRow();
    co_return LatestRow::kGone;
  }
  const std::span<Datum> found =
      std::span(*wide).subspan(static_cast<std::size_t>(target->places.first),
                               static_cast<std::size_t>(target->places.count));
  const ColumnMap* const columns =
      target->tree == nullptr ? nullptr : &target->tree->MemberOf(table.oid()).columns;
  const bool is_mapped = columns != nullptr && !columns->is_identity();
  Datum version;
  bool is_rewritten = false;  // perhaps with the same values
  if (target->version_place >= 0) {
    COT_CO_ASSIGN(version, VersionOfRow(table, *stored));
    const Datum& seen = (*wide)[static_cast<std::size_t>(target->version_place)];
    is_rewritten = !seen.is_null() && seen.integer() != version.integer() &&
                   target->mode != txn::LockMode::kKeyShare && !COT_SQL_MUTANT(kIgnoresRowVersion);
  }
  if (COT_SQL_MUTANT(kNoSecondLook) ||
      (!is_rewritten && !is_large && !is_mapped &&
       stored->starts_with(EncodeValues(target->table->types, found)))) {
    co_return LatestRow::kSame;
  }
  Row latest(table.types.size());
  COT_CO_TRY(ReadRow(table, std::exchange(*stored, {}), latest));
  if (is_mapped) latest = columns->ToAncestor(std::move(latest));
  if (!is_rewritten && !lock->has_moved && IsSameRowVersion(*target, table, found, latest))
    co_return LatestRow::kSame;
  if (!RechecksRows(x->work)) co_return RowWasChanged();
  std::ranges::move(latest, found.begin());
  if (target->version_place >= 0)
    (*wide)[static_cast<std::size_t>(target->version_place)] = version;
  co_return LatestRow::kChanged;
}

Task<SqlResult<bool>> RecheckRow(Execution* x, const LockRows* plan, const Frame* outer,
                                 Row* wide) {
  const Frame frame{.row = wide, .outer = outer};
  Row values;
  for (const LockRows::Recheck& step : plan->rechecks) {
    COT_CO_TRY(co_await x->Compute(&step.condition, frame, &values));
    if (!values[0].is_null() && values[0].boolean()) continue;
    if (step.places.empty()) co_return false;
    if (COT_SQL_MUTANT(kKeepsOuterJoins)) continue;
    COT_CO_TRY(co_await x->Compute(&step.values, frame, &values));
    for (std::size_t i = 0; i < values.size(); ++i)
      (*wide)[static_cast<std::size_t>(step.places[i])] = std::move(values[i]);
  }
  Batch one = {*wide};
  COT_CO_TRY(co_await x->Filter(&plan->condition, outer, &one));
  // A write from before format version 12 may have put another row under the key.
  if (one.empty()) x->work.NoteUntracedRow();
  co_return !one.empty();
}

}  // namespace coterie::sql
