#include "verify/protocols/cql.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <utility>
#include "cql/schema/schema.h"
#include "keyspace/tables.h"
#include "verify/protocols/cql_client.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/sets.h"

namespace coterie::verify {
namespace {

constexpr Duration kCqlSchemaTimeout = 20s;
/// Less than the elements of a set, so that reads continue from paging states.
constexpr std::int32_t kCqlPageRows = 16;
constexpr std::size_t kCqlPeerReplicasMax = 3;

enum class CqlSchema : std::uint8_t {
  kSet,             ///< a partition with a row for each element
  kBatchedSet,      ///< two such partitions with two rows for each element, written in one batch
  kCounter,         ///< a counter column
  kRegister,        ///< a column that is written with the client's timestamps
  kSerialRegister,  ///< a column that is written by lightweight transactions
};

struct CqlPlan {
  CqlSchema schema = CqlSchema::kSet;
  cql::Consistency write = cql::Consistency::kQuorum;
  cql::Consistency read = cql::Consistency::kQuorum;
  std::string_view level = kRegularLevel;  ///< what those two guarantee together
};

std::string CqlQuoted(std::string_view text, char quote) {
  std::string quoted(1, quote);
  for (const char c : text) quoted.append(c == quote ? 2 : 1, c);
  return quoted + quote;
}

std::string_view CqlColumnsOf(CqlSchema schema) {
  using enum CqlSchema;
  if (schema == kSet) return "k text, v bigint, PRIMARY KEY (k, v)";
  if (schema == kBatchedSet) return "k text, v bigint, part int, PRIMARY KEY (k, v, part)";
  if (schema == kCounter) return "k text PRIMARY KEY, v counter";
  return "k text PRIMARY KEY, v bigint, unset int";
}

std::int64_t CqlNumber(const cql::Value& value) {
  const bool fits = value && value->size() == sizeof(std::int64_t);
  const std::int64_t number = fits ? cql::DecodeInteger(*value) : 0;
  return number > 0 ? number : check::kForeignValue;
}

class CqlConnection final : public Connection {
 public:
  CqlConnection(const Target& target, const CqlPlan& plan, std::string table, std::size_t endpoint,
                std::unique_ptr<CqlClient> client)
      : target_(target),
        plan_(plan),
        table_(std::move(table)),
        endpoint_(endpoint),
        client_(std::move(client)) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action& action = call->actions[0];
    CqlQuery query = call->writes ? CqlQuery{WriteOf(action), plan_.write} : ReadOf(*call);
    if (plan_.schema == CqlSchema::kSerialRegister) query.serial = plan_.read;
    COT_CO_ASSIGN(const CqlRows result, co_await client_->Query(std::move(query)));
    if (!(call->writes ? StoreOutcome(result, *call) : StoreRows(result, action)))
      co_return FailUnknown(ErrorCode::kMalformed, "the result does not fit the statement");
    co_return Ok();
  }

 private:
  static std::string CopyKey(const std::string& key, std::size_t copy) {
    return CqlQuoted(fmt::format("{}.{}", key, copy), '\'');
  }

  // Writes that replace others bring their own timestamps, so the servers' clocks decide nothing.
  std::string WriteOf(const check::Action& action) const {
    using enum CqlSchema;
    const std::string key = CqlQuoted(action.key, '\'');
    const std::int64_t value = action.value.value_or(0);
    if (plan_.schema == kBatchedSet) return BatchOf(action.key, value);
    if (plan_.schema == kCounter)
      return fmt::format("UPDATE {} SET v = v + {} WHERE k = {}", table_, value, key);
    if (action.f == "remove")
      return fmt::format("DELETE FROM {} USING TIMESTAMP {} WHERE k = {} AND v = {}", table_,
                         value + 1, key, value);
    const std::string insert =
        fmt::format("INSERT INTO {} (k, v) VALUES ({}, {})", table_, key, value);
    if (plan_.schema != kSerialRegister) return fmt::format("{} USING TIMESTAMP {}", insert, value);
    if (action.f == "cas" && action.values.empty()) return insert + " IF NOT EXISTS";
    // A plain write is not ordered with transactions, so it gets a condition that always holds.
    return fmt::format(
        "UPDATE {} SET v = {} WHERE k = {} IF {}", table_, value, key,
        action.f == "cas" ? fmt::format("v = {}", action.values[0]) : "unset = null");
  }

