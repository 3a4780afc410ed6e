#include "sql/replication/slots.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "base/prefix_end.h"
#include "clock/wall_interval.h"
#include "node/control/hold_names.h"
#include "node/route/directory.h"
#include "node/settings/history_hold.h"
#include "sql/catalog/layout.h"
#include "sql/replication/lsn.h"
#include "sql/replication/output_plugin.h"
#include "sql/state/actor.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/cluster_services.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using SlotRecord = catalog::ReplicationSlot;

constexpr Duration kSlotTimeout = 30s;
constexpr Duration kHoldMovesEvery = 60s;
/// Nothing releases the hold of a temporary slot whose node has failed, so it soon expires.
constexpr Duration kTemporaryHoldLease = 300s;

/// pg_locks shows an advisory lock by its first nine bytes.
std::string LockOfSlot(const std::string& name) {
  return fmt::format("{}{:8}", kSlotLockKind, name);
}

std::uint64_t IdentityOf(const Database& database) {
  const node::View view = database.host.services->directory->Find(database.keyspace());
  return view.keyspace == nullptr ? 0 : view.keyspace->shards.front().id.value;
}

node::HistoryHold HoldOfSlot(const Database& database, const std::string& name,
                             const SlotRecord& slot) {
  return {.keyspace = database.keyspace(),
          .name = fmt::format("{}{}{}", slot.temporary() ? node::kGraceHoldPrefix : "",
                              node::kSlotHoldPrefix, name),
          .from = MsOfLsn(slot.confirmed())};
}

Duration RetentionOf(const SessionState& session) {
  const std::string& text = session.settings.Get("coterie.slot_retention");
  return std::max<Duration>(1s, std::chrono::milliseconds(Milliseconds(text).value_or(0)));
}

/// The hold ends when the slot's position is as old as the retention, whatever its consumer does.
Task<SqlStatus> HoldHistory(SessionState* session, std::string name, SlotRecord slot) {
  Database& database = session->database;
  const node::HistoryHold hold = HoldOfSlot(database, name, slot);
  const auto behind =
      static_cast<std::int64_t>(clock::MiddleMs(database.world().DateNow()) - hold.from);
  Duration lease = RetentionOf(*session) - std::chrono::milliseconds(behind);
  if (slot.temporary()) lease = std::min(lease, kTemporaryHoldLease);
  if (lease <= Duration()) co_return SqlStatus();
  const Status held = co_await database.host.services->hold_history(hold, lease);
  if (!held) co_return std::unexpected(ErrorOf(held.error()));
  co_return SqlStatus();
}

SqlResult<std::unique_ptr<node::OpenTransaction>> BeginSlotTransaction(
    Database& database, node::TransactionOptions options = {}) {
  COT_TRY(database.CheckExists());
  auto begun =
      database.ranges().Begin(database.keyspace(), options, database.world().Now() + kSlotTimeout);
  if (!begun) return std::unexpected(ErrorOf(begun.error()));
  return std::move(*begun);
}

template <class Body>
Task<SqlStatus> RunOnSlots(Database* database, Body body) {
  COT_CO_TRY(database->CheckExists());
  const auto done = co_await database->ranges().Run(database->keyspace(), std::move(body),
                                                    database->world().Now() + kSlotTimeout);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return SqlStatus();
}

Task<Status> GetSlotRecord(node::RangeTransaction* transaction, const std::string* name,
                           std::optional<SlotRecord>* out) {
  COT_CO_ASSIGN(const auto found, co_await transaction->Get(SlotKey(*name)));
  out->reset();
  if (found && !out->emplace().ParseFromString(*found))
    co_return Fail(ErrorCode::kMalformed, "a replication slot");
  co_return Ok();
}

Task<SqlResult<std::optional<SlotRecord>>> ReadSlot(Database* database, std::string name) {
  std::optional<SlotRecord> slot;
  const auto body = [&](node::RangeTransaction& in) { return GetSlotRecord(&in, &name, &slot); };
  COT_CO_TRY(co_await RunOnSlots(database, body));
  co_return slot;
}

/// `slot` null: removes it.
Task<Status> PutSlotRecord(node::RangeTransaction* transaction, const std::string* name,
                           const SlotRecord* slot, bool is_new) {
  transaction->AllowWhenFull(SlotKey(""));
  if (slot == nullptr) co_return transaction->Remove(SlotKey(*name));
  std::optional<SlotRecord> old;
  COT_CO_TRY(co_await GetSlotRecord(transaction, name, &old));
  // A session that has lost its lock must not undo what the next one has done.
  const bool outdated =
      !old || old->created() != slot->created() || old->confirmed() > slot->confirmed();
  if (!is_new && outdated) co_return Ok();
  co_return transaction->Put(SlotKey(*name), slot->SerializeAsString());
}

