#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cluster_nodes.h"
#include "client/json.h"

namespace coterie::cli {

struct Evidence;

/// The verdict on the data that a keyspace stores outside its shards, from the "data" of the nodes'
/// reports. It is the same for every data model.
struct DataView {
  struct Disk {
    std::string node;
    std::string path;
    std::int64_t used_bytes = 0;
    std::int64_t free_bytes = 0;
    std::int64_t total_bytes = 0;
    std::string problem;  ///< why it takes no data; "": it does
  };
  std::string keyspace;
  std::string unit;
  std::string hint;
  bool current = true;  ///< every count began after the latest failure or change of membership
  std::int64_t total = 0;
  std::int64_t degraded = 0;    ///< at most; including the unreadable ones
  std::int64_t unreadable = 0;  ///< at least
  std::int64_t repair_bytes = 0;
  std::optional<int> can_lose;  ///< more nodes, at least; nullopt: nothing depends on them
  std::vector<std::string> pending;
  std::vector<Disk> disks;

  bool IsHealthy() const { return current && degraded == 0 && unreadable == 0; }
};

/// One view for each keyspace that a member reports on. Nodes of older releases report on none.
std::vector<DataView> JudgeData(const Evidence& evidence);

/// How some keyspaces free disk space, for each way that a node short of space reports.
struct ReclamationView {
  std::string how;
  std::vector<std::string> keyspaces{};
  std::vector<std::string> pending{};  ///< "main on n1: 12 revisions are not compacted"
};
std::vector<ReclamationView> CollectReclamation(const Evidence& evidence);
/// "cart, lock: Delete keys. Pending: ...".
std::string ReclamationText(const ReclamationView& reclamation);

/// "80 chunks can lose no more nodes; 40 lack copies, 57.2 MiB left to repair".
std::string DataText(const DataView& data);
/// "n1 /disk/chunks: 1.0 MiB used, 2.5 GiB free".
std::string DiskText(const DataView::Disk& disk);
Json DataJson(const DataView& data);

}  // namespace coterie::cli
