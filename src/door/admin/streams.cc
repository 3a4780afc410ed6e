// Streams and the groups that consume them, as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "clock/wall_interval.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/common/record_json.h"
#include "keyspace/streams.h"
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"
#include "model/streams/settings.h"
#include "node/kind/streams.h"
#include "node/route/stream_append.h"

namespace coterie::door::admin {

using node::StreamInfo;
using node::StreamPartition;
using node::Streams;

namespace {

constexpr std::size_t kReadBytes = 1u << 20;
/// A page of records ends here, however well its batches were compressed.
constexpr std::size_t kListBytesMax = 16u << 20;
constexpr std::size_t kPlainBytesMax = 64u << 20;
constexpr std::size_t kRecordsMax = 10'000;
constexpr std::uint64_t kFetchWaitMaxMs = 5000;

json::Object InfoJson(const StreamInfo& info) {
  return {{"name", info.name},
          {"partitions", info.partitions},
          {"settings", json::ObjectOf(info.settings)}};
}

Result<StreamInfo> StreamInPath(const Call& call) {
  if (const StreamInfo* const found = call.parts.streams->Find(call.name())) return *found;
  return Fail(ErrorCode::kNoStream, call.name());
}

/// What a body says of a stream: all but `name`, `keyspace` and `partitions` are settings.
struct Wanted {
  StreamInfo info;
  std::string keyspace;
};
Result<Wanted> ParseWanted(std::string_view body) {
  COT_ASSIGN(auto parts, ParseTexts(body));
  Wanted wanted;
  for (auto& [name, value] : parts) {
    if (name == "name") {
      wanted.info.name = std::move(value);
    } else if (name == "keyspace") {
      wanted.keyspace = std::move(value);
    } else if (name == "partitions") {
      const auto number = Number(value);
      if (!number || *number > UINT32_MAX) {
        return Fail(ErrorCode::kInvalidArgument, "'partitions' must be a number.");
      }
      wanted.info.partitions = static_cast<std::uint32_t>(*number);
    } else {
      wanted.info.settings.emplace(name, std::move(value));
    }
  }
  return wanted;
}

/// Records as a body gives them; they point into what `parser` holds.
struct Produced {
  simdjson::dom::parser parser;
  std::vector<streams::NewRecord> records;
};
Status ParseRecords(std::string_view body, std::int64_t now_ms, Produced& out) {
  const auto bad = [](const char* why) { return Fail(ErrorCode::kInvalidArgument, why); };
  simdjson::dom::array list;
  simdjson::dom::object members;
  if (out.parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS ||
      members["records"].get(list) != simdjson::SUCCESS) {
    return bad("The body must be a JSON object with 'records'.");
  }
  for (const simdjson::dom::element one : list) {
    simdjson::dom::object parts;
    if (one.get(parts) != simdjson::SUCCESS) return bad("A record must be a JSON object.");
    if (out.records.size() == kRecordsMax) return bad("There are more than 10000 records.");
    streams::NewRecord& record = out.records.emplace_back();
    record.time_ms = now_ms;
    for (const auto& [name, value] : parts) {
      std::string_view text;
      const bool is_text = value.get(text) == simdjson::SUCCESS;
      if (name == "headers") {
        simdjson::dom::object headers;
        if (value.get(headers) != simdjson::SUCCESS) return bad("'headers' must be an object.");
        for (const auto& [header, content] : headers) {
          if (content.get(text) != simdjson::SUCCESS) return bad("A header must be a text.");
          record.headers.emplace_back(header, text);
        }
      } else if ((name != "key" && name != "value") || (!is_text && !value.is_null())) {
        return bad("A record has 'key' and 'value', texts or null, and 'headers'.");
      } else if (is_text) {
        (name == "key" ? record.key : record.value) = text;
      }
    }
  }
  return out.records.empty() ? bad("There are no records.") : Ok();
}

/// Records from an offset on, and where to go on.
Result<net::HttpResponse> RecordsReply(const Streams::Read& read, std::int64_t from,
                                       std::uint64_t count) {
  json::Array list;
  std::int64_t next = from;
  std::uint64_t seen = 0;
  streams::AbortedBatches aborted;
  for (const Streams::Aborted& one : read.aborted) aborted.Add(one.producer, one.first);
  for (std::string_view left = read.batches; !left.empty() && seen < count;) {
    const auto head = streams::ReadHead(left);
    if (!head) return Fail(ErrorCode::kBadBatch, "what was read");
    const std::string_view bytes = left.substr(0, head->bytes);
    left.remove_prefix(head->bytes);
    if (!aborted.IsAborted(*head) && !head->control()) {
      COT_ASSIGN(const std::string plain, streams::Decompressed(bytes, kPlainBytesMax));
      streams::RecordReader records(plain);
      while (const auto record = records.Next()) {
        const std::int64_t offset = head->base + record->offset_delta;
        if (offset < from) continue;
        if (seen == count) break;
        COT_ASSIGN(std::string one, RecordJson(*head, *record));
        list.Add(json::Value::Raw(std::move(one)));
        next = offset + 1;
        ++seen;
        if (list.text().size() >= kListBytesMax) count = seen;
      }
    }
    if (seen < count) next = head->next();
  }
  return JsonReply(
      {{"records", list}, {"next", next}, {"start", read.extent.start}, {"end", read.extent.end}});
}

/// Naming a dead-letter stream causes writes to it.
Status PermitDeadLetters(const Call& call, const StreamInfo& info) {
  const std::string target = streams::QueueLimitsOf(info.settings).dead_letters;
  return target.empty() ? Ok() : call.PermitOnStreams(access::kWrite, "stream", target);
}

runtime::Task<Result<Streams::Read>> FetchOrWait(Call* call, StreamPartition partition,
                                                 std::int64_t from, bool committed, Instant until) {
  Streams& all = *call->parts.streams;
  auto read = co_await all.Fetch(partition, from, kReadBytes, committed, call->deadline);
  if (!read || !read->batches.empty() || call->Now() >= until) co_return read;
  std::vector<std::pair<StreamPartition, std::int64_t>> waits = {{partition, from}};
  co_await all.AwaitMore(std::move(waits), until);
  co_return co_await all.Fetch(partition, from, kReadBytes, committed, call->deadline);
}

}  // namespace

AsyncResponse ListStreams(Call* call) {
  json::Array list;
  for (const StreamInfo& info : call->parts.streams->All()) {
    if (call->PermitOnStreams(access::kRead, "stream", info.name)) list.Add(InfoJson(info));
  }
  co_return JsonReply({{"streams", list}});
}

AsyncResponse CreateStream(Call* call) {
  COT_CO_ASSIGN(Wanted wanted, ParseWanted(call->request.body));
  COT_CO_TRY(call->PermitOnStreams(access::kAdmin, "stream", wanted.info.name));
  if (!wanted.keyspace.empty() && wanted.keyspace != keyspace::kStreamKeyspace)
    COT_CO_TRY(call->PermitOnStreams(access::kAdmin, "keyspace", wanted.keyspace));
  COT_CO_TRY(PermitDeadLetters(*call, wanted.info));
  COT_CO_ASSIGN(const StreamInfo created,
                co_await call->parts.streams->Create(std::move(wanted.info), wanted.keyspace,
                                                     call->deadline));
  co_return JsonReply(InfoJson(created));
}

// A partition's offsets are included if this node leads it.
AsyncResponse GetStream(Call* call) {
  COT_CO_ASSIGN(const StreamInfo info, StreamInPath(*call));
  const placement::ClusterMapPtr map = call->parts.control->map();
  json::Array partitions;
  for (std::uint32_t number = 0; number < info.partitions; ++number) {
    const StreamPartition partition{info.name, number};
    const node::StreamPlace place = call->parts.streams->PlaceOf(partition);
    json::Array replicas;
    for (const NodeId node : place.replicas) replicas.Add(map->NameOf(node));
    json::Object one{{"number", number},
                     {"leader", place.leader == NodeId() ? json::Value()
                                                         : json::Value(map->NameOf(place.leader))},
                     {"replicas", replicas}};
    const auto extent = co_await call->parts.streams->ExtentOf(partition, call->deadline);
    if (extent)
      one.Add({{"start", extent->start}, {"stable", extent->stable}, {"end", extent->end}});
    partitions.Add(one);
  }
  co_return JsonReply(InfoJson(info).Add("all", partitions));
}

AsyncResponse AlterStream(Call* call) {
  COT_CO_TRY(StreamInPath(*call));
  COT_CO_ASSIGN(Wanted wanted, ParseWanted(call->request.body));
  wanted.info.name = call->name();
  COT_CO_TRY(PermitDeadLetters(*call, wanted.info));
  COT_CO_TRY(co_await call->parts.streams->Change(std::move(wanted.info), call->deadline));
  COT_CO_ASSIGN(const StreamInfo info, StreamInPath(*call));
  co_return JsonReply(InfoJson(info));
}

AsyncResponse DeleteStream(Call* call) {
  COT_CO_TRY(StreamInPath(*call));
  COT_CO_TRY(co_await call->parts.streams->Remove(call->name(), call->deadline));
  co_return JsonReply({{"removed", call->name()}});
}

// All records go to one partition, in one batch.
AsyncResponse ProduceRecords(Call* call) {
  COT_CO_ASSIGN(const StreamInfo info, StreamInPath(*call));
  const std::uint64_t now_ms = clock::MiddleMs(call->node.world().WallNow());
  Produced produced;
  COT_CO_TRY(ParseRecords(call->request.body, static_cast<std::int64_t>(now_ms), produced));
  const auto& key = produced.records.front().key;
  const std::uint64_t spread = key ? streams::HashOfKey(*key) : now_ms;
  const std::uint64_t number = call->QueryNumber("partition").value_or(spread % info.partitions);
  if (number >= info.partitions) co_return Fail(ErrorCode::kNoStream, "it has fewer partitions");
  const StreamPartition partition{info.name, static_cast<std::uint32_t>(number)};
  COT_CO_ASSIGN(const auto appended,
                co_await node::AppendWithRetries(
                    &call->node.world().executor(), call->parts.streams, partition,
                    streams::MakeBatch(produced.records), call->deadline));
  co_return JsonReply({{"partition", number},
                       {"first", appended.first},
                       {"last", appended.first + std::ssize(produced.records) - 1}});
}

AsyncResponse FetchRecords(Call* call) {
  COT_CO_TRY(StreamInPath(*call));
  Streams& all = *call->parts.streams;
  const StreamPartition partition{
      call->name(), static_cast<std::uint32_t>(call->QueryNumber("partition").value_or(0))};
  const bool committed = call->Query("committed") == "1";
  const auto wait = call->QueryMs("wait_ms", 0, kFetchWaitMaxMs);
  const Instant until = std::min(call->deadline, call->Now() + wait);
  COT_CO_ASSIGN(const auto extent, co_await all.ExtentOf(partition, call->deadline));
  const std::string_view word = call->Query("from").value_or("start");
  std::int64_t from = word == "end" ? extent.end : extent.start;
  if (word != "end" && word != "start") {
    const auto number = Number(word);
    if (!number) co_return Fail(ErrorCode::kInvalidArgument, "'from': start, end or an offset");
    from = static_cast<std::int64_t>(*number);
  }
  const auto fetch = [&](Instant end) {
    return FetchOrWait(call, partition, from, committed, end);
  };
  const auto news_bytes = [](const Streams::Read& read) { return read.batches.size(); };
  const auto followers = call->state.followed.Join(
      call->node.world().executor(),
      fmt::format("{}/{}/{}/{}", call->name(), partition.number, from, committed));
  auto fetching =
      wait.count() > 0 ? followers->Next<Streams::Read>(fetch, news_bytes, until) : fetch(until);
  COT_CO_ASSIGN(const auto read, co_await std::move(fetching));
  co_return RecordsReply(read, from, call->QueryNumber("count").value_or(kRecordsMax));
}

AsyncResponse TrimStream(Call* call) {
  COT_CO_TRY(StreamInPath(*call));
  const auto number = call->QueryNumber("partition");
  const auto offset = call->QueryNumber("before");
  if (!number || (!offset && call->Query("before") != "end")) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "'partition' is its number; 'before' an offset, or 'end'.");
  }
  const StreamPartition partition{call->name(), static_cast<std::uint32_t>(*number)};
  const std::int64_t before = offset ? static_cast<std::int64_t>(*offset) : -1;
  COT_CO_ASSIGN(const auto start,
                co_await call->parts.streams->Trim(partition, before, call->deadline));
  co_return JsonReply({{"partition", *number}, {"start", start}});
}

AsyncResponse ListGroups(Call* call) {
  COT_CO_ASSIGN(const auto groups, co_await call->parts.streams->Groups(call->deadline));
  json::Array list;
  for (const std::string& group : groups) {
    // Names that begin with NUL are the transaction coordinator's rows, and no groups.
    if (!group.starts_with('\0') && call->PermitOnStreams(access::kRead, "group", group))
      list.Add(group);
  }
  co_return JsonReply({{"groups", list}});
}

AsyncResponse GetGroup(Call* call) {
  COT_CO_ASSIGN(const auto positions,
                co_await call->parts.streams->PositionsOf(call->name(), call->deadline));
  json::Array list;
  for (const auto& [partition, position] : positions) {
    if (!call->PermitOnStreams(access::kRead, "stream", partition.stream)) continue;
    list.Add({{"stream", partition.stream},
              {"partition", partition.number},
              {"offset", position.offset},
              {"committed_ms", position.committed_ms}});
  }
  co_return JsonReply({{"group", call->name()}, {"positions", list}});
}

}  // namespace coterie::door::admin
