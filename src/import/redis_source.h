#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "client/resp_connection.h"
#include "door/redis/wire/request_parser.h"
#include "import/rdb_file.h"
#include "runtime/network.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "security/credentials.h"

namespace coterie::cli {

/// A running Redis server, seen as its replicas see it: all that it holds, then every change, in
/// order [Redis PSYNC]. Changes wait here until they are taken, so that the server need not keep
/// them; after a broken connection it goes on where it was.
class RedisSource {
 public:
  struct Login {
    runtime::Address at;
    std::string user;  ///< "": the default one
    std::string password;
    std::shared_ptr<security::Credentials> tls;  ///< null: plain text
    std::string tls_host;  ///< the name or address that the certificate must have
  };
  /// Changes of so many bytes wait; then the server has to keep them.
  static constexpr std::size_t kPendingBytesMax = 1u << 30;

  RedisSource(runtime::World* world, Login login)
      : world_(world), login_(std::move(login)), arrived_(world->executor()) {}

  /// Writes what the server holds to a new RDB file at `path`; what changes from then on is
  /// received. Errors: kConnectFailed, kConnectionClosed, kPermissionDenied, kUnimplemented (the
  /// server's words), those of the disk.
  runtime::Task<Status> Snapshot(std::string path);
  /// The words of the next change, valid until the caller suspends; nullopt: none came in that
  /// time. Errors: kConnectionClosed, after a minute of trying; kCompacted: the server does not
  /// keep what has changed since.
  using Change = std::optional<std::span<const std::string_view>>;
  runtime::Task<Result<Change>> Next(Duration patience);

  /// Where in the server's stream the changes that were taken end, and how much of it waits here.
  std::uint64_t offset() const { return offset_; }
  std::uint64_t waiting() const { return input_.size() - taken_; }
  /// Where the server is now. Errors: as Snapshot.
  runtime::Task<Result<std::uint64_t>> ServerOffset();

  /// Keys as the server held them at one offset of its stream.
  struct Dump {
    std::uint64_t offset = 0;
    std::vector<RdbRecord> records;
    std::vector<std::string> missing;
  };
  /// Reads the keys (at least one) in one transaction. Errors: kPermissionDenied (the server's
  /// message), kUnimplemented (a module's value), and kConnectionClosed after a minute of retries.
  runtime::Task<Result<Dump>> DumpKeys(std::uint64_t database, std::vector<std::string> keys);

 private:
  struct Connection : RespConnection {
    /// The next line that is not empty.
    runtime::Task<Result<std::string>> Line();
    runtime::Task<Result<std::string>> Ask(std::vector<std::string_view> words);
  };
  runtime::Task<Result<Connection>> Connect();
  /// The replies to `count` commands, on a connection of its own that is reopened if it breaks.
  runtime::Task<Result<std::vector<std::string>>> Query(std::string commands, std::size_t count);
  runtime::Task<Status> Receive();
  runtime::Task<void> KeepReceiving();
  runtime::Task<Status> Resume();
  runtime::Task<void> Acknowledge();

  runtime::World* const world_;
  const Login login_;
  std::shared_ptr<runtime::Stream> stream_;
  std::optional<Connection> queries_;
  std::string history_;  ///< the server's name of its stream
  std::uint64_t offset_ = 0;
  std::string input_;  ///< from the first change on that was not given up
  std::size_t taken_ = 0;
  door::redis::RequestParser parser_{{.bulk_bytes_max = 512u << 20, .request_bytes_max = 1u << 30}};
  runtime::Notification arrived_;
  std::optional<Error> lost_;
  runtime::Scope scope_;  // last: its tasks use everything above
};

}  // namespace coterie::cli
