#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "door/kafka/protocol/apis.h"
#include "door/kafka/protocol/errors.h"
#include "door/kafka/protocol/messages.h"
#include "net/resolver.h"
#include "verify/run/target.h"

namespace coterie::verify {

namespace kafka = door::kafka;

/// The timeout that requests carry. The broker's response arrives before the client gives up.
inline constexpr auto kKafkaServerTimeoutMs =
    static_cast<std::int32_t>(kRequestTimeout * 3 / 4 / 1ms);

/// The version of each request that is sent. Kafka 2.3 to 4.3 serve all of them.
template <class Request>
struct KafkaApi;
#define COT_VERIFY_KAFKA_API(name, version)                        \
  template <>                                                      \
  struct KafkaApi<kafka::name##Request> {                          \
    using Response = kafka::name##Response;                        \
    static constexpr kafka::Api kKey = kafka::Api::k##name;        \
    static constexpr std::int16_t kVersion = version;              \
    static_assert(version < kafka::name##Request::kFlexibleSince); \
  };
COT_VERIFY_KAFKA_API(AddPartitionsToTxn, 1)
COT_VERIFY_KAFKA_API(CreateTopics, 3)
COT_VERIFY_KAFKA_API(DeleteGroups, 1)
COT_VERIFY_KAFKA_API(DeleteTopics, 3)
COT_VERIFY_KAFKA_API(EndTxn, 1)
COT_VERIFY_KAFKA_API(Fetch, 10)
COT_VERIFY_KAFKA_API(FindCoordinator, 2)
COT_VERIFY_KAFKA_API(InitProducerId, 1)
COT_VERIFY_KAFKA_API(ListOffsets, 3)
COT_VERIFY_KAFKA_API(Metadata, 8)
COT_VERIFY_KAFKA_API(OffsetCommit, 6)
COT_VERIFY_KAFKA_API(OffsetFetch, 5)
COT_VERIFY_KAFKA_API(Produce, 7)
COT_VERIFY_KAFKA_API(SaslAuthenticate, 0)
COT_VERIFY_KAFKA_API(SaslHandshake, 1)
#undef COT_VERIFY_KAFKA_API

/// Kafka's error code as a status whose outcome is kNotApplied. `request` names it in the message.
Status KafkaStatus(std::string_view request, std::int16_t code);

/// The only element of a list in a response. Error kMalformed, of unknown outcome.
template <class T>
Result<T> OnlyElement(std::vector<T> list) {
  if (list.size() == 1) return std::move(list.front());
  return FailUnknown(ErrorCode::kMalformed, "The response does not match the request.");
}

/// Sends one request at a time to the brokers of a cluster, which it finds through one endpoint.
/// Its topic is Target::scratch.
class KafkaClient {
 public:
  enum class Coordinator : std::int8_t { kGroup = 0, kTransaction = 1 };

  /// Open and authenticated connections, by broker. Clients whose calls do not overlap share them.
  using Streams = std::map<runtime::Address, std::unique_ptr<runtime::Stream>>;

  /// `streams` outlives it.
  KafkaClient(const Target& target, std::size_t endpoint, Streams& streams)
      : target_(target),
        endpoint_(target.endpoints[endpoint]),
        streams_(streams),
        resolver_(*target.world) {}

  /// All requests until the next StartCall end within `timeout` together.
  void StartCall(Duration timeout) { deadline_ = target_.world->Now() + timeout; }
  /// Waits briefly before a retry. False: the call's time is up.
  Task<bool> Pause();

  /// An error's outcome is kNotApplied only if the request was not sent. Error codes in the
  /// response are left to the caller.
  template <class Request>
  Task<Result<typename KafkaApi<Request>::Response>> Call(runtime::Address broker,
                                                          Request request) {
    COT_CO_TRY(co_await Open(broker));
    co_return co_await CallOpen(std::move(broker), std::move(request));
  }

  // Leaders and coordinators are cached. The outcome of these errors is kNotApplied.
  Task<Result<runtime::Address>> LeaderOf(std::int32_t partition);
  Task<Result<runtime::Address>> CoordinatorOf(Coordinator kind, std::string key);
  /// The controller, and the number of brokers.
  Task<Result<std::pair<runtime::Address, std::size_t>>> FindController();
  void ForgetLeaders() { leaders_.clear(); }

  const Target& target() const { return target_; }

 private:
  template <class Request>
  Task<Result<typename KafkaApi<Request>::Response>> CallOpen(runtime::Address broker,
                                                              Request request) {
    using Api = KafkaApi<Request>;
    kafka::Writer out = StartRequest(Api::kKey, Api::kVersion);
    kafka::Write(out, Api::kVersion, request);
    COT_CO_ASSIGN(const std::string body, co_await Exchange(broker, std::move(out).Finish()));
    kafka::Reader in(body);
    typename Api::Response response;
    if (kafka::Read(in, Api::kVersion, response)) co_return response;
    co_return FailUnknown(ErrorCode::kMalformed, "The response is not in Kafka's protocol.");
  }

  kafka::Writer StartRequest(kafka::Api key, std::int16_t version);
  Task<Status> Open(runtime::Address broker);
  Task<Status> Connect(runtime::Address broker);
  Task<Status> LogIn(runtime::Address broker);
  Task<Result<std::string>> Authenticate(runtime::Address broker, std::string message);
  /// Returns the response's body. After an error the connection is closed.
  Task<Result<std::string>> Exchange(runtime::Address broker, BufferChain request);
  Task<Status> FindLeaders();
  Task<Result<kafka::MetadataResponse>> Metadata(bool with_topic);
  Result<runtime::Address> AddressOf(std::int32_t broker) const;
  Instant RequestDeadline() const;

  const Target& target_;
  const runtime::Address endpoint_;
  Streams& streams_;
  net::Resolver resolver_;
  Instant deadline_{};
  std::int32_t correlation_ = 0;
  std::map<std::int32_t, runtime::Address> brokers_;
  std::map<std::int32_t, std::int32_t> leaders_;  // by partition
  std::map<std::pair<Coordinator, std::string>, runtime::Address> coordinators_;
};

}  // namespace coterie::verify