Task<SqlStatus> WriteSlot(Database* database, std::string name, const SlotRecord* slot,
                          bool is_new = false) {
  const auto body = [&](node::RangeTransaction& in) {
    return PutSlotRecord(&in, &name, slot, is_new);
  };
  co_return co_await RunOnSlots(database, body);
}

Task<Status> ScanSlotRecords(node::RangeTransaction* transaction, std::int64_t now,
                             std::vector<SlotStatus>* out) {
  const std::string prefix = SlotKey("");
  out->clear();
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(prefix, PrefixEnd(prefix), 0));
  for (const txn::Item& item : items) {
    SlotStatus& slot = out->emplace_back();
    slot.name = item.key().substr(prefix.size());
    if (!slot.record.ParseFromString(item.value()))
      co_return Fail(ErrorCode::kMalformed, "a replication slot");
    COT_CO_ASSIGN(slot.active,
                  co_await IsAdvisoryLockHeld(transaction, LockOfSlot(slot.name), now));
  }
  co_return Ok();
}

/// With the records that temporary slots have left behind.
Task<SqlResult<std::vector<SlotStatus>>> ReadAllSlots(Database* database) {
  std::vector<SlotStatus> all;
  const std::int64_t now = TimestampNow(database->world());
  const auto body = [&](node::RangeTransaction& in) { return ScanSlotRecords(&in, now, &all); };
  COT_CO_TRY(co_await RunOnSlots(database, body));
  co_return all;
}

Task<SqlResult<std::string_view>> WalStatusOf(Database* database, const SlotStatus* slot) {
  if (slot->record.keyspace() != IdentityOf(*database)) co_return "lost";
  COT_CO_ASSIGN(
      const auto reader,
      BeginSlotTransaction(*database, {.as_of = TimeBeforeLsn(slot->record.confirmed())}));
  const auto read = co_await reader->Get(VersionKey());
  if (!read && read.error().code == ErrorCode::kBeforeHistory) co_return "lost";
  const node::SettingName setting = HoldOfSlot(*database, slot->name, slot->record).setting();
  co_return database->host.services->has_setting(setting.keyspace, setting.name) ? "reserved"
                                                                                 : "unreserved";
}

Task<void> UnlockSlot(SessionState* session, std::string name) {
  const auto given = co_await session->database.locks().Give(session, LockOfSlot(name), false);
  // Only the end of the session is then sure to free the slot.
  if (!given) session->End(given.error());
}

/// Returns the slot's record; nullopt: there is no such slot. Error: 55006.
Task<SqlResult<std::optional<SlotRecord>>> LockSlot(SessionState* session, std::string name,
                                                    bool waits) {
  COT_CO_TRY(CheckMayReplicate(*session));
  const bool had = session->advisory.contains(LockOfSlot(name));
  AdvisoryLocks::Wish wish{.lock = LockOfSlot(name), .waits = waits};
  COT_CO_ASSIGN(const bool taken,
                co_await session->database.locks().Take(session, std::move(wish)));
  SqlResult<std::optional<SlotRecord>> slot = co_await ReadSlot(&session->database, name);
  if (!taken) {
    const std::int32_t process = slot && *slot ? (*slot)->consumer().process() : 0;
    co_return Refuse("55006",
                     fmt::format("replication slot \"{}\" is active for PID {}", name, process));
  }
  if (!slot) co_await UnlockSlot(session, name);
  // The session of a temporary slot holds the lock for as long as the slot exists.
  if (slot && *slot && (*slot)->temporary() && !had) slot->reset();
  co_return slot;
}

std::unexpected<SqlError> NoSuchSlot(std::string_view name) {
  return Refuse("42704", fmt::format("replication slot \"{}\" does not exist", name));
}

SqlStatus CheckSlotName(std::string_view name) {
  constexpr std::size_t kBytesMax = 63;
  if (name.empty() || name.size() > kBytesMax) {
    return Refuse(name.empty() ? "42602" : "42622",
                  fmt::format("replication slot name \"{}\" is too {}", name,
                              name.empty() ? "short" : "long"));
  }
  if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string_view::npos)
    return {};
  return std::unexpected(SqlError{
      .state = "42602",
      .message = fmt::format("replication slot name \"{}\" contains invalid character", name),
      .hint = "Use only lower case letters, numbers and the underscore."});
}

