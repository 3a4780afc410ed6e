#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "cli/bench/etcd_load.h"
#include "model/proven/asker.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::cli {

/// Clients of a pbft keyspace, each of which signs a write, checks the answer's proof, and writes
/// again, over a connection of its own to an admin door. In one process they share what one of them
/// has found to be signed by a quorum.
struct BftLoadSpec {
  std::string keyspace;
  std::vector<runtime::Address> endpoints;
  std::vector<proven::Asker> clients;  ///< that may write
  Duration warmup = 1s;                ///< at the start, not counted
  Duration duration = 10s;
  std::uint64_t rate = 0;  ///< writes a second of all together; 0: as soon as they are answered
  std::uint64_t keys = 10'000;
  std::size_t value_bytes = 256;
  std::function<void()> at_begin{};  ///< called when the measured time begins and ends
  std::function<void()> at_end{};
};

/// Runs it. Errors: kConnectFailed.
runtime::Task<Result<LoadResult>> RunBftLoad(runtime::World* world, BftLoadSpec spec);

}  // namespace coterie::cli
