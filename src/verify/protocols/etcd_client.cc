#include "verify/protocols/etcd_client.h"

#include <optional>
#include "etcd/auth.pb.h"
#include "runtime/sync.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kEtcdResponseBytesMax = 8U << 20;

}  // namespace

std::unexpected<Error> EtcdFailure(const net::GrpcStatus& status) {
  const std::string& text = status.message;
  if (text.contains("etcdserver: permission denied"))
    return Fail(ErrorCode::kPermissionDenied,
                text + "; the user needs to read and write the keys below coterie-verify/");
  if (text.contains("etcdserver: user name is empty"))
    return Fail(ErrorCode::kPermissionDenied, text + "; log in with --user");
  if (text.contains("etcdserver: authentication failed"))
    return Fail(ErrorCode::kPermissionDenied, text);
  if (status.code == net::GrpcCode::kUnimplemented) return Fail(ErrorCode::kUnimplemented, text);
  if (text == "etcdserver: requested lease not found") return Fail(ErrorCode::kLeaseNotFound, text);
  if (text == "etcdserver: no leader") return Fail(ErrorCode::kNoLeader, text);
  if (text == "etcdserver: too many requests") return Fail(ErrorCode::kOverloaded, text);
  return FailUnknown(ErrorCode::kConnectionClosed, text.empty() ? "the stream has ended" : text);
}

Task<Result<std::unique_ptr<EtcdClient>>> EtcdClient::Connect(const Target* target,
                                                              std::size_t endpoint,
                                                              std::string* token) {
  const runtime::Address& address = target->endpoints[endpoint];
  COT_CO_ASSIGN(auto stream, co_await security::Connect(target->world, address, kRequestTimeout,
                                                        target->credentials, "\x02h2"));
  auto client =
      std::make_unique<EtcdClient>(*target->world, std::move(stream), ToText(address), *token);
  if (!target->login.first.empty() && token->empty()) COT_CO_TRY(co_await client->LogIn(target));
  net::Headers metadata{{"hasleader", "true"}};
  if (!token->empty()) metadata.emplace_back("token", *token);
  client->channel_.SetMetadata(std::move(metadata));
  co_return client;
}

EtcdClient::EtcdClient(runtime::World& world, std::unique_ptr<runtime::Stream> stream,
                       std::string authority, std::string& token, FailureOf failure)
    : world_(world),
      token_(token),
      failure_(failure),
      channel_(world, std::move(stream), std::move(authority)) {
  channel_.SetAnswerBytesMax(kEtcdResponseBytesMax);
}

Task<Status> EtcdClient::LogIn(const Target* target) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(target->login.first);
  request.set_password(target->login.second);
  // Hashing the password takes long by design.
  const auto response = co_await Call<etcdserverpb::AuthenticateResponse>(
      "/etcdserverpb.Auth/Authenticate", request, 2 * kRequestTimeout);
  if (response) token_ = response->token();
  if (response || response.error().message.contains("authentication is not enabled"))
    co_return Ok();
  co_return std::unexpected(response.error());
}

std::unique_ptr<net::GrpcClientStream> EtcdClient::Open(std::string path) {
  return channel_.Open(std::move(path));
}

Result<std::string> EtcdClient::ToResult(net::GrpcReply reply) {
  if (reply) return std::move(*reply);
  if (reply.error().message.contains("invalid auth token")) token_.clear();
  return failure_(reply.error());
}

Task<Result<std::string>> EtcdClient::Unary(std::string_view path, std::string request,
                                            Duration timeout) {
  net::GrpcReply reply =
      co_await channel_.Unary(std::string(path), std::move(request), world_.Now() + timeout);
  co_return ToResult(std::move(reply));
}

Task<Result<std::string>> EtcdClient::ReceiveBytes(net::GrpcClientStream* stream,
                                                   Instant deadline) {
  std::optional<net::GrpcReply> reply =
      co_await runtime::WithDeadline(world_.executor(), stream->Receive(), deadline);
  if (!reply) co_return FailUnknown(ErrorCode::kTimedOut, "there was no response in time");
  co_return ToResult(std::move(*reply));
}

}  // namespace coterie::verify
