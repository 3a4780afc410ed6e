#include "sql/views/outbox.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "clock/wall_interval.h"
#include "model/streams/records.h"
#include "node/kind/streams.h"
#include "service/relay/delivery.h"
#include "service/relay/layout.h"
#include "service/relay/relay_client.h"
#include "service/relay/sealing.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::string_view kRoute = "aggregatetype", kKey = "aggregateid", kValue = "payload";
constexpr std::string_view kStreams = "outbox.event.";
constexpr Duration kWithin = 10s;
constexpr std::size_t kRowsOfTurn = 200;

/// The records of some rows.
class Letters {
 public:
  Letters(node::ViewHost host, ViewQuery& query, view::Progress& progress)
      : host_(host), query_(query), progress_(progress) {}

  Task<Status> Add(const RowChange* change);
  bool empty() const { return effects_.empty(); }
  Status CheckSizes() const;
  bool FitRelay() const;
  std::vector<relay::EffectBuffer::Row> ToRelayRows();
  Task<Status> AppendDirectly();

 private:
  /// Errors besides: kInvalidArgument, no stream can have that name.
  Task<Result<std::uint32_t>> PartitionsOf(std::string stream);
  void LeaveOut(std::string why) {
    progress_.set_failed(progress_.failed() + 1);
    progress_.set_failure(std::move(why));
  }

  const node::ViewHost host_;
  ViewQuery& query_;
  view::Progress& progress_;
  std::vector<effects::Effect> effects_;
};

Task<Result<std::uint32_t>> Letters::PartitionsOf(std::string stream) {
  if (const node::StreamInfo* const known = host_.streams->Find(stream))
    co_return known->partitions;
  node::StreamInfo wanted{.name = std::move(stream)};
  const Instant deadline = host_.world->Now() + kWithin;
  COT_CO_ASSIGN(const auto made, co_await host_.streams->Create(std::move(wanted), "", deadline));
  co_return made.partitions;
}

Task<Status> Letters::Add(const RowChange* change) {
  const ViewSelect& select = query_.select();
  Row wide = *change->after, values;
  wide.resize(static_cast<std::size_t>(select.width));
  SqlStatus computed = co_await query_.Explain(&select.condition, &wide, &values);
  if (computed && !ViewQuery::Holds(values)) co_return Ok();
  if (computed) computed = co_await query_.Explain(&select.targets, &wide, &values);
  if (!computed) {
    LeaveOut(
        fmt::format("{}: {} {}", change->key, computed.error().state, computed.error().message));
    co_return Ok();
  }
  effects::Effect effect;
  effects::Record& record = *effect.mutable_record();
  record.set_time_ms(static_cast<std::int64_t>(clock::MiddleMs(host_.world->DateNow())));
  std::string stream(kStreams);
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i].is_null()) continue;
    const Column& column = select.columns[i];
    std::string text = ToText(column.type, values[i], {});
    if (column.name == kRoute) {
      stream += text;
    } else if (column.name == kKey) {
      record.set_key(std::move(text));
    } else if (column.name == kValue) {
      record.set_value(std::move(text));
    } else {
      effects::Header& header = *record.add_headers();
      header.set_name(column.name);
      header.set_value(std::move(text));
    }
  }
  const auto partitions = co_await PartitionsOf(stream);
  if (!partitions && partitions.error().code == ErrorCode::kInvalidArgument) {
    LeaveOut(change->key + ": " + partitions.error().message);
    co_return Ok();
  }
  COT_CO_TRY(partitions);
  record.set_partition(streams::HashOfKey(record.key()) % *partitions);
  record.set_topic(stream);
  effects_.push_back(std::move(effect));
  co_return Ok();
}

