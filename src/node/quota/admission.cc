#include "node/quota/admission.h"

#include <utility>

#include "node/host/disk_watch.h"

namespace coterie::node {

void Admission::Set(Bounds bounds) {
  bounds_ = std::move(bounds);
  std::erase_if(rates_, [this](const auto& one) { return !bounds_.contains(one.first); });
  for (const auto& [keyspace, bound] : bounds_) rates_[keyspace].Set(bound.writes_per_second);
}

Status Admission::Check(std::string_view keyspace) {
  const auto found = bounds_.find(keyspace);
  if (found == bounds_.end()) return Ok();
  if (found->second.full) return Fail(ErrorCode::kQuota, found->first);
  return rates_.find(keyspace)->second.Check(world_.Now());
}

void Admission::Count(std::string_view keyspace) {
  const auto found = rates_.find(keyspace);
  if (found != rates_.end()) found->second.Count(world_.Now());
}

Status CheckMayAdd(const runtime::World& world, Admission* admission, std::string_view keyspace) {
  const Status room = CheckDiskSpace(world);
  return room && admission != nullptr ? admission->Check(keyspace) : room;
}

}  // namespace coterie::node
