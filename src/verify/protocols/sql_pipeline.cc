#include "verify/protocols/sql_pipeline.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>

#include "check/log.h"
#include "check/pipeline.h"
#include "keyspace/streams.h"
#include "verify/protocols/kafka.h"
#include "verify/protocols/sql_driver.h"
#include "verify/workloads/log.h"
#include "verify/workloads/pipeline.h"

namespace coterie::verify {
namespace {

/// The names of one run, and the SQL that uses its topics.
struct PipelineNames {
  explicit PipelineNames(const Target& target)
      : rows(target.scratch + "_rows"),
        counters(target.scratch + "_counters"),
        input(target.scratch + "in"),
        output(target.scratch + "out"),
        group(target.scratch + "group") {}

  std::string Consume(std::int64_t records_max) const {
    return fmt::format(
        "SELECT partition, record_offset, value FROM coterie.consume('{}', '{}', max => {})", input,
        group, records_max);
  }

  std::string Publish(std::string_view value, std::string_view partition) const {
    return fmt::format("coterie.publish('{}', value => {}, partition => {})", output, value,
                       partition);
  }

  std::string rows;
  std::string counters;
  std::string input;
  std::string output;
  std::string group;
};

/// "1" for "input-1".
std::string PipelinePartitionOf(const check::Action& action) {
  return action.key.substr(action.key.find('-') + 1);
}

class PipelineSqlConnection final : public SqlConnection {
 public:
  PipelineSqlConnection(const Target& target, std::unique_ptr<PostgresClient> client)
      : SqlConnection(target, std::move(client)), names_(target) {}

 private:
  SqlCallOptions ChooseOptions(const check::Call& call) override {
    if (call.actions.size() == 1) return {.alone = true};
    if (call.final || random().Chance(0.6)) return {};
    // Above read committed, the first two inserts of a counter may conflict as a duplicate.
    return {.isolation = random().Chance(0.5) ? kSqlRepeatableRead : "SERIALIZABLE",
            .refusal = "23505"};
  }

  Task<Status> RunStatements(check::Call* call) override {
    for (std::span<check::Action> left = call->actions; !left.empty();) {
      check::Action* const action = left.data();
      if (action->f == check::kLogAbort) co_return Abort();
      const std::size_t count = action->f == check::kPipelineConsume ? kLogCount : 1;
      auto running = count == 1 ? RunAction(action) : Consume(call, left.first(count));
      COT_CO_TRY(co_await std::move(running));
      left = left.subspan(count);
      if (!call->final && random().Chance(0.15)) co_await Pause();
    }
    co_return Ok();
  }

  Task<Status> RunAction(check::Action* action) {
    if (action->f == check::kPipelineLookUp) return LookUp(action);
    if (action->f == check::kPipelineSavepoint) return RunCommand("SAVEPOINT s");
    if (action->f == check::kPipelineRollBack) return RunCommand("ROLLBACK TO s");
    if (action->f == check::kPipelinePublish) {
      return RunCommand(fmt::format(
          "WITH added AS (INSERT INTO {} VALUES ({}) RETURNING id) SELECT {} FROM added",
          names_.rows, *action->value, names_.Publish("id", PipelinePartitionOf(*action))));
    }
    if (action->f == check::kPipelineClaim) {
      return ReadPosition(
          action, fmt::format("SELECT coterie.consumed('{}', '{}', {}, {})::int", names_.input,
                              names_.group, PipelinePartitionOf(*action), *action->value));
    }
    if (action->f == check::kPipelineObserve) {
      return ReadPosition(action,
                          fmt::format("SELECT coalesce(max(n), 0) FROM {} WHERE name = '{}'",
                                      names_.counters, action->key));
    }
    return ReadPosition(action, fmt::format("INSERT INTO {} AS c VALUES ('{}', 1) ON CONFLICT "
                                            "(name) DO UPDATE SET n = c.n + 1 RETURNING n",
                                            names_.counters, action->key));
  }

  Task<Status> RunCommand(std::string sql) {
    COT_CO_TRY(co_await Run(std::move(sql)));
    co_return Ok();
  }

  Task<Status> ReadPosition(check::Action* action, std::string sql) {
    COT_CO_ASSIGN(const PostgresResponse response, co_await Run(std::move(sql)));
    if (response.rows.size() != 1 || response.rows[0].size() != 1)
      co_return Fail(ErrorCode::kMalformed, "The response does not have exactly one value.");
    action->position = ParseLogValue(response.rows[0][0]);
    co_return Ok();
  }

  Task<Status> LookUp(check::Action* action) {
    std::string sql = fmt::format("SELECT id FROM {} WHERE id IN ({})", names_.rows,
                                  fmt::join(action->positions, ", "));
    COT_CO_ASSIGN(const auto rows, co_await Select(std::move(sql), 1));
    for (const auto& row : rows) action->values.push_back(ParseLogValue(row[0]));
    co_return Ok();
  }

