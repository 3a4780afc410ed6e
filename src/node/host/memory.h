#pragma once

#include <cstddef>

namespace coterie::node {

/// How a node shares out the memory that its process may take (NodeConfig::memory). Each part is a
/// bound of what grows with use; what is in none of them is for the program, for requests under way
/// and for what the allocator keeps.
struct MemoryShares {
  std::size_t cache_pool = 0;     ///< caches, memtables and Raft logs (runtime/cache_pool.h)
  std::size_t mutations = 0;      ///< of leaderless keyspaces, kept for replicas that lag
  std::size_t written_spans = 0;  ///< of range shards, for incremental backups
  std::size_t dead_spans = 0;     ///< of range shards, which scans pass without reading them

  // Within the pool, these bound what cannot be evicted.
  std::size_t memtable = 0;         ///< of one engine, before it is written to a table
  std::size_t raft_log = 0;         ///< entries of all raft groups
  std::size_t records_dirty = 0;    ///< Redis records that are not in the engine yet
  std::size_t cells_dirty = 0;      ///< the same of leaderless keyspaces
  std::size_t registers_dirty = 0;  ///< the same of paxos keyspaces

  /// The capacity of the caches of one kind while the node starts, until the pool first sets it.
  std::size_t first_capacity = 0;
};
inline constexpr std::size_t kMemoryMin = 128u << 20;
/// Requires: memory >= kMemoryMin.
MemoryShares SharesOfMemory(std::size_t memory, std::size_t reactors = 1);

/// What a node takes of a machine with `total` bytes unless it is told: a quarter, 256 MiB at least
/// and 4 GiB at most.
std::size_t DefaultMemory(std::size_t total);

}  // namespace coterie::node
