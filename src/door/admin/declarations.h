#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/promise.h"

namespace coterie::door::admin {

/// What a request says of a keyspace.
struct Declaration {
  keyspace::Promise promise;
  bool names_database = false;            ///< "redis_database" is there, also if it is 0
  std::optional<std::string> read_level;  ///< of reads whose client says nothing; as it was written
};
/// `base` with what is said in {"replication":..,"replicas":..,...}, all of it optional. Error
/// kInvalidArgument, naming the member.
Result<Declaration> ParseDeclaration(std::string_view body, keyspace::Promise base = {});

}  // namespace coterie::door::admin