  std::string BatchOf(const std::string& key, std::int64_t value) const {
    std::string batch = "BEGIN BATCH ";
    for (std::size_t row = 0; row < 4; ++row)
      batch += fmt::format("INSERT INTO {} (k, v, part) VALUES ({}, {}, {}); ", table_,
                           CopyKey(key, row / 2), value, row % 2);
    return batch + "APPLY BATCH";
  }

  CqlQuery ReadOf(const check::Call& call) const {
    const std::string& name = call.actions[0].key;
    // Neighboring endpoints read different partitions of a batch, so they converge only if every
    // batch is completed. That needs a batch log that survives the faults.
    const std::string key = plan_.schema == CqlSchema::kBatchedSet
                                ? CopyKey(name, target_.may_lose_writes ? 0 : endpoint_ % 2)
                                : CqlQuoted(name, '\'');
    // Cassandra's replicas need not converge without a repair.
    const bool repairs = call.final && !target_.keyspace && plan_.level == "eventual";
    return {.text = fmt::format("SELECT v FROM {} WHERE k = {}", table_, key),
            .consistency = repairs ? cql::Consistency::kAll : plan_.read,
            .page_size = plan_.schema == CqlSchema::kSet ? kCqlPageRows : 0};
  }

  /// Returns false if the result has the wrong form.
  bool StoreOutcome(const CqlRows& result, check::Call& call) const {
    check::Action& write = call.actions[0];
    if (plan_.schema != CqlSchema::kSerialRegister) return result.rows.empty();
    if (result.rows.size() != 1) return false;
    const std::string applied = result.rows[0][0].value_or("");
    if (applied.size() != 1) return false;
    if (write.f == "cas") write.position = applied[0] != 0 ? 1 : 0;
    // A refusal returns the current value of the column in the condition.
    const bool holds = write.f != "cas" || (!write.values.empty() &&
                                            CqlNumber(result.rows[0].back()) == write.values[0]);
    if (applied[0] == 0 && holds)
      call.wrong_reply =
          fmt::format("An update of {} was refused, although its condition held.", write.key);
    return true;
  }

  /// Returns false if the result has the wrong form.
  bool StoreRows(const CqlRows& result, check::Action& read) const {
    if (plan_.schema == CqlSchema::kSet) {
      for (const cql::Values& row : result.rows) read.values.push_back(CqlNumber(row[0]));
    } else if (plan_.schema == CqlSchema::kBatchedSet) {
      std::map<std::int64_t, std::size_t> parts;
      for (const cql::Values& row : result.rows) ++parts[CqlNumber(row[0])];
      for (const auto& [value, count] : parts) {
        read.values.insert(read.values.end(), (count + 1) / 2, value);
        // A batch may arrive between two pages, but never within one.
        if (count == 1 && result.pages == 1) read.values.push_back(check::kForeignValue);
      }
    } else if (!result.rows.empty()) {
      read.value = CqlNumber(result.rows[0][0]);
      return result.rows.size() == 1;
    }
    return result.pages > 0;
  }

  const Target& target_;
  const CqlPlan plan_;
  const std::string table_;
  const std::size_t endpoint_;
  const std::unique_ptr<CqlClient> client_;
};

/// Works in one table. That is in Coterie's scratch keyspace, in the keyspace that --database
/// names, or else in a keyspace of its own.
class CqlDriver final : public Driver {
 public:
  CqlDriver(const Target& target, const CqlPlan& plan)
      : target_(target),
        plan_(plan),
        owns_keyspace_(!target.keyspace && target.database.empty()),
        keyspace_(CqlQuoted(target.keyspace  ? cql::KeyspaceName(target.keyspace->name)
                            : owns_keyspace_ ? target.scratch
                                             : target.database,
                            '"')),
        table_(keyspace_ + "." + target.scratch) {}

  Task<Status> SetUp() override {
    return ProbeEndpoints(&target_, [this](std::size_t endpoint) { return Prepare(endpoint); });
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await CqlClient::Open(&target_, endpoint));
    co_return std::make_unique<CqlConnection>(target_, plan_, table_, endpoint, std::move(client));
  }

