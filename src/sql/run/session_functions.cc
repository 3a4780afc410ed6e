#include "sql/run/session_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "runtime/waits.h"
#include "sql/catalog/names.h"
#include "sql/run/execution.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/types/arrays.h"
#include "sql/types/forms.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using Arguments = std::span<const Datum>;

SqlResult<Datum> Version(Arguments, Execution& x) {
  return Datum::Text(
      fmt::format("PostgreSQL {} (Coterie)", x.session.settings.Get("server_version")));
}
SqlResult<Datum> CurrentDatabase(Arguments, Execution& x) {
  return Datum::Text(x.session.start.database);
}
SqlResult<Datum> CurrentUser(Arguments, Execution& x) {
  return Datum::Text(x.session.CurrentUser());
}
SqlResult<Datum> SessionUser(Arguments, Execution& x) {
  return Datum::Text(SessionUserOf(x.session));
}
SqlResult<Datum> BackendPid(Arguments, Execution& x) {
  return Datum(std::int64_t{x.session.start.process});
}
SqlResult<Datum> No(Arguments, Execution&) { return Datum(false); }

/// The catalog has pg_temp only while that has an object.
Datum NameOfPathSchema(Oid schema, const SessionState& session) {
  return Datum::Text(schema == kTemporary ? "pg_temp" : session.catalog->SchemaName(schema));
}

SqlResult<Datum> CurrentSchema(Arguments, Execution& x) {
  const std::vector<Oid>& listed = x.session.ListedSchemas();
  return listed.empty() ? Datum() : NameOfPathSchema(listed.front(), x.session);
}

SqlResult<Datum> CurrentSchemas(Arguments arguments, Execution& x) {
  Array out{.element = type_oid::kName};
  for (const Oid schema :
       arguments[0].boolean() ? x.session.SearchPath() : x.session.ListedSchemas())
    out.elements.push_back(NameOfPathSchema(schema, x.session));
  if (!out.elements.empty())
    out.dimensions.push_back({.length = static_cast<std::int32_t>(out.elements.size())});
  return Datum(std::move(out));
}

SqlResult<Datum> CurrentSetting(Arguments arguments, Execution& x) {
  const std::string& name = arguments[0].text();
  if (x.session.settings.Has(name)) return Datum::Text(x.session.settings.Get(name));
  if (arguments.size() > 1 && arguments[1].boolean()) return Datum();
  return Refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", name));
}

SqlResult<Datum> SetConfig(Arguments arguments, Execution& x) {
  Settings& settings = x.session.settings;
  const std::string name = ToLower(arguments[0].text());
  const std::string before = settings.Get(name);
  COT_TRY(settings.Set(arguments[0].text(), arguments[1].text(), arguments[2].boolean()));
  x.subqueries.Invalidate();
  x.FollowSettings();
  // This call is part of a query, so the transaction can only become read-only.
  const bool is_mode = name.starts_with("transaction_") && !name.contains('.');
  if (is_mode && settings.Get(name) != before &&
      (name != "transaction_read_only" || !settings.IsOn(name))) {
    COT_TRY(settings.Set(name, before, true));
    return Refuse("25001", fmt::format("{} must be set before any query or savepoint", name));
  }
  return Datum::Text(x.session.settings.Get(arguments[0].text()));
}

SqlResult<Datum> SeedRandom(Arguments a, Execution& x) {
  COT_TRY(x.session.settings.Set("seed", fmt::to_string(a[0].real())));
  return Datum::Text("");
}

Task<SqlResult<Datum>> Sleep(Row arguments, Execution* x) {
  constexpr Duration kStep = 20ms;
  const Instant until =
      x->world.Now() + std::chrono::duration_cast<Duration>(std::chrono::duration<double>(
                           std::clamp(arguments[0].real(), 0.0, 1e6)));
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const WaitScope shown(x->session.activity, {.event = WaitEvent::kSleep});
  while (x->world.Now() < until) {
    const Instant began = x->world.Now();
    co_await runtime::SleepUntil(x->world.executor(), std::min(until, began + kStep));
    runtime::NoteLongPoll(waits, x->world.Now() - began);
    COT_CO_TRY(x->session.CheckRunning());
  }
  co_return Datum::Text("");
}

