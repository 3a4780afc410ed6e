#include "node/multi_leader/testing/two_sites.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "check/history.h"
#include "check/session_guarantees.h"
#include "node/leaderless/testing/replica_cluster.h"
#include "node/multi_leader/site_leaders.h"

namespace coterie::node::testing {

namespace {

using check::Operation;
using runtime::Death;

constexpr std::uint64_t kSiteSize = 3;
constexpr std::uint64_t kKeys = 3;
constexpr Duration kPatience = 4s;

struct Answer {
  bool done = false;
  Status status = Ok();
  std::optional<std::string> value;
};

struct Client {
  std::uint64_t session = 0;
  std::uint64_t site = 0;
  std::shared_ptr<Answer> answer;  // null: it asks nothing
  std::size_t operation = 0;
  NodeId asked;
  std::uint64_t start = 0;  // of the node that was asked
  Instant since{};
};

class TwoSites {
 public:
  TwoSites(std::uint64_t seed, const SitesOptions& options)
      : options_(options), random_(seed * 7919), cluster_(seed, 2 * kSiteSize) {
    cluster_.options.history_bytes_max = options.history_bytes_max;
    cluster_.options.write_back_interval = 1s;
    cluster_.options.journal_bytes_max = 8u << 10;
    cluster_.beside = [this](const ReplicaCluster::Node& node) {
      ++starts_[node.id];
      return std::make_shared<SiteLeaders>(SiteLeaders::Host{.world = node.world,
                                                             .self = node.id,
                                                             .incarnation = node.incarnation,
                                                             .control = node.control,
                                                             .transport = node.transport,
                                                             .copies = node.replicas,
                                                             .cells = node.replicas});
    };
    cluster_.control.Change([](placement::ClusterMap& map) {
      for (const auto& [id, node] : placement::NodeMap(map.nodes))
        map.nodes.at(id).failure_domain = SiteOf(id) == 0 ? "east" : "west";
    });
    cluster_.AddKeyspace(*keyspace::Complete({.name = "ks",
                                              .replication = keyspace::Replication::kMultiLeader,
                                              .replicas = kSiteSize,
                                              .conflict = keyspace::Conflict::kLww}),
                         cluster_.Nodes());
    for (const NodeId from : cluster_.Nodes()) {
      cluster_.sim().SetDisk(cluster_.handle(from), {.sync_min = 200us, .sync_max = 4ms});
      for (const NodeId to : cluster_.Nodes()) {
        if (SiteOf(from) == SiteOf(to)) continue;
        cluster_.sim().SetLink(cluster_.handle(from), cluster_.handle(to),
                               {.delay_min = 48ms, .delay_max = 55ms});
      }
    }
    for (const NodeId node : cluster_.Nodes()) cluster_.Start(node);
    for (std::uint64_t i = 0; i < 4; ++i) clients_.push_back({.session = i, .site = i % 2});
  }

  SitesReport Run() {
    const auto led = [&] { return LeaderOf(0) && LeaderOf(1); };
    if (!cluster_.RunUntil(led, 20s)) return Violated("no site has a leader");
    for (int step = 0; step < options_.steps; ++step) {
      if (random_.Chance(0.06)) Disturb();
      cluster_.sim().RunFor(Duration(random_.Below(random_.Chance(0.1) ? 200'000'000 : 4'000'000)));
      for (Client& client : clients_) Serve(client);
    }
    cluster_.sim().HealAll();
    for (const NodeId node : cluster_.Nodes()) Revive(node);
    const auto idle = [&] {
      for (Client& client : clients_) Finish(client);
      return std::ranges::none_of(clients_, [](const Client& c) { return c.answer != nullptr; });
    };
    if (!cluster_.RunUntil(idle, 20s)) return Violated("a request never ends");
    const auto equal = [&] {
      const std::vector<NodeId> all = cluster_.Nodes();
      return std::ranges::all_of(all, [&](NodeId node) { return cluster_.up(node); }) &&
             cluster_.Converged("ks");
    };
    if (!cluster_.RunUntil(equal, options_.kills ? 30s : 5s)) return Violated(Differences());
    Judge();
    return std::move(report_);
  }

 private:
  static std::uint64_t SiteOf(NodeId node) { return (node.value - 1) / kSiteSize; }

  SitesReport Violated(std::string what) {
    report_.violations.push_back(std::move(what));
    return std::move(report_);
  }

  std::string Differences() {
    std::string text = "the copies differ:";
    const placement::Shard& shard = cluster_.keyspace("ks").shards[0];
    for (const NodeId node : cluster_.Nodes()) {
      if (!cluster_.up(node)) continue;
      cells::Store& store = cluster_.at(node).store();
      text +=
          fmt::format("\nn{}{} {:x}", node.value, cluster_.at(node).Serves(shard) ? " leads" : "",
                      store.Digest(shard.id).value_or(0));
      for (const auto& [actor, counter] : store.Applied(shard.id).entries())
        text += " " + clock::ToText({actor, counter});
    }
    return text;
  }

  std::optional<NodeId> LeaderOf(std::uint64_t site) {
    const placement::Shard& shard = cluster_.keyspace("ks").shards[0];
    for (const NodeId node : cluster_.Nodes()) {
      if (SiteOf(node) == site && cluster_.up(node) && cluster_.at(node).Serves(shard)) return node;
    }
    return std::nullopt;
  }

  void Revive(NodeId node) {
    if (!cluster_.sim().running(cluster_.handle(node))) cluster_.Start(node);
  }

