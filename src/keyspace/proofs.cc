// Which test stands behind which line of an explanation: `coterie keyspace explain --tests`.
#include "keyspace/proofs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>

#include "keyspace/events.h"
#include "keyspace/explain.h"
#include "keyspace/pbft.h"
#include "keyspace/read_consistency.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

constexpr std::string_view kTrials = "src/sim/guarantees_test.cc";
constexpr std::array kReadTrials = {
    ReadTrial{"healthy", {"Guarantees.Healthy", kTrials}},
    ReadTrial{"minority cut", {"Guarantees.MinorityCut", kTrials}},
    ReadTrial{"majority cut", {"Guarantees.MajorityCut", kTrials}},
    ReadTrial{"one-way cut", {"Guarantees.OneWayCut", kTrials}},
    ReadTrial{"leader killed", {"Guarantees.LeaderKilled", kTrials}},
    ReadTrial{"site cut", {"Guarantees.SiteCut", kTrials}},
    ReadTrial{"clock skew", {"Guarantees.ClockSkew", kTrials}},
    ReadTrial{"slow disk", {"Guarantees.SlowDisk", kTrials}}};

constexpr Proof kSites{"Sites.GoOnAloneAndCatchUp", "src/node/multi_leader/sites_sim_test.cc"};
constexpr Proof kSitesLed{"Sites.LeadersAreReplaced", "src/node/multi_leader/sites_sim_test.cc"};
constexpr Proof kOneMayLie{"Pbft.OneMayLie", "src/node/pbft/pbft_sim_test.cc"};
constexpr Proof kStreamsSim{"StreamsSim.NothingIsLostOrThereTwice",
                            "src/service/streams/streams_sim_test.cc"};
constexpr Proof kEventsSim{"EventsSim.AppendsAreLinearizableAndHeardOnce",
                           "src/service/events/events_sim_test.cc"};
constexpr Proof kClocks{"Expiry.OneWrongClock", "src/sim/expiry_test.cc"};
constexpr Proof kHistories{"ClusterSim.KeepsItsPromiseUnderFaults", "src/sim/cluster_test.cc"};
constexpr Proof kMinority{"RaftReplica.MinorityRefusesAndSaysWhetherItHappened",
                          "src/node/ordered/raft_replica_sim_test.cc"};
constexpr Proof kRottenLog{"LostLog.ARottenTailIsNotVotedOn", "src/node/ordered/lost_log_test.cc"};
constexpr Proof kOneVisibleChange{"Property.EveryReplicaIsWhatItHasApplied",
                                  "src/model/cells/property_test.cc"};

struct Line {
  std::string_view row;
  Proof proof;
};
using Lines = std::span<const Line>;

constexpr Line kOfRaft[] = {
    {"reads", kHistories},
    {"on request", {"Guarantees.MajorityCut", kTrials}},
    {"several keys", kHistories},
    {"concurrent writes", kHistories},
    {"a write", {"RaftRandom.PromisesHoldOverManySeeds", "src/consensus/raft/random_test.cc"}},
    {"a read", {"RaftReplica.ReadBarrierOnAFollower", "src/node/ordered/raft_replica_sim_test.cc"}},
    {"on disk", kHistories},
    {"reads survive", {"Guarantees.MinorityCut", kTrials}},
    {"writes survive", kHistories},
    {"a side", kMinority},
    {"the leader is lost",
     {"ServerSim.KilledLeaderLosesNothing", "src/sim/server/server_sim_test.cc"}},
    {"a clock is wrong", kClocks},
    {"a log is damaged", kRottenLog},
    {"in crashes", kHistories},
    {"in partitions", kHistories},
    {"counted", kMinority}};

