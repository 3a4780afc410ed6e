#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/error.h"

namespace coterie::door::postgres {

/// How a client begins [PG15 §55.2.1].
struct StartUp {
  std::int32_t version = 0;
  std::string user;
  std::string database;  ///< by default the user's name
  /// Of the session, as the client wants them from the beginning; those in `options` first.
  std::vector<std::pair<std::string, std::string>> settings;
  /// Parts of the protocol that only newer versions know.
  std::vector<std::string> unknown;
  bool replicates = false;  ///< replication=database
};

/// Reads a start-up packet behind its length. Errors, all of which end the connection: 0A000,
/// 08P01, 28000, 42601.
sql::SqlResult<StartUp> ReadStartUp(std::string_view packet);

/// Appends what tells the client that less is spoken than it wanted, if that is so.
void AppendNegotiation(std::string& out, const StartUp& start);

}  // namespace coterie::door::postgres
