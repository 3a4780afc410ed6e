// Load for whatever speaks Kafka's protocol, by librdkafka with its own defaults but acks=all and a
// longer queue in the consumer. Prints one JSON object; bench/streams.py reads it.
//
// usage: kafka_load create  BROKERS TOPIC PARTITIONS                  returns once all brokers lead
//        kafka_load delete  BROKERS TOPIC
//        kafka_load fill    BROKERS TOPIC BYTES RECORDS
//        kafka_load produce BROKERS TOPIC BYTES SECONDS               as fast as records are taken
//        kafka_load consume BROKERS TOPIC PARTITIONS RECORDS          from the beginning
//        kafka_load delay   BROKERS TOPIC PARTITIONS BYTES SECONDS PER_SECOND
//                                       from when a record was due to be sent until it is consumed

#include <fmt/core.h>
#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <random>
#include <set>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
constexpr double kMiB = 1024.0 * 1024.0;
constexpr double kWarmUpSeconds = 1;
constexpr int kPatienceMs = 90'000;
constexpr int kSilenceMs = 5'000;

double Since(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

/// What was delivered, and how much of it after the warm-up.
struct Delivered {
  Clock::time_point begin = Clock::now();
  double seconds = 0;  ///< of the measurement, behind the warm-up
  std::int64_t records = 0;
  std::int64_t counted = 0;
  std::int64_t failed = 0;
};

void OnDelivered(rd_kafka_t*, const rd_kafka_message_t* message, void* opaque) {
  auto& delivered = *static_cast<Delivered*>(opaque);
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
    ++delivered.failed;
    return;
  }
  ++delivered.records;
  const double at = Since(delivered.begin);
  if (at >= kWarmUpSeconds && at < kWarmUpSeconds + delivered.seconds) ++delivered.counted;
}

using Settings = std::vector<std::pair<const char*, std::string>>;

/// Ends with the process: a client that is destroyed waits for its threads.
rd_kafka_t* Open(rd_kafka_type_t type, const std::string& brokers, Settings settings,
                 Delivered* delivered = nullptr) {
  rd_kafka_conf_t* const conf = rd_kafka_conf_new();
  std::array<char, 512> why{};
  settings.emplace_back("bootstrap.servers", brokers);
  for (const auto& [name, value] : settings) {
    if (rd_kafka_conf_set(conf, name, value.c_str(), why.data(), why.size()) != RD_KAFKA_CONF_OK)
      throw std::runtime_error(why.data());
  }
  if (delivered != nullptr) {
    rd_kafka_conf_set_opaque(conf, delivered);
    rd_kafka_conf_set_dr_msg_cb(conf, OnDelivered);
  }
  rd_kafka_t* const client = rd_kafka_new(type, conf, why.data(), why.size());
  if (client == nullptr) throw std::runtime_error(why.data());
  return client;
}

rd_kafka_t* OpenConsumer(const std::string& brokers, const std::string& topic, int partitions,
                         std::int64_t from) {
  // librdkafka stops fetching for up to a second when its queue is full, so that a broker that
  // fills the default queue would seem the slower one.
  rd_kafka_t* const client = Open(RD_KAFKA_CONSUMER, brokers,
                                  {{"group.id", "bench"},
                                   {"enable.auto.commit", "false"},
                                   {"queued.min.messages", "10000000"},
                                   {"queued.max.messages.kbytes", "1048576"}});
  rd_kafka_topic_partition_list_t* const all = rd_kafka_topic_partition_list_new(partitions);
  for (int i = 0; i < partitions; ++i)
    rd_kafka_topic_partition_list_add(all, topic.c_str(), i)->offset = from;
  if (rd_kafka_assign(client, all) != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error("assign");
  return client;
}

/// Calls `take` for each record until that answers false, or nothing comes any more.
template <class Take>
void Consume(rd_kafka_t* client, Take take) {
  constexpr int kLookMs = 5;  // it waits for so long where there are fewer than it may take
  rd_kafka_queue_t* const queue = rd_kafka_queue_get_consumer(client);
  std::array<rd_kafka_message_t*, 2000> some{};
  Clock::time_point heard = Clock::now();
  for (bool more = true; more;) {
    const ssize_t got = rd_kafka_consume_batch_queue(queue, kLookMs, some.data(), some.size());
    if (got > 0) heard = Clock::now();
    if (Since(heard) * 1000 > kPatienceMs) throw std::runtime_error("no records come");
    for (ssize_t i = 0; i < got; ++i) {
      rd_kafka_message_t* const message = some.at(static_cast<std::size_t>(i));
      if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) more = more && take(*message);
      rd_kafka_message_destroy(message);
    }
  }
}

