#include "net/http1_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace coterie::net {
namespace {

// Requests sent ahead of their turn wait in the parser up to this much; then reading pauses.
constexpr std::size_t kAheadBytesMax = 256u << 10;

}  // namespace

Http1ServerConnection::Http1ServerConnection(ServerShared& shared, std::function<void()> flush,
                                             std::string client, std::string certificate, bool tls,
                                             std::function<void()> disconnect)
    : shared_(shared),
      flush_(std::move(flush)),
      client_(std::move(client)),
      certificate_(std::move(certificate)),
      tls_(tls),
      parser_(Http1Parser::Role::kServer, shared.limits.header_bytes_max,
              shared.limits.body_bytes_max),
      disconnect_(std::move(disconnect)),
      replies_(shared.world, shared.limits.consumer),
      reply_memory_(replies_, disconnect_),
      admission_(shared.world, shared.limits, disconnect_,
                 [this] {
                   Pump();
                   flush_();
                 }),
      room_(shared.world.executor()) {}

Http1ServerConnection::~Http1ServerConnection() {
  if (frame_) std::exchange(frame_, {}).destroy();
}

bool Http1ServerConnection::OnInput(std::string_view bytes) {
  if (last_) return false;
  parser_.Feed(bytes);
  Pump();
  return !last_ || frame_;
}

bool Http1ServerConnection::OnEof() {
  eof_ = true;
  if (ends_with_client_) Abandon();
  if (!busy()) last_ = true;
  return !finished();
}

void Http1ServerConnection::Produce(runtime::SendQueue& out) {
  writing_ = out_.size();
  writing_own_ = out_.own_bytes();
  out = std::exchange(out_, {});
  room_.NotifyAll();
}

bool Http1ServerConnection::wants_input() const {
  if (!MayQueueReply()) return false;
  // A request that waits for memory stays in the socket.
  if (admission_.waiting() && !next_) return false;
  return !last_ && (!busy() || parser_.buffered_bytes() < kAheadBytesMax);
}

bool Http1ServerConnection::MayQueueReply() const {
  if (out_.size() > shared_.limits.connection_send_buffer_max) return false;
  return out_.size() <= runtime::kSmallAccountBytes || !MemoryIsScarce(shared_.world);
}

void Http1ServerConnection::OnWritten() {
  writing_ = writing_own_ = 0;
  Pump();
}

void Http1ServerConnection::Drain() {
  draining_ = true;
  keep_alive_ = false;
  if (!frame_) last_ = true;
}

/// Starts requests while none is under way. Answers given at once come back here through Answer.
void Http1ServerConnection::Pump() {
  if (pumping_) return;
  pumping_ = true;
  while (!busy() && !last_ && MayQueueReply() && TakeRequest()) {
    Start(*std::exchange(next_, std::nullopt));
  }
  pumping_ = false;
  CountReplies();
  if (!out_.empty() || last_) flush_();
}

bool Http1ServerConnection::TakeRequest() {
  if (!next_) {
    std::expected<std::optional<Http1Message>, int> parsed = parser_.Next();
    if (!parsed) {
      Refuse(parsed.error());
      return false;
    }
    next_ = std::move(*parsed);
  }
  if (next_ || parser_.in_body()) {
    const std::size_t bytes = next_ ? next_->body.size() : parser_.announced_bytes();
    if (!admission_.Cover(RequestBytes(shared_.limits, bytes)) && admission_.waiting())
      return false;
    if (next_) {
      admission_.Arrived();
      return true;
    }
    // A refused body is read to its end, or the client might never see the response.
    if (admission_.refusal()) parser_.DiscardBody();
    admission_.AwaitClient(bytes);
  }
  if (parser_.TakeContinue()) out_.own() += "HTTP/1.1 100 Continue\r\n\r\n";
  if (eof_) last_ = true;
  return false;
}

void Http1ServerConnection::Start(Http1Message message) {
  COT_ASSERT(!frame_);
  ++shared_.requests;
  keep_alive_ = message.keep_alive && !draining_ && !shared_.refusal;
  head_only_ = message.method == "HEAD";
  chunks_ = message.minor_version >= 1;
  events_begun_ = ends_with_client_ = false;
  if (const auto& refusal = shared_.refusal) {
    return Answer({refusal->status, "text/plain; charset=utf-8", refusal->text + "\n"});
  }
  if (const auto& why = admission_.refusal()) return Answer(HttpRefusalOf(shared_.limits, *why));
  if (!shared_.http) return Answer({404, "text/plain; charset=utf-8", "not found\n"});
  record_.Arrived(shared_.world.Now());
  method_ = MethodLabel(message.method);
  trace_.clear();
  std::ranges::copy_if(message.headers, std::back_inserter(trace_),
                       [](const auto& header) { return header.first == "traceparent"; });
  HttpRequest request;
  const std::size_t question = message.target.find('?');
  request.method = std::move(message.method);
  request.path = message.target.substr(0, question);
  if (question != std::string::npos) request.query = message.target.substr(question + 1);
  request.headers = std::move(message.headers);
  request.tls = tls_;
  request.body = std::move(message.body);
  request.events = this;
  request.memory = &admission_.memory();
  request.client = client_;
  request.certificate = certificate_;
  frame_ = Handle(this, std::move(request)).handle;
  frame_.resume();
  if (eof_ && ends_with_client_) Abandon();
}

