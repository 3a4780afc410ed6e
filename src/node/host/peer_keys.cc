#include "node/host/peer_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/coding.h"
#include "base/feature.h"
#include "node/host/join.h"
#include "runtime/disk.h"
#include "runtime/seeded_entropy.h"
#include "runtime/sync.h"
#include "security/scram.h"

namespace coterie::node {
namespace {

constexpr const char* kNodeKeyFile = "/node-key";
constexpr const char* kVouchersFile = "/vouchers";
constexpr const char* kPeerKeysFile = "peer-keys";
constexpr std::size_t kKeyFileBytesMax = std::size_t{16} << 10U;
/// Bounds the bytes written while the nodes of a large cluster announce their keys.
constexpr Duration kStorePausePerNode = 20ms;
constexpr Duration kStoreRetryPause = 10s;

runtime::Task<Status> WriteWithChecksum(runtime::Disk* disk, std::string path, std::string body) {
  std::string content;
  PutFixed32(content, Crc32c(body));
  co_return co_await runtime::ReplaceFile(*disk, std::move(path), content + body);
}

/// "": there is no such file.
runtime::Task<Result<std::string>> ReadWithChecksum(runtime::Disk* disk, std::string path) {
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(path));
  if (!exists) co_return std::string();
  COT_CO_ASSIGN(const std::string content,
                co_await runtime::ReadFile(*disk, path, kKeyFileBytesMax));
  std::string_view body = content;
  const auto checksum = GetFixed32(body);
  if (!checksum || body.empty() || *checksum != Crc32c(body)) {
    co_return Fail(ErrorCode::kCorruptState, path);
  }
  co_return std::string(body);
}

std::string VoucherText(const peer::Voucher& voucher) {
  return fmt::format("coterie voucher {} {}", voucher.node(), voucher.public_key());
}

bool HasNodeKeys(const placement::ClusterMap& map) {
  return HasFeature(map.active_version, Feature::kNodeKeys);
}

placement::ClusterMap OnlyKeysOf(const placement::ClusterMap& map) {
  placement::ClusterMap keys;
  keys.version = map.version;
  keys.active_version = map.active_version;
  keys.next_node = map.next_node;
  for (const auto& [id, info] : map.nodes) {
    keys.nodes.emplace(
        id, placement::NodeInfo{.id = id, .name = {}, .peer = {}, .public_key = info.public_key});
  }
  return keys;
}

std::string UnpredictableBytes(runtime::World& world, std::size_t count) {
  auto* const seeded = dynamic_cast<runtime::SeededEntropy*>(&world);
  return seeded != nullptr ? seeded->SeededBytes(count) : security::RandomBytes(count);
}

}  // namespace

runtime::Task<Result<security::SigningKey>> LoadNodeKey(runtime::World* world,
                                                        std::string data_dir) {
  runtime::Disk* const disk = &world->disk();
  const std::string path = data_dir + kNodeKeyFile;
  COT_CO_ASSIGN(const std::string seed, co_await ReadWithChecksum(disk, path));
  auto key = security::SigningKey::Read(
      seed.empty() ? UnpredictableBytes(*world, security::kSeedBytes) : seed);
  if (!key) co_return Fail(ErrorCode::kCorruptState, path);
  // Written at each start, as the identity is. A crash may have left a name that does not last, and
  // an earlier release that turned encryption on has left this file in plain text.
  COT_CO_TRY(co_await WriteWithChecksum(disk, path, key->seed()));
  co_return key;
}

runtime::Task<Status> WriteVouchers(runtime::Disk* disk, std::string data_dir,
                                    std::string vouchers) {
  if (vouchers.empty()) co_return Ok();
  co_return co_await WriteWithChecksum(disk, data_dir + kVouchersFile, std::move(vouchers));
}

runtime::Task<Result<std::unique_ptr<PeerKeys>>> PeerKeys::Open(runtime::World* world,
                                                                std::string data_dir, NodeId self,
                                                                placement::ClusterMapPtr map) {
  runtime::Disk* const disk = &world->disk();
  COT_CO_ASSIGN(security::SigningKey key, co_await LoadNodeKey(world, data_dir));
  auto keys = std::make_unique<PeerKeys>(*world, data_dir, self, std::move(key));
  // Only a peer whose map is older than this node needs them.
  auto vouchers = co_await ReadWithChecksum(disk, data_dir + kVouchersFile);
  if (!vouchers) world->log().Warn("node", "starting without {}", vouchers.error().message);
  keys->vouchers_ = std::move(vouchers).value_or("");
  auto stored = co_await ReadBook(*disk, data_dir, kPeerKeysFile);
  if (!stored && map == nullptr) co_return std::unexpected(std::move(stored.error()));
  if (stored) {
    keys->map_ = std::make_shared<const placement::ClusterMap>(std::move(*stored));
  } else {
    world->log().Warn("node", "replacing {}", stored.error().message);
  }
  if (map != nullptr) keys->Follow(std::move(map));
  const std::string* const recorded = keys->KeyOf(self);
  if (recorded != nullptr && !recorded->empty() && *recorded != keys->public_key()) {
    world->log().Error("node",
                       "{}{} is not the key that the cluster has for this node, so the other nodes "
                       "refuse it: restore that file, or replace the node",
                       data_dir, kNodeKeyFile);
  }
  co_return keys;
}

PeerKeys::PeerKeys(runtime::World& world, std::string data_dir, NodeId self,
                   security::SigningKey key)
    : world_(world),
      data_dir_(std::move(data_dir)),
      self_(self),
      key_(std::move(key)),
      map_(std::make_shared<const placement::ClusterMap>()) {}