bool AllLead(rd_kafka_t* client, const std::string& topic) {
  rd_kafka_topic_t* const one = rd_kafka_topic_new(client, topic.c_str(), nullptr);
  const struct rd_kafka_metadata* known = nullptr;
  std::set<std::int32_t> leaders;
  bool all = rd_kafka_metadata(client, 0, one, &known, kPatienceMs) == RD_KAFKA_RESP_ERR_NO_ERROR;
  if (all) {
    const struct rd_kafka_metadata_topic& told = known->topics[0];
    for (int i = 0; i < told.partition_cnt; ++i) leaders.insert(told.partitions[i].leader);
    all = !leaders.contains(-1) && static_cast<int>(leaders.size()) == known->broker_cnt;
    rd_kafka_metadata_destroy(known);
  }
  rd_kafka_topic_destroy(one);
  return all;
}

int CountBrokers(rd_kafka_t* client) {
  const struct rd_kafka_metadata* known = nullptr;
  if (rd_kafka_metadata(client, 0, nullptr, &known, kPatienceMs) != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error("no broker answers");
  const int brokers = known->broker_cnt;
  rd_kafka_metadata_destroy(known);
  return brokers;
}

/// Throws unless the request for one topic succeeds. `topics_of` reads the response.
template <class TopicsOf>
void AwaitTopicResult(rd_kafka_queue_t* queue, TopicsOf topics_of) {
  rd_kafka_event_t* const done = rd_kafka_queue_poll(queue, kPatienceMs);
  if (done == nullptr) throw std::runtime_error("no broker answers");
  if (rd_kafka_event_error(done) != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error(rd_kafka_event_error_string(done));
  std::size_t topics = 0;
  const rd_kafka_topic_result_t* const result = topics_of(done, &topics)[0];
  if (rd_kafka_topic_result_error(result) != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error(rd_kafka_topic_result_error_string(result));
}

void Delete(const std::string& brokers, const std::string& topic) {
  rd_kafka_t* const client = Open(RD_KAFKA_PRODUCER, brokers, {});
  rd_kafka_DeleteTopic_t* unwanted = rd_kafka_DeleteTopic_new(topic.c_str());
  rd_kafka_queue_t* const queue = rd_kafka_queue_new(client);
  rd_kafka_DeleteTopics(client, &unwanted, 1, nullptr, queue);
  AwaitTopicResult(queue, rd_kafka_DeleteTopics_result_topics);
  fmt::print("{{}}\n");
}

void Create(const std::string& brokers, const std::string& topic, int partitions) {
  rd_kafka_t* const client = Open(RD_KAFKA_PRODUCER, brokers, {});
  std::array<char, 512> why{};
  const int replicas = std::min(CountBrokers(client), 3);
  rd_kafka_NewTopic_t* wanted =
      rd_kafka_NewTopic_new(topic.c_str(), partitions, replicas, why.data(), why.size());
  rd_kafka_queue_t* const queue = rd_kafka_queue_new(client);
  rd_kafka_CreateTopics(client, &wanted, 1, nullptr, queue);
  AwaitTopicResult(queue, rd_kafka_CreateTopics_result_topics);
  const Clock::time_point begin = Clock::now();
  bool settled = AllLead(client, topic);
  for (; !settled && Since(begin) < 30; settled = AllLead(client, topic))
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  fmt::print("{{\"settled\": {}}}\n", settled);
}

/// Values that a storage engine's compression does not shrink.
class RandomValues {
 public:
  explicit RandomValues(std::size_t bytes) : bytes_(bytes), pool_(kPeriod + bytes, '\0') {
    std::mt19937 random(std::random_device{}());
    for (char& byte : pool_) byte = static_cast<char>(random());
  }

  std::span<char> Next() {
    position_ = (position_ + bytes_) % kPeriod;
    return std::span(pool_).subspan(position_, bytes_);
  }

 private:
  static constexpr std::size_t kPeriod = 256 << 10;  // beyond the windows of LZ4 and Snappy
  std::size_t bytes_;
  std::string pool_;
  std::size_t position_ = 0;
};

/// Waits for room where there is none.
void Send(rd_kafka_t* client, rd_kafka_topic_t* topic, std::span<char> value) {
  while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value.data(),
                          value.size(), nullptr, 0, nullptr) != 0) {
    if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL)
      throw std::runtime_error(rd_kafka_err2str(rd_kafka_last_error()));
    rd_kafka_poll(client, 100);
  }
}

