#include "verify/guarantees/rules.h"

#include <algorithm>
#include "keyspace/events.h"
#include "keyspace/explain.h"
#include "keyspace/leaderless.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::verify {
namespace {

using keyspace::Promise;
using Method = GuaranteeRule::Method;

constexpr std::string_view kConsistencyRows = "Consistency";
constexpr std::string_view kReplicationRows = "Replication";
constexpr std::string_view kAvailabilityRows = "Availability";
constexpr std::string_view kByzantineRows = "Byzantine faults";
constexpr std::string_view kCostRows = "Cost";
constexpr std::string_view kLossRows = "Data loss";
constexpr std::string_view kLevelRows = "Read levels and their cost";
constexpr std::string_view kDataCenterRows = "Data centers";

constexpr std::string_view kKeyWorkloads = "register set counter";
constexpr std::string_view kPartitionFaults = "isolate bridge ring lose-majority";
constexpr std::string_view kCrashFaults = "kill power-cut";
constexpr std::string_view kNodeLossFaults = "isolate kill pause";

constexpr std::string_view kNoByzantineFaults =
    "The workloads trust their nodes, and no fault makes a replica lie.";

bool HasIndependentKeys(const Promise& promise) {
  return keyspace::TraitsOf(promise).model == keyspace::Model::kRegisters;
}
bool IsMergingKeyspace(const Promise& promise) {
  return keyspace::IsLeaderless(promise) || keyspace::HasSites(promise);
}
bool HasOverlappingQuorums(const Promise& promise) {
  return keyspace::IsLeaderless(promise) && keyspace::QuorumsOf(promise).ReadsMeetWrites();
}
bool IsLogKeyspace(const Promise& promise) {
  return keyspace::HoldsStreams(promise) || keyspace::HoldsEvents(promise);
}
bool ListsLostWrites(const Promise& promise) {
  return promise.ack == keyspace::Ack::kAsync || IsMergingKeyspace(promise);
}
bool HasOneCopyQuorum(const Promise& promise) {
  return !keyspace::HoldsTables(promise) &&
         (keyspace::HasSites(promise) || keyspace::QuorumsOf(promise).write == 1);
}

constexpr GuaranteeRule Tested(std::string_view section, std::string_view row,
                               std::string_view workloads, std::string_view faults = "",
                               std::string_view anomaly = "") {
  return {section, row, Method::kHistory, workloads, faults, anomaly};
}
constexpr GuaranteeRule Observed(std::string_view section, std::string_view row, Method method,
                                 std::string_view faults = "") {
  return {section, row, method, "", faults};
}
constexpr GuaranteeRule Untested(std::string_view section, std::string_view row,
                                 std::string_view reason) {
  return {.section = section, .row = row, .reason = reason};
}
constexpr GuaranteeRule Describes(std::string_view section, std::string_view row) {
  return {section, row, Method::kNoGuarantee};
}
constexpr GuaranteeRule OnlyIf(bool (*applies)(const Promise&), GuaranteeRule rule) {
  rule.applies = applies;
  return rule;
}
constexpr GuaranteeRule Cost(std::string_view row, Method method, std::string_view workloads) {
  return {kCostRows, row, method, workloads};
}

// The first rule that fits a row decides.
constexpr GuaranteeRule kGuaranteeRules[] = {
    OnlyIf(HasOverlappingQuorums, Tested(kConsistencyRows, "reads", "regular")),
    Tested(kConsistencyRows, "reads", "register set counter list-append"),
    OnlyIf(HasIndependentKeys, Describes(kConsistencyRows, "on request")),
    Observed(kConsistencyRows, "on request", Method::kReadLevel),
    OnlyIf(HasIndependentKeys, Describes(kConsistencyRows, "several keys")),
    OnlyIf(IsMergingKeyspace, Tested(kConsistencyRows, "several keys", "redis-atomic")),
    Tested(kConsistencyRows, "several keys", "list-append"),
    OnlyIf(keyspace::HoldsTables, Tested(kConsistencyRows, "concurrent writes", "cql-timestamps")),
    Tested(kConsistencyRows, "concurrent writes", "register set counter list-append"),
    Tested(kConsistencyRows, "SQL messaging", "pipeline"),
    Untested(kConsistencyRows, "the past", "No workload reads at an earlier time."),
    Untested(kConsistencyRows, "shards", "The scratch keyspace stays too small to split."),
    Untested(kConsistencyRows, "clients", "Each workload uses one protocol."),
    Describes(kConsistencyRows, "writes under way"),
    Tested(kConsistencyRows, "conditional commands", "redis-conditional"),
    Tested(kConsistencyRows, "in the end", kKeyWorkloads, "", "diverged"),
    Untested(kConsistencyRows, "what this rests on",
             "The clock fault shifts a clock, but does not change its rate."),
    Tested(kConsistencyRows, "reads in a site", kKeyWorkloads),
    Tested(kConsistencyRows, "of other sites", "register"),
    Tested(kConsistencyRows, "two sites write a key", kKeyWorkloads),
    Untested(kConsistencyRows, "proof", kNoByzantineFaults),
    Untested(kConsistencyRows, "changes", "No workload follows the changes of a pbft keyspace."),
    Tested(kConsistencyRows, "records", "log"),
    Tested(kConsistencyRows, "several partitions", "kafka-transactions"),
    Tested(kConsistencyRows, "producers", "kafka-log", "", "duplicate"),
    Tested(kConsistencyRows, "groups", "kafka-offsets"),
    Tested(kConsistencyRows, "a stream", "log"),
    Tested(kConsistencyRows, "all streams", "events-log-http"),
    Tested(kConsistencyRows, "an expected revision", "log"),
    Tested(kConsistencyRows, "several streams at once", "events-log-http"),
    Tested(kConsistencyRows, "an append sent again", "log", "", "duplicate"),
    Tested(kConsistencyRows, "a subscription", "events-log"),
    Tested(kConsistencyRows, "at ONE", "cql-one"),
    Tested(kConsistencyRows, "at QUORUM", "cql-quorum cql-counter"),
    Tested(kConsistencyRows, "at ALL", "cql-all-read cql-all-write"),
    Tested(kConsistencyRows, "at SERIAL", "cql-serial"),
    Tested(kConsistencyRows, "a batch", "cql-batch"),

    OnlyIf(HasOneCopyQuorum, Tested(kReplicationRows, "a write", "", kNodeLossFaults, "lost")),
    Observed(kReplicationRows, "a write", Method::kWithholds),
    Observed(kReplicationRows, "a write, a read", Method::kWithholds),
    Tested(kReplicationRows, "a read", "", kPartitionFaults, "stale"),
    Tested(kReplicationRows, "on disk", "", "power-cut", "lost"),
    Tested(kReplicationRows, "a batch of records", "log", kNodeLossFaults, "lost"),
    Tested(kReplicationRows, "an append", "log", kNodeLossFaults, "lost"),
    Tested(kReplicationRows, "a lightweight transaction", "cql-serial", kPartitionFaults),
    Observed(kReplicationRows, "who leads", Method::kFailover),
    Describes(kReplicationRows, "a site"),
    Untested(kReplicationRows, "who may ask", kNoByzantineFaults),

    Untested(kByzantineRows, "replicas", kNoByzantineFaults),
    Untested(kByzantineRows, "the node that is asked", kNoByzantineFaults),
    Tested(kByzantineRows, "Redis, `coterie kv`", "redis-register"),
    Describes(kByzantineRows, "not covered"),

    Observed(kAvailabilityRows, "reads survive", Method::kReadsServe),
    Observed(kAvailabilityRows, "writes survive", Method::kWritesServe),
    Observed(kAvailabilityRows, "it survives", Method::kServes),
    Observed(kAvailabilityRows, "within a site", Method::kServes),
    Observed(kAvailabilityRows, "a side with ", Method::kSide),
    Tested(kAvailabilityRows, "a side in the minority", "log", kPartitionFaults, "lost"),
    Observed(kAvailabilityRows, "the leader is lost", Method::kFailover),
    Observed(kAvailabilityRows, "a leader is lost", Method::kFailover),
    Observed(kAvailabilityRows, "its leader is lost", Method::kFailover),
    Observed(kAvailabilityRows, "the primary is lost", Method::kFailover),
    Observed(kAvailabilityRows, "the primary is silent", Method::kFailover),
    Observed(kAvailabilityRows, "any node is lost", Method::kServes, kNodeLossFaults),
    Observed(kAvailabilityRows, "a copy is lost", Method::kServes, kNodeLossFaults),
    Observed(kAvailabilityRows, "a partition", Method::kServes, kPartitionFaults),
    Observed(kAvailabilityRows, "sites are cut off", Method::kServes, kPartitionFaults),
    Describes(kAvailabilityRows, "no control keyspace"),
    OnlyIf(IsLogKeyspace, Describes(kAvailabilityRows, "a clock is wrong")),
    Observed(kAvailabilityRows, "a clock is wrong", Method::kServes, "clock"),
    Observed(kAvailabilityRows, "a machine is drained", Method::kServes, "membership remove-node"),
    Tested(kAvailabilityRows, "conditional commands", "redis-conditional", kPartitionFaults),
    Untested(kAvailabilityRows, "a node has no replica",
             "A run does not tell forwarded requests from others."),
    Untested(kAvailabilityRows, "a node starts alone",
             "No fault starts a node in isolation with a wrong clock."),
    Untested(kAvailabilityRows, "a log is damaged", "No fault damages a log."),
    Untested(kAvailabilityRows, "the primary is unfair", kNoByzantineFaults),
    Untested(kAvailabilityRows, "replicas are added",
             "A run does not change the number of replicas."),

    Observed(kCostRows, "space", Method::kReplicas),
    Cost("a write", Method::kWriteTrips, "redis-register cql-timestamps"),
    Cost("a read", Method::kReadTrips, "redis-register cql-timestamps"),
    Cost("a write, a read", Method::kWriteTrips, "redis-register"),
    Cost("a batch of records", Method::kWriteTrips, "kafka-log"),
    Cost("an append", Method::kWriteTrips, "events-log events-log-http"),
    Cost("a lightweight transaction", Method::kWriteTrips, "cql-serial"),
    Observed(kCostRows, "a write's fsyncs", Method::kSyncs),
    Untested(kCostRows, "before a write", "It is measured as a part of the write."),
    Untested(kCostRows, "between sites", "The nodes count messages for all keyspaces together."),
    Untested(kCostRows, "a stream more", "A run does not measure the space that a stream takes."),
    Untested(kCostRows, "processor", "A run does not measure processor time."),

    Tested(kLossRows, "in crashes", "", kCrashFaults, "lost"),
    Tested(kLossRows, "in partitions", "", kPartitionFaults, "lost"),
    Tested(kLossRows, "in races", kKeyWorkloads, "", "lost"),
    OnlyIf(ListsLostWrites,
           Untested(kLossRows, "counted",
                    "A run does not compare the lists of dropped writes with its history.")),
    Observed(kLossRows, "counted", Method::kOutcomes),
    Describes(kLossRows, "of age"),
    Tested(kLossRows, "to a wrong clock", "cql-timestamps"),

    Observed(kLevelRows, "linearizable", Method::kReadLevel),
    Observed(kLevelRows, "sequential", Method::kReadLevel),
    Observed(kLevelRows, "causal", Method::kReadLevel),
    Observed(kLevelRows, "session", Method::kReadLevel),
    Observed(kLevelRows, "bounded", Method::kReadLevel),
    Observed(kLevelRows, "eventual", Method::kReadLevel),

    Describes(kDataCenterRows, "a local quorum"),
    Tested(kDataCenterRows, "at LOCAL_QUORUM", "cql-local-quorum cql-each-quorum"),
    Tested(kDataCenterRows, "at EACH_QUORUM", "cql-each-quorum"),
    Tested(kDataCenterRows, "at LOCAL_SERIAL", "cql-local-serial"),
};

}  // namespace

const GuaranteeRule* FindGuaranteeRule(const Promise& promise, std::string_view section,
                                       std::string_view row) {
  const auto* const found = std::ranges::find_if(kGuaranteeRules, [&](const GuaranteeRule& rule) {
    return rule.section == section &&
           (rule.row.ends_with(' ') ? row.starts_with(rule.row) : row == rule.row) &&
           (rule.applies == nullptr || rule.applies(promise));
  });
  return found == std::end(kGuaranteeRules) ? nullptr : found;
}

}  // namespace coterie::verify
