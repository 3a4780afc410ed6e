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

void AddCommand(std::string& out, const std::vector<std::string_view>& words) {
  out += fmt::format("*{}\r\n", words.size());
  for (const std::string_view word : words) {
    out += fmt::format("${}\r\n", word.size());
    out.append(word).append("\r\n");
  }
}

std::size_t ReplyEnd(std::string_view bytes, std::size_t at) {
  for (std::uint64_t missing = 1; missing > 0; --missing) {
    const std::size_t end = at < bytes.size() ? bytes.find("\r\n", at) : bytes.npos;
    if (end == bytes.npos) return bytes.npos;
    const std::string_view line = bytes.substr(at, end - at);
    at = end + 2;
    if (!line.starts_with('$') && !line.starts_with('*')) continue;
    std::uint32_t size = 0;  // stays 0 for "-1"
    std::from_chars(line.data() + 1, line.data() + line.size(), size);
    if (line.front() == '*') {
      missing += size;
    } else if (line != "$-1") {
      at += std::size_t{size} + 2;
    }
  }
  return at <= bytes.size() ? at : bytes.npos;
}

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
  if (stream_ == nullptr) COT_CO_TRY(co_await Connect());
  std::vector<std::string> all;
  // The commands of a large key go in slices, so that the timeout does not limit its size.
  for (std::size_t at = 0; all.size() < replies;) {
    const std::size_t begin = at;
    std::size_t count = 0;
    for (; all.size() + count < replies && at - begin < kSliceBytes; ++count) {
      at = ReplyEnd(commands, at);
    }
    std::optional<Result<std::vector<std::string>>> got = co_await runtime::WithDeadline(
        world_->executor(), Exchange(commands.substr(begin, at - begin), count),
        world_->Now() + kPatience);
    if (!got || !*got) {
      stream_.reset();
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
  if (stream_ == nullptr) co_return Fail(ErrorCode::kConnectionClosed);
  Result<std::vector<std::string>> got = co_await Ask(std::move(commands), replies);
  co_return got;
}

Task<Status> RedisTarget::Connect() {
  if (!certs_.empty() && credentials_ == nullptr) {
    COT_CO_ASSIGN(credentials_, co_await security::Credentials::Load(world_, {.certs = certs_},
                                                                     security::Role::kClient));
  }
  const runtime::Address node = nodes_[next_++ % nodes_.size()];
  COT_CO_ASSIGN(stream_,
                co_await security::Connect(world_, node, Duration(5s), credentials_.get()));
  input_.clear();
  std::string use;
  AddCommand(use, {"COTERIE", "USE", keyspace_});
  COT_CO_ASSIGN(const std::vector<std::string> answer, co_await Exchange(std::move(use), 1));
  if (answer.front() == "+OK\r\n") co_return Ok();
  stream_.reset();
  co_return Fail(ErrorCode::kNoKeyspace, answer.front().substr(0, answer.front().find('\r')));
}

Task<Result<std::vector<std::string>>> RedisTarget::Exchange(std::string commands,
                                                             std::size_t replies) {
  COT_CO_TRY(co_await stream_->Write(std::move(commands)));
  std::vector<std::string> got;
  while (got.size() < replies) {
    const std::size_t end = ReplyEnd(input_, 0);
    if (end == input_.npos) {
      std::vector<char> buffer(64u << 10);
      COT_CO_ASSIGN(const std::size_t read, co_await stream_->Read(buffer));
      if (read == 0)
        co_return Fail(ErrorCode::kConnectionClosed, "The node closed the connection.");
      input_.append(buffer.data(), read);
      continue;
    }
    got.push_back(input_.substr(0, end));
    input_.erase(0, end);
  }
  co_return got;
}

}  // namespace coterie::cli
