#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "consensus/raft/messages.h"
#include "node/host/peer_endpoint.h"
#include "resilience/backoff.h"
#include "runtime/scope.h"
#include "storage/engine.h"
#include "storage/snapshot_stream.h"

namespace coterie::node {

class RaftReplica;

/// Where a state came from, kept inside the engine it was installed into: a restart between the
/// switch of engines and the reset of the log finds it there [Raft §7].
struct SnapshotMark {
  LogIndex index;
  Term term;
  raft::Configuration configuration;
};
/// The engine key of the mark. Keys that begin with '\0' are the node's, not the model's.
std::string_view SnapshotMarkKey();
std::string EncodeMark(const SnapshotMark& mark);
std::optional<SnapshotMark> DecodeMark(std::string_view bytes);

/// Moves whole states to replicas that are too far behind for entries, and takes them over. Where
/// an appointed leader has a relay for one (raft::Raft::SetRelays), that sends its own. It tries
/// LogReplay first, which sends only the missing entries.
///
/// Sender: a ReadView of the engine, cut into chunks, one under way at a time; the receiver answers
/// the chunk it wants next, so a transfer goes on where it broke as long as the sender keeps its
/// view. Receiver: builds the state in an engine of its own beside the one that serves; when it is
/// whole and durable the replica stands still, switches engines, and tells its core.
class SnapshotTransfer {
 public:
  class LogReplay;  // log_replay.h

  explicit SnapshotTransfer(RaftReplica& replica);
  ~SnapshotTransfer();
  void Start();
  /// Gives up what is under way.
  void Stop();
  /// A chunk is being written.
  bool busy() const { return busy_; }
  /// Nothing is being sent or received.
  bool idle() const { return !busy_ && incoming_ == nullptr && sending_.empty(); }
  /// Forgets the state that is on its way in. Requires: not busy.
  void DropIncoming();
  /// Begins to bring `to` up to date, unless that is under way.
  void Send(NodeId to);
  /// Where the oldest of the states that are under way ends; nullopt: none is.
  std::optional<LogIndex> OldestSent() const;
  LogReplay& replay() const { return *replay_; }
  std::uint64_t sent() const { return sent_; }
  /// Who got a state from here on the leader's behalf, and where the last one ended.
  const std::map<NodeId, LogIndex>& passed_on() const { return passed_on_; }
  std::uint64_t installed() const { return installed_; }
  std::uint64_t chunks_taken() const { return chunks_taken_; }

 private:
  struct Incoming;
  static constexpr Duration kTimeout = 10s;  // of a chunk, and of an order

  runtime::Task<void> Stream(NodeId to);
  runtime::Task<Result<LogIndex>> SendSnapshot(NodeId to);
  runtime::Task<Result<LogIndex>> StreamOnce(NodeId to, NodeId leader);
  runtime::Task<Result<std::string>> OnChunk(NodeId from, std::string body, Instant deadline);
  runtime::Task<Status> Install(NodeId leader, Term term);
  /// Whether a state that `from` sends as the leader of `term` may be taken.
  bool MayFollow(NodeId from, Term term) const;

  // snapshot_order.cc
  /// Has `relay`, which is nearer, send its state to `to`; answers where that ends.
  runtime::Task<Result<LogIndex>> OrderFrom(NodeId relay, NodeId to);
  runtime::Task<Result<std::string>> OnOrder(NodeId from, Term term, NodeId to, bool begin,
                                             Instant deadline);
  runtime::Task<void> PassOn(NodeId to, NodeId leader);

  RaftReplica& replica_;
  const std::unique_ptr<LogReplay> replay_;
  std::map<NodeId, LogIndex> sending_;            // where the state ends
  std::map<NodeId, resilience::Backoff> failed_;  // those whose last catch-up failed
  std::unique_ptr<Incoming> incoming_;
  bool busy_ = false;  // a chunk is being worked on
  std::uint64_t sent_ = 0;
  std::map<NodeId, LogIndex> passed_on_;
  std::uint64_t installed_ = 0;
  std::uint64_t chunks_taken_ = 0;
  runtime::Scope scope_;
};

}  // namespace coterie::node
