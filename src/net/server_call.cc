#include "net/server_call.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/text.h"
#include "net/grpc_trailers.h"

namespace coterie::net {
namespace {

constexpr HeaderField kGrpcHead[] = {{":status", "200", true},
                                     {"content-type", "application/grpc", true}};
// What a stream may make while its connection holds too much: less than any window it starts with.
constexpr std::size_t kRoomMin = 16u << 10;
// A pooled call keeps its buffers up to this size.
constexpr std::size_t kPooledBytesMax = 16u << 10;

bool IsGrpc(std::string_view content_type) {
  constexpr std::string_view kGrpc = "application/grpc";
  if (!content_type.starts_with(kGrpc)) return false;
  const std::string_view rest = content_type.substr(kGrpc.size());
  return rest.empty() || rest.front() == '+' || rest.front() == ';';
}

/// The answer names the format that the request named, as gRPC's own servers do.
std::string_view AnswerType(std::string_view content_type) {
  return content_type.substr(0, content_type.find(';'));
}

GrpcStatus UnknownMethod(const GrpcMethods& methods, std::string_view path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || slash == 0) {
    return {GrpcCode::kUnimplemented, fmt::format("malformed method name: \"{}\"", path)};
  }
  const std::string_view service = path.substr(1, slash - 1);
  if (!methods.HasService(service)) {
    return {GrpcCode::kUnimplemented, fmt::format("unknown service {}", service)};
  }
  return {GrpcCode::kUnimplemented,
          fmt::format("unknown method {} for service {}", path.substr(slash + 1), service)};
}

}  // namespace

HttpRefusal RefusalFor(ErrorCode why) {
  const ErrorInfo& info = InfoOf(why);
  std::string text = fmt::format("{}: {} {}", CodeText(why), info.cause, info.hint);
  if (why == ErrorCode::kTooManyClients) {
    return {503, GrpcCode::kResourceExhausted, std::move(text)};
  }
  return {400, GrpcCode::kUnauthenticated, std::move(text)};
}

ServerCall::ServerCall(Http2ServerConnection& connection)
    : connection_(connection),
      reader_(connection.shared_.limits.message_bytes_max),
      admission_(connection.shared_.world, connection.shared_.limits, connection.disconnect_,
                 [this] { OnAdmission(); }),
      reply_memory_(connection.replies_, connection.disconnect_),
      deadline_(*this),
      incoming_(connection.shared_.world.executor()),
      room_(connection.shared_.world.executor()) {
  ready_node.call = receiving_node_.call = this;
}

ServerCall::~ServerCall() {
  Stop();
  Held(0);
}

// ---- arrival ----------------------------------------------------------------------------------

void ServerCall::OnHead() {
  COT_ASSERT(kind_ == Kind::kUndecided);
  ++connection_.shared_.requests;
  if (head.path.empty() || head.path.front() != '/') return RefuseHttp(400, "bad path\n");
  if (IsGrpc(head.content_type)) return ClassifyGrpc();
  if (head.too_large)
    return RefuseHttp(431, fmt::format("request headers too large: the limit is {} bytes\n",
                                       connection_.shared_.limits.header_bytes_max));
  if (const auto& refusal = connection_.shared_.refusal) {
    return RefuseHttp(refusal->status, refusal->text + "\n");
  }
  const GrpcMethods& methods = connection_.shared_.methods;
  if (methods.FindUnary(head.path) != nullptr || methods.FindStreaming(head.path) != nullptr ||
      head.content_type.starts_with("application/grpc")) {
    return RefuseHttp(415, "this path takes application/grpc\n");
  }
  if (!connection_.shared_.http) return RefuseHttp(404, "not found\n");
  kind_ = Kind::kHttp;
  const auto length =
      std::ranges::find(head.headers, "content-length", &Headers::value_type::first);
  if (length == head.headers.end()) return;
  content_length_ = std::min<std::uint64_t>(text::ParseUnsigned(length->second).value_or(0),
                                            connection_.shared_.limits.body_bytes_max);
}