  void CutSites() {
    std::vector<std::vector<runtime::NodeHandle>> sites(2);
    for (const NodeId node : cluster_.Nodes()) sites[SiteOf(node)].push_back(cluster_.handle(node));
    cluster_.sim().Partition(sites);
  }

  void Disturb() {
    const std::uint64_t what = random_.Below(options_.kills ? 6 : 2);
    if (what == 0) return cluster_.sim().HealAll();
    if (what == 1) return CutSites();
    if (what == 2) {
      for (const NodeId node : cluster_.Nodes()) Revive(node);
      return;
    }
    // One at a time of each site, its leader more often than not.
    const std::uint64_t site = random_.Below(2);
    NodeId victim(1 + site * kSiteSize + random_.Below(kSiteSize));
    if (const auto leader = LeaderOf(site); leader && random_.Chance(0.7)) victim = *leader;
    for (const NodeId node : cluster_.Nodes()) {
      if (SiteOf(node) == site && !cluster_.up(node)) return Revive(node);
    }
    if (what == 3) CutSites();  // what it was the only one to hear of is gone for a while
    cluster_.Kill(victim, random_.Chance(0.5) ? Death::kMachine : Death::kProcess);
  }

  /// The client's next request, or what has become of the last.
  void Serve(Client& client) {
    Finish(client);
    if (client.answer != nullptr || random_.Chance(0.3)) return;
    const auto leader = LeaderOf(client.site);
    if (!leader) return;
    if (client.asked != NodeId() && client.asked != *leader) ++report_.takeovers;
    client.asked = *leader;
    client.start = starts_[*leader];
    client.answer = std::make_shared<Answer>();
    client.since = cluster_.sim().Now();
    client.operation = history_.operations.size();
    const std::string key = fmt::format("k{}", random_.Below(kKeys));
    const bool writes = random_.Chance(0.4);
    const std::string value = fmt::format("{}:{}", client.site, client.operation);
    history_.operations.push_back(writes ? check::Put(client.session, key, value)
                                         : check::Get(client.session, key));
    history_.operations.back().invoke_ns = NowNs();
    cluster_.On(*leader, [this, key, value, writes, answer = client.answer](
                             LeaderlessReplicas& replicas, runtime::World& world) {
      return Ask(this, &replicas, &world, key, value, writes, answer);
    });
  }

  static runtime::Task<void> Ask(TwoSites* run, LeaderlessReplicas* replicas, runtime::World* world,
                                 std::string key, std::string value, bool writes,
                                 std::shared_ptr<Answer> answer) {
    const placement::ClusterMapPtr map = run->cluster_.control.map;
    const placement::Keyspace& keyspace = *map->Find("ks");
    const placement::Shard& shard = keyspace.shards[0];
    const Instant deadline = world->Now() + kPatience;
    if (writes) {
      const auto ticket =
          replicas->Write(keyspace, shard, [&](cells::Edit& edit) { edit.SetString(key, value); });
      answer->status = ticket ? Ok() : Status(std::unexpected(ticket.error()));
      if (ticket) answer->status = co_await replicas->Acknowledged(*ticket, deadline);
    } else {
      answer->value = replicas->store().GetString(shard.id, key);
      answer->status =
          co_await replicas->Refresh(keyspace, shard, key, keyspace.promise.read, deadline);
    }
    answer->done = true;
  }

  void Finish(Client& client) {
    if (client.answer == nullptr) return;
    const bool died = starts_[client.asked] != client.start || !cluster_.up(client.asked);
    if (!client.answer->done && !died) return;
    Operation& operation = history_.operations[client.operation];
    const std::shared_ptr<Answer> answer = std::exchange(client.answer, nullptr);
    operation.return_ns = NowNs();
    if (answer->done && answer->status) {
      operation.outcome = Operation::Outcome::kOk;
      ++report_.answered;
      if (!answer->value) return;
      operation.success[0].seen = {{operation.success[0].key, *answer->value}};
      operation.success[0].count = 1;
      report_.crossed += answer->value->front() != static_cast<char>('0' + client.site) ? 1 : 0;
      return;
    }
    ++report_.failed;
    const bool not_applied = answer->done && answer->status.error().outcome == Outcome::kNotApplied;
    operation.outcome = not_applied ? Operation::Outcome::kFailed : Operation::Outcome::kUnknown;
    if (!not_applied) operation.return_ns = check::kNever;
  }

  std::int64_t NowNs() {
    const std::int64_t now = cluster_.sim().Now().time_since_epoch() / std::chrono::nanoseconds(1);
    return last_ns_ = std::max(now, last_ns_ + 1);
  }

  void Judge() {
    const check::Verdict verdict = check::CheckGuarantees(history_, check::kCausal);
    if (!verdict.ok()) report_.violations.push_back("causal: " + verdict.explanation);
    for (const NodeId node : cluster_.Nodes()) {
      report_.reconciled += cluster_.at(node).stats().reconciled;
      if (!cluster_.crash(node).empty())
        report_.violations.push_back(
            fmt::format("node {} crashed: {}", node.value, cluster_.crash(node)));
    }
  }

  const SitesOptions options_;
  Random random_;
  std::map<NodeId, std::uint64_t> starts_;
  check::History history_;
  std::vector<Client> clients_;
  std::int64_t last_ns_ = 0;
  SitesReport report_;
  ReplicaCluster cluster_;  // last: its nodes use the rest
};

}  // namespace

SitesReport RunSites(std::uint64_t seed, const SitesOptions& options) {
  TwoSites run(seed, options);
  return run.Run();
}

}  // namespace coterie::node::testing
