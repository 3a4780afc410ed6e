#include "node/pbft/pbft_keyspaces.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "keyspace/pbft.h"
#include "node/kind/proven.h"
#include "node/pbft/replica.h"
#include "node/pbft/shelf.h"
#include "node/pbft/wire.h"
#include "node/route/reactor_registers.h"
#include "placement/occupancy.h"
#include "placement/plan.h"
#include "runtime/disk.h"
#include "storage/durable_dir.h"
#include "storage/engine_home.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kLooks = 1s;  // whether there is something to save
constexpr std::uint64_t kJournalBytes = 64u << 20;
constexpr Duration kReports = 500ms;
constexpr Duration kReportPatience = 5s;

/// The node's key, made when it is first needed. Another reactor begins with a copy of the one in
/// `first_dir`, if there is one yet.
Task<Result<security::SigningKey>> OwnKey(runtime::World* world, std::string path,
                                          std::string first_dir) {
  auto seed = co_await runtime::ReadFile(world->disk(), path, security::kSeedBytes);
  if (!seed && seed.error().code == ErrorCode::kNotFound && !first_dir.empty()) {
    first_dir += "/key";
    seed = co_await runtime::ReadFile(world->disk(), first_dir, security::kSeedBytes);
    if (seed) COT_CO_TRY(co_await runtime::ReplaceFile(world->disk(), path, *seed));
  }
  if (seed) {
    auto read = security::SigningKey::Read(*seed);
    if (!read) co_return Fail(ErrorCode::kCorruptState, path);
    co_return std::move(*read);
  }
  if (seed.error().code != ErrorCode::kNotFound) co_return std::unexpected(seed.error());
  COT_CO_ASSIGN(security::SigningKey made, security::SigningKey::Make());
  COT_CO_TRY(co_await runtime::ReplaceFile(world->disk(), path, made.seed()));
  co_return std::move(made);
}

const placement::ShardReplica* FindIn(const placement::Shard& shard, NodeId node) {
  const auto found = std::ranges::find(shard.replicas, node, &placement::ShardReplica::node);
  return found == shard.replicas.end() ? nullptr : &*found;
}

/// Of a shard that has a replica on `self`.
bft::Replica::Place PlaceIn(const placement::ClusterMap& map, const placement::Shard& shard,
                            NodeId self) {
  bft::Replica::Place place;
  for (const placement::ShardReplica& replica : shard.replicas) {
    if (replica.phase != placement::Phase::kJoining) place.before.push_back(replica.node);
  }
  place.planned = placement::TargetsOf(shard);
  std::erase_if(place.planned, [&](NodeId node) { return !map.nodes.contains(node); });
  std::ranges::sort(place.before);
  std::ranges::sort(place.planned);
  place.joins = FindIn(shard, self)->phase == placement::Phase::kJoining;
  return place;
}

/// What a key holds, as doors know it.
std::optional<Registers::Value> ValueOf(std::optional<std::string> held) {
  if (!held) return std::nullopt;
  return Registers::Value{.bytes = std::move(*held)};
}

}  // namespace

struct PbftKeyspaces::Parts {
  explicit Parts(Host h)
      : host(std::move(h)), lost(host.lost.log_lost()), shelf(host.world, host.journal) {}

