#include "sql/state/channels.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/state/node_memory.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {
constexpr std::size_t kChannelBytesMax = 63;
constexpr std::size_t kPayloadBytesMax = 7999;
constexpr std::size_t kGuaranteedNotificationBytes = 1U << 20;

/// A listener that keeps up must not lose its connection because others are short of memory.
bool TryHoldNotifications(runtime::Reservation& memory, std::size_t bytes) {
  if (bytes > std::max(kGuaranteedNotificationBytes, memory.bytes()))
    return memory.TryGrow(bytes - memory.bytes());
  memory.Resize(bytes);
  return true;
}

/// Queues one copy of a channel's notifications for all its listeners, or marks those that must
/// end. The listener that is furthest behind is charged, since it is likely to keep them longest.
void QueueNotifications(std::span<const Channels::Notification> all,
                        const std::set<SessionState*>& listeners) {
  std::size_t bytes = 0;
  for (const auto& one : all) bytes += sizeof one + one.channel.size() + one.payload.size();
  const SessionState* const slowest = std::ranges::max(listeners, {}, [](const SessionState* one) {
    return std::pair(one->told_bytes, one->start.process);
  });
  const auto batch = std::make_shared<Session::Told::NotificationBatch>();
  batch->all.assign(all.begin(), all.end());
  batch->memory = runtime::Reservation(slowest->memory);
  const bool fits =
      slowest->told_bytes + bytes <= kGuaranteedNotificationBytes || batch->memory.TryGrow(bytes);
  batch->memory.Resize(bytes);
  const std::size_t bytes_max = fits ? Channels::kUntakenBytesMax : kGuaranteedNotificationBytes;
  for (SessionState* const session : listeners) {
    session->told_bytes += bytes;
    if (session->told_bytes <= bytes_max &&
        TryHoldNotifications(session->told_memory, session->told_memory.bytes() + sizeof batch)) {
      session->told.notifications.push_back(batch);
    } else {
      session->told_bytes = Channels::kUntakenBytesMax + 1;
    }
  }
}
}  // namespace

SqlStatus Notify(SessionState* session, std::string channel, std::string payload) {
  if (channel.empty()) return Refuse("22023", "channel name cannot be empty");
  if (channel.size() > kChannelBytesMax) return Refuse("22023", "channel name too long");
  if (payload.size() > kPayloadBytesMax) return Refuse("22023", "payload string too long");
  SessionState::Listening& all = session->listening;
  if (!all.said.emplace(channel, payload).second) return {};
  all.bytes += sizeof(Channels::Notification) + channel.size() + payload.size();
  if (all.bytes > Channels::kUntakenBytesMax)
    return Refuse("54000", "the transaction has too many notifications");
  if (all.memory.bytes() == 0) all.memory = runtime::Reservation(session->memory);
  // Each is in `said` too.
  if (!TryHoldNotifications(all.memory, 2 * all.bytes)) {
    all.said.erase({channel, payload});
    return std::unexpected(OutOfNodeMemory(all.memory));
  }
  all.notifications.push_back({.process = session->start.process,
                               .channel = std::move(channel),
                               .payload = std::move(payload)});
  return {};
}

void Unsay(SessionState* session, std::size_t changes, std::size_t notifications) {
  SessionState::Listening& all = session->listening;
  all.changes.resize(std::min(changes, all.changes.size()));
  while (all.notifications.size() > notifications) {
    const Channels::Notification& last = all.notifications.back();
    all.said.erase({last.channel, last.payload});
    all.notifications.pop_back();
  }
}

void Channels::Obey(SessionState* session) {
  if (session->listening.empty()) return;
  const SessionState::Listening said = std::exchange(session->listening, {});
  for (const auto& [channel, listens] : said.changes) {
    if (listens) {
      channels_[session].insert(channel);
      listeners_[channel].insert(session);
      if (listens_) listens_();
      continue;
    }
    const std::set<std::string> left =
        channel.empty() ? Of(session) : std::set<std::string>{channel};
    for (const std::string& one : left) {
      if (const auto own = channels_.find(session); own != channels_.end()) own->second.erase(one);
      const auto found = listeners_.find(one);
      if (found == listeners_.end()) continue;
      found->second.erase(session);
      if (found->second.empty()) listeners_.erase(found);
    }
  }
  if (said.notifications.empty()) return;
  if (tell_) tell_(said.notifications);
  Deliver(said.notifications);
}

void Channels::Forget(SessionState* session) {
  session->listening = {.changes = {{"", false}}};
  Obey(session);
  channels_.erase(session);
}

const std::set<std::string>& Channels::Of(const SessionState* session) const {
  static const std::set<std::string> kNone;
  const auto found = channels_.find(session);
  return found == channels_.end() ? kNone : found->second;
}

void Channels::Deliver(std::span<const Notification> all) {
  std::set<SessionState*> told;
  while (!all.empty()) {
    std::size_t count = 1;
    while (count < all.size() && all[count].channel == all.front().channel) ++count;
    if (const auto found = listeners_.find(all.front().channel); found != listeners_.end()) {
      QueueNotifications(all.first(count), found->second);
      told.insert(found->second.begin(), found->second.end());
    }
    all = all.subspan(count);
  }
  for (SessionState* const session : told) {
    if (session->told_bytes > kUntakenBytesMax) {
      session->End(
          {.state = "53200", .message = "terminating connection: its notifications are not taken"});
    } else if (session->on_told) {
      session->database.world().metrics().counter(Metric::kWakeups, {"postgres"}).Add();
      session->on_told();
    }
  }
}

double Channels::Usage() const {
  std::size_t most = 0;
  for (const auto& [session, channels] : channels_) most = std::max(most, session->told_bytes);
  return std::min(1.0, static_cast<double>(most) / static_cast<double>(kUntakenBytesMax));
}

void Channels::WarnOfLoss() {
  std::set<SessionState*> all;
  for (const auto& [channel, sessions] : listeners_) all.insert(sessions.begin(), sessions.end());
  for (SessionState* const session : all) {
    session->Notice("WARNING",
                    {.state = "01000",
                     .message = "notifications may have been lost",
                     .detail = "Another node has stopped, has joined, or cannot be reached.",
                     .hint = "Read the data that they announce again."});
    if (session->on_told) session->on_told();
  }
}

void Channels::Miss() {
  std::vector<SessionState*> all;
  for (const auto& [channel, sessions] : listeners_)
    all.insert(all.end(), sessions.begin(), sessions.end());
  for (SessionState* const session : all) {
    session->End({.state = "57P01",
                  .message = "terminating connection: notifications may have been lost",
                  .hint = "Connect again, LISTEN, and look at what there is."});
  }
}

}  // namespace coterie::sql