  Task<Status> Consume(check::Call* call, std::span<check::Action> partitions) {
    const std::int64_t records_max = *partitions.front().value;
    COT_CO_ASSIGN(const auto rows, co_await Select(names_.Consume(records_max), 3));
    if (std::ssize(rows) > records_max)
      call->wrong_reply = fmt::format("coterie.consume returned {} records of at most {}.",
                                      rows.size(), records_max);
    for (const auto& row : rows) {
      const auto partition = std::ranges::find(partitions, row[0], PipelinePartitionOf);
      if (partition == partitions.end()) {
        call->wrong_reply = "coterie.consume returned a partition that the topic does not have.";
        continue;
      }
      partition->positions.push_back(ParseLogValue(row[1]));
      partition->values.push_back(ParseLogValue(row[2]));
    }
    co_return Ok();
  }

  const PipelineNames names_;
};

/// One node's SQL session and Kafka clients. The session opens on first use, so that a consumer
/// reads the output while the database is unavailable.
class PipelineConnection final : public Connection {
 public:
  PipelineConnection(const Target& target, std::size_t endpoint,
                     std::unique_ptr<Connection> producer, std::unique_ptr<Connection> consumer)
      : target_(target),
        endpoint_(endpoint),
        producer_(std::move(producer)),
        consumer_(std::move(consumer)) {}

  Task<Status> Execute(check::Call* call) override {
    const std::string& f = call->actions.front().f;
    if (f == check::kPipelineProduce) return CallKafka(producer_.get(), call);
    return f == check::kLogRead ? CallKafka(consumer_.get(), call) : CallSql(call);
  }

 private:
  /// Kafka's driver knows the actions of check/log.h, and partitions by their numbers.
  static Task<Status> CallKafka(Connection* kafka, check::Call* call) {
    const std::string partition = call->actions.front().key;
    for (check::Action& action : call->actions) {
      action.key = PipelinePartitionOf(action);
      if (call->writes) action.f = check::kLogSend;
    }
    Status done = co_await kafka->Execute(call);
    for (check::Action& action : call->actions) {
      action.key = partition;
      if (call->writes) action.f = check::kPipelineProduce;
    }
    co_return done;
  }

  Task<Status> CallSql(check::Call* call) {
    if (!session_) {
      auto client = co_await PostgresClient::Connect(&target_, endpoint_);
      if (!client) co_return Fail(client.error().code, client.error().message);
      session_ = std::make_unique<PipelineSqlConnection>(target_, std::move(*client));
    }
    co_return co_await session_->Execute(call);
  }

  const Target& target_;
  const std::size_t endpoint_;
  const std::unique_ptr<Connection> producer_;
  const std::unique_ptr<Connection> consumer_;
  std::unique_ptr<Connection> session_;
};

class PipelineDriver final : public SqlDriver {
 public:
  PipelineDriver(const Target& target, const PipelineNames& names)
      : SqlDriver(target, {{names.rows, "id bigint PRIMARY KEY"},
                           {names.counters, "name text PRIMARY KEY, n bigint NOT NULL"}}),
        names_(names),
        input_target_(TopicTarget(target, names.input)),
        output_target_(TopicTarget(target, names.output)),
        input_(NewKafkaLogDriver(input_target_, {names.group})),
        output_(NewKafkaLogDriver(output_target_, {})) {}

  Task<Status> SetUp() override {
    COT_CO_TRY(co_await input_->SetUp());
    COT_CO_TRY(co_await output_->SetUp());
    COT_CO_TRY(co_await SqlDriver::SetUp());
    const std::string probe =
        fmt::format("BEGIN; {}; SELECT {}; ROLLBACK", names_.Consume(1), names_.Publish("0", "0"));
    for (std::size_t endpoint = 0; endpoint < target().endpoints.size(); ++endpoint) {
      COT_CO_ASSIGN(const auto client, co_await PostgresClient::Connect(&target(), endpoint));
      COT_CO_ASSIGN(const PostgresResponse response,
                    co_await client->Query(probe, target().world->Now() + 3 * kRequestTimeout));
      if (!response.state.empty()) co_return response.Failure();
    }
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t client) override {
    const std::size_t broker = endpoint % target().kafka.size();
    COT_CO_ASSIGN(auto producer, co_await input_->Connect(broker, client));
    COT_CO_ASSIGN(auto consumer, co_await output_->Connect(broker, client));
    co_return std::make_unique<PipelineConnection>(target(), endpoint, std::move(producer),
                                                   std::move(consumer));
  }

  Task<Status> TearDown() override {
    COT_CO_TRY(co_await input_->TearDown());
    COT_CO_TRY(co_await output_->TearDown());
    co_return co_await SqlDriver::TearDown();
  }

 private:
  static Target TopicTarget(Target target, std::string topic) {
    target.endpoints = target.kafka;
    target.scratch = std::move(topic);
    target.keyspace = keyspace::Promise{.name = std::string(keyspace::kStreamKeyspace)};
    return target;
  }

  const PipelineNames names_;
  const Target input_target_;
  const Target output_target_;
  const std::unique_ptr<Driver> input_;
  const std::unique_ptr<Driver> output_;
};

}  // namespace

// A call needs the replicas of two keyspaces, so those of the database promise it nothing.
Workload SqlPipelineWorkload(const Target& target) {
  return {.model = {"pipeline", std::string(check::kPipelineExactlyOnce)},
          .driver = std::make_unique<PipelineDriver>(target, PipelineNames(target)),
          .generator = NewPipelineGenerator(),
          .sessions_move = false,
          .service = {Service::Need::kNothingPromised, Service::Need::kNothingPromised}};
}

}  // namespace coterie::verify