void Produce(const std::string& brokers, const std::string& name, std::size_t bytes,
             double seconds) {
  Delivered delivered;
  delivered.seconds = seconds;
  rd_kafka_t* const client = Open(RD_KAFKA_PRODUCER, brokers, {{"acks", "all"}}, &delivered);
  rd_kafka_topic_t* const topic = rd_kafka_topic_new(client, name.c_str(), nullptr);
  RandomValues values(bytes);
  delivered.begin = Clock::now();
  for (std::int64_t sent = 0; Since(delivered.begin) < kWarmUpSeconds + seconds; ++sent) {
    Send(client, topic, values.Next());
    if (sent % 1000 == 0) rd_kafka_poll(client, 0);
  }
  rd_kafka_flush(client, kPatienceMs);
  const auto size = static_cast<double>(bytes);
  fmt::print("{{\"records\": {}, \"failed\": {}, \"mib\": {:.1f}, \"mib_per_second\": {:.2f}}}\n",
             delivered.records, delivered.failed,
             static_cast<double>(delivered.records) * size / kMiB,
             static_cast<double>(delivered.counted) * size / kMiB / seconds);
}

void Fill(const std::string& brokers, const std::string& name, std::size_t bytes,
          std::int64_t records) {
  Delivered delivered;
  rd_kafka_t* const client = Open(RD_KAFKA_PRODUCER, brokers, {{"acks", "all"}}, &delivered);
  rd_kafka_topic_t* const topic = rd_kafka_topic_new(client, name.c_str(), nullptr);
  RandomValues values(bytes);
  for (std::int64_t sent = 0; sent < records; ++sent) {
    Send(client, topic, values.Next());
    if (sent % 1000 == 0) rd_kafka_poll(client, 0);
  }
  rd_kafka_flush(client, kPatienceMs);
  const double mib = static_cast<double>(delivered.records) * static_cast<double>(bytes) / kMiB;
  fmt::print("{{\"records\": {}, \"failed\": {}, \"mib\": {:.1f}, \"mib_per_second\": {:.2f}}}\n",
             delivered.records, records - delivered.records, mib, mib / Since(delivered.begin));
}

void ConsumeAll(const std::string& brokers, const std::string& topic, int partitions,
                std::int64_t records) {
  rd_kafka_t* const client = OpenConsumer(brokers, topic, partitions, RD_KAFKA_OFFSET_BEGINNING);
  Clock::time_point begin;
  std::int64_t seen = 0;
  double bytes = 0;
  Consume(client, [&](const rd_kafka_message_t& message) {
    if (seen++ == 0) begin = Clock::now();
    bytes += static_cast<double>(message.len);
    return seen < records;
  });
  fmt::print("{{\"records\": {}, \"mib\": {:.1f}, \"mib_per_second\": {:.2f}}}\n", seen,
             bytes / kMiB, bytes / kMiB / Since(begin));
}

