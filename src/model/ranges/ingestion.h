#pragma once

#include <memory>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// An Ingest command whose records are on their way into the engine (README.md, "Ingestion").
struct PendingIngest {
  txn::ShardMeta meta;  ///< the shard's, once they have arrived
  txn::Span span;
  clock::HybridTime at;
  bool has_intents = false;
  storage::SortedRecords records;
  std::unique_ptr<storage::Ingestion> ingestion;
};

}  // namespace coterie::ranges
