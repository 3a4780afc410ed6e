#include "node/host/peer_endpoint.h"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <vector>

#include "node/host/bulk_connection.h"
#include "node/host/call_codec.h"
#include "node/host/call_trace.h"
#include "node/host/reply_parts.h"
#include "node/host/shard_locator.h"
#include "resilience/backoff.h"
#include "runtime/moving_stream.h"
#include "runtime/priority.h"
#include "runtime/waits.h"

namespace coterie::node {

namespace {
constexpr std::size_t kReactorReadBytesMin = std::size_t{2} << 10;
constexpr std::size_t kReactorReadBytesMax = std::size_t{128} << 10;
constexpr std::chrono::milliseconds kDefaultCallTimeout = 10s;
constexpr std::chrono::milliseconds kCallTimeoutMax = std::chrono::hours(1);
// The parts of one client's request arrive as several calls, and must all run if it is alone.
constexpr std::size_t kForwardedBytesUnchecked = std::size_t{64} << 20;
// A request is held as it arrived, and as its handler has parsed it.
constexpr std::size_t kServedCopies = 2;
// A reply that has not fitted into the send queue for this long is replaced by an error.
constexpr Duration kReplyQueuePatience = 20s;
constexpr std::size_t kLargeReplyBytes = std::size_t{1} << 20;
constexpr Duration kReplyPartTimeout = 5s;

/// Whether its body is a client's request, so that a client can be told to try again.
bool CarriesClientRequest(Method method) {
  return method == Method::kForwardProposal || method == Method::kRedisCommand ||
         method == Method::kRange || method == Method::kStream || method == Method::kEvents ||
         method == Method::kTables;
}

BufferChain EncodeUnsentReply(std::uint64_t call) {
  return EncodePeerError(
      call, {ErrorCode::kOverloaded, Outcome::kUnknown, "the other node could not send its reply"});
}
}  // namespace

/// The slot of every pending call. A reply is in no budget until its caller has it, and connections
/// are read with priority. Large replies would pile up unless their callers had priority too.
struct PeerEndpoint::ReplySlot final : runtime::Slot<Result<Buffer>> {
  using Slot::Slot;
  runtime::Runnable* caller = nullptr;
  runtime::PriorityTimer priority;
};

struct PeerEndpoint::PartialReply {
  explicit PartialReply(TransitMemory& memory) : held(memory) {}
  TransitMemory::Held held;
  ReplyAssembler assembler;
};

PeerEndpoint::PeerEndpoint(runtime::World& world, NodeId self, std::size_t calls_max)
    : world_(world),
      self_(self),
      calls_max_(calls_max),
      transit_memory_(world.memory()),
      forwarded_memory_(world.memory()),
      next_call_(world.random().Next() >> 16) {
  on_call_[Method::kReplyPart] = SharedCallHandler(
      [this](NodeId from, Buffer body, Instant) { return OnReplyPart(from, std::move(body)); });
}

std::size_t PeerEndpoint::index() const { return locator_ == nullptr ? 0 : locator_->index(); }

PeerEndpoint::ShardCalls& PeerEndpoint::CallsOf(ShardId shard) {
  auto& calls = on_shard_call_[shard];
  if (calls == nullptr) calls = std::make_unique<ShardCalls>();
  return *calls;
}

void PeerEndpoint::OnShardCall(ShardId shard, Method method, CallHandler handler) {
  CallsOf(shard).handlers[method] = std::move(handler);
}

void PeerEndpoint::OnSharedShardCall(ShardId shard, Method method, SharedCallHandler handler) {
  CallsOf(shard).handlers[method] = std::move(handler);
}

void PeerEndpoint::RemoveShard(ShardId shard) { on_shard_call_.erase(shard); }

std::shared_ptr<void> PeerEndpoint::DetachShard(ShardId shard) {
  auto taken = on_shard_call_.extract(shard);
  if (taken.empty()) return nullptr;
  return std::move(taken.mapped());
}

void PeerEndpoint::StopServing() {
  serving_.Cancel();
  for (auto& [shard, calls] : on_shard_call_) calls->answers.Cancel();
}

void PeerEndpoint::ReportLost(NodeId peer) {
  if (on_lost_) on_lost_(peer);
  if (locator_ == nullptr) return;
  locator_->Broadcast([peer](const Reactor& there) {
    if (there.endpoint->on_lost_) there.endpoint->on_lost_(peer);
  });
}

// ---- sending

void PeerEndpoint::Send(NodeId to, FrameType type, std::string_view body, std::string_view rest) {
  Enqueue(to, type, {.first = body, .second = rest}, 0);
}

void PeerEndpoint::SendShared(NodeId to, FrameType type, const BufferChain& body) {
  Enqueue(to, type, {.chain = &body}, 0);
}

bool PeerEndpoint::Post(NodeId to, FrameType type, BufferChain body, std::uint32_t deadline_ms) {
  if (to != self_) return Enqueue(to, type, {.chain = &body}, deadline_ms);
  net::Frame frame;
  frame.type = static_cast<std::uint16_t>(type);
  frame.deadline_ms = deadline_ms;
  frame.body = std::move(body).Flatten();
  serving_.Spawn(Loop(std::move(frame)));
  return true;
}

runtime::Task<void> PeerEndpoint::Loop(net::Frame frame) {
  co_await runtime::Yield(world_.executor());
  if (static_cast<FrameType>(frame.type) == FrameType::kCall) {
    OnCallFrame(self_, frame);
  } else {
    OnReplyFrame(self_, frame.body);
  }
}

template <class Body>
runtime::Task<Result<Body>> PeerEndpoint::CallFor(NodeId to, Method method, BufferChain body,
                                                  Instant deadline, ShardId shard) {
  if (calls_.size() >= calls_max_) co_return Fail(ErrorCode::kOverloaded, "calls between nodes");
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - world_.Now());
  if (left.count() <= 0) co_return Fail(ErrorCode::kTimedOut);
  // The reply may arrive on any reactor, which finds this one's index in the ID.
  const std::uint64_t id = next_call_++ * kReactorIndexes + index();
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span(world_.executor(), waits, "call", runtime::SpanKind::kClient);
  DescribeCall(span, method, to, shard);
  const std::string traceparent =
      span && waits->trace() ? runtime::FormatTraceParent(waits->trace()) : std::string();
  BufferChain call = EncodePeerCall({id, method, shard, traceparent}, std::move(body));
  const auto left_ms = static_cast<std::uint32_t>(std::min(left, kCallTimeoutMax).count());
  const bool bulk = IsBulkMethod(method) && to != self_;
  const bool sent = bulk ? EnqueueBulk(to, std::move(call), left_ms)
                         : Post(to, FrameType::kCall, std::move(call), left_ms);
  if (!sent) {
    span.Fail(ErrorCode::kConnectFailed);
    co_return Fail(ErrorCode::kConnectFailed, "no connection to that node");
  }
  ReplySlot slot(world_.executor());
  struct Registration {  // withdrawn also when this frame is destroyed
    PeerEndpoint& owner;
    std::uint64_t id;
    ~Registration() { owner.calls_.erase(id); }
  } const registration{*this, id};
  calls_.emplace(id, PendingCall{to, bulk, !bulk && IsConnecting(to), &slot});
  runtime::NoteWait(waits, runtime::Waits::For::kNode, world_.Now());
  auto waiting = slot.WaitUntil(deadline);
  slot.caller = &waiting.resumer;
  auto answer = co_await waiting;
  runtime::NoteWait(waits, runtime::Waits::For::kNothing, world_.Now());
  if (!answer) answer.emplace(FailUnknown(ErrorCode::kTimedOut, "no answer from the other node"));
  span.FailIfError(*answer);
  if (!*answer) co_return std::unexpected(std::move(answer->error()));
  co_return Body(std::move(**answer));
}