SlotRecord::Consumer ConsumerOf(const SessionState& session) {
  SlotRecord::Consumer out;
  out.set_process(session.start.process);
  out.set_user(session.start.user);
  out.set_application(session.settings.Get("application_name"));
  out.set_address(session.start.client_address);
  return out;
}

Task<void> RenewTemporaryHold(SessionState* session, std::string name, Lsn created) {
  for (;;) {
    co_await runtime::Sleep(session->database.world().executor(), kHoldMovesEvery);
    const auto slot = co_await ReadSlot(&session->database, name);
    if (!slot) continue;
    const std::optional<SlotRecord>& record = *slot;
    if (!record || record->created() != created) co_return;
    if (!session->advisory.contains(LockOfSlot(name))) co_return;
    std::ignore = co_await HoldHistory(session, name, *record);
  }
}

/// Counts the slots, and removes what temporary ones have left behind.
Task<SqlStatus> MakeRoomForSlot(SessionState* session) {
  COT_CO_ASSIGN(const std::vector<SlotStatus> all, co_await ReadAllSlots(&session->database));
  std::size_t count = 0;
  for (const SlotStatus& slot : all) {
    if (slot.active || !slot.record.temporary()) {
      ++count;
      continue;
    }
    const auto locked = co_await LockSlot(session, slot.name, /*waits=*/false);
    if (!locked) continue;
    if (!*locked) std::ignore = co_await WriteSlot(&session->database, slot.name, nullptr);
    co_await UnlockSlot(session, slot.name);
  }
  if (count < kSlotsMax) co_return SqlStatus();
  co_return std::unexpected(
      SqlError{.state = "53400",
               .message = "all replication slots are in use",
               .hint = fmt::format("A database has at most {} slots. Drop one.", kSlotsMax)});
}

/// Requires: the session has the slot's lock.
Task<SqlResult<Lsn>> StoreNewSlot(SessionState* session, std::string name, SlotRecord slot) {
  COT_CO_TRY(co_await MakeRoomForSlot(session));
  COT_CO_ASSIGN(const Lsn start, co_await CurrentLsn(session));
  slot.set_keyspace(IdentityOf(session->database));
  slot.set_created(start);
  slot.set_confirmed(start);
  slot.set_restart(start - 1);
  *slot.mutable_consumer() = ConsumerOf(*session);
  COT_CO_TRY(co_await HoldHistory(session, name, slot));
  COT_CO_TRY(co_await WriteSlot(&session->database, name, &slot, /*is_new=*/true));
  co_return start;
}

}  // namespace

SqlStatus CheckMayReplicate(const SessionState& session) {
  const Database::Host& host = session.database.host;
  if (host.services == nullptr || !host.services->hold_history)
    return Refuse("0A000", "logical replication is not available on this node");
  // Anyone who can write the catalog can forge a SECURITY DEFINER function.
  const ActorPtr actor = ClusterActor(session);
  if (actor->unrestricted || actor->Has(access::SqlRole::kReplication)) return {};
  return Refuse("42501", "must be superuser or replication role to use replication slots");
}

Task<void> AwaitLsn(runtime::World* world, Lsn lsn) {
  const Instant deadline = world->Now() + 3s;
  while (TimestampNow(*world) <= TimestampOfLsn(lsn) && world->Now() < deadline)
    co_await runtime::Sleep(world->executor(), 1ms);
}

Task<SqlResult<Lsn>> CurrentLsn(SessionState* session) {
  Database& database = session->database;
  COT_CO_ASSIGN(const auto reader,
                BeginSlotTransaction(database, {.isolation = txn::Isolation::kSnapshot}));
  const Status fixed = co_await reader->FixSnapshot({.lasting = true});
  if (!fixed) co_return std::unexpected(ErrorOf(fixed.error()));
  const std::uint64_t ms =
      std::max(clock::PhysicalMs(reader->at()), clock::MiddleMs(database.world().DateNow()));
  const Lsn lsn = LsnOfMs(ms + 1);
  co_await AwaitLsn(&database.world(), lsn);
  co_return lsn;
}