Task<SqlResult<Datum>> SleepFor(Row arguments, Execution* x) {
  const auto span = static_cast<double>(SpanOf(arguments[0].interval()));
  return Sleep({Datum(span / kMicrosecondsASecond)}, x);
}

Task<SqlResult<Datum>> SleepUntilTime(Row arguments, Execution* x) {
  const double span =
      static_cast<double>(arguments[0].integer()) - static_cast<double>(TimestampNow(x->world));
  return Sleep({Datum(span / kMicrosecondsASecond)}, x);
}

SqlResult<Datum> ListeningChannels(Arguments, Execution& x) {
  Row names;
  for (const std::string& name : x.session.database.channels().Of(&x.session))
    names.push_back(Datum::Text(name));
  return ArrayOf(type_oid::kText, std::move(names));
}

SqlResult<Datum> NotInRecovery(Arguments, Execution&) {
  return Refuse("55000", "recovery is not in progress");
}

std::vector<SessionFunction> ListSessionFunctions() {
  using namespace type_oid;
  static constexpr Oid kNames = 1003;
  std::vector<SessionFunction> all = {
      {.name = "version", .since = 10, .arguments = {}, .result = kText, .call = Version},
      {.name = "current_database",
       .since = 10,
       .arguments = {},
       .result = kName,
       .call = CurrentDatabase},
      {.name = "current_catalog",
       .since = 10,
       .arguments = {},
       .result = kName,
       .call = CurrentDatabase},
      {.name = "current_schema",
       .since = 10,
       .arguments = {},
       .result = kName,
       .call = CurrentSchema},
      {.name = "current_schemas",
       .since = 10,
       .arguments = {kBool},
       .result = kNames,
       .call = CurrentSchemas},
      {.name = "current_user", .since = 10, .arguments = {}, .result = kName, .call = CurrentUser},
      {.name = "session_user", .since = 10, .arguments = {}, .result = kName, .call = SessionUser},
      {.name = "pg_backend_pid", .since = 10, .arguments = {}, .result = kInt4, .call = BackendPid},
      {.name = "pg_is_in_recovery", .since = 10, .arguments = {}, .result = kBool, .call = No},
      {.name = "current_setting",
       .since = 10,
       .arguments = {kText, kBool},
       .result = kText,
       .defaults = 1,
       .call = CurrentSetting},
      {.name = "set_config",
       .since = 10,
       .arguments = {kText, kText, kBool},
       .result = kText,
       .is_volatile = true,
       .call = SetConfig},
      {.name = "setseed",
       .since = 12,
       .arguments = {kFloat8},
       .result = kVoid,
       .is_volatile = true,
       .call = SeedRandom},
      {.name = "pg_sleep", .since = 10, .arguments = {kFloat8}, .result = kVoid, .ask = Sleep},
      {.name = "pg_sleep_for", .arguments = {kInterval}, .result = kVoid, .ask = SleepFor},
      {.name = "pg_sleep_until",
       .arguments = {kTimestamptz},
       .result = kVoid,
       .ask = SleepUntilTime},
      {.name = "pg_listening_channels",
       .arguments = {},
       .result = kText,
       .set = true,
       .call = ListeningChannels},
      {.name = "pg_is_wal_replay_paused", .arguments = {}, .result = kBool, .call = NotInRecovery},
      {.name = "pg_jit_available", .arguments = {}, .result = kBool, .call = No},
      {.name = "getpgusername", .arguments = {}, .result = kName, .call = CurrentUser},
  };
  return all;
}

}  // namespace

std::span<const SessionFunction> SessionFunctions() {
  static const std::vector<SessionFunction> kAll = ListSessionFunctions();
  return kAll;
}

}  // namespace coterie::sql