  Task<Status> TearDown() override {
    if (!may_exist_ || target_.keyspace) co_return Ok();  // a scratch keyspace is dropped instead
    const std::size_t endpoint = removals_++ % target_.endpoints.size();
    COT_CO_ASSIGN(const auto client, co_await CqlClient::Open(&target_, endpoint));
    CqlQuery drop{.text = owns_keyspace_ ? "DROP KEYSPACE IF EXISTS " + keyspace_
                                         : "DROP TABLE IF EXISTS " + table_,
                  .timeout = kCqlSchemaTimeout};
    COT_CO_TRY(co_await client->Query(std::move(drop)));
    co_return Ok();
  }

 private:
  Task<Status> Prepare(std::size_t endpoint) {
    COT_CO_ASSIGN(const auto client, co_await CqlClient::Open(&target_, endpoint));
    if (endpoint == 0) COT_CO_TRY(co_await CreateTable(client.get()));
    for (const char* const verb : {"DELETE", "SELECT v"}) {
      CqlQuery probe{.text = fmt::format("{} FROM {} WHERE k = 'probe'", verb, table_),
                     .timeout = kCqlSchemaTimeout};
      COT_CO_TRY(co_await client->Query(std::move(probe)));
    }
    co_return Ok();
  }

  Task<Status> CreateTable(CqlClient* client) {
    if (owns_keyspace_) {
      CqlQuery query{.text = "SELECT peer FROM system.peers", .timeout = kCqlSchemaTimeout};
      COT_CO_ASSIGN(const CqlRows peers, co_await client->Query(std::move(query)));
      std::string text = fmt::format(
          "CREATE KEYSPACE IF NOT EXISTS {} WITH replication = "
          "{{'class': 'SimpleStrategy', 'replication_factor': {}}}",
          keyspace_, std::min(peers.rows.size() + 1, kCqlPeerReplicasMax));
      COT_CO_TRY(co_await Create(client, std::move(text)));
    }
    std::string text =
        fmt::format("CREATE TABLE IF NOT EXISTS {} ({})", table_, CqlColumnsOf(plan_.schema));
    co_return co_await Create(client, std::move(text));
  }

  Task<Status> Create(CqlClient* client, std::string text) {
    CqlQuery query{.text = std::move(text), .timeout = kCqlSchemaTimeout};
    const Result<CqlRows> created = co_await client->Query(std::move(query));
    may_exist_ = may_exist_ || created || created.error().outcome == Outcome::kUnknown;
    if (!created) co_return std::unexpected(created.error());
    co_return Ok();
  }

  const Target& target_;
  const CqlPlan plan_;
  const bool owns_keyspace_;
  const std::string keyspace_;  // quoted
  const std::string table_;     // with its keyspace
  bool may_exist_ = false;
  std::size_t removals_ = 0;
};

Service::Need CqlNeedOf(cql::Consistency level) {
  using enum cql::Consistency;
  if (level == kOne) return Service::Need::kAnyReplica;
  return level == kQuorum || level == kSerial ? Service::Need::kQuorum
                                              : Service::Need::kNothingPromised;
}

Workload CqlWorkload(const Target& target, const CqlPlan& plan) {
  using enum CqlSchema;
  auto driver = std::make_unique<CqlDriver>(target, plan);
  const std::string level(target.may_lose_writes ? kLossyLevel : plan.level);
  Workload workload;
  if (plan.schema == kCounter) {
    workload = CounterWorkload(std::move(driver), {.level = level});
  } else if (plan.schema == kSet || plan.schema == kBatchedSet) {
    workload = SetWorkload(std::move(driver), {.level = level, .removes = plan.schema == kSet});
  } else {
    workload = RegisterWorkload(std::move(driver),
                                {.level = level, .cas = plan.schema == kSerialRegister});
  }
  workload.clients = std::max(workload.clients, target.endpoints.size());
  workload.service = {.reads = CqlNeedOf(plan.read), .writes = CqlNeedOf(plan.write)};
  return workload;
}

Workload CqlOne(const Target& target) {
  return CqlWorkload(
      target,
      {.write = cql::Consistency::kOne, .read = cql::Consistency::kOne, .level = "eventual"});
}

Workload CqlQuorum(const Target& target) { return CqlWorkload(target, {}); }

Workload CqlReadAll(const Target& target) {
  return CqlWorkload(target, {.write = cql::Consistency::kOne, .read = cql::Consistency::kAll});
}

