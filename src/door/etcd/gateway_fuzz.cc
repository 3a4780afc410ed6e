#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "door/etcd/gateway_fixture.h"

// Any text as the body of any of the gateway's paths, on a real kv::Store: it is answered, or
// waited for. The first byte says which path.

namespace coterie::door::etcd {
namespace {

constexpr std::string_view kPaths[] = {
#define COT_ETCD_PATH(path, service, method) path,
#include "door/etcd/gateway_paths.inc"
#undef COT_ETCD_PATH
};

class Fuzzed final : public GatewayDoor {
 public:
  void TestBody() override {}
  void Run(std::string_view input) {
    if (input.empty()) return;
    const auto which = static_cast<unsigned char>(input[0]) % std::size(kPaths);
    const auto page = Open(std::string(kPaths[which]), std::string(input.substr(1)));
    if (page->answer) COT_ASSERT(page->answer->status != 404 || page->answer->body.size() > 2);
    world.executor().Advance(1s);
  }
};

}  // namespace
}  // namespace coterie::door::etcd

COT_FUZZER(door_etcd_gateway_fuzz)(const std::uint8_t* data, std::size_t size) {
  coterie::door::etcd::Fuzzed fuzzed;
  fuzzed.Run({reinterpret_cast<const char*>(data), size});
  return 0;
}