void PeerKeys::Follow(placement::ClusterMapPtr map) {
  if (map->version <= map_->version) return;
  const placement::ClusterMapPtr before = std::exchange(map_, std::move(map));
  if (!HasNodeKeys(*map_)) return;
  bool changed = !HasNodeKeys(*before) || before->next_node != map_->next_node;
  placement::NodeMap::ForEachChange(
      before->nodes, map_->nodes,
      [&](NodeId id, const placement::NodeInfo* was, const placement::NodeInfo* is) {
        if (is == nullptr && !was->public_key.empty()) removed_[id] = was->public_key;
        if (was == nullptr || is == nullptr || was->public_key != is->public_key) changed = true;
      });
  if (!changed) return;
  RevokeContradicted();
  unstored_ = true;
  if (storing_.empty()) storing_.Spawn(StoreLoop());
}

runtime::Task<void> PeerKeys::StoreLoop() {
  while (std::exchange(unstored_, false)) {
    const Status stored =
        co_await WriteBook(world_.disk(), data_dir_, OnlyKeysOf(*map_), kPeerKeysFile);
    Duration pause = kStorePausePerNode * static_cast<std::int64_t>(map_->nodes.size());
    if (!stored) {
      world_.log().Warn("node", "storing the keys of the nodes: {}", Describe(stored.error()));
      unstored_ = true;
      pause += kStoreRetryPause;
    }
    co_await runtime::Sleep(world_.executor(), pause);
  }
}

std::string PeerKeys::NewNonce(std::size_t bytes) const {
  return UnpredictableBytes(world_, bytes);
}

peer::Proof PeerKeys::Prove(std::string_view transcript) const {
  peer::Proof proof;
  proof.set_node(self_.value);
  proof.set_public_key(public_key());
  proof.set_signature(key_.Sign(transcript));
  proof.set_vouchers(vouchers_);
  return proof;
}

std::string PeerKeys::VouchFor(NodeId node, const std::string& public_key) const {
  peer::Vouchers vouchers;
  if (!vouchers.ParseFromString(vouchers_)) vouchers.Clear();
  if (vouchers.chain_size() >= kVouchersMax) vouchers.mutable_chain()->DeleteSubrange(0, 1);
  peer::Voucher* const voucher = vouchers.add_chain();
  voucher->set_signer(self_.value);
  voucher->set_node(node.value);
  voucher->set_public_key(public_key);
  voucher->set_signature(key_.Sign(VoucherText(*voucher)));
  return vouchers.SerializeAsString();
}

const std::string* PeerKeys::KeyOf(NodeId node) const {
  const auto found = map_->nodes.find(node);
  return found == map_->nodes.end() ? nullptr : &found->second.public_key;
}

bool PeerKeys::IsConfirmed(const peer::Proof& claim) const {
  const std::string* const key = KeyOf(NodeId(claim.node()));
  return key != nullptr && !key->empty() && *key == claim.public_key();
}

Status PeerKeys::Check(const peer::Proof& claim) const {
  if (!HasNodeKeys(*map_)) return Ok();
  const NodeId node(claim.node());
  if (node == NodeId()) {
    for (const auto& [id, info] : map_->nodes) {
      if (info.public_key.empty()) return Ok();
    }
    return Fail(ErrorCode::kNodeKeyRefused, "The peer has not proved that it is a node.");
  }
  if (const std::string* const key = KeyOf(node)) {
    if (key->empty() || *key == claim.public_key()) return Ok();
  } else if (node.value < map_->next_node) {
    const auto removed = removed_.find(node);
    if (removed != removed_.end() && removed->second == claim.public_key()) return Ok();
    return Fail(ErrorCode::kRemovedNode, fmt::format("node {}", node.value));
  } else if (IsVouchedFor(claim)) {
    return Ok();
  }
  return Fail(ErrorCode::kNodeKeyRefused,
              fmt::format("The peer has not proved that it has the key of node {}.", node.value));
}

// A node that was down may have to get its next map from one that has joined since. The first
// admission on the way to that node was by a member of the map that this node has.
bool PeerKeys::IsVouchedFor(const peer::Proof& claim) const {
  peer::Vouchers vouchers;
  if (!vouchers.ParseFromString(claim.vouchers()) || vouchers.chain_size() > kVouchersMax) {
    return false;
  }
  const std::string* key = nullptr;
  std::uint64_t node = 0;
  for (const peer::Voucher& voucher : vouchers.chain()) {
    if (voucher.node() < map_->next_node) {  // the map knows better, so the chain begins after it
      key = nullptr;
      node = 0;
      continue;
    }
    if (key == nullptr) key = KeyOf(NodeId(voucher.signer()));
    if (key == nullptr) return false;
    // Any process can still pose as a member whose key is unknown, so this opens nothing more.
    const bool unverifiable = node == 0 && key->empty();
    if (!unverifiable && !security::IsSignedBy(*key, VoucherText(voucher), voucher.signature())) {
      return false;
    }
    key = &voucher.public_key();
    node = voucher.node();
  }
  return key != nullptr && node == claim.node() && *key == claim.public_key();
}

PeerKeys::Revoked PeerKeys::Watch(peer::Proof claim, bool ends_at_removal) {
  std::erase_if(watched_, [](const Watched& one) { return one.revoked.expired(); });
  auto revoked = std::make_shared<std::atomic<bool>>(false);
  watched_.push_back(
      {.claim = std::move(claim), .ends_at_removal = ends_at_removal, .revoked = revoked});
  return revoked;
}

void PeerKeys::RevokeContradicted() {
  for (const Watched& one : watched_) {
    const auto revoked = one.revoked.lock();
    if (revoked == nullptr) continue;
    const bool removed = one.ends_at_removal && removed_.contains(NodeId(one.claim.node()));
    if (removed || !Check(one.claim)) *revoked = true;
  }
}

}  // namespace coterie::node
