#include <algorithm>
#include <concepts>
#include <utility>

#include "door/kafka/call.h"
#include "door/kafka/fetch.h"
#include "door/kafka/forwarder.h"
#include "door/kafka/protocol/apis.h"
#include "door/kafka/quotas.h"
#include "door/kafka/unknown_topics.h"
#include "resilience/backoff.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

bool IsForStrangers(Api api) {
  return api == Api::kApiVersions || api == Api::kSaslHandshake || api == Api::kSaslAuthenticate;
}

/// Whether it changes nothing, here or elsewhere: then it is enough to know who was a user.
bool OnlyLooks(Api api) {
  switch (api) {
    case Api::kFetch:
    case Api::kListOffsets:
    case Api::kMetadata:
    case Api::kOffsetFetch:
    case Api::kFindCoordinator:
    case Api::kDescribeGroups:
    case Api::kListGroups:
    case Api::kOffsetForLeaderEpoch:
    case Api::kDescribeAcls:
    case Api::kDescribeConfigs:
    case Api::kDescribeLogDirs:
    case Api::kDescribeCluster:
    case Api::kDescribeProducers:
    case Api::kDescribeTransactions:
    case Api::kListTransactions:
    case Api::kConsumerGroupDescribe:
    case Api::kShareGroupDescribe:
    case Api::kDescribeClientQuotas:
    case Api::kListPartitionReassignments:
    case Api::kDescribeUserScramCredentials:
    case Api::kDescribeShareGroupOffsets:
      return true;
    default:
      return IsForStrangers(api);
  }
}

/// A consumer that misses its heartbeats loses its partitions, so they are never delayed.
bool CountsTowardRate(Api api) {
  return !IsForStrangers(api) && api != Api::kHeartbeat && api != Api::kConsumerGroupHeartbeat &&
         api != Api::kShareGroupHeartbeat;
}

/// Which reactor handles a request.
enum class Route : std::uint8_t {
  kConnection,   ///< the connection's, which has its sessions
  kGroup,        ///< that of the group's coordinator
  kTransaction,  ///< that of the transactional ID's coordinator
  kFirst,
};

Route RouteOf(Api api) {
  switch (api) {
    case Api::kProduce:
    case Api::kFetch:
    case Api::kShareFetch:
    case Api::kShareAcknowledge:
      return Route::kConnection;
    case Api::kJoinGroup:
    case Api::kSyncGroup:
    case Api::kHeartbeat:
    case Api::kLeaveGroup:
    case Api::kConsumerGroupHeartbeat:
    case Api::kShareGroupHeartbeat:
    case Api::kOffsetCommit:
    case Api::kOffsetFetch:
    case Api::kOffsetDelete:
    case Api::kTxnOffsetCommit:
    case Api::kAlterShareGroupOffsets:
    case Api::kDeleteShareGroupOffsets:
      return Route::kGroup;
    case Api::kInitProducerId:
    case Api::kAddPartitionsToTxn:
    case Api::kAddOffsetsToTxn:
    case Api::kEndTxn:
      return Route::kTransaction;
    default:
      return IsForStrangers(api) ? Route::kConnection : Route::kFirst;
  }
}

/// The group or transactional ID that decides where a request goes; "": there is none.
template <class Request>
std::string_view RoutingKeyOf(Route route, const Request& request) {
  if constexpr (std::same_as<Request, OffsetFetchRequest>) {
    if (!request.groups.empty()) return request.groups.front().group_id;
  }
  using Name = std::optional<std::string_view>;
  if constexpr (requires { request.group_id; }) {
    if (route == Route::kGroup) return Name(request.group_id).value_or("");
  }
  if constexpr (requires { request.transactional_id; }) {
    if (route == Route::kTransaction) return Name(request.transactional_id).value_or("");
  }
  return {};
}

/// Delays a request until its user's rate allows it, and returns the delay. A connection's later
/// requests wait behind it, as they do behind a broker's throttle.
Task<Duration> Throttle(Call* call) {
  runtime::World& world = call->door.world;
  const Instant began = world.Now();
  resilience::Backoff backoff(resilience::kRoutingRetry);
  call->waited = true;
  do {
    co_await runtime::Sleep(world.executor(), backoff.Next(world.random()));
  } while (!call->AdmitRequest());
  co_return world.Now() - began;
}

template <class Response>
std::size_t FetchedBytesOf(const Response& response) {
  std::size_t bytes = 0;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) bytes += partition.records.size();
  }
  return bytes;
}

template <class Request>
auto HandleFetch(Call* call, Request request, Duration* throttled)
    -> decltype(Handle(call, request)) {
  const ByteQuota quota(*call, &access::ClientQuota::fetch_bytes);
  request.max_bytes = quota.Limit(request.max_bytes);
  auto response = co_await Handle(call, std::move(request));
  *throttled += quota.Charge(*call, FetchedBytesOf(response));
  co_return response;
}

