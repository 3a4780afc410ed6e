#include "verify/protocols/kafka.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include "check/log.h"
#include "json/writer.h"
#include "keyspace/streams.h"
#include "verify/protocols/admin_http.h"
#include "verify/protocols/kafka_consumer.h"
#include "verify/protocols/kafka_producer.h"
#include "verify/workloads/log.h"
#include "verify/workloads/registers.h"

namespace coterie::verify {
namespace {

/// It leaves time to resend a batch that timed out.
constexpr Duration kKafkaCallTimeout = 2 * kRequestTimeout;
constexpr std::size_t kKafkaPeerReplicas = 3;

/// Creates the topic, and removes it with the groups that were used.
class KafkaDriver final : public Driver {
 public:
  enum class Mode : std::uint8_t { kIdempotent, kTransactional, kOffsets };

  KafkaDriver(const Target& target, Mode mode, std::set<std::string> groups = {})
      : target_(target), mode_(mode), groups_(std::move(groups)) {}

  Task<Status> SetUp() override {
    if (!created_) COT_CO_TRY(co_await CreateTopic());
    created_ = true;
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
      KafkaClient client(target_, endpoint, streams_[0]);
      for (std::size_t log = 0; log < kLogCount; ++log) {
        client.StartCall(kKafkaCallTimeout);
        check::Action read{
            .f = std::string(check::kLogRead), .key = std::to_string(log), .position = 0};
        COT_CO_TRY(co_await KafkaPoll(&client, &read, /*read_committed=*/false));
      }
      // The first of these requests makes Kafka create its internal topics.
      if (mode_ == Mode::kOffsets) {
        COT_CO_TRY(co_await KafkaFetchOffset(&client, target_.scratch));
      } else {
        COT_CO_TRY(co_await ProducerOf(0).Initialize(&client));
      }
    }
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t client) override {
    co_return std::make_unique<KafkaConnection>(*this, endpoint, client);
  }

  Task<Status> TearDown() override {
    if (!may_exist_) co_return Ok();
    KafkaClient client(target_, NextEndpoint(), streams_[0]);
    while (!groups_.empty()) {
      client.StartCall(kKafkaCallTimeout);
      COT_CO_TRY(co_await DeleteGroup(&client, *groups_.begin()));
      groups_.erase(groups_.begin());
    }
    client.StartCall(kKafkaCallTimeout);
    COT_CO_ASSIGN(const auto controller, co_await client.FindController());
    const kafka::DeleteTopicsRequest request{.topic_names = {target_.scratch},
                                             .timeout_ms = kKafkaServerTimeoutMs};
    COT_CO_ASSIGN(auto response, co_await client.Call(controller.first, request));
    COT_CO_ASSIGN(const auto result, OnlyElement(std::move(response.responses)));
    if (result.error_code == Code(kafka::KafkaError::kUnknownTopicOrPartition)) co_return Ok();
    co_return KafkaStatus("DeleteTopics", result.error_code);
  }

 private:
  class KafkaConnection final : public Connection {
   public:
    KafkaConnection(KafkaDriver& driver, std::size_t endpoint, std::size_t number)
        : driver_(driver),
          client_(driver.target_, endpoint, driver.streams_[number]),
          number_(number) {}

    Task<Status> Execute(check::Call* call) override {
      client_.StartCall(kKafkaCallTimeout);
      if (driver_.mode_ == Mode::kOffsets) return driver_.AccessOffset(&client_, call);
      if (call->writes) return driver_.ProducerOf(number_).Send(&client_, call);
      return driver_.Consume(&client_, call);
    }

   private:
    KafkaDriver& driver_;
    KafkaClient client_;
    const std::size_t number_;
  };

  std::size_t NextEndpoint() { return attempts_++ % target_.endpoints.size(); }

  KafkaProducer& ProducerOf(std::size_t client) {
    const std::string id =
        mode_ == Mode::kTransactional ? fmt::format("{}-{}", target_.scratch, client) : "";
    return producers_.try_emplace(client, id).first->second;
  }

  Task<Status> Consume(KafkaClient* client, check::Call* call) {
    // An abandoned transaction would hold back the final reads until it times out.
    for (auto& [number, producer] : producers_) {
      if (call->final && producer.in_transaction())
        COT_CO_TRY(co_await producer.Initialize(client));
    }
    co_return co_await KafkaPoll(client, &call->actions.front(), mode_ == Mode::kTransactional);
  }

  /// A register is the committed offset of a group.
  Task<Status> AccessOffset(KafkaClient* client, check::Call* call) {
    check::Action& action = call->actions.front();
    const std::string group = fmt::format("{}-{}", target_.scratch, action.key);
    if (call->writes) {
      groups_.insert(group);
      co_return co_await KafkaCommitOffset(client, group, action.value.value_or(0));
    }
    COT_CO_ASSIGN(action.value, co_await KafkaFetchOffset(client, group));
    co_return Ok();
  }

  Task<Status> CreateTopic() {
    // Kafka's protocol cannot name a keyspace.
    const bool by_admin_api =
        target_.keyspace && target_.keyspace->name != keyspace::kStreamKeyspace;
    auto creating = by_admin_api ? CreateStream(target_.keyspace->name) : CreateKafkaTopic();
    Status created = co_await std::move(creating);
    may_exist_ = may_exist_ || created || created.error().outcome == Outcome::kUnknown;
    co_return created;
  }

