// Any datagram gets no response, or a valid one that fits a datagram.
#include <cstdint>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/dns/message.h"
#include "door/dns/responder.h"
#include "mesh/testing/commands.h"

COT_FUZZER(door_dns_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  static mesh::Registry registry;
  for (std::uint64_t i = registry.index(); i < 60; ++i) {
    const std::string address = i < 3 ? "not..valid" : fmt::format("::{}", i);
    COT_ASSERT(
        mesh::testing::Commit(
            registry, mesh::testing::Registering(fmt::format(
                          R"({{"Name":"a","ID":"{0}","Address":"{1}","Meta":{{"k":"{0:300}"}}}})",
                          i, address)))
            .has_value());
  }
  Random random(1);
  const std::string response =
      door::dns::Respond({registry, random}, {reinterpret_cast<const char*>(data), size}, false);
  COT_ASSERT(response.size() <= door::dns::Response::kUdpBytesMax);
  COT_ASSERT(response.empty() || door::dns::ParsePacket(response) != nullptr);
  return 0;
}
