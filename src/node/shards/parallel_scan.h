#pragma once

#include <functional>

#include "base/status.h"
#include "coterie/txn.pb.h"
#include "model/ranges/pinned_rows.h"
#include "node/shards/scan_pacer.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// The shard that a scan reads. The references outlive the scan.
struct ScannedShard {
  runtime::World& world;
  const ScanPacer& pacer;
  /// Answers one Read, without waiting for another transaction, under ranges::PinRowsIn.
  std::function<runtime::Task<Result<txn::Reply>>(txn::Request, ranges::PinnedRows*)> read;
};

/// Extends `first`, the reply to a long scan with a program, by the pages that follow. The reactor
/// reads them, and other cores run the program on their rows. When those cores are busy,
/// or memory is short, the reactor runs it itself.
///
/// It stops at `until`, when the reply is full, when other transactions need the reactor, and
/// before any page that fails. The reader's next request meets that page again.
runtime::Task<txn::Reply> ScanInParallel(ScannedShard shard, txn::Read read, txn::Reply first,
                                         Instant until);

}  // namespace coterie::node
