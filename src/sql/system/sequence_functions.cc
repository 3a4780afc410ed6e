#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/run/execution.h"
#include "sql/run/reached_tables.h"
#include "sql/run/session_functions.h"
#include "sql/state/rights.h"
#include "sql/state/sequences.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/system/sequence_functions.h"
#include "sql/system/system_tables.h"
#include "sql/types/type.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr std::int64_t kDrawMax = 1024;

/// Bounds and steps span all of int64, so their differences do not fit it.
__extension__ using Wide = __int128;

struct Draw {
  catalog::Sequence rules;
  std::string key;
  std::int64_t first = 0;
  std::int64_t count = 0;  // how many of them are ours
  bool exhausted = false;
};

/// Takes the next numbers. They are gone, whatever becomes of who wanted them.
Task<Status> Take(RangeTransaction* transaction, Draw* draw) {
  COT_CO_ASSIGN(const auto found, co_await transaction->Scan(draw->key, draw->key + '\0', 1));
  catalog::SequenceState state;
  state.set_last(draw->rules.start());
  if (!found.empty() && !state.ParseFromString(found.front().value())) {
    co_return Fail(ErrorCode::kMalformed, "a sequence");
  }
  const catalog::Sequence& rules = draw->rules;
  const Wide by = rules.increment();
  Wide next = state.last();
  if (state.called()) {
    next += by;
    const bool over = by > 0 ? next > rules.max() : next < rules.min();
    draw->exhausted = over && !rules.cycle();
    if (draw->exhausted) co_return Ok();
    if (over) next = by > 0 ? rules.min() : rules.max();
  }
  const Wide room = ((by > 0 ? rules.max() : rules.min()) - next) / by;
  draw->first = static_cast<std::int64_t>(next);
  draw->count = 1 + static_cast<std::int64_t>(std::clamp<Wide>(room, 0, draw->count - 1));
  state.set_last(static_cast<std::int64_t>(next + (draw->count - 1) * by));
  state.set_called(true);
  co_return transaction->Put(draw->key, state.SerializeAsString());
}

/// `which`: a regclass, or a name as text.
SqlResult<TablePtr> FindSequence(const Datum& which, const Execution& x) {
  COT_ASSIGN(const Oid oid, which.is_text()
                                ? x.call.style.names->Find(type_oid::kRegclass, which.text())
                                : SqlResult<Oid>(static_cast<Oid>(which.integer())));
  TablePtr found = x.session.catalog->Find(oid);
  if (found != nullptr && found->stored.kind() == "S") return found;
  return Refuse("42809",
                fmt::format("\"{}\" is not a sequence", found == nullptr ? "" : found->name()));
}

SqlStatus CheckMayAdvance(const SessionState& session, const Table& sequence,
                          std::string_view function) {
  if (!sequence.is_temporary()) COT_TRY(CheckMayChange(session));
  const bool read_only = session.settings.IsOn("transaction_read_only") ||
                         !session.settings.Get("coterie.as_of").empty();
  if (!read_only || sequence.is_temporary()) return {};
  return Refuse("25006", fmt::format("cannot execute {}() in a read-only transaction", function));
}

SqlStatus CheckMayReadValue(const SessionState& session, const Table& sequence) {
  return CheckSequenceRights(session, sequence, privilege::kSelect | privilege::kUsage);
}

/// Undoes the end of a draw, unless somebody has drawn since.
Task<Status> PutBack(RangeTransaction* transaction, Draw* draw) {
  COT_CO_ASSIGN(const auto found, co_await transaction->Scan(draw->key, draw->key + '\0', 1));
  catalog::SequenceState state;
  if (found.empty() || !state.ParseFromString(found.front().value())) co_return Ok();
  const Wide by = draw->rules.increment();
  if (!state.called() || state.last() != draw->first + (draw->count - 1) * by) co_return Ok();
  state.set_last(static_cast<std::int64_t>(draw->first - by));
  co_return transaction->Put(draw->key, state.SerializeAsString());
}

/// FindSequence, after any open ALTER SEQUENCE has ended.
Task<SqlResult<TablePtr>> LockSequence(const Datum* which, Execution* x) {
  COT_CO_ASSIGN(TablePtr sequence, FindSequence(*which, *x));
  const Oid oid = sequence->oid();
  if (HasTableLock(*x, oid, TableLockMode::kRowExclusive)) co_return sequence;
  COT_CO_TRY(co_await LockReachedTable(x, oid, oid, {.inserts = true}));
  co_return FindSequence(*which, *x);
}