  /// One keyspace as doors see it.
  class Front final : public Registers, public ProvenRegisters {
   public:
    Front(Parts& parts, std::string name) : parts_(parts), name_(std::move(name)) {}
    ProvenRegisters* proven() override { return this; }
    Task<Result<std::string>> Ask(std::string request, Instant deadline) override {
      auto replica = Here();
      if (!replica) co_return std::unexpected(std::move(replica.error()));
      auto answer = co_await bft::Replica::Ask(std::move(*replica), std::move(request), deadline);
      co_return answer;
    }
    Result<Report> Tell() const override {
      COT_ASSIGN(const auto replica, Here());
      return replica->Tell();
    }
    Status Misbehave(std::string_view behaviour) override {
      COT_ASSIGN(const auto replica, Here());
      return replica->Misbehave(behaviour);
    }
    Task<Result<std::optional<std::string>>> Transact(std::vector<proven::Step> steps,
                                                      Instant deadline) override {
      COT_CO_ASSIGN(auto replica, Here());
      auto done = co_await bft::Replica::Transact(std::move(replica), std::move(steps), deadline);
      co_return done;
    }
    Task<Result<proven::Listing>> List(std::string from, std::string to,
                                       Instant deadline) override {
      COT_CO_ASSIGN(auto replica, Here());
      auto listing =
          co_await bft::Replica::List(std::move(replica), std::move(from), std::move(to), deadline);
      co_return listing;
    }
    Result<std::optional<std::string>> Peek(std::string key) const override {
      COT_ASSIGN(const auto replica, Here());
      return replica->Peek(key);
    }

    Task<Result<std::optional<Value>>> Read(std::string key, Instant deadline) override {
      const Decide look = [](const std::optional<Value>&) { return Change(); };
      auto value = co_await Update(std::move(key), look, deadline);
      co_return value;
    }
    /// Decides on what this node knows, and has all others see whether it still is so.
    Task<Result<std::optional<Value>>> Update(std::string key, Decide decide,
                                              Instant deadline) override {
      using Kind = proven::Step::Kind;
      for (;;) {
        COT_CO_ASSIGN(std::optional<std::string> held, Peek(key));
        Change change = decide(ValueOf(held));
        if (change.value && change.value->expires_at_ms != 0) {
          co_return Fail(ErrorCode::kUnimplemented, "keys of a pbft keyspace do not expire");
        }
        std::vector<proven::Step> steps = {{Kind::kExpect, key, held}};
        if (change.write && change.value) {
          steps.push_back({Kind::kPut, key, change.value->bytes});
        } else if (change.write) {
          steps.push_back({Kind::kDelete, key});
        }
        COT_CO_ASSIGN(const auto unexpected, co_await Transact(std::move(steps), deadline));
        if (!unexpected)
          co_return change.write ? std::move(change.value) : ValueOf(std::move(held));
        if (parts_.host.world.Now() >= deadline) co_return Fail(ErrorCode::kContended, key);
      }
    }
    Task<Result<std::vector<std::string>>> Keys(std::string after, std::size_t max,
                                                Instant deadline) override {
      std::vector<std::string> keys;
      std::string from = after.empty() ? after : after + '\0';
      for (bool more = true; more && keys.size() < max;) {
        COT_CO_ASSIGN(const proven::Listing listing, co_await List(from, "", deadline));
        for (const auto& [key, value] : listing.items) {
          if (keys.size() < max) keys.push_back(key);
        }
        more = listing.more;
        if (more) from = keys.back() + '\0';
      }
      co_return keys;
    }

   private:
    Result<std::shared_ptr<bft::Replica>> Here() const {
      const placement::ClusterMapPtr map = parts_.host.control.map();
      const placement::Keyspace* const keyspace = map->Find(name_);
      if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name_);
      const auto here = parts_.replicas.find(keyspace->shards.front().id);
      if (here == parts_.replicas.end()) return Fail(ErrorCode::kNotReplica, name_);
      return here->second;
    }
    Parts& parts_;
    const std::string name_;
  };

  Task<Status> Prepare();
  void Begin();
  bool Owns(ShardId shard) const {
    return host.locator == nullptr || host.locator->ReactorOf(shard) == host.locator->index();
  }
  void AnnounceServed();
  Task<Result<std::string>> RouteCall(NodeId from, std::string body, Instant deadline);
  void RouteFrame(NodeId from, std::string_view body);
  bool IsNeeded(const placement::ClusterMap& map) const;
  void FollowMap();
  Task<void> MapLoop();
  Task<void> SaveLoop();
  Task<void> ReportLoop();
  Task<Status> Save();
  Task<Result<std::string>> OnCall(NodeId from, std::string body);
  void OnFrame(NodeId from, std::string_view body);

  const Host host;
  const bool lost;  ///< when the node started: others may have caught up since
  bft::Shelf shelf;
  std::optional<security::SigningKey> own_key;
  std::map<ShardId, bft::Found> found;  ///< on disk, and not in a map yet
  std::map<ShardId, std::shared_ptr<bft::Replica>> replicas;
  std::vector<ShardId> dropped;  ///< whose states the engine still has
  std::map<std::string, std::unique_ptr<Front>, std::less<>> fronts;
  std::map<std::string, ReactorRegisters, std::less<>> elsewhere;
  std::set<ShardId> announced;
  runtime::Scope scope;
};

