// The JSON gateway: every method of the gRPC services by a path of its own, on the same port
// [grpc-gateway v2]. It translates; the services' own handlers do the rest.
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "door/etcd/answer_memory.h"
#include "door/etcd/json.h"
#include "door/etcd/services.h"
#include "json/writer.h"
#include "net/grpc_wire.h"
#include "net/http1.h"

namespace coterie::door::etcd {
namespace {

using google::protobuf::MethodDescriptor;
using net::GrpcCode;
using net::GrpcReply;
using net::GrpcStatus;
using net::HttpRequest;
using net::HttpResponse;
using runtime::Task;

constexpr std::string_view kJson = "application/json";
// Larger texts are translated by another thread.
constexpr std::size_t kInlineBytesMax = 64u << 10;
// An answer is held three times over here, and nobody can take it in parts.
constexpr std::size_t kAnswerBytesMax = 32u << 20;

// Base64 makes the last copy larger.
constexpr std::size_t kGatewayCopies = kAnswerCopies + 1;

struct Method {
  std::string path;  // "/etcdserverpb.KV/Range"
  const MethodDescriptor* types;
};

const Method* MethodAt(std::string_view path) {
  static const std::map<std::string_view, Method> methods = [] {
    std::map<std::string_view, Method> all;
    const auto add = [&](std::string_view at, const std::string& service, const std::string& name) {
      const auto* pool = google::protobuf::DescriptorPool::generated_pool();
      const MethodDescriptor* types = pool->FindMethodByName(service + '.' + name);
      COT_ASSERT(types != nullptr);
      all[at] = {'/' + service + '/' + name, types};
    };
#define COT_ETCD_PATH(at, service, method) add(at, service, method);
#include "door/etcd/gateway_paths.inc"
#undef COT_ETCD_PATH
    return all;
  }();
  // Clients of etcd 3.3 say /v3beta [etcd server/embed/serve.go, accessController].
  constexpr std::string_view kBeta = "/v3beta/";
  const std::string now =
      path.starts_with(kBeta) ? "/v3/" + std::string(path.substr(kBeta.size())) : std::string(path);
  const auto found = methods.find(now);
  return found == methods.end() ? nullptr : &found->second;
}

// ---- errors

int HttpStatusOf(GrpcCode code) {
  switch (code) {
    case GrpcCode::kOk:
      return 200;
    case GrpcCode::kCancelled:
      return 499;
    case GrpcCode::kInvalidArgument:
    case GrpcCode::kFailedPrecondition:
    case GrpcCode::kOutOfRange:
      return 400;
    case GrpcCode::kUnauthenticated:
      return 401;
    case GrpcCode::kPermissionDenied:
      return 403;
    case GrpcCode::kNotFound:
      return 404;
    case GrpcCode::kAlreadyExists:
    case GrpcCode::kAborted:
      return 409;
    case GrpcCode::kResourceExhausted:
      return 429;
    case GrpcCode::kUnimplemented:
      return 501;
    case GrpcCode::kUnavailable:
      return 503;
    case GrpcCode::kDeadlineExceeded:
      return 504;
    case GrpcCode::kUnknown:
    case GrpcCode::kInternal:
    case GrpcCode::kDataLoss:
      return 500;
  }
  return 500;
}

/// With the fields of etcd 3.4 to 3.6: those of later ones are fewer.
HttpResponse ErrorAnswer(const GrpcStatus& status) {
  const json::Object body{{"error", status.message},
                          {"message", status.message},
                          {"code", static_cast<int>(status.code)}};
  return {
      .status = HttpStatusOf(status.code), .content_type = std::string(kJson), .body = body.text()};
}

/// The same as the last value of a stream.
std::string ErrorEvent(const GrpcStatus& status) {
  const int http = HttpStatusOf(status.code);
  const json::Object error{{"grpc_code", static_cast<int>(status.code)},
                           {"code", static_cast<int>(status.code)},
                           {"http_code", http},
                           {"http_status", net::ReasonOf(http)},
                           {"message", status.message}};
  return json::Object{{"error", error}}.text() + '\n';
}

// ---- translation

template <class T>
using Translated = std::expected<T, std::string>;

Task<Translated<std::vector<std::string>>> Read(Shared* shared, const MethodDescriptor* types,
                                                std::string text) {
  if (text.size() <= kInlineBytesMax) co_return MessagesOf(*types->input_type(), text);
  struct Work {
    std::string text;
    Translated<std::vector<std::string>> messages;
  };
  const auto work = std::make_shared<Work>(Work{std::move(text), {}});
  co_await shared->keyspace.world().Offload(
      [work, types] { work->messages = MessagesOf(*types->input_type(), work->text); });
  co_return std::move(work->messages);
}

Task<Translated<std::string>> Write(Shared* shared, const MethodDescriptor* types,
                                    std::string message) {
  if (message.size() <= kInlineBytesMax) co_return JsonOf(*types->output_type(), message);
  struct Work {
    std::string message;
    Translated<std::string> json;
  };
  const auto work = std::make_shared<Work>(Work{std::move(message), {}});
  co_await shared->keyspace.world().Offload(
      [work, types] { work->json = JsonOf(*types->output_type(), work->message); });
  co_return std::move(work->json);
}

GrpcStatus Untranslatable(std::string text) { return {GrpcCode::kInternal, std::move(text)}; }

// ---- calls

/// A request's metadata and deadline out of its headers: `Grpc-Metadata-X` is `x`.
struct Call {
  Call(const HttpRequest& request, std::string_view path, Instant now) {
    constexpr std::string_view kMetadata = "grpc-metadata-";
    for (const auto& [name, value] : request.headers) {
      if (name.starts_with(kMetadata)) metadata.emplace_back(name.substr(kMetadata.size()), value);
      if (name == "authorization") metadata.emplace_back(name, value);
      if (name != "grpc-timeout") continue;
      const auto timeout = net::ParseGrpcTimeout(value);
      malformed = !timeout;
      if (timeout && *timeout < Instant::max() - now) context.deadline = now + *timeout;
    }
    context.path = path;
    context.headers = &metadata;
    context.memory = request.memory;
    context.client = client = request.client;
    context.certificate = certificate = request.certificate;
  }
  Call(const Call&) = delete;

