#pragma once

#include <cstddef>
#include <cstdint>

namespace coterie::node {

/// Every frame type between nodes. Numbers never change. PeerEndpoint::OnFrame has a case for each,
/// so a number that is used twice does not compile.
enum class FrameType : std::uint16_t {
  kHello = 1,
  kRaft = 2,
  kCall = 3,
  kReply = 4,
  kPing = 5,
  kPong = 6,
  kGossip = 7,     ///< membership: SWIM messages
  kMutations = 8,  ///< leaderless: a batch of mutations
  kMutationAcks = 9,
  kPublish = 10,       ///< PUBLISH to subscribers on other nodes
  kRefusal = 11,       ///< why a connection is not taken, and its end
  kPbft = 12,          ///< a shard, then a message of consensus/pbft
  kBulkHello = 13,     ///< the first frame of a bulk connection: a Hello
  kReactorHello = 14,  ///< the first frame from a reactor other than the first
  kSiteLeaders = 17,   ///< replication/multi_leader/wire.h
  kGoodbye = 24,       ///< ends an idle connection, which is no loss
  kChallenge = 25,     ///< the nonce of the node that accepts (handshake.h); since version 13
  kProof = 26,         ///< a peer::Proof; since version 13
};

/// A reply up to this size fits into a frame. Only Method::kRedisCommand may have larger ones.
inline constexpr std::size_t kWholeReplyBytesMax = std::size_t{63} << 20;

/// Every RPC between nodes. Numbers never change. IsShardMethod has a case for each, so a number
/// that is used twice does not compile.
enum class Method : std::uint32_t {
  kForwardProposal = 1,
  kReadIndex = 2,
  kLeaseRenew = 3,
  kLeaseRemaining = 4,
  kSnapshotChunk = 5,
  kControl = 6,       ///< a change of the control keyspace, by one that has no replica: to join
  kPaxos = 7,         ///< prepare and accept
  kCells = 8,         ///< leaderless: whole cells, dot ranges, digests
  kRedisCommand = 9,  ///< a command passed to a node that can run it
  kPaxosKeys = 10,
  kPaxosRecall = 11,        ///< what another acceptor has, asked by one that may have forgotten
  kPaxosPurge = 12,         ///< checks or removes the registers of deleted keys
  kLeaseCounts = 16,        ///< how long the leader lets leases live
  kSubscribers = 20,        ///< PUBLISH and PUBSUB: how many there are on the other node
  kFounding = 24,           ///< a machine with a new data directory asks whether it may begin
  kPrimaryLease = 28,       ///< whether a node still leads what it was told to lead
  kLostWrites = 29,         ///< a piece of LostTails::Export
  kRange = 32,              ///< a transaction's request to the leader of a range shard
  kPbft = 36,               ///< the keys and the state of a replica (node/pbft/wire.h)
  kStream = 40,             ///< a streams::Request
  kStreamLag = 41,          ///< StreamReplica::Lagging, as varints
  kStreamHandOver = 42,     ///< StreamReplica::HandOver to a node, as a varint
  kEvents = 48,             ///< an events::Request
  kRangeChanges = 52,       ///< a feed::Wanted, to any replica of a range shard
  kFeedPage = 53,           ///< a feed::Ask, to a node that has a replica of the keyspace
  kCellChanges = 54,        ///< a leaderless::ChangesRequest, to any replica
  kNotify = 56,             ///< SQL's NOTIFY
  kStatistics = 57,         ///< an SQL table has new statistics
  kCatalogLease = 58,       ///< revokes the leases on an SQL catalog
  kSqlActivity = 59,        ///< an activity::Request about a node's SQL sessions
  kQuotaUse = 60,           ///< what a node's replicas hold of a keyspace
  kLogEntries = 62,         ///< archived entries for a replica that catches up
  kBulkSnapshotChunk = 63,  ///< kSnapshotChunk on a bulk connection
  kTables = 64,             ///< a TableCall, to any replica
  kChunks = 65,             ///< fragments of files, by Transport::OpenStream
  kTableLocks = 68,         ///< a table_locks::Update
  kRelay = 69,              ///< an effects::Wake
  kMesh = 70,               ///< a mesh::PeerRequest
  kCompareReplica = 76,     ///< hashes a slice of a replica, or stops it
  kRebuild = 77,            ///< whether a damaged node may be rebuilt
  kMapFeed = 90,            ///< a map_feed::Request
  kEtcdCalls = 91,          ///< a map follower's etcd calls, by Transport::OpenStream
  kCatalogVersion = 92,     ///< a tree::VersionPoll about the stream catalog
  kMeshVersion = 93,        ///< a tree::VersionPoll about the service registry
  kPrimaryLeases = 94,      ///< a tree::LeaseRequests, for the control leader
  kLoadReport = 96,         ///< a load::Reports, for the control leader
  kReplyPart = 97,          ///< a part of the reply to the receiver's call
  kCatchUpControl = 98,     ///< responds once the receiver has the newest map and users
};

/// Whether the replica of an ordered shard handles it, rather than the node. A node without that
/// replica responds with kNotReplica.
constexpr bool IsShardMethod(Method method) {
  switch (method) {
    case Method::kForwardProposal:
    case Method::kReadIndex:
    case Method::kLeaseRenew:
    case Method::kLeaseRemaining:
    case Method::kSnapshotChunk:
    case Method::kLeaseCounts:
    case Method::kRange:
    case Method::kStream:
    case Method::kStreamLag:
    case Method::kStreamHandOver:
    case Method::kEvents:
    case Method::kRangeChanges:
    case Method::kLogEntries:
    case Method::kCompareReplica:
    case Method::kBulkSnapshotChunk:
      return true;
    case Method::kControl:
    case Method::kPaxos:
    case Method::kCells:
    case Method::kRedisCommand:
    case Method::kPaxosKeys:
    case Method::kPaxosRecall:
    case Method::kPaxosPurge:
    case Method::kSubscribers:
    case Method::kFounding:
    case Method::kPrimaryLease:
    case Method::kLostWrites:
    case Method::kPbft:
    case Method::kFeedPage:
    case Method::kCellChanges:
    case Method::kNotify:
    case Method::kStatistics:
    case Method::kCatalogLease:
    case Method::kSqlActivity:
    case Method::kTableLocks:
    case Method::kRelay:
    case Method::kQuotaUse:
    case Method::kTables:
    case Method::kChunks:
    case Method::kMesh:
    case Method::kRebuild:
    case Method::kLoadReport:
    case Method::kReplyPart:
    case Method::kCatchUpControl:
    case Method::kMapFeed:
    case Method::kEtcdCalls:
    case Method::kCatalogVersion:
    case Method::kMeshVersion:
    case Method::kPrimaryLeases:
      return false;
  }
  return false;  // a method of a newer version
}

}  // namespace coterie::node