Task<SqlResult<Datum>> NextValue(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const TablePtr sequence, co_await LockSequence(arguments.data(), x));
  const bool of_identity = arguments.size() > 1;  // see Binder::DefaultOf
  if (!of_identity)
    COT_CO_TRY(CheckSequenceRights(x->session, *sequence, privilege::kUsage | privilege::kUpdate));
  COT_CO_TRY(CheckMayAdvance(x->session, *sequence, "nextval"));
  SessionState& session = x->session;
  const Oid oid = sequence->oid();
  SessionState::Drawn& ours = session.drawn[oid];
  if (ours.left == 0) {
    Draw draw{.rules = sequence->stored.sequence(), .key = sequence->prefix};
    draw.count = std::max({draw.rules.cache(), std::min(ours.given, kDrawMax), std::int64_t{1}});
    const std::int64_t wanted = draw.count;
    const Instant until =
        std::clamp(session.deadline.value_or(Instant::max()), x->world.Now() + kRequestGrace,
                   x->world.Now() + kSequenceTimeout);
    const auto done = co_await session.database.ranges().Run(
        session.database.keyspace(),
        [&draw, wanted](RangeTransaction& t) {
          draw.count = wanted;
          return Take(&t, &draw);
        },
        until);
    if (!done) COT_CO_TRY(session.CheckRunning());
    if (!done) co_return std::unexpected(ErrorOf(done.error()));
    if (draw.exhausted) {
      const bool up = draw.rules.increment() > 0;
      co_return Refuse("2200H", fmt::format("nextval: reached {} value of sequence \"{}\" ({})",
                                            up ? "maximum" : "minimum", sequence->name(),
                                            up ? draw.rules.max() : draw.rules.min()));
    }
    ours.next = draw.first;
    ours.left = draw.count;
  }
  const std::int64_t value = ours.next;
  if (--ours.left > 0) ours.next += sequence->stored.sequence().increment();
  ++ours.given;
  session.sequence_values[oid] = value;
  session.last_sequence = oid;
  co_return Datum(value);
}

Task<SqlResult<Datum>> SetValue(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const TablePtr sequence, co_await LockSequence(arguments.data(), x));
  COT_CO_TRY(CheckSequenceRights(x->session, *sequence, privilege::kUpdate));
  COT_CO_TRY(CheckMayAdvance(x->session, *sequence, "setval"));
  const std::int64_t value = arguments[1].integer();
  const catalog::Sequence& rules = sequence->stored.sequence();
  if (value < rules.min() || value > rules.max()) {
    co_return Refuse("22003",
                     fmt::format("setval: value {} is out of bounds for sequence \"{}\" ({}..{})",
                                 value, sequence->name(), rules.min(), rules.max()));
  }
  catalog::SequenceState state;
  state.set_last(value);
  state.set_called(arguments.size() < 3 || arguments[2].boolean());
  COT_CO_TRY(
      co_await StoreSequence(&x->session.database, sequence->prefix, state.SerializeAsString()));
  x->session.drawn.erase(sequence->oid());
  if (state.called()) x->session.sequence_values[sequence->oid()] = value;
  co_return Datum(value);
}

SqlResult<Datum> CurrentValue(std::span<const Datum> arguments, Execution& x) {
  COT_ASSIGN(const TablePtr sequence, FindSequence(arguments[0], x));
  COT_TRY(CheckMayReadValue(x.session, *sequence));
  const auto found = x.session.sequence_values.find(sequence->oid());
  if (found != x.session.sequence_values.end()) return Datum(found->second);
  return Refuse("55000",
                fmt::format("currval of sequence \"{}\" is not yet defined in this session",
                            sequence->name()));
}

SqlResult<Datum> LastValue(std::span<const Datum>, Execution& x) {
  if (!x.session.sequence_values.contains(x.session.last_sequence) ||
      x.session.catalog->Find(x.session.last_sequence) == nullptr)
    return Refuse("55000", "lastval is not yet defined in this session");
  COT_TRY(CheckMayReadValue(x.session, *x.session.catalog->Find(x.session.last_sequence)));
  return Datum(x.session.sequence_values[x.session.last_sequence]);
}

