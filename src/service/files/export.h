#pragma once

#include <optional>
#include <string>

#include "coterie/txn.pb.h"
#include "service/files/reader.h"

namespace coterie::files {

/// The rows that stand for a chunk in a backup: its data cells, and its own row without fragments.
/// A restored cluster serves it from those rows until the repairer has written its fragments.
class ChunkExport {
 public:
  static bool IsChunkRow(std::string_view key) { return key.starts_with(RowKey(Table::kChunks)); }
  /// Of a row that is exported with its chunk, and so must be left out.
  static bool IsCellRow(std::string_view key) { return key.starts_with(RowKey(Table::kRestored)); }
  /// Of a row about the nodes of this cluster, which is left out too.
  static bool IsIndexRow(std::string_view key) {
    return key.starts_with(RowKey(Table::kChunksByNode)) ||
           key.starts_with(RowKey(Table::kIndexedNodes));
  }
  /// If this row exists, no object has the chunk, and it is left out too.
  static std::string GarbageRowOf(std::string_view key) {
    return RowKey(Table::kGarbage, RestOf(key).substr(0, kIdBytes));
  }

  ChunkExport(Service& service, txn::Item row) : service_(service), row_(std::move(row)) {}
  /// Empty at the end. After an error it can be called again.
  Task<Result<std::vector<txn::Item>>> Next();

 private:
  Service& service_;
  const txn::Item row_;
  std::optional<ChunkReader> reader_;
  std::uint64_t cells_ = 0;
};

}  // namespace coterie::files
