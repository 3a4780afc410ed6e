#include "verify/protocols/redis_client.h"

#include <fmt/format.h>
#include <charconv>
#include <limits>
#include "base/text.h"
#include "runtime/sync.h"
#include "verify/protocols/scratch_keys.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kRedisResponseBytesMax = 1U << 20;
constexpr int kRedisNestingMax = 8;

std::unexpected<Error> NotRedisProtocol() {
  return FailUnknown(ErrorCode::kMalformed, "the reply is not in Redis's protocol");
}

Result<RedisReply> ParseRedisInteger(std::string digits) {
  RedisReply reply{RedisReply::Kind::kInteger, std::move(digits)};
  const char* const end = reply.text.data() + reply.text.size();
  const auto parsed = std::from_chars(reply.text.data(), end, reply.integer);
  if (parsed.ec != std::errc() || parsed.ptr != end) return NotRedisProtocol();
  return reply;
}

}  // namespace

std::int64_t RedisReply::number() const {
  const std::optional<std::uint64_t> parsed = text::ParseUnsigned(text);
  const bool fits = parsed && *parsed <= std::numeric_limits<std::int64_t>::max();
  return fits ? static_cast<std::int64_t>(*parsed) : check::kForeignValue;
}

std::unexpected<Error> RedisFailure(const std::string& text) {
  const std::string_view code = std::string_view(text).substr(0, text.find(' '));
  if (code == "NOAUTH" || code == "WRONGPASS" || code == "NOPERM")
    return Fail(ErrorCode::kPermissionDenied, text);
  if (text.starts_with("ERR unknown command")) return Fail(ErrorCode::kUnimplemented, text);
  const bool refused = code == "READONLY" || code == "MOVED" || code == "OOM" ||
                       code == "LOADING" || code == "EXECABORT" || text.contains("(not applied)");
  return refused && !text.contains("(outcome unknown)")
             ? Fail(ErrorCode::kConnectFailed, text)
             : FailUnknown(ErrorCode::kConnectionClosed, text);
}

std::string RedisKey(const Target& target, std::string_view key) {
  return target.keyspace ? fmt::format("{}:{}", key, target.scratch) : ScratchKey(target, key);
}

Task<Result<std::unique_ptr<RedisClient>>> RedisClient::Connect(const Target* target,
                                                                std::size_t endpoint) {
  COT_CO_ASSIGN(auto stream, co_await security::Connect(target->world, target->endpoints[endpoint],
                                                        kRequestTimeout, target->credentials));
  auto client = std::make_unique<RedisClient>(*target->world, std::move(stream));
  const auto& [user, password] = target->login;
  const RedisCommand login{"AUTH", user, password};
  RedisCommand first{"PING"};
  if (!target->database.empty()) first = {"SELECT", target->database};
  if (target->keyspace) first = {"COTERIE", "USE", target->keyspace->name};
  if (!user.empty()) COT_CO_TRY(co_await client->Call(login));
  COT_CO_TRY(co_await client->Call(first));
  co_return client;
}

Task<Result<RedisReply>> RedisClient::Call(RedisCommand command) {
  std::vector<RedisCommand> commands;
  commands.push_back(std::move(command));
  COT_CO_ASSIGN(std::vector<RedisReply> replies, co_await Pipeline(std::move(commands)));
  if (replies[0].kind == RedisReply::Kind::kError) co_return RedisFailure(replies[0].text);
  co_return std::move(replies[0]);
}

Task<Result<std::vector<RedisReply>>> RedisClient::Pipeline(std::vector<RedisCommand> commands) {
  auto replies = co_await runtime::WithDeadline(world_.executor(), Exchange(std::move(commands)),
                                                world_.Now() + kRequestTimeout);
  if (!replies) co_return FailUnknown(ErrorCode::kTimedOut, "there was no reply in time");
  co_return std::move(*replies);
}

Task<Result<std::vector<RedisReply>>> RedisClient::Exchange(std::vector<RedisCommand> commands) {
  std::string request;
  for (const RedisCommand& command : commands)
    cli::AppendRespCommand(request, std::vector<std::string_view>(command.begin(), command.end()));
  connection_.input.erase(0, std::exchange(parsed_, 0));
  const Status sent = co_await connection_.stream->Write(std::move(request));
  if (!sent) co_return FailUnknown(sent.error().code, "the connection was closed");
  std::vector<RedisReply> replies(commands.size());
  for (RedisReply& reply : replies) {
    COT_CO_ASSIGN(reply, co_await ReadReply(0));
  }
  co_return replies;
}

Task<Status> RedisClient::Receive() {
  if (connection_.input.size() > kRedisResponseBytesMax)
    co_return FailUnknown(ErrorCode::kMalformed, "the reply is too long");
  const Status received = co_await connection_.Receive();
  if (!received) co_return FailUnknown(ErrorCode::kConnectionClosed, "the connection was closed");
  co_return Ok();
}

Task<Result<RedisReply>> RedisClient::ReadReply(int depth) {
  using enum RedisReply::Kind;
  const std::string& input = connection_.input;
  while (input.find("\r\n", parsed_) == std::string::npos) COT_CO_TRY(co_await Receive());
  const std::string line = input.substr(parsed_, input.find("\r\n", parsed_) - parsed_);
  parsed_ += line.size() + 2;
  if (line == "$-1" || line == "*-1") co_return RedisReply{};
  if (line.starts_with('+')) co_return RedisReply{kSimple, line.substr(1)};
  if (line.starts_with('-')) co_return RedisReply{kError, line.substr(1)};
  if (line.starts_with(':')) co_return ParseRedisInteger(line.substr(1));
  if (!line.starts_with('$') && !line.starts_with('*')) co_return NotRedisProtocol();
  const std::optional<std::uint64_t> size = text::ParseUnsigned(std::string_view(line).substr(1));
  if (!size || *size > kRedisResponseBytesMax || depth > kRedisNestingMax)
    co_return NotRedisProtocol();
  if (line.starts_with('$')) {
    while (input.size() < parsed_ + *size + 2) COT_CO_TRY(co_await Receive());
    if (input.compare(parsed_ + *size, 2, "\r\n") != 0) co_return NotRedisProtocol();
    parsed_ += *size + 2;
    co_return RedisReply{kBulk, input.substr(parsed_ - *size - 2, *size)};
  }
  RedisReply array{kArray};
  while (array.items.size() < *size) {
    COT_CO_ASSIGN(RedisReply element, co_await ReadReply(depth + 1));
    array.items.push_back(std::move(element));
  }
  co_return array;
}

Task<Status> DeleteRedisKeys(const Target* target, std::set<std::string>* keys) {
  if (keys->empty()) co_return Ok();
  COT_CO_ASSIGN(const auto client, co_await RedisClient::Connect(target, 0));
  for (; !keys->empty(); keys->erase(keys->begin())) {
    const RedisCommand remove{"DEL", *keys->begin()};
    COT_CO_TRY(co_await client->Call(remove));
  }
  co_return Ok();
}

}  // namespace coterie::verify