/// pg_sequence_last_value: NULL until the first nextval.
Task<SqlResult<Datum>> StoredValue(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const TablePtr sequence, FindSequence(arguments[0], *x));
  COT_CO_TRY(CheckMayReadValue(x->session, *sequence));
  COT_CO_ASSIGN(const Batch state, co_await SequenceStateRow(sequence.get(), x));
  co_return state[0][2].boolean() ? state[0][0] : Datum();
}

}  // namespace

Task<SqlResult<Batch>> SequenceRows(const Table* table, Execution* execution) {
  Batch rows = SystemRows(*table, *execution);
  const auto last_value = static_cast<std::size_t>(table->ColumnOf("last_value"));
  const CatalogPtr catalog = execution->session.catalog;
  std::vector<TablePtr> sequences;  // in the order of the rows
  std::vector<std::string> keys;
  for (const auto& [oid, sequence] : catalog->tables()) {
    if (sequence->kind() != 'S') continue;
    sequences.push_back(sequence);
    keys.push_back(sequence->prefix);
  }
  // Sequences move outside of transactions, so the statement's own must not read them.
  Work reader(execution->session.database, txn::Isolation::kReadCommitted);
  reader.watcher().session = &execution->session;
  COT_CO_ASSIGN(const auto stored, co_await reader.GetMany(std::move(keys)));
  for (std::size_t i = 0; i < stored.size(); ++i) {
    catalog::SequenceState state;
    if (state.ParseFromString(stored[i].value_or("")) && state.called() &&
        CheckMayReadValue(execution->session, *sequences[i])) {
      rows[i][last_value] = Datum(state.last());
    }
  }
  co_return rows;
}

Task<SqlResult<Batch>> SequenceStateRow(const Table* table, Execution* execution) {
  Work reader(execution->session.database, txn::Isolation::kReadCommitted);
  reader.watcher().session = &execution->session;
  std::vector<std::string> keys(1, table->prefix);
  COT_CO_ASSIGN(const auto stored, co_await reader.GetMany(std::move(keys)));
  catalog::SequenceState state;
  state.set_last(table->stored.sequence().start());
  if (stored[0] && !state.ParseFromString(*stored[0]))
    co_return Refuse("XX001", fmt::format("sequence \"{}\" cannot be read", table->name()));
  // No values are logged ahead, so log_cnt is 0.
  Batch rows(1);
  rows[0] = {Datum(std::int64_t{state.last()}), Datum(std::int64_t{0}), Datum(state.called())};
  co_return rows;
}

Task<void> ReturnSequenceNumbers(SessionState* session) {
  for (auto& [oid, ours] : session->drawn) {
    ours.given = 0;
    const TablePtr sequence = ours.left == 0 ? nullptr : session->catalog->Find(oid);
    if (sequence == nullptr || sequence->stored.sequence().cache() > 1) continue;
    Draw draw{.rules = sequence->stored.sequence(), .key = sequence->prefix, .first = ours.next};
    draw.count = std::exchange(ours.left, 0);
    // Whatever comes of it: numbers may be missing.
    (void)co_await session->database.ranges().Run(
        session->database.keyspace(), [&draw](RangeTransaction& t) { return PutBack(&t, &draw); },
        session->database.world().Now() + kSequenceTimeout);
  }
}

std::span<const SessionFunction> SequenceFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> all = {
      {.name = "nextval", .since = 10, .arguments = {kRegclass}, .result = kInt8, .ask = NextValue},
      {.name = "currval",
       .since = 10,
       .arguments = {kRegclass},
       .result = kInt8,
       .call = CurrentValue},
      {.name = "pg_sequence_last_value",
       .since = 10,
       .arguments = {kRegclass},
       .result = kInt8,
       .ask = StoredValue},
      {.name = "lastval", .since = 10, .arguments = {}, .result = kInt8, .call = LastValue},
      {.name = "setval",
       .since = 10,
       .arguments = {kRegclass, kInt8, kBool},
       .result = kInt8,
       .defaults = 1,
       .ask = SetValue},
      // PostgreSQL casts text to regclass: setval(pg_get_serial_sequence(...), ...).
      {.name = "nextval", .since = 10, .arguments = {kText}, .result = kInt8, .ask = NextValue},
      {.name = "currval", .since = 10, .arguments = {kText}, .result = kInt8, .call = CurrentValue},
      {.name = "setval",
       .since = 10,
       .arguments = {kText, kInt8, kBool},
       .result = kInt8,
       .defaults = 1,
       .ask = SetValue},
  };
  return all;
}

}  // namespace coterie::sql
