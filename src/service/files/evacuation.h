#pragma once

#include <set>
#include <string>
#include <vector>

#include "service/files/pass_job.h"
#include "service/files/service.h"

namespace coterie::files {

struct Evacuation {
  std::set<NodeId> draining;
  std::set<NodeId> overdue;  ///< of these: uploads have had their time to finish
  std::vector<std::string> chunks;
};

/// Frees draining nodes of the fragments that the repairer does not move: those of uploads, of
/// deleted objects, and of unfinished rebuilds and conversions. Each is dropped if its chunk can do
/// without it, or else moved. An upload is ended only if neither is possible. One node at a time
/// runs it, but it is safe if several do.
Task<FileStatus> Evacuate(Service* service, Evacuation evacuation, PassJob* job);

}  // namespace coterie::files
