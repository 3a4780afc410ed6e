#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/files/metadata.h"

// In a large cluster, an index by node lets each node read only the rows of its own chunks. An
// entry is written with the row that first lists the fragment, and its node removes it once it is
// stale. Nothing is deleted because an entry is missing, so a gap can only hide the loss of a file.
namespace coterie::files {

bool UsesChunkIndex(const Service& service);

/// Adds the entry for a fragment that the transaction lists in chunk `id`, if the index is used.
Status IndexFragment(Metadata& metadata, std::string_view id, const Fragment& fragment);
/// Whether the row lists a fragment on the node, complete or not.
bool ListsNode(const Chunk& chunk, NodeId node);

/// Some rows of chunks, in order.
struct ChunkPage {
  std::vector<txn::Item> rows{};
  std::vector<bool> committed{};       ///< for each of them: its blob had no garbage row
  std::vector<std::string> missing{};  ///< the IDs that were looked up, and have no row
  std::string next{};                  ///< as in txn::ScanPage
};
/// The most IDs that the functions below take.
std::uint32_t IndexedRowsMax();
Task<FileResult<ChunkPage>> ReadChunksById(Metadata* metadata, std::vector<std::string> ids);

/// The keys of all chunks' rows, or if `own`, of this node's entries, whose IDs begin with a byte
/// from `first` to `last`.
txn::ScanPart ChunkScan(const Service& service, bool own, unsigned first = 0, unsigned last = 255);
/// Reads the next page of a ChunkScan.
Task<FileResult<ChunkPage>> ReadChunkPage(Metadata* metadata, txn::ScanPart part);
/// As VisitRows, for the rows of a ChunkScan. It removes the stale entries that it meets.
Task<FileStatus> VisitChunks(Service* service, txn::ScanPart part,
                             std::function<Task<FileStatus>(const txn::Item*)> visit, PassJob* job);
/// Adds this node's entries for these chunks.
Task<FileStatus> IndexOwnChunks(Metadata* metadata, const std::vector<std::string>* ids);

/// The bytes of each node's fragments, for those that have indexed all of them in this cluster.
Task<FileResult<std::map<NodeId, std::uint64_t>>> ReadIndexedNodes(Metadata* metadata,
                                                                   std::uint64_t cluster,
                                                                   std::vector<NodeId> nodes);
/// Records that this node has.
Task<FileStatus> WriteIndexedNode(Metadata* metadata, std::uint64_t cluster, std::uint64_t bytes);
/// Removes the entries of the nodes that have left the cluster.
Task<FileStatus> UnindexRemovedNodes(Service* service, PassJob* job);

}  // namespace coterie::files
