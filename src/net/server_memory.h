#pragma once

// How the connections of an HttpServer use the node's memory budget.

#include <coroutine>
#include <cstddef>
#include <functional>
#include <optional>

#include "base/status.h"
#include "net/handler_frame.h"
#include "net/http.h"
#include "net/request_memory.h"

namespace coterie::net {

/// What a request reserves whose body or message has `bytes`.
std::size_t RequestBytes(const HttpLimits& limits, std::size_t bytes);
/// Whether streamed replies should be kept small, because large requests hold much of the budget.
bool MemoryIsScarce(runtime::World& world);
/// Whether a handler may queue this on an idle stream and go on without waiting for its client. A
/// repeated message takes no memory, but each handler that waited would keep its own source of it.
bool MaySendAhead(const runtime::SharedMessage& message);
HttpResponse HttpRefusalOf(const HttpLimits& limits, const Error& why);
GrpcStatus GrpcRefusalOf(const HttpLimits& limits, const Error& why);

/// Reserves the memory of one request after another, while they arrive.
class RequestAdmission {
 public:
  /// `decided` is called when a wait has ended, and may call any method. All references outlive it.
  RequestAdmission(runtime::World& world, const HttpLimits& limits,
                   const std::function<void()>& disconnect, std::function<void()> decided);
  RequestAdmission(const RequestAdmission&) = delete;
  RequestAdmission& operator=(const RequestAdmission&) = delete;
  RequestAdmission(RequestAdmission&&) = delete;
  RequestAdmission& operator=(RequestAdmission&&) = delete;
  ~RequestAdmission() { CancelWait(); }

  RequestMemory& memory() { return memory_; }
  bool waiting() const { return static_cast<bool>(wait_); }
  /// Why the request is refused, until Reset.
  const std::optional<Error>& refusal() const { return refusal_; }

  /// Whether the request holds `bytes` now. If not, it waits or is refused. `buffered` is what the
  /// connection has to accept of it during a wait; the node bounds the sum of those.
  bool Cover(std::size_t bytes, std::size_t buffered = 0);
  /// Releases what the request holds beyond `bytes`.
  void Lower(std::size_t bytes);
  /// The client owes `bytes` of an admitted request. Further calls do not extend its time.
  void AwaitClient(std::size_t bytes);
  void Arrived() { client_.reset(); }
  /// Releases everything, for the next request.
  void Reset();

 private:
  static HandlerFrame Wait(RequestAdmission* admission, std::size_t more);
  bool Buffer(std::size_t bytes);
  void Refuse(Error why);
  void CancelWait();

  runtime::World& world_;
  const HttpLimits& limits_;
  const std::function<void()>& disconnect_;
  const std::function<void()> decided_;
  RequestMemory memory_;
  runtime::MemoryCharge buffered_;
  std::optional<Error> refusal_;
  std::optional<runtime::ClientWait> client_;
  std::coroutine_handle<HandlerFrame::promise_type> wait_;
};

/// Counts one queue of replies until the client has taken them.
class ReplyMemory {
 public:
  /// `account` is the connection's. Both outlive it.
  ReplyMemory(const runtime::MemoryAccount& account, const std::function<void()>& disconnect)
      : account_(account), disconnect_(disconnect), reserved_(account) {}

  /// `own` is the queue's memory without shared messages, which count by themselves.
  void Update(std::size_t unsent, std::size_t own);

 private:
  const runtime::MemoryAccount& account_;
  const std::function<void()>& disconnect_;
  runtime::Reservation reserved_;
  std::size_t unsent_ = 0;
  std::size_t awaited_ = 0;  // the client's time starts again when it has taken these
  std::optional<runtime::ClientWait> client_;
};

}  // namespace coterie::net
