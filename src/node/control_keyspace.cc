#include "node/control_keyspace.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "clock/wall_interval.h"
#include "node/control/apply.h"
#include "node/control/apply_schema.h"
#include "node/control/founding.h"
#include "node/control/hold_names.h"
#include "node/control/removed_accounts.h"
#include "node/control/shard_limit.h"
#include "node/control/users_codec.h"
#include "node/control_catch_up.h"
#include "node/feed/map_feed.h"
#include "node/host/advertised.h"
#include "node/host/join.h"
#include "node/host/peer_keys.h"
#include "node/settings/history_hold.h"
#include "placement/data_centers.h"
#include "placement/plan.h"
#include "resilience/backoff.h"
#include "security/scram.h"

namespace coterie::node {

namespace {
constexpr Duration kPatience = 5s;
constexpr Duration kLook = 1s;

/// Whether a founder has reported a version below `wanted`. One that is still down does not
/// count: a majority must be able to start the cluster.
bool HasOlderFounder(const std::vector<placement::NodeInfo>& founders,
                     const ControlKeyspace::KnownByAll& known_by_all, std::uint32_t wanted) {
  return std::ranges::any_of(founders, [&](const placement::NodeInfo& founder) {
    placement::ClusterMap alone;
    alone.nodes.emplace(founder.id, founder);
    const std::uint32_t version = known_by_all(alone);
    return version != 0 && version < wanted;
  });
}
}  // namespace

ControlKeyspace::ControlKeyspace(runtime::World& world, const NodeConfig& config, NodeId self,
                                 std::uint64_t cluster_id,
                                 std::vector<placement::NodeInfo> founders, ControlState& state,
                                 RaftGroup& group, MapFeed& feed, Peers& peers, HasVote has_vote,
                                 KnownByAll known_by_all)
    : world_(world),
      config_(config),
      self_(self),
      cluster_id_(cluster_id),
      founders_(std::move(founders)),
      state_(state),
      group_(group),
      feed_(feed),
      peers_(peers),
      has_vote_(std::move(has_vote)),
      known_by_all_(std::move(known_by_all)) {}

void ControlKeyspace::Start(PeerKeys* keys) {
  keys_ = keys;
  scope_.Spawn(LeadLoop());
  scope_.Spawn(AnnounceLoop());
  scope_.Spawn(HoldLoop());
}

runtime::Task<Result<NodeId>> ControlKeyspace::Propose(std::string command, Instant deadline) {
  COT_CO_ASSIGN(const ControlClient::Applied made,
                co_await feed_.client().Propose(std::move(command), deadline));
  while (state_.map()->version < made.version) {
    const bool notified = co_await state_.changed().WaitUntil(deadline);
    if (!notified && state_.map()->version < made.version) {
      co_return FailUnknown(ErrorCode::kTimedOut, "the change is made, and not durable here yet");
    }
  }
  co_return made.node;
}

namespace {
Status Only(Result<NodeId> result) {
  if (!result) return std::unexpected(std::move(result.error()));
  return Ok();
}

/// A drop may be an accident, so an archiver gets some time to read the last writes.
runtime::Task<void> AwaitArchiver(runtime::World* world, ControlKeyspace* control, std::string name,
                                  Instant deadline) {
  constexpr Duration kWaitMax = 5s;
  constexpr std::uint64_t kLeaseMs = 10'000;
  const auto is_of_archive = [&name](const HistoryHold& hold) {
    return hold.keyspace == name && hold.name.starts_with(kArchiveHoldPrefix);
  };
  if (std::ranges::none_of(HistoryHoldsOf(*control->policy(), name), is_of_archive)) co_return;
  const Instant until = world->Now() + std::min<Duration>(kWaitMax, (deadline - world->Now()) / 2);
  const HistoryHold hold{.keyspace = name,
                         .name = std::string(kDropHold),
                         .from = 1,
                         .expires_ms = clock::MiddleMs(world->DateNow()) + kLeaseMs};
  const Status announced = co_await control->Set(hold.setting(), hold.value(), until);
  while (announced && control->policy()->settings.contains(hold.setting())) {
    const bool changed = co_await control->changed().WaitUntil(until);
    if (!changed) break;
  }
}
}  // namespace

runtime::Task<Status> ControlKeyspace::ProposeCommand(std::string command, Instant deadline) {
  auto done = co_await Propose(std::move(command), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::CreateKeyspace(keyspace::Promise promise, Instant deadline) {
  control::Command command;
  ToProto(promise, command.mutable_create_keyspace());
  if (command.ByteSizeLong() > kDeclarationBytesMax) {
    co_return Fail(ErrorCode::kTooLarge, "The split keys of a new keyspace exceed 3 MiB together.");
  }
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::DropKeyspace(std::string name, Instant deadline) {
  co_await AwaitArchiver(&world_, this, name, deadline);
  control::Command command;
  command.set_drop_keyspace(std::move(name));
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::ChangeSchema(std::string keyspace, ShardId first_shard,
                                                    placement::TableSchema schema,
                                                    std::string dropped_table, Instant deadline) {
  control::Command command;
  command.mutable_change_schema()->set_keyspace(std::move(keyspace));
  command.mutable_change_schema()->set_first_shard(first_shard.value);
  command.mutable_change_schema()->set_dropped_table(std::move(dropped_table));
  ToProto(schema, command.mutable_change_schema()->mutable_schema());
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Result<NodeId>> ControlKeyspace::AddNode(placement::NodeInfo info, Instant deadline) {
  control::Command command;
  ToProto(info, command.mutable_add_node()->mutable_node());
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return done;
}

runtime::Task<Status> ControlKeyspace::DrainNode(NodeId node, Instant deadline) {
  control::Command command;
  command.set_drain_node(node.value);
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::RemoveNode(NodeId node, Instant deadline) {
  control::Command command;
  command.set_remove_node(node.value);
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::ReportReplica(ShardId shard, Epoch epoch, NodeId node,
                                                     Instant deadline) {
  control::Command command;
  command.mutable_report_replica()->set_shard(shard.value);
  command.mutable_report_replica()->set_epoch(epoch.value);
  command.mutable_report_replica()->set_node(node.value);
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::ChangeLeadership(ShardId shard, primary::Change change,
                                                        Instant deadline) {
  control::Command command;
  command.mutable_change_leadership()->set_shard(shard.value);
  ToProto(change, command.mutable_change_leadership());
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  co_return Only(std::move(done));
}

runtime::Task<std::string> ControlKeyspace::CatchUpOthers(Instant deadline) {
  // The rest of the time is for the change itself, or for the error to reach the client.
  const Instant give_up = world_.Now() + std::min<Duration>((deadline - world_.Now()) / 4 * 3, 10s);
  const std::vector<std::string> missing =
      co_await CatchUpAllNodes(&world_, &peers_, state_.map(), self_, give_up);
  co_return fmt::to_string(fmt::join(missing, ", "));
}

// Any process can pose as a member until the map has its key. A member that has the newest map
// announces its key at once.
runtime::Task<std::string> ControlKeyspace::CatchUpWithKeys(Instant deadline) {
  std::string missing = co_await CatchUpOthers(deadline);
  if (!missing.empty()) co_return missing;
  const Instant give_up = world_.Now() + (deadline - world_.Now()) / 2;
  while (HasFeature(state_.map()->active_version, Feature::kNodeKeys)) {
    std::vector<std::string> keyless;
    for (const auto& [id, info] : state_.map()->nodes) {
      if (info.public_key.empty()) keyless.push_back(info.name);
    }
    if (keyless.empty()) break;
    const bool changed = co_await state_.changed().WaitUntil(give_up);
    if (!changed) co_return fmt::to_string(fmt::join(keyless, ", "));
  }
  co_return std::string();
}

runtime::Task<Status> ControlKeyspace::ReplaceUsers(access::UsersPtr next, Instant deadline) {
  // A node that misses this change and restarts cut off would serve without a login.
  const bool enables = next->enabled && !state_.users()->enabled;
  if (enables) {
    const std::string missing = co_await CatchUpWithKeys(deadline);
    if (!missing.empty()) {
      co_return Fail(ErrorCode::kInvalidArgument,
                     fmt::format("Authentication can be enabled only while all nodes are "
                                 "reachable. Start or remove {} first.",
                                 missing));
    }
  }
  const access::UsersPtr from = state_.users();
  if (from->revision != next->revision) co_return Fail(ErrorCode::kStaleEpoch, "users");
  // The marks come first in the log, so that no node sees a removal without its mark.
  const auto marks = NeededRemovalMarks(*from, *next, static_cast<std::int64_t>(DateSeconds()));
  for (const auto& [mark, date_s] : marks) {
    if (RemovalDate(*state_.policy(), mark) >= date_s) continue;
    const SettingName setting{"", mark};
    COT_CO_TRY(co_await Set(setting, std::to_string(date_s), deadline));
  }
  control::Command command;
  ToProto(*from, *next, command.mutable_change_users());
  auto done = co_await Propose(command.SerializeAsString(), deadline);
  if (done && enables) {
    const std::string missing = co_await CatchUpOthers(deadline);
    if (!missing.empty()) {
      co_return FailUnknown(ErrorCode::kTimedOut,
                            fmt::format("Authentication is enabled, but may not be in force on {} "
                                        "until it reaches the other nodes.",
                                        missing));
    }
  }
  // Tokens are dated in seconds, and one that is issued after the response must be accepted.
  if (done && !marks.empty() && world_.Now() + 1s < deadline)
    co_await runtime::Sleep(world_.executor(), 1s);
  co_return Only(std::move(done));
}

runtime::Task<Status> ControlKeyspace::Set(SettingName setting, std::string value,
                                           Instant deadline) {
  control::Command command;
  command.mutable_change_setting()->set_keyspace(std::move(setting.keyspace));
  command.mutable_change_setting()->set_name(std::move(setting.name));
  command.mutable_change_setting()->set_value(std::move(value));
  co_return co_await ProposeCommand(command.SerializeAsString(), deadline);
}

runtime::Task<Status> ControlKeyspace::UndrainNode(NodeId node, Instant deadline) {
  control::Command command;
  command.set_undrain_node(node.value);
  return ProposeCommand(command.SerializeAsString(), deadline);
}

runtime::Task<Status> ControlKeyspace::AddJoinToken(std::string digest, std::uint64_t until_s,
                                                    Instant deadline) {
  control::Command command;
  command.mutable_add_join_token()->set_digest(std::move(digest));
  command.mutable_add_join_token()->set_until_s(until_s);
  command.mutable_add_join_token()->set_now_s(DateSeconds());
  return ProposeCommand(command.SerializeAsString(), deadline);
}

runtime::Task<Status> ControlKeyspace::Revoke(std::string name, std::uint64_t before_s,
                                              Instant deadline) {
  control::Command command;
  command.mutable_revoke()->set_name(std::move(name));
  command.mutable_revoke()->set_before_s(before_s);
  return ProposeCommand(command.SerializeAsString(), deadline);
}

std::uint64_t ControlKeyspace::DateSeconds() { return clock::MiddleMs(world_.DateNow()) / 1000; }

Control::Leader ControlKeyspace::leader() const { return feed_.follower().leader(); }

runtime::Task<Status> ControlKeyspace::Newest(Instant deadline) {
  COT_CO_TRY(co_await Recent(Duration::zero(), deadline));
  co_return Ok();
}

runtime::Task<Result<Duration>> ControlKeyspace::Recent(Duration age_max, Instant deadline) {
  const Instant called = world_.Now();
  if (!feed_.follower().active()) age_max = Duration::zero();
  COT_CO_ASSIGN(const ControlClient::Newest newest,
                co_await feed_.client().Barrier(age_max, deadline));
  while (state_.map()->version < newest.version) {
    const bool notified = co_await state_.changed().WaitUntil(deadline);
    if (!notified && state_.map()->version < newest.version) {
      co_return Fail(ErrorCode::kTimedOut, "map");
    }
  }
  co_return std::max(called - newest.at, Duration::zero());
}

std::string OperatorControl::DigestOf(std::string_view secret) {
  return security::Sign("coterie join token", secret);
}

runtime::Task<Result<std::string>> ControlKeyspace::OnJoin(std::string body, Instant deadline) {
  control::AddNode asked;
  const bool readable = asked.ParseFromString(body);
  auto admitted = co_await Admit(std::move(body), deadline);
  const Status taken = admitted ? Ok() : Status(std::unexpected(admitted.error()));
  // A request without a name only tests the cluster's version (host/join.cc).
  if (readable && asked.has_node() && asked_)
    asked_(asked.node().name(), asked.node().peer(), taken);
  co_return admitted;
}

runtime::Task<Result<std::string>> ControlKeyspace::Admit(std::string body, Instant deadline) {
  control::Command command;
  if (!command.mutable_add_node()->ParseFromString(body)) co_return Fail(ErrorCode::kMalformed);
  if (command.add_node().token() == 0) co_return Fail(ErrorCode::kInvalidArgument, "no token");
  if (command.add_node().version() < std::max(state_.map()->active_version, kPreviousVersion))
    co_return Fail(ErrorCode::kNewerCommand);
  command.mutable_add_node()->clear_version();
  command.DiscardUnknownFields();
  COT_CO_TRY(co_await Newest(deadline));  // this node may not know yet that a token is needed
  const bool lacks_token = command.add_node().join_token().empty() &&
                           AuthenticationNeedsJoinToken(config_, state_.users()->enabled);
  // Only the state machine can tell whether the node is expected, or is repeating its request. It
  // refuses any other that has an unknown token.
  if (lacks_token) command.mutable_add_node()->set_join_token("none");
  command.mutable_add_node()->mutable_node()->clear_id();
  if (!command.add_node().join_token().empty()) {
    command.mutable_add_node()->set_join_token(DigestOf(command.add_node().join_token()));
    command.mutable_add_node()->set_now_s(DateSeconds());
  }
  // It says the rest itself once it may.
  placement::NodeInfo info = FromProto(command.add_node().node());
  info.dead = false;
  const auto label = info.addresses.extract(kJoinDataCenterEntry);
  info.data_center = label ? label.mapped() : "";
  info.encrypts = info.addresses.erase(kJoinEncryptsEntry) > 0;
  if (!info.encrypts && placement::AllNodesEncrypt(*state_.map())) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "Every node of this cluster encrypts its files, so a new node needs "
                   "encryption_key_file or encryption_key_command.");
  }
  const std::string public_key = info.public_key;
  if (!HasFeature(state_.map()->active_version, Feature::kNodeKeys)) {
    info.public_key.clear();
  } else if (public_key.size() != security::kPublicKeyBytes) {
    co_return Fail(ErrorCode::kInvalidArgument, "A new node must send its public key.");
  }
  command.mutable_add_node()->clear_node();
  ToProto(info, command.mutable_add_node()->mutable_node());
  auto id = co_await Propose(command.SerializeAsString(), deadline);
  if (!id && lacks_token && id.error().code == ErrorCode::kPermissionDenied) {
    id.error().message =
        "Authentication is enabled, so a node without a certificate needs a join token. Create "
        "one with `coterie node token`, and pass it with --join-token.";
  }
  if (!id) co_return std::unexpected(std::move(id.error()));
  control::JoinReply reply;
  reply.set_node(id->value);
  reply.set_cluster_id(cluster_id_);
  if (keys_ != nullptr && public_key.size() == security::kPublicKeyBytes) {
    reply.set_vouchers(keys_->VouchFor(*id, public_key));
  }
  ToProto(AddressBookOf(*state_.map()), reply.mutable_map());
  co_return reply.SerializeAsString();
}

std::string ControlKeyspace::BootstrapCommand() const {
  control::Command command;
  control::Bootstrap* const bootstrap = command.mutable_bootstrap();
  for (const placement::NodeInfo& info : founders_) ToProto(info, bootstrap->add_nodes());
  const std::vector<keyspace::Promise>& keyspaces = config_.default_keyspaces;
  const auto main = std::ranges::find(keyspaces, kMainKeyspace, &keyspace::Promise::name);
  AddMainEntry(main == keyspaces.end() ? kLegacyMainDatabase : main->redis_database, bootstrap);
  for (const keyspace::Promise& promise : keyspaces) {
    if (promise.name != kMainKeyspace) ToProto(promise, bootstrap->add_keyspaces());
  }
  const bool held = held_version() != 0 && held_version() < config_.version;
  const bool older = held || HasOlderFounder(founders_, known_by_all_, config_.version);
  bootstrap->set_version(older ? kPreviousVersion : config_.version);
  return command.SerializeAsString();
}

// Whatever this node leads for was decided from its own applied map, which may be behind: every
// command names what it rests on, and is refused by the state machine if that has changed.
runtime::Task<Status> ControlKeyspace::Advance() {
  const placement::ClusterMapPtr map = state_.map();
  const Instant deadline = world_.Now() + kPatience;
  if (map->version == 0) {
    if (founders_.empty()) co_return Ok();
    co_return co_await ProposeCommand(BootstrapCommand(), deadline);
  }
  COT_CO_TRY(co_await AdvanceVersion(deadline));
  for (const NodeId id : placement::Drained(*map)) {
    if (has_vote_(id) || Retains(id)) continue;
    control::Command command;
    command.set_forget_node(id.value);
    auto done = co_await Propose(command.SerializeAsString(), deadline);
    // It has got a replica meanwhile: later.
    if (!done && done.error().code != ErrorCode::kInvalidArgument) co_return Only(std::move(done));
  }
  co_return Ok();
}

runtime::Task<void> ControlKeyspace::LeadLoop() {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    if (!group_.replica().status().leading) {
      co_await group_.replica().leadership_changed().Wait();
      continue;
    }
    auto advanced = co_await Advance();
    if (!advanced) {
      world_.log().Warn("control", "{}", Describe(advanced.error()));
      co_await runtime::Sleep(world_.executor(), backoff.Next());
      continue;
    }
    backoff.Reset();
    const Instant next = world_.Now() + kLook;
    co_await state_.changed().WaitUntil(next);
  }
}

// The configuration that a cluster starts with need not know every door of every node: each node
// says itself where its doors are.
runtime::Task<void> ControlKeyspace::AnnounceLoop() {
  const placement::NodeInfo own = SelfInfo(config_);
  for (;;) {
    const placement::ClusterMapPtr map = state_.map();
    const auto self = map->nodes.find(self_);
    // A node that replays the log passes through old maps, which lack most of these fields.
    if (self != map->nodes.end() && map->active_version >= kPreviousVersion) {
      placement::NodeInfo wanted = self->second;
      wanted.dead = false;
      if (!IsWildcard(AdvertisedPeer(config_).host)) wanted.peer = own.peer;
      wanted.addresses = own.addresses;
      if (!own.failure_domain.empty()) wanted.failure_domain = own.failure_domain;
      wanted.encrypts = HasEncryptionKey(config_);
      if (keys_ != nullptr && HasFeature(map->active_version, Feature::kNodeKeys)) {
        wanted.public_key = keys_->public_key();
      }
      const bool relabeled = !config_.data_center.empty() &&
                             config_.data_center != placement::DataCenterOf(wanted);
      if (relabeled && placement::IsBoundToDataCenter(*map, self_)) {
        world_.log().Warn("control",
                          "this node stays in data center {} while it has replicas that were "
                          "placed there; drain it first",
                          placement::DataCenterOf(wanted));
      } else if (relabeled) {
        wanted.data_center = config_.data_center;
      }
      if (wanted == self->second) {
        co_await state_.changed().Wait();
        continue;
      }
      const Instant deadline = world_.Now() + kPatience;
      auto told = co_await AddNode(wanted, deadline);
      if (!told) {
        world_.log().Warn("control", "announcing this node: {}", Describe(told.error()));
        // The key must not wait for an address that another node has.
        placement::NodeInfo keyed = self->second;
        keyed.public_key = wanted.public_key;
        if (keyed != self->second) (void)co_await AddNode(keyed, world_.Now() + kPatience);
        co_await runtime::Sleep(world_.executor(), kLook);
      }
      continue;
    }
    co_await state_.changed().Wait();
  }
}

}  // namespace coterie::node