// What is not here is as it is of other raft keyspaces.
constexpr std::string_view kTransactionsFile = "src/service/txn/transactions_sim_test.cc";
constexpr Proof kTransactions{"TransactionsSim.OneOrderAndNoMoneyLost", kTransactionsFile};
constexpr std::string_view kPromisesFile = "src/service/txn/promises_sim_test.cc";
constexpr Line kOfRanges[] = {
    {"reads", {"RangesSim.ANewLeaderKnowsAllThatWasWritten", kPromisesFile}},
    {"several keys", kTransactions},
    {"SQL messaging", {"VerifySim.APipelineIsExactlyOnce", "src/sim/verify_scenario_test.cc"}},
    {"the past", {"PastSim.IsToldByAnyReplica", kPromisesFile}},
    {"concurrent writes", kTransactions},
    {"shards", {"grows_and_shrinks", "test/operations/e2e_shards.py"}},
    {"clients", {"people_use_it_by_hand", "test/protocols/http/e2e_ranges.py"}},
    {"reads survive", kTransactions},
    {"writes survive", kTransactions},
    {"in crashes", kTransactions},
    {"in partitions", kTransactions}};

constexpr Proof kRedisCrashes{"RedisModelSim.CrashesBetweenCheckpointsLoseNothing",
                              "src/sim/redis_model_test.cc"};
constexpr Line kOfRedis[] = {
    {"on disk", kRedisCrashes}, {"in crashes", kRedisCrashes}, {"in partitions", kRedisCrashes}};

constexpr Proof kStreamsModel{"StreamsProperty.IsWhatListsAre",
                              "src/model/streams/property_test.cc"};
constexpr Line kOfStreams[] = {{"records", kStreamsSim},
                               {"several partitions", kStreamsModel},
                               {"producers", kStreamsSim},
                               {"groups", kStreamsSim},
                               {"a batch of records", kStreamsSim},
                               {"on disk", kStreamsSim},
                               {"it survives", kStreamsSim},
                               {"a leader is lost", kStreamsSim},
                               {"a side in the minority", kStreamsSim},
                               {"a log is damaged", kStreamsSim},
                               {"in crashes", kStreamsSim},
                               {"in partitions", kStreamsSim},
                               {"of age", kStreamsModel},
                               {"counted", kMinority}};

constexpr Proof kEventsModel{"EventsProperty.IsWhatAListIs", "src/model/events/property_test.cc"};
constexpr Line kOfEvents[] = {{"a stream", kEventsSim},
                              {"all streams", kEventsSim},
                              {"an expected revision", kEventsSim},
                              {"several streams at once", kEventsModel},
                              {"an append sent again", kEventsSim},
                              {"a subscription", kEventsSim},
                              {"an append", kEventsSim},
                              {"on disk", kEventsSim},
                              {"it survives", kEventsSim},
                              {"its leader is lost", kEventsSim},
                              {"a side in the minority", kEventsSim},
                              {"in crashes", kEventsSim},
                              {"in partitions", kEventsSim},
                              {"of age", kEventsModel},
                              {"counted", kMinority}};

constexpr std::string_view kTablesFile = "src/sim/server/tables_sim_test.cc";
constexpr Proof kTablesSim{"TablesSim.KeepsQuorumWritesUnderFaults", kTablesFile};
constexpr Proof kTablesSerial{"TablesSim.TransactionsAreLinearizable", kTablesFile};
constexpr Proof kTablesLevels{"levels_count_replicas", "test/protocols/cql/e2e_cql.py"};
constexpr Line kOfTables[] = {
    {"at ONE", kTablesLevels},
    {"at QUORUM", kTablesSim},
    {"at ALL", kTablesLevels},
    {"at SERIAL", kTablesSerial},
    {"concurrent writes", {"TableStore.AgreesWithANaiveModel", "src/model/tables/store_test.cc"}},
    {"a batch", {"TablesSim.LoggedBatchesAreCompleted", kTablesFile}},
    {"a write", kTablesLevels},
    {"a lightweight transaction", kTablesSerial},
    {"on disk", kTablesSim},
    {"it survives", kTablesLevels},
    {"in crashes", kTablesSim},
    {"to a wrong clock", {"a_future_timestamp_causes_a_warning", "test/protocols/cql/e2e_cql.py"}}};

