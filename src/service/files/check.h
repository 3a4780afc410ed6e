#pragma once

#include <string>
#include <vector>

#include "service/files/listing.h"

namespace coterie::files {

/// What `coterie fs fsck` learns about some objects of a bucket.
struct CheckReport {
  struct Finding {
    std::string key;
    std::string version;
    bool readable = true;      ///< enough fragments of every chunk are intact
    std::set<NodeId> nodes{};  ///< whose fragments are missing, corrupt or out of reach
  };
  std::uint64_t objects = 0;
  std::uint64_t bytes = 0;
  std::vector<Finding> findings;
  std::string next_key;  ///< with `next_id`, where to continue; "": that was all
  std::string next_id;
};

/// Checks the versions of one page of a listing, for a few seconds and at least one. Each node
/// reads the last frame of its fragments, or with `deep` all frames.
Task<FileResult<CheckReport>> CheckObjects(Service* service, ListRequest request, bool deep);

}  // namespace coterie::files
