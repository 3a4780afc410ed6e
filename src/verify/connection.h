#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "runtime/world.h"
#include "security/credentials.h"

namespace coterie::verify {

using runtime::Task;

/// The system under test.
struct Target {
  enum class Protocol : std::uint8_t { kRedis, kEtcd };
  Protocol protocol = Protocol::kRedis;
  std::vector<runtime::Address> endpoints{};
  bool writes_at_first = false;  ///< the others are read-only replicas
  bool siblings = false;         ///< a read takes the greatest of a key's concurrent values
  std::string keyspace{};        ///< of Coterie; empty for another server
  std::string key_prefix{};
  std::pair<std::string, std::string> login{};
  security::Credentials* credentials = nullptr;
};

/// One client's connection. Each error says whether the request may have been applied. After an
/// unknown outcome, the connection must not be used again.
class Connection {
 public:
  /// `world` and `target` outlive it. `timeout` also applies to each request.
  static Task<Result<std::unique_ptr<Connection>>> Open(runtime::World* world, const Target* target,
                                                        std::size_t endpoint, Duration timeout);
  virtual ~Connection() = default;
  virtual Task<Result<std::optional<std::string>>> Get(std::string key) = 0;
  /// nullopt deletes the key.
  virtual Task<Status> Put(std::string key, std::optional<std::string> value) = 0;
};

}  // namespace coterie::verify
