#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "coterie/txn.pb.h"

// A sorted block is a sequence of entries in ascending order of their keys. An entry is three
// varints (the bytes that its key shares with the key before, the other bytes of the key, and the
// bytes of the value), then the rest of the key, and the value. It is part of the log's format.

namespace coterie::txn {

/// A block with its command must fit in one entry of a log, which has 4 MiB.
inline constexpr std::size_t kBlockBytesMax = 7U << 19;
/// Of its whole keys and values.
inline constexpr std::size_t kBlockExpandedBytesMax = 32U << 20;

class BlockBuilder {
 public:
  /// Requires: `key` is not before the last one.
  void Add(std::string_view key, std::string_view value);
  bool empty() const { return block_.empty(); }
  std::size_t size() const { return block_.size(); }
  /// Of the whole keys and values.
  std::size_t expanded_bytes() const { return expanded_bytes_; }
  /// Leaves it empty.
  std::string Take();

 private:
  std::string block_;
  std::string last_key_;
  std::size_t expanded_bytes_ = 0;
};

/// Reads any bytes safely. The block outlives it.
class BlockReader {
 public:
  explicit BlockReader(std::string_view block = {}) : rest_(block) {}
  /// To the first entry, or to the next. False: there is none, or it is malformed.
  bool Next();
  /// Whether Next has read all of the block.
  bool at_end() const { return rest_.empty(); }
  /// Valid until the next call of Next.
  std::string_view key() const { return key_; }
  std::string_view value() const { return value_; }

 private:
  std::string_view rest_;
  std::string key_;
  std::string_view value_;
};

struct BlockSummary {
  Span span{};  ///< from its first key to directly after its last one
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  ///< of the whole keys and values
  std::uint64_t zeros = 0;  ///< bytes of its keys that a version's record must escape
  std::size_t longest_key = 0;
};
/// nullopt: it is empty, malformed or too large, or a key is empty or not after the one before.
std::optional<BlockSummary> Summarize(std::string_view block);

/// The entries before `border`, and the others. Requires: the block is well formed.
std::pair<std::string, std::string> DivideBlock(std::string_view block, std::string_view border);

}  // namespace coterie::txn
