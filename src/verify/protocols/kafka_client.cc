#include "verify/protocols/kafka_client.h"

#include <fmt/format.h>
#include <algorithm>
#include <span>
#include "runtime/sync.h"
#include "security/scram.h"

namespace coterie::verify {
namespace {

constexpr std::int32_t kKafkaResponseBytesMax = 16 << 20;
constexpr std::int32_t kKafkaReadAndWrite = (1 << 3) | (1 << 4);  // authorized operations
constexpr Duration kKafkaRetryInterval = 25ms;
constexpr std::string_view kKafkaScram = "SCRAM-SHA-256";
constexpr std::string_view kKafkaPlain = "PLAIN";

Task<Result<std::string>> ReadKafkaBytes(runtime::Stream* stream, std::size_t size) {
  std::string bytes(size, '\0');
  for (std::span<char> left(bytes); !left.empty();) {
    const Result<std::size_t> count = co_await stream->Read(left);
    if (count.value_or(0) == 0)
      co_return FailUnknown(ErrorCode::kConnectionClosed, "The broker closed the connection.");
    left = left.subspan(*count);
  }
  co_return bytes;
}

Task<Result<std::string>> KafkaRoundTrip(runtime::Stream* stream, std::string request,
                                         std::int32_t correlation) {
  const Status sent = co_await stream->Write(std::move(request));
  if (!sent) co_return FailUnknown(sent.error().code, "The broker closed the connection.");
  COT_CO_ASSIGN(const std::string head, co_await ReadKafkaBytes(stream, 2 * sizeof(correlation)));
  kafka::Reader in(head);
  std::int32_t size = 0;
  std::int32_t answered = 0;
  in.Take(size);
  in.Take(answered);
  if (std::cmp_less(size, sizeof(answered)) || size > kKafkaResponseBytesMax ||
      answered != correlation)
    co_return FailUnknown(ErrorCode::kMalformed, "The response is not in Kafka's protocol.");
  co_return co_await ReadKafkaBytes(stream, static_cast<std::size_t>(size) - sizeof(answered));
}

}  // namespace

Status KafkaStatus(std::string_view request, std::int16_t code) {
  using enum kafka::KafkaError;
  const auto error = static_cast<kafka::KafkaError>(code);
  if (error == kNone) return Ok();
  std::string name(kafka::NameOf(error));
  if (error != kUnknownServerError && name == kafka::NameOf(kUnknownServerError))
    name = fmt::format("error code {}", code);
  const bool denied = error == kTopicAuthorizationFailed || error == kGroupAuthorizationFailed ||
                      error == kClusterAuthorizationFailed ||
                      error == kTransactionalIdAuthorizationFailed;
  if (!denied) return Fail(ErrorCode::kNoLeader, fmt::format("{} failed with {}.", request, name));
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("{} failed with {}. The user must be allowed to create, write, read and "
                          "delete topics, groups and transactional IDs that start with 'verify'.",
                          request, name));
}

Instant KafkaClient::RequestDeadline() const {
  return std::min(deadline_, target_.world->Now() + kRequestTimeout);
}

Task<bool> KafkaClient::Pause() {
  co_await runtime::Sleep(target_.world->executor(), kKafkaRetryInterval);
  co_return target_.world->Now() < deadline_;
}

kafka::Writer KafkaClient::StartRequest(kafka::Api key, std::int16_t version) {
  correlation_ = (correlation_ % INT32_MAX) + 1;
  kafka::Writer out;
  out.Put(std::to_underlying(key));
  out.Put(version);
  out.Put(correlation_);
  out.Text("coterie-verify");
  return out;
}

Task<Result<std::string>> KafkaClient::Exchange(runtime::Address broker, BufferChain request) {
  std::string bytes = std::move(request).ToString();
  auto round_trip = KafkaRoundTrip(streams_.at(broker).get(), std::move(bytes), correlation_);
  auto response = co_await runtime::WithDeadline(target_.world->executor(), std::move(round_trip),
                                                 RequestDeadline());
  if (!response || !*response) streams_.erase(broker);
  if (!response) co_return FailUnknown(ErrorCode::kTimedOut, "There was no response in time.");
  co_return std::move(*response);
}