void ServerCall::ClassifyGrpc() {
  if (head.too_large) {
    return Refuse(
        {GrpcCode::kResourceExhausted, fmt::format("request headers over {} bytes",
                                                   connection_.shared_.limits.header_bytes_max)});
  }
  if (head.method != "POST") return RefuseHttp(405, "gRPC calls are POST requests\n");
  if (const auto& refusal = connection_.shared_.refusal) {
    return Refuse({refusal->code, refusal->text});
  }
  unary_ = connection_.shared_.methods.FindUnary(head.path);
  if (unary_ == nullptr) streaming_ = connection_.shared_.methods.FindStreaming(head.path);
  if (unary_ == nullptr && streaming_ == nullptr) {
    return Refuse(UnknownMethod(connection_.shared_.methods, head.path));
  }
  if (connection_.open_count_ > connection_.shared_.limits.streams_max) {
    return Refuse(
        {GrpcCode::kResourceExhausted,
         fmt::format("{}: {} on this connection at most. {}", CodeText(ErrorCode::kTooManyStreams),
                     connection_.shared_.limits.streams_max,
                     InfoOf(ErrorCode::kTooManyStreams).hint)});
  }
  if (head.timeout_malformed) return Refuse({GrpcCode::kInternal, "malformed grpc-timeout"});
  if (!head.encoding.empty() && head.encoding != "identity") {
    return Refuse({GrpcCode::kUnimplemented,
                   fmt::format("grpc: Decompressor is not installed for grpc-encoding \"{}\"",
                               head.encoding)});
  }
  context_.path = head.path;
  context_.headers = &head.headers;
  context_.deadline = Instant::max();
  context_.parts = unary_ != nullptr ? this : nullptr;
  context_.memory = &admission_.memory();
  context_.client = connection_.client_;
  context_.certificate = connection_.certificate_;
  if (head.timeout) {
    const Instant now = connection_.shared_.world.Now();
    if (*head.timeout < Instant::max() - now) {
      context_.deadline = now + *head.timeout;
      connection_.shared_.world.executor().Arm(deadline_, context_.deadline);
    }
  }
  kind_ = unary_ != nullptr ? Kind::kUnary : Kind::kStreaming;
  if (kind_ == Kind::kStreaming) Ready();
}

void ServerCall::OnBytes(std::string_view bytes) {
  if (finished_ || kind_ == Kind::kUndecided || kind_ == Kind::kRefused) {
    connection_.session_.Consume(*this, unconsumed);
    return;
  }
  if (kind_ == Kind::kHttp) {
    request_.append(bytes);
    Held(request_.size());
    connection_.session_.Consume(*this, unconsumed);
    if (request_.size() > connection_.shared_.limits.body_bytes_max)
      RefuseHttp(413, fmt::format("body too large: the limit is {} bytes\n",
                                  connection_.shared_.limits.body_bytes_max));
  } else {
    OnGrpcBytes(bytes);
  }
  if (finished_ || !Admit()) return;
  if (!receiving_node_.linked()) connection_.receiving_.PushBack(receiving_node_);
}

void ServerCall::OnGrpcBytes(std::string_view bytes) {
  std::string message;
  while (!bytes.empty() && !finished_) {
    switch (reader_.Next(bytes, message)) {
      case GrpcMessageReader::Event::kNeedMore:
        Held(held_whole_ + reader_.partial_bytes());
        break;
      case GrpcMessageReader::Event::kMessage:
        held_whole_ += message.size();
        Held(held_whole_);
        if (kind_ == Kind::kStreaming) {
          admission_.Arrived();
          inbox_.push_back(std::move(message));
          incoming_.NotifyAll();
        } else if (request_whole_) {
          return Refuse({GrpcCode::kInternal, "more than one message in a unary call"});
        } else {
          request_ = std::move(message);
          request_whole_ = true;
        }
        break;
      case GrpcMessageReader::Event::kCompressed:
        return Refuse(
            {GrpcCode::kUnimplemented, "grpc: compressed message without an agreed encoding"});
      case GrpcMessageReader::Event::kTooLarge:
        return Refuse(
            {GrpcCode::kResourceExhausted,
             TooLargeText(reader_.claimed_bytes(), connection_.shared_.limits.message_bytes_max)});
    }
  }
  if (connection_.held_bytes_ > connection_.shared_.limits.connection_receive_buffer_max) {
    return Refuse({GrpcCode::kResourceExhausted, "too many request bytes wait on this connection"});
  }
  // While whole messages wait, the window stays closed by their size: the client is to slow down.
  if (inbox_first_ == inbox_.size()) connection_.session_.Consume(*this, unconsumed);
}

