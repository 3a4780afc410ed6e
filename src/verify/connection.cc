#include "verify/connection.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <ranges>
#include <utility>
#include "base/text.h"
#include "etcd/rpc.pb.h"
#include "net/http.h"
#include "runtime/sync.h"

namespace coterie::verify {
namespace {

using Words = std::vector<std::string>;

class RedisConnection final : public Connection {
 public:
  RedisConnection(runtime::World& world, const Target& target,
                  std::unique_ptr<runtime::Stream> stream, Duration timeout)
      : world_(world), target_(target), stream_(std::move(stream)), timeout_(timeout) {}

  Task<Status> Greet() {
    const auto& [user, password] = target_.login;
    const Words login{"AUTH", user, password};
    const Words first =
        target_.keyspace.empty() ? Words{"PING"} : Words{"COTERIE", "USE", target_.keyspace};
    if (!user.empty()) COT_CO_TRY(co_await Call(login));
    COT_CO_TRY(co_await Call(first));
    co_return Ok();
  }

  Task<Result<std::optional<std::string>>> Get(std::string key) override {
    constexpr std::size_t kBeforeSiblings = 3;  // "context", its value, and "values"
    const Words command = target_.siblings ? Words{"COTERIE", "SIBLINGS", key} : Words{"GET", key};
    COT_CO_ASSIGN(const Words reply, co_await Call(command));
    const auto values = reply | std::views::drop(target_.siblings ? kBeforeSiblings : 0);
    co_return values.empty() ? std::nullopt : std::optional(std::ranges::max(values));
  }

  Task<Status> Put(std::string key, std::optional<std::string> value) override {
    const Words command = value ? Words{"SET", key, *value} : Words{"DEL", key};
    COT_CO_TRY(co_await Call(command));
    co_return Ok();
  }

 private:
  static constexpr std::size_t kReplyPartsMax = 1024;

  static std::unexpected<Error> Refusal(const std::string& text) {
    for (const char* const word : {"NOAUTH", "WRONGPASS", "NOPERM"}) {
      if (text.starts_with(word)) return Fail(ErrorCode::kPermissionDenied, text);
    }
    const bool refused =
        text.contains("(not applied)") || text.starts_with("READONLY") || text.starts_with("MOVED");
    return refused ? Fail(ErrorCode::kConnectFailed, text)
                   : FailUnknown(ErrorCode::kConnectionClosed, text);
  }

  Task<Result<std::string>> ReadLine() {
    std::array<char, 4096> buffer{};
    while (!input_.contains("\r\n")) {
      const Result<std::size_t> count = co_await stream_->Read(buffer);
      if (count.value_or(0) == 0)
        co_return FailUnknown(ErrorCode::kConnectionClosed, "the connection was closed");
      if (input_.size() > buffer.size())
        co_return FailUnknown(ErrorCode::kMalformed, "the reply is too long");
      input_.append(buffer.data(), *count);
    }
    const std::string line = input_.substr(0, input_.find("\r\n"));
    input_.erase(0, line.size() + 2);
    co_return line;
  }

  /// Returns the bulk strings of the reply. The workload's values have no line breaks.
  Task<Result<Words>> Exchange(std::string request) {
    const Status sent = co_await stream_->Write(std::move(request));
    if (!sent) co_return FailUnknown(sent.error().code, "the connection was closed");
    Words strings;
    for (std::uint64_t part = 0, parts = 1; part < parts; ++part) {
      COT_CO_ASSIGN(const std::string line, co_await ReadLine());
      if (line.find_first_of("+-:$*") != 0 || parts > kReplyPartsMax)
        co_return FailUnknown(ErrorCode::kMalformed, "the reply is not in Redis's protocol");
      if (line.front() == '-') co_return Refusal(line.substr(1));
      const auto size = text::ParseUnsigned(line.substr(1));
      if (line.front() == '*') parts += size.value_or(0);
      if (line.front() != '$' || !size) continue;
      COT_CO_ASSIGN(strings.emplace_back(), co_await ReadLine());
    }
    co_return strings;
  }

  Task<Result<Words>> Call(Words words) {
    std::string request = fmt::format("*{}\r\n", words.size());
    for (const std::string& word : words)
      request += fmt::format("${}\r\n{}\r\n", word.size(), word);
    const auto reply = co_await runtime::WithDeadline(
        world_.executor(), Exchange(std::move(request)), world_.Now() + timeout_);
    co_return reply.value_or(FailUnknown(ErrorCode::kTimedOut, "there was no reply in time"));
  }

  runtime::World& world_;
  const Target& target_;
  const std::unique_ptr<runtime::Stream> stream_;
  const Duration timeout_;
  std::string input_;
};

class EtcdConnection final : public Connection {
 public:
  EtcdConnection(runtime::World& world, std::unique_ptr<net::GrpcChannel> channel, Duration timeout)
      : world_(world), channel_(std::move(channel)), timeout_(timeout) {}

  Task<Result<std::optional<std::string>>> Get(std::string key) override {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    COT_CO_ASSIGN(const std::string bytes, co_await Call("Range", request.SerializeAsString()));
    etcdserverpb::RangeResponse response;
    if (!response.ParseFromString(bytes))
      co_return FailUnknown(ErrorCode::kMalformed, "the response is not etcd's");
    co_return response.kvs().empty() ? std::nullopt : std::optional(response.kvs(0).value());
  }

  Task<Status> Put(std::string key, std::optional<std::string> value) override {
    // Without a value it has the same encoding as a deletion of the key.
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value.value_or(""));
    COT_CO_TRY(co_await Call(value ? "Put" : "DeleteRange", request.SerializeAsString()));
    co_return Ok();
  }

 private:
  Task<Result<std::string>> Call(std::string method, std::string request) {
    net::GrpcReply reply = co_await channel_->Unary("/etcdserverpb.KV/" + method,
                                                    std::move(request), world_.Now() + timeout_);
    if (!reply) co_return FailUnknown(ErrorCode::kConnectionClosed, reply.error().message);
    co_return std::move(*reply);
  }

  runtime::World& world_;
  const std::unique_ptr<net::GrpcChannel> channel_;
  const Duration timeout_;
};

}  // namespace

Task<Result<std::unique_ptr<Connection>>> Connection::Open(runtime::World* world,
                                                           const Target* target,
                                                           std::size_t endpoint, Duration timeout) {
  const runtime::Address& address = target->endpoints[endpoint];
  if (target->protocol == Target::Protocol::kEtcd) {
    COT_CO_ASSIGN(auto channel, co_await net::GrpcChannel::Connect(*world, address, timeout,
                                                                   target->credentials));
    co_return std::make_unique<EtcdConnection>(*world, std::move(channel), timeout);
  }
  COT_CO_ASSIGN(auto stream,
                co_await security::Connect(world, address, timeout, target->credentials));
  auto connection = std::make_unique<RedisConnection>(*world, *target, std::move(stream), timeout);
  COT_CO_TRY(co_await connection->Greet());
  co_return connection;
}

}  // namespace coterie::verify
