#pragma once

#include <cstddef>

#include "base/ids.h"
#include "base/status.h"

namespace coterie::node {

/// How a node shares out the descriptors that its process may have. Each share is a bound for all
/// reactors together, so that the log always finds a descriptor. The rest is for clients.
struct DescriptorShares {
  std::size_t max = 0;              ///< of the process
  std::size_t table_files = 0;      ///< kept open by the engines
  std::size_t transfers = 0;        ///< fragments of files, and the connections that carry them
  std::size_t temporary_files = 0;  ///< storage/temporary_files.h
  std::size_t accepted_peers = 0;   ///< connections that other nodes make to this one
};
/// Of `max` descriptors: transfers and peers get an eighth each, and table files and temporary
/// files a sixteenth each, but none more than it can use.
DescriptorShares SharesOf(std::size_t max);

/// Engines that a node has open: those of the control keyspace, the cells, the registers and the
/// raft groups.
inline constexpr std::size_t kNodeEngines = 4;

/// How many clients there is room for beside `engines` and `peers`. Error kNoDescriptors, with the
/// limit that is needed, if it is fewer than kClientsMin.
inline constexpr std::size_t kClientsMin = 16;
Result<std::size_t> RoomForClients(const DescriptorShares& shares, std::size_t engines,
                                   std::size_t peers);

}  // namespace coterie::node
