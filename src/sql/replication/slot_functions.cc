// The SQL functions and views of replication slots [PG15 §9.27.6].
#include <fmt/format.h>

#include <algorithm>

#include "base/prefix_end.h"
#include "clock/wall_interval.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/secured.h"
#include "sql/catalog/session_function.h"
#include "sql/replication/slot_stream.h"
#include "sql/replication/slots.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/state/cluster_services.h"
#include "sql/state/work.h"
#include "sql/system/system_rows.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using SlotCall = Task<SqlResult<Datum>>;

constexpr SessionFunction::Output kCreatedSlot[] = {{.name = "slot_name", .type = type_oid::kName},
                                                    {.name = "lsn", .type = type_oid::kPgLsn}};
constexpr SessionFunction::Output kAdvancedSlot[] = {{.name = "slot_name", .type = type_oid::kName},
                                                     {.name = "end_lsn", .type = type_oid::kPgLsn}};

std::vector<SessionFunction::Output> ChangeOutputs(bool binary) {
  return {{.name = "lsn", .type = type_oid::kPgLsn},
          {.name = "xid", .type = type_oid::kXid},
          {.name = "data", .type = binary ? type_oid::kBytea : type_oid::kText}};
}

SlotCall CurrentWalLsn(Row /*arguments*/, Execution* x) {
  COT_CO_ASSIGN(const Lsn lsn, co_await CurrentLsn(&x->session));
  co_return LsnDatum(lsn);
}

SlotCall CreateLogicalSlot(Row a, Execution* x) {
  if (a.size() > 3 && a[3].boolean())
    co_return Refuse("0A000", "decoding of prepared transactions is not supported");
  // Its own writes would commit after the slot's first position, although they seem to precede it.
  if (x->work.has_written()) {
    co_return Refuse("25001",
                     "cannot create logical replication slot in transaction that has "
                     "performed writes");
  }
  const bool temporary = a.size() > 2 && a[2].boolean();
  COT_CO_ASSIGN(const Lsn start,
                co_await CreateSlot(&x->session, a[0].text(), a[1].text(), temporary));
  co_return SessionRecord(kCreatedSlot, {a[0], LsnDatum(start)});
}

SlotCall DropLogicalSlot(Row a, Execution* x) {
  COT_CO_TRY(co_await DropSlot(&x->session, a[0].text(), /*waits=*/false));
  co_return Datum::Text("");
}

SlotCall AdvanceSlot(Row a, Execution* x) {
  COT_CO_ASSIGN(const Lsn current, co_await CurrentLsn(&x->session));
  const Lsn target = std::min(LsnOfDatum(a[1]), current);
  COT_CO_ASSIGN(AcquiredSlot slot, co_await AcquiredSlot::Acquire(&x->session, a[0].text()));
  SqlStatus done;
  if (target < slot.record().confirmed()) {
    const auto shown = [](Lsn lsn) { return ToText(type_oid::kPgLsn, LsnDatum(lsn), {}); };
    done = Refuse("55000", fmt::format("cannot advance replication slot to {}, minimum is {}",
                                       shown(target), shown(slot.record().confirmed())));
  } else {
    slot.record().set_confirmed(target);
    slot.record().set_restart(target - 1);
    done = co_await slot.Save();
  }
  co_await slot.Release();
  COT_CO_TRY(done);
  co_return SessionRecord(kAdvancedSlot, {a[0], LsnDatum(target)});
}

/// Keeps the messages as rows, until a transaction ends at or beyond a number of them.
class RowSink final : public ChangeSink {
 public:
  RowSink(Execution& x, std::size_t rows_max, bool binary)
      : x_(x), rows_max_(rows_max), binary_(binary) {}

  void Add(Lsn lsn, std::uint32_t xid, std::string_view message) override {
    if (!status) return;
    rows.push_back({LsnDatum(lsn), Number(xid), Datum::Text(message)});
    status = binary_ ? SqlStatus() : CheckText(message);
    if (status) status = x_.Keep(rows.back());
  }

  Task<bool> Flush(bool whole) override {
    if (status) status = co_await x_.Rest();
    co_return status.has_value() && (!whole || rows.size() < rows_max_);
  }

  std::vector<Row> rows;
  SqlStatus status;

 private:
  Execution& x_;
  const std::size_t rows_max_;
  const bool binary_;
};

