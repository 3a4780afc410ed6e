#include "node/shards/event_group.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "model/events/layout.h"
#include "node/ordered/forward.h"
#include "node/shards/raft_groups.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

namespace {
constexpr Duration kToAnswer = 100ms;  // of a request's time
constexpr Duration kUpkeepLook = 1s;
constexpr int kScavengePausesMax = 10;
constexpr Duration kUpkeepWithin = 5s;
}  // namespace

EventGroup::EventGroup(const GroupHost& host, ShardId shard)
    : host_(host),
      world_(host.world),
      shard_(shard),
      leader_(host, [](const Request& request) { return request.SerializeAsString(); }) {
  store_.OnChanged([this](const events::Store::Changes& changes) { OnChanged(changes); });
}

runtime::Task<Result<std::unique_ptr<EventGroup>>> EventGroup::Open(
    const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
    storage::WalShard recovered, GroupStart start) {
  std::unique_ptr<EventGroup> opened(new EventGroup(*host, shard));
  COT_CO_ASSIGN(opened->group_,
                co_await RaftGroup::Open(host, shard, &opened->store_, std::move(home),
                                         std::move(recovered), std::move(start)));
  co_return std::move(opened);
}

void EventGroup::Start() {
  group_->replica().SetPrefetch([this](std::string_view command) {
    Request request;
    if (!request.ParseFromArray(command.data(), static_cast<int>(command.size()))) return;
    for (const events::Write& write : request.append().writes()) {
      const std::string key = events::layout::NameKey(events::layout::kStreams, write.stream());
      (void)group_->replica().engine().Get(key);
    }
  });
  group_->Start();
  host_.transport.OnShardCall(shard_, Method::kEvents,
                              [this](NodeId, std::string body, Instant deadline) {
                                return OnAsk(std::move(body), deadline);
                              });
  scope_.Spawn(runtime::RunJob(
      &world_,
      {.kind = runtime::JobKind::kRetention,
       .subject = fmt::format("event shard {}", shard_.value)},
      [this] { return Scavenge(); }, kUpkeepLook));
}

void EventGroup::Stop() {
  stopped_ = true;
  scope_.Cancel();
  group_->Stop();
  WakeAll();
}

runtime::Task<Result<std::string>> EventGroup::OnAsk(std::string body, Instant deadline) {
  Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "event request");
  COT_CO_ASSIGN(const Reply reply, co_await Ask(std::move(request), deadline));
  co_return reply.SerializeAsString();
}

runtime::Task<Result<events::Reply>> EventGroup::Ask(Request request, Instant deadline) {
  const ReplicaStatus status = replica().status();
  // Only the leader knows who consumes.
  const bool reads = events::Store::IsRead(request) && !request.has_list_subscriptions();
  auto answer = reads             ? Read(std::move(request), deadline)
                : !status.leading ? ForwardToLeader<Reply>(&group_->replica(), Method::kEvents,
                                                           std::move(request), deadline)
                : request.has_list_subscriptions() ? Read(std::move(request), deadline)
                : request.has_receive()            ? Give(std::move(request), status.term, deadline)
                                        : Propose(std::move(request), status.term, deadline);
  auto reply = co_await std::move(answer);
  if (reply) {
    const ReplicaStatus now = replica().status();
    reply->set_leader(now.leader.value);
    reply->set_term(now.term.value);
    const events::ShardRecord& shard = store_.shard();
    // A leader's answer has it, which may know more.
    if (shard.has_encryption() && !reply->has_encryption()) {
      *reply->mutable_encryption() = shard.encryption();
    }
  }
  co_return reply;
}

/// What the state would not take for want of a seal is not to lie in the log either.
runtime::Task<Result<events::Reply>> EventGroup::Propose(Request request, Term term,
                                                         Instant deadline) {
  COT_CO_ASSIGN(auto unsealed, Checked(store_.FindUnsealed(request)));
  if (unsealed) co_return std::move(*unsealed);
  auto reply = co_await leader_.Propose(group_.get(), std::move(request), term, deadline);
  co_return reply;
}

