#pragma once

#include <memory>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "storage/engine.h"
#include "txn/sorted_block.h"

namespace coterie::ranges {

/// The records of an Ingest command or of a conversion, on their way into the engine (README.md,
/// "Ingestion").
struct PendingIngest {
  txn::ShardMeta meta;  ///< the shard's, once they have arrived
  txn::Span span{};
  clock::HybridTime at{};
  bool has_intents = false;
  bool unchecked = false;  ///< for the reply
  bool converts = false;   ///< no command waits for them, and readers have seen them in a run
  storage::Batch after{};  ///< is written with `meta`
  storage::SortedRecords records;
  std::unique_ptr<storage::Ingestion> ingestion{};
};

/// Empties a builder whose entries are whole records. They do not wait for earlier batches.
storage::SortedRecords TakeRecords(txn::BlockBuilder& builder);
/// Deleted versions count too. Errors: the engine's.
Result<bool> HasVersionsIn(const storage::Engine& engine, const txn::Span& span);

}  // namespace coterie::ranges
