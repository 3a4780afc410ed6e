// Streams and the groups that consume them, as JSON.
#include "door/admin/streams.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "base/more_errors.h"
#include "door/admin/cluster_json.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "keyspace/streams.h"
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"
#include "model/streams/settings.h"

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
constexpr std::uint64_t kWaitMaxMs = 5000;

std::string InfoJson(const StreamInfo& info) {
  std::string settings;
  for (const auto& [name, value] : info.settings) {
    settings += fmt::format("{}{}:{}", settings.empty() ? "" : ",", Quote(name), Quote(value));
  }
  return fmt::format(R"("name":{},"partitions":{},"settings":{{{}}})", Quote(info.name),
                     info.partitions, settings);
}

std::string AllJson(const StreamsHost& host) {
  std::string list;
  for (const StreamInfo& info : host.streams->All()) {
    if (!host.permit(access::kRead, "stream", info.name)) continue;
    list += fmt::format("{}{{{}}}", list.empty() ? "" : ",", InfoJson(info));
  }
  return fmt::format("{{\"streams\":[{}]}}\n", list);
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

/// Where each partition is; what only its leader knows is there if that is this node.
runtime::Task<net::HttpResponse> Describe(StreamsHost host, StreamInfo info) {
  const placement::ClusterMapPtr map = host.control->map();
  std::string partitions;
  for (std::uint32_t number = 0; number < info.partitions; ++number) {
    const StreamPartition partition{info.name, number};
    const node::StreamPlace place = host.streams->PlaceOf(partition);
    std::string replicas;
    for (const NodeId node : place.replicas) {
      replicas += (replicas.empty() ? "" : ",") + Quote(map->NameOf(node));
    }
    partitions += fmt::format(
        R"({}{{"number":{},"leader":{},"replicas":[{}])", partitions.empty() ? "" : ",", number,
        place.leader == NodeId() ? "null" : Quote(map->NameOf(place.leader)), replicas);
    const auto extent = co_await host.streams->ExtentOf(partition, host.deadline);
    if (extent) {
      partitions += fmt::format(R"(,"start":{},"stable":{},"end":{})", extent->start,
                                extent->stable, extent->end);
    }
    partitions += "}";
  }
  co_return JsonReply(fmt::format("{{{},\"all\":[{}]}}\n", InfoJson(info), partitions));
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

/// All to one partition, in one batch.
runtime::Task<net::HttpResponse> Produce(StreamsHost host, StreamInfo info,
                                         net::HttpRequest request) {
  Produced produced;
  const Status parsed = ParseRecords(request.body, host.now_ms, produced);
  if (!parsed) co_return Refuse(parsed.error());
  const auto named = Number(Parameter(request.query, "partition"));
  std::uint64_t number = 0;
  if (named) {
    number = *named;
  } else if (produced.records.front().key) {
    number = streams::HashOfKey(*produced.records.front().key) % info.partitions;
  } else {
    number = static_cast<std::uint64_t>(host.now_ms) % info.partitions;
  }
  if (number >= info.partitions) co_return Refuse(errors::kNoStream, "it has fewer partitions");
  const StreamPartition partition{info.name, static_cast<std::uint32_t>(number)};
  const auto appended =
      co_await host.streams->Append(partition, streams::MakeBatch(produced.records), host.deadline);
  if (!appended) co_return Refuse(appended.error());
  co_return JsonReply(fmt::format("{{\"partition\":{},\"first\":{},\"last\":{}}}\n", number,
                                  appended->first,
                                  appended->first + std::ssize(produced.records) - 1));
}

/// Records from an offset on, and where to go on.
Result<std::string> ReadJson(const Streams::Read& read, std::int64_t from, std::uint64_t count) {
  std::string list;
  std::int64_t next = from;
  std::uint64_t seen = 0;
  streams::AbortedBatches aborted;
  for (const Streams::Aborted& one : read.aborted) aborted.Add(one.producer, one.first);
  for (std::string_view left = read.batches; !left.empty() && seen < count;) {
    const auto head = streams::ReadHead(left);
    if (!head) return Fail(errors::kBadBatch, "what was read");
    const std::string_view bytes = left.substr(0, head->bytes);
    left.remove_prefix(head->bytes);
    if (!aborted.IsAborted(*head) && !head->control()) {
      COT_ASSIGN(const std::string plain, streams::Decompressed(bytes, kPlainBytesMax));
      streams::RecordReader records(plain);
      while (const auto record = records.Next()) {
        const std::int64_t offset = head->base + record->offset_delta;
        if (offset < from) continue;
        if (seen == count) break;
        COT_ASSIGN(const std::string one, RecordJson(*head, *record));
        list += (list.empty() ? "" : ",") + one;
        next = offset + 1;
        ++seen;
        if (list.size() >= kListBytesMax) count = seen;
      }
    }
    if (seen < count) next = head->next();
  }
  return fmt::format("{{\"records\":[{}],\"next\":{},\"start\":{},\"end\":{}}}\n", list, next,
                     read.extent.start, read.extent.end);
}

runtime::Task<net::HttpResponse> Consume(StreamsHost host, StreamInfo info, std::string query) {
  const StreamPartition partition{
      info.name, static_cast<std::uint32_t>(Number(Parameter(query, "partition")).value_or(0))};
  const bool committed = Parameter(query, "committed") == "1";
  const std::uint64_t count = Number(Parameter(query, "count")).value_or(kRecordsMax);
  const auto wait = std::chrono::milliseconds(
      std::min(Number(Parameter(query, "wait_ms")).value_or(0), kWaitMaxMs));
  const auto extent = co_await host.streams->ExtentOf(partition, host.deadline);
  if (!extent) co_return Refuse(extent.error());
  const std::string_view word = Parameter(query, "from").value_or("start");
  std::int64_t from = word == "end" ? extent->end : extent->start;
  if (word != "end" && word != "start") {
    const auto number = Number(word);
    if (!number) co_return Refuse(ErrorCode::kInvalidArgument, "'from': start, end or an offset");
    from = static_cast<std::int64_t>(*number);
  }
  auto read = co_await host.streams->Fetch(partition, from, kReadBytes, committed, host.deadline);
  if (read && read->batches.empty() && wait.count() > 0) {
    const Instant until = std::min(host.deadline, host.now + wait);
    std::vector<std::pair<StreamPartition, std::int64_t>> waits = {{partition, from}};
    co_await host.streams->AwaitMore(std::move(waits), until);
    read = co_await host.streams->Fetch(partition, from, kReadBytes, committed, host.deadline);
  }
  if (!read) co_return Refuse(read.error());
  auto json = ReadJson(*read, from, count);
  co_return json ? JsonReply(std::move(*json)) : Refuse(json.error());
}

runtime::Task<net::HttpResponse> Trim(StreamsHost host, StreamInfo info, std::string query) {
  const auto number = Number(Parameter(query, "partition"));
  const auto before = Parameter(query, "before");
  const auto offset = Number(before);
  if (!number || (!offset && before != "end")) {
    co_return Refuse(ErrorCode::kInvalidArgument,
                     "'partition' is its number; 'before' an offset, or 'end'.");
  }
  const StreamPartition partition{info.name, static_cast<std::uint32_t>(*number)};
  const auto start = co_await host.streams->Trim(
      partition, offset ? static_cast<std::int64_t>(*offset) : -1, host.deadline);
  if (!start) co_return Refuse(start.error());
  co_return JsonReply(fmt::format("{{\"partition\":{},\"start\":{}}}\n", *number, *start));
}

/// Naming a dead-letter stream causes writes to it.
Status PermitDeadLetters(const StreamsHost& host, const StreamInfo& info) {
  const std::string target = streams::QueueLimitsOf(info.settings).dead_letters;
  return target.empty() ? Ok() : host.permit(access::kWrite, "stream", target);
}

Status PermitCreation(const StreamsHost& host, const Wanted& wanted) {
  COT_TRY(host.permit(access::kAdmin, "stream", wanted.info.name));
  if (!wanted.keyspace.empty() && wanted.keyspace != keyspace::kStreamKeyspace)
    COT_TRY(host.permit(access::kAdmin, "keyspace", wanted.keyspace));
  return PermitDeadLetters(host, wanted.info);
}

runtime::Task<net::HttpResponse> Make(StreamsHost host, std::string body) {
  auto wanted = ParseWanted(body);
  if (!wanted) co_return Refuse(wanted.error());
  if (const Status may = PermitCreation(host, *wanted); !may) co_return Refuse(may.error());
  const auto made = co_await host.streams->Create(std::move(wanted->info),
                                                  std::move(wanted->keyspace), host.deadline);
  if (!made) co_return Refuse(made.error());
  co_return JsonReply(fmt::format("{{{}}}\n", InfoJson(*made)));
}

runtime::Task<net::HttpResponse> Change(StreamsHost host, std::string name, std::string body) {
  auto wanted = ParseWanted(body);
  if (!wanted) co_return Refuse(wanted.error());
  wanted->info.name = name;
  if (const Status may = PermitDeadLetters(host, wanted->info); !may) co_return Refuse(may.error());
  const Status changed = co_await host.streams->Change(std::move(wanted->info), host.deadline);
  if (!changed) co_return Refuse(changed.error());
  const StreamInfo* const info = host.streams->Find(name);
  if (info == nullptr) co_return Refuse(errors::kNoStream, std::move(name));
  co_return JsonReply(fmt::format("{{{}}}\n", InfoJson(*info)));
}

runtime::Task<net::HttpResponse> Remove(StreamsHost host, std::string name) {
  const Status removed = co_await host.streams->Remove(name, host.deadline);
  if (!removed) co_return Refuse(removed.error());
  co_return JsonReply(fmt::format("{{\"removed\":{}}}\n", Quote(name)));
}

/// The groups that this node coordinates, or one of them with its positions.
runtime::Task<net::HttpResponse> Groups(StreamsHost host, std::string name) {
  if (name.empty()) {
    const auto groups = co_await host.streams->Groups(host.deadline);
    if (!groups) co_return Refuse(groups.error());
    std::string list;
    for (const std::string& group : *groups) {
      // Names that begin with NUL are the transaction coordinator's rows, and no groups.
      if (!group.starts_with('\0') && host.permit(access::kRead, "group", group))
        list += (list.empty() ? "" : ",") + Quote(group);
    }
    co_return JsonReply(fmt::format("{{\"groups\":[{}]}}\n", list));
  }
  if (const Status may = host.permit(access::kRead, "group", name); !may)
    co_return Refuse(may.error());
  const auto positions = co_await host.streams->PositionsOf(name, host.deadline);
  if (!positions) co_return Refuse(positions.error());
  std::string list;
  for (const auto& [partition, position] : *positions) {
    if (!host.permit(access::kRead, "stream", partition.stream)) continue;
    list += fmt::format(R"({}{{"stream":{},"partition":{},"offset":{},"committed_ms":{}}})",
                        list.empty() ? "" : ",", Quote(partition.stream), partition.number,
                        position.offset, position.committed_ms);
  }
  co_return JsonReply(fmt::format("{{\"group\":{},\"positions\":[{}]}}\n", Quote(name), list));
}

}  // namespace

runtime::Task<net::HttpResponse> ServeStreams(StreamsHost host, net::HttpRequest request) {
  if (host.streams == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no streams.");
  }
  const bool reads = request.method == "GET" || request.method == "HEAD";
  const bool groups = request.path.starts_with("/groups");
  std::string_view rest = std::string_view(request.path).substr(groups ? 7 : 8);
  if (!rest.empty()) rest.remove_prefix(1);
  std::string name(rest.substr(0, rest.find('/')));
  const std::string_view what = rest.size() > name.size() ? rest.substr(name.size() + 1) : "";
  if (groups) {
    if (!reads) co_return WrongMethod("GET");
    net::HttpResponse answer = co_await Groups(host, std::move(name));
    co_return answer;
  }
  if (name.empty()) {
    if (reads) co_return JsonReply(AllJson(host));
    if (request.method != "POST") co_return WrongMethod("GET, POST");
    net::HttpResponse answer = co_await Make(host, std::move(request.body));
    co_return answer;
  }
  const access::Access needed = reads               ? access::kRead
                                : what == "records" ? access::kWrite
                                                    : access::kAdmin;
  if (const Status may = host.permit(needed, "stream", name); !may) co_return Refuse(may.error());
  const StreamInfo* const found = host.streams->Find(name);
  if (found == nullptr) co_return Refuse(errors::kNoStream, std::move(name));
  StreamInfo info = *found;
  const bool posts = request.method == "POST";
  if (what == "trim" && !posts) co_return WrongMethod("POST");
  if (!what.empty() && what != "records" && what != "trim") {
    co_return net::HttpResponse{.status = 404, .body = "/streams/NAME/records, /trim\n"};
  }
  if (!what.empty() && !reads && !posts) co_return WrongMethod("GET, POST");
  auto task = what == "trim" ? Trim(host, std::move(info), std::move(request.query))
              : what == "records" && reads
                  ? Consume(host, std::move(info), std::move(request.query))
              : what == "records" ? Produce(host, std::move(info), std::move(request))
              : reads             ? Describe(host, std::move(info))
              : posts             ? Change(host, std::move(name), std::move(request.body))
                                  : Remove(host, std::move(name));
  net::HttpResponse answer = co_await std::move(task);
  co_return answer;
}

}  // namespace coterie::door::admin