/// A node without such a replica pays for none.
Task<Status> PbftKeyspaces::Parts::Prepare() {
  COT_CO_TRY(co_await storage::MakeDirDurable(host.world.disk(), host.dir));
  COT_CO_ASSIGN(security::SigningKey own,
                co_await OwnKey(&host.world, host.dir + "/key", host.first_dir));
  storage::DirectoryHome home(host.world, host.engines, host.dir);
  COT_CO_ASSIGN(auto engine, co_await home.OpenCurrent());
  COT_CO_ASSIGN(found, shelf.Load(std::move(engine)));
  // Noted at once: when others have caught up, the log forgets that it was cut.
  for (auto& [shard, one] : found) {
    if (lost && !std::exchange(one.forgotten, true)) shelf.KeepForgotten(shard);
  }
  own_key = std::move(own);
  co_return Ok();
}

Task<Result<std::unique_ptr<PbftKeyspaces>>> PbftKeyspaces::Open(Host host) {
  auto parts = std::make_unique<Parts>(std::move(host));
  COT_CO_ASSIGN(const bool there, co_await parts->host.world.disk().Exists(parts->host.dir));
  if (there) COT_CO_TRY(co_await parts->Prepare());
  parts->Begin();
  co_return std::unique_ptr<PbftKeyspaces>(new PbftKeyspaces(std::move(parts)));
}

void PbftKeyspaces::Parts::Begin() {
  host.transport.OnMessage(FrameType::kPbft,
                           [this](NodeId from, std::string_view body) { RouteFrame(from, body); });
  host.transport.OnCall(Method::kPbft, [this](NodeId from, std::string body, Instant deadline) {
    return RouteCall(from, std::move(body), deadline);
  });
  host.journal.OnDurable([this] {
    for (const auto& [shard, replica] : replicas) replica->OnDurable();
  });
  scope.Spawn(MapLoop());
  scope.Spawn(SaveLoop());
  scope.Spawn(ReportLoop());
}

bool PbftKeyspaces::Parts::IsNeeded(const placement::ClusterMap& map) const {
  return std::ranges::any_of(map.keyspaces, [this](const auto& entry) {
    const placement::Keyspace& keyspace = entry.second;
    return keyspace.promise.replication == keyspace::Replication::kPbft &&
           FindIn(keyspace.shards.front(), host.self) != nullptr &&
           Owns(keyspace.shards.front().id);
  });
}

void PbftKeyspaces::Parts::FollowMap() {
  const placement::ClusterMapPtr map = host.control.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (keyspace.promise.replication != keyspace::Replication::kPbft) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      if (FindIn(shard, host.self) == nullptr || !Owns(shard.id)) continue;
      const bft::Replica::Place place = PlaceIn(*map, shard, host.self);
      const auto here = replicas.find(shard.id);
      if (here != replicas.end()) {
        here->second->SetPlace(place);
        continue;
      }
      const bft::Replica::Host below{.world = host.world,
                                     .self = host.self,
                                     .transport = host.transport,
                                     .shelf = shelf,
                                     .key = *own_key,
                                     .lost = host.lost,
                                     .forgotten = lost};
      replicas[shard.id] =
          std::make_shared<bft::Replica>(below, name, shard.id, place, std::move(found[shard.id]));
      found.erase(shard.id);
    }
  }
  // Dropped, or somewhere else by now.
  const auto is_gone = [&](ShardId id) {
    if (id.value >= map->next_shard || map->version == 0) return false;
    const placement::Shard* const shard = map->FindShard(id);
    return shard == nullptr || FindIn(*shard, host.self) == nullptr;
  };
  std::erase_if(replicas, [&](const auto& entry) {
    if (!is_gone(entry.first)) return false;
    entry.second->Stop();
    dropped.push_back(entry.first);
    return true;
  });
  std::erase_if(found, [&](const auto& entry) {
    if (is_gone(entry.first)) dropped.push_back(entry.first);
    return is_gone(entry.first);
  });
  AnnounceServed();
}

