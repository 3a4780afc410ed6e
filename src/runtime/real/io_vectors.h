#pragma once

#include <sys/uio.h>

#include <array>
#include <cstddef>
#include <string_view>

#include "base/buffer.h"

namespace coterie::runtime {

/// The next pieces of a chain, for one gathering system call. It is too large for a coroutine's
/// frame.
struct IoVectors {
  IoVectors(ChainReader from, std::size_t bytes_max) {
    while (count < pieces.size() && bytes_max > 0 && from.remaining() > 0) {
      const std::string_view bytes = from.Next(bytes_max);
      bytes_max -= bytes.size();
      pieces[count++] = {const_cast<char*>(bytes.data()), bytes.size()};
    }
  }

  std::array<iovec, 256> pieces;
  std::size_t count = 0;
};

}  // namespace coterie::runtime