/// The arguments are the slot, upto_lsn, upto_nchanges, and the options' names and values.
template <bool kConsumes, bool kBinary>
SlotCall SlotChanges(Row a, Execution* x) {
  constexpr std::size_t kFixedArguments = 3;
  if (a[0].is_null()) co_return Refuse("22004", "slot name must not be null");
  if (a.size() % 2 == 0) co_return Refuse("0A000", "array must have even number of elements");
  StreamRequest request{.slot = a[0].text(), .needs_text = !kBinary};
  for (std::size_t i = kFixedArguments; i < a.size(); i += 2) {
    if (a[i].is_null() || a[i + 1].is_null())
      co_return Refuse("0A000", "array must not contain nulls");
    request.options.emplace_back(a[i].text(), a[i + 1].text());
  }
  COT_CO_ASSIGN(request.end, co_await CurrentLsn(&x->session));
  if (!a[1].is_null() && LsnOfDatum(a[1]) != 0)
    request.end = std::min(request.end, LsnOfDatum(a[1]));
  const bool is_limited = !a[2].is_null() && a[2].integer() > 0;
  RowSink sink(*x, is_limited ? static_cast<std::size_t>(a[2].integer()) : SIZE_MAX, kBinary);
  COT_CO_ASSIGN(const auto stream, co_await OpenSlotStream(&x->session, std::move(request)));
  SqlStatus done = co_await stream->Run(&sink);
  if (done) done = sink.status;
  if (done && kConsumes) stream->Confirm(stream->sent(), stream->sent(), stream->sent());
  const SqlStatus closed = co_await stream->Close();
  COT_CO_TRY(done);
  COT_CO_TRY(closed);
  co_return SessionRecords(ChangeOutputs(kBinary), std::move(sink.rows));
}

/// A feed reads a message from the history, so its key can go as soon as it has committed.
Task<Status> RemoveCommittedMessages(node::RangeTransaction* transaction) {
  constexpr std::uint32_t kAtOnce = 1000;
  const txn::ScanPart all{
      .begin = MessageKey(""), .end = PrefixEnd(MessageKey("")), .limit = kAtOnce};
  COT_CO_ASSIGN(const txn::ScanPage page, co_await transaction->ScanSome(all));
  for (const txn::Item& item : page.items) COT_CO_TRY(transaction->Remove(item.key()));
  co_return Ok();
}

SlotCall EmitMessage(Row a, Execution* x) {
  constexpr std::size_t kRemovalBytes = 32U << 10;
  constexpr std::size_t kKeyBytes = 128;
  SessionState& session = x->session;
  Database& database = session.database;
  catalog::LogicalMessage message;
  message.set_transactional(a[0].boolean());
  message.set_prefix(a[1].text());
  message.set_content(a[2].text());
  database.message_bytes += message.content().size() + kKeyBytes;
  if (database.message_bytes >= kRemovalBytes) {
    database.message_bytes = 0;
    const auto body = [](node::RangeTransaction& in) { return RemoveCommittedMessages(&in); };
    std::ignore = co_await database.ranges().Run(database.keyspace(), body, x->world.Now() + 200ms,
                                                 txn::Isolation::kSnapshot);
  }
  Work alone(database);
  Work& work = message.transactional() ? x->work : alone;
  COT_CO_TRY(work.Put(MessageKey(session.NewRowKey()), message.SerializeAsString()));
  if (work.IsFull()) COT_CO_TRY(co_await work.Flush());
  if (!message.transactional()) COT_CO_TRY(co_await alone.Commit());
  // The position of a message is known only after its commit.
  co_return LsnDatum(LsnOfMs(clock::MiddleMs(x->world.DateNow())));
}

Datum LsnOrNull(Lsn lsn) { return lsn == 0 ? Datum() : LsnDatum(lsn); }

Task<SqlStatus> LoadSlots(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const std::vector<SlotStatus> all, co_await ListSlots(&x->session));
  const std::string& database = x->session.database.keyspace();
  for (const SlotStatus& slot : all) {
    const bool lost = slot.wal_status == "lost";
    rows->Add({{"slot_name", Text(slot.name)},
               {"plugin", Text(slot.record.plugin())},
               {"slot_type", Text("logical")},
               {"datoid", Number(OidOfDatabase(database, database))},
               {"database", Text(database)},
               {"temporary", Datum(slot.record.temporary())},
               {"active", Datum(slot.active)},
               {"active_pid", slot.active ? Number(slot.record.consumer().process()) : Datum()},
               {"restart_lsn", lost ? Datum() : LsnDatum(slot.record.restart())},
               {"confirmed_flush_lsn", LsnDatum(slot.record.confirmed())},
               {"wal_status", Text(slot.wal_status)},
               {"two_phase", Datum(false)}});
  }
  co_return SqlStatus();
}