Task<Status> KafkaClient::Connect(runtime::Address broker) {
  const Instant deadline = RequestDeadline();
  COT_CO_ASSIGN(const auto hosts, co_await resolver_.Resolve(broker.host, deadline));
  Result<std::unique_ptr<runtime::Stream>> stream =
      Fail(ErrorCode::kTimedOut, "There was no response in time.");
  // A broker that advertises a name has a certificate for it. Coterie's nodes have their own kind.
  const std::string name = target_.keyspace || net::IsIpAddress(broker.host) ? "" : broker.host;
  for (const std::string& host : hosts) {
    const Duration left = deadline - target_.world->Now();
    if (stream || left <= Duration::zero()) break;
    const runtime::Address address{host, broker.port};
    stream =
        co_await security::Connect(target_.world, address, left, target_.credentials, {}, name);
  }
  if (!stream) co_return std::unexpected(std::move(stream.error()));
  streams_[broker] = std::move(*stream);
  co_return Ok();
}

Task<Status> KafkaClient::Open(runtime::Address broker) {
  if (target_.world->Now() >= deadline_)
    co_return Fail(ErrorCode::kTimedOut, "There was no response in time.");
  if (streams_.contains(broker)) co_return Ok();
  Status opened = co_await Connect(broker);
  if (opened && !target_.login.first.empty()) opened = co_await LogIn(broker);
  if (opened) co_return Ok();
  streams_.erase(broker);
  co_return Fail(opened.error().code, opened.error().message);
}

Task<Result<std::string>> KafkaClient::Authenticate(runtime::Address broker, std::string message) {
  const kafka::SaslAuthenticateRequest request{.auth_bytes = message};
  COT_CO_ASSIGN(auto response, co_await CallOpen(std::move(broker), request));
  if (response.error_code == 0) co_return std::move(response.auth_bytes);
  co_return Fail(ErrorCode::kPermissionDenied,
                 response.error_message.value_or("Authentication failed."));
}

Task<Status> KafkaClient::LogIn(runtime::Address broker) {
  const auto& [user, password] = target_.login;
  kafka::SaslHandshakeRequest handshake{.mechanism = kKafkaScram};
  COT_CO_ASSIGN(const auto offer, co_await CallOpen(broker, handshake));
  // The listener has no authentication.
  if (offer.error_code == kafka::Code(kafka::KafkaError::kIllegalSaslState)) co_return Ok();
  if (offer.error_code == 0) {
    struct Login {
      security::ScramClient scram;
      Result<std::string> answer{};
    };
    const auto login = std::make_shared<Login>(Login{{user, password}});
    COT_CO_ASSIGN(const std::string challenge, co_await Authenticate(broker, login->scram.first()));
    // Deriving the key takes milliseconds, which would delay the other clients' calls.
    co_await target_.world->Offload(
        [login, challenge] { login->answer = login->scram.Answer(challenge); });
    COT_CO_ASSIGN(std::string answer, login->answer);
    COT_CO_ASSIGN(const std::string proof, co_await Authenticate(broker, std::move(answer)));
    if (login->scram.IsProof(proof)) co_return Ok();
    co_return Fail(ErrorCode::kPermissionDenied, "The broker does not know the password.");
  }
  if (std::ranges::count(offer.mechanisms, kKafkaPlain) == 0) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "The broker offers neither SCRAM-SHA-256 nor PLAIN for authentication.");
  }
  COT_CO_TRY(co_await Connect(broker));  // Kafka closes a connection after a failed handshake
  handshake.mechanism = kKafkaPlain;
  COT_CO_ASSIGN(const auto second, co_await CallOpen(broker, handshake));
  COT_CO_TRY(KafkaStatus("SaslHandshake", second.error_code));
  COT_CO_TRY(co_await Authenticate(broker, '\0' + user + '\0' + password));
  co_return Ok();
}

