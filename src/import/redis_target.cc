#include "import/redis_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>

#include "resilience/backoff.h"
#include "runtime/sync.h"

namespace coterie::cli {
namespace {

using runtime::Task;

constexpr Duration kPatience = 20s;  // for the replies to one slice
constexpr std::size_t kSliceBytes = 256u << 10;
constexpr int kTargetTriesMax = 35;  // about a minute

}  // namespace

std::uint64_t MillisecondsOfTime(std::string_view reply) {
  if (!reply.starts_with("*2\r\n")) return 0;
  const auto number_in_line = [reply](int line) {
    std::string_view rest = reply;
    while (line-- > 0) rest.remove_prefix(rest.find('\n') + 1);
    std::uint64_t number = 0;
    std::from_chars(rest.data(), rest.data() + rest.size(), number);
    return number;
  };
  return number_in_line(2) * 1000 + number_in_line(4) / 1000;
}

bool MayPass(std::string_view reply) {
  return reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-TRYAGAIN") ||
         reply.starts_with("-LOADING") || reply.starts_with("-COT COT-1");
}

Task<Result<std::vector<std::string>>> RedisTarget::Ask(std::string commands, std::size_t replies) {
  if (connection_.stream == nullptr) COT_CO_TRY(co_await Connect());
  std::vector<std::string> all;
  // The commands of a large key go in slices, so that the timeout does not limit its size.
  for (std::size_t at = 0; all.size() < replies;) {
    const std::size_t begin = at;
    std::size_t count = 0;
    for (; all.size() + count < replies && at - begin < kSliceBytes; ++count) {
      at = ReplyEnd(commands, at);
    }
    std::optional<Result<std::vector<std::string>>> got = co_await runtime::WithDeadline(
        world_->executor(), connection_.Exchange(commands.substr(begin, at - begin), count),
        world_->Now() + kPatience);
    if (!got || !*got) {
      connection_.stream.reset();
      if (got) co_return std::move(*got);
      co_return Fail(ErrorCode::kTimedOut, "The node did not respond.");
    }
    std::ranges::move(**got, std::back_inserter(all));
  }
  co_return all;
}

Task<Result<std::vector<std::string>>> RedisTarget::AskForGood(std::string commands,
                                                               std::size_t replies) {
  resilience::Backoff backoff(resilience::kBackgroundRetry);
  for (int tries = 1;; ++tries) {
    Result<std::vector<std::string>> got = co_await Ask(commands, replies);
    const bool for_good =
        got ? std::ranges::none_of(*got, MayPass) : got.error().code == ErrorCode::kNoKeyspace;
    if (for_good || tries == kTargetTriesMax) co_return got;
    co_await runtime::Sleep(world_->executor(), backoff.Next());
  }
}

Task<Result<std::vector<std::string>>> RedisTarget::AskOnward(std::string commands,
                                                              std::size_t replies) {
  if (connection_.stream == nullptr) co_return Fail(ErrorCode::kConnectionClosed);
  Result<std::vector<std::string>> got = co_await Ask(std::move(commands), replies);
  co_return got;
}

Task<Status> RedisTarget::Connect() {
  if (!certs_.empty() && credentials_ == nullptr) {
    COT_CO_ASSIGN(credentials_, co_await security::Credentials::Load(world_, {.certs = certs_},
                                                                     security::Role::kClient));
  }
  const runtime::Address node = nodes_[next_++ % nodes_.size()];
  COT_CO_ASSIGN(connection_.stream,
                co_await security::Connect(world_, node, Duration(5s), credentials_.get()));
  connection_.input.clear();
  std::string use;
  AppendRespCommand(use, {"COTERIE", "USE", keyspace_});
  COT_CO_ASSIGN(const std::vector<std::string> answer,
                co_await connection_.Exchange(std::move(use), 1));
  if (answer.front() == "+OK\r\n") co_return Ok();
  connection_.stream.reset();
  co_return Fail(ErrorCode::kNoKeyspace, answer.front().substr(0, answer.front().find('\r')));
}

}  // namespace coterie::cli
