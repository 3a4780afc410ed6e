#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/status.h"
#include "runtime/real/undo_log.h"

namespace coterie::runtime {

/// The disk faults of a demo's node: a full disk and a power cut. For the latter it records how to
/// undo each change that is not synced yet. Thread-safe.
///
/// A kernel may write any change back early, so some are taken as durable at once: those that would
/// cost too much memory to undo, and the removal or renaming of a directory.
class DiskFaults {
 public:
  /// Of a file whose removal or replacement can be undone.
  static constexpr std::uint64_t kKeptBytesMax = 256u << 10;
  /// Of all records. Beyond it, the file or directory that has the most counts as synced.
  static constexpr std::size_t kMemoryMax = 8u << 20;

  /// The faults that apply to this process; null in a production node.
  static DiskFaults* Active() { return active.load(std::memory_order_acquire); }
  /// `faults` may be null, and outlives the operations that start while it is active.
  static void Activate(DiskFaults* faults) { active.store(faults, std::memory_order_release); }

  /// While the disk is full it reports no free space, and no file can grow.
  void SetFull(bool full) { full_ = full; }
  bool full() const { return full_; }

  /// The steps that drop everything that is not synced now (undo_log.h).
  std::string UndoLog();
  /// Waits for the operations in progress, lets no more start, writes the undo log to `path` and
  /// kills the process. It returns only if the log cannot be written.
  Error CutPower(const std::string& path);

 private:
  friend class DiskOperation;

  struct Unsynced {
    /// For a file, its durable size and then the old bytes. For a directory, its entries.
    std::deque<UndoStep> steps;
    /// For a directory, the number of each step, so that a sync spares the later ones.
    std::deque<std::uint64_t> numbers;
    std::size_t memory = 0;
  };
  using ByPath = std::map<std::string, Unsynced>;

  // All of these require the mutex.
  void Charge(Unsynced& unsynced, const UndoStep& step);
  void Forget(ByPath& all, const std::string& path);
  void ForgetTree(const std::string& path);
  void AddEntry(const std::string& path, std::vector<UndoStep> steps);
  void SyncEntries(const std::string& directory, std::uint64_t before);
  void LimitMemory();

  static inline std::atomic<DiskFaults*> active = nullptr;
  std::atomic<bool> full_ = false;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool powered_ = true;
  std::size_t operations_ = 0;
  ByPath files_;        // steps in the order in which they are applied
  ByPath directories_;  // the same
  std::uint64_t next_number_ = 0;
  std::size_t memory_ = 0;
};

/// Brackets one call that changes the file system: announce the call, make it, and report if it
/// succeeded. Without active DiskFaults it does nothing. A thread has at most one at a time, and
/// after a power cut the constructor never returns.
class DiskOperation {
 public:
  DiskOperation();
  DiskOperation(const DiskOperation&) = delete;
  ~DiskOperation();

  /// The `name` for the calls below. It is empty if the open file has none any more, or if there
  /// are no active faults.
  std::string NameOf(int fd) const;
  std::string NameOf(const std::string& path) const;

  // These return false if the disk is full. The call must then fail with ENOSPC.
  [[nodiscard]] bool Write(const std::string& name, std::uint64_t offset, std::uint64_t length);
  /// A write that makes only its own bytes durable, as with O_DSYNC. `data` outlives the operation.
  [[nodiscard]] bool DurableWrite(const std::string& name, std::uint64_t offset,
                                  const BufferChain& data);
  [[nodiscard]] bool Allocate(const std::string& name, std::uint64_t size);

  void Truncate(const std::string& name, std::uint64_t size);
  void Sync(const std::string& name);
  /// Of a file, a link, or a directory with its missing parents. The name may exist already.
  void Create(const std::string& path);
  void Rename(const std::string& from, const std::string& to);
  void Remove(const std::string& path);
  void SyncDirectory(const std::string& path);

  void Succeeded();

 private:
  bool HasSpace(const std::string& name, std::uint64_t size) const;
  void KeepOldBytes(const std::string& name, std::uint64_t offset, std::uint64_t length);
  /// Appends the steps that bring back the file that is about to lose this name. False: it is a
  /// directory, or too large.
  bool KeepFile(const std::string& name, std::vector<UndoStep>& steps);

  DiskFaults* const faults_;
  std::function<void(DiskFaults&)> on_success_;  // runs with the mutex
};

}  // namespace coterie::runtime