  net::Headers metadata;
  std::string client, certificate;
  net::GrpcContext context;
  bool malformed = false;
};

template <class T>
Task<std::optional<T>> Timely(Shared* shared, Instant deadline, Task<T> task) {
  if (deadline == Instant::max()) {
    T result = co_await std::move(task);
    co_return std::move(result);
  }
  auto result = co_await runtime::WithDeadline(shared->keyspace.world().executor(), std::move(task),
                                               deadline);
  co_return std::move(result);
}

/// Takes an answer that comes in parts, if it is not too large.
class WholeAnswer final : public net::GrpcParts {
 public:
  WholeAnswer(const net::GrpcContext& context, Instant deadline)
      : memory(net::ReserveIn(context.memory)), deadline_(deadline) {}
  void Begin(std::size_t bytes) override { bytes_ = bytes; }
  Task<bool> Part(std::string bytes, Duration) override {
    if (too_large()) co_return false;
    if (whole.empty()) {
      reserved = co_await memory.Grow(kGatewayCopies * bytes_, deadline_);
      if (!reserved) co_return false;
      whole.reserve(bytes_);
    }
    whole += bytes;
    co_return true;
  }
  /// For an answer that came whole.
  void Measure(std::size_t bytes) { bytes_ = std::max(bytes_, bytes); }
  bool too_large() const { return bytes_ > kAnswerBytesMax; }
  GrpcStatus Refusal() const {
    return {GrpcCode::kResourceExhausted, net::TooLargeText(bytes_, kAnswerBytesMax)};
  }
  std::string whole;
  runtime::Reservation memory;
  Status reserved;

 private:
  const Instant deadline_;
  std::size_t bytes_ = 0;
};

Task<HttpResponse> ServeUnary(Shared* shared, const Method* method, Call* call,
                              std::string message) {
  WholeAnswer parts(call->context, DeadlineOf(*shared, call->context));
  call->context.parts = &parts;
  const net::UnaryHandler* handler = shared->served->FindUnary(method->path);
  COT_ASSERT(handler != nullptr);
  auto reply = co_await Timely(shared, call->context.deadline,
                               (*handler)(call->context, std::move(message)));
  if (reply && *reply && parts.whole.empty()) parts.Measure((*reply)->size());
  if (parts.too_large()) co_return ErrorAnswer(parts.Refusal());
  if (!parts.reserved) co_return GatewayOverloaded(parts.reserved.error());
  if (!reply) co_return ErrorAnswer(StatusOf(EtcdError::kDeadlineExceeded));
  if (!*reply) co_return ErrorAnswer(reply->error());
  std::string answer = parts.whole.empty() ? std::move(**reply) : std::move(parts.whole);
  // It may be that of a write, which cannot be refused any more.
  if (answer.size() > kSmallAnswerBytes) parts.memory.Resize(kGatewayCopies * answer.size());
  auto json = co_await Write(shared, method->types, std::move(answer));
  if (!json) co_return ErrorAnswer(Untranslatable(std::move(json.error())));
  co_return HttpResponse{.content_type = std::string(kJson), .body = std::move(*json)};
}

/// A streaming call whose requests are all there, and whose answers are lines of JSON.
class JsonStream final : public net::GrpcStream {
 public:
  JsonStream(Shared& shared, const Method& method, Call& call, std::vector<std::string> requests,
             net::HttpEvents& events)
      : shared_(shared),
        method_(method),
        call_(call),
        requests_(std::move(requests)),
        events_(events) {}