void ServerCall::OnRemoteEnded() {
  if (finished_) return;
  if (kind_ == Kind::kStreaming) {
    incoming_.NotifyAll();
  } else if (kind_ == Kind::kHttp) {
    if (Admit()) Ready();
  } else if (kind_ == Kind::kUnary) {
    if (!request_whole_) return Refuse({GrpcCode::kInternal, "a unary call without a message"});
    if (Admit()) Ready();
  }
}

void ServerCall::Ready() {
  admission_.Arrived();
  record_.Arrived(connection_.shared_.world.Now());
  if (!ready_node.linked()) connection_.ready_.PushBack(ready_node);
}

// ---- running ----------------------------------------------------------------------------------

void ServerCall::Start() {
  COT_ASSERT(!frame_);
  COT_ASSERT(!ready_node.linked());
  if (connection_.HoardsReplies())
    return RefuseForMemory(admission_.memory().request.Refuse().error());
  record_.Started(connection_.shared_.world, connection_.shared_.limits.door, head.headers);
  if (record_.span()) record_.span().SetOperation(About().method);
  if (kind_ == Kind::kUnary) {
    frame_ = RunUnary(this, std::move(request_)).handle;
  } else if (kind_ == Kind::kStreaming) {
    frame_ = RunStreaming(this).handle;
  } else {
    COT_ASSERT(kind_ == Kind::kHttp);
    HttpRequest request;
    const std::size_t question = head.path.find('?');
    request.method = head.method;
    request.path = head.path.substr(0, question);
    if (question != std::string::npos) request.query = head.path.substr(question + 1);
    request.headers = head.headers;
    if (!head.content_type.empty()) request.headers.emplace_back("content-type", head.content_type);
    // Handlers know the authority by its name in HTTP/1.1.
    if (!head.authority.empty()) request.headers.emplace_back("host", head.authority);
    request.tls = connection_.tls_;
    request.body = std::move(request_);
    request.events = this;
    request.memory = &admission_.memory();
    request.client = connection_.client_;
    request.certificate = connection_.certificate_;
    frame_ = RunHttp(this, std::move(request)).handle;
  }
  if (kind_ != Kind::kStreaming) {
    held_whole_ = 0;  // the handler owns them now
    Held(0);
  }
  ++connection_.running_;
  working = true;
  frame_.resume();
}

void ServerCall::Stop(GrpcCode why) {
  ready_node.Unlink();
  connection_.shared_.world.executor().Disarm(deadline_);
  if (!frame_) return;
  // A client that gives up on a lock has waited by choice, but the handler can no longer note that.
  if (head.path == "/v3lockpb.Lock/Lock" || head.path == "/v3electionpb.Election/Campaign")
    record_.Arrived(connection_.shared_.world.Now());
  if (kind_ == Kind::kUnary) Record(why);
  std::exchange(frame_, {}).destroy();
  --connection_.running_;
}

RequestRecord::About ServerCall::About() const {
  const std::string_view path = head.path;
  return {connection_.shared_.limits.door,
          kind_ == Kind::kHttp ? MethodLabel(head.method) : path.substr(path.rfind('/') + 1),
          connection_.client_, head.headers};
}