runtime::Task<Result<std::string>> PeerEndpoint::Call(NodeId to, Method method, std::string body,
                                                      Instant deadline, ShardId shard) {
  return CallFor<std::string>(to, method, BufferChain(std::move(body)), deadline, shard);
}

runtime::Task<Result<Buffer>> PeerEndpoint::CallShared(NodeId to, Method method, BufferChain body,
                                                       Instant deadline, ShardId shard) {
  return CallFor<Buffer>(to, method, std::move(body), deadline, shard);
}

void PeerEndpoint::FailCalls(NodeId to, bool only_bulk) {
  for (auto& [id, call] : calls_) {
    if (call.to != to || (only_bulk && !call.bulk)) continue;
    if (call.unsent) {
      call.slot->Set(Fail(ErrorCode::kConnectFailed, "no connection to that node"));
    } else {
      call.slot->Set(FailUnknown(ErrorCode::kConnectionClosed));
    }
  }
}

void PeerEndpoint::MarkCallsSent(NodeId to) {
  for (auto& [id, call] : calls_) {
    if (call.to == to) call.unsent = false;
  }
}

bool PeerEndpoint::HasCalls(NodeId to) const {
  return std::ranges::any_of(calls_, [to](const auto& entry) { return entry.second.to == to; });
}

void PeerEndpoint::GrowIfFilled(std::vector<char>& buffer, std::size_t read,
                                std::size_t bytes_max) {
  constexpr std::size_t kGrowthFactor = 4;
  if (read == buffer.size()) buffer.resize(std::min(read * kGrowthFactor, bytes_max));
}

