// The functions that send something: a record, an event or an invalidation.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/events.h"
#include "keyspace/redis_database.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "model/events/prepare.h"
#include "model/streams/due.h"
#include "model/streams/priorities.h"
#include "node/route/directory.h"
#include "node/route/queue_rules.h"
#include "service/relay/delivery.h"
#include "sql/effects/checks.h"
#include "sql/effects/functions.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/json.h"
#include "sql/types/json_value.h"

namespace coterie::sql::effect_calls {

using runtime::Task;

namespace {

/// A century, which keeps every date far from an overflow.
constexpr double kPublishDelayMsMax = 100 * 365.25 * 86'400'000;

void AddHeader(std::string_view name, std::string value, effects::Record& record) {
  effects::Header& header = *record.add_headers();
  header.set_name(std::string(name));
  header.set_value(std::move(value));
}

SqlStatus AddJsonHeaders(const std::string& jsonb, effects::Record& record) {
  COT_ASSIGN(const Json object, ParseJsonb(jsonb));
  if (object.kind != Json::Kind::kObject)
    return Refuse("22023", "the headers of a record must be a JSON object");
  for (std::size_t i = 0; i < object.items.size(); ++i) {
    const Json& value = object.items[i];
    if (value.kind == Json::Kind::kNull) {
      record.add_headers()->set_name(object.keys[i]);
    } else {
      AddHeader(object.keys[i], value.kind == Json::Kind::kString ? value.text : PrintJsonb(value),
                record);
    }
  }
  return {};
}

/// As in SQS, a message's own delay replaces that of its queue.
Task<SqlStatus> AddDelay(Execution* x, const node::StreamInfo* topic, Interval delay,
                         effects::Record* record) {
  const double ms = (((30.0 * delay.months) + delay.days) * 86'400'000) +
                    (static_cast<double>(delay.microseconds) / 1000);
  if (ms < 0 || ms > kPublishDelayMsMax)
    co_return Refuse("22023", "the delay of a message must be between 0 and 100 years");
  const auto delay_ms = static_cast<std::int64_t>(ms);
  const Status allowed = node::CheckMessageDelay(delay_ms, streams::LimitsOf(topic->settings));
  if (!allowed) {
    co_return std::unexpected(SqlError{.state = "22023",
                                       .message = "the delay of a message is too long",
                                       .detail = allowed.error().message});
  }
  AddHeader(streams::kOwnDelayHeader, "1", *record);
  if (delay_ms == 0) co_return SqlStatus();
  AddHeader(streams::kDueHeader, std::to_string(record->time_ms() + delay_ms), *record);
  if (streams::IsDeclaredQueue(topic->settings)) co_return SqlStatus();
  const Status declared =
      co_await node::DeclareAsQueue(ServicesOfEffects(*x).streams, topic->name, EffectDeadline(*x));
  if (!declared) co_return std::unexpected(ErrorOf(declared.error()));
  co_return SqlStatus();
}

/// The records of a transaction that have no key stay together, and so in order.
std::uint32_t ChoosePartition(const Execution& x, const node::StreamInfo& topic,
                              const effects::Record& record) {
  const std::uint32_t hash = record.has_key()
                                 ? streams::HashOfKey(record.key())
                                 : static_cast<std::uint32_t>(x.work.effects()->seed());
  return streams::PartitionFor(0, hash, topic.partitions,
                               streams::PrioritiesOf(topic.settings, topic.partitions));
}

SqlStatus CheckTopicAccepts(const node::StreamInfo& topic, const effects::Effect& effect) {
  const effects::Record& record = effect.record();
  const streams::Limits limits = streams::LimitsOf(topic.settings);
  if (limits.compacts && !record.has_key()) {
    return Refuse("22004",
                  fmt::format("a record of the compacted topic \"{}\" needs a key", topic.name));
  }
  const auto too_large = [&topic](std::size_t bytes, std::string_view setting, std::size_t most) {
    return std::unexpected(SqlError{
        .state = "54000",
        .message = fmt::format("a record of {} bytes is too large for \"{}\"", bytes, topic.name),
        .detail = fmt::format("Its {} is {}.", setting, most)});
  };
  if (streams::IsDeclaredQueue(topic.settings)) {
    const std::size_t most = streams::QueueLimitsOf(topic.settings).message_bytes_max;
    if (record.value().size() > most)
      return too_large(record.value().size(), "queue.message.bytes", most);
  }
  const std::size_t bytes = relay::BytesBeyond(effect, limits.batch_bytes_max);
  if (bytes == 0) return {};
  return too_large(bytes, "max.message.bytes", limits.batch_bytes_max);
}

/// The keyspace's settings, once the user is known to have a grant on the key there.
Task<SqlResult<std::optional<keyspace::Promise>>> FindWritableKeyspace(Execution* x,
                                                                       std::string name,
                                                                       std::string key) {
  const access::Rights* const rights = CurrentRights(x->session);
  if (rights != nullptr && !rights->AllowsKey(access::kWrite, name, key)) {
    co_return std::unexpected(
        SqlError{.state = "42501",
                 .message = fmt::format("permission denied for keyspace {}", name),
                 .detail = fmt::format("User \"{}\" lacks write permission on this key or stream.",
                                       x->session.CurrentUser())});
  }
  const node::Directory& directory = *ServicesOfEffects(*x).directory;
  if (directory.Find(name).keyspace == nullptr && name != keyspace::kEventKeyspace)
    (void)co_await directory.control().Newest(EffectDeadline(*x));
  const node::View view = directory.Find(name);
  if (view.keyspace == nullptr) co_return std::optional<keyspace::Promise>();
  co_return std::optional(view.keyspace->promise);
}

SqlStatus CheckEventIsValid(const effects::Event& event) {
  if (event.stream().starts_with('$'))
    return Refuse("22023", "the name of an event stream must not begin with \"$\"");
  events::Request request;
  events::Write& write = *request.mutable_append()->add_writes();
  write.set_stream(event.stream());
  write.set_expected(events::kAnything);
  write.add_events()->set_id(event.id());
  write.mutable_events(0)->set_type(event.type());
  const Status valid = events::Prepare(request);
  if (valid) return {};
  return std::unexpected(
      SqlError{.state = "22023", .message = "invalid event", .detail = valid.error().message});
}

}  // namespace

Call Publish(Row arguments, Execution* x) {
  static constexpr std::array<std::string_view, 1> kRequired = {"topic"};
  COT_CO_TRY(co_await BeginEffects(x, "publish", &arguments, kRequired));
  COT_CO_ASSIGN(const node::StreamInfo topic,
                co_await FindTopic(&x->session, arguments[0].text(), access::kWrite));
  effects::Effect effect;
  effects::Record& record = *effect.mutable_record();
  record.set_topic(topic.name);
  record.set_time_ms(static_cast<std::int64_t>(clock::MiddleMs(x->world.DateNow())));
  if (!arguments[1].is_null()) record.set_value(arguments[1].text());
  if (!arguments[2].is_null()) record.set_key(arguments[2].text());
  if (!arguments[3].is_null()) COT_CO_TRY(AddJsonHeaders(arguments[3].text(), record));
  if (arguments[4].is_null()) {
    record.set_partition(ChoosePartition(*x, topic, record));
  } else {
    COT_CO_ASSIGN(const std::uint32_t partition, CheckPartitionOf(topic, arguments[4].integer()));
    record.set_partition(partition);
  }
  if (!arguments[5].is_null())
    COT_CO_TRY(co_await AddDelay(x, &topic, arguments[5].interval(), &record));
  COT_CO_TRY(CheckTopicAccepts(topic, effect));
  COT_CO_TRY(co_await AddBoundedEffect(x, std::move(effect)));
  co_return Datum::Text("");
}

Task<SqlStatus> Republish(Execution* x, effects::Effect effect) {
  effects::Record& record = *effect.mutable_record();
  COT_CO_ASSIGN(const node::StreamInfo topic,
                co_await FindTopic(&x->session, record.topic(), access::kWrite));
  if (record.partition() >= topic.partitions)
    record.set_partition(ChoosePartition(*x, topic, record));
  COT_CO_TRY(CheckTopicAccepts(topic, effect));
  co_return co_await AddBoundedEffect(x, std::move(effect));
}

Call AppendEvent(Row arguments, Execution* x) {
  static constexpr std::array<std::string_view, 4> kRequired = {"keyspace", "stream", "type",
                                                                "data"};
  COT_CO_TRY(co_await BeginEffects(x, "append_event", &arguments, kRequired));
  effects::Effect effect;
  effects::Event& event = *effect.mutable_event();
  event.set_keyspace(arguments[0].text());
  event.set_stream(arguments[1].text());
  COT_CO_ASSIGN(const auto found,
                co_await FindWritableKeyspace(x, event.keyspace(), event.stream()));
  if (!found && event.keyspace() != keyspace::kEventKeyspace)
    co_return Refuse("42704", fmt::format("keyspace \"{}\" does not exist", event.keyspace()));
  if (found && !keyspace::HoldsEvents(*found))
    co_return Refuse("42809", fmt::format("keyspace \"{}\" holds no events", event.keyspace()));
  event.set_id(events::NewId(x->world.random()));
  event.set_type(arguments[2].text());
  event.set_data(arguments[3].text());
  event.set_json(CheckJson(event.data()).has_value());
  if (!arguments[4].is_null()) event.set_metadata(arguments[4].text());
  if (CurrentRights(x->session) != nullptr) event.set_user(x->session.CurrentUser());
  COT_CO_TRY(CheckEventIsValid(event));
  Datum id(event.id());
  COT_CO_TRY(co_await AddBoundedEffect(x, std::move(effect)));
  co_return id;
}

Call Invalidate(Row arguments, Execution* x) {
  static constexpr std::array<std::string_view, 2> kRequired = {"keyspace", "key"};
  COT_CO_TRY(co_await BeginEffects(x, "invalidate", &arguments, kRequired));
  if (x->session.database.host.key_commands == nullptr)
    co_return Refuse("0A000", "coterie.invalidate() needs a Redis listener on every node");
  effects::Effect effect;
  effects::Invalidation& invalidation = *effect.mutable_invalidation();
  invalidation.set_keyspace(arguments[0].text());
  invalidation.set_key(arguments[1].text());
  const std::string& name = invalidation.keyspace();
  COT_CO_ASSIGN(const auto found, co_await FindWritableKeyspace(x, name, invalidation.key()));
  // The default keyspace is created by its first client, which may come before the delivery.
  if (!found && name != keyspace::kRedisKeyspace)
    co_return Refuse("42704", fmt::format("keyspace \"{}\" does not exist", name));
  if (found && (keyspace::HoldsStreams(*found) || keyspace::HoldsEvents(*found) ||
                keyspace::HoldsTables(*found)))
    co_return Refuse("42809", fmt::format("keyspace \"{}\" holds no Redis keys", name));
  COT_CO_TRY(co_await AddBoundedEffect(x, std::move(effect)));
  co_return Datum::Text("");
}

}  // namespace coterie::sql::effect_calls
