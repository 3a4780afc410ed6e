#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "runtime/network.h"
#include "runtime/world.h"
#include "verify/protocols/redis_client.h"

namespace coterie::sim {

using verify::RedisReply;

/// A Redis client of one endpoint, for simulation: connects when first used, and again after a
/// connection was lost; one call at a time.
class RedisClient {
 public:
  RedisClient(runtime::World& world, runtime::Address endpoint, std::uint32_t database);
  ~RedisClient();

  /// Runs one command. A reply of kind kError is an answer. Errors: kConnectFailed (not applied);
  /// kTimedOut, kConnectionClosed, kMalformed (unknown). Ends within about `timeout`.
  runtime::Task<Result<RedisReply>> Command(std::vector<std::string> words, Duration timeout);
  /// The same for commands that are sent together.
  runtime::Task<Result<std::vector<RedisReply>>> Pipeline(
      std::vector<verify::RedisCommand> commands, Duration timeout);

 private:
  runtime::Task<Result<std::vector<RedisReply>>> Talk(std::vector<verify::RedisCommand> commands,
                                                      Duration timeout);
  runtime::Task<Result<RedisReply>> Ask(std::vector<std::string> words);

  runtime::World& world_;
  const runtime::Address endpoint_;
  const std::uint32_t database_;
  std::unique_ptr<verify::RedisClient> connection_;
};

}  // namespace coterie::sim