// ---- receiving

void PeerEndpoint::OnFrame(NodeId from, const net::Frame& frame) {
  if (!NoteReceived(from, frame.body.size())) return;
  const auto type = static_cast<FrameType>(frame.type);
  switch (type) {
    case FrameType::kRaft:
    case FrameType::kGossip:
    case FrameType::kMutations:
    case FrameType::kMutationAcks:
    case FrameType::kPublish:
    case FrameType::kPbft:
    case FrameType::kSiteLeaders:
      break;
    case FrameType::kCall:
      return OnCallFrame(from, frame);
    case FrameType::kReply:
      return OnReplyFrame(from, frame.body);
    case FrameType::kHello:
    case FrameType::kBulkHello:
    case FrameType::kReactorHello:
    case FrameType::kPing:
    case FrameType::kPong:
    case FrameType::kRefusal:
    case FrameType::kGoodbye:
    case FrameType::kChallenge:
    case FrameType::kProof:
      return;
  }
  // One without a handler is a newer version's: it does without an answer of ours.
  const auto handler = on_message_.find(type);
  if (handler != on_message_.end()) handler->second(from, frame.body);
}

void PeerEndpoint::OnCallFrame(NodeId from, const net::Frame& frame) {
  const auto parsed = DecodePeerCall(frame.body);
  if (!parsed) return;
  const std::chrono::milliseconds timeout(frame.deadline_ms);
  IncomingCall call{
      .from = from,
      .id = parsed->id,
      .method = parsed->method,
      .shard = parsed->shard,
      .body = frame.body.SliceOrCopy(parsed->body),
      .deadline = world_.Now() + (timeout.count() == 0 ? kDefaultCallTimeout : timeout)};
  if (!parsed->traceparent.empty()) {
    const auto parent = runtime::ParseTraceParent(parsed->traceparent);
    if (parent) call.trace = world_.tracer().Continue(*parent, world_.Now());
  }
  if (locator_ != nullptr && locator_->IsHeld(call.shard)) {
    serving_.Spawn(RouteWhenReleased(std::move(call)));
  } else {
    Route(std::move(call), /*forwarded=*/false);
  }
}

runtime::Task<void> PeerEndpoint::RouteWhenReleased(IncomingCall call) {
  co_await locator_->AwaitRelease(call.shard);
  Route(std::move(call), /*forwarded=*/false);
}

void PeerEndpoint::Route(IncomingCall call, bool forwarded) {
  if (const auto shard = on_shard_call_.find(call.shard); shard != on_shard_call_.end()) {
    const auto found = shard->second->handlers.find(call.method);
    if (found != shard->second->handlers.end()) {
      return shard->second->answers.Spawn(Serve(std::move(call), &found->second));
    }
  }
  if (const auto found = on_call_.find(call.method); found != on_call_.end()) {
    return serving_.Spawn(Serve(std::move(call), &found->second));
  }
  const bool of_shard = IsShardMethod(call.method);
  ErrorCode code = of_shard ? ErrorCode::kNotReplica : ErrorCode::kUnimplemented;
  const std::size_t owner = of_shard && locator_ != nullptr ? locator_->ReactorOf(call.shard) : 0;
  if (locator_ != nullptr && !forwarded && owner != index()) {
    const Reactor& there = locator_->reactor(owner);
    if (!there.lane->full()) {
      return there.lane->Post([endpoint = there.endpoint, call = std::move(call)]() mutable {
        endpoint->Route(std::move(call), /*forwarded=*/true);
      });
    }
    code = ErrorCode::kOverloaded;
  }
  Post(call.from, FrameType::kReply, EncodePeerError(call.id, {code, Outcome::kNotApplied, {}}), 0);
}

// It only tests the budget. A reservation would be a second large account beside the handler's own,
// and the two could exclude each other.
Status PeerEndpoint::AdmitForwarded(std::size_t bytes) {
  if (bytes <= runtime::kSmallAccountBytes ||
      forwarded_memory_.bytes() < kForwardedBytesUnchecked) {
    return Ok();
  }
  runtime::Reservation probe(world_, runtime::MemoryConsumer::kReplication);
  if (probe.TryGrowOptional(kServedCopies * bytes)) return Ok();
  return probe.Refuse();
}

