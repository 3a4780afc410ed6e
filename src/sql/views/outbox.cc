#include "sql/views/outbox.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "clock/wall_interval.h"
#include "model/streams/records.h"
#include "node/kind/streams.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::string_view kRoute = "aggregatetype", kKey = "aggregateid", kValue = "payload";
constexpr std::string_view kStreams = "outbox.event.";
constexpr Duration kWithin = 10s;
constexpr std::size_t kBatchBytes = 64u << 10;
constexpr std::size_t kRowsOfTurn = 200;

/// The records of some rows.
class Letters {
 public:
  Letters(node::ViewHost host, ViewQuery& query, view::Progress& progress)
      : host_(host), query_(query), progress_(progress) {}

  Task<Status> Add(const RowChange* change);
  Task<Status> Send();

 private:
  struct Batch {
    std::vector<streams::NewRecord> records{};
    std::size_t bytes = 0;
  };

  /// Errors besides: kInvalidArgument, no stream can have that name.
  Task<Result<std::uint32_t>> PartitionsOf(std::string stream);
  void LeaveOut(std::string why) {
    progress_.set_failed(progress_.failed() + 1);
    progress_.set_failure(std::move(why));
  }

  const node::ViewHost host_;
  ViewQuery& query_;
  view::Progress& progress_;
  std::deque<std::string> texts_;  // that the records refer to
  std::map<node::StreamPartition, std::vector<Batch>> batches_;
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
  streams::NewRecord record{.time_ms =
                                static_cast<std::int64_t>(clock::MiddleMs(host_.world->DateNow()))};
  std::string stream(kStreams);
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i].is_null()) continue;
    const Column& column = select.columns[i];
    const std::string& text = texts_.emplace_back(ToText(column.type, values[i], {}));
    bytes += column.name.size() + text.size();
    if (column.name == kRoute) {
      stream += text;
    } else if (column.name == kKey) {
      record.key = text;
    } else if (column.name == kValue) {
      record.value = text;
    } else {
      record.headers.emplace_back(column.name, text);
    }
  }
  const auto partitions = co_await PartitionsOf(stream);
  if (!partitions && partitions.error().code == ErrorCode::kInvalidArgument) {
    LeaveOut(change->key + ": " + partitions.error().message);
    co_return Ok();
  }
  COT_CO_TRY(partitions);
  const std::uint32_t number = streams::HashOfKey(record.key.value_or("")) % *partitions;
  std::vector<Batch>& batches = batches_[{std::move(stream), number}];
  if (batches.empty() || batches.back().bytes + bytes > kBatchBytes) batches.emplace_back();
  batches.back().records.push_back(std::move(record));
  batches.back().bytes += bytes;
  co_return Ok();
}

Task<Status> Letters::Send() {
  for (const auto& [partition, batches] : batches_) {
    for (const Batch& batch : batches) {
      const auto appended = co_await host_.streams->Append(
          partition, streams::MakeBatch(batch.records), host_.world->Now() + kWithin);
      if (appended) continue;
      co_return Fail(appended.error().code == ErrorCode::kTooLarge ? ErrorCode::kBadBatch
                                                                   : appended.error().code,
                     partition.stream + ": " + appended.error().message);
    }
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

Task<Status> Publish(node::ViewHost host, ViewQuery* query, std::span<const RowChange> changes,
                     view::Progress* progress) {
  Letters letters(host, *query, *progress);
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (changes[i].after && !changes[i].before) COT_CO_TRY(co_await letters.Add(&changes[i]));
    if (i % kRowsOfTurn == kRowsOfTurn - 1) co_await query->Rest();
  }
  Status sent = co_await letters.Send();
  co_return sent;
}

}  // namespace coterie::sql
