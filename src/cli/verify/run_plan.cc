#include "cli/verify/run_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <set>
#include <utility>
#include "base/coding.h"
#include "base/text.h"
#include "client/keyspace_view.h"
#include "keyspace/explain.h"
#include "keyspace/leaderless.h"
#include "keyspace/traits.h"
#include "runtime/real/real_world.h"
#include "security/scram.h"
#include "verify/models.h"
#include "verify/selection.h"

namespace coterie::cli {
namespace {

using keyspace::ReadConsistency;
using keyspace::ReadLevel;

constexpr std::uint32_t kVerifyRateDefault = 400;
/// Below this, a workload's calls are too sparse to show when a node served.
constexpr std::uint32_t kWorkloadRateDefaultMin = 40;
constexpr std::int64_t kRunOperationsMax = 1'000'000;
/// The staleness bound with which --all-read-levels tests `bounded`.
constexpr std::uint32_t kTestedStalenessMs = 500;

PlannedWorkload& AddWorkload(RunPlan& plan, const verify::WorkloadType* type) {
  PlannedWorkload& planned = plan.workloads.emplace_back();
  planned.type = type;
  planned.name = type->name;
  planned.target.world = &plan.session->world();
  planned.target.scratch = "verify" + Hex(security::RandomBytes(6));
  planned.target.login = LoginInUse();
  planned.target.credentials = plan.session->credentials().get();
  return planned;
}

/// Lets the workload's driver choose its calls and its model for a read level from --level.
void RequireReadLevel(ReadConsistency level, PlannedWorkload& planned) {
  verify::Target& target = planned.target;
  target.level = level;
  target.may_lose_writes = target.may_lose_writes && level.level == ReadLevel::kEventual;
  target.quorum_reads = false;
  const verify::Model declared = planned.workload.model;
  planned.workload = planned.type->create(target);
  if (planned.workload.model != declared) planned.level.reset();
}

/// Creates the workloads. `level` replaces that of each one whose checker knows it.
Status CreateWorkloads(const std::string& level, RunPlan& plan) {
  const Result<ReadConsistency> read = keyspace::ParseReadConsistency(level);
  const std::string text = read ? ToText(*read) : level;
  bool applied = level.empty();
  for (PlannedWorkload& planned : plan.workloads) {
    planned.workload = planned.type->create(planned.target);
    if (level.empty() || !verify::IsKnownModel({planned.workload.model.checker, text})) continue;
    applied = true;
    if (read) RequireReadLevel(*read, planned);
    // Each CQL or SQL workload has a fixed consistency level, whatever the keyspace's is.
    if (read && planned.type->door != "cql" && planned.type->door != "postgres") continue;
    if (std::exchange(planned.workload.model.level, text) != text) planned.level.reset();
  }
  if (applied) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("No workload of this run can be checked at the level '{}'. Read levels "
                          "are linearizable, sequential, causal, session, bounded(MILLISECONDS) "
                          "and eventual; isolation levels are strict-serializable, serializable, "
                          "snapshot-isolation and read-committed.",
                          Printable(level)));
}

Status ShareRate(const VerifyOptions& options, RunPlan& plan) {
  const auto count = static_cast<std::uint32_t>(plan.workloads.size());
  plan.rate = options.rate == 0 ? std::max(kVerifyRateDefault / count, kWorkloadRateDefaultMin)
                                : std::max(options.rate / count, 1u);
  if (options.duration / 1s * plan.rate * count <= kRunOperationsMax) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              "A run has at most 1,000,000 operations; lower --rate or --duration.");
}

Status CheckPeerOptions(const VerifyOptions& options) {
  if (options.cluster.endpoints.empty())
    return Fail(ErrorCode::kInvalidArgument,
                "--target needs --endpoints with the server's addresses.");
  if (options.all || options.all_read_levels)
    return Fail(ErrorCode::kInvalidArgument,
                "--all and --all-read-levels work only with a Coterie cluster.");
  if (!options.faults.empty())
    return Fail(ErrorCode::kRefusedOutsideDemo, "--faults works only with a Coterie demo.");
  return Ok();
}

