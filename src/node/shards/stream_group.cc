#include "node/shards/stream_group.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "clock/wall_interval.h"
#include "model/streams/batch.h"
#include "model/streams/command.h"
#include "model/streams/in_order.h"
#include "model/streams/layout.h"
#include "model/streams/once.h"
#include "model/streams/queue_depth.h"
#include "node/ordered/forward.h"
#include "node/shards/failed_read.h"
#include "runtime/memory_budget.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using streams::Reply;
using streams::Request;

namespace {
// Of the newest batches, while it leads.
constexpr std::size_t kTailBytes = 4u << 20;
constexpr std::size_t kTailBytesMin = 64u << 10;
constexpr std::size_t kTailsShareOfBudget = 4;
constexpr Duration kTailIdleAfter = 5s;
// A list of streams is answered by then, whether or not there are new ones.
constexpr Duration kListPatience = 5s;
// A replica that has taken longer than this for an entry is behind.
constexpr Duration kLagAllowed = 1s;
constexpr Duration kReclaimLook = 10s;
constexpr Knob kReclaimBytes("stream_reclaim_bytes", 64u << 20, 64u << 10);
/// Less is reclaimed from so much on, if it is half of what is live.
constexpr Knob kReclaimBytesMin("stream_reclaim_bytes_min", 1u << 20, 4u << 10);

Result<Reply> Checked(Reply reply) {
  if (reply.error() == 0) return reply;
  return Fail(ErrorCode(reply.error()), std::move(*reply.mutable_message()));
}

runtime::Task<Result<std::string>> OnStreamHandOver(StreamReplica* here, std::string body,
                                                    Instant deadline) {
  std::string_view bytes = body;
  const auto to = GetVarint(bytes);
  if (!to) co_return Fail(ErrorCode::kMalformed, "stream leadership transfer");
  if (!here->replica().status().leading) co_return Fail(ErrorCode::kNotLeader);
  co_await here->HandOver(NodeId(*to), deadline);
  co_return std::string();
}
}  // namespace

StreamGroup::StreamGroup(const GroupHost& host, ShardId shard)
    : host_(host),
      world_(host.world),
      shard_(shard),
      leader_(host, streams::CommandOf),
      tail_charge_(world_.memory().Charge(runtime::MemoryConsumer::kStreamTails)),
      tail_charged_(world_.executor()),
      streams_changed_(world_.executor()),
      removed_(world_.executor()) {
  store_.OnStreams([this] { streams_changed_.NotifyAll(); });
  store_.OnChanged([this](const std::string& partition) {
    SampleProgress();
    SizeTail();
    Tell(partition);
    if (store_.removed_bytes() != reclaimed_bytes_) removed_.NotifyAll();
  });
}

runtime::Task<Result<std::unique_ptr<StreamGroup>>> StreamGroup::Open(
    const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
    storage::WalShard recovered, GroupStart start) {
  std::unique_ptr<StreamGroup> opened(new StreamGroup(*host, shard));
  start.asked_at_leader = true;
  COT_CO_ASSIGN(opened->group_,
                co_await RaftGroup::Open(host, shard, &opened->store_, std::move(home),
                                         std::move(recovered), std::move(start)));
  co_return std::move(opened);
}

void StreamGroup::Start() {
  // Of the engine an append reads only its producer's record.
  group_->replica().SetPrefetch([this](std::string_view command) {
    const auto append = streams::ReadAppend(command);
    const auto head = append ? streams::ReadHead(append->batch) : std::nullopt;
    if (!head || head->producer < 0) return;
    const streams::Partition partition = streams::layout::ParsePartitionName(append->partition);
    (void)store_.IsSilent(partition, head->producer, 0);
  });
  group_->Start();
  host_.transport.OnShardCall(shard_, Method::kStream,
                              [this](NodeId, std::string body, Instant deadline) {
                                return OnAsk(std::move(body), deadline);
                              });
  host_.transport.OnShardCall(shard_, Method::kStreamLag,
                              [this](NodeId, std::string, Instant) { return OnAskForLag(); });
  host_.transport.OnShardCall(shard_, Method::kStreamHandOver,
                              [this](NodeId, std::string body, Instant deadline) {
                                return OnStreamHandOver(this, std::move(body), deadline);
                              });
  scope_.Spawn(FollowLeadership());
  scope_.Spawn(ShrinkIdleTail());
  scope_.Spawn(runtime::RunJob(
      &world_,
      {.kind = runtime::JobKind::kPurge, .subject = fmt::format("stream shard {}", shard_.value)},
      [this] { return Reclaim(); }, kReclaimLook));
}