constexpr std::string_view kRegisterFile = "src/node/paxos/register_history_test.cc";
constexpr Proof kRegisters{"RegisterHistory.IsOneUnderFaults", kRegisterFile};
constexpr std::string_view kPaxosFile = "src/node/paxos/paxos_sim_test.cc";
constexpr Proof kFewAcceptors{"Paxos.MinorityRefuses", kPaxosFile};
constexpr Proof kPowerLoss{"Paxos.SurvivesPowerLoss", kPaxosFile};
constexpr Line kOfPaxos[] = {
    {"reads", kRegisters},
    {"concurrent writes", kRegisters},
    {"a write", {"PaxosRandom.OneHistoryOverManySeeds", "src/consensus/paxos/random_test.cc"}},
    {"a read", kRegisters},
    {"on disk", kPowerLoss},
    {"reads survive", kFewAcceptors},
    {"writes survive", kFewAcceptors},
    {"a side", kFewAcceptors},
    {"any node is lost", {"RegisterHistory.OneDeathMakesNoGap", kRegisterFile}},
    {"a clock is wrong", kClocks},
    {"a log is damaged", {"PaxosLostLog.HistoriesAreOne", "src/node/paxos/lost_log_test.cc"}},
    {"in crashes", kPowerLoss},
    {"in partitions", kRegisters},
    {"counted", kFewAcceptors}};

constexpr std::string_view kLeaderlessFile = "src/node/leaderless/replicas_sim_test.cc";
constexpr Proof kFewReplicas{"Leaderless.QuorumsAreAnsweredOrRefusedSoon", kLeaderlessFile};
constexpr Proof kLosers{"Conflicts.LosersAreReportedOnceOnEachReplica",
                        "src/model/cells/store_test.cc"};
constexpr Proof kConditions{"ConditionalHistory.IsOneUnderFaults",
                            "src/node/paxos/conditional_history_test.cc"};
constexpr Line kOfMerging[] = {
    {"several keys", kOneVisibleChange},
    {"conditional commands", kConditions},
    {"in the end",
     {"LeaderlessChaos.ReconciliationKeepsThePromise", "src/node/leaderless/chaos_test.cc"}},
    {"a write", {"Leaderless.AWriteSpreads", kLeaderlessFile}},
    {"reads survive", kFewReplicas},
    {"writes survive", kFewReplicas},
    {"a side", kFewReplicas},
    {"any node is lost", {"Guarantees.LeaderKilled", kTrials}},
    {"a node has no replica", {"Session.ReadsYourWrites", "src/sim/session_test.cc"}},
    {"a clock is wrong", kClocks},
    {"a node starts alone", {"Leaderless.AStampFarAheadIsNotTaken", kLeaderlessFile}},
    {"a log is damaged",
     {"LeaderlessLostLog.ChaosKeepsThePromise", "src/node/leaderless/lost_log_test.cc"}}};

constexpr Line kOfSites[] = {
    {"reads in a site", kSitesLed},
    {"of other sites", kSites},
    {"several keys", kOneVisibleChange},
    {"in the end", kSites},
    {"a site", {"Sites.AreFailureDomains", "src/placement/sites_test.cc"}},
    {"a write", kSitesLed},
    {"a read", kSitesLed},
    {"who leads",
     {"SiteLease.OneLeadsWhateverHappens", "src/replication/multi_leader/lease_test.cc"}},
    {"sites are cut off", kSites},
    {"within a site", kSitesLed},
    {"a leader is lost", kSitesLed},
    {"a clock is wrong",
     {"SiteLease.OneLeadsWhateverHappens", "src/replication/multi_leader/lease_test.cc"}},
    {"in crashes", kSitesLed}};

