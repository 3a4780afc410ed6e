#include <algorithm>
#include <utility>

#include "net/http.h"
#include "net/http1_server.h"
#include "net/http2_server.h"
#include "net/transport.h"
#include "security/tls_stream.h"

namespace coterie::net {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// One accepted connection: decides by its first bytes which protocol it speaks, then is that
/// protocol.
class HttpConnection final : public StreamServer::Connection, private ByteProtocol {
 public:
  HttpConnection(ServerShared& shared, std::unique_ptr<runtime::Stream> stream)
      : shared_(shared),
        certificate_(security::PeerNameOf(*stream)),
        tls_(stream->encrypted()),
        keepalive_(*this),
        arrival_(*this),
        idle_(*this),
        transport_(shared.world, std::move(stream), *this) {}

  runtime::Task<void> Run() override {
    UpdateTimer();
    shared_.world.executor().Arm(keepalive_,
                                 shared_.world.Now() + shared_.limits.keepalive_interval);
    co_await transport_.Run();
  }

  void Drain() override {
    draining_ = true;
    if (http2_) {
      http2_->Drain();
    } else if (http1_) {
      http1_->Drain();
    }
    transport_.ScheduleFlush();
    if (!inner()) transport_.Abort();
  }
  void Close() override { transport_.Abort(); }

 private:
  bool OnInput(std::string_view bytes) override {
    bool more = true;
    const std::uint64_t before = shared_.requests;
    if (ByteProtocol* protocol = inner()) {
      more = protocol->OnInput(bytes);
    } else {
      more = Sniff(bytes);
    }
    if (shared_.refusal && shared_.requests != before) Drain();
    UpdateTimer();
    return more;
  }
  bool OnEof() override { return inner() != nullptr && inner()->OnEof(); }
  void Produce(runtime::SendQueue& out) override {
    if (inner() != nullptr) inner()->Produce(out);
    // A request whose wait for memory has ended has its time to arrive from then on.
    if (http1_ && phase_ == Phase::kBusy) UpdateTimer();
  }
  bool wants_input() const override { return inner() == nullptr || inner()->wants_input(); }
  bool finished() const override { return inner() != nullptr && inner()->finished(); }
  void OnWritten() override {
    inner()->OnWritten();
    UpdateTimer();
  }

  enum class Phase { kStart, kAwaitingRequest, kBusy, kIdle };

  struct KeepaliveTimer final : runtime::Timer {
    explicit KeepaliveTimer(HttpConnection& connection) : owner(connection) {}
    void Fire() override { owner.OnKeepalive(); }
    HttpConnection& owner;
  };
  struct ArrivalTimer final : runtime::Timer {
    explicit ArrivalTimer(HttpConnection& connection) : owner(connection) {}
    void Fire() override { owner.transport_.Abort(); }
    HttpConnection& owner;
  };
  struct IdleTimer final : runtime::Timer {
    explicit IdleTimer(HttpConnection& connection) : owner(connection) {}
    void Fire() override { owner.Drain(); }
    HttpConnection& owner;
  };

  /// A peer that vanished without a word would otherwise hold its calls for ever.
  void OnKeepalive() {
    if (!http2_) return;
    const HttpLimits& limits = shared_.limits;
    const bool heard = http2_->TakeReceived();
    if (!heard && ping_sent_) return transport_.Abort();
    ping_sent_ = !heard;
    if (ping_sent_) http2_->Ping();
    const Duration wait = ping_sent_ ? limits.keepalive_timeout : limits.keepalive_interval;
    shared_.world.executor().Arm(keepalive_, shared_.world.Now() + wait);
  }

  ByteProtocol* inner() const {
    if (http2_) return http2_.get();
    return http1_.get();
  }