void ServerCall::Record(GrpcCode outcome) {
  ServerShared& shared = connection_.shared_;
  Histogram*& duration = shared.durations[unary_];
  if (duration == nullptr) {
    const RequestRecord::About about = About();
    duration =
        &shared.world.metrics().histogram(Metric::kRequestDuration, {about.door, about.method});
  }
  if (record_.Ended(shared.world, *duration)) record_.Note(shared.world, About(), NameOf(outcome));
  record_.EndGrpcSpan(outcome);
}

void ServerCall::FrameEnded() {
  COT_ASSERT(frame_);
  frame_ = {};
  --connection_.running_;
  admission_.Reset();
}

HandlerFrame ServerCall::RunUnary(ServerCall* call, std::string request) {
  runtime::Task<GrpcReply> task = (*call->unary_)(call->context_, std::move(request));
  task.WorkFor(call->record_.waits());
  GrpcReply reply = co_await std::move(task);
  call->FrameEnded();
  call->Record(reply ? GrpcCode::kOk : reply.error().code);
  call->FinishUnary(std::move(reply));
}

HandlerFrame ServerCall::RunStreaming(ServerCall* call) {
  runtime::Task<GrpcStatus> task = (*call->streaming_)(*call);
  if (call->record_.span()) task.WorkFor(call->record_.waits());
  GrpcStatus status = co_await std::move(task);
  call->FrameEnded();
  call->record_.EndGrpcSpan(status.code);
  call->Finish(std::move(status));
}

HandlerFrame ServerCall::RunHttp(ServerCall* call, HttpRequest request) {
  runtime::Task<HttpResponse> task = call->connection_.shared_.http(std::move(request));
  task.WorkFor(call->record_.waits());
  HttpResponse response = co_await std::move(task);
  call->FrameEnded();
  if (!call->headers_sent) {
    call->record_.EndedHttp(call->connection_.shared_.world, call->About(), response.status);
  }
  call->FinishHttp(std::move(response));
}

runtime::Task<std::optional<std::string>> ServerCall::Receive() {
  admission_.Lower(AnnouncedBytes());  // the handler is done with the previous message
  while (admission_.waiting() || (inbox_first_ == inbox_.size() && !remote_ended)) {
    co_await incoming_.Wait();
  }
  if (inbox_first_ == inbox_.size()) co_return std::nullopt;
  std::string message = std::move(inbox_[inbox_first_++]);
  if (inbox_first_ == inbox_.size()) {
    inbox_.clear();
    inbox_first_ = 0;
  } else if (inbox_first_ > 32 && inbox_first_ > inbox_.size() / 2) {
    inbox_.erase(inbox_.begin(), inbox_.begin() + static_cast<std::ptrdiff_t>(inbox_first_));
    inbox_first_ = 0;
  }
  held_whole_ -= std::min(held_whole_, message.size());
  Held(held_whole_ + reader_.partial_bytes());
  const bool all = inbox_.empty();
  connection_.session_.Consume(
      *this, all ? unconsumed : std::min(unconsumed, message.size() + kGrpcPrefixBytes));
  connection_.Flush();
  co_return message;
}

runtime::Task<void> ServerCall::Send(std::string message) {
  return SendShared(connection_.shared_.world.memory().messages().Share(std::move(message)));
}

runtime::Task<void> ServerCall::SendShared(runtime::SharedMessage message) {
  const bool goes_ahead = MaySendAhead(message) && out.bytes() == 0;
  const bool is_grpc = kind_ != Kind::kHttp;
  COT_ASSERT(is_grpc || headers_sent);
  if (!headers_sent) SendHead();
  if (is_grpc && message.body == nullptr) {
    out.PushMessage(std::move(message.head));
  } else {
    if (is_grpc) out.PushPrefix(message.size());
    out.PushShared(std::move(message), connection_.replies_);
  }
  Account();
  connection_.session_.ResumeSending(*this);
  connection_.Flush();
  while (!goes_ahead && MustWait()) co_await room_.Wait();
}

