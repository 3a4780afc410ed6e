#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "base/status.h"

namespace coterie::runtime {

/// A file that is read with blocking calls, by offloaded work or by code that cannot suspend. Keep
/// it only briefly: it does not follow a key rotation, which replaces the file.
class FileReader {
 public:
  virtual ~FileReader() = default;
  /// Fills `into`, or less at the end of the file, and returns the number of bytes. Error: kIo.
  virtual Result<std::size_t> Read(std::uint64_t offset, std::span<char> into) = 0;
  /// Lets the device fetch a range in the background, so that several reads overlap.
  virtual void WillRead(std::uint64_t /*offset*/, std::size_t /*size*/) {}
};

/// Blocks, and may be called by offloaded work. Errors: as Disk::Open.
using FileOpener = std::function<Result<std::unique_ptr<FileReader>>(const std::string& path)>;

}  // namespace coterie::runtime
