#include "net/http_relay.h"

#include <atomic>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "net/server_memory.h"

namespace coterie::net {

using runtime::Task;

namespace {

/// A handler sends this much before it waits for the connection, so that a small message does not
/// cost a round trip between the lanes.
constexpr std::size_t kRelayWindowBytes = std::size_t{16} << 10;
constexpr std::size_t kRelayMessageOverhead = 256;
constexpr const char* kRelayOverloaded = "too many requests are waiting on this node";

/// A call as its connection has it. Used on the connection's lane.
struct ClientEnd {
  GrpcStream* stream = nullptr;
  GrpcParts* parts = nullptr;
  HttpEvents* events = nullptr;
  runtime::Scope* scope = nullptr;  ///< null: the call has ended
};

/// Keeps a ClientEnd valid for as long as the frame that relays its call.
class OpenClientEnd {
 public:
  explicit OpenClientEnd(ClientEnd end) : end_(std::make_shared<ClientEnd>(end)) {
    end_->scope = &scope_;
  }
  OpenClientEnd(const OpenClientEnd&) = delete;
  OpenClientEnd& operator=(const OpenClientEnd&) = delete;
  ~OpenClientEnd() { *end_ = {}; }

  const std::shared_ptr<ClientEnd>& get() const { return end_; }

 private:
  const std::shared_ptr<ClientEnd> end_;
  runtime::Scope scope_;
};

/// What a handler's lane is given of a call. The connection may end at any time, so it owns all.
struct RelayedHead {
  runtime::Lane* client_lane = nullptr;
  runtime::Lane* handler_lane = nullptr;
  std::shared_ptr<ClientEnd> end;
  runtime::MemoryConsumer consumer = runtime::MemoryConsumer::kAdmin;
  runtime::MemoryCharge in_transit{};
  Instant deadline = Instant::max();
  std::string path{};
  Headers headers{};
  std::string client{};
  std::string certificate{};

  /// A request has one account at a time, since it must not wait in one while it holds another.
  void TakeOver(RequestMemory& memory) {
    in_transit = client_lane->world().memory().Charge(consumer, memory.request.bytes());
    memory.request.Resize(0);
  }
  void Copy(const GrpcContext& context) {
    deadline = context.deadline;
    path = context.path;
    headers = *context.headers;
    client = context.client;
    certificate = context.certificate;
  }
};

Task<void> SendToClient(const ClientEnd& end, runtime::SharedMessage message) {
  if (end.stream != nullptr) return end.stream->SendShared(std::move(message));
  return end.events->SendShared(std::move(message));
}

Task<void> ClearOnceSent(Task<void> sending, std::shared_ptr<std::atomic<bool>> unsent) {
  co_await std::move(sending);
  *unsent = false;
}

Task<bool> ConfirmSent(Task<void> sending) {
  co_await std::move(sending);
  co_return true;
}

/// A call as its handler sees it, on the handler's lane.
class RelayedCall final : public GrpcStream, public GrpcParts, public HttpEvents {
 public:
  explicit RelayedCall(RelayedHead head)
      : head_(std::move(head)),
        memory_(head_.handler_lane->world(), head_.consumer),
        context_{.deadline = head_.deadline,
                 .path = head_.path,
                 .headers = &head_.headers,
                 .client = head_.client,
                 .certificate = head_.certificate,
                 .memory = &memory_},
        arrived_(head_.handler_lane->world().executor()) {
    memory_.request.Resize(head_.in_transit.bytes());
    head_.in_transit.Resize(0);
  }

  const GrpcContext& context() const override { return context_; }
  std::size_t buffered() const override { return unconfirmed_bytes_; }

  // The fetch is a task of its own, so that a handler that stops waiting loses no message.
  Task<std::optional<std::string>> Receive() override {
    while (!fetched_) {
      if (fetching_.empty()) fetching_.Spawn(Fetch());
      co_await arrived_.Wait();
    }
    fetched_ = false;
    co_return std::exchange(message_, std::nullopt);
  }