void StreamGroup::Stop() {
  scope_.Cancel();
  group_->Stop();
  for (const auto& [partition, watcher] : watchers_) watcher->OnChange();
  watchers_.clear();  // they cannot find this group any more to remove themselves
  stopped_ = true;
  streams_changed_.NotifyAll();
}

runtime::Task<Result<std::string>> StreamGroup::OnAsk(std::string body, Instant deadline) {
  Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "stream request");
  COT_CO_ASSIGN(const Reply reply, co_await Ask(std::move(request), deadline));
  co_return reply.SerializeAsString();
}

runtime::Task<Result<Reply>> StreamGroup::Ask(Request request, Instant deadline) {
  const ReplicaStatus status = replica().status();
  auto answer = request.has_list_streams() ? ListStreams(std::move(request), deadline)
                : status.leading           ? Lead(std::move(request), status.term, deadline)
                                 : ForwardToLeader<Reply>(&group_->replica(), Method::kStream,
                                                          std::move(request), deadline);
  auto reply = co_await std::move(answer);
  if (reply && reply->leader() == 0) {
    const ReplicaStatus now = replica().status();
    reply->set_leader(now.leader.value);
    reply->set_term(now.term.value);
  }
  co_return reply;
}

runtime::Task<Result<Reply>> StreamGroup::Lead(Request request, Term term, Instant deadline) {
  if (streams::Store::IsRead(request) || streams::AsksForDepth(request))
    return Read(std::move(request), deadline);
  const bool in_order =
      streams::IsInOrder(request.receive().queue()) || streams::IsInOrder(request.settle().queue());
  if (in_order && request.has_receive()) return GiveInOrder(std::move(request), term, deadline);
  if (in_order) return SettleInOrder(std::move(request), term, deadline);
  if (request.has_receive()) return Give(std::move(request), term, deadline);
  if (request.has_append()) {
    return Append(std::move(*request.mutable_partition()),
                  Buffer(std::move(*request.mutable_append()->mutable_batch())), deadline);
  }
  // Every node follows the list of streams.
  const bool lists =
      request.has_create_stream() || request.has_change_stream() || request.has_remove_stream();
  return leader_.Propose(group_.get(), std::move(request), term, deadline, lists);
}

runtime::Task<Result<Reply>> StreamGroup::Append(streams::Partition partition, Buffer batch,
                                                 Instant deadline) {
  const ReplicaStatus status = replica().status();
  if (!status.leading) co_return Fail(ErrorCode::kNotLeader);
  COT_CO_ASSIGN(const streams::BatchHead head, streams::CheckBatch(batch));
  if (head.producer >= streams::kOnceProducers)
    COT_CO_TRY(co_await ForgetOldName(partition, head.producer, status.term, deadline));
  if (storage::WritersMustWait(world_))
    COT_CO_TRY(co_await storage::AwaitWritable(world_, deadline));
  // This is the batch's only copy between the client's socket and the log.
  MutableBuffer command = streams::WriteAppend(
      {streams::layout::PartitionName(partition), clock::MiddleMs(world_.WallNow()), batch},
      kProposalHeaderBytes);
  batch = {};
  auto answer = co_await group_->replica().ProposeInTerm(std::move(command), status.term, deadline);
  co_return leader_.ReplyOf(std::move(answer));
}

// Upkeep forgets names by the minute. Whoever sends every five minutes must not depend on that: the
// message would be taken for the last one, and lost.
runtime::Task<Status> StreamGroup::ForgetOldName(streams::Partition partition, std::int64_t name,
                                                 Term term, Instant deadline) {
  const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
  const std::uint64_t before_ms = now_ms - std::min(now_ms, streams::kOnceWithinMs);
  const Result<bool> is_old = store_.IsSilent(partition, name, before_ms);
  if (!is_old) co_return OnFailedRead(group_->replica(), is_old.error());
  if (*is_old) {
    Request forget;
    *forget.mutable_partition() = std::move(partition);
    forget.mutable_forget_producers()->set_before_ms(before_ms);
    forget.mutable_forget_producers()->add_producers(name);
    COT_CO_TRY(co_await leader_.Propose(group_.get(), std::move(forget), term, deadline));
  }
  co_return Ok();
}

