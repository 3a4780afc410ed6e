#include "node/shards/event_group.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "model/events/layout.h"
#include "node/shards/raft_groups.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

namespace {
constexpr Duration kToAnswer = 100ms;  // of a request's time
constexpr Duration kUpkeepLook = 1s;
constexpr Duration kUpkeepWithin = 5s;
}  // namespace

EventGroup::EventGroup(const GroupHost& host, ShardId shard)
    : host_(host),
      world_(host.world),
      shard_(shard),
      leader_(host, shard, Method::kEvents,
              [](const Request& request) { return request.SerializeAsString(); }),
      changed_(world_.executor()) {
  store_.OnChanged([this] { changed_.NotifyAll(); });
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
  scope_.Spawn(UpkeepLoop());
}

void EventGroup::Stop() {
  stopped_ = true;
  scope_.Cancel();
  group_->Stop();
  changed_.NotifyAll();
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
                : !status.leading ? leader_.PassOn(group_.get(), std::move(request), deadline)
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
    const bool changed = co_await AwaitChange(until);
    if (!changed) co_return reply;
  }
}

runtime::Task<bool> EventGroup::AwaitChange(Instant until) {
  struct Waits {
    explicit Waits(EventGroup& waited) : group(waited) { Count(1); }
    ~Waits() { Count(-1); }
    void Count(int more) {
      group.waiting_ += static_cast<std::size_t>(more);
      group.store_.SetWatched(group.waiting_ > 0);
    }
    EventGroup& group;
  } waits(*this);
  if (stopped_) co_return false;
  const bool changed = co_await changed_.WaitUntil(until);
  co_return changed && !stopped_;
}

Result<events::Reply> EventGroup::Look(const Request& request) {
  return Checked(store_.Read(request));
}

/// What is not to be kept any more goes step by step, by the log: so all replicas keep the same.
runtime::Task<void> EventGroup::UpkeepLoop() {
  std::string after;
  for (;;) {
    co_await runtime::Sleep(world_.executor(), kUpkeepLook);
    const ReplicaStatus status = replica().status();
    if (!status.leading) {
      consumers_.clear();
      ordered_.clear();
      continue;
    }
    std::erase_if(ordered_, [&](const auto& one) { return one.second->IsUnused(world_.Now()); });
    if (being_restored_) continue;
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const auto trims = Checked(store_.ToTrim(now_ms, after));
    if (!trims) co_return;
    for (const events::Trim& trim : *trims) {
      for (bool more = true; more;) {
        Request request;
        *request.mutable_trim() = trim;
        const Instant deadline = world_.Now() + kUpkeepWithin;
        const auto done =
            co_await leader_.Propose(group_.get(), std::move(request), status.term, deadline);
        more = done && done->more();
      }
    }
  }
}

}  // namespace coterie::node
