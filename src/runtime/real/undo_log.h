#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

// An undo log lists the steps that take the file system back to what was durable. A node writes it
// at a power cut, and another process applies it once the node has ended, so that the node never
// reads a file that is being reverted. The format is not stable.
namespace coterie::runtime {

struct UndoStep {
  enum class Kind : std::uint8_t {
    kResize,    ///< sets the size to `offset`
    kWrite,     ///< writes `bytes` at `offset`, and then zeros up to `length`
    kRemove,    ///< of a file or a tree
    kRename,    ///< to the path in `bytes`
    kRecreate,  ///< with the content `bytes`
  };
  Kind kind = Kind::kResize;
  std::string path{};
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::string bytes{};
};

void AppendUndoStep(std::string& log, const UndoStep& step);

/// What a power cut dropped.
struct PowerLoss {
  std::uint64_t files = 0;    ///< that had unsynced writes
  std::uint64_t entries = 0;  ///< names that were removed, moved back or restored
};

/// Blocks. Errors: kMalformed, with nothing changed; kIo.
Result<PowerLoss> ApplyUndoLog(std::string_view log);

/// Where the node with this data directory writes its undo log.
inline std::string UndoLogPath(const std::string& data_dir) { return data_dir + ".undo"; }

}  // namespace coterie::runtime