// Who fetches may be told of less than there is: what it is told of is committed. But that there is
// nothing at an offset must be so everywhere.
runtime::Task<Result<Reply>> StreamGroup::Read(Request request, Instant deadline) {
  const auto look = [&] { return Look(request); };
  if (request.has_fetch()) {
    COT_CO_ASSIGN(Reply reply, co_await storage::ReadWithoutBlocking(look));
    if (reply.error() == 0 && reply.batches().empty() && request.fetch().wait_ms() > 0) {
      co_await AwaitChange(
          request.partition(),
          std::min(deadline, world_.Now() + std::chrono::milliseconds(request.fetch().wait_ms())));
      COT_CO_ASSIGN(reply, co_await storage::ReadWithoutBlocking(look));
    }
    if (reply.error() == 0) co_return reply;
  }
  COT_CO_TRY(co_await replica().ReadBarrier(deadline));
  COT_CO_ASSIGN(Reply reply, co_await storage::ReadWithoutBlocking(look));
  while (request.has_find_time() && reply.more()) {
    if (world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "looking for a time");
    request.mutable_find_time()->set_from(reply.offset());
    co_await runtime::Yield(world_.executor());
    COT_CO_ASSIGN(reply, co_await storage::ReadWithoutBlocking(look));
  }
  co_return Checked(std::move(reply));
}

runtime::Task<Result<Reply>> StreamGroup::Fetch(streams::Partition partition, streams::Fetch fetch,
                                                BufferChain* batches, Instant deadline) {
  if (!replica().status().leading) co_return Fail(ErrorCode::kNotLeader);
  const auto look = [&] {
    batches->Clear();
    Result<Reply> found = store_.ReadFrom(partition, fetch, *batches);
    if (!found) found = OnFailedRead(group_->replica(), found.error());
    return found;
  };
  COT_CO_ASSIGN(Reply reply, co_await storage::ReadWithoutBlocking(look));
  if (reply.error() != 0) {
    COT_CO_TRY(co_await replica().ReadBarrier(deadline));  // for the reason given at Read
    COT_CO_ASSIGN(reply, co_await storage::ReadWithoutBlocking(look));
  }
  reply.set_term(replica().status().term.value);
  co_return Checked(std::move(reply));
}

Result<Reply> StreamGroup::Look(const Request& request) {
  Result<Reply> reply = streams::AsksForDepth(request)
                            ? streams::ReadQueueDepth(store_, *group_->replica().shared_engine(),
                                                      request, clock::MiddleMs(world_.WallNow()))
                            : store_.Read(request);
  if (!reply && reply.error().code != ErrorCode::kUnimplemented) {
    reply = OnFailedRead(group_->replica(), reply.error());
  }
  return reply;
}

runtime::Task<Result<Reply>> StreamGroup::ListStreams(Request request, Instant deadline) {
  const Instant until = std::min(deadline, world_.Now() + kListPatience);
  const streams::ListStreams& list = request.list_streams();
  const auto has_more = [&] {
    const std::uint64_t version = store_.state().shard.streams();
    return version > list.after() && version >= list.since();
  };
  while (!has_more()) {
    if (stopped_) co_return Fail(ErrorCode::kNotReplica);
    const bool notified = co_await streams_changed_.WaitUntil(until);
    if (!notified) break;
  }
  co_return Look(request);
}

void StreamGroup::Tell(const std::string& partition) {
  const auto [begin, end] = watchers_.equal_range(partition);
  std::for_each(begin, end, [](const auto& watcher) { watcher.second->OnChange(); });
}

void StreamGroup::Watch(const std::string& partition, StreamWatcher& watcher) {
  watchers_.emplace(partition, &watcher);
}

void StreamGroup::Unwatch(const std::string& partition, StreamWatcher& watcher) {
  const auto [begin, end] = watchers_.equal_range(partition);
  const auto found =
      std::find_if(begin, end, [&](const auto& one) { return one.second == &watcher; });
  if (found != end) watchers_.erase(found);
}

void StreamGroup::SampleProgress() {
  const Progress now{world_.Now(), store_.applied()};
  if (newer_.at + kLagAllowed <= now.at) {
    older_ = latest_.at + kLagAllowed <= now.at ? latest_ : newer_;
    newer_ = now;
  }
  latest_ = now;
}

// A tail takes half of what the others leave. Busy shards so converge on equal parts without
// knowing of each other.
void StreamGroup::SizeTail() {
  if (keeps_tail_) {
    const runtime::MemoryPool& pool = *world_.memory().pool();
    const std::size_t share = pool.limit() / kTailsShareOfBudget;
    const std::size_t others =
        pool.charged(runtime::MemoryConsumer::kStreamTails) - tail_charge_.bytes();
    const std::size_t left = share - std::min(share, others);
    store_.tail().SetBytesMax(std::clamp(left / 2, kTailBytesMin, kTailBytes));
  }
  ChargeTail();
}

