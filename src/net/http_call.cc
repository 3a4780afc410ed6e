#include "net/http_call.h"

#include <array>

#include "net/grpc_client.h"
#include "net/http1.h"
#include "runtime/sync.h"
#include "security/credentials.h"

namespace coterie::net {
namespace {

constexpr std::size_t kAnswerHeaderBytesMax = 64u << 10;
constexpr std::size_t kAnswerBodyBytesMax = 64u << 20;

Result<HttpResponse> ToResponse(HttpAnswer answer) {
  HttpResponse response;
  response.status = answer.status;
  response.content_type.clear();
  for (const auto& [name, value] : answer.headers) {
    if (name == "content-type") response.content_type = value;
  }
  response.body = std::move(answer.body);
  return response;
}

/// Without the port, and the brackets of an address.
std::string NameIn(const std::string& host) {
  if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
  return host.substr(0, host.find(':'));
}

runtime::Task<Result<HttpAnswer>> Exchange(runtime::Stream* stream, HttpRequest request,
                                           std::string host, std::size_t answer_bytes_max,
                                           bool keep_alive) {
  const bool head = request.method == "HEAD";
  Status written = co_await stream->Write(EncodeHttp1Request(request, host, keep_alive));
  if (!written) co_return std::unexpected(std::move(written.error()));
  Http1Parser parser(Http1Parser::Role::kClient, kAnswerHeaderBytesMax, answer_bytes_max);
  if (head) parser.ExpectNoBody();
  std::array<char, 16384> buffer;
  for (;;) {
    const Result<std::size_t> count = co_await stream->Read(std::span<char>(buffer));
    if (!count) {
      // Who does not trust this side has not heard what it asked for.
      const bool heard = count.error().code != ErrorCode::kUntrusted;
      co_return std::unexpected(Error{count.error().code,
                                      heard ? Outcome::kUnknown : Outcome::kNotApplied,
                                      count.error().message});
    }
    if (*count == 0) {
      parser.End();
    } else {
      parser.Feed({buffer.data(), *count});
    }
    std::expected<std::optional<Http1Message>, int> next = parser.Next();
    if (!next) co_return FailUnknown(ErrorCode::kMalformed, "not an HTTP/1.1 answer");
    if (*next) {
      co_return HttpAnswer{(**next).status, std::move((**next).headers), std::move((**next).body),
                           (**next).keep_alive};
    }
    if (*count == 0)
      co_return FailUnknown(ErrorCode::kMalformed, "the connection ended within the answer");
  }
}

/// As gateways have it; but who aborts wants to be asked again, and what is exhausted may be the
/// room for an answer, after all was done.
int HttpStatusOf(GrpcCode code) {
  using enum GrpcCode;
  if (code == kNotFound) return 404;
  if (code == kAborted) return 429;
  if (code == kUnavailable || code == kResourceExhausted) return 503;
  if (code == kDeadlineExceeded || code == kCancelled) return 504;
  return code == kUnknown || code == kInternal || code == kDataLoss ? 500 : 400;
}

}  // namespace

runtime::Task<Result<HttpResponse>> HttpCall(runtime::World& world, runtime::Address to,
                                             HttpRequest request, Instant deadline,
                                             security::Credentials* credentials) {
  COT_CO_ASSIGN(HttpAnswer answer, co_await AskHttp(world, std::move(to), std::move(request),
                                                    deadline, credentials, kAnswerBodyBytesMax));
  co_return ToResponse(std::move(answer));
}

runtime::Task<Result<HttpAnswer>> AskHttp(runtime::World& world, runtime::Address to,
                                          HttpRequest request, Instant deadline,
                                          security::Credentials* credentials,
                                          std::size_t answer_bytes_max, std::string host) {
  const Duration left = deadline - world.Now();
  if (left <= Duration::zero()) co_return Fail(ErrorCode::kTimedOut, "the deadline had passed");
  std::string name = NameIn(host);
  if (host.empty()) host = ToText(to);
  Result<std::unique_ptr<runtime::Stream>> stream = co_await security::Connect(
      &world, std::move(to), left, credentials, "\x08http/1.1", std::move(name));
  if (!stream) co_return std::unexpected(std::move(stream.error()));
  auto answer = co_await ExchangeHttp(world, std::move(*stream), std::move(request), deadline,
                                      answer_bytes_max, std::move(host));
  co_return answer;
}

runtime::Task<Result<HttpAnswer>> ExchangeHttp(runtime::World& world,
                                               std::unique_ptr<runtime::Stream> stream,
                                               HttpRequest request, Instant deadline,
                                               std::size_t answer_bytes_max, std::string host) {
  std::optional<Result<HttpAnswer>> answer =
      co_await runtime::WithDeadline(world.executor(),
                                     Exchange(stream.get(), std::move(request), std::move(host),
                                              answer_bytes_max, /*keep_alive=*/false),
                                     deadline);
  if (!answer) co_return FailUnknown(ErrorCode::kTimedOut, "no answer before the deadline");
  co_return std::move(*answer);
}

runtime::Task<Result<HttpAnswer>> ExchangeKeepAlive(runtime::Stream* stream, HttpRequest request,
                                                    std::size_t answer_bytes_max,
                                                    std::string host) {
  return Exchange(stream, std::move(request), std::move(host), answer_bytes_max,
                  /*keep_alive=*/true);
}

runtime::Task<Result<HttpAnswer>> ExchangeGrpc(runtime::World& world,
                                               std::unique_ptr<runtime::Stream> stream,
                                               HttpRequest request, Instant deadline,
                                               std::size_t answer_bytes_max, std::string host) {
  Http2ClientChannel channel(world, std::move(stream), std::move(host));
  channel.SetAnswerBytesMax(answer_bytes_max);
  channel.SetMetadata(std::move(request.headers));
  GrpcReply reply =
      co_await channel.Unary(std::move(request.path), std::move(request.body), deadline);
  if (!reply) co_return HttpAnswer{HttpStatusOf(reply.error().code), {}, reply.error().message};
  co_return HttpAnswer{200, {}, std::move(*reply)};
}

}  // namespace coterie::net
