// Any bytes as a message, a record or a proof: refused, or read as something that encodes. And as
// what the other replicas send to one, each a byte for the sender and a message: it takes anything.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/coding.h"
#include "base/testing/fuzzer.h"
#include "consensus/pbft/codec.h"
#include "consensus/pbft/pbft.h"
#include "consensus/pbft/testing/toys.h"

using namespace coterie::pbft;

namespace {

/// Takes every signature for a good one, so that whatever may follow from them is tried.
class Gullible final : public Keys {
 public:
  Digest Hash(std::string_view bytes) const override {
    return coterie::pbft::testing::ToyHash(bytes);
  }
  std::string Sign(std::string_view) const override { return "s"; }
  bool IsSigned(coterie::NodeId, std::string_view, std::string_view) const override { return true; }
};

void Talk(std::string_view in, const Keys& keys) {
  const Group group{
      .id = "g",
      .replicas = {coterie::NodeId(1), coterie::NodeId(2), coterie::NodeId(3), coterie::NodeId(4)}};
  coterie::pbft::testing::ToyService service;
  coterie::Instant now{};
  Pbft core({.group = group, .self = group.replicas[0]}, keys, service, {}, now);
  while (!in.empty()) {
    const auto from = static_cast<unsigned char>(in.front());
    in.remove_prefix(1);
    const auto bytes = coterie::GetLengthPrefixed(in);
    const auto message = bytes ? DecodeMessage(*bytes) : std::nullopt;
    if (!message) return;
    now += std::chrono::milliseconds(from);
    core.Step(group.replicas[1 + from % 3], *message, now);
    core.Tick(now);
    // What it tells itself comes back, as from a driver.
    for (int turn = 0; turn < 4; ++turn) {
      const Output output = core.TakeOutput(now);
      for (const Envelope& envelope : output.messages) {
        if (envelope.to == group.replicas[0]) core.Step(envelope.to, *envelope.message, now);
      }
    }
  }
}

}  // namespace

COT_FUZZER(pbft_codec_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  const std::string_view in(reinterpret_cast<const char*>(bytes), size);
  if (const auto message = DecodeMessage(in)) Encode(*message);
  if (const auto record = DecodeRecord(in)) Encode(*record);
  if (const auto certificate = DecodeCertificate(in)) Encode(*certificate);
  if (const auto contradiction = DecodeContradiction(in)) Encode(*contradiction);
  Talk(in, coterie::pbft::testing::ToyKeys(coterie::NodeId(1)));
  Talk(in, Gullible());
  return 0;
}
