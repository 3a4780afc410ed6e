#include "sim/redis_client.h"

#include <fmt/format.h>

#include "runtime/sync.h"

namespace coterie::sim {

using runtime::Task;

RedisClient::RedisClient(runtime::World& world, runtime::Address endpoint, std::uint32_t database)
    : world_(world), endpoint_(std::move(endpoint)), database_(database) {}
RedisClient::~RedisClient() = default;

Task<Result<RedisReply>> RedisClient::Command(std::vector<std::string> words, Duration timeout) {
  std::vector<verify::RedisCommand> commands;
  commands.push_back(std::move(words));
  COT_CO_ASSIGN(auto replies, co_await Pipeline(std::move(commands), timeout));
  co_return std::move(replies.front());
}

Task<Result<std::vector<RedisReply>>> RedisClient::Pipeline(
    std::vector<verify::RedisCommand> commands, Duration timeout) {
  auto answer = co_await runtime::WithDeadline(
      world_.executor(), Talk(std::move(commands), timeout), world_.Now() + timeout);
  if (!answer) {
    connection_.reset();
    co_return FailUnknown(ErrorCode::kTimedOut, "no reply");
  }
  if (!*answer) connection_.reset();
  co_return std::move(*answer);
}

Task<Result<std::vector<RedisReply>>> RedisClient::Talk(std::vector<verify::RedisCommand> commands,
                                                        Duration timeout) {
  if (connection_ == nullptr) {
    COT_CO_ASSIGN(auto stream, co_await world_.network().Connect(endpoint_, timeout));
    connection_ = std::make_unique<verify::RedisClient>(world_, std::move(stream));
    std::vector<std::string> select = {"SELECT", fmt::format("{}", database_)};
    auto selected = co_await Ask(std::move(select));
    // The command itself was not sent yet.
    if (!selected) co_return Fail(ErrorCode::kConnectFailed, Describe(selected.error()));
    if (selected->kind == RedisReply::Kind::kError) {
      connection_.reset();
      co_return Fail(ErrorCode::kConnectFailed, selected->text);
    }
  }
  co_return co_await connection_->Exchange(std::move(commands));
}

Task<Result<RedisReply>> RedisClient::Ask(std::vector<std::string> words) {
  std::vector<verify::RedisCommand> commands;
  commands.push_back(std::move(words));
  COT_CO_ASSIGN(auto replies, co_await connection_->Exchange(std::move(commands)));
  co_return std::move(replies.front());
}

}  // namespace coterie::sim
