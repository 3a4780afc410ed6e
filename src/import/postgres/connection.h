#pragma once

#include <libpq-fe.h>

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::cli::postgres {

struct ImportError {
  std::string message;
  std::string state{};  ///< its SQLSTATE, if a server has sent it
  /// A connection was lost or a transaction was aborted, so the import can resume by itself.
  bool is_transient = false;
};
template <class T>
using PgResult = std::expected<T, ImportError>;
using PgStatus = PgResult<void>;

inline std::unexpected<ImportError> Stop(std::string message) {
  return std::unexpected(ImportError{.message = std::move(message)});
}

using Field = std::optional<std::string>;  ///< nullopt: NULL
using Tuple = std::vector<Field>;

std::string QuoteName(std::string_view name);
/// For a connection with standard_conforming_strings.
std::string QuoteText(std::string_view text);

struct ConnectOptions {
  std::string_view role;   ///< "source" or "target", for errors
  std::string url;         ///< or a list of keywords and values
  std::string database{};  ///< instead of the one that `url` names
  bool replication = false;
};

/// A blocking connection whose settings make every value's text the same on both servers.
class PgConnection {
 public:
  static PgResult<PgConnection> Open(const ConnectOptions& options);

  /// Returns the rows of the last statement, with "" for NULL.
  PgResult<std::vector<std::vector<std::string>>> Query(const std::string& sql);
  /// The first row; none: there is no row.
  PgResult<Tuple> QueryRow(const std::string& sql);
  /// Returns how many rows the last statement has changed.
  PgResult<std::uint64_t> Execute(const std::string& sql);

  /// Runs a COPY or START_REPLICATION up to its data.
  PgStatus BeginCopy(const std::string& sql);
  PgStatus PutData(std::string_view data);
  PgStatus EndData();
  /// The next message, until the next call; nullopt: the COPY has ended well. It is empty if none
  /// has come within `timeout_ms`, where -1 means no limit.
  PgResult<std::optional<std::string_view>> GetData(int timeout_ms = -1);

  std::string database() const { return PQdb(connection_.get()); }
  int version() const { return PQserverVersion(connection_.get()); }

 private:
  using ResultPtr = std::unique_ptr<PGresult, decltype(&PQclear)>;

  PgConnection(std::string_view role, PGconn* connection)
      : role_(role), connection_(connection, PQfinish) {}
  PgResult<ResultPtr> Check(PGresult* result) const;
  PgStatus FinishCopy();

  std::string_view role_;
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
  std::unique_ptr<char, decltype(&PQfreemem)> data_{nullptr, PQfreemem};
};

}  // namespace coterie::cli::postgres