// A handler on another lane may say this after the client has gone.
void Http1ServerConnection::EndWithClient() {
  ends_with_client_ = true;
  if (eof_) abandoning_.Spawn(AbandonSoon());
}

// The handler's frame may be running, so it is destroyed in a later turn.
runtime::Task<void> Http1ServerConnection::AbandonSoon() {
  co_await runtime::Yield(shared_.world.executor());
  if (!ends_with_client_) co_return;
  Abandon();
  flush_();
}

void Http1ServerConnection::Abandon() {
  if (frame_) std::exchange(frame_, {}).destroy();
  last_ = true;
}

HandlerFrame Http1ServerConnection::Handle(Http1ServerConnection* connection, HttpRequest request) {
  const ServerShared& shared = connection->shared_;
  connection->record_.Started(shared.world, shared.limits.door, request.headers);
  connection->record_.span().SetOperation(connection->method_);
  runtime::Task<HttpResponse> task = shared.http(std::move(request));
  task.WorkFor(connection->record_.waits());
  HttpResponse response = co_await std::move(task);
  connection->frame_ = {};
  if (!connection->events_begun_) {
    connection->record_.EndedHttp(
        shared.world,
        {shared.limits.door, connection->method_, connection->client_, connection->trace_},
        response.status);
  }
  connection->record_.span().End();
  connection->Answer(std::move(response));
}

void Http1ServerConnection::BeginEvents(std::string_view content_type) {
  COT_ASSERT(!events_begun_);
  events_begun_ = true;
  ReleaseWhileWaiting(&admission_.memory());
  if (!chunks_) keep_alive_ = false;
  out_.own() += EncodeHttp1EventsHead(content_type, chunks_, keep_alive_);
  flush_();
}

runtime::Task<void> Http1ServerConnection::Send(std::string bytes) {
  return SendShared(shared_.world.memory().messages().Share(std::move(bytes)));
}

runtime::Task<void> Http1ServerConnection::SendShared(runtime::SharedMessage message) {
  COT_ASSERT(events_begun_);
  if (message.size() == 0) co_return;  // an empty chunk is the end
  const bool goes_ahead = MaySendAhead(message) && out_.empty();
  if (chunks_) fmt::format_to(std::back_inserter(out_.own()), "{:x}\r\n", message.size());
  out_.Append(std::exchange(message, {}), replies_);
  if (chunks_) out_.own() += "\r\n";
  CountReplies();
  flush_();
  if (goes_ahead) co_return;
  while (out_.size() > shared_.limits.stream_send_buffer_max || !MayQueueReply())
    co_await room_.Wait();
}

void Http1ServerConnection::Answer(HttpResponse response) {
  if (!events_begun_) {
    const bool shares = response.body.size() >= runtime::kSharedMessageBytesMin &&
                        response.status == 200 && !head_only_;
    std::string encoded = EncodeHttp1Response(response, keep_alive_, head_only_ || shares);
    if (out_.empty()) {
      out_.own() = std::move(encoded);
    } else {
      out_.own() += encoded;
    }
    if (shares)
      out_.Append(shared_.world.memory().messages().Share(std::move(response.body)), replies_);
  } else if (chunks_) {
    out_.own() += "0\r\n\r\n";
  }
  admission_.Reset();
  CountReplies();
  if (!keep_alive_) last_ = true;
  Pump();
  flush_();
}

void Http1ServerConnection::Refuse(int status) {
  admission_.Reset();
  parser_.DiscardBody();
  HttpResponse response;
  response.status = status;
  const std::size_t limit = status == 413   ? shared_.limits.body_bytes_max
                            : status == 431 ? shared_.limits.header_bytes_max
                                            : 0;
  // Consul's clients recognize "is too large", and then split the value.
  const std::string_view cause = status == 413 ? "the body is too large; " : "";
  response.body =
      limit == 0 ? fmt::format("{}\n", ReasonOf(status))
                 : fmt::format("{}: {}the limit is {} bytes\n", ReasonOf(status), cause, limit);
  out_.own() += EncodeHttp1Response(response, false, false);
  last_ = true;
}

}  // namespace coterie::net
