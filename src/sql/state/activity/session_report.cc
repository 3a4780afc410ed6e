#include "sql/state/activity/session_report.h"

#include <chrono>
#include <utility>
#include <vector>

#include "base/utf8.h"
#include "sql/catalog/layout.h"
#include "sql/state/activity/progress.h"
#include "sql/state/actor.h"
#include "sql/state/lock_wait.h"
#include "sql/state/locks/lock_owner.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

std::vector<const Work*> WorksOfSession(SessionActivity& activity) {
  std::vector<const Work*> works;
  for (runtime::ListNode* one = activity.works.front(); one != nullptr;
       one = activity.works.after(*one)) {
    works.push_back(static_cast<const Work*>(one));
  }
  return works;
}

Wait WaitForKey(const Catalog& catalog, std::string_view key, Instant since) {
  if (!key.starts_with(TurnKey())) {
    const std::uint32_t storage = StorageOf(key);
    const TablePtr table = storage == 0 ? nullptr : catalog.TableOfStorage(storage);
    return {.event = WaitEvent::kRowLock,
            .since = since,
            .mode = TableLockMode::kExclusive,
            .table = table == nullptr ? 0 : table->oid()};
  }
  // See serve/table_fences.cc.
  const std::string of_tables = TurnKey() + EntryKey(0).substr(0, 2);
  if (!key.starts_with(of_tables))
    return {.event = WaitEvent::kCatalogLock, .since = since, .mode = TableLockMode::kExclusive};
  Oid table = 0;
  for (const char byte : key.substr(of_tables.size(), sizeof table))
    table = (table << 8U) | static_cast<unsigned char>(byte);
  return {.event = WaitEvent::kTableLock, .since = since, .table = table};
}

void ReportLock(activity::Lock::Kind kind, Oid table, std::string_view advisory, TableLockMode mode,
                bool waits, activity::Session* out) {
  activity::Lock& lock = *out->add_locks();
  lock.set_kind(kind);
  lock.set_relation(table);
  lock.set_advisory(std::string(advisory));
  lock.set_mode(static_cast<std::uint32_t>(mode));
  lock.set_waits(waits);
}

/// A migration holds very many locks on names and OIDs, so those show only while they block others.
void ReportSchemaLocks(SessionState& session, activity::Session* out) {
  const LockManager& manager = session.database.lock_manager();
  for (const LockRequest& lock : session.schema_locks->held()) {
    if (lock.tag.kind > LockTag::Kind::kObject && !manager.IsAwaited(lock.tag)) continue;
    const Wait name = DescribeLock(lock);
    ReportLock(name.table != 0 ? activity::Lock::RELATION : activity::Lock::CATALOG, name.table,
               name.advisory, lock.mode, /*waits=*/false, out);
  }
}

void ReportHeldLocks(SessionState& session, activity::Session* out) {
  if (session.schema_locks != nullptr) ReportSchemaLocks(session, out);
  for (const auto& [key, held] : session.advisory) {
    for (const std::size_t shared : {0U, 1U}) {
      if (held.session[shared] + held.transaction[shared] == 0) continue;
      ReportLock(activity::Lock::ADVISORY, 0, key,
                 shared == 1 ? TableLockMode::kShare : TableLockMode::kExclusive, /*waits=*/false,
                 out);
    }
  }
}

void ReportWait(SessionState& session, const Wait& wait, activity::Session* out) {
  out->set_wait(static_cast<std::uint32_t>(wait.event));
  if (!IsLockWait(wait.event)) return;
  runtime::World& world = session.database.world();
  const auto waited =
      std::chrono::duration_cast<std::chrono::microseconds>(world.Now() - wait.since);
  out->set_wait_started(TimestampNow(world) - waited.count());
  const activity::Lock::Kind kind = wait.event == WaitEvent::kRowLock     ? activity::Lock::ROW
                                    : wait.event == WaitEvent::kTableLock ? activity::Lock::RELATION
                                    : wait.event == WaitEvent::kAdvisoryLock
                                        ? activity::Lock::ADVISORY
                                        : activity::Lock::CATALOG;
  ReportLock(kind, wait.table, wait.advisory, wait.mode, /*waits=*/true, out);
  out->mutable_locks()->rbegin()->set_queued_at(wait.queued_at);
  out->set_wait_id(wait.since.time_since_epoch().count());
  out->set_deadlock_timeout(TimeoutSetting(session, "deadlock_timeout") /
                            std::chrono::microseconds(1));
}

