#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "base/random.h"

namespace coterie {

/// `bytes` as a random mix of references and inline pieces of at most `piece_max` bytes.
inline BufferChain RandomChainOf(std::string_view bytes, std::size_t piece_max, Random& random) {
  BufferChain chain;
  while (!bytes.empty()) {
    const std::string_view piece = bytes.substr(0, 1 + random.Below(piece_max));
    bytes.remove_prefix(piece.size());
    if (random.Chance(0.3)) {
      chain.inline_bytes().append(piece);
    } else {
      chain.AppendReference(Buffer::Copy(piece));
    }
  }
  return chain;
}

/// Text in which a misplaced range shows.
inline std::string CountingText(std::size_t size, Random& random) {
  std::string text;
  for (auto next = random.Next() / 2; text.size() < size; ++next) text += std::to_string(next);
  text.resize(size);
  return text;
}

}  // namespace coterie
