#include "net/server_memory.h"

#include <algorithm>
#include <utility>

namespace coterie::net {
namespace {

// The headers, the call and the handler's frames.
constexpr std::size_t kRequestOverheadBytes = 512;
// Less than this leaves with the next write, and is not worth a timer.
constexpr std::size_t kAwaitedReplyBytesMin = std::size_t{16} << 10;
// The sources of smaller messages are not worth a longer queue.
constexpr std::size_t kSentAheadBytesMin = std::size_t{128} << 10;

}  // namespace

HttpResponse OverloadedResponse(const Error& why) {
  return {.status = 503, .body = Describe(why) + "\n", .headers = {{"retry-after", "1"}}};
}

std::size_t RequestBytes(const HttpLimits& limits, std::size_t bytes) {
  return kRequestOverheadBytes + (limits.request_copies * bytes);
}

bool MemoryIsScarce(runtime::World& world) {
  const runtime::MemoryPool& pool = *world.memory().pool();
  return pool.used(runtime::MemoryPool::Class::kLarge) > pool.limit() / 2;
}

bool MaySendAhead(const runtime::SharedMessage& message) {
  return message.repeated && message.size() >= kSentAheadBytesMin;
}

HttpResponse HttpRefusalOf(const HttpLimits& limits, const Error& why) {
  return limits.overloaded_http != nullptr ? limits.overloaded_http(why) : OverloadedResponse(why);
}

GrpcStatus GrpcRefusalOf(const HttpLimits& limits, const Error& why) {
  if (limits.overloaded_grpc != nullptr) return limits.overloaded_grpc(why);
  return {GrpcCode::kResourceExhausted, Describe(why)};
}

RequestAdmission::RequestAdmission(runtime::World& world, const HttpLimits& limits,
                                   const std::function<void()>& disconnect,
                                   std::function<void()> decided)
    : world_(world),
      limits_(limits),
      disconnect_(disconnect),
      decided_(std::move(decided)),
      memory_(world, limits.consumer),
      buffered_(world.memory().Charge(limits.consumer)) {}

bool RequestAdmission::Cover(std::size_t bytes, std::size_t buffered) {
  if (refusal_) return false;
  runtime::Reservation& request = memory_.request;
  const std::size_t more = bytes - std::min(bytes, request.bytes());
  // Large requests that waited for more could wait for each other.
  const bool may_wait = waiting() || !memory_.account.large();
  if (!waiting() && (may_wait ? request.TryAdmit(more) : request.TryGrow(more))) return true;
  if (!may_wait || !Buffer(buffered)) {
    Refuse(request.Refuse().error());
  } else if (!waiting()) {
    client_.reset();
    wait_ = Wait(this, more).handle;
    wait_.resume();
  }
  return false;
}

HandlerFrame RequestAdmission::Wait(RequestAdmission* admission, std::size_t more) {
  const Instant deadline = admission->world_.Now() + admission->limits_.admission_timeout;
  // Another reactor may have released memory since, and `decided` must not run inside Cover.
  co_await runtime::Yield(admission->world_.executor());
  Status admitted = co_await admission->memory_.request.Admit(more, deadline);
  admission->wait_ = {};
  admission->buffered_.Resize(0);
  if (!admitted) admission->Refuse(std::move(admitted.error()));
  admission->decided_();
}

bool RequestAdmission::Buffer(std::size_t bytes) {
  if (bytes <= buffered_.bytes()) return true;
  const runtime::MemoryPool& pool = *world_.memory().pool();
  const std::size_t of_others = pool.charged(limits_.consumer) - buffered_.bytes();
  if (of_others > 0 && of_others + bytes > pool.limit() / 4) return false;
  buffered_.Resize(bytes);
  return true;
}

void RequestAdmission::Lower(std::size_t bytes) {
  if (bytes < memory_.request.bytes()) memory_.request.Resize(bytes);
}

void RequestAdmission::AwaitClient(std::size_t bytes) {
  if (client_ || waiting() || refusal_ || !disconnect_) return;
  client_.emplace(memory_.account, bytes, disconnect_);
}

void RequestAdmission::Refuse(Error why) {
  Reset();
  refusal_ = std::move(why);
}

void RequestAdmission::CancelWait() {
  if (wait_) std::exchange(wait_, {}).destroy();
}

void RequestAdmission::Reset() {
  CancelWait();
  client_.reset();
  refusal_.reset();
  buffered_.Resize(0);
  memory_.request.Resize(0);
}

void ReplyMemory::Update(std::size_t unsent, std::size_t own) {
  reserved_.Resize(own);
  if (unsent < unsent_) awaited_ -= std::min(awaited_, unsent_ - unsent);
  unsent_ = unsent;
  if (awaited_ > 0) return;
  client_.reset();
  if (unsent == 0 || account_.bytes() + account_.borrowed() < kAwaitedReplyBytesMin || !disconnect_)
    return;
  awaited_ = unsent;
  client_.emplace(account_, unsent, disconnect_);
}

}  // namespace coterie::net