/// Uses the login that the server's own clients would, unless the command line gives one.
Result<std::vector<NodeView>> PeerEndpoints(const VerifyOptions& options) {
  ClusterChoice choice = options.cluster;
  const bool has_password = !choice.password_file.empty() || Environment("COTERIE_PASSWORD");
  if (options.target == "postgres" && !has_password)
    UseLogin(std::exchange(choice.user, ""), Environment("PGPASSWORD").value_or(""));
  if (options.target == "s3" && choice.user.empty())
    UseLogin(Environment("AWS_ACCESS_KEY_ID").value_or(""),
             Environment("AWS_SECRET_ACCESS_KEY").value_or(""));
  return NodesOf(choice);
}

Status PlanOtherServer(const VerifyOptions& options, const verify::WorkloadTypes& types,
                       RunPlan& plan) {
  COT_TRY(CheckPeerOptions(options));
  COT_ASSIGN(const std::vector<NodeView> nodes, PeerEndpoints(options));
  COT_ASSIGN(plan.session, AdminSession::Open());
  plan.subject =
      fmt::format("{} at {}", options.target, fmt::join(options.cluster.endpoints, ", "));
  for (const verify::WorkloadType* const type : types) {
    if (type->peer != options.target) {
      if (std::ranges::count(options.workloads, type->name) == 0) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The workload {} does not run with --target {}.", type->name,
                              options.target));
    }
    verify::Target& target = AddWorkload(plan, type).target;
    target.database = options.database;
    target.region = Environment("AWS_REGION").value_or(target.region);
    for (const NodeView& node : nodes) target.endpoints.push_back(node.admin);
  }
  if (!plan.workloads.empty()) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("None of these workloads runs with --target {}.", options.target));
}

Result<verify::Subject> DescribeSubject(const ClusterChoice& cluster, const std::string& name) {
  COT_ASSIGN(
      Json described,
      AskCluster(cluster, {{}, "GET", "/keyspaces/" + text::PercentEncode(name)}, kChangePatience));
  COT_ASSIGN(keyspace::Promise promise, PromiseFromJson(described));
  verify::Subject subject{std::move(promise), std::move(described)};
  if (subject.promise.partition != keyspace::Partition::kRange) return subject;
  COT_ASSIGN(const Json settings, AskCluster(cluster, {{}, "GET", "/settings"}, kChangePatience));
  for (const Json& entry : settings["keyspaces"].items()) {
    if (entry["name"].Text() != name) continue;
    for (const Json& setting : entry["settings"].items()) {
      if (setting["name"].Text() == "strict") subject.strict = setting["value"].Text() == "yes";
    }
  }
  return subject;
}

class ClusterPlanner {
 public:
  ClusterPlanner(const VerifyOptions& options, SignalWatch& signals, RunPlan& plan)
      : options_(options), signals_(signals), plan_(plan) {}

  Status Plan(const verify::WorkloadTypes& types) {
    if (!options_.database.empty())
      return Fail(ErrorCode::kInvalidArgument,
                  "--database needs --target; name a keyspace to test a database of Coterie.");
    COT_TRY(FindMembers());
    COT_ASSIGN(plan_.session, AdminSession::Open());
    COT_ASSIGN(std::vector<verify::Selection> selections, Select(types));
    COT_TRY(CheckNamedWorkloads(selections, types));
    for (verify::Selection& selection : selections) {
      std::erase_if(selection.workloads, [this](const auto* type) { return !HasListener(*type); });
      PreferScratchKeyspaces(selection.workloads);
      if (!selection.workloads.empty()) COT_TRY(PlanKeyspace(selection));
    }
    if (plan_.workloads.empty())
      return Fail(ErrorCode::kConnectFailed, "No node serves a protocol that the workloads use.");
    DescribeRun();
    return Ok();
  }

 private:
  /// Faults need a demo that was found by its directory, and all of whose nodes confirm that.
  Status FindMembers() {
    COT_ASSIGN(std::vector<NodeView> nodes, FindNodes(options_.cluster, 10s));
    bool demo = !options_.no_faults;
    for (NodeView& node : nodes) {
      demo = demo && node.process && node.report && node.report->raw["demo"].Bool();
      if (node.standing == Standing::kOutside) continue;
      ++cluster_size_;
      if (node.report) {
        members_.push_back(std::move(node));
      } else if (nodes.size() > 1) {
        fmt::print(stderr, "warning: node {} is left out, because it does not respond.\n",
                   node.name);
      }
    }
    if (!demo && options_.faults.empty()) return Ok();
    if (!demo)
      return Fail(ErrorCode::kRefusedOutsideDemo,
                  "--faults needs a demo whose nodes all run, and which is not named by "
                  "--endpoints or a context.");
    COT_ASSIGN(const ClusterChoice choice, Resolved(options_.cluster));
    COT_ASSIGN(DemoState state,
               FindDemo(choice.dir.empty() ? std::nullopt : std::optional(choice.dir)));
    COT_ASSIGN(faults_,
               ParseFaultKinds(options_.faults.empty() ? "default" : options_.faults, state));
    demo_ = std::move(state);
    return Ok();
  }

