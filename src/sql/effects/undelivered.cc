// The functions for effects that their destinations have refused.
#include <string>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "service/relay/layout.h"
#include "sql/effects/checks.h"
#include "sql/effects/functions.h"
#include "sql/run/lock_keys.h"
#include "sql/run/session_functions.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql::effect_calls {

using runtime::Task;

namespace {

constexpr std::size_t kUndeliveredListBytesMax = 64U << 20;
/// One call removes at most so many, which keeps its transaction within the limit of locks.
constexpr std::int64_t kResolvedAtOnce = 50'000;

Task<SqlResult<txn::ScanPage>> ScanUndelivered(Execution* x, std::string begin, std::string end) {
  COT_CO_TRY(x->session.CheckRunning());
  std::vector<txn::ScanPart> parts(1, {.begin = std::move(begin), .end = std::move(end)});
  COT_CO_ASSIGN(auto pages, co_await x->work.ScanMany(std::move(parts)));
  co_return std::move(pages.front());
}

Row RowOfUndelivered(std::uint64_t id, const effects::Undelivered& one) {
  const effects::Effect& effect = one.effect();
  TopicRecord contents{.time_ms = static_cast<std::int64_t>(one.time_ms())};
  std::string_view kind = "offset";
  std::string_view destination = effect.offset().topic();
  Datum partition;
  if (effect.has_record()) {
    const effects::Record& record = effect.record();
    kind = "record";
    destination = record.topic();
    partition = Datum(std::int64_t{record.partition()});
    if (record.has_key()) contents.key = record.key();
    if (record.has_value()) contents.value = record.value();
    for (const effects::Header& header : record.headers()) {
      contents.headers.emplace_back(header.name(), std::nullopt);
      if (header.has_value()) contents.headers.back().second = header.value();
    }
  } else if (effect.has_event()) {
    kind = "event";
    destination = effect.event().keyspace();
    contents.key = effect.event().stream();
    contents.value = effect.event().data();
    contents.headers = {{"type", effect.event().type()}, {"metadata", effect.event().metadata()}};
  } else if (effect.has_invalidation()) {
    kind = "invalidation";
    destination = effect.invalidation().keyspace();
    contents.key = effect.invalidation().key();
  } else if (effect.has_ack()) {
    kind = "ack";
    destination = effect.ack().topic();
  }
  return {Datum(static_cast<std::int64_t>(id)),
          TimeOfTopicRecord(contents),
          Datum::Text(kind),
          Datum::Text(destination),
          std::move(partition),
          contents.key ? Datum(*contents.key) : Datum(),
          contents.value ? Datum(*contents.value) : Datum(),
          HeadersOfTopicRecord(contents),
          Datum(one.reason())};
}

/// Sends it again with the caller's grants, to its destination as that is now.
Task<SqlStatus> SendAgain(Execution* x, effects::Effect effect) {
  if (effect.has_event()) {
    const effects::Event& event = effect.event();
    Row arguments = {Datum(event.keyspace()), Datum(event.stream()), Datum(event.type()),
                     Datum(event.data()), Datum(event.metadata())};
    COT_CO_TRY(co_await AppendEvent(std::move(arguments), x));
  } else if (effect.has_invalidation()) {
    Row arguments = {Datum(effect.invalidation().keyspace()), Datum(effect.invalidation().key())};
    COT_CO_TRY(co_await Invalidate(std::move(arguments), x));
  } else if (effect.has_record()) {
    COT_CO_TRY(co_await Republish(x, std::move(effect)));
  }
  co_return SqlStatus();
}

Call ResolveUndelivered(Row arguments, Execution* x, bool sends) {
  COT_CO_TRY(co_await BeginEffects(x, sends ? "redeliver" : "discard_undelivered", &arguments, {}));
  COT_CO_TRY(CheckMayDefine(x->session));
  std::string begin = relay::UndeliveredPrefix();
  std::string end = PrefixEnd(begin);
  if (!arguments[0].is_null()) {
    begin = relay::UndeliveredKey(static_cast<std::uint64_t>(arguments[0].integer()));
    end = begin + '\0';
  }
  std::int64_t count = 0;
  while (!begin.empty() && count < kResolvedAtOnce) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await ScanUndelivered(x, std::move(begin), end));
    begin = std::move(page.next);
    std::vector<std::string> keys;
    keys.reserve(page.items.size());
    for (const txn::Item& item : page.items) keys.push_back(item.key());
    COT_CO_ASSIGN(const Work::Held held, co_await LockKeys(x, std::move(keys)));
    for (const auto& [key, value] : held) {
      if (!value || count == kResolvedAtOnce) continue;
      effects::Undelivered one;
      COT_CO_TRY(ParseRelayRow(*value, one));
      if (sends) COT_CO_TRY(co_await SendAgain(x, std::move(*one.mutable_effect())));
      COT_CO_TRY(x->work.Remove(key));
      ++count;
    }
  }
  effects::Effect resolved;
  resolved.set_resolved(static_cast<std::uint64_t>(count));
  if (count > 0) COT_CO_TRY(co_await x->work.AddEffect(std::move(resolved)));
  co_return Datum(count);
}

}  // namespace

std::vector<SessionFunction::Output> UndeliveredOutputs() {
  using namespace type_oid;
  return {{"id", kInt8},          {"time", kTimestamptz}, {"kind", kText},
          {"destination", kText}, {"partition", kInt4},   {"key", kBytea},
          {"value", kBytea},      {"headers", kJsonb},    {"reason", kText}};
}

Call Undelivered(Row arguments, Execution* x) {
  COT_CO_TRY(CheckHasRelay(x->session, "undelivered"));
  COT_CO_TRY(CheckMayDefine(x->session));
  const std::int64_t after = arguments[0].is_null() ? 0 : arguments[0].integer();
  const std::int64_t most = arguments[1].is_null() ? INT64_MAX : arguments[1].integer();
  if (after < 0 || most < 0)
    co_return Refuse("22023", R"(arguments "after" and "max" must not be negative)");
  std::vector<Row> rows;
  std::size_t bytes = 0;
  std::string begin = relay::UndeliveredKey(static_cast<std::uint64_t>(after) + 1);
  while (!begin.empty() && std::ssize(rows) < most) {
    COT_CO_ASSIGN(
        txn::ScanPage page,
        co_await ScanUndelivered(x, std::move(begin), PrefixEnd(relay::UndeliveredPrefix())));
    begin = std::move(page.next);
    for (const txn::Item& item : page.items) {
      if (std::ssize(rows) == most) break;
      effects::Undelivered one;
      COT_CO_TRY(ParseRelayRow(item.value(), one));
      rows.push_back(RowOfUndelivered(relay::NumberOfKey(item.key()), one));
      bytes += item.value().size() + (rows.back().size() * sizeof(Datum));
    }
    if (bytes > kUndeliveredListBytesMax) {
      co_return std::unexpected(SqlError{
          .state = "54000",
          .message = "there are too many undelivered effects to list at once",
          .hint = "List them in parts: coterie.undelivered(after => last_id, max => 1000)."});
    }
    COT_CO_TRY(co_await x->Reserve(bytes));
  }
  co_return SessionRecords(UndeliveredOutputs(), std::move(rows));
}

Call Redeliver(Row arguments, Execution* x) {
  return ResolveUndelivered(std::move(arguments), x, /*sends=*/true);
}

Call DiscardUndelivered(Row arguments, Execution* x) {
  return ResolveUndelivered(std::move(arguments), x, /*sends=*/false);
}

}  // namespace coterie::sql::effect_calls
