#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "client/resp_connection.h"
#include "verify/run/target.h"

namespace coterie::verify {

using RedisCommand = std::vector<std::string>;

/// A value of RESP2.
struct RedisReply {
  enum class Kind : std::uint8_t { kNull, kSimple, kError, kInteger, kBulk, kArray };
  Kind kind = Kind::kNull;
  std::string text{};  ///< of all but arrays and null
  std::int64_t integer = 0;
  std::vector<RedisReply> items{};

  /// The text as a number that is not negative; otherwise check::kForeignValue.
  std::int64_t number() const;
};

/// The error that an error reply stands for. Its outcome is unknown unless the text rules that out.
std::unexpected<Error> RedisFailure(const std::string& text);

/// The name of a workload's key on the server. In a scratch keyspace it starts with `key`.
std::string RedisKey(const Target& target, std::string_view key);

/// Deletes the keys at the first endpoint, and takes each deleted one out of `keys`.
Task<Status> DeleteRedisKeys(const Target* target, std::set<std::string>* keys);

/// One connection to Redis or to Coterie's Redis listener. After an error other than an error
/// reply, it must not be used again.
class RedisClient {
 public:
  /// Connects, logs in, and selects the target's keyspace or database. `target` outlives it.
  static Task<Result<std::unique_ptr<RedisClient>>> Connect(const Target* target,
                                                            std::size_t endpoint);
  RedisClient(runtime::World& world, std::unique_ptr<runtime::Stream> stream)
      : world_(world), connection_{.stream = std::move(stream), .read_bytes_max = 4096} {}

  /// An error reply becomes its RedisFailure.
  Task<Result<RedisReply>> Call(RedisCommand command);
  /// Sends all commands at once, and returns one reply for each, error replies included, within
  /// kRequestTimeout. The outcome of its errors is unknown.
  Task<Result<std::vector<RedisReply>>> Pipeline(std::vector<RedisCommand> commands);
  /// The same without a timeout.
  Task<Result<std::vector<RedisReply>>> Exchange(std::vector<RedisCommand> commands);

 private:
  Task<Result<RedisReply>> ReadReply(int depth);
  Task<Status> Receive();

  runtime::World& world_;
  cli::RespConnection connection_;  // keeps all input of the current exchange
  std::size_t parsed_ = 0;
};

}  // namespace coterie::verify