// Heartbeats and small calls are never behind more than two large replies.
bool PeerEndpoint::TryReply(NodeId to, const BufferChain& reply) {
  if (reply.size() > kLargeReplyBytes && QueuedBytes(to) > kLargeReplyBytes) return false;
  return Enqueue(to, FrameType::kReply, {.chain = &reply}, 0);
}

// Each part is a call, so only one is under way, and one that a full queue has dropped is repeated.
runtime::Task<void> PeerEndpoint::ReplyInParts(const IncomingCall* call, Buffer reply) {
  const TransitMemory::Held held(transit_memory_, reply.size());
  for (std::size_t offset = 0; offset < reply.size(); offset += kReplyPartBytes) {
    const Instant give_up = std::min(call->deadline, world_.Now() + kReplyQueuePatience);
    for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
      if (QueuedBytes(call->from) <= kLargeReplyBytes) {
        const Result<Buffer> received =
            co_await CallShared(call->from, Method::kReplyPart,
                                EncodePeerReply(call->id, EncodeReplyPart(reply, offset)),
                                world_.Now() + kReplyPartTimeout, ShardId());
        if (received) break;
      }
      if (world_.Now() >= give_up) {
        TryReply(call->from, EncodeUnsentReply(call->id));
        co_return;
      }
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
  }
}

runtime::Task<Result<BufferChain>> PeerEndpoint::OnReplyPart(NodeId from, Buffer body) {
  OnReplyFrame(from, body, /*is_part=*/true);
  co_return BufferChain();
}

template <class Body, class Handler>
runtime::Task<void> PeerEndpoint::ServeWith(IncomingCall call, Handler* handler) {
  const bool forwarded = call.from != self_ && CarriesClientRequest(call.method);
  if (const Status admitted = forwarded ? AdmitForwarded(call.body.size()) : Ok(); !admitted) {
    Post(call.from, FrameType::kReply, EncodePeerError(call.id, admitted.error()), 0);
    co_return;
  }
  const TransitMemory::Held held(forwarded ? forwarded_memory_ : transit_memory_,
                                 kServedCopies * call.body.size());
  auto served = (*handler)(call.from, Body(std::exchange(call.body, {})), call.deadline);
  if (call.trace) {
    served = ServeTraced(&world_.executor(), call.trace, call.method, call.from, call.shard,
                         std::move(served));
  }
  auto answer = co_await std::move(served);
  served = {};  // frees the request
  if constexpr (std::is_same_v<Body, std::string>) {
    if (call.method == Method::kRedisCommand && call.from != self_ && answer &&
        answer->size() > kWholeReplyBytesMax) {
      co_return co_await ReplyInParts(&call, Buffer(std::move(*answer)));
    }
  }
  BufferChain reply = answer ? EncodePeerReply(call.id, BufferChain(std::move(*answer)))
                             : EncodePeerError(call.id, answer.error());
  if (call.from == self_) {
    Post(call.from, FrameType::kReply, std::move(reply), 0);
    co_return;
  }
  if (TryReply(call.from, reply)) co_return;
  // Nothing repeats a reply, and its caller may wait for minutes.
  TransitMemory::Held waiting(transit_memory_, reply.size());
  const Instant give_up = world_.Now() + kReplyQueuePatience;
  resilience::Backoff backoff(resilience::kConflictRetry);
  for (bool replaced = false; connected(call.from) && world_.Now() < call.deadline;) {
    co_await runtime::Sleep(world_.executor(), backoff.Next());
    if (world_.Now() >= give_up && !std::exchange(replaced, true)) {
      reply = EncodeUnsentReply(call.id);
      waiting.Resize(0);
    }
    if (TryReply(call.from, reply)) co_return;
  }
}

runtime::Task<void> PeerEndpoint::Serve(IncomingCall call, AnyCallHandler* handler) {
  if (auto* const shared = std::get_if<SharedCallHandler>(handler)) {
    return ServeWith<Buffer>(std::move(call), shared);
  }
  return ServeWith<std::string>(std::move(call), &std::get<CallHandler>(*handler));
}

void PeerEndpoint::OnReplyFrame(NodeId from, const Buffer& body, bool is_part) {
  auto reply = DecodePeerReply(body);
  if (!reply) return;
  Result<Buffer> result = reply->body ? Result<Buffer>(body.SliceOrCopy(*reply->body))
                                      : std::unexpected(std::move(reply->body.error()));
  const std::size_t caller = reply->id % kReactorIndexes;
  if (caller == index()) return Resolve(from, reply->id, std::move(result), is_part);
  if (locator_ == nullptr || caller >= locator_->count()) return;
  const Reactor& there = locator_->reactor(caller);
  there.lane->Post([endpoint = there.endpoint, from, is_part, id = reply->id,
                    result = std::move(result)]() mutable {
    endpoint->Resolve(from, id, std::move(result), is_part);
  });
}

