// Any bytes as the row of a group, of either kind: what can be read can be written, and read again.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/kafka/groups/consumers.h"
#include "door/kafka/groups/group.h"

COT_FUZZER(door_kafka_groups_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::door::kafka;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto group = Group::Decode(bytes, {}, {}))
    COT_ASSERT(Group::Decode(group->Encode(), {}, {}).has_value());
  if (const auto consumers = Consumers::Decode(bytes, {}, {}))
    COT_ASSERT(Consumers::Decode(consumers->Encode(), {}, {}).has_value());
  return 0;
}