  Result<std::vector<verify::Selection>> Select(const verify::WorkloadTypes& types) const {
    if (!options_.all && (!options_.keyspace.empty() || options_.workloads.empty())) {
      const std::string name = options_.keyspace.empty() ? "main" : options_.keyspace;
      Result<verify::Subject> subject = DescribeSubject(options_.cluster, name);
      if (!subject && subject.error().code == ErrorCode::kNoKeyspace) {
        if (auto unused = verify::SubjectOnFirstUse(name, cluster_size_)) subject = *unused;
      }
      COT_TRY(subject);
      return std::vector{verify::SelectFor(*subject, types)};
    }
    COT_ASSIGN(const Json map,
               AskCluster(options_.cluster, {{}, "GET", "/keyspaces"}, kChangePatience));
    std::vector<verify::Subject> existing;
    for (const Json& entry : map["keyspaces"].items()) {
      Result<verify::Subject> subject = DescribeSubject(options_.cluster, entry["name"].Text());
      if (!subject && subject.error().code == ErrorCode::kNoKeyspace) continue;
      COT_ASSIGN(existing.emplace_back(), std::move(subject));
    }
    if (options_.all) return verify::SelectForAll(std::move(existing), types);
    return verify::SelectDefaultKeyspaces(existing, types, cluster_size_);
  }

  /// A workload that was asked for by its name is never left out.
  Status CheckNamedWorkloads(const std::vector<verify::Selection>& selections,
                             const verify::WorkloadTypes& types) {
    const std::string where = options_.keyspace.empty()
                                  ? "any keyspace of this cluster"
                                  : fmt::format("keyspace '{}'", options_.keyspace);
    bool any = false;
    for (const verify::WorkloadType* const type : types) {
      const bool selected = std::ranges::any_of(selections, [type](const auto& selection) {
        return std::ranges::count(selection.workloads, type) > 0;
      });
      any = any || selected;
      if (std::ranges::count(options_.workloads, type->name) == 0) continue;
      if (!selected)
        return Fail(ErrorCode::kInvalidArgument,
                    fmt::format("The workload {} does not suit {}.", type->name, where));
      if (type->uses_topics) COT_TRY(CheckKafkaListener());
      if (!HasListener(*type))
        return Fail(ErrorCode::kConnectFailed,
                    fmt::format("No node has the {} listener.", type->door));
    }
    if (any) return Ok();
    return Fail(ErrorCode::kInvalidArgument, fmt::format("No workload suits {}.", where));
  }

  Status CheckKafkaListener() const {
    const auto listens = [](const NodeView& node) { return !ListenerOf(node, "kafka").empty(); };
    if (std::ranges::any_of(members_, listens)) return Ok();
    return Fail(ErrorCode::kConnectFailed, "No node has the kafka listener.");
  }

  static std::string ListenerOf(const NodeView& node, std::string_view door) {
    return door == "admin" ? ToText(node.admin) : node.report->raw["doors"][door].Text();
  }

  bool HasListener(const verify::WorkloadType& type) const {
    const auto listens = [&type](const auto& node) { return !ListenerOf(node, type.door).empty(); };
    if (std::ranges::any_of(members_, listens)) return true;
    fmt::print(stderr, "warning: {} is left out, because no node has the {} listener.\n", type.name,
               type.door);
    return false;
  }

