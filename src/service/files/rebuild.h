#pragma once

#include <functional>
#include <string>
#include <vector>

#include "service/files/service.h"

namespace coterie::files {

/// The nodes with a fragment other than number `except`.
std::vector<NodeId> HoldersOf(const Chunk& chunk, std::uint32_t except = UINT32_MAX);
/// Null: the chunk has no complete fragment with this index.
const Fragment* FindFragment(const Chunk& chunk, std::uint32_t index);
/// Null: the node has no complete fragment of the chunk.
const Fragment* FragmentOn(const Chunk& chunk, NodeId node);
/// Returns whether there was any.
bool RemoveFragments(Chunk& chunk, const std::function<bool(const Fragment&)>& matches);
/// A chunk is in the care of its first holder that is up, or else of the first node that is.
bool IsInCare(const Service& service, const Chunk& chunk);

/// Writes the fragments of `layout`, which its row must list already, from those of `source`.
/// Returns the nodes that failed; if there are any, the other fragments may be incomplete too.
/// Errors: those of ChunkReader.
Task<FileResult<std::vector<NodeId>>> WriteFragments(Service* service, std::string id, Chunk source,
                                                     Chunk layout);

/// Writes fragment `index` of a chunk to `target`, from any others, and returns the chunk's new
/// row. The fragment that it replaces stays listed until the new one is durable. Fails if another
/// node is rebuilding the chunk.
Task<FileResult<Chunk>> RebuildFragment(Service* service, std::string id, std::uint32_t index,
                                        NodeId target);

}  // namespace coterie::files
