#include "server/kinds.h"

#include <algorithm>
#include <string>
#include <utility>

#include "clock/dot.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"
#include "node/control/operator_control.h"
#include "node/host/journal.h"
#include "node/host/memory.h"
#include "node/leaderless/lanes.h"
#include "node/leaderless/replicas.h"
#include "node/multi_leader/site_leaders.h"
#include "node/paxos/paxos_keyspaces.h"
#include "node/pbft/pbft_keyspaces.h"
#include "node/pbft/wire.h"
#include "node/primary/primary_keyspaces.h"
#include "node/quota/quota_keeper.h"
#include "node/settings/live_settings.h"
#include "node/settings/range_settings.h"
#include "node/shards/raft_groups.h"
#include "server/lanes.h"
#include "service/txn/transactions.h"

namespace coterie::server {

using keyspace::Replication;
using node::Journal;
using runtime::Task;

struct OpenKinds::Parts {
  std::unique_ptr<node::Admission> admission;
  std::unique_ptr<node::CellLanes> lanes;  // null: there is one
  std::unique_ptr<Journal> leaderless_journal;
  std::unique_ptr<node::LeaderlessReplicas> leaderless;
  std::unique_ptr<node::SiteLeaders> sites;
  std::unique_ptr<Journal> paxos_journal;
  std::unique_ptr<node::PaxosKeyspaces> paxos;
  std::unique_ptr<node::PrimaryKeyspaces> primary;
  std::unique_ptr<Journal> pbft_journal;
  std::unique_ptr<node::PbftKeyspaces> pbft;
  std::unique_ptr<node::Directory> directory;
  std::unique_ptr<node::ShardClient> shards;
  std::unique_ptr<node::Transactions> transactions;
  std::unique_ptr<node::QuotaKeeper> quotas;
};

OpenKinds::OpenKinds() : parts_(std::make_unique<Parts>()) {}
OpenKinds::~OpenKinds() = default;

namespace {

Task<Result<clock::Actor>> NextActor(node::Node* node) {
  COT_CO_ASSIGN(const std::uint16_t incarnation, co_await node->TakeIncarnation());
  co_return clock::MakeActor(node->config().id, incarnation);
}

/// A lane takes one of `parts` equal parts of what all may take.
node::LeaderlessOptions OptionsOfCells(const node::Node& node, std::size_t parts) {
  const node::NodeConfig& config = node.config();
  const node::MemoryShares memory = node::SharesOfMemory(config.memory);
  node::LeaderlessOptions options;
  options.store.cache_bytes_max = memory.first_capacity / parts;
  options.store.dirty_bytes_max = memory.cells_dirty / parts;
  options.history_bytes_max = memory.mutations / parts;
  options.write_back_interval = config.cells_write_back;
  options.journal_bytes_max = config.cells_journal_bytes / parts;
  options.move_rate = node.group_host().move_rate;
  return options;
}

node::PaxosOptions OptionsOfRegisters(const node::Node& node, std::size_t parts) {
  const node::MemoryShares memory = node::SharesOfMemory(node.config().memory);
  return {.cache_bytes_max = memory.first_capacity / parts,
          .dirty_bytes = memory.registers_dirty / parts,
          .move_rate = node.group_host().move_rate};
}

/// The first lane also has the keyspaces of earlier versions, so it gets half of the memory.
constexpr std::size_t kPartsForFirstLane = 2;

/// Where the drivers on different lanes find each other.
struct Siblings {
  explicit Siblings(std::size_t lanes)
      : paxos(std::make_shared<std::vector<node::PaxosKeyspaces*>>(lanes)),
        pbft(std::make_shared<std::vector<node::PbftKeyspaces*>>(lanes)) {}
  std::shared_ptr<std::vector<node::PaxosKeyspaces*>> paxos;
  std::shared_ptr<std::vector<node::PbftKeyspaces*>> pbft;
};

/// What the other lanes need of the node to open their protocols.
struct LaneSeed {
  NodeId self;
  std::uint16_t incarnation;
  std::string data_dir;
  storage::EngineFactory engines;
  node::PaxosOptions options;
  Siblings siblings;
};

Task<Result<node::Kinds>> OpenKindsOfLane(LaneSeed seed, const node::Reactor* reactor,
                                          node::LaneBase base, node::LaneCells* cells) {
  runtime::World& world = cells->world();
  const std::string dir = node::DirOfLane(seed.data_dir, reactor->locator->index());
  const auto journal_at = [&](ShardId place) -> Journal& {
    const auto journal =
        std::make_shared<Journal>(world, *base.wal, place, reactor->groups->TakeJournal(place));
    reactor->lane->Keep(journal);
    return *journal;
  };
  node::PaxosKeyspaces::Host registers{.world = world,
                                       .self = seed.self,
                                       .incarnation = seed.incarnation,
                                       .control = *base.control,
                                       .transport = *reactor->endpoint,
                                       .journal = journal_at(Journal::kPaxos),
                                       .lost = *base.lost,
                                       .engines = seed.engines,
                                       .dir = dir + "/registers",
                                       .detector = base.detector,
                                       .cells = &cells->replicas(),
                                       .admission = &cells->admission(),
                                       .locator = reactor->locator,
                                       .siblings = seed.siblings.paxos};
  COT_CO_ASSIGN(const std::shared_ptr<node::PaxosKeyspaces> paxos,
                co_await node::PaxosKeyspaces::Open(std::move(registers), seed.options));
  reactor->lane->Keep(paxos);
  const auto sites =
      std::make_shared<node::SiteLeaders>(node::SiteLeaders::Host{.world = world,
                                                                  .self = seed.self,
                                                                  .incarnation = seed.incarnation,
                                                                  .control = *base.control,
                                                                  .transport = cells->peers(),
                                                                  .copies = cells->replicas(),
                                                                  .cells = cells->replicas()});
  reactor->lane->Keep(sites);
  cells->SetProtocols(
      {paxos.get(), sites.get(), std::bind_front(&node::PaxosKeyspaces::UseOf, paxos.get())});
  node::PbftKeyspaces::Host proven{.world = world,
                                   .self = seed.self,
                                   .control = *base.control,
                                   .transport = *reactor->endpoint,
                                   .journal = journal_at(node::bft::kJournal),
                                   .lost = *base.lost,
                                   .engines = seed.engines,
                                   .dir = dir + "/pbft",
                                   .locator = reactor->locator,
                                   .siblings = seed.siblings.pbft,
                                   .first_dir = seed.data_dir + "/pbft"};
  COT_CO_ASSIGN(const std::shared_ptr<node::PbftKeyspaces> pbft,
                co_await node::PbftKeyspaces::Open(std::move(proven)));
  reactor->lane->Keep(pbft);
  node::Kinds kinds;
  kinds.Add(Replication::kRaft, *reactor->ordered);
  kinds.Add(Replication::kPrimary, *reactor->ordered);  // it has their logs too
  kinds.Add(Replication::kLeaderless, cells->replicas());
  kinds.Add(Replication::kMultiLeader, *sites);
  kinds.Add(Replication::kPaxos, *paxos);
  kinds.Add(Replication::kPbft, *pbft);
  co_return kinds;
}

OpenLanes::KindsOf KindsOfLanes(node::Node& node, const Siblings& siblings) {
  const node::NodeConfig& config = node.config();
  const std::size_t parts = kPartsForFirstLane * (siblings.paxos->size() - 1);
  return std::bind_front(OpenKindsOfLane,
                         LaneSeed{config.id, node.incarnation(), config.data_dir, node.engines(),
                                  OptionsOfRegisters(node, parts), siblings});
}

/// Ends the lanes of a start that fails, before the parts that they use are destroyed.
using LanesGuard = std::unique_ptr<OpenLanes, decltype([](OpenLanes* lanes) { lanes->End(); })>;

/// Opens the lanes beside the first, with their Raft groups and leaderless replicas.
Task<Result<std::unique_ptr<node::CellLanes>>> OpenCellLanes(node::Node* node,
                                                             node::FailureDetector* detector,
                                                             node::Admission* admission,
                                                             OpenLanes* lanes,
                                                             const node::Kinds* kinds) {
  const node::NodeConfig& config = node->config();
  COT_CO_TRY(co_await lanes->OpenNodes(node, detector));
  const std::size_t others = lanes->reactors().size() - 1;
  node::CellLanes::Host host{
      .reactors = lanes->reactors(),
      .bases = lanes->bases(),
      .transport = node->transport(),
      .control = node->control(),
      .self = config.id,
      .next_actor = [node] { return NextActor(node); },
      .data_dir = config.data_dir,
      .engines = node->engines(),
      .options = OptionsOfCells(*node, kPartsForFirstLane * others),
      .admission = *admission,
      .has_followed = [kinds](const auto& shard) { return kinds->HaveFollowed(shard); }};
  co_return co_await node::CellLanes::Open(std::move(host));
}

std::unique_ptr<Journal> JournalAt(node::Node& node, ShardId place) {
  return std::make_unique<Journal>(node.world(), node.wal(), place, node.TakeJournal(place));
}

node::LeaderlessReplicas::Host HostOfCells(node::Node* node, node::FailureDetector& detector,
                                           Journal& journal, const node::Kinds& kinds,
                                           node::Admission& admission, node::CellLanes* lanes) {
  const node::NodeConfig& config = node->config();
  node::LeaderlessReplicas::Host host{
      .world = node->world(),
      .transport = lanes == nullptr ? static_cast<node::Peers&>(node->transport()) : lanes->peers(),
      .journal = journal,
      .control = node->control(),
      .detector = detector,
      .self = config.id,
      .actor = clock::MakeActor(config.id, node->incarnation()),
      .next_actor = [node] { return NextActor(node); },
      .dir = config.data_dir + "/cells",
      .engines = node->engines(),
      .has_followed = [&kinds](const auto& shard) { return kinds.HaveFollowed(shard); },
      .lost = &node->lost_memory(),
      .admission = &admission,
      .policy = [node] { return node->operators().policy(); }};
  if (lanes != nullptr) {
    host.takes = [lanes](ShardId shard, bool here) { return lanes->Takes(shard, here); };
    host.ask_followed = std::bind_front(&node::CellLanes::AskFollowed, lanes);
  }
  return host;
}

node::Transactions::Host HostOfTransactions(node::Node* node, node::ShardClient& shards) {
  return {.world = node->world(),
          .self = node->config().id,
          .control = node->control(),
          .transport = node->transport(),
          .shards = shards,
          .clock = *node->group_host().clock,
          .is_strict = [node](const std::string& keyspace) {
            return node::RangeSettingsOf(*node->operators().policy(), keyspace).strict;
          }};
}

std::unique_ptr<node::SiteLeaders> OpenSites(node::Node& node, node::Peers& peers,
                                             node::LeaderlessReplicas& copies) {
  return std::make_unique<node::SiteLeaders>(
      node::SiteLeaders::Host{.world = node.world(),
                              .self = node.config().id,
                              .incarnation = node.incarnation(),
                              .control = node.control(),
                              .transport = peers,
                              .copies = copies,
                              .cells = copies});
}

/// Measures the node's replica of a leaderless or Paxos shard, on the reactor that has it.
struct ShardMeasure {
  Task<Result<std::uint64_t>> operator()(ShardId shard) const {
    constexpr Duration kMeasureTimeout = 1s;
    const placement::ClusterMapPtr map = directory->map();
    const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
    if (keyspace == nullptr) return runtime::Ready<std::uint64_t>(Fail(ErrorCode::kNoKeyspace));
    const std::size_t lane = directory->ReactorOf(shard);
    const auto measure =
        [shard, has_registers = keyspace->promise.replication == Replication::kPaxos](
            const node::LeaderlessReplicas& of_cells, const node::PaxosKeyspaces& of_registers) {
          return runtime::Ready<std::uint64_t>(has_registers ? of_registers.ApproximateBytes(shard)
                                                             : of_cells.ApproximateBytes(shard));
        };
    if (lane == 0) return measure(*cells, *registers);
    return owner->locator().Ask<std::uint64_t>(
        lane, owner->world().Now() + kMeasureTimeout,
        [measure, lane, there = &lanes->of(lane), all = siblings.paxos](const node::Reactor&) {
          return measure(there->replicas(), *(*all)[lane]);
        });
  }