void ReportTransactions(SessionActivity& activity, activity::Session* out) {
  for (const Work* const work : WorksOfSession(activity)) {
    const node::OpenTransaction* const transaction = work->transaction();
    if (transaction == nullptr) continue;
    out->add_transactions(transaction->number());
    for (const txn::Blocker& blocker : transaction->Blockers()) {
      out->mutable_blockers()->Add(blocker.holders.begin(), blocker.holders.end());
      out->mutable_queued_behind()->Add(blocker.queued.begin(), blocker.queued.end());
      out->set_blocked_by_session(blocker.in_session);
      out->set_blocker_reports(out->blocker_reports() + blocker.reports);
    }
    if (work->has_written() || work->has_locked()) out->set_locks_rows(true);
  }
}

void ReportProgressOf(SessionActivity& activity, activity::Session* out) {
  for (runtime::ListNode* one = activity.progress.front(); one != nullptr;
       one = activity.progress.after(*one)) {
    const Progress& progress = *static_cast<const Progress*>(one);
    activity::Progress& shown = *out->add_progress();
    shown.set_command(static_cast<std::uint32_t>(progress.command));
    shown.set_relation(progress.table);
    shown.set_index(progress.index);
    shown.set_rows(progress.rows);
    shown.set_expected_rows(progress.expected_rows);
    shown.set_bytes(progress.bytes);
    shown.set_scanned(progress.scanned);
  }
}

}  // namespace

Wait CurrentWait(SessionState& session) {
  SessionActivity& activity = session.activity;
  if (activity.state() != SessionActivity::State::kActive) return {.event = WaitEvent::kClientRead};
  if (activity.wait.event != WaitEvent::kNone) return activity.wait;
  for (const Work* const work : WorksOfSession(activity)) {
    if (work->transaction() == nullptr) continue;
    const std::vector<txn::Blocker> blockers = work->transaction()->Blockers();
    if (blockers.empty() && work->wait() == WaitEvent::kNone) continue;
    if (blockers.empty()) return {.event = work->wait()};
    return WaitForKey(*session.catalog, blockers.front().key, work->wait_began());
  }
  return {};
}

void ReportSession(SessionState& session, bool with_query, activity::Session* out) {
  SessionActivity& activity = session.activity;
  const ActorPtr login = LoginActor(session);
  out->set_process(session.start.process);
  out->set_database(session.start.database);
  out->set_user(session.start.user);
  out->set_role(login->id);
  out->set_superuser(login->superuser || login->unrestricted);
  // PostgreSQL shows as much of it, and the client's bytes may be in any encoding.
  constexpr std::size_t kApplicationBytesMax = 63;
  std::string application =
      session.settings.Get("application_name").substr(0, kApplicationBytesMax);
  for (char& c : application) c = c >= ' ' && c <= '~' ? c : '?';
  out->set_application(std::move(application));
  out->set_client_address(session.start.client_address);
  out->set_encrypted(session.start.encrypted);
  out->set_started(activity.started());
  out->set_transaction_started(activity.transaction_started);
  out->set_query_started(activity.query_started());
  out->set_state_changed(activity.state_changed());
  out->set_state(static_cast<std::uint32_t>(activity.state()));
  out->set_transaction_id(activity.transaction_id);
  out->set_transaction_count(activity.transaction_count());
  out->set_query_id(activity.query_id);
  const std::string_view query = utf8::Prefix(activity.query(), SessionActivity::kQueryBytesMax);
  if (with_query) out->set_query(std::string(WithoutPassword(query)));
  const Wait wait = CurrentWait(session);
  ReportHeldLocks(session, out);
  ReportWait(session, wait, out);
  ReportTransactions(activity, out);
  ReportProgressOf(activity, out);
}

}  // namespace coterie::sql
