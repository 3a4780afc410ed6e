#include "door/kafka/forwarder.h"

#include <memory>
#include <utility>

namespace coterie::door::kafka {

using runtime::Task;

namespace {

struct ForwardedRequest {
  std::int16_t key = 0;
  int version = 0;
  std::int32_t correlation = 0;
  std::string body;
  std::size_t reserved = 0;  // for it, on the connection's reactor until now
  std::shared_ptr<std::atomic<bool>> waits;
  // Of the client:
  std::uint64_t number = 0;
  std::string address;
  std::string host;
  std::string certificate;
  bool encrypted = false;
  std::optional<node::Identity> identity;
  LibrdkafkaVersion librdkafka;
};

struct ForwardedResponse {
  std::optional<BufferChain> bytes;
  bool closes = false;
  bool waited = false;
};

Task<ForwardedResponse> ServeForwarded(DoorState* door, ForwardedRequest request) {
  Client client(door->world.executor());
  client.number = request.number;
  client.address = std::move(request.address);
  client.host = std::move(request.host);
  client.certificate = std::move(request.certificate);
  client.encrypted = request.encrypted;
  client.identity = std::move(request.identity);
  client.librdkafka = request.librdkafka;
  Call call{.door = *door, .client = client, .version = request.version};
  call.input.Resize(request.reserved);
  call.waits_elsewhere = std::move(request.waits);
  auto bytes = co_await Answer(&call, request.key, request.correlation, request.body);
  co_return ForwardedResponse{std::move(bytes), call.closes, call.waited};
}

template <class T>
using GroupMethod = Task<T> (Coordinator::*)(std::string group, Instant deadline);

template <class T>
Task<T> CallCoordinator(DoorState* door, GroupMethod<T> method, std::string group,
                        Instant deadline) {
  const node::PerReactor<DoorState>& reactors = door->options.reactors;
  const std::size_t owner = reactors.share().OwnerOf(group);
  auto run = [method, name = std::move(group), deadline](DoorState& there) {
    return (there.coordinator.*method)(name, deadline);
  };
  if (owner == reactors.index()) co_return co_await run(*door);
  Result<T> result = co_await reactors.Ask<T>(owner, Instant::max(), std::move(run));
  co_return std::move(*result);  // a call without a deadline does not fail
}

}  // namespace

Task<std::optional<BufferChain>> Forward(Call* call, std::size_t reactor, std::int16_t key,
                                         std::int32_t correlation, std::string_view body) {
  call->waits_elsewhere = std::make_shared<std::atomic<bool>>(false);
  const Client& client = call->client;
  ForwardedRequest request{.key = key,
                           .version = call->version,
                           .correlation = correlation,
                           .body = std::string(body),
                           .reserved = call->input.bytes(),
                           .waits = call->waits_elsewhere,
                           .number = client.number,
                           .address = client.address,
                           .host = client.host,
                           .certificate = client.certificate,
                           .encrypted = client.encrypted,
                           .identity = client.identity,
                           .librdkafka = client.librdkafka};
  call->input.Resize(0);  // the request and its response must be in one account
  auto serve = [forwarded = std::move(request)](DoorState& there) mutable {
    return ServeForwarded(&there, std::move(forwarded));
  };
  auto response = co_await call->door.options.reactors.Ask<ForwardedResponse>(
      reactor, Instant::max(), std::move(serve));
  if (!response || !response->bytes) co_return std::nullopt;
  call->closes = response->closes;
  call->waited = response->waited;
  // The response counts against this reactor's budget until the client has taken it.
  call->held.Resize(response->bytes->size());
  co_return std::move(response->bytes);
}

Task<Coordinator::Answer<Coordinator::View>> DescribeGroup(const Call& call,
                                                           std::string_view group) {
  return CallCoordinator(&call.door, &Coordinator::Describe, std::string(group), call.Until());
}

Task<Coordinator::Answer<Coordinator::Positions>> PositionsOfGroup(const Call& call,
                                                                   std::string_view group) {
  return CallCoordinator(&call.door, &Coordinator::PositionsOf, std::string(group), call.Until());
}

Task<KafkaError> RemoveGroup(const Call& call, std::string_view group) {
  return CallCoordinator(&call.door, &Coordinator::Remove, std::string(group), call.Until());
}

}  // namespace coterie::door::kafka