  node::Node* owner;
  const node::Directory* directory;
  const node::LeaderlessReplicas* cells;  // the first lane's
  const node::PaxosKeyspaces* registers;  // the same
  node::CellLanes* lanes;
  Siblings siblings;
};

node::PbftKeyspaces::Host HostOfProven(node::Node& node, Journal& journal, bool has_lanes,
                                       const Siblings& siblings) {
  return {.world = node.world(),
          .self = node.config().id,
          .control = node.control(),
          .transport = node.transport(),
          .journal = journal,
          .lost = node.lost_memory(),
          .engines = node.engines(),
          .dir = node.config().data_dir + "/pbft",
          .locator = has_lanes ? &node.locator() : nullptr,
          .siblings = siblings.pbft};
}

node::PrimaryKeyspaces::Host HostOfPrimaries(node::Node& node) {
  const node::NodeConfig& config = node.config();
  return {.world = node.world(),
          .self = config.id,
          .control = node.control(),
          .operators = node.operators(),
          .transport = node.transport(),
          .logs = node.ordered(),
          .dir = config.data_dir + "/lost",
          .lease = config.election_timeout,
          .locator = &node.locator(),
          .policy_on = [](const node::Reactor& at) { return at.groups->control_state().policy(); }};
}

}  // namespace

Task<Result<std::unique_ptr<OpenKinds>>> OpenKinds::Open(node::Node* node,
                                                         node::FailureDetector* detector,
                                                         OpenLanes* lanes) {
  std::unique_ptr<OpenKinds> made(new OpenKinds());
  LanesGuard guard(lanes);
  Parts& parts = *made->parts_;
  node::Kinds& list = made->list_;
  const node::NodeConfig& config = node->config();
  list.Add(Replication::kRaft, node->ordered());
  parts.admission = std::make_unique<node::Admission>(node->world());
  node::Admission* const admission = parts.admission.get();
  const Siblings siblings(lanes ? lanes->reactors().size() : 1);
  if (lanes != nullptr) {
    COT_CO_ASSIGN(parts.lanes, co_await OpenCellLanes(node, detector, admission, lanes, &list));
    COT_CO_TRY(co_await lanes->OpenServices(parts.lanes.get(), KindsOfLanes(*node, siblings)));
  }
  parts.leaderless_journal = JournalAt(*node, Journal::kLeaderless);
  auto cells =
      HostOfCells(node, *detector, *parts.leaderless_journal, list, *admission, parts.lanes.get());
  const std::size_t shares = lanes == nullptr ? 1 : kPartsForFirstLane;
  const node::LeaderlessOptions options = OptionsOfCells(*node, shares);
  COT_CO_ASSIGN(parts.leaderless,
                co_await node::LeaderlessReplicas::Open(std::move(cells), options));
  list.Add(Replication::kLeaderless, *parts.leaderless);
  if (parts.lanes) parts.lanes->Serve();
  parts.sites =
      OpenSites(*node, lanes ? parts.lanes->peers() : node->transport(), *parts.leaderless);
  list.Add(keyspace::Replication::kMultiLeader, *parts.sites);

  parts.paxos_journal = JournalAt(*node, Journal::kPaxos);
  node::PaxosKeyspaces::Host registers{.world = node->world(),
                                       .self = config.id,
                                       .incarnation = node->incarnation(),
                                       .control = node->control(),
                                       .transport = node->transport(),
                                       .journal = *parts.paxos_journal,
                                       .lost = node->lost_memory(),
                                       .engines = node->engines(),
                                       .dir = config.data_dir + "/registers",
                                       .detector = detector,
                                       .cells = parts.leaderless.get(),
                                       .admission = admission,
                                       .locator = lanes == nullptr ? nullptr : &node->locator(),
                                       .siblings = siblings.paxos};
  const node::PaxosOptions paxos_options = OptionsOfRegisters(*node, shares);
  COT_CO_ASSIGN(parts.paxos,
                co_await node::PaxosKeyspaces::Open(std::move(registers), paxos_options));
  list.Add(Replication::kPaxos, *parts.paxos);

  COT_CO_ASSIGN(parts.primary, co_await node::PrimaryKeyspaces::Open(HostOfPrimaries(*node)));
  list.Add(Replication::kPrimary, *parts.primary);

  parts.pbft_journal = JournalAt(*node, node::bft::kJournal);
  auto proven = HostOfProven(*node, *parts.pbft_journal, lanes != nullptr, siblings);
  COT_CO_ASSIGN(parts.pbft, co_await node::PbftKeyspaces::Open(std::move(proven)));
  list.Add(keyspace::Replication::kPbft, *parts.pbft);

  made->OpenRoutes(node, detector, lanes);
  made->KeepQuotas(*node);
  node->MeasureShardsWith(ShardMeasure{node, parts.directory.get(), parts.leaderless.get(),
                                       parts.paxos.get(), parts.lanes.get(), siblings});
  std::ignore = guard.release();
  co_return std::move(made);
}

void OpenKinds::OpenRoutes(node::Node* node, node::FailureDetector* detector, OpenLanes* lanes) {
  parts_->directory =
      std::make_unique<node::Directory>(node->config().id, node->control(), list_, detector, lanes,
                                        lanes == nullptr ? nullptr : &node->locator());
  node::Peers* const peers = lanes == nullptr ? &node->transport() : lanes->first().peers;
  parts_->shards =
      std::make_unique<node::ShardClient>(node->world(), *parts_->directory, peers, detector);
  node->groups().borders().SetShardClient(*parts_->shards);
  parts_->transactions =
      std::make_unique<node::Transactions>(HostOfTransactions(node, *parts_->shards));
  if (lanes != nullptr) {
    lanes->first().shards = parts_->shards.get();
    lanes->first().transactions = parts_->transactions.get();
  }
  list_.Add(*parts_->transactions);
}

node::ShardClient& OpenKinds::shards() { return *parts_->shards; }

/// Of keyspaces that nobody leads as a whole, each kind counts in its own way.
std::optional<node::QuotaUse> OpenKinds::HeldIn(node::Node& node,
                                                const placement::Keyspace& keyspace,
                                                const placement::Shard& shard) {
  const bool here = std::ranges::any_of(shard.replicas, [&](const auto& replica) {
    return replica.node == node.config().id && replica.phase == placement::Phase::kActive;
  });
  if (!here) return std::nullopt;
  const keyspace::Model model = keyspace::TraitsOf(keyspace.promise).model;
  if (model == keyspace::Model::kStreams || model == keyspace::Model::kEvents) {
    const std::optional<std::uint64_t> bytes = node.groups().BytesOf(shard.id);
    if (!bytes) return std::nullopt;
    return node::QuotaUse{.bytes = *bytes};
  }
  if (parts_->directory->ReactorOf(shard.id) != 0) return parts_->lanes->UseOf(shard.id);
  if (model == keyspace::Model::kRegisters) return parts_->paxos->UseOf(shard.id);
  return parts_->leaderless->UseOf(shard.id);
}

void OpenKinds::KeepQuotas(node::Node& node) {
  parts_->quotas = std::make_unique<node::QuotaKeeper>(node::QuotaKeeper::Host{
      .world = node.world(),
      .self = node.config().id,
      .control = node.control(),
      .operators = node.operators(),
      .peers = node.transport(),
      .admission = *parts_->admission,
      .held = [this, &node](const auto& keyspace,
                            const auto& shard) { return HeldIn(node, keyspace, shard); },
      .found = [&node](
                   const std::string& keyspace,
                   std::optional<node::QuotaUse> use) { node.settings().SetUse(keyspace, use); }});
}

Task<void> OpenKinds::PrepareLanesToStop(Instant deadline) {
  if (parts_->lanes) co_await parts_->lanes->PrepareToStop(deadline);
}

node::Cells& OpenKinds::CellsOf(ShardId shard) {
  const std::size_t lane = parts_->lanes ? parts_->lanes->LaneOf(shard) : 0;
  return lane == 0 ? *parts_->leaderless : parts_->lanes->of(lane).replicas();
}

}  // namespace coterie::server