void StreamGroup::ChargeTail() {
  // In steps, so that a small append does not write to the counters that all reactors share.
  const std::size_t bytes = store_.tail().bytes() / kTailBytesMin * kTailBytesMin;
  if (bytes == tail_charge_.bytes()) return;
  tail_charge_.Resize(bytes);
  tail_charged_.NotifyAll();
}

runtime::Task<void> StreamGroup::ShrinkIdleTail() {
  for (;;) {
    while (tail_charge_.bytes() <= kTailBytesMin) co_await tail_charged_.Wait();
    co_await runtime::Sleep(world_.executor(), kTailIdleAfter);
    const runtime::MemoryPool& pool = *world_.memory().pool();
    const bool crowded = pool.charged(runtime::MemoryConsumer::kStreamTails) >
                         pool.limit() / kTailsShareOfBudget / 2;
    if (!keeps_tail_ || !crowded || latest_.at + kTailIdleAfter > world_.Now()) continue;
    store_.tail().SetBytesMax(kTailBytesMin);
    ChargeTail();
  }
}

std::vector<NodeId> StreamGroup::Lagging() const {
  const auto is_old = [this](const Progress& one) { return one.at + kLagAllowed <= world_.Now(); };
  LogIndex needed = is_old(newer_) ? newer_.applied : older_.applied;
  // Without a change since this process started, all that it has is old.
  if (is_old(latest_)) needed = latest_.applied == LogIndex() ? store_.applied() : latest_.applied;
  const raft::Raft& core = group_->replica().core();
  std::vector<NodeId> lagging;
  const raft::Configuration& members = core.configuration();
  for (const auto* const nodes : {&members.voters, &members.outgoing, &members.learners}) {
    for (const NodeId node : *nodes) {
      if (node != host_.self && core.MatchIndex(node) < needed) lagging.push_back(node);
    }
  }
  return lagging;
}

runtime::Task<Result<std::string>> StreamGroup::OnAskForLag() {
  if (!replica().status().leading) co_return Fail(ErrorCode::kNotLeader);
  std::string nodes;
  for (const NodeId node : Lagging()) PutVarint(nodes, node.value);
  co_return nodes;
}

// One that lags would have everybody wait until it has caught up.
runtime::Task<void> StreamGroup::HandOver(NodeId to, Instant deadline) {
  constexpr std::uint64_t kEntriesBehindMax = 100;
  const raft::Raft& core = group_->replica().core();
  if (core.MatchIndex(to) + kEntriesBehindMax < core.commit_index()) co_return;
  co_await group_->HandOver({to}, deadline);
}

runtime::Task<void> StreamGroup::FollowLeadership() {
  bool led = false;
  for (Term term;;) {
    const bool leads = replica().status().leading;
    const bool new_term = std::exchange(term, replica().status().term) != replica().status().term;
    if (leads != led || (leads && new_term)) {
      store_.KeepTail(leads ? kTailBytes : 0);
      keeps_tail_ = leads;
      SizeTail();
      if (!leads) ordered_.clear();
      for (const auto& [partition, watcher] : watchers_) watcher->OnChange();
      led = leads;
    }
    co_await group_->replica().leadership_changed().Wait();
  }
}

bool StreamGroup::IsWorthReclaiming() const {
  const std::uint64_t removed = store_.removed_bytes() - reclaimed_bytes_;
  return removed >= kReclaimBytes.value() ||
         (removed >= kReclaimBytesMin.value() && 2 * removed >= store_.bytes());
}

// The engine has marks of what was removed; the space comes back when it merges files.
runtime::Task<Result<runtime::JobStep>> StreamGroup::Reclaim() {
  if (!IsWorthReclaiming()) co_return runtime::JobStep::IdleUntil(removed_, kReclaimLook);
  const std::uint64_t removed = store_.removed_bytes();
  // A snapshot may replace the engine meanwhile.
  const std::shared_ptr<storage::Engine> engine = group_->replica().shared_engine();
  const Status flushed = co_await engine->Flush();
  if (!flushed) {
    group_->replica().OnDamage(flushed.error());
    co_return runtime::JobStep::Finished();
  }
  engine->Reclaim({}, {});
  reclaimed_bytes_ = removed;
  co_return runtime::JobStep::IdleFor(kReclaimLook,
                                      {.position = fmt::format("{} bytes reclaimed", removed)});
}

}  // namespace coterie::node
