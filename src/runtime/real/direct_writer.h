#pragma once

#include <cstddef>
#include <cstdint>

#include "base/buffer.h"

namespace coterie::runtime {

/// Durable writes of whole sectors that bypass the page cache: what is written once and read after
/// a crash only needs no copy there, and the processor time of making one. Not thread-safe; one
/// per open file.
class DirectWriter {
 public:
  static constexpr std::size_t kSectorBytes = 512;
  /// Of one system call. It bounds the aligned copy of the data.
  static constexpr std::size_t kStepBytes = 8u << 20;

  DirectWriter() = default;
  DirectWriter(const DirectWriter&) = delete;
  ~DirectWriter();

  /// Writes `data` at `offset` of the file open as `fd`: 0 when it is durable. EINVAL if it cannot
  /// be done in this way (not whole sectors, or the file system or the device does not
  /// take it): write it in another. Any other errno: nothing is known of what was written. May wait
  /// for the device.
  int WriteAndSync(int fd, std::uint64_t offset, const BufferChain& data);

 private:
  int WriteAligned(std::uint64_t offset, std::string_view data);

  bool refused_ = false;
  int direct_ = -1;  // the same file, opened for this
};

}  // namespace coterie::runtime
