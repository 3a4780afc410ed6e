#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "base/testing/fuzzer.h"
#include "net/frame.h"

// Arbitrary bytes in arbitrary cuts: no crash, and no frame that is not the encoding of itself.
COT_FUZZER(net_frame_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  using namespace coterie::net;
  if (size == 0) return 0;
  const std::size_t cut = 1 + bytes[0];
  std::string_view rest(reinterpret_cast<const char*>(bytes) + 1, size - 1);
  const std::string_view all = rest;
  FrameDecoder decoder(1 << 24);
  std::vector<char> scratch(cut);
  std::size_t at = 0;
  while (!rest.empty()) {
    const std::span<char> space = decoder.ReadSpace(scratch);
    const std::size_t read = rest.copy(space.data(), std::min(cut, space.size()));
    decoder.Feed({space.data(), read});
    rest.remove_prefix(read);
    if (decoder.buffer_bytes() > FrameDecoder::kAllowanceBytes + (4 * size)) std::abort();
    for (;;) {
      auto frame = decoder.Next();
      if (!frame) return 0;
      if (!*frame) break;
      std::string again;
      EncodeFrame(**frame, (*frame)->body, again);
      if (all.substr(at, again.size()) != again) std::abort();
      at += again.size();
    }
  }
  return 0;
}