void PbftKeyspaces::Parts::AnnounceServed() {
  if (host.locator == nullptr) return;
  std::set<ShardId> served;
  for (const auto& [shard, replica] : replicas) {
    if (!replica->serves()) continue;
    served.insert(shard);
    if (announced.erase(shard) == 0) host.locator->AnnounceOpen(shard, NodeId(), Term());
  }
  for (const ShardId shard : announced) host.locator->AnnounceClosed(shard);
  announced = std::move(served);
}

/// Says of the replicas here that the keyspace has moved, once it has.
Task<void> PbftKeyspaces::Parts::ReportLoop() {
  for (;;) {
    co_await runtime::Sleep(host.world.executor(), kReports);
    AnnounceServed();
    const placement::ClusterMapPtr map = host.control.map();
    std::vector<std::pair<ShardId, Epoch>> moved;
    for (const auto& [id, replica] : replicas) {
      const placement::Shard* const shard = map->FindShard(id);
      const auto* const own = shard == nullptr ? nullptr : FindIn(*shard, host.self);
      if (own == nullptr || own->ready || !placement::IsAsked(*map, *shard, *own)) continue;
      std::vector<NodeId> gone;
      for (const placement::ShardReplica& one : shard->replicas) {
        if (!map->nodes.contains(one.node)) gone.push_back(one.node);
      }
      const bool leaves = own->phase == placement::Phase::kLeaving;
      if (replica->HasMoved(leaves, gone)) moved.emplace_back(id, shard->epoch);
    }
    for (const auto& [id, epoch] : moved) {
      const Instant deadline = host.world.Now() + kReportPatience;
      (void)co_await host.control.ReportReplica(id, epoch, host.self, deadline);
    }
  }
}

Task<void> PbftKeyspaces::Parts::MapLoop() {
  for (;;) {
    const placement::ClusterMapPtr followed = host.control.map();
    if (!own_key && IsNeeded(*followed)) {
      const Status prepared = co_await Prepare();
      if (!prepared) co_return host.world.Crash("pbft: " + Describe(prepared.error()));
    }
    if (own_key) FollowMap();
    if (host.control.map() == followed) co_await host.control.changed().Wait();
  }
}

Task<void> PbftKeyspaces::Parts::SaveLoop() {
  Instant last = host.world.Now();
  for (;;) {
    co_await runtime::Sleep(host.world.executor(), kLooks);
    if (!own_key) continue;
    const bool full = host.journal.bytes() > kJournalBytes || host.journal.HoldsOldLog();
    const bool changed = !dropped.empty() || std::ranges::any_of(replicas, [](const auto& entry) {
      return entry.second->changed();
    });
    if (!full && (!changed || host.world.Now() - last < host.save_interval)) continue;
    last = host.world.Now();
    const Status saved = co_await Save();
    if (!saved) co_return host.world.Crash("pbft: " + Describe(saved.error()));
  }
}

Task<Status> PbftKeyspaces::Parts::Save() {
  if (!found.empty()) co_return Ok();  // whose they are is not known before the map is
  storage::Batch batch;
  for (const ShardId shard : std::exchange(dropped, {})) bft::Shelf::Drop(shard, batch);
  for (const auto& [shard, replica] : replicas) replica->Collect(batch);
  COT_CO_TRY(co_await shelf.Write(std::move(batch)));
  shelf.BeginAnew();
  for (const auto& [shard, replica] : replicas) replica->OnSaved();
  co_await shelf.LetGo();
  co_return Ok();
}

