#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "door/kafka/protocol/apis.h"
#include "door/kafka/testing/door_fixture.h"

// Any bytes as requests of every kind and version that is served: each is answered with a message
// that a client can read, or ends its connection. Two bytes say which, two how long its fields are.

namespace coterie::door::kafka {
namespace {

class Fuzzed final : public DoorTest {
 public:
  void TestBody() override {}
  void Run(std::string_view input) {
    Start({.request_timeout = 1s, .groups = {.first_delay = 1ms}});
    KafkaClient client = Connect();
    while (input.size() >= 4 && !client.closed()) {
      const ApiInfo& api = kApis[static_cast<std::uint8_t>(input[0]) % std::size(kApis)];
      const int versions = api.newest - api.oldest + 1;
      const auto version =
          static_cast<std::int16_t>(api.oldest + static_cast<std::uint8_t>(input[1]) % versions);
      std::size_t bytes = static_cast<std::uint8_t>(input[2]) * 256u;
      bytes += static_cast<std::uint8_t>(input[3]);
      input.remove_prefix(4);
      const std::string_view fields = input.substr(0, bytes);
      input.remove_prefix(fields.size());
      Writer out;
      out.Put(api.key);
      out.Put(version);
      out.Put(++sent_);
      std::string request = std::move(out).Finish().ToString();
      request += fields;
      Writer length;
      length.Put(static_cast<std::int32_t>(request.size() - 4));
      request.replace(0, 4, std::move(length).Finish().ToString().substr(4));
      client.Send(std::move(request));
      client.Run(10ms);
      Check(client, api, version);
    }
  }

 private:
  void Check(KafkaClient& client, const ApiInfo& api, int version) {
    const std::optional<std::string> frame = client.TakeFrame();
    if (!frame) return;  // it has ended, waits, or wanted no answer
    switch (Api(api.key)) {
#define COT_KAFKA_API(name, key, oldest, newest) \
  case Api::k##name:                             \
    return CanRead<name##Request>(*frame, version);
#include "door/kafka/protocol/apis.inc"
#undef COT_KAFKA_API
    }
  }
  template <class Request>
  static void CanRead(std::string_view frame, int version) {
    Reader in(frame);
    std::int32_t correlation = 0;
    in.Take(correlation);
    if (version >= Request::kFlexibleSince && !std::same_as<Request, ApiVersionsRequest>) {
      in.set_flexible(true);
      in.SkipTags();
    }
    typename AnswerTo<Request>::Type answer;
    COT_ASSERT(Read(in, version, answer) && in.left().empty());
  }
  std::int32_t sent_ = 0;
};

}  // namespace
}  // namespace coterie::door::kafka

COT_FUZZER(door_kafka_requests_fuzz)(const std::uint8_t* data, std::size_t size) {
  coterie::door::kafka::Fuzzed().Run({reinterpret_cast<const char*>(data), size});
  return 0;
}
