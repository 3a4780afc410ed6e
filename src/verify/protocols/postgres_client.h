#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "verify/run/target.h"

namespace coterie::verify {

/// The response to a simple query.
struct PostgresResponse {
  std::vector<std::vector<std::string>> rows{};  ///< as text; NULL is empty
  std::string tag{};                             ///< of the last statement: "UPDATE 1"
  std::string state{};                           ///< the SQLSTATE of an error, or empty
  std::string message{};
  std::string detail{};

  /// The error as a failure that was not applied.
  std::unexpected<Error> Failure() const;
};

/// A session in PostgreSQL's protocol, version 3.0, with one request at a time.
class PostgresClient {
 public:
  /// Connects to the target's keyspace or database, and logs in with SCRAM-SHA-256, MD5, a
  /// certificate or, over TLS only, a plain password. `target` outlives the client.
  static Task<Result<std::unique_ptr<PostgresClient>>> Connect(const Target* target,
                                                               std::size_t endpoint);
  PostgresClient(const Target& target, std::unique_ptr<runtime::Stream> stream)
      : target_(target), stream_(std::move(stream)) {}

  /// An error of SQL is a response. After any other, the outcome is unknown and the client must not
  /// be used again.
  Task<Result<PostgresResponse>> Query(std::string sql, Instant deadline);

 private:
  struct Message {
    char type = 0;
    std::string body{};
  };

  Task<Status> Start();
  Task<Status> StartTls();
  Task<Status> Authenticate(std::string user);
  Task<Status> AuthenticateWithScram();
  Task<Result<std::string>> ReceiveAuthentication();
  Task<Result<PostgresResponse>> Exchange(std::string sql);
  Task<Result<PostgresResponse>> ReceiveUntilReady();
  Task<Result<Message>> Receive();
  Task<Status> Send(char type, std::string body);

  const Target& target_;
  std::unique_ptr<runtime::Stream> stream_;
  std::string input_;
  std::size_t response_bytes_ = 0;
};

}  // namespace coterie::verify