runtime::Task<std::size_t> ServerCall::Room() {
  const auto crowded = [this] { return connection_.queued_bytes_ > connection_.SendBound(); };
  while (MustWait() || (crowded() && Shut())) co_await room_.Wait();
  if (MemoryIsScarce(connection_.shared_.world)) co_return kRoomMin;
  if (!crowded()) co_return connection_.shared_.limits.stream_send_buffer_max;
  co_return std::max(kRoomMin, connection_.SendBound() / connection_.open_count_);
}

void ServerCall::OnSent() {
  Account();
  room_.NotifyAll();
}

void ServerCall::OnWindow() {
  Account();
  room_.NotifyAll();
}

bool ServerCall::Shut() const { return headers_sent && connection_.session_.WindowShut(*this); }

/// A stream with nothing queued may always queue one message: only its own progress wakes it. While
/// the connection holds too much, each of its streams may hold its share.
bool ServerCall::MustWait() const {
  if (out.bytes() == 0) return false;
  // A client that blocks its handler then has a large account, so it can be disconnected.
  if (out.bytes() > runtime::kSmallAccountBytes && MemoryIsScarce(connection_.shared_.world))
    return true;
  return out.bytes() > connection_.shared_.limits.stream_send_buffer_max ||
         (connection_.queued_bytes_ > connection_.SendBound() &&
          out.bytes() > connection_.SendBound() / connection_.open_count_);
}

void ServerCall::Begin(std::size_t bytes) {
  COT_ASSERT(!headers_sent);
  parts_left_ = bytes;
  SendHead();
  out.PushPrefix(bytes);
}

runtime::Task<bool> ServerCall::Part(std::string bytes, Duration patience) {
  COT_ASSERT(parts_left_ && bytes.size() <= *parts_left_);
  *parts_left_ -= bytes.size();
  out.PushRaw(std::move(bytes));
  Account();
  connection_.session_.ResumeSending(*this);
  connection_.Flush();
  while (MustWait()) {
    const Instant give_up = connection_.shared_.world.Now() + patience;
    const bool moved = co_await room_.WaitUntil(give_up);
    if (!moved) co_return false;
  }
  co_return true;
}

void ServerCall::OnDeadline() {
  Refuse({GrpcCode::kDeadlineExceeded, "context deadline exceeded"});
}

// ---- answering --------------------------------------------------------------------------------

void ServerCall::SendHead() {
  const HeaderField fields[] = {kGrpcHead[0], {"content-type", AnswerType(head.content_type)}};
  const bool plain = fields[1].value == kGrpcHead[1].value;
  connection_.session_.Respond(*this, plain ? kGrpcHead : fields, true);
}

void ServerCall::Finish(GrpcStatus status) {
  COT_ASSERT(!finished_);
  finished_ = true;
  if (status.code != GrpcCode::kOk) {
    const ServerShared& shared = connection_.shared_;
    shared.world.metrics()
        .counter(Metric::kRequestErrors, {shared.limits.door, NameOf(status.code)})
        .Add();
  }
  connection_.shared_.world.executor().Disarm(deadline_);
  if (!headers_sent && status.code != GrpcCode::kOk) {
    const std::string code = fmt::format("{}", static_cast<int>(status.code));
    const ToldStatus told = SplitTrailers(status.message);
    const std::string message = EncodeGrpcMessage(told.message);
    std::vector<HeaderField> fields = {
        kGrpcHead[0], {"content-type", AnswerType(head.content_type)}, {"grpc-status", code}};
    if (!message.empty()) fields.push_back({"grpc-message", message});
    for (const auto& [name, value] : told.trailers) fields.push_back({name, value});
    connection_.session_.Respond(*this, fields, false);
  } else {
    if (!headers_sent) SendHead();
    ending = Ending::kTrailers;
    trailers = std::move(status);
    connection_.session_.ResumeSending(*this);
  }
  connection_.Flush();
}