  bool Sniff(std::string_view bytes) {
    head_.append(bytes);
    const std::size_t compared = std::min(head_.size(), kPreface.size());
    const auto flush = [this] { transport_.ScheduleFlush(); };
    const auto disconnect = [this] { transport_.Abort(); };
    if (std::string_view(head_).substr(0, compared) != kPreface.substr(0, compared)) {
      http1_ = std::make_unique<Http1ServerConnection>(shared_, flush, ToText(transport_.peer()),
                                                       certificate_, tls_, disconnect);
    } else if (compared == kPreface.size()) {
      http2_ = std::make_unique<Http2ServerConnection>(
          shared_, flush, [this] { return transport_.in_flight(); }, ToText(transport_.peer()),
          certificate_, tls_, disconnect);
    } else {
      return true;
    }
    const std::string head = std::exchange(head_, {});
    const bool more = inner()->OnInput(head);
    if (draining_) Drain();
    return more;
  }

  Phase CurrentPhase() const {
    if (http2_) return http2_->open_calls() > 0 ? Phase::kBusy : Phase::kIdle;
    if (!http1_) return Phase::kAwaitingRequest;
    if (http1_->busy()) return Phase::kBusy;
    return http1_->mid_request() ? Phase::kAwaitingRequest : Phase::kIdle;
  }

  /// A peer has a bounded time for each request's arrival, however slowly it drips, and for doing
  /// nothing.
  void UpdateTimer() {
    if (shared_.refusal) return;  // whoever refuses it sets its end
    const Phase phase = CurrentPhase();
    if (phase == phase_ && phase != Phase::kIdle) return;
    phase_ = phase;
    const Instant now = shared_.world.Now();
    if (phase == Phase::kAwaitingRequest) {
      shared_.world.executor().Arm(arrival_, now + shared_.limits.handshake_timeout);
    } else {
      shared_.world.executor().Disarm(arrival_);
    }
    if (phase == Phase::kIdle && shared_.limits.idle_timeout > Duration::zero()) {
      shared_.world.executor().Arm(idle_, now + shared_.limits.idle_timeout);
    } else {
      shared_.world.executor().Disarm(idle_);
    }
  }

  ServerShared& shared_;
  const std::string certificate_;  // whose the client showed
  const bool tls_;
  KeepaliveTimer keepalive_;
  ArrivalTimer arrival_;  // of a request that has not come whole
  IdleTimer idle_;
  bool ping_sent_ = false;
  Transport transport_;
  std::string head_;  // what came before the protocol was known
  Phase phase_ = Phase::kStart;
  bool draining_ = false;
  std::unique_ptr<Http1ServerConnection> http1_;
  std::unique_ptr<Http2ServerConnection> http2_;
};

}  // namespace

HttpServer::HttpServer(runtime::World& world, HttpLimits limits, const GrpcMethods& methods,
                       HttpHandler http)
    : shared_(new ServerShared{world, limits, methods, std::move(http)}) {}
HttpServer::~HttpServer() = default;

std::unique_ptr<StreamServer::Connection> HttpServer::Open(
    std::unique_ptr<runtime::Stream> stream) {
  return std::make_unique<HttpConnection>(*shared_, std::move(stream));
}
std::unique_ptr<StreamServer::Connection> HttpServer::Refuse(
    std::unique_ptr<runtime::Stream> stream, const Error& why) {
  std::unique_ptr<ServerShared>& shared = refusing_[why.code];
  if (shared == nullptr) {
    shared.reset(new ServerShared{.world = shared_->world,
                                  .limits = shared_->limits,
                                  .methods = shared_->methods,
                                  .http = nullptr,
                                  .refusal = RefusalFor(why.code)});
    if (why.code == ErrorCode::kPermissionDenied) {  // the code alone does not say what is missing
      shared->refusal->text = CodeText(why.code) + ": " + why.message;
    }
  }
  return std::make_unique<HttpConnection>(*shared, std::move(stream));
}
std::uint64_t HttpServer::requests() const { return shared_->requests; }
const HttpLimits& HttpServer::limits() const { return shared_->limits; }
const GrpcMethods& HttpServer::methods() const { return shared_->methods; }
const HttpHandler& HttpServer::pages() const { return shared_->http; }

}  // namespace coterie::net
