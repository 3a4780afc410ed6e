#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "runtime/task.h"
#include "runtime/world.h"

// Which directories hold a node's fragments, and whose they are. A node deletes every file that its
// cluster does not list, so it must never use a directory of another cluster.
namespace coterie::chunks {

struct Owner {
  std::uint64_t cluster_id = 0;
  NodeId node;
};

/// Where the fragments are, for the settings `data_dir` and `chunk_dirs`.
std::vector<std::string> ConfiguredDirectories(const std::string& data_dir,
                                               std::vector<std::string> chunk_dirs);

/// Writes the owner's marker if the directory has none, and checks that it can be written to.
/// Errors: kForeignData (the marker is another cluster's, or damaged), and those of the disk.
runtime::Task<Status> MarkDirectory(runtime::Disk* disk, std::string directory, Owner owner);

/// For a node that is about to found a cluster, which cannot own any fragment yet. This also
/// protects directories without a marker. Error kForeignData.
runtime::Task<Status> CheckNoFragments(runtime::Disk* disk, std::vector<std::string> directories);

/// Marks the configured directories at a node's start, and records them in `data_dir`. Returns the
/// directories that are no longer configured and still hold fragments of this cluster. A failed
/// disk is only logged, since the node can serve without it. Errors: kForeignData, and those of the
/// disk of `data_dir`.
runtime::Task<Result<std::vector<std::string>>> ClaimDirectories(
    runtime::World* world, std::string data_dir, std::vector<std::string> chunk_dirs, Owner owner);

}  // namespace coterie::chunks
