#include <cstddef>
#include <cstdint>
#include <string_view>
#include <tuple>

#include "base/testing/fuzzer.h"
#include "door/cql/messages.h"

// Any bytes as what a client sends. The first byte chooses the compression.
COT_FUZZER(door_cql_frame_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::door::cql;
  if (size == 0) return 0;
  Framing framing;
  framing.Feed({reinterpret_cast<const char*>(data) + 1, size - 1});
  for (auto next = framing.Next(1u << 16); next && *next; next = framing.Next(1u << 16)) {
    const Envelope& envelope = **next;
    if (envelope.opcode == Opcode::kStartup) framing.Start(static_cast<Compression>(data[0] % 3));
    std::ignore = DecodeRequest(envelope, framing.version());
    std::ignore = DecodePrepare(envelope, framing.version());
    std::ignore = DecodeStartup(envelope);
    std::ignore = DecodeRegister(envelope);
    std::ignore = DecodeCredentials(envelope);
  }
  return 0;
}
