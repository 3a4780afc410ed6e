#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/streams/batch.h"
#include "node/control/control.h"
#include "node/kind/queues.h"
#include "node/kind/stream_admin.h"
#include "node/kind/stream_replica.h"
#include "node/kind/streams.h"
#include "node/route/shard_client.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "service/streams/catalog.h"
#include "service/streams/waiting_consumers.h"

namespace coterie::node {

class BacklogMetrics;

/// The streams of all keyspaces that hold such, on a node: who is asked for what. What is in them
/// is their shards' (node/shards/stream_group.h).
class StreamKeyspaces final : public Streams,
                              public Queues,
                              public StreamPlaces,
                              public StreamLag,
                              public PartitionAdmin {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    ShardClient& shards;
    /// This reactor's replica of a shard, for the work of its leader; null: it has none.
    std::function<StreamReplica*(ShardId)> replica;
    /// On the first reactor, for the catalog's relay in a large cluster; null: there is no relay.
    Peers* peers = nullptr;
    /// The keyspace whose catalog and groups it uses instead of the cluster's; "": none.
    std::string own_catalog{};
  };
  explicit StreamKeyspaces(Host host);
  ~StreamKeyspaces() override;
  /// Follows the list of streams, and looks after the shards that are led here.
  void Start();
  /// Answers when the list of streams is here, if there is one, or at `until`: before that they
  /// would seem not to exist.
  runtime::Task<void> AwaitList(Instant until);

  // Streams
  StreamPlaces* stream_places() override { return this; }
  StreamLag* stream_lag() override { return this; }
  PartitionAdmin* partition_admin() override { return this; }
  runtime::Task<Result<StreamInfo>> Create(StreamInfo wanted, std::string keyspace,
                                           Instant deadline) override;
  runtime::Task<Status> Remove(std::string name, Instant deadline) override;
  runtime::Task<Status> Change(StreamInfo wanted, Instant deadline) override;
  std::vector<StreamInfo> All() const override;
  const StreamInfo* Find(std::string_view name) const override;
  std::string NameOf(const StreamId& id) const override;
  std::uint64_t catalog_version() const override { return catalog_.version(); }
  runtime::Task<Status> CatchUp(Instant deadline) override;
  StreamPlace PlaceOf(const StreamPartition& partition) const override;
  runtime::Task<Result<std::uint64_t>> BytesOf(StreamPartition partition,
                                               Instant deadline) override;

  runtime::Task<Result<Appended>> AppendShared(StreamPartition partition, Buffer batch,
                                               Instant deadline) override;
  runtime::Task<Result<Extent>> ExtentOf(StreamPartition partition, Instant deadline) override;
  runtime::Task<Result<SharedRead>> FetchShared(StreamPartition partition, std::int64_t from,
                                                std::size_t bytes, bool committed_only,
                                                Instant deadline) override;
  runtime::Task<void> AwaitMore(std::vector<std::pair<StreamPartition, std::int64_t>> from,
                                Instant until) override;
  std::unique_ptr<StreamWatch> NewWatch(StreamWatch::OnChange changed) override;
  runtime::Task<Result<Timed>> FindTime(StreamPartition partition, std::int64_t time_ms,
                                        Instant deadline) override;
  runtime::Task<Result<std::int64_t>> Trim(StreamPartition partition, std::int64_t offset,
                                           Instant deadline) override;
  runtime::Task<Result<Producer>> NewProducer(std::string name, Instant deadline) override;
  runtime::Task<Status> EndTransaction(StreamPartition partition, Producer producer,
                                       Decision decision, Instant deadline) override;

  // groups.cc
  StreamPlace PlaceOfGroup(std::string_view group) const override;
  runtime::Task<Result<GroupRow>> ReadGroup(std::string group, Instant deadline) override;
  runtime::Task<Result<std::uint64_t>> WriteGroup(std::string group, GroupRow row,
                                                  Instant deadline) override;
  runtime::Task<Status> CommitPositions(std::string group, Positions positions,
                                        Instant deadline) override;
  runtime::Task<Result<Positions>> PositionsOf(std::string group, Instant deadline) override;
  runtime::Task<Result<std::vector<std::string>>> Groups(Instant deadline) override;

