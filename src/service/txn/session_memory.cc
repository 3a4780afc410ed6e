#include "service/txn/session_memory.h"

#include <algorithm>

namespace coterie::node {

namespace {
constexpr std::size_t kBufferedKeyOverhead = 160;  // a map's node with a key and a value
constexpr std::size_t kLockedKeyOverhead = 256;    // here and at the leader
constexpr std::size_t kReplyItemOverhead = 96;
// A commit has up to so much in flight, as a request and as a log entry.
constexpr std::size_t kCommitInFlightBytes = 1U << 20;
// Most writes and operations then leave the reservation as it is.
constexpr std::size_t kSessionMemoryStep = 2U << 10;
// The first pages of an operation exist already and are returned at once, so none fails for them.
constexpr std::size_t kUnrefusedReplyBytes = 1U << 20;
}  // namespace

const runtime::MemoryAccount& SessionMemory::account() {
  if (!account_) ChargeTo(runtime::MemoryAccount(world_, runtime::MemoryConsumer::kEtcd));
  return *account_;
}

void SessionMemory::ChargeTo(const runtime::MemoryAccount& account) {
  const std::size_t bytes = reserved_.bytes();
  account_ = account;
  reserved_ = runtime::Reservation(account);
  reserved_.Resize(bytes);
}

// A charge leaves others less room, but does not keep the client's next request from running alone.
void SessionMemory::Detach() {
  if (reserved_.bytes() == 0) return;
  cleanup_ = world_.memory().Charge(runtime::MemoryConsumer::kBackground, Needed());
  reserved_ = {};
}

std::size_t SessionMemory::Needed() const {
  const txn::Writes& writes = core_.writes();
  const std::size_t lock_bytes = kLockedKeyOverhead + (3 * lock_key_bytes_ / (lock_keys_ + 1));
  return writes.bytes() + (2 * std::min(writes.bytes(), kCommitInFlightBytes)) +
         (writes.all().size() * kBufferedKeyOverhead) + (core_.locked_keys() * lock_bytes) +
         core_.read_bytes() + reply_bytes_;
}

Status SessionMemory::GrowTo(std::size_t bytes) {
  if (bytes <= reserved_.bytes()) return Ok();
  std::ignore = account();
  if (!reserved_.TryGrow(bytes - reserved_.bytes() + kSessionMemoryStep)) return reserved_.Refuse();
  return Ok();
}

Status SessionMemory::ReserveWrite(std::size_t bytes) {
  const bool in_flight = core_.writes().bytes() < kCommitInFlightBytes;
  return GrowTo(Needed() + (bytes * (in_flight ? 3 : 1)) + kBufferedKeyOverhead);
}

Status SessionMemory::ReserveLocks(const std::vector<std::string>& keys) {
  std::size_t bytes = 0;
  for (const std::string& key : keys) bytes += key.size();
  COT_TRY(GrowTo(Needed() + (3 * bytes) + (keys.size() * kLockedKeyOverhead)));
  lock_keys_ += keys.size();
  lock_key_bytes_ += bytes;
  return Ok();
}

Status SessionMemory::ReserveReply(const txn::Reply& reply) {
  for (const txn::Item& item : reply.items()) {
    reply_bytes_ += kReplyItemOverhead + item.key().size() + item.value().size();
  }
  if (reply_bytes_ <= kUnrefusedReplyBytes) return Ok();
  return GrowTo(Needed());
}

void SessionMemory::Settle() {
  reply_bytes_ = 0;
  const std::size_t needed = Needed();
  const std::size_t held = reserved_.bytes();
  if (needed < held + kSessionMemoryStep && held < needed + (2 * kSessionMemoryStep)) return;
  std::ignore = account();
  reserved_.Resize(needed);
}

// A transaction that is alone keeps its writes, so that it can still be prepared.
bool SessionMemory::IsShort() const {
  const runtime::MemoryPool& pool = *world_.memory().pool();
  const std::size_t used = pool.used(runtime::MemoryPool::Class::kLarge);
  const std::size_t own = account_ ? account_->bytes() : 0;
  return used > pool.limit() / 8 * 3 && used > own + (pool.limit() / 16);
}

}  // namespace coterie::node