Task<Result<kafka::MetadataResponse>> KafkaClient::Metadata(bool with_topic) {
  kafka::MetadataRequest request{.allow_auto_topic_creation = false,
                                 .include_topic_authorized_operations = with_topic};
  request.topics.emplace();
  if (with_topic) request.topics->push_back({.name = target_.scratch});
  auto response = co_await Call(endpoint_, std::move(request));
  if (!response) {
    // A broker closes the connection of a client that does not authenticate.
    const bool hint =
        response.error().code == ErrorCode::kConnectionClosed && target_.login.first.empty();
    co_return Fail(response.error().code,
                   response.error().message + (hint ? " It may require a user or TLS." : ""));
  }
  brokers_.clear();
  for (const auto& broker : response->brokers) {
    // The only broker is the endpoint, which may be a proxy or a forwarded port.
    const runtime::Address advertised{broker.host, static_cast<std::uint16_t>(broker.port)};
    brokers_[broker.node_id] = response->brokers.size() == 1 ? endpoint_ : advertised;
  }
  co_return response;
}

Result<runtime::Address> KafkaClient::AddressOf(std::int32_t broker) const {
  const auto found = brokers_.find(broker);
  if (found != brokers_.end()) return found->second;
  return Fail(ErrorCode::kNoLeader, "The endpoint knows of no leader.");
}

Task<Status> KafkaClient::FindLeaders() {
  leaders_.clear();
  COT_CO_ASSIGN(auto metadata, co_await Metadata(/*with_topic=*/true));
  if (metadata.topics.size() != 1)
    co_return Fail(ErrorCode::kMalformed, "The response does not match the request.");
  const auto& topic = metadata.topics.front();
  COT_CO_TRY(KafkaStatus("Metadata", topic.error_code));
  const std::int32_t allowed = topic.topic_authorized_operations;
  if (allowed >= 0 && (allowed & kKafkaReadAndWrite) != kKafkaReadAndWrite)
    co_return KafkaStatus("Metadata", kafka::Code(kafka::KafkaError::kTopicAuthorizationFailed));
  for (const auto& partition : topic.partitions) {
    if (brokers_.contains(partition.leader_id))
      leaders_[partition.partition_index] = partition.leader_id;
  }
  co_return Ok();
}

Task<Result<runtime::Address>> KafkaClient::LeaderOf(std::int32_t partition) {
  if (!leaders_.contains(partition)) COT_CO_TRY(co_await FindLeaders());
  const auto found = leaders_.find(partition);
  co_return AddressOf(found == leaders_.end() ? -1 : found->second);
}

Task<Result<runtime::Address>> KafkaClient::CoordinatorOf(Coordinator kind, std::string key) {
  auto name = std::pair(kind, std::move(key));
  if (const auto found = coordinators_.find(name); found != coordinators_.end())
    co_return found->second;
  if (brokers_.empty()) COT_CO_TRY(co_await Metadata(/*with_topic=*/false));
  const kafka::FindCoordinatorRequest request{.key = name.second,
                                              .key_type = std::to_underlying(kind)};
  const auto response = co_await Call(endpoint_, request);
  if (!response) co_return Fail(response.error().code, response.error().message);
  COT_CO_TRY(KafkaStatus("FindCoordinator", response->error_code));
  const runtime::Address advertised{response->host, static_cast<std::uint16_t>(response->port)};
  co_return coordinators_[name] = AddressOf(response->node_id).value_or(advertised);
}

Task<Result<std::pair<runtime::Address, std::size_t>>> KafkaClient::FindController() {
  COT_CO_ASSIGN(const auto metadata, co_await Metadata(/*with_topic=*/false));
  co_return std::pair(AddressOf(metadata.controller_id).value_or(endpoint_), brokers_.size());
}

}  // namespace coterie::verify
