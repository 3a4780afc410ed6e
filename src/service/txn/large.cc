// When a transaction streams its writes to the shards.

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "node/kind/large_transaction.h"
#include "service/txn/session.h"

namespace coterie::node {

namespace {
constexpr Knob kFlushKeys("txn.flush_keys", 4096, 8);
constexpr Knob kFlushBytes("txn.flush_bytes", 2u << 20, 1024);
constexpr Knob kShortFlushBytes("txn.short_flush_bytes", 256U << 10,
                                1024);  // under memory pressure
// Enough for a table file, and few enough that a leader can hold the locks and hand them over.
constexpr Knob kBlockFlushBytes("txn.block_flush_bytes", 512U << 10, 128);
constexpr std::uint64_t kBlockFlushPages = 64;
}  // namespace

bool Session::IsFull(std::size_t bytes_max) const {
  const txn::Writes& writes = core_.writes();
  if (writes.all().size() >= kFirstFlushKeys || writes.bytes() >= kFirstFlushBytes) return true;
  if (writes.bytes() >= bytes_max) return true;
  const bool has_many =
      writes.all().size() >= kFlushKeys.value() || writes.bytes() >= kFlushBytes.value();
  if ((writes.bytes() >= kShortFlushBytes.value() || (has_many && core_.streams())) &&
      memory_.IsShort())
    return true;
  if (!has_many) return false;
  if (!core_.streams()) return core_.locked_keys() >= kFirstFlushLocks;
  return writes.bytes() >= kBlockFlushBytes.value() || core_.unflushed_pages() >= kBlockFlushPages;
}

runtime::Task<Status> Session::Flush(txn::Span span) {
  COT_CO_TRY(Usable());
  core_.Flush(std::move(span), owner_.Tick());
  if (core_.streams() && !std::exchange(beats_, true)) scope_.Spawn(BeatLoop());
  co_return co_await Drive();
}

}  // namespace coterie::node