// Who follows a stream is told what is committed here, in order: it may come a little later than
// elsewhere. Others are to see all that was acknowledged before they asked.
runtime::Task<Result<events::Reply>> EventGroup::Read(Request request, Instant deadline) {
  const auto look = [&] { return Look(request); };
  if (!request.read().known()) {
    COT_CO_TRY(co_await replica().ReadBarrier(deadline));
    COT_CO_ASSIGN(Reply reply, co_await storage::ReadWithoutBlocking(look));
    if (request.has_list_subscriptions()) CountConsumers(reply);
    co_return reply;
  }
  const Instant until = std::min(
      deadline - kToAnswer, world_.Now() + std::chrono::milliseconds(request.read().wait_ms()));
  for (;;) {
    replica().CatchUp();
    COT_CO_ASSIGN(Reply reply, co_await storage::ReadWithoutBlocking(look));
    const bool moved = !reply.found().empty() || reply.next() > request.read().from();
    if (moved) co_return reply;
    const bool changed = co_await AwaitChange(request.read().stream(), "", until);
    if (!changed) co_return reply;
  }
}

runtime::Task<bool> EventGroup::AwaitChange(std::string stream, std::string group, Instant until) {
  if (stopped_ || world_.Now() >= until) co_return false;
  runtime::Slot<bool> woken(world_.executor());
  struct Registered {
    ~Registered() {
      owner.stream_waiters_.erase(by_stream);
      owner.group_waiters_.erase(by_group);
      owner.store_.SetWatched(!owner.stream_waiters_.empty());
    }
    EventGroup& owner;
    Waiters::iterator by_stream;
    Waiters::iterator by_group;
  } const registered{*this, stream_waiters_.emplace(std::move(stream), &woken),
                     group_waiters_.emplace(std::move(group), &woken)};
  store_.SetWatched(true);
  led_ = led_ || replica().status().leading;
  const std::optional<bool> changed = co_await woken.WaitUntil(until);
  if (changed) world_.metrics().counter(Metric::kWakeups, {"events"}).Add();
  co_return changed && !stopped_;
}

void EventGroup::Wake(const Waiters& waiters, std::string_view key) {
  const auto [begin, end] = waiters.equal_range(key);
  std::for_each(begin, end, [](const auto& waiter) { waiter.second->Set(true); });
}

void EventGroup::WakeAll() {
  for (const auto& [stream, waiter] : stream_waiters_) waiter->Set(true);
}

void EventGroup::OnChanged(const events::Store::Changes& changes) {
  if (stream_waiters_.empty()) return;
  // Consumers wait only at the leader, and must move to the next one.
  const bool leads = replica().status().leading;
  const bool deposed = std::exchange(led_, leads) && !leads;
  if (changes.everything || deposed) return WakeAll();
  if (!changes.streams.empty()) Wake(stream_waiters_, "");
  for (const std::string& stream : changes.streams) Wake(stream_waiters_, stream);
  for (const std::string& group : changes.groups) Wake(group_waiters_, group);
}

Result<events::Reply> EventGroup::Look(const Request& request) {
  return Checked(store_.Read(request));
}

/// What is not to be kept any more goes step by step, by the log: so all replicas keep the same.
runtime::Task<Result<runtime::JobStep>> EventGroup::Scavenge() {
  using runtime::JobStep;
  const ReplicaStatus status = replica().status();
  if (!status.leading) {
    consumers_.clear();
    ordered_.clear();
  }
  if (!status.leading || being_restored_) {
    trims_.clear();
    co_return JobStep::IdleFor(kUpkeepLook);
  }
  runtime::JobProgress progress;
  if (trims_.empty()) {
    std::erase_if(ordered_, [&](const auto& one) { return one.second->IsUnused(world_.Now()); });
    const auto found = Checked(store_.ToTrim(clock::MiddleMs(world_.WallNow()), scavenged_));
    if (!found) co_return JobStep::Finished();
    trims_.assign(found->begin(), found->end());
    more_trims_ = !scavenged_.empty() || trims_.size() == events::Store::kTrimsAtOnce;
    ++scavenged_pages_;
    if (trims_.empty()) progress.position = fmt::format("page {}", scavenged_pages_);
  } else {
    Request request;
    *request.mutable_trim() = trims_.front();
    const std::uint64_t before = store_.removed_events();
    const auto done = co_await leader_.Propose(group_.get(), std::move(request), status.term,
                                               world_.Now() + kUpkeepWithin);
    if (!done || !done->more()) trims_.pop_front();
    if (!done) co_return std::unexpected(done.error());
    progress.done = store_.removed_events() - before;
  }
  progress.backlog = trims_.size();
  if (!trims_.empty() || more_trims_) co_return JobStep::Continue(std::move(progress));
  // A pass over many streams is repeated less often.
  const int pages = std::clamp(std::exchange(scavenged_pages_, 0), 1, kScavengePausesMax);
  co_return JobStep::IdleFor(pages * kUpkeepLook, std::move(progress));
}

}  // namespace coterie::node
