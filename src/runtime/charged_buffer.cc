#include "runtime/charged_buffer.h"

#include <utility>

#include "runtime/memory_budget.h"
#include "runtime/world.h"

namespace coterie::runtime {
namespace {

class ChargedOwner final : public BufferOwner {
 public:
  ChargedOwner(MemoryCharge charge, Buffer bytes)
      : BufferOwner(bytes.pinned_bytes()), charge_(std::move(charge)), bytes_(std::move(bytes)) {}

 private:
  const MemoryCharge charge_;
  const Buffer bytes_;
};

}  // namespace

Buffer ChargeBuffer(World& world, MemoryConsumer consumer, Buffer bytes) {
  if (bytes.empty()) return {};
  const std::string_view view = bytes.view();
  MemoryCharge charge = world.memory().Charge(consumer, bytes.pinned_bytes());
  return {new ChargedOwner(std::move(charge), std::move(bytes)), view};
}

}  // namespace coterie::runtime