constexpr std::string_view kLedgerFile = "src/model/proven/proven_test.cc";
constexpr std::string_view kPbftFile = "src/node/pbft/pbft_sim_test.cc";
constexpr Proof kOneOrder{"PbftRandom.OneOrderOverManySeeds", "src/consensus/pbft/random_test.cc"};
constexpr Proof kPowerCut{"Pbft.OutlivesAPowerCut", kPbftFile};
constexpr Proof kByzantine{"Byzantine.ClientsSeeOneHistory", "src/sim/byzantine_test.cc"};
constexpr Line kOfPbft[] = {
    {"reads", kByzantine},
    {"proof", {"Pbft.AnyNodeAnswersWithAProof", kPbftFile}},
    {"concurrent writes", kByzantine},
    {"changes", {"Ledger.ListsAndFollows", kLedgerFile}},
    {"a write, a read", kOneOrder},
    {"on disk", kPowerCut},
    {"who may ask", {"Request.IsTheClientsAlone", kLedgerFile}},
    {"replicas", kOneMayLie},
    {"the node that is asked", {"Answer.ProvesItself", kLedgerFile}},
    {"it survives", kOneMayLie},
    {"the primary is silent", kOneMayLie},
    {"the primary is unfair", {"PbftJudge.UnfairPrimaryGoes", "src/consensus/pbft/judge_test.cc"}},
    {"a machine is drained", {"Pbft.ReplicaMovesToAnotherMachine", kPbftFile}},
    {"replicas are added", {"Pbft.GrowsWhileItServes", kPbftFile}},
    {"a log is damaged", {"Pbft.ForgetfulReplicaIsMadeWhole", kPbftFile}},
    {"in crashes", kPowerCut},
    {"in partitions", kOneOrder},
    {"counted", {"Ledger.CountsEachRequestOnce", kLedgerFile}}};

constexpr std::string_view kRulesFile = "src/replication/primary/leadership_test.cc";
constexpr Proof kExplained{"Leadership.SurvivesWhatIsExplained", kRulesFile};
constexpr Line kOfPrimary[] = {
    {"what this rests on",
     {"PrimaryRandom.LosesWhatItsPromiseAllows", "src/replication/primary/random_test.cc"}},
    {"who leads", {"Leadership.WaitsForEnoughReports", kRulesFile}},
    {"reads survive", kExplained},
    {"writes survive", kExplained},
    {"no control keyspace", {"Guarantees.MajorityCut", kTrials}}};

/// The whole life of a primary keyspace, by whom it waits for.
Proof LifeOf(const Promise& promise) {
  constexpr std::string_view kFile = "src/sim/primary_test.cc";
  if (promise.ack == Ack::kAsync) return {"Primary.AsyncLosesWhatIsListed", kFile};
  if (promise.ack == Ack::kSync) return {"Primary.SyncLosesNothing", kFile};
  const bool degrades = promise.on_timeout == OnTimeout::kDegrade;
  return {degrades ? "Primary.DegradedLosesNothing" : "Primary.SemiSyncLosesNothing", kFile};
}

/// What replicas that merge make of concurrent writes.
Proof MergeOf(Conflict conflict) {
  constexpr std::string_view kFile = "src/model/cells/store_test.cc";
  if (conflict == Conflict::kSiblings) return {"Siblings.StayUntilTheyAreRead", kFile};
  return conflict == Conflict::kCrdt ? Proof{"Counters.AddUpExactly", kFile} : kLosers;
}

/// What is left after crashes, as durable as each write was.
std::vector<Proof> CrashesOf(Durability durability) {
  constexpr std::string_view kFile = "src/node/leaderless/chaos_test.cc";
  switch (durability) {
    case Durability::kQuorumFsync:
      return {{"LeaderlessChaos.QuorumFsyncKeepsItsPromise", kFile}};
    case Durability::kInterval:
      return {{"LeaderlessChaos.IntervalSurvivesOneMachineAtATime", kFile}};
    case Durability::kOneFsync:
    case Durability::kMemory:
      break;
  }
  return {};
}

Lines LinesOf(const Promise& promise) {
  if (HoldsRedis(promise)) return kOfRedis;
  if (HoldsStreams(promise)) return kOfStreams;
  if (HoldsEvents(promise)) return kOfEvents;
  if (HoldsTables(promise)) return kOfTables;
  if (promise.partition == Partition::kRange) return kOfRanges;
  if (promise.replication == Replication::kPbft) return kOfPbft;
  if (HasSites(promise)) return kOfSites;
  if (TraitsOf(promise).appointed) return kOfPrimary;
  if (promise.replication == Replication::kPaxos) return kOfPaxos;
  return promise.replication == Replication::kLeaderless ? Lines(kOfMerging) : Lines(kOfRaft);
}