void PeerEndpoint::Resolve(NodeId from, std::uint64_t id, Result<Buffer> result, bool is_part) {
  const auto pending = calls_.find(id);
  if (pending == calls_.end() || pending->second.to != from) return;
  PendingCall& call = pending->second;
  if (is_part && result) {
    if (call.partial == nullptr) call.partial = std::make_shared<PartialReply>(transit_memory_);
    std::optional<Result<Buffer>> whole = call.partial->assembler.Add(*result);
    call.partial->held.Resize(call.partial->assembler.memory_bytes());
    if (!whole) return;
    result = std::move(*whole);
  }
  const bool large = result && result->size() > runtime::kSmallAccountBytes;
  ReplySlot& slot = *call.slot;
  slot.Set(std::move(result));
  if (large) slot.priority.Watch(world_.executor(), *slot.caller);
}

// ---- connections from the reactors of peers

// Nodes with equally many reactors assign most shards alike, so most frames need no second hop.
void PeerEndpoint::DealConnection(NodeId from, std::size_t sender,
                                  std::unique_ptr<runtime::Stream>* stream,
                                  net::FrameDecoder decoder) {
  const std::size_t reader = locator_ == nullptr ? 0 : sender % locator_->count();
  if (reader == 0) {
    return serving_.Spawn(
        ReadConnection(from, sender, runtime::Depart(stream, world_, world_), std::move(decoder)));
  }
  const Reactor& there = locator_->reactor(reader);
  auto moving = runtime::Depart(stream, world_, there.lane->world());
  if (moving == nullptr) return;  // it was closed meanwhile
  there.lane->Post([endpoint = there.endpoint, from, sender, moving = std::move(moving),
                    decoder = std::move(decoder)]() mutable {
    endpoint->serving_.Spawn(
        endpoint->ReadConnection(from, sender, std::move(moving), std::move(decoder)));
  });
}

runtime::Task<void> PeerEndpoint::ReadConnection(NodeId from, std::size_t sender,
                                                 std::unique_ptr<runtime::MovingStream> moving,
                                                 net::FrameDecoder decoder) {
  const Result<std::unique_ptr<runtime::Stream>> stream = moving->Arrive(world_);
  if (!stream) co_return;
  runtime::Prioritize(**stream);
  const std::pair key(from, sender);
  if (runtime::Stream* const older = std::exchange(incoming_[key], stream->get())) older->Close();
  bool heard = true;
  runtime::Scope watch;
  watch.Spawn(CloseIfSilent(stream->get(), &heard));
  const bool idle = co_await ReadFrames(from, stream->get(), &decoder, &heard);
  const auto newest = incoming_.find(key);
  if (newest == incoming_.end() || newest->second != stream->get()) co_return;
  incoming_.erase(newest);
  if (idle) co_return;
  // Its last frames may have come after the main connection was lost, and looked like signs of
  // life.
  ReportLost(from);
}

runtime::Task<bool> PeerEndpoint::ReadFrames(NodeId from, runtime::Stream* stream,
                                             net::FrameDecoder* decoder, bool* heard) {
  std::vector<char> buffer(kReactorReadBytesMin);
  TransitMemory::Held received(transit_memory_);
  for (;;) {
    const auto next = decoder->Next();
    if (!next) co_return false;
    if (!*next) {
      const std::span<char> space = decoder->ReadSpace(buffer);
      const auto read = co_await stream->Read(space);
      if (!read || *read == 0) co_return false;
      *heard = true;
      decoder->Feed(std::string_view(space.data(), *read));
      received.Resize(decoder->buffer_bytes());
      GrowIfFilled(buffer, *read, kReactorReadBytesMax);
    } else if (static_cast<FrameType>((*next)->type) == FrameType::kGoodbye) {
      co_return true;
    } else if (static_cast<FrameType>((*next)->type) == FrameType::kPing) {
      std::string pong;
      net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kPong)}, {}, pong);
      const Status written = co_await stream->Write(std::move(pong));
      if (!written) co_return false;
    } else {
      OnFrame(from, **next);
    }
  }
}

runtime::Task<void> PeerEndpoint::CloseIfSilent(runtime::Stream* stream, bool* heard) {
  for (int silent = 0; silent < kReactorSilentPings; silent = *heard ? 0 : silent + 1) {
    *heard = false;
    co_await runtime::Sleep(world_.executor(), kReactorPingInterval);
  }
  stream->Close();
}

}  // namespace coterie::node