void ServerCall::FinishUnary(GrpcReply reply) {
  if (parts_left_) {
    COT_ASSERT(!reply || *parts_left_ == 0);
    if (reply) return Finish({});
    // A message that ends early is no message.
    finished_ = true;
    connection_.shared_.world.executor().Disarm(deadline_);
    out.Clear();
    Account();
    connection_.session_.Reset(*this, Http2Error::kCancel);
    return connection_.Flush();
  }
  if (!reply) return Finish(std::move(reply.error()));
  out.PushMessage(std::move(*reply));
  Account();
  Finish({});
}

void ServerCall::BeginEvents(std::string_view content_type) {
  ReleaseWhileWaiting(&admission_.memory());
  const HeaderField fields[] = {{":status", "200", true}, {"content-type", content_type}};
  connection_.session_.Respond(*this, fields, true);
  connection_.Flush();
}

void ServerCall::FinishHttp(HttpResponse response) {
  COT_ASSERT(!finished_);
  finished_ = true;
  if (headers_sent) {
    ending = Ending::kEndStream;
    connection_.session_.ResumeSending(*this);
    return connection_.Flush();
  }
  const int status_code = response.status >= 200 && response.status <= 599 ? response.status : 500;
  const std::string status = fmt::format("{}", status_code);
  const std::string length = fmt::format("{}", response.body.size());
  std::vector<HeaderField> fields = {
      {":status", status}, {"content-type", response.content_type}, {"content-length", length}};
  if (!response.challenge.empty()) fields.push_back({"www-authenticate", response.challenge});
  for (const auto& [name, value] : response.headers) fields.push_back({name, value});
  const bool body = !response.body.empty() && head.method != "HEAD";
  if (body) {
    out.PushShared(connection_.shared_.world.memory().messages().Share(std::move(response.body)),
                   connection_.replies_);
  }
  Account();
  ending = Ending::kEndStream;
  connection_.session_.Respond(*this, fields, body);
  connection_.Flush();
}

/// Ends the call whatever its handler is doing; its frame is destroyed.
void ServerCall::Refuse(GrpcStatus status) {
  Stop(status.code);
  DropRequest();
  if (!finished_) Finish(std::move(status));
}

void ServerCall::RefuseHttp(int status, std::string body) {
  Stop();
  DropRequest();
  if (!finished_) FinishHttp({status, "text/plain; charset=utf-8", std::move(body)});
}

void ServerCall::DropRequest() {
  kind_ = Kind::kRefused;
  Held(0);
  admission_.Reset();
  reader_.Reset();
  std::string().swap(request_);
  inbox_.clear();
  inbox_first_ = 0;
  connection_.session_.Consume(*this, unconsumed);
}

void ServerCall::Account() {
  reply_memory_.Update(out.bytes(), out.own_bytes());
  connection_.queued_bytes_ += out.bytes();
  COT_ASSERT(connection_.queued_bytes_ >= accounted_);
  connection_.queued_bytes_ -= accounted_;
  accounted_ = out.bytes();
  const std::size_t moving = out.bytes() == 0 || Shut() ? 0 : out.bytes();
  connection_.moving_bytes_ += moving;
  COT_ASSERT(connection_.moving_bytes_ >= moving_);
  connection_.moving_bytes_ -= moving_;
  moving_ = moving;
}

void ServerCall::Held(std::size_t bytes) {
  connection_.held_bytes_ += bytes;
  COT_ASSERT(connection_.held_bytes_ >= held_);
  connection_.held_bytes_ -= held_;
  held_ = bytes;
}

void ServerCall::Recycle() {
  COT_ASSERT(!frame_);
  COT_ASSERT(!ready_node.linked());
  ResetStream();
  Account();
  Held(0);
  receiving_node_.Unlink();
  admission_.Reset();
  held_whole_ = content_length_ = 0;
  kind_ = Kind::kUndecided;
  finished_ = request_whole_ = false;
  parts_left_.reset();
  unary_ = nullptr;
  streaming_ = nullptr;
  context_ = {};
  reader_.Reset();
  if (request_.capacity() > kPooledBytesMax) std::string().swap(request_);
  request_.clear();
  inbox_.clear();
  inbox_first_ = 0;
}

}  // namespace coterie::net