  Task<void> Send(std::string message) override {
    return SendShared(head_.handler_lane->world().memory().messages().Share(std::move(message)));
  }

  Task<void> SendShared(runtime::SharedMessage message) override {
    if (MaySendAhead(message) && (ahead_ == nullptr || !*ahead_)) {
      SendAhead(std::move(message));
      co_return;
    }
    unconfirmed_bytes_ += message.size() + kRelayMessageOverhead;
    auto sending = [bytes = std::move(message)](const ClientEnd& end) mutable {
      return SendToClient(end, std::move(bytes));
    };
    if (unconfirmed_bytes_ < kRelayWindowBytes) {
      Post([sending = std::move(sending)](const ClientEnd& end) mutable {
        end.scope->Spawn(sending(end));
      });
      co_return;
    }
    co_await Call<bool>([sending = std::move(sending)](const ClientEnd& end) mutable {
      return ConfirmSent(sending(end));
    });
    unconfirmed_bytes_ = 0;
    filled_window_ = true;
  }

  Task<std::size_t> Room() override {
    if (!std::exchange(filled_window_, false)) co_return kRelayWindowBytes;
    co_return co_await Call<std::size_t>([](const ClientEnd& end) { return end.stream->Room(); });
  }

  void Begin(std::size_t bytes) override {
    Post([bytes](const ClientEnd& end) { end.parts->Begin(bytes); });
  }
  Task<bool> Part(std::string bytes, Duration patience) override {
    return Call<bool>([part = std::move(bytes), patience](const ClientEnd& end) mutable {
      return end.parts->Part(std::move(part), patience);
    });
  }

  void BeginEvents(std::string_view content_type) override {
    ReleaseWhileWaiting(&memory_);
    Post([type = std::string(content_type)](const ClientEnd& end) {
      end.events->BeginEvents(type);
    });
  }
  void EndWithClient() override {
    Post([](const ClientEnd& end) { end.events->EndWithClient(); });
  }

 private:
  template <class Work>
  void Post(Work work) {
    head_.client_lane->Post([end = head_.end, work = std::move(work)]() mutable {
      if (end->scope != nullptr) work(*end);
    });
  }

  /// One message at a time may pass the window.
  void SendAhead(runtime::SharedMessage message) {
    ahead_ = std::make_shared<std::atomic<bool>>(true);
    filled_window_ = true;
    Post([bytes = std::move(message), unsent = ahead_](const ClientEnd& end) mutable {
      end.scope->Spawn(ClearOnceSent(SendToClient(end, std::move(bytes)), unsent));
    });
  }

  /// Never returns if the call has ended: the handler's cancellation is on its way then.
  template <class T, class Work>
  Task<T> Call(Work work) {
    auto make = [end = head_.end, work = std::move(work)]() mutable { return work(*end); };
    Result<T> result = co_await runtime::internal::AskIn<T>(
        head_.handler_lane, head_.client_lane, Instant::max(),
        [end = head_.end] { return end->scope; }, std::move(make));
    co_return std::move(*result);
  }

  Task<void> Fetch() {
    message_ = co_await Call<std::optional<std::string>>(
        [](const ClientEnd& end) { return end.stream->Receive(); });
    fetched_ = true;
    arrived_.NotifyAll();
  }

