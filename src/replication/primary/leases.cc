#include "replication/primary/leases.h"

#include <algorithm>

#include "replication/primary/mutants.h"

namespace coterie::primary {

std::uint64_t Leases::Give(NodeId node, std::uint64_t seen, Instant now) {
  const auto first = static_cast<std::uint64_t>(since_.time_since_epoch().count());
  Given& given = given_.try_emplace(node, Given{first, since_, since_}).first->second;
  if (seen == given.number) given.held_from = given.at;
  given.at = std::max(given.at, now);
  return ++given.number;
}

bool Leases::HasLapsed(NodeId node, Instant since, Instant now) const {
  const auto given = given_.find(node);
  Instant from = std::max(since, since_);
  if (given != given_.end()) from = std::max(from, given->second.held_from);
  return now >= from + length_;
}

bool Leases::IsOver(NodeId node, Instant until, Instant now) const {
  if (COT_PRIMARY_MUTANT(kEarlySuccessor)) return true;
  const auto given = given_.find(node);
  const Instant last =
      given == given_.end() ? since_ : std::max(since_, std::min(given->second.at, until));
  return now >= last + length_ * 5 / 4;
}

}  // namespace coterie::primary
