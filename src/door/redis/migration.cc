// Connections that live on other lanes than the first: how they get there, and back.
#include "door/redis/migration.h"

#include <algorithm>
#include <utility>

#include "door/redis/connection.h"
#include "door/redis/connection_user.h"
#include "door/redis/door_state.h"
#include "door/redis/migration_mutants.h"
#include "door/redis/tracking.h"
#include "keyspace/sites.h"
#include "model/redis/words/range_kind.h"
#include "node/route/kv_reactor.h"
#include "service/redis/shards/shard_routing.h"
#include "session/seen.h"

namespace coterie::door::redis {

using runtime::Task;

namespace {

/// What other lanes have counted is so old at most when the first tells it.
constexpr Duration kTell = 100ms;
/// Whether this node still knows what users may do.
constexpr Duration kLookAtUsers = 250ms;
constexpr std::uint32_t kSettledAfterMax = 1u << 20;

void Put(InputBuffer& buffer, std::string_view bytes) {
  while (!bytes.empty()) {
    const std::span<char> room = buffer.Room(buffer.unread().size() + bytes.size());
    const std::size_t n = std::min(room.size(), bytes.size());
    std::copy_n(bytes.begin(), n, room.begin());
    buffer.Commit(n);
    bytes.remove_prefix(n);
  }
}

std::string Encoded(const Context& context, const Error& error) {
  std::string out;
  Reply(out, context.protocol).Error(error);
  return out;
}

/// The reactor of one of the shards that this node leads, or else of one that it has. The ID of the
/// connection decides, so that connections are spread like those shards.
std::size_t ReactorOfSomeShard(const DoorState& door, const placement::Keyspace& keyspace,
                               std::uint64_t connection) {
  const node::ShardClient& router = *door.options.router;
  std::vector<ShardId> held;
  std::vector<ShardId> led;
  for (const placement::Shard& shard : keyspace.shards) {
    if (!router.HasReplica(shard.id)) continue;
    held.push_back(shard.id);
    const NodeId leader = router.LeaderOf(shard.id, node::Method::kRedisCommand).node;
    if (leader == door.directory.self()) led.push_back(shard.id);
  }
  const std::vector<ShardId>& shards = led.empty() ? held : led;
  return shards.empty() ? 0 : door.directory.ReactorOf(shards[connection % shards.size()]);
}

/// On the first lane, for a connection of it that is on another.
Task<Result<std::string>> RunForConnection(DoorState* door, std::uint64_t id, Instant deadline,
                                           RequestAccount memory, OwnedWords words) {
  const auto found = door->connections.find(id);
  if (found == door->connections.end()) co_return Fail(ErrorCode::kConnectionClosed, "the client");
  const auto session = found->second->session();  // the connection may end before this does
  Context context = found->second->ContextOf(*FindCommand(words[0]));
  if (context.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, "It was dropped.");
  context.session = session.get();
  context.deadline = deadline;
  context.memory = memory.On(door->world);
  const std::vector<std::string_view> views(words.begin(), words.end());
  const std::uint8_t kind = KindOf(context.keyspace->promise);
  Executor* const executor = door->ExecutorOf(*context.command, kind, views);
  if (executor == nullptr) {
    std::string refused;
    Reply(refused, context.protocol).Error(RefusalOf(*context.command, kind, ""));
    co_return refused;
  }
  co_return co_await executor->Run(std::move(context), std::move(words));
}

}  // namespace

bool RunsOnAnyLane(const Command& command, std::uint8_t kind) {
  if (command.id == CommandId::kPing || command.id == CommandId::kEcho) return true;
  if (command.id == CommandId::kFlushall) return false;  // it reaches other keyspaces
  if ((command.kinds & kDoor) != 0 || (command.flags & kBlocking) != 0) return false;
  if (kind == kKv || kind == kRegisters) {
    // Transactions, the other keyspaces and the clients that a flush invalidates are the first's.
    const bool local_state = command.group == "transactions" || command.id == CommandId::kCopy ||
                             command.id == CommandId::kMove;
    const bool on_keys = command.first > 0 || command.group == "scripting";
    return (command.kinds & kind) != 0 && on_keys && !local_state;
  }
  if (kind != kRanges) return (command.kinds & kCells) != 0;
  // Cursors, scripts, transactions and the other keyspaces are the first lane's.
  const bool local_state = command.name.ends_with("scan") || command.group == "scripting" ||
                           command.group == "transactions" || command.id == CommandId::kCopy ||
                           command.id == CommandId::kMove;
  return (command.kinds & kKv) != 0 && command.first > 0 && !local_state;
}

std::size_t Residences::Join(const LaneDoors& doors) {
  std::size_t fewest = 0;
  for (std::size_t i = 1; i < doors.size(); ++i) {
    if (doors[i]->own_reactor && residents_[i] < residents_[fewest]) fewest = i;
  }
  ++residents_[fewest];
  return fewest;
}

Task<std::string> FirstLaneCommands::Run(Context context, OwnedWords words) {
  const Instant deadline = context.deadline;
  const Result<std::string> reply = co_await runtime::Ask<std::string>(
      place_.here().lane, place_.first().lane, deadline,
      [&first = place_.first(), id = context.client, deadline, memory = context.memory,
       words = std::move(words)]() mutable {
        return RunForConnection(first.state, id, deadline, memory, std::move(words));
      });
  co_return reply ? *reply : Encoded(context, reply.error());
}

// -- on the first lane

bool Connection::MayRunOnAnyLane(const Command& command) {
  RefreshKeyspace();
  return context_.keyspace != nullptr && RunsOnAnyLane(command, KindOf(context_.keyspace->promise));
}

void Connection::NoteRead() {
  Residence& residence = *residence_;
  const bool plain = last_command != nullptr && MayRunOnAnyLane(*last_command);
  residence.settled = plain ? residence.settled + 1 : 0;
}

bool Connection::MayMigrate() {
  Residence& residence = *residence_;
  if (residence.settled < residence.settled_after) return false;
  residence.settled = 0;
  const bool silent = input_.unread().empty() && out_.empty() && outbox_.empty() && !writing_ &&
                      behind_.empty() && !push_scheduled_;
  const bool plain = reply_mode == ReplyMode::kOn && !subscribed() && !monitors &&
                     tracking == nullptr && !queueing() && !discarding_ && locals_.empty() &&
                     context_.read == 0 && context_.write == 0;
  const bool watched = door_.monitors > 0 || door_.pause.until > door_.world.Now();
  if (!silent || !plain || watched) return false;
  RefreshKeyspace();
  const placement::Keyspace* const keyspace = context_.keyspace;
  if (keyspace == nullptr || !user_->MayUseAll(keyspace->promise.name)) return false;
  if (context_.read != 0) return false;  // its owner has just said what reads ask for
  if (KindOf(keyspace->promise) == kKv) {
    residence.destination =
        IsSharded(*keyspace)
            ? ReactorOfSomeShard(door_, *keyspace, id)
            : node::OtherKvReactor(door_.directory, keyspace->promise.name).value_or(0);
    return !session_->read && door_.lanes->at(residence.destination)->own_reactor;
  }
  const bool leads_site = keyspace::HasSites(keyspace->promise) && HasCellsOnOtherLanes(*keyspace);
  if (KindOf(keyspace->promise) == kRegisters || leads_site) {
    residence.destination = door_.directory.ReactorOf(keyspace->shards.front().id);
    return !session_->read && door_.lanes->at(residence.destination)->own_reactor;
  }
  if (residence.lane == 0U) return false;
  const bool ranges = KindOf(keyspace->promise) == kRanges;
  if (ranges ? session_->read.has_value() : !HasCellsOnOtherLanes(*keyspace)) return false;
  if (!residence.lane) residence.lane = door_.residences->Join(*door_.lanes);
  residence.destination = *residence.lane;
  return residence.destination != 0;
}

bool Connection::HasCellsOnOtherLanes(const placement::Keyspace& keyspace) const {
  if ((KindOf(keyspace.promise) & kCells) == 0 || keyspace.promise.read > 1) return false;
  const bool all_here = std::ranges::all_of(keyspace.shards, [&](const placement::Shard& shard) {
    return door_.directory.IsOpen(keyspace, shard);
  });
  const bool spread = std::ranges::any_of(keyspace.shards, [&](const placement::Shard& shard) {
    return door_.place->shards->LaneOf(shard.id) != 0;
  });
  return all_here && spread;
}

Task<void> Connection::LiveElsewhere() {
  Residence& residence = *residence_;
  LaneDoor* const there = door_.lanes->at(residence.destination).get();
  auto stream = runtime::Depart(&stream_, door_.world, there->lane->world());
  if (stream == nullptr) {  // TLS, say
    residence.settled_after = kSettledAfterMax;
    co_return;
  }
  SettleInput();
  const auto seen = std::make_shared<Sighting>();
  seen->last_command_at = last_command_at.time_since_epoch().count();
  seen->last_command = last_command;
  residence.seen = seen;
  const std::uint64_t recalls = door_.residences->recalls();
  Traveller traveller{.stream = std::move(stream),
                      .input = {},
                      .id = id,
                      .database = database,
                      .keyspace_name = keyspace_name,
                      .protocol = context_.protocol,
                      .fresh_ms = context_.fresh_ms,
                      .no_touch = context_.no_touch,
                      .slow = door_.world.slow().threshold(),
                      .map_version = context_.map->version,
                      .recalls = recalls,
                      .seen = seen,
                      .cluster = cluster,
                      .write_epochs = write_epochs_};
  if (KindOf(context_.keyspace->promise) == kKv)
    traveller.log = context_.keyspace->shards.front().id;
  Result<Traveller> back =
      co_await runtime::Ask<Traveller>(door_.place->here().lane, there->lane, Instant::max(),
                                       [there, traveller = std::move(traveller)]() mutable {
                                         return ServeTraveller(there, std::move(traveller));
                                       });
  HearOfIt();
  residence.seen.reset();
  beside_input_ = beside_output_ = 0;
  if (back && back->stream != nullptr) {
    auto arrived = back->stream->Arrive(door_.world);
    if (arrived) stream_ = std::move(*arrived);
  }
  if (stream_ == nullptr) {
    closing_ = true;
    co_return;
  }
  if (closing_) co_return;
  write_epochs_ = std::move(back->write_epochs);
  Put(input_, back->input);
  CountInput();
  for (const auto& [log, revision] : back->revisions) {
    if (revision.empty()) session_->unnoted.insert(log);
    session_->seen[log].Join(revision);
  }
  const bool called =
      door_.residences->recalls() != recalls || door_.directory.map() != context_.map;
  if (!called) residence.settled_after = std::min(2 * residence.settled_after, kSettledAfterMax);
}

void Connection::EndElsewhere(bool drain) {
  LaneDoor* const there = door_.lanes->at(residence_->destination).get();
  there->lane->Post([there, drain, id = id] {
    const auto found = there->state->connections.find(id);
    if (found == there->state->connections.end()) return;  // it is on its way back
    drain ? found->second->Drain() : found->second->Close();
  });
}

std::size_t Connection::lane() const { return away() ? residence_->destination : 0; }

void Connection::HearOfIt() {
  if (!away()) return;
  const Sighting& seen = *residence_->seen;
  last_command_at = Instant(Instant::duration(seen.last_command_at));
  last_command = seen.last_command;
  beside_input_ = seen.input_capacity;
  beside_output_ = seen.output_bytes;
}

Context Connection::ContextOf(const Command& command) {
  RefreshKeyspace();
  Context context = context_;
  context.command = &command;
  context.client = id;
  context.transaction = nullptr;
  context.blocked = nullptr;
  return context;
}

Task<void> DoorState::FollowUsers() {
  for (;;) {
    if (!options.access->Current()) residences->Recall();
    co_await runtime::Sleep(world.executor(), kLookAtUsers);
  }
}

// -- on another lane

void Connection::Arrive(Traveller traveller) {
  database = traveller.database;
  keyspace_name = traveller.keyspace_name;
  cluster = traveller.cluster;
  write_epochs_ = std::move(traveller.write_epochs);
  context_.protocol = traveller.protocol;
  context_.fresh_ms = traveller.fresh_ms;
  context_.no_touch = traveller.no_touch;
  door_.world.slow().SetThreshold(traveller.slow);
  traveller_ = std::make_unique<Traveller>(std::move(traveller));
}

bool Connection::MustGoBack() const {
  if (parser_.wanted() > InputBuffer::kChunkMax) return true;
  if (leaving_) return true;
  if (COT_MIGRATION_MUTANT(kStayAway)) return false;
  return door_.place->first().state->residences->recalls() != traveller_->recalls ||
         door_.directory.map()->version != traveller_->map_version;
}

void Connection::TellSighting() {
  Sighting& seen = *traveller_->seen;
  seen.last_command_at.store(last_command_at.time_since_epoch().count(), std::memory_order_relaxed);
  seen.last_command.store(last_command, std::memory_order_relaxed);
  seen.input_capacity.store(input_.capacity(), std::memory_order_relaxed);
  seen.output_bytes.store(output_bytes(), std::memory_order_relaxed);
}

Traveller Connection::GoBack() {
  Traveller back;
  if (!leaving_ || closing_) return back;
  back.write_epochs = std::move(write_epochs_);
  if (traveller_->log != ShardId()) {
    // Without its replica, or after another node has responded, the revision is not known.
    const placement::ClusterMapPtr map = door_.directory.map();
    const placement::Keyspace* const keyspace = map->KeyspaceOf(traveller_->log);
    clock::VersionVector& shown = back.revisions[traveller_->log];
    if (keyspace != nullptr && IsSharded(*keyspace)) {
      for (const placement::Shard& shard : keyspace->shards) back.revisions[shard.id] = {};
    } else if (keyspace != nullptr && session_->unnoted.empty()) {
      const auto status =
          node::KvClient(door_.world, door_.directory, keyspace->promise.name).status();
      if (status) {
        shown = session_->seen[traveller_->log];
        shown.Join(session::AtRevision(static_cast<std::uint64_t>(status->revision)));
      }
    }
  }
  back.stream = runtime::Depart(&stream_, door_.world, door_.place->first().lane->world());
  if (!COT_MIGRATION_MUTANT(kLeaveInput)) back.input = input_.unread();
  return back;
}

Task<Result<Traveller>> ServeTraveller(LaneDoor* there, Traveller traveller) {
  DoorState& door = *there->state;
  COT_CO_ASSIGN(auto stream, traveller.stream->Arrive(door.world));
  Connection connection(door, traveller.id, std::move(stream));
  connection.Arrive(std::move(traveller));
  co_await connection.Run();
  door.TellFirstLane();  // before the connection can ask there
  co_return connection.GoBack();
}

void DoorState::TellFirstLane() {
  if (stats.commands + stats.input_bytes + stats.output_bytes + stats.expired_keys == 0) return;
  place->first().lane->Post(
      [first = &place->first(), done = std::exchange(stats, {}), counts = records.Take()] {
        first->state->stats += done;
        first->state->records.Add(counts);
      });
}

Task<void> DoorState::TellFirstLaneAgain() {
  for (;;) {
    co_await runtime::Sleep(world.executor(), kTell);
    TellFirstLane();
  }
}

}  // namespace coterie::door::redis