  Task<Status> CreateStream(std::string home) {
    if (target_.admin.empty())
      co_return Fail(ErrorCode::kUnimplemented, "Creating the stream needs the admin API.");
    const json::Object body{
        {"name", target_.scratch}, {"keyspace", home}, {"partitions", std::to_string(kLogCount)}};
    net::HttpRequest request{.method = "POST", .path = "/streams", .body = body.text()};
    const runtime::Address& node = target_.admin[attempts_++ % target_.admin.size()];
    const auto created = co_await CallAdminApi(&target_, node, std::move(request));
    if (created || created.error().code == ErrorCode::kStreamExists) co_return Ok();
    co_return std::unexpected(created.error());
  }

  Task<Status> CreateKafkaTopic() {
    KafkaClient client(target_, NextEndpoint(), streams_[0]);
    client.StartCall(kKafkaCallTimeout);
    COT_CO_ASSIGN(const auto controller, co_await client.FindController());
    // With a broker's defaults, Kafka may acknowledge a record that only one replica has.
    const std::size_t replicas = std::min(controller.second, kKafkaPeerReplicas);
    const std::string in_sync = std::to_string((replicas / 2) + 1);
    kafka::CreateTopicsRequest::CreatableTopic topic{
        .name = target_.scratch, .num_partitions = kLogCount, .replication_factor = -1};
    if (!target_.keyspace) {
      topic.replication_factor = static_cast<std::int16_t>(replicas);
      topic.configs = {{.name = "min.insync.replicas", .value = in_sync},
                       {.name = "cleanup.policy", .value = "delete"},
                       {.name = "retention.bytes", .value = "-1"},
                       {.name = "retention.ms", .value = "604800000"}};
    }
    const kafka::CreateTopicsRequest request{.topics = {topic},
                                             .timeout_ms = kKafkaServerTimeoutMs};
    COT_CO_ASSIGN(auto response, co_await client.Call(controller.first, request));
    COT_CO_ASSIGN(const auto result, OnlyElement(std::move(response.topics)));
    if (result.error_code == Code(kafka::KafkaError::kTopicAlreadyExists)) co_return Ok();
    Status created = KafkaStatus("CreateTopics", result.error_code);
    if (result.error_code == Code(kafka::KafkaError::kRequestTimedOut))
      created.error().outcome = Outcome::kUnknown;
    co_return created;
  }

  static Task<Status> DeleteGroup(KafkaClient* client, std::string group) {
    COT_CO_ASSIGN(const runtime::Address coordinator,
                  co_await client->CoordinatorOf(KafkaClient::Coordinator::kGroup, group));
    const kafka::DeleteGroupsRequest request{.groups_names = {group}};
    COT_CO_ASSIGN(auto response, co_await client->Call(coordinator, request));
    COT_CO_ASSIGN(const auto result, OnlyElement(std::move(response.results)));
    if (result.error_code == Code(kafka::KafkaError::kGroupIdNotFound)) co_return Ok();
    co_return KafkaStatus("DeleteGroups", result.error_code);
  }

  const Target& target_;
  const Mode mode_;
  bool may_exist_ = false;
  bool created_ = false;
  std::size_t attempts_ = 0;
  std::map<std::size_t, KafkaProducer> producers_;       // by client
  std::map<std::size_t, KafkaClient::Streams> streams_;  // by client
  std::set<std::string> groups_;
};

bool SuitsKafka(const Subject& subject) { return keyspace::HoldsStreams(subject.promise); }

// Apache Kafka's deposed leaders may return an old high watermark, so only Coterie's reads are
// checked for freshness.
Workload KafkaLogWorkload(const Target& target) {
  return {.model = {"log", std::string(check::kLogGapless)},
          .driver = std::make_unique<KafkaDriver>(target, KafkaDriver::Mode::kIdempotent),
          .generator = NewLogGenerator({.reads = target.keyspace.has_value()})};
}

Workload KafkaTransactionWorkload(const Target& target) {
  return {.model = {"log", std::string(check::kLogOrdered)},
          .driver = std::make_unique<KafkaDriver>(target, KafkaDriver::Mode::kTransactional),
          .generator = NewLogGenerator(
              {.transactions = true, .aborts = true, .reads = target.keyspace.has_value()})};
}

Workload KafkaOffsetWorkload(const Target& target) {
  return RegisterWorkload(std::make_unique<KafkaDriver>(target, KafkaDriver::Mode::kOffsets), {});
}

}  // namespace

std::unique_ptr<Driver> NewKafkaLogDriver(const Target& target, std::set<std::string> groups) {
  return std::make_unique<KafkaDriver>(target, KafkaDriver::Mode::kIdempotent, std::move(groups));
}

std::vector<WorkloadType> KafkaWorkloads() {
  return {
      {.name = "kafka-log",
       .summary = "Sends batches with idempotent producers, resends some, and fetches them; "
                  "detects lost, duplicated and reordered records, gaps and stale offsets.",
       .door = "kafka",
       .peer = "kafka",
       .scratch_keyspace = false,
       .applies = SuitsKafka,
       .create = KafkaLogWorkload},
      {.name = "kafka-transactions",
       .summary = "Commits and aborts transactions over several partitions, and fetches with "
                  "read_committed; detects aborted reads, partial commits, and lost, duplicated "
                  "and reordered records.",
       .door = "kafka",
       .peer = "kafka",
       .scratch_keyspace = false,
       .applies = SuitsKafka,
       .create = KafkaTransactionWorkload},
      {.name = "kafka-offsets",
       .summary = "Commits and fetches the offsets of consumer groups; detects lost commits and "
                  "stale offsets.",
       .door = "kafka",
       .peer = "kafka",
       .scratch_keyspace = false,
       .applies = SuitsKafka,
       .create = KafkaOffsetWorkload},
  };
}

}  // namespace coterie::verify
