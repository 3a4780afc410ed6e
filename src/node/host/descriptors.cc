#include "node/host/descriptors.h"

#include <fmt/format.h>

#include <algorithm>

#include "node/host/config.h"
#include "runtime/connections.h"
#include "storage/temporary_files.h"

namespace coterie::node {

namespace {
// Standard streams, poll sets, listeners, the lock, the log's segments, snapshots under way, eight
// files of the log archive, and one that is held for the time when there is none.
constexpr std::size_t kOwn = 64;
// The main connection to a peer, and a bulk connection in each direction.
constexpr std::size_t kPerPeer = 3;
// Of an engine: its log, manifest, lock and directory, and what a flush and a merge write.
constexpr std::size_t kEngineOwn = 16;
constexpr std::size_t kTableFilesMin = 32;
constexpr std::size_t kTableFilesMax = 8192;
constexpr std::size_t kTransferDescriptorsMin = 32;
constexpr std::size_t kTransferDescriptorsMax = 16'384;
constexpr std::size_t kAcceptedMin = 16;
constexpr std::size_t kAcceptedMax = 256;
}  // namespace

DescriptorShares SharesOf(std::size_t max) {
  return {.max = max,
          .table_files = std::clamp(max / 16, kTableFilesMin, kTableFilesMax),
          .transfers = std::clamp(max / 8, kTransferDescriptorsMin, kTransferDescriptorsMax),
          .temporary_files = storage::TemporaryFileSlot::ShareOf(max),
          .accepted_peers = std::clamp(max / 8, kAcceptedMin, kAcceptedMax)};
}

Result<std::size_t> RoomForClients(const DescriptorShares& shares, std::size_t engines,
                                   std::size_t peers) {
  const std::size_t kept = kOwn + engines * kEngineOwn + shares.table_files + shares.transfers +
                           shares.temporary_files + shares.accepted_peers + peers * kPerPeer +
                           runtime::Connections::kOperatorsMax + runtime::Connections::kRefusalsMax;
  if (shares.max >= kept + kClientsMin) return shares.max - kept;
  return Fail(ErrorCode::kNoDescriptors,
              fmt::format("the limit is {}; this node needs {} for itself and {} for clients",
                          shares.max, kept, kClientsMin));
}

}  // namespace coterie::node
