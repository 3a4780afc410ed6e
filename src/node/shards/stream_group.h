#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "model/streams/store.h"
#include "node/kind/stream_replica.h"
#include "node/shards/leader_calls.h"
#include "node/shards/model_group.h"
#include "runtime/jobs.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// This node's replica of a shard of a keyspace of streams: a streams store on one Raft group, and
/// who waits for what its log brings.
class StreamGroup final : public StreamReplica, public ModelGroup {
 public:
  /// As RaftGroup::Open.
  static runtime::Task<Result<std::unique_ptr<StreamGroup>>> Open(
      const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
      storage::WalShard recovered, GroupStart start);

  // ModelGroup
  void Start() override;
  void Stop() override;
  std::uint64_t bytes() override { return store_.bytes(); }
  RaftGroup& group() override { return *group_; }
  StreamGroup* stream() override { return this; }

  // StreamReplica
  runtime::Task<Result<streams::Reply>> Ask(streams::Request request, Instant deadline) override;
  runtime::Task<Result<streams::Reply>> Append(streams::Partition partition, Buffer batch,
                                               Instant deadline) override;
  runtime::Task<Result<streams::Reply>> Fetch(streams::Partition partition, streams::Fetch fetch,
                                              BufferChain* batches, Instant deadline) override;
  void Watch(const std::string& partition, StreamWatcher& watcher) override;
  void Unwatch(const std::string& partition, StreamWatcher& watcher) override;
  Replica& replica() override { return group_->replica(); }
  const streams::Store& store() const override { return store_; }
  std::vector<NodeId> Lagging() const override;
  runtime::Task<void> HandOver(NodeId to, Instant deadline) override;

 private:
  using Reply = streams::Reply;

  StreamGroup(const GroupHost& host, ShardId shard);
  runtime::Task<Result<std::string>> OnAsk(std::string body, Instant deadline);
  runtime::Task<Result<std::string>> OnAskForLag();
  void SampleProgress();
  /// Fits the tail into what the node's other tails leave, and charges it to the budget.
  void SizeTail();
  void ChargeTail();
  /// Gives up the tail of a shard that has gone quiet, if other tails need the memory.
  runtime::Task<void> ShrinkIdleTail();
  /// What a leader answers, in its term.
  runtime::Task<Result<Reply>> Lead(streams::Request request, Term term, Instant deadline);
  runtime::Task<Result<Reply>> Read(streams::Request request, Instant deadline);
  /// Before the append of a message that names itself (model/streams/once.h).
  runtime::Task<Status> ForgetOldName(streams::Partition partition, std::int64_t name, Term term,
                                      Instant deadline);
  /// To consumers of a queue, once there is something for them (stream_queues.cc).
  runtime::Task<Result<Reply>> Give(streams::Request request, Term term, Instant deadline);
  class Taking;
  /// False at `until`.
  runtime::Task<Result<bool>> AwaitGivable(streams::Partition partition, std::string queue,
                                           Instant until);
  // Of queues that keep the order of keys (stream_in_order.cc).
  struct Ordered;
  runtime::Task<Result<Reply>> GiveInOrder(streams::Request request, Term term, Instant deadline);
  runtime::Task<Result<Reply>> SettleInOrder(streams::Request request, Term term, Instant deadline);
  std::shared_ptr<Ordered> OrderedOf(const streams::Partition& partition, const std::string& queue,
                                     Term term);
  const streams::GivenRecords& GivenOf(const streams::Partition& partition,
                                       const std::string& queue) const;
  runtime::Task<Status> TakeAhead(std::shared_ptr<Ordered> queue, streams::Request request,
                                  Instant deadline);
  runtime::Task<Status> Learn(std::shared_ptr<Ordered> queue, streams::Request request,
                              std::vector<std::int64_t> offsets, Instant deadline);
  static void LookForGiven(Ordered& queue, const streams::GivenRecords& given);
  runtime::Task<Result<Reply>> HandOut(std::shared_ptr<Ordered> queue, streams::Request request,
                                       Instant deadline);

  /// Tells those that watch the partition.
  void Tell(const std::string& partition);
  /// Answers when the partition has changed, or this replica leads no more, or at `until`.
  runtime::Task<void> AwaitChange(streams::Partition partition, Instant until);
  runtime::Task<Result<Reply>> ListStreams(streams::Request request, Instant deadline);
  /// What the store has read; an error of the state ends this replica.
  Result<Reply> Look(const streams::Request& request);
  runtime::Task<void> FollowLeadership();
  bool IsWorthReclaiming() const;
  runtime::Task<Result<runtime::JobStep>> Reclaim();

  const GroupHost& host_;
  runtime::World& world_;
  const ShardId shard_;
  const LeaderCalls<streams::Request, Reply, streams::Answer> leader_;
  streams::Store store_;
  bool keeps_tail_ = false;
  Term caught_up_in_;  // as this term's leader, it has applied what earlier ones committed
  runtime::MemoryCharge tail_charge_;
  runtime::Notification tail_charged_;
  std::multimap<std::string, StreamWatcher*, std::less<>> watchers_;
  runtime::Notification streams_changed_;
  runtime::Notification removed_;      // bytes, since the last reclaim
  std::uint64_t reclaimed_bytes_ = 0;  // the store's removed_bytes then
  bool stopped_ = false;
  std::map<std::string, std::shared_ptr<Ordered>> ordered_;  // while it leads
  /// What consumers of a queue are about to be given of a partition.
  struct Taken {
    std::uint64_t records = 0;  // at most
    bool others_wait = false;   // for what they leave
  };
  std::map<std::string, Taken> taken_;  // by both names
  /// How far the store was at some time.
  struct Progress {
    Instant at = Instant::min();
    LogIndex applied;
  };
  Progress latest_;  // at the last change
  Progress newer_;   // within a second before that
  Progress older_;   // a second or more before `newer_`
  std::unique_ptr<RaftGroup> group_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
