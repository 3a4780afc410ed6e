#pragma once

#include <cstddef>
#include <cstdint>

#include "base/status.h"
#include "node/control/codec.h"
#include "storage/engine.h"

namespace coterie::node {

/// The layout of ControlData in an engine. A small state is one record that every change replaces.
/// From version 11 on, a large one is a checkpoint and the deltas that follow it.
class ControlRecords {
 public:
  /// Replaces data() with the contents of `engine`. `version` is the format version that this node
  /// knows. Errors: kCorruptState, kNewerCommand.
  Status Load(const storage::Engine& engine, std::uint32_t version);
  /// Adds to `batch` the records that turn data() into `next`. The caller must write the batch to
  /// the engine that was loaded.
  void Write(const ControlData& next, storage::Batch& batch);

  /// The state that was last loaded or written.
  const ControlData& data() const { return data_; }
  bool stores_deltas() const { return checkpoint_bytes_ > 0; }

 private:
  bool WriteDelta(const ControlData& next, storage::Batch& batch);
  void WriteWhole(const ControlData& next, storage::Batch& batch);

  ControlData data_;
  std::size_t checkpoint_bytes_ = 0;  // 0: the state is one record
  std::size_t delta_bytes_ = 0;       // since the checkpoint
};

}  // namespace coterie::node