  RelayedHead head_;
  RequestMemory memory_;
  const GrpcContext context_;
  std::size_t unconfirmed_bytes_ = 0;
  std::shared_ptr<std::atomic<bool>> ahead_;  // whether the last SendAhead still waits
  bool filled_window_ = false;
  bool fetched_ = false;
  std::optional<std::string> message_;
  runtime::Notification arrived_;
  runtime::Scope fetching_;
};

Task<GrpcReply> RunRelayed(const UnaryHandler* handler, RelayedHead head, std::string request) {
  RelayedCall call(std::move(head));
  GrpcContext context = call.context();
  context.parts = &call;
  co_return co_await (*handler)(context, std::move(request));
}

Task<GrpcStatus> RunRelayed(const StreamHandler* handler, RelayedHead head) {
  RelayedCall call(std::move(head));
  co_return co_await (*handler)(call);
}

Task<HttpResponse> RunRelayed(const HttpHandler* handler, RelayedHead head, HttpRequest request) {
  RelayedCall call(std::move(head));
  request.events = &call;
  request.memory = call.context().memory;
  co_return co_await (*handler)(std::move(request));
}

}  // namespace

HttpRelay::HttpRelay(runtime::Lane& here, runtime::Lane& home, const HttpServer& origin)
    : here_(here),
      home_(home),
      methods_(RelayMethods(origin.methods())),
      server_(here.world(), origin.limits(), methods_, RelayPages(origin.pages())) {}

GrpcMethods HttpRelay::RelayMethods(const GrpcMethods& origin) {
  GrpcMethods methods;
  for (const auto& [path, handler] : origin.unary()) {
    methods.Unary(path, [this, run = &handler](const GrpcContext& context, std::string request) {
      return Unary(run, &context, std::move(request));
    });
  }
  for (const auto& [path, handler] : origin.streaming()) {
    methods.Streaming(
        path, [this, run = &handler](GrpcStream& stream) { return Streaming(run, &stream); });
  }
  return methods;
}

HttpHandler HttpRelay::RelayPages(const HttpHandler& origin) {
  if (!origin) return nullptr;
  return [this, run = &origin](HttpRequest request) {
    return RelayRequest(&here_, &home_, server_.limits().consumer, std::cref(*run),
                        std::move(request));
  };
}

Task<GrpcReply> HttpRelay::Unary(const UnaryHandler* handler, const GrpcContext* context,
                                 std::string request) {
  if (IsOverloaded())
    co_return std::unexpected(GrpcStatus{GrpcCode::kUnavailable, kRelayOverloaded});
  const OpenClientEnd end({.parts = context->parts});
  RelayedHead head{&here_, &home_, end.get(), server_.limits().consumer};
  head.TakeOver(*context->memory);
  head.Copy(*context);
  auto run = [handler, head = std::move(head), request = std::move(request)]() mutable {
    return RunRelayed(handler, std::move(head), std::move(request));
  };
  co_return *co_await runtime::Ask<GrpcReply>(&here_, &home_, Instant::max(), std::move(run));
}

Task<GrpcStatus> HttpRelay::Streaming(const StreamHandler* handler, GrpcStream* stream) {
  if (IsOverloaded()) co_return GrpcStatus{GrpcCode::kUnavailable, kRelayOverloaded};
  const OpenClientEnd end({.stream = stream});
  RelayedHead head{&here_, &home_, end.get(), server_.limits().consumer};
  head.Copy(stream->context());
  auto run = [handler, head = std::move(head)]() mutable {
    return RunRelayed(handler, std::move(head));
  };
  co_return *co_await runtime::Ask<GrpcStatus>(&here_, &home_, Instant::max(), std::move(run));
}

Task<HttpResponse> RelayRequest(runtime::Lane* here, runtime::Lane* there,
                                runtime::MemoryConsumer consumer, HttpHandler handler,
                                HttpRequest request) {
  if (there->full()) co_return HttpResponse{.status = 503, .body = kRelayOverloaded};
  const OpenClientEnd end({.events = request.events});
  RelayedHead head{here, there, end.get(), consumer};
  head.TakeOver(*request.memory);
  auto run = [handler = std::move(handler), head = std::move(head),
              request = std::move(request)]() mutable {
    return RunRelayed(&handler, std::move(head), std::move(request));
  };
  co_return *co_await runtime::Ask<HttpResponse>(here, there, Instant::max(), std::move(run));
}

}  // namespace coterie::net
