#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>
#include "cql/types/value.h"
#include "door/cql/framing.h"
#include "verify/run/target.h"

namespace coterie::verify {

struct CqlQuery {
  std::string text{};
  cql::Consistency consistency = cql::Consistency::kOne;
  cql::Consistency serial = cql::Consistency::kSerial;  ///< of a condition
  std::int32_t page_size = 0;                           ///< 0: the server decides
  Duration timeout = kRequestTimeout;                   ///< for all pages together
};

struct CqlRows {
  std::vector<cql::Values> rows{};  ///< each has at least one column
  std::size_t pages = 0;
};

/// One connection in version 4 of Cassandra's native protocol, with one request at a time. Results
/// may have only columns of scalar types.
class CqlClient {
 public:
  /// Connects and logs in. `target` outlives the client.
  static Task<Result<std::unique_ptr<CqlClient>>> Open(const Target* target, std::size_t endpoint);

  CqlClient(const Target& target, std::unique_ptr<runtime::Stream> stream);

  /// Fetches all pages. The client must not be used after an error.
  Task<Result<CqlRows>> Query(CqlQuery query);

 private:
  using Envelope = door::cql::Envelope;

  Task<Status> LogIn();
  /// A response of the type ERROR is returned as an error.
  Task<Result<Envelope>> Request(door::cql::Opcode opcode, std::string body, Instant deadline);
  Task<Result<Envelope>> Exchange(std::string request);
  Task<Status> Fill(std::size_t bytes);

  const Target& target_;
  const std::unique_ptr<runtime::Stream> stream_;
  std::string input_;
};

}  // namespace coterie::verify