  const net::GrpcContext& context() const override { return call_.context; }
  Task<std::optional<std::string>> Receive() override {
    if (next_ == requests_.size()) co_return std::nullopt;
    co_return std::move(requests_[next_++]);
  }
  Task<void> Send(std::string message) override {
    auto translation = message.size() <= kInlineBytesMax ? LineOf(std::move(message))
                                                         : LargeLineOf(std::move(message));
    std::string line = co_await std::move(translation);
    co_await SendLine(std::move(line));
  }
  Task<void> SendLine(std::string line) {
    if (!std::exchange(begun_, true)) events_.BeginEvents(kJson);
    co_await events_.Send(std::move(line));
  }
  // Send answers when there is room.
  Task<std::size_t> Room() override { co_return kInlineBytesMax; }
  std::size_t buffered() const override { return 0; }
  bool begun() const { return begun_; }

 private:
  Task<std::string> LineOf(std::string message) {
    runtime::Reservation memory = net::ReserveIn(call_.context.memory);
    memory.Resize(kGatewayCopies * message.size());
    auto text = co_await Write(&shared_, method_.types, std::move(message));
    if (!text) co_return ErrorEvent(Untranslatable(std::move(text.error())));
    co_return json::Object{{"result", json::Value::Raw(std::move(*text))}}.text() + '\n';
  }
  /// Watchers of one event share it while they wait for the translating thread.
  Task<std::string> LargeLineOf(std::string bytes) {
    runtime::World& world = shared_.keyspace.world();
    const runtime::SharedMessage message = world.memory().messages().Share(std::move(bytes));
    const runtime::MessageHold hold({world, runtime::MemoryConsumer::kEtcd}, message.body);
    runtime::FanOutWindow::Turn turn(shared_.translations);
    co_await turn.Wait();
    co_await turn.Prepared(message.size());
    co_return co_await LineOf(message.ToString());
  }

  Shared& shared_;
  const Method& method_;
  Call& call_;
  std::vector<std::string> requests_;
  std::size_t next_ = 0;
  net::HttpEvents& events_;
  bool begun_ = false;
};

Task<HttpResponse> ServeStream(Shared* shared, const Method* method, Call* call,
                               std::vector<std::string> requests, net::HttpEvents* events) {
  net::ReleaseWhileWaiting(call->context.memory);
  JsonStream stream(*shared, *method, *call, std::move(requests), *events);
  const net::StreamHandler* handler = shared->served->FindStreaming(method->path);
  COT_ASSERT(handler != nullptr);
  const auto ended = co_await Timely(shared, call->context.deadline, (*handler)(stream));
  const GrpcStatus status = ended.value_or(StatusOf(EtcdError::kDeadlineExceeded));
  if (status.code == GrpcCode::kOk) {
    co_return HttpResponse{.content_type = std::string(kJson)};
  }
  if (stream.begun()) co_await stream.SendLine(ErrorEvent(status));
  co_return HttpResponse{.status = HttpStatusOf(status.code),
                         .content_type = std::string(kJson),
                         .body = ErrorEvent(status)};
}

/// Why a request is none of the gateway's, whatever its body says.
std::optional<GrpcStatus> RefusalOf(const HttpRequest& request, const Method* method) {
  if (method == nullptr) return GrpcStatus{GrpcCode::kNotFound, "Not Found"};
  if (request.method != "POST") return GrpcStatus{GrpcCode::kUnimplemented, "Method Not Allowed"};
  // A page that a browser on this machine shows could send here, too; browsers say where from.
  const bool from_page = std::ranges::any_of(
      request.headers, [](const auto& header) { return header.first == "origin"; });
  if (!from_page) return std::nullopt;
  return GrpcStatus{GrpcCode::kPermissionDenied, "web pages may not use this interface"};
}

}  // namespace

bool IsGatewayPath(std::string_view path) {
  return path.starts_with("/v3/") || path.starts_with("/v3beta/");
}

HttpResponse GatewayOverloaded(const Error& why) {
  HttpResponse response = net::OverloadedResponse(why);
  response.content_type = kJson;
  response.body = ErrorAnswer(StatusOf(why)).body;
  return response;
}

Task<HttpResponse> ServeGateway(Shared* shared, HttpRequest request) {
  COT_ASSERT(request.events != nullptr);
  const Method* method = MethodAt(request.path);
  if (const auto refusal = RefusalOf(request, method)) co_return ErrorAnswer(*refusal);
  request.events->EndWithClient();
  Call call(request, method->path, shared->keyspace.world().Now());
  if (call.malformed) {
    co_return ErrorAnswer({GrpcCode::kInvalidArgument, "invalid grpc-timeout"});
  }
  auto messages = co_await Read(shared, method->types, std::move(request.body));
  if (!messages) {
    co_return ErrorAnswer({GrpcCode::kInvalidArgument, std::move(messages.error())});
  }
  if (messages->empty() && !method->types->client_streaming()) messages->emplace_back();
  if (method->types->client_streaming() || method->types->server_streaming()) {
    HttpResponse ended =
        co_await ServeStream(shared, method, &call, std::move(*messages), request.events);
    co_return ended;
  }
  HttpResponse answer = co_await ServeUnary(shared, method, &call, std::move(messages->front()));
  co_return answer;
}

}  // namespace coterie::door::etcd