// The relay would list a record that is too large as undelivered. An outbox instead waits until the
// topic's limit is raised, which keeps the order.
Status Letters::CheckSizes() const {
  for (const effects::Effect& effect : effects_) {
    const std::string& topic = effect.record().topic();
    const std::size_t limit = relay::BatchLimitOf(*host_.streams, topic);
    const std::size_t bytes = relay::BytesBeyond(effect, limit);
    if (bytes == 0) continue;
    return Fail(
        ErrorCode::kBadBatch,
        fmt::format("{}: a batch of {} bytes; max.message.bytes allows {}", topic, bytes, limit));
  }
  return Ok();
}

bool Letters::FitRelay() const {
  return std::ranges::all_of(effects_, [](const effects::Effect& one) {
    return one.ByteSizeLong() <= relay::kEffectBytesMax;
  });
}

// The relay has delivered all earlier steps, so the time of the commit row orders nothing.
std::vector<relay::EffectBuffer::Row> Letters::ToRelayRows() {
  const clock::HybridTime now = clock::MakeHybridTime(clock::MiddleMs(host_.world->DateNow()), 0);
  relay::EffectBuffer buffer(host_.world->random(), now);
  std::vector<relay::EffectBuffer::Row> rows;
  for (effects::Effect& effect : effects_) {
    buffer.Add(std::move(effect));
    if (auto chunk = buffer.is_full() ? buffer.TakeChunk() : std::nullopt)
      rows.push_back(std::move(*chunk));
  }
  if (auto commit = buffer.TakeCommit(now)) rows.push_back(std::move(*commit));
  return rows;
}

Task<Status> Letters::AppendDirectly() {
  relay::Sealer sealer(
      [this](const std::string& topic) { return relay::BatchLimitOf(*host_.streams, topic); });
  for (effects::Effect& effect : effects_) sealer.Add(std::move(effect));
  std::uint64_t number = 0;
  for (const relay::SealedBatch& sealed : sealer.Finish(0, 0, &number)) {
    const effects::Record& first = sealed.batch.effects(0).record();
    node::StreamPartition partition{.stream = first.topic(), .number = first.partition()};
    const auto appended = co_await host_.streams->Append(
        std::move(partition), relay::EncodeRecords(sealed.batch, {}), host_.world->Now() + kWithin);
    if (appended) continue;
    co_return Fail(appended.error().code == ErrorCode::kTooLarge ? ErrorCode::kBadBatch
                                                                 : appended.error().code,
                   first.topic() + ": " + appended.error().message);
  }
  co_return Ok();
}

}  // namespace

Status CheckOutbox(const ViewSelect& select) {
  const auto has = [&select](std::string_view name) {
    return std::ranges::count(select.columns, name, &Column::name) == 1;
  };
  if (!select.grouped && !select.join && has("id") && has(kRoute) && has(kKey) && has(kValue)) {
    return Ok();
  }
  return Fail(ErrorCode::kInvalidArgument,
              "An outbox is a SELECT of id, aggregatetype, aggregateid and payload, without groups "
              "or joins; what else it gives are headers.");
}

Task<Result<std::vector<relay::EffectBuffer::Row>>> Publish(node::ViewHost host,
                                                            std::string keyspace, ViewQuery* query,
                                                            std::span<const RowChange> changes,
                                                            view::Progress* progress) {
  Letters letters(host, *query, *progress);
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (changes[i].after && !changes[i].before) COT_CO_TRY(co_await letters.Add(&changes[i]));
    if (i % kRowsOfTurn == kRowsOfTurn - 1) co_await query->Rest();
  }
  COT_CO_TRY(letters.CheckSizes());
  if (!letters.empty() && host.relay != nullptr) {
    // While a topic is down, the rows wait in their source.
    COT_CO_TRY(co_await host.relay->AwaitAll(std::move(keyspace), host.world->Now() + kWithin));
    if (letters.FitRelay()) co_return letters.ToRelayRows();
  }
  COT_CO_TRY(co_await letters.AppendDirectly());
  co_return std::vector<relay::EffectBuffer::Row>();
}

}  // namespace coterie::sql