  // Queues (queues.cc)
  runtime::Task<Result<Streams::Read>> Follow(StreamPartition partition, std::int64_t from,
                                              std::size_t bytes, Instant until,
                                              Instant deadline) override;
  runtime::Task<Result<std::vector<Message>>> Receive(Queue queue, Wish wish, Instant until,
                                                      Instant deadline) override;
  runtime::Task<Result<std::vector<Settlement>>> Settle(Queue queue, std::vector<Settlement> all,
                                                        Instant deadline) override;
  runtime::Task<Result<std::vector<State>>> All(std::string stream, Instant deadline,
                                                std::string_view also) override;
  runtime::Task<Result<std::vector<Message>>> Dead(Queue queue, Instant deadline) override;
  runtime::Task<Result<std::uint64_t>> Redrive(Queue queue, Instant deadline) override;
  runtime::Task<Status> Move(Queue queue, std::uint32_t partition, std::int64_t to,
                             Instant deadline) override;

  // StreamPlaces (places.cc)
  std::vector<StreamInfo> In(std::string_view keyspace) const override;
  Result<Where> WhereIs(const StreamPartition& partition) const override;
  runtime::Task<Result<std::vector<std::string>>> AllGroups(Instant deadline) override;
  runtime::Task<Result<Decisions>> AwaitDecisions(Instant deadline) override;
  // The rest of StreamPlaces (staged_streams.cc)
  std::shared_ptr<Streams> OpenStaged(const std::string& keyspace) override;
  runtime::Task<Status> PublishPositions(std::string keyspace, Instant deadline) override;
  runtime::Task<Status> PublishStreams(std::string keyspace, Instant deadline) override;
  runtime::Task<Status> CatchUpReactors(Instant deadline) override;

  // StreamLag (lag.cc)
  runtime::Task<void> RefreshLag(Instant until) override;
  std::vector<NodeId> LaggingOf(const StreamPartition& partition) const override;

  // PartitionAdmin (partition_admin.cc)
  runtime::Task<Result<std::vector<ProducerState>>> ProducersOf(StreamPartition partition,
                                                                std::int64_t from,
                                                                std::size_t count,
                                                                Instant deadline) override;
  NodeId PreferredLeaderOf(const StreamPartition& partition) const override;
  runtime::Task<Status> ElectPreferredLeader(StreamPartition partition, Instant deadline) override;
  Result<Assignment> AssignmentOf(const StreamPartition& partition) const override;
  runtime::Task<Status> Assign(ShardId shard, std::vector<NodeId> nodes, Instant deadline) override;
  // The rest of PartitionAdmin (group_cleanup.cc)
  runtime::Task<Result<std::size_t>> PurgePositions(std::string group, Instant deadline) override;
  runtime::Task<Status> ExpirePositions(std::string group, std::uint64_t version,
                                        Duration retention, Instant deadline) override;
  runtime::Task<Status> ForgetProducerName(std::string name, Producer last,
                                           Instant deadline) override;

 private:
  /// Of a keyspace's shard with that index: leaders are spread over the replicas that may lead.
  static NodeId PreferredLeader(const placement::ClusterMap& map, const placement::Shard& shard,
                                std::size_t index);
  std::string IdOf(const std::string& stream) const;
  std::string NameOf(std::string_view id) const;
  using Reply = streams::Reply;
  using Request = streams::Request;
  /// A partition that there is, and the shard that it is in.
  struct Place {
    const Catalog::Entry* stream;  // as Catalog::Find
    ShardId shard;
    streams::Partition partition;
  };
  static Streams::Read ReadFrom(Reply reply);
  /// The next offset of a partition, from its leader on any node.
  runtime::Task<Result<std::int64_t>> EndOf(StreamPartition partition, Instant deadline);
  Result<Place> Locate(const StreamPartition& partition) const;
  Result<std::vector<Place>> PlacesOf(const std::string& stream) const;
  class Watch;
  // queues.cc
  struct Hand;
  class Receiver;
  void PutFirst(std::vector<Place>& places, std::string_view stream) const;
  runtime::Task<void> Fill(std::shared_ptr<Hand> hand, Queue queue, Request request,
                           std::vector<Place> places, Instant deadline);
  runtime::Task<void> GiveBack(Queue queue, std::vector<Message> messages);
  /// The partitions that a consumer receives from, in the order in which it asks them.
  Result<std::vector<Place>> PlacesToReceiveFrom(const std::string& stream, const Wish& wish);
  /// One round through the partitions, within the consumer's memory.
  runtime::Task<Result<std::vector<Message>>> ReceiveOnce(const Queue* queue, const Wish* wish,
                                                          Request request,
                                                          std::vector<Place> places,
                                                          Instant deadline);