/// What is another test for another choice of the same kind.
std::vector<Proof> ByChoice(const Promise& promise, std::string_view row) {
  if (TraitsOf(promise).appointed) return {LifeOf(promise)};
  if (TraitsOf(promise).agreement != Agreement::kNone) return {};
  if (row == "concurrent writes" || row == "two sites write a key")
    return {MergeOf(promise.conflict)};
  if (row == "in races")
    return {promise.conflict == Conflict::kSiblings ? MergeOf(promise.conflict) : kLosers};
  if (HasSites(promise)) return {};
  if (row == "on disk" || row == "in crashes") return CrashesOf(promise.durability);
  if (row == "reads" || row == "a read") {
    return {{promise.read > 1 ? "Leaderless.ReadsAtTwoRepairFirst"
                              : "Leaderless.ACutOffNodeKeepsWriting",
             kLeaderlessFile}};
  }
  if (row == "counted") {
    return {{promise.conflict == Conflict::kSiblings ? "Leaderless.SaysWhatItKnows"
                                                     : "Leaderless.LosersOutliveRestarts",
             "src/node/leaderless/convergence_sim_test.cc"}};
  }
  return {};
}

std::vector<Proof> OfReads(const Promise& promise, std::string_view level) {
  const std::vector<ReadOffer> offers = ReadOffersOf(promise);
  const auto offer =
      std::ranges::find(offers, level, [](const ReadOffer& o) { return ToText(o.level); });
  if (offer != offers.end() && !offer->kept) return {ProofOfRefusals()};
  if (const Proof* const own = OwnReadTrial(promise)) return {*own};
  std::vector<Proof> proofs;
  for (const ReadTrial& trial : kReadTrials) proofs.push_back(trial.proof);
  return proofs;
}

}  // namespace

std::span<const ReadTrial> ReadTrials() { return kReadTrials; }
Proof ProofOfRefusals() { return {"Guarantees.RefusalsNameTheReason", kTrials}; }

const Proof* OwnReadTrial(const Promise& promise) {
  if (HoldsStreams(promise)) return &kStreamsSim;
  if (HoldsEvents(promise)) return &kEventsSim;
  if (promise.replication == Replication::kPbft) return &kOneMayLie;
  return HasSites(promise) ? &kSites : nullptr;
}

std::vector<Proof> ProofsOf(const Promise& promise, std::string_view section,
                            std::string_view row) {
  constexpr std::array<std::string_view, 5> kPromising = {
      "What a reader may observe", "Who agrees before an answer", "What may lie",
      "Under which faults it stops answering", "What is lost, and how it is counted"};
  if (section.starts_with("What a read may ask for")) return OfReads(promise, row);
  if (std::ranges::find(kPromising, section) == kPromising.end()) return {};
  if (row.starts_with("a side with ")) row = "a side";
  const Lines own = LinesOf(promise);
  const bool extends_raft = promise.partition == Partition::kRange || HoldsRedis(promise);
  for (const Lines lines : {own, extends_raft ? Lines(kOfRaft) : Lines()}) {
    const auto found = std::ranges::find(lines, row, &Line::row);
    if (found != lines.end()) return {found->proof};
  }
  return ByChoice(promise, row);
}

void NameProofs(const Promise& promise, Explanation& explanation) {
  for (Explanation::Section& section : explanation.sections) {
    for (Explanation::Row& row : section.rows) {
      const std::vector<Proof> proofs = ProofsOf(promise, section.title, row.what);
      if (proofs.empty()) continue;
      const std::string_view first = proofs.front().test;
      row.answer += proofs.size() == 1 ? fmt::format(" [{}]", first)
                                       : fmt::format(" [{}.*]", first.substr(0, first.find('.')));
    }
  }
}

}  // namespace coterie::keyspace
