#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

namespace coterie::storage {

/// One of the descriptors that a process keeps for temporary files, such as those of sorts. Hold it
/// while the file is open, so that requests cannot take the descriptors of the log. Thread-safe.
class TemporaryFileSlot {
 public:
  /// How many there are, of the process's limit (World::DescriptorsMax).
  static constexpr std::size_t ShareOf(std::size_t descriptors) { return descriptors / 16; }

  /// Null: all are taken.
  static std::unique_ptr<TemporaryFileSlot> Take(std::size_t descriptors) {
    std::unique_ptr<TemporaryFileSlot> slot(new TemporaryFileSlot());
    if (++taken > ShareOf(descriptors)) slot.reset();
    return slot;
  }
  TemporaryFileSlot(const TemporaryFileSlot&) = delete;
  TemporaryFileSlot& operator=(const TemporaryFileSlot&) = delete;
  TemporaryFileSlot(TemporaryFileSlot&&) = delete;
  TemporaryFileSlot& operator=(TemporaryFileSlot&&) = delete;
  ~TemporaryFileSlot() { --taken; }

 private:
  TemporaryFileSlot() = default;

  static inline std::atomic<std::size_t> taken = 0;
};

}  // namespace coterie::storage