Task<SqlResult<Lsn>> CreateSlot(SessionState* session, std::string name, std::string plugin,
                                bool temporary) {
  COT_CO_TRY(CheckMayReplicate(*session));
  COT_CO_TRY(CheckSlotName(name));
  COT_CO_TRY(CheckOutputPlugin(plugin));
  const auto exists = [&name] {
    return Refuse("42710", fmt::format("replication slot \"{}\" already exists", name));
  };
  const auto old = co_await LockSlot(session, name, /*waits=*/false);
  if (!old) co_return old.error().Is("55006") ? exists() : std::unexpected(old.error());
  SlotRecord slot;
  slot.set_plugin(std::move(plugin));
  slot.set_temporary(temporary);
  SqlResult<Lsn> start = exists();
  if (!*old) start = co_await StoreNewSlot(session, name, std::move(slot));
  if (start && temporary) {
    session->background.Spawn(RenewTemporaryHold(session, name, *start));
  } else {
    co_await UnlockSlot(session, name);
  }
  co_return start;
}

Task<SqlStatus> DropSlot(SessionState* session, std::string name, bool waits) {
  if (!CheckSlotName(name)) co_return NoSuchSlot(name);
  COT_CO_ASSIGN(const auto slot, co_await LockSlot(session, name, waits));
  Database& database = session->database;
  // A failed creation may have left a hold without a record.
  const node::HistoryHold hold = HoldOfSlot(database, name, slot.value_or(SlotRecord()));
  Status released = Ok();
  if (slot || database.host.services->has_setting(hold.keyspace, hold.setting().name))
    released = co_await database.host.services->hold_history(hold, Duration());
  SqlStatus done = NoSuchSlot(name);
  if (!released) {
    done = std::unexpected(ErrorOf(released.error()));
  } else if (slot) {
    done = co_await WriteSlot(&database, name, nullptr);
  }
  if (done && slot && slot->temporary()) co_await UnlockSlot(session, name);
  co_await UnlockSlot(session, name);
  co_return done;
}

Task<SqlResult<std::vector<SlotStatus>>> ListSlots(SessionState* session) {
  Database& database = session->database;
  if (database.host.services == nullptr) co_return std::vector<SlotStatus>();
  COT_CO_ASSIGN(std::vector<SlotStatus> all, co_await ReadAllSlots(&database));
  std::erase_if(all, [](const SlotStatus& one) { return one.record.temporary() && !one.active; });
  for (SlotStatus& slot : all) {
    COT_CO_ASSIGN(slot.wal_status, co_await WalStatusOf(&database, &slot));
  }
  co_return all;
}

std::unexpected<SqlError> SlotIsLost(std::string_view name) {
  return std::unexpected(SqlError{
      .state = "55000",
      .message = fmt::format("can no longer get changes from replication slot \"{}\"", name),
      .detail = "Its changes are gone: it fell behind by more than coterie.slot_retention, a disk "
                "was full, or the database was restored.",
      .hint = "Drop the slot, and copy the tables again with a new one."});
}

Task<SqlResult<AcquiredSlot>> AcquiredSlot::Acquire(SessionState* session, std::string name) {
  if (!CheckSlotName(name)) co_return NoSuchSlot(name);
  COT_CO_ASSIGN(std::optional<SlotRecord> slot, co_await LockSlot(session, name, /*waits=*/false));
  if (!slot || slot->keyspace() != IdentityOf(session->database)) {
    co_await UnlockSlot(session, name);
    co_return slot ? SlotIsLost(name) : NoSuchSlot(name);
  }
  *slot->mutable_consumer() = ConsumerOf(*session);
  co_return AcquiredSlot(session, std::move(name), std::move(*slot));
}

Task<SqlStatus> AcquiredSlot::Save() {
  const SlotRecord saved = record_;  // the consumer goes on confirming
  COT_CO_TRY(session_->database.locks().Check(*session_));
  COT_CO_TRY(co_await WriteSlot(&session_->database, name_, &saved));
  const Duration step = std::min(kHoldMovesEvery, RetentionOf(*session_) / 8);
  const std::uint64_t from_ms = MsOfLsn(saved.confirmed());
  if (from_ms < held_from_ms_ + static_cast<std::uint64_t>(step / 1ms)) co_return SqlStatus();
  // Without its hold the slot still works while the history lasts, and the next Save tries again.
  const SqlStatus held = co_await HoldHistory(session_, name_, saved);
  if (held) held_from_ms_ = from_ms;
  co_return SqlStatus();
}

Task<void> AcquiredSlot::Release() { return UnlockSlot(session_, name_); }

}  // namespace coterie::sql