  /// Outside a demo, a keyspace that can be tested in a copy is written only on request.
  void PreferScratchKeyspaces(verify::WorkloadTypes& types) const {
    const auto in_demo = [](const NodeView& node) { return node.report->raw["demo"].Bool(); };
    if (options_.all || !options_.workloads.empty() || std::ranges::all_of(members_, in_demo) ||
        std::ranges::none_of(types, &verify::WorkloadType::scratch_keyspace))
      return;
    std::erase_if(types, [](const verify::WorkloadType* type) {
      if (type->scratch_keyspace) return false;
      fmt::print(stderr,
                 "warning: {0} is left out, because it writes in the keyspace itself; run it with "
                 "--workload {0}.\n",
                 type->name);
      return true;
    });
  }

  Result<const ScratchKeyspace*> CreateScratch(std::optional<ReadConsistency> level) {
    if (signals_.Wait(0s)) return Fail(ErrorCode::kCancelled, "The run was interrupted.");
    ScratchKeyspace& scratch = plan_.scratch.emplace_back(options_.cluster);
    COT_TRY(scratch.CreateLike(plan_.subjects.back(), level));
    fmt::print(stderr, "Using the scratch keyspace {} for {}, {} faults.\n", scratch.promise().name,
               plan_.subjects.back().promise.name, demo_ ? "with" : "without");
    return &scratch;
  }

  Status PlanKeyspace(const verify::Selection& selection) {
    const verify::Subject& subject = plan_.subjects.emplace_back(selection.subject);
    const ReadConsistency declared = verify::DeclaredLevel(subject);
    const ScratchKeyspace* shared = nullptr;
    for (const verify::WorkloadType* const type : selection.workloads) {
      const ScratchKeyspace* scratch = nullptr;
      // Only the first three tables of a database are known to lie in different shards.
      const bool shares = type->door != "postgres";
      if (type->scratch_keyspace) {
        COT_ASSIGN(scratch, shares && shared != nullptr ? shared : CreateScratch(std::nullopt));
        if (shares) shared = scratch;
      }
      COT_TRY(PlanWorkload(type, scratch, declared));
    }
    const auto registers =
        std::ranges::find(selection.workloads, "redis-register", &verify::WorkloadType::name);
    if (!options_.all_read_levels || registers == selection.workloads.end()) return Ok();
    for (const keyspace::ReadOffer& offer : keyspace::ReadOffersOf(subject.promise)) {
      if (!offer.kept || offer.level == declared.level) continue;
      const ReadConsistency level{offer.level,
                                  offer.level == ReadLevel::kBounded ? kTestedStalenessMs : 0};
      COT_ASSIGN(const ScratchKeyspace* const scratch, CreateScratch(level));
      COT_TRY(PlanWorkload(*registers, scratch, level));
      plan_.workloads.back().name += fmt::format("-{}", ToText(offer.level));
    }
    return Ok();
  }

  /// The nodes outside the first data center that has replicas and serves the protocol.
  Result<std::set<std::string>> NodesOfOtherDataCenters(const keyspace::Promise& promise,
                                                        std::string_view door) const {
    COT_ASSIGN(const Json map,
               AskCluster(options_.cluster, {{}, "GET", "/nodes"}, kChangePatience));
    for (const auto& [data_center, replicas] : promise.data_centers) {
      std::set<std::string> others;
      for (const Json& node : map["nodes"].items()) {
        if (node["data_center"].Text() != data_center) others.insert(node["name"].Text());
      }
      for (const NodeView& node : members_) {
        if (!others.contains(node.name) && !ListenerOf(node, door).empty()) return others;
      }
    }
    return Fail(ErrorCode::kConnectFailed,
                fmt::format("No node in the keyspace's data centers has the {} listener.", door));
  }