Workload CqlWriteAll(const Target& target) {
  return CqlWorkload(target, {.write = cql::Consistency::kAll, .read = cql::Consistency::kOne});
}

Workload CqlEachQuorum(const Target& target) {
  return CqlWorkload(
      target, {.write = cql::Consistency::kEachQuorum, .read = cql::Consistency::kLocalQuorum});
}

Workload CqlBatches(const Target& target) {
  return CqlWorkload(target, {.schema = CqlSchema::kBatchedSet});
}

Workload CqlCounters(const Target& target) {
  return CqlWorkload(target, {.schema = CqlSchema::kCounter});
}

/// Timestamps ascend in real time, and a read at QUORUM writes back what it returns. That is the
/// atomic register of Attiya, Bar-Noy and Dolev.
Workload CqlTimestamps(const Target& target) {
  return CqlWorkload(target, {.schema = CqlSchema::kRegister, .level = "linearizable"});
}

Workload CqlSerial(const Target& target) {
  return CqlWorkload(target, {.schema = CqlSchema::kSerialRegister,
                              .read = cql::Consistency::kSerial,
                              .level = "linearizable"});
}

Workload CqlLocalQuorum(const Target& target) {
  return CqlWorkload(
      target, {.write = cql::Consistency::kLocalQuorum, .read = cql::Consistency::kLocalQuorum});
}

Workload CqlLocalSerial(const Target& target) {
  return CqlWorkload(target, {.schema = CqlSchema::kSerialRegister,
                              .write = cql::Consistency::kLocalQuorum,
                              .read = cql::Consistency::kLocalSerial,
                              .level = "linearizable"});
}

WorkloadType CqlType(std::string_view name, Workload (*create)(const Target&),
                     std::string_view summary) {
  return {.name = name,
          .summary = summary,
          .door = "cql",
          .peer = "cassandra",
          .applies = [](const Subject& subject) { return keyspace::HoldsTables(subject.promise); },
          .create = create};
}

WorkloadType CqlDataCenterType(std::string_view name, Workload (*create)(const Target&),
                               bool one_data_center, std::string_view summary) {
  WorkloadType type = CqlType(name, create, summary);
  type.peer = "";
  type.applies = [](const Subject& subject) { return !subject.promise.data_centers.empty(); };
  type.one_data_center = one_data_center;
  return type;
}

}  // namespace

std::vector<WorkloadType> CqlWorkloads() {
  return {
      CqlType("cql-serial", CqlSerial,
              "Lightweight transactions and reads at SERIAL; detects stale reads, lost writes and "
              "wrong conditions."),
      CqlType("cql-timestamps", CqlTimestamps,
              "Writes with ascending timestamps and reads at QUORUM; detects stale reads and lost "
              "writes."),
      CqlType("cql-quorum", CqlQuorum,
              "Inserts, deletes and paged reads at QUORUM; detects lost updates and stale reads."),
      CqlType("cql-one", CqlOne,
              "Inserts, deletes and paged reads at ONE; detects lost updates and divergence."),
      CqlType("cql-all-read", CqlReadAll,
              "Writes at ONE and reads at ALL; detects lost updates and stale reads."),
      CqlType("cql-all-write", CqlWriteAll,
              "Writes at ALL and reads at ONE; detects lost updates and stale reads."),
      CqlType("cql-counter", CqlCounters,
              "Counters at QUORUM; detects lost and repeated increments, and stale reads."),
      CqlType("cql-batch", CqlBatches,
              "Logged batches to two partitions; detects incomplete batches, and reports half a "
              "batch in one partition as the element -1."),
      CqlDataCenterType(
          "cql-each-quorum", CqlEachQuorum, false,
          "Writes at EACH_QUORUM and reads at LOCAL_QUORUM; detects lost updates and stale reads."),
      CqlDataCenterType("cql-local-quorum", CqlLocalQuorum, true,
                        "Writes and reads at LOCAL_QUORUM in one data center; detects lost updates "
                        "and stale reads."),
      CqlDataCenterType("cql-local-serial", CqlLocalSerial, true,
                        "Lightweight transactions and reads at LOCAL_SERIAL in one data center; "
                        "detects stale reads, lost writes and wrong conditions."),
  };
}

}  // namespace coterie::verify
