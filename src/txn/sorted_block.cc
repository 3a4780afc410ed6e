#include "txn/sorted_block.h"

#include <algorithm>

#include "base/coding.h"

namespace coterie::txn {

namespace {

// Nearly all lengths take one byte, and each entry is read and written several times.
void PutBlockLength(std::string& out, std::size_t length) {
  length < 0x80 ? out.push_back(static_cast<char>(length)) : PutVarint(out, length);
}

bool GetBlockLength(std::string_view& in, std::uint64_t& length) {
  if (!in.empty() && static_cast<std::uint8_t>(in.front()) < 0x80) {
    length = static_cast<std::uint8_t>(in.front());
    in.remove_prefix(1);
    return true;
  }
  const std::optional<std::uint64_t> read = GetVarint(in);
  length = read.value_or(0);
  return read.has_value();
}

}  // namespace

void BlockBuilder::Add(std::string_view key, std::string_view value) {
  const auto shared =
      static_cast<std::size_t>(std::ranges::mismatch(key, last_key_).in1 - key.begin());
  const std::string_view rest = key.substr(shared);
  PutBlockLength(block_, shared);
  PutBlockLength(block_, rest.size());
  PutBlockLength(block_, value.size());
  block_.append(rest).append(value);
  last_key_.resize(shared);
  last_key_.append(rest);
  expanded_bytes_ += key.size() + value.size();
}

std::string BlockBuilder::Take() {
  last_key_.clear();
  expanded_bytes_ = 0;
  return std::exchange(block_, {});
}

bool BlockReader::Next() {
  std::string_view in = rest_;
  std::uint64_t shared = 0;
  std::uint64_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
  if (in.empty() || !GetBlockLength(in, shared) || !GetBlockLength(in, key_bytes) ||
      !GetBlockLength(in, value_bytes)) {
    return false;
  }
  if (shared > key_.size() || key_bytes > in.size() || value_bytes > in.size() - key_bytes) {
    return false;
  }
  key_.resize(shared);
  key_.append(in.substr(0, key_bytes));
  value_ = in.substr(key_bytes, value_bytes);
  rest_ = in.substr(key_bytes + value_bytes);
  return true;
}

std::optional<BlockSummary> Summarize(std::string_view block) {
  if (block.empty() || block.size() > kBlockBytesMax) return std::nullopt;
  BlockSummary summary;
  std::string last;
  BlockReader reader(block);
  while (reader.Next()) {
    summary.bytes += reader.key().size() + reader.value().size();
    if (reader.key() <= last || summary.bytes > kBlockExpandedBytesMax) return std::nullopt;
    last = reader.key();
    summary.zeros += static_cast<std::uint64_t>(std::ranges::count(last, '\0'));
    summary.longest_key = std::max(summary.longest_key, last.size());
    if (summary.keys++ == 0) summary.span.set_begin(last);
  }
  if (!reader.at_end()) return std::nullopt;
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
