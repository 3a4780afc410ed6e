#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "runtime/world.h"
#include "storage/segments/format.h"
#include "storage/segments/pending.h"

namespace coterie::storage::segments {

/// Appends to the newest segment. It never writes an offset twice or reopens a file.
class Writer {
 public:
  /// Its files have numbers above `last_file`, and end with the append that reaches `file_bytes`.
  Writer(runtime::World& world, std::string dir, std::uint64_t last_file, std::uint64_t file_bytes);
  ~Writer();

  /// Makes the rests of all values durable in one file, in key order, and returns where they are.
  /// It waits for space and for descriptors. One call at a time. Errors: kIo, kSyncFailed.
  runtime::Task<Result<std::vector<IndexBlock>>> Append(const PendingChanges* changes);
  /// No later call of Append adds to `file`.
  void Seal(std::uint64_t file);

 private:
  runtime::Task<Result<std::vector<IndexBlock>>> TryAppend(const PendingChanges* changes);
  runtime::Task<Result<std::shared_ptr<runtime::File>>> Create();
  runtime::Task<Status> Write(runtime::File* file, BufferChain bytes);
  std::uint64_t PaddingAfter(std::uint64_t end) const;

  runtime::World& world_;
  const std::string dir_;
  const std::uint64_t file_bytes_;
  std::uint32_t unit_ = 0;  // 0: the directory may not exist yet
  std::uint64_t number_;
  std::shared_ptr<runtime::File> file_;  // null: it is sealed
  std::uint64_t end_ = 0;
};

}  // namespace coterie::storage::segments
