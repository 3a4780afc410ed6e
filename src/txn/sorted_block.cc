#include "txn/sorted_block.h"

#include <algorithm>

#include "base/inline_varint.h"
#include "txn/block_entry.h"

namespace coterie::txn {

namespace {

struct BlockEntry {
  std::uint64_t shared = 0;
  std::string_view key_rest;
  std::string_view value;
};

/// Takes an entry off `block`, unless that is empty or malformed.
[[gnu::always_inline]] inline bool TakeBlockEntry(std::string_view& block,
                                                  std::size_t last_key_bytes, BlockEntry& entry) {
  std::string_view in = block;
  std::uint64_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
  if (in.empty() || !GetInlineVarint(in, entry.shared) || !GetInlineVarint(in, key_bytes) ||
      !GetInlineVarint(in, value_bytes)) {
    return false;
  }
  if (entry.shared > last_key_bytes || key_bytes > in.size() || value_bytes > in.size() - key_bytes)
    return false;
  entry.key_rest = in.substr(0, key_bytes);
  entry.value = in.substr(key_bytes, value_bytes);
  block = in.substr(key_bytes + value_bytes);
  return true;
}

/// Neighbouring keys mostly have one length, and then this is no more than the copy.
void ReplaceKeyRest(std::string& key, std::size_t shared, std::string_view rest) {
  if (key.size() != shared + rest.size()) key.resize(shared + rest.size());
  std::ranges::copy(rest, key.data() + shared);
}

}  // namespace

void BlockBuilder::Add(std::string_view key, std::string_view value) {
  const std::size_t shared = AppendBlockEntry(block_, last_key_, key, value);
  ReplaceKeyRest(last_key_, shared, key.substr(shared));
  expanded_bytes_ += key.size() + value.size();
}

std::string BlockBuilder::Take() {
  last_key_.clear();
  expanded_bytes_ = 0;
  return std::exchange(block_, {});
}

bool BlockReader::Next() {
  BlockEntry entry;
  if (!TakeBlockEntry(rest_, key_.size(), entry)) return false;
  ReplaceKeyRest(key_, entry.shared, entry.key_rest);
  value_ = entry.value;
  return true;
}

std::optional<BlockSummary> Summarize(std::string_view block) {
  if (block.empty() || block.size() > kBlockBytesMax) return std::nullopt;
  BlockSummary summary;
  std::string last;
  std::int64_t zeros = 0;  // of `last`
  for (BlockEntry entry; TakeBlockEntry(block, last.size(), entry);) {
    const std::string_view replaced = std::string_view(last).substr(entry.shared);
    summary.bytes += entry.shared + entry.key_rest.size() + entry.value.size();
    if (entry.key_rest <= replaced || summary.bytes > kBlockExpandedBytesMax) return std::nullopt;
    zeros += std::ranges::count(entry.key_rest, '\0') - std::ranges::count(replaced, '\0');
    ReplaceKeyRest(last, entry.shared, entry.key_rest);
    summary.zeros += static_cast<std::uint64_t>(zeros);
    summary.longest_key = std::max(summary.longest_key, last.size());
    if (summary.keys++ == 0) summary.span.set_begin(last);
  }
  if (!block.empty()) return std::nullopt;
  summary.span.set_end(last + '\0');
  return summary;
}

std::pair<std::string, std::string> DivideBlock(std::string_view block, std::string_view border) {
  BlockBuilder before;
  BlockBuilder after;
  for (BlockReader reader(block); reader.Next();) {
    (reader.key() < border ? before : after).Add(reader.key(), reader.value());
  }
  return {before.Take(), after.Take()};
}

}  // namespace coterie::txn
