#pragma once

#include <string>
#include <vector>

#include "node/files/service.h"

namespace coterie::files {

/// The nodes with a fragment other than number `except`.
std::vector<NodeId> HoldersOf(const Chunk& chunk, std::uint32_t except = UINT32_MAX);
/// Null: the chunk has no complete fragment with this index.
const Fragment* FindFragment(const Chunk& chunk, std::uint32_t index);

/// Writes fragment `index` of a chunk to `target`, from any others, and returns the chunk's new
/// row. The fragment that it replaces stays listed until the new one is durable. Fails if another
/// node is rebuilding the chunk.
Task<FileResult<Chunk>> RebuildFragment(Service* service, std::string id, std::uint32_t index,
                                        NodeId target);

}  // namespace coterie::files