  /// One try to ask whoever leads the shard.
  runtime::Task<Result<Reply>> Ask(ShardId shard, Request request, Instant deadline) {
    return host_.shards.Call(shard, std::move(request), {.deadline = deadline});
  }
  /// As often as it is refused for want of a leader.
  runtime::Task<Result<Reply>> AskFirmly(ShardId shard, Request request, Instant deadline) {
    return host_.shards.Call(shard, std::move(request),
                             {.deadline = deadline, .retry = Retry::kIfMisrouted});
  }

  // leaders.cc
  /// Only this node's replica, if it leads.
  runtime::Task<Result<Reply>> AskHere(ShardId shard, Request request, Instant deadline);
  /// The error of AskHere on a node without a replica.
  std::unexpected<Error> LedElsewhere(ShardId shard) const;
  StreamPlace PlaceOfShard(ShardId shard) const;
  bool IsLedHere(ShardId shard) const;
  /// Has somebody say who leads a shard that has no replica here.
  runtime::Task<void> FindLeader(ShardId shard);

  /// Makes the default keyspace if there is none, and answers its first shard.
  runtime::Task<Result<ShardId>> ListShard(Instant deadline);
  runtime::Task<void> MakeDefault();
  void StartCatalog();
  /// Until every reactor of this node has that version of the catalog.
  runtime::Task<Status> AwaitCatalogs(std::uint64_t version, Instant deadline);
  /// The same for the other nodes that may serve a stream whose keyspace has the shard `home`, for
  /// at most a second. An error means that some of them may not have that version yet.
  runtime::Task<Status> AwaitOtherNodes(ShardId list, ShardId home, std::uint64_t version,
                                        Instant deadline);
  /// The shard of the default keyspace that has the group.
  Result<ShardId> ShardOfGroup(std::string_view group) const;

  // places.cc
  /// Adds the decision that a transactional id's row stands for, once it has been carried out.
  runtime::Task<Status> AwaitDecision(std::string row, Decisions* decisions, Instant deadline);

  // staged_streams.cc
  std::shared_ptr<StreamKeyspaces> WithCatalogOf(std::string keyspace) const;
  /// PublishStreams for a staged catalog whose streams are stored in the default keyspace. They
  /// replace that keyspace's streams one by one.
  runtime::Task<Status> ReplaceDefaultStreams(std::string staged, Instant deadline);
  runtime::Task<Status> ReplaceMetadataRows(StreamKeyspaces* from, Instant deadline);
  /// The restored streams of a keyspace that PublishStreams has not finished with.
  runtime::Task<Result<Catalog::Entries>> UnpublishedIn(std::string keyspace, Instant deadline);
  /// Error kBeingRestored: such a stream needs the name.
  runtime::Task<Status> CheckNotReserved(std::string name, Instant deadline);

  // lag.cc
  runtime::Task<void> AskForLag(ShardId shard, NodeId leader);

  /// A job that passes over the partitions that are led here.
  struct Chore {
    runtime::Job job;
    std::uint64_t pass = 0;
    std::uint64_t done = 0;  ///< since the last step ended
    bool failing = false;    ///< the last pass failed, so only `done` is progress
    runtime::Task<void> Pace(std::uint64_t backlog, std::string position);
  };

