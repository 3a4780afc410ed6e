#include "door/redis/publish_sequence.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/coding.h"

namespace coterie::door::redis {
namespace {

constexpr Duration kStampInterval = 2s;
/// A node that is cut off for longer disconnects its subscribers by itself (sentinel.cc).
constexpr Duration kStampsAfterMessage = 30s;
/// Over 30 years, and safe to subtract from an Instant.
constexpr std::uint64_t kStampAgeMsMax = std::uint64_t{1} << 40U;

}  // namespace

PublishSequence::PublishSequence(runtime::World& world,
                                 std::function<void(std::string_view)> announce)
    : world_(world), announce_(std::move(announce)) {}

std::string PublishSequence::Stamp() const {
  std::string stamp;
  PutFixed64(stamp, sent_.incarnation);
  PutVarint(stamp, sent_.messages);
  PutVarint(stamp, static_cast<std::uint64_t>((world_.Now() - sent_at_) / 1ms));
  return stamp;
}

std::string PublishSequence::Next() {
  if (sent_.messages == 0) sent_.incarnation = world_.random().Next();
  std::string stamp = Stamp();
  ++sent_.messages;
  sent_at_ = world_.Now();
  if (!std::exchange(announcing_, true)) scope_.Spawn(Announce());
  return stamp;
}

runtime::Task<void> PublishSequence::Announce() {
  while (world_.Now() - sent_at_ < kStampsAfterMessage) {
    co_await runtime::Sleep(world_.executor(), kStampInterval);
    announce_(Stamp());
  }
  announcing_ = false;
}

std::optional<Instant> PublishSequence::Receive(NodeId from, std::string_view stamp,
                                                bool has_message) {
  const auto incarnation = GetFixed64(stamp);
  const auto before = GetVarint(stamp);
  const auto age_ms = GetVarint(stamp);
  if (!incarnation || !before || !age_ms) return std::nullopt;
  Count& count = received_[from];
  if (count.incarnation != *incarnation) count = {.incarnation = *incarnation};
  const bool lost = count.messages < *before;
  count.messages = std::max(count.messages, *before + (has_message ? 1 : 0));
  if (!lost) return std::nullopt;
  return world_.Now() - std::chrono::milliseconds(std::min(*age_ms, kStampAgeMsMax));
}

}  // namespace coterie::door::redis
