#pragma once

// What a coordinator keeps of its span deletions, page locks and flushed blocks (README.md,
// "Deleting spans", "Locking a page" and "Flushing blocks").

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "coterie/txn.pb.h"
#include "txn/options.h"

namespace coterie::txn {

/// The Unlock.Kept.mode of a key that is released.
inline constexpr auto kNotLockedMode = static_cast<std::uint32_t>(LockMode::kExclusive) + 1;

struct SpanDeletions {
  /// All that were tried, by ascending number. Those that failed or were rolled back are undone.
  std::vector<DeleteSpan> all{};
  /// What the requests do that are under way.
  enum class Step : std::uint8_t { kWriting, kClaiming, kUndoing } step = Step::kWriting;
  bool refused = false;  ///< the last one was
};

struct LockedPages {
  std::uint64_t asked = 0;          ///< the number of the last page
  std::uint64_t flushes = 0;        ///< how many there had been when that was asked for
  std::uint64_t unlock_before = 0;  ///< the keys of the pages below this have intents

  // The last page that was locked.
  Span span{};
  std::uint64_t at = 0;               ///< when it was read; 0: there is none
  std::vector<std::string> failed{};  ///< ascending: not locked, or changed since `at`

  // The key that is about to be written under such a lock, and the time of its page.
  std::string key{};
  std::uint64_t key_at = 0;
};

struct FlushedBlocks {
  /// A block whose keys still need small requests (block_flush.cc).
  struct FollowUp;
  std::vector<std::shared_ptr<FollowUp>> follow_ups{};
  std::size_t unpacked_keys = 0;  ///< so many of the flush's next keys fit in no block
  bool has_locks = false;         ///< some block of the flush has locked keys
};

}  // namespace coterie::txn
