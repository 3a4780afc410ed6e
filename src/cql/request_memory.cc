#include "cql/request_memory.h"

#include <algorithm>

#include "base/assert.h"

namespace coterie::cql {
namespace {

constexpr std::size_t kSmallGrowthBytes = 1U << 10;
/// A page that uses less is never cut short.
constexpr std::size_t kShortPageBytes = 256U << 10;
/// For one more reply of a replica, and its rows in the page.
constexpr std::size_t kPageStepBytes = 4U << 20;

}  // namespace

CqlStatus RequestMemory::Take(std::size_t bytes) {
  const std::size_t wanted = used_ + bytes;
  if (wanted > kRequestMemoryMax) {
    return Invalid("A request may use at most {} MiB of memory", kRequestMemoryMax >> 20);
  }
  if (const std::size_t held = reserved_.bytes(); wanted > held) {
    // A request that holds little must not pass those that wait.
    const bool grown =
        held <= runtime::kSmallAccountBytes
            ? reserved_.TryAdmit(std::max(wanted - held, kSmallGrowthBytes))
            : reserved_.TryGrow(std::max(wanted - held, runtime::kSmallAccountBytes));
    if (!grown) {
      wanted_ = wanted;
      return std::unexpected(CqlError{.code = Code::kOverloaded,
                                      .message = "Other requests are using the node's memory",
                                      .lacks_memory = true});
    }
  }
  used_ = wanted;
  return {};
}

void RequestMemory::Rewind(std::size_t used) {
  COT_ASSERT(used <= used_);
  used_ = used;
}

bool RequestMemory::HasRoomForMore() {
  const std::size_t wanted = used_ + kPageStepBytes;
  return used_ < kShortPageBytes || wanted <= reserved_.bytes() ||
         reserved_.TryGrowOptional(wanted - reserved_.bytes());
}

runtime::Task<CqlStatus> RequestMemory::AwaitRetry(std::size_t used, Instant deadline) {
  Rewind(used);
  reserved_.Resize(used);
  Status admitted = Ok();
  if (used > runtime::kSmallAccountBytes) {
    admitted = reserved_.Refuse();
  } else {
    // Twice as much makes the attempts few, but must not turn a small request into a large one.
    const std::size_t most =
        wanted_ <= runtime::kSmallAccountBytes ? runtime::kSmallAccountBytes : kRequestMemoryMax;
    admitted = co_await reserved_.Admit(std::min(2 * wanted_, most) - used, deadline);
  }
  if (!admitted) co_return Refuse(Code::kOverloaded, "{}", admitted.error().message);
  co_return CqlStatus();
}

}  // namespace coterie::cql
