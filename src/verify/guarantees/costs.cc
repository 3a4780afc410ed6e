#include "verify/guarantees/costs.h"

#include <algorithm>
#include "base/text.h"
#include "keyspace/explain.h"
#include "keyspace/leaderless.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"

namespace coterie::verify {

std::optional<std::int64_t> StatedRoundTrips(std::string_view statement) {
  if (statement.starts_with("no round trip") || statement.starts_with("none")) return 0;
  if (statement.find(" or ") == 1) statement.remove_prefix(5);
  const std::size_t space = std::min(statement.find(' '), statement.size());
  const std::optional<std::uint64_t> number = text::ParseUnsigned(statement.substr(0, space));
  const std::string_view unit = statement.substr(space);
  if (number && unit.starts_with(" round trip")) return *number;
  if (number && unit.starts_with(" message delays")) return (*number + 1) / 2;
  return std::nullopt;
}

bool ReadsBeforeWriting(const keyspace::Promise& promise) {
  return keyspace::IsLeaderless(promise) && !keyspace::HoldsTables(promise) &&
         promise.conflict != keyspace::Conflict::kLww && promise.read > 1 &&
         promise.read <= promise.write && keyspace::QuorumsOf(promise).ReadsMeetWrites();
}

std::int64_t SyncsPerWrite(const keyspace::Promise& promise) {
  if (promise.durability >= keyspace::Durability::kInterval) return 0;
  // A site may have fewer nodes than copies are declared.
  if (promise.durability == keyspace::Durability::kOneFsync || keyspace::HasSites(promise) ||
      promise.on_timeout == keyspace::OnTimeout::kDegrade)
    return 1;
  if (promise.ack == keyspace::Ack::kSync) return std::min(promise.replicas, 2U);
  return keyspace::QuorumsOf(promise).write;
}

}  // namespace coterie::verify