/// Handles a request under its client's byte rates, and adds their delay to `throttled`.
template <class Request>
auto HandleWithQuota(Call* call, Request request, std::size_t bytes, Duration* throttled) {
  if constexpr (std::same_as<Request, ProduceRequest>)
    *throttled += ByteQuota(*call, &access::ClientQuota::produce_bytes).Charge(*call, bytes);
  if constexpr (std::same_as<Request, FetchRequest> || std::same_as<Request, ShareFetchRequest>) {
    return HandleFetch(call, std::move(request), throttled);
  } else {
    return Handle(call, std::move(request));
  }
}

template <class Request>
Task<std::optional<BufferChain>> Run(Call* call, Api api, std::int32_t correlation,
                                     std::string_view body) {
  constexpr bool kAsksForVersions = std::same_as<Request, ApiVersionsRequest>;
  const bool flexible = call->version >= Request::kFlexibleSince;
  Reader in(body);
  std::optional<std::string_view> client_id;
  in.Text(client_id, /*nullable=*/true);
  call->client_id = client_id.value_or("");
  if (flexible) {
    in.set_flexible(true);
    in.SkipTags();
  }
  const Reader fields = in;
  Request request;
  if (!Read(in, call->version, request)) co_return std::nullopt;
  const node::ReactorShare& share = call->door.options.reactors.share();
  const Route route = RouteOf(api);
  if (const std::string_view key = RoutingKeyOf(route, request); !key.empty()) {
    if (const std::size_t owner = share.OwnerOf(key); owner != share.index) {
      request = {};
      co_return co_await Forward(call, owner, static_cast<std::int16_t>(api), correlation, body);
    }
    (route == Route::kGroup ? call->door.group_requests : call->door.transaction_requests).Add();
  }
  if (NamesUnknownTopic(call->door, request)) co_await call->CatchUp();
  if constexpr (std::same_as<Request, MetadataRequest>) {
    // After a start the list of topics may be empty or old. The response has no error for that,
    // and a client whose connection is closed asks another node.
    if (ListsAllTopics(request, call->version) && !call->door.has_caught_up) {
      co_await call->CatchUp();
      if (call->catalog_stale) co_return std::nullopt;
    }
  }
  if constexpr (std::same_as<Request, FetchRequest>) {
    if (share.index != 0 && ReadsChanges(call->door, request)) {
      CloseFetchSession(*call, request);
      co_return co_await Forward(call, 0, static_cast<std::int16_t>(api), correlation, body);
    }
  }
  Duration throttled{};
  if (CountsTowardRate(api) && !call->AdmitRequest()) throttled = co_await Throttle(call);
  const Instant deadline = call->Until();
  auto response = co_await HandleWithQuota(call, std::move(request), body.size(), &throttled);
  while (call->overflows && OnlyLooks(api)) {
    response = {};
    const bool admitted = co_await call->AwaitMemory(deadline);
    Request again;
    in = fields;
    if (!admitted || !Read(in, call->version, again)) break;
    response = co_await Handle(call, std::move(again));
  }
  if (call->overflows) co_return std::nullopt;
  if (call->silent) co_return BufferChain();
  if constexpr (requires { response.throttle_time_ms; })
    response.throttle_time_ms = static_cast<std::int32_t>(throttled / 1ms);
  Writer out;
  out.Put(correlation);
  if (flexible && !kAsksForVersions) {  // who asks for versions knows none yet
    out.set_flexible(true);
    out.Tags(0);
  }
  Write(out, call->version, response);
  co_return std::move(out).Finish();
}

/// Whoever asks for the versions that are served in a version that is not learns them in the oldest
/// one.
BufferChain UnknownVersion(const Call& call, std::int32_t correlation) {
  const ApiInfo& api = *FindApi(std::int16_t(Api::kApiVersions));
  ApiVersionsResponse response{.error_code = call.Tell(KafkaError::kUnsupportedVersion)};
  response.api_keys.push_back({api.key, api.oldest, api.newest});
  Writer out;
  out.Put(correlation);
  Write(out, /*version=*/0, response);
  return std::move(out).Finish();
}

Task<std::optional<BufferChain>> Close() { co_return std::nullopt; }
Task<std::optional<BufferChain>> Say(BufferChain bytes) { co_return bytes; }

}  // namespace

Task<std::optional<BufferChain>> Answer(Call* call, std::int16_t key, std::int32_t correlation,
                                        std::string_view body) {
  const ApiInfo* const api = FindApi(key);
  if (api == nullptr || (call->IsStranger() && !IsForStrangers(Api(key)))) return Close();
  // Clients take a refusal for good; of a closed connection they ask another node.
  if (call->IsCutOff() && !OnlyLooks(Api(key))) return Close();
  if (call->version < api->oldest || call->version > api->newest) {
    if (Api(key) != Api::kApiVersions) return Close();
    return Say(UnknownVersion(*call, correlation));
  }
  if (call->door.options.reactors.index() != 0 && RouteOf(Api(key)) == Route::kFirst)
    return Forward(call, 0, key, correlation, body);
  switch (Api(key)) {
#define COT_KAFKA_API(name, number, oldest, newest) \
  case Api::k##name:                                \
    return Run<name##Request>(call, Api::k##name, correlation, body);
#include "door/kafka/protocol/apis.inc"
#undef COT_KAFKA_API
  }
  return Close();
}

}  // namespace coterie::door::kafka