  Status PlanWorkload(const verify::WorkloadType* type, const ScratchKeyspace* scratch,
                      ReadConsistency level) {
    PlannedWorkload& planned = AddWorkload(plan_, type);
    planned.subject = plan_.subjects.size() - 1;
    planned.scratch = scratch;
    planned.level = level.level;
    verify::Target& target = planned.target;
    target.keyspace = scratch != nullptr ? scratch->promise() : plan_.subjects.back().promise;
    target.may_lose_writes = demo_ && MayLoseWrites(*target.keyspace, faults_);
    target.strict = plan_.subjects.back().strict;
    target.clocks_may_jump = std::ranges::count(faults_, FaultKind::kClock) > 0;
    target.level = target.may_lose_writes ? ReadConsistency{ReadLevel::kEventual} : level;
    target.quorum_reads = keyspace::IsLeaderless(*target.keyspace) &&
                          keyspace::QuorumsOf(*target.keyspace).ReadsMeetWrites() &&
                          level.level == ReadLevel::kEventual && !target.may_lose_writes &&
                          plan_.subjects.back().described["read_level"].IsNull();
    std::set<std::string> left_out;
    if (type->one_data_center) {
      COT_ASSIGN(left_out, NodesOfOtherDataCenters(*target.keyspace, type->door));
    }
    for (const NodeView& node : members_) {
      target.admin.push_back(node.admin);
      if (const std::string kafka = ListenerOf(node, "kafka");
          type->uses_topics && !kafka.empty()) {
        COT_ASSIGN(target.kafka.emplace_back(), ResolveEndpoint(kafka));
      }
      const std::string listener = ListenerOf(node, type->door);
      if (listener.empty() || left_out.contains(node.name)) continue;
      COT_ASSIGN(target.endpoints.emplace_back(), ResolveEndpoint(listener));
      planned.claim.nodes[ToText(target.endpoints.back())] = node.name;
    }
    if (type->door != "s3" && type->door != "queues") return Ok();
    const Result<Json> key =
        AskCluster(options_.cluster, {{}, "POST", "/access-key", "", "{}"}, kChangePatience);
    if (!key && key.error().code != ErrorCode::kUnimplemented) return std::unexpected(key.error());
    target.login = {};
    if (key) target.login = {(*key)["access_key_id"].Text(), (*key)["secret_access_key"].Text()};
    return Ok();
  }

  void DescribeRun() {
    std::vector<std::string> names;
    names.reserve(plan_.subjects.size());
    for (const verify::Subject& subject : plan_.subjects)
      names.push_back(fmt::format("{} ({})", subject.promise.name, Summary(subject.promise)));
    plan_.subject = fmt::format("the settings of keyspace{} {}", names.size() == 1 ? "" : "s",
                                fmt::join(names, ", "));
    plan_.declared = ToText(verify::DeclaredLevel(plan_.subjects.front()));
    if (plan_.workloads.front().target.may_lose_writes)
      plan_.declared += ", but a failure may lose acknowledged writes";
    if (demo_) plan_.nemesis.emplace(*demo_, faults_, plan_.session->world().random().Next());
  }

  const VerifyOptions& options_;
  SignalWatch& signals_;
  RunPlan& plan_;
  std::vector<NodeView> members_;  // that respond
  std::uint32_t cluster_size_ = 0;
  std::optional<DemoState> demo_;  // nullopt: no faults
  std::vector<FaultKind> faults_;
};

void ClaimService(PlannedWorkload& planned) {
  const std::string_view door = planned.type->door;
  const std::string& checker = planned.workload.model.checker;
  const bool single_key = checker == "register" || checker == "set" || checker == "counter";
  verify::ServiceClaim& claim = planned.claim;
  claim.service = planned.workload.service;
  claim.direct = (single_key || checker == "list-append") &&
                 (door == "redis" || door == "etcd" || door == "postgres" || door == "cql");
  claim.locks_tables = planned.type->name == "sql-migration";
  claim.prompt = door == "redis" && checker == "register";
  if (!claim.prompt || !planned.level || !planned.target.keyspace) return;
  // A replica of a log serves these levels without contacting other nodes.
  if (keyspace::TraitsOf(*planned.target.keyspace).agreement == keyspace::Agreement::kLog &&
      *planned.level != ReadLevel::kLinearizable && *planned.level != ReadLevel::kBounded)
    claim.service.reads = verify::Service::Need::kAnyReplica;
}

}  // namespace

Status PlanRun(const VerifyOptions& options, SignalWatch& signals, RunPlan& plan) {
  COT_ASSIGN(verify::WorkloadTypes types, verify::FindWorkloads(options.workloads));
  if (options.workloads.empty())
    std::erase_if(types, [](const verify::WorkloadType* type) { return type->uses_topics; });
  COT_TRY(options.target == "coterie" ? ClusterPlanner(options, signals, plan).Plan(types)
                                      : PlanOtherServer(options, types, plan));
  COT_TRY(ShareRate(options, plan));
  COT_TRY(CreateWorkloads(options.level, plan));
  for (PlannedWorkload& planned : plan.workloads) ClaimService(planned);
  return Ok();
}

}  // namespace coterie::cli