void PbftKeyspaces::Parts::RouteFrame(NodeId from, std::string_view body) {
  std::string_view in = body;
  const ShardId shard(GetVarint(in).value_or(0));
  if (Owns(shard)) return OnFrame(from, body);
  const std::size_t owner = host.locator->ReactorOf(shard);
  runtime::Lane* const lane = host.locator->reactor(owner).lane;
  if (lane->full()) return;  // the protocol tolerates lost messages
  lane->Post([all = host.siblings, owner, from, frame = std::string(body)] {
    (*all)[owner]->parts_->OnFrame(from, frame);
  });
}

Task<Result<std::string>> PbftKeyspaces::Parts::RouteCall(NodeId from, std::string body,
                                                          Instant deadline) {
  std::string_view in = std::string_view(body).substr(body.empty() ? 0 : 1);
  const ShardId shard(GetVarint(in).value_or(0));
  if (Owns(shard)) return OnCall(from, std::move(body));
  const std::size_t owner = host.locator->ReactorOf(shard);
  return host.locator->Ask<std::string>(
      owner, deadline,
      [all = host.siblings, owner, from, body = std::move(body)](const Reactor&) mutable {
        return (*all)[owner]->parts_->OnCall(from, std::move(body));
      });
}

void PbftKeyspaces::Parts::OnFrame(NodeId from, std::string_view body) {
  const auto shard = GetVarint(body);
  const auto replica = shard ? replicas.find(ShardId(*shard)) : replicas.end();
  if (replica != replicas.end()) replica->second->OnMessage(from, body);
}

Task<Result<std::string>> PbftKeyspaces::Parts::OnCall(NodeId from, std::string bytes) {
  std::string_view body = bytes;
  if (body.empty()) co_return Fail(ErrorCode::kMalformed, "pbft: a call");
  const char asked = body.front();
  body.remove_prefix(1);
  const auto shard = GetVarint(body);
  const auto replica = shard ? replicas.find(ShardId(*shard)) : replicas.end();
  if (replica == replicas.end()) co_return Fail(ErrorCode::kNotReplica);
  if (asked == static_cast<char>(bft::Asked::kKey)) co_return replica->second->OnKeyAsked();
  if (asked == static_cast<char>(bft::Asked::kState)) co_return replica->second->OnStateAsked(body);
  if (asked == static_cast<char>(bft::Asked::kLineage)) co_return replica->second->OnLineageAsked();
  if (asked == static_cast<char>(bft::Asked::kOtherKey)) {
    replica->second->OnOtherKey(from);
    co_return "";
  }
  co_return Fail(ErrorCode::kUnimplemented, "pbft: a call of a newer version");
}

PbftKeyspaces::PbftKeyspaces(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {
  const Host& host = parts_->host;
  if (host.locator != nullptr) (*host.siblings)[host.locator->index()] = this;
}
PbftKeyspaces::~PbftKeyspaces() { parts_->host.journal.OnDurable({}); }

bool PbftKeyspaces::Serves(const placement::Shard& shard) const {
  const auto replica = parts_->replicas.find(shard.id);
  return replica != parts_->replicas.end() && replica->second->serves();
}

Registers* PbftKeyspaces::registers(std::string_view name) {
  const placement::ClusterMapPtr map = parts_->host.control.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr || keyspace->promise.replication != keyspace::Replication::kPbft)
    return nullptr;
  const ShardLocator* const locator = parts_->host.locator;
  if (locator != nullptr && locator->FindSibling(keyspace->shards.front().id) != nullptr) {
    const std::string& key = keyspace->promise.name;
    return &parts_->elsewhere.try_emplace(key, *locator, key).first->second;
  }
  if (!Serves(keyspace->shards.front())) return nullptr;  // one that does is asked
  const auto known = parts_->fronts.find(name);
  if (known != parts_->fronts.end()) return known->second.get();
  auto made = std::make_unique<Parts::Front>(*parts_, std::string(name));
  return parts_->fronts.emplace(std::string(name), std::move(made)).first->second.get();
}

}  // namespace coterie::node