  // compaction.cc
  /// False: it wants no more.
  using OnBatch = std::function<runtime::Task<Result<bool>>(
      std::string_view batch, const streams::BatchHead& head, bool aborted)>;
  /// All batches in [from, end), in steps of the job. Answers where it came to.
  runtime::Task<Result<std::int64_t>> ForEachBatch(Chore* chore, ShardId shard, std::string name,
                                                   std::int64_t from, std::int64_t end,
                                                   OnBatch take, bool committed_only = true);
  /// Where a compacted partition may begin and still hold `limit` bytes. Its marks also count what
  /// compaction has removed, so this reads the batches, once for each eighth of `limit` written.
  runtime::Task<Result<std::int64_t>> MeasureSizeRetention(Chore* chore, ShardId shard,
                                                           std::string name,
                                                           streams::PartitionRecord partition,
                                                           std::uint64_t limit);
  /// Leaves the newest record of each key, and somewhat more.
  runtime::Task<Status> Compact(Chore* chore, ShardId shard, std::string name,
                                std::uint64_t now_ms);
  struct CompactionPass;
  /// Replaces the batches before the end of the pass. The last replacements stay in `pass`.
  runtime::Task<Status> CleanBatches(Chore* chore, CompactionPass* pass);
  runtime::Task<Status> ProposeReplacements(CompactionPass* pass);

  // dead_letters.cc
  runtime::Task<Status> MoveDead(Chore* chore, ShardId shard, std::string name);
  /// Forgets the dead letters whose records retention or a purge has removed.
  runtime::Task<Status> ForgetTrimmedDead(Chore* chore, ShardId shard, std::string name);

  // upkeep.cc
  /// What a job does with one partition.
  using Care = runtime::Task<Status> (StreamKeyspaces::*)(Chore* chore, ShardId shard,
                                                          std::string name, streams::Limits limits);
  runtime::Task<void> RunChore(runtime::JobSpec spec, Care care);
  runtime::Task<void> SpreadLeaders();
  void NoteReturns();
  /// It is there, and has been for so long that its clients have noticed.
  bool HasClients(NodeId node) const;
  runtime::Task<Status> LookAfter(Chore* chore, Care care, ShardId shard);
  runtime::Task<Status> Retain(Chore* chore, ShardId shard, std::string name,
                               streams::Limits limits);
  runtime::Task<Status> Expire(Chore* chore, ShardId shard, std::string name,
                               streams::Limits limits);
  runtime::Task<Status> LetGo(Chore* chore, ShardId shard, std::string name, streams::Limits limits,
                              std::uint64_t now_ms);
  /// Producers from a number on.
  runtime::Task<Status> ForgetSilent(Chore* chore, ShardId shard, std::string name,
                                     std::int64_t from, std::uint64_t before_ms);
  runtime::Task<Status> DropUnknown(ShardId shard, std::vector<std::string> names);

  const Host host_;
  mutable std::set<ShardId> finding_leader_;
  struct LagReport {
    std::vector<NodeId> lagging;
    Instant asked = Instant::min();
    bool pending = false;
  };
  std::map<ShardId, LagReport> lag_;
  mutable bool making_default_ = false;
  struct Presence {
    bool there = false;
    bool left = false;  // it has been there before
    Instant back_at = Instant::min();
  };
  std::map<NodeId, Presence> presences_;
  /// The last result of MeasureSizeRetention for a partition.
  struct SizeRetention {
    std::uint64_t limit = 0;
    std::uint64_t written = 0;
    std::int64_t start = 0;
  };
  std::map<std::string, SizeRetention> size_retentions_;
  /// The mean size of the messages last received, by a hash of the stream's name.
  std::array<std::size_t, 256> message_bytes_{};
  /// The nodes that AwaitOtherNodes has just waited for in vain.
  std::map<NodeId, Instant> skipped_until_;
  WaitingConsumers waiting_;
  Catalog catalog_;
  std::shared_ptr<StreamKeyspaces> staged_;  // the last of OpenStaged, for a restore's next block
  std::unique_ptr<BacklogMetrics> backlog_;
  mutable runtime::Scope scope_;
};

}  // namespace coterie::node