Task<SqlStatus> LoadConsumers(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const std::vector<SlotStatus> all, co_await ListSlots(&x->session));
  const bool sees_all = CheckMayReplicate(x->session).has_value() ||
                        CurrentActor(x->session)->roles.contains(kReadAllStatisticsRole);
  for (const SlotStatus& slot : all) {
    const catalog::ReplicationSlot::Consumer& consumer = slot.record.consumer();
    if (!slot.active || !consumer.streams()) continue;
    const std::optional<RoleId> role = FindRoleId(x->session, consumer.user());
    rows->Add({{"pid", Number(consumer.process())},
               {"usesysid", role ? Number(ShownRoleOid(x->session, *role)) : Datum()},
               {"usename", Text(consumer.user())},
               {"application_name", Text(consumer.application())}});
    if (!sees_all) continue;
    const std::string_view address = consumer.address();
    std::string host(address.substr(0, address.rfind(':')));
    std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
    rows->Set(
        {{"client_addr", FromText(type_oid::kInet, -1, host, {}).value_or(Datum())},
         {"state", Text("streaming")},
         {"sent_lsn", LsnOrNull(consumer.sent())},
         {"write_lsn", LsnOrNull(std::max(consumer.written(), slot.record.confirmed()))},
         {"flush_lsn", LsnDatum(slot.record.confirmed())},
         {"replay_lsn", LsnOrNull(consumer.applied())},
         {"sync_priority", Number(0)},
         {"sync_state", Text("async")},
         {"reply_time", consumer.reply_time() == 0 ? Datum() : Number(consumer.reply_time())}});
  }
  co_return SqlStatus();
}

std::vector<SessionFunction> ListSlotFunctions() {
  using namespace type_oid;
  std::vector<SessionFunction> all = {
      {.name = "pg_create_logical_replication_slot",
       .since = 12,
       .arguments = {kName, kName, kBool, kBool},
       .result = kRecord,
       .defaults = 2,
       .outputs = {std::begin(kCreatedSlot), std::end(kCreatedSlot)},
       .ask = CreateLogicalSlot},
      {.name = "pg_drop_replication_slot",
       .since = 12,
       .arguments = {kName},
       .result = kVoid,
       .ask = DropLogicalSlot},
      {.name = "pg_replication_slot_advance",
       .since = 12,
       .arguments = {kName, kPgLsn},
       .result = kRecord,
       .outputs = {std::begin(kAdvancedSlot), std::end(kAdvancedSlot)},
       .ask = AdvanceSlot}};
  for (const std::string_view name :
       {"pg_current_wal_lsn", "pg_current_wal_insert_lsn", "pg_current_wal_flush_lsn"}) {
    all.push_back(
        {.name = name, .since = 11, .arguments = {}, .result = kPgLsn, .ask = CurrentWalLsn});
  }
  for (const Oid content : {kText, kBytea}) {
    all.push_back({.name = "pg_logical_emit_message",
                   .since = 12,
                   .arguments = {kBool, kText, content},
                   .result = kPgLsn,
                   .writes = true,
                   .ask = EmitMessage});
  }
  const auto add_changes = [&all](std::string_view name, bool binary,
                                  decltype(SessionFunction::ask) ask) {
    constexpr std::size_t kOptionWords = 16;
    std::vector<Oid> arguments{kName, kPgLsn, kInt4};
    arguments.resize(arguments.size() + kOptionWords, kText);
    all.push_back({.name = name,
                   .since = 12,
                   .arguments = std::move(arguments),
                   .result = kRecord,
                   .strict = false,
                   .defaults = kOptionWords,
                   .set = true,
                   .outputs = ChangeOutputs(binary),
                   .ask = ask});
  };
  add_changes("pg_logical_slot_get_changes", false, SlotChanges<true, false>);
  add_changes("pg_logical_slot_peek_changes", false, SlotChanges<false, false>);
  add_changes("pg_logical_slot_get_binary_changes", true, SlotChanges<true, true>);
  add_changes("pg_logical_slot_peek_binary_changes", true, SlotChanges<false, true>);
  return all;
}

}  // namespace

std::span<const SessionFunction> SlotFunctions() {
  static const std::vector<SessionFunction> functions = ListSlotFunctions();
  return functions;
}

std::span<const SystemRowSource> SlotRowSources() {
  static constexpr SystemRowSource kAll[] = {
      {.table = "pg_replication_slots", .load = LoadSlots},
      {.table = "pg_stat_replication", .load = LoadConsumers}};
  return kAll;
}

}  // namespace coterie::sql
