#pragma once

#include <cstdint>
#include <optional>

#include "txn/options.h"

namespace coterie::sql {

class Work;

/// What one statement reads: its transaction's writes from before it was taken, and what others had
/// committed at its read time. At read committed, the snapshots since the last
/// Work::BeginStatement share a time, which Work::FixSnapshot or their first read fixes. Any number
/// of snapshots may be read in turns. Taking one allocates nothing.
///
/// Writes count as those of the newest snapshot that is held. A snapshot may outlive its Work.
class Snapshot {
 public:
  explicit Snapshot(Work& work) { Take(work); }
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;
  ~Snapshot() { Release(); }

  /// Becomes a new snapshot, for another statement.
  void Take(Work& work);
  /// Reads as `other` does from now on, and counts as the same statement: for a stable function, or
  /// for a part of a statement that has an Execution of its own. It may outlive `other`. No effect
  /// unless both are held and of the same Work.
  void Share(const Snapshot& other);
  /// The statement has ended, so the versions that only it could see may go.
  void Release();
  /// Its last reads see what others have committed by now, but still none of the later own writes.
  /// Requires: only reads follow until it is released or taken again.
  void ForgetTime() {
    time_.reset();
    needs_fixed_time_ = false;
  }
  /// The statement reads one key, so that read may choose the time.
  void NoteSingleRead() { needs_fixed_time_ = false; }

  /// Whether the transaction has written since it was taken.
  bool has_later_writes() const { return before_ != 0; }
  /// The statement has several parts that write.
  void NoteSeveralWriters() { several_writers_ = true; }
  /// False: only the part of the statement that asks has written since, so Work::WriterOf is
  /// needless for a row that this part has not changed.
  bool has_other_writers() const;

 private:
  friend class Work;

  /// Enters the list of its Work behind `older`; null: the list is empty.
  void Link(Work& work, Snapshot* older);

  Work* work_ = nullptr;  // null: it is released
  // The list is ordered by `serial_`. Those without `before_`, or without `time_`, are at its end.
  mutable Snapshot* older_ = nullptr;
  mutable Snapshot* newer_ = nullptr;
  std::uint64_t serial_ = 0;
  std::uint64_t before_ = 0;           // its pin, which the first later write takes
  std::optional<txn::ReadTime> time_;  // nullopt: the transaction's own
  bool several_writers_ = false;
  bool needs_fixed_time_ = true;
};

}  // namespace coterie::sql