void Delay(const std::string& brokers, const std::string& name, int partitions, std::size_t bytes,
           double seconds, double per_second) {
  rd_kafka_t* const consumer = OpenConsumer(brokers, name, partitions, RD_KAFKA_OFFSET_END);
  std::this_thread::sleep_for(std::chrono::seconds(1));  // until it reads at the end
  Delivered delivered;
  rd_kafka_t* const client =
      Open(RD_KAFKA_PRODUCER, brokers, {{"acks", "all"}, {"linger.ms", "1"}}, &delivered);
  rd_kafka_topic_t* const topic = rd_kafka_topic_new(client, name.c_str(), nullptr);
  const auto warm_up = static_cast<std::int64_t>(2 * kWarmUpSeconds * per_second);
  const std::int64_t all = warm_up + static_cast<std::int64_t>(seconds * per_second);
  const Clock::time_point begin = Clock::now();
  std::vector<double> delays_ms;
  std::atomic<bool> sent_all = false;
  std::thread consuming([&] {
    for (std::int64_t seen = 0; seen < all;) {  // one by one: a batch would be waited for
      rd_kafka_message_t* const message = rd_kafka_consumer_poll(consumer, kSilenceMs);
      if (message == nullptr && sent_all) return;  // it began to read too late for the first ones
      if (message == nullptr) continue;
      double due = 0;
      const bool whole = message->err == RD_KAFKA_RESP_ERR_NO_ERROR && message->len >= sizeof due;
      if (whole) std::memcpy(&due, message->payload, sizeof due);
      if (whole && ++seen > warm_up) delays_ms.push_back((Since(begin) - due) * 1000);
      rd_kafka_message_destroy(message);
    }
  });
  std::string value(std::max(bytes, sizeof(double)), 'v');
  for (std::int64_t sent = 0; sent < all;) {
    for (; sent < all && static_cast<double>(sent) / per_second <= Since(begin); ++sent) {
      const double due = static_cast<double>(sent) / per_second;
      std::memcpy(value.data(), &due, sizeof due);
      Send(client, topic, value);
    }
    rd_kafka_poll(client, 0);
    std::this_thread::sleep_for(std::chrono::microseconds(500));
  }
  rd_kafka_flush(client, kPatienceMs);
  sent_all = true;
  consuming.join();
  if (delays_ms.empty()) throw std::runtime_error("no records come");
  std::ranges::sort(delays_ms);
  const auto at = [&](double part) {
    return delays_ms.at(static_cast<std::size_t>(part * static_cast<double>(delays_ms.size() - 1)));
  };
  fmt::print(
      "{{\"records\": {}, \"failed\": {}, \"p50_ms\": {:.2f}, \"p99_ms\": {:.2f}, "
      "\"mib\": {:.1f}}}\n",
      delivered.records, delivered.failed, at(0.5), at(0.99),
      static_cast<double>(all) * static_cast<double>(value.size()) / kMiB);
}

int Run(const std::vector<std::string>& words) {
  const auto number = [&](std::size_t i) { return std::stoi(words.at(i)); };
  const std::string& what = words.at(0);
  if (what == "create") {
    Create(words.at(1), words.at(2), number(3));
  } else if (what == "delete") {
    Delete(words.at(1), words.at(2));
  } else if (what == "fill") {
    Fill(words.at(1), words.at(2), static_cast<std::size_t>(number(3)), std::stoll(words.at(4)));
  } else if (what == "produce") {
    Produce(words.at(1), words.at(2), static_cast<std::size_t>(number(3)), number(4));
  } else if (what == "consume") {
    ConsumeAll(words.at(1), words.at(2), number(3), std::stoll(words.at(4)));
  } else if (what == "delay") {
    Delay(words.at(1), words.at(2), number(3), static_cast<std::size_t>(number(4)), number(5),
          number(6));
  } else {
    throw std::runtime_error("create, delete, fill, produce, consume or delay");
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  try {
    const int code = Run({argv + 1, argv + argc});
    std::fflush(stdout);
    std::_Exit(code);  // clients' threads are not waited for
  } catch (const std::exception& error) {
    fmt::print(stderr, "kafka_load: {}\n", error.what());
    std::_Exit(1);
  }
}
