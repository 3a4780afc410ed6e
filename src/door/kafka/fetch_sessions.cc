#include "door/kafka/fetch_sessions.h"

#include <utility>
#include <vector>

#include "runtime/memory_budget.h"

namespace coterie::door::kafka {

namespace {
constexpr std::size_t kSessionsShareOfBudget = 16;
constexpr Duration kEvictionSearchInterval = 1s;
constexpr Duration kSessionExpiryInterval = 60s;
}  // namespace

CachedSession::CachedSession(runtime::World& world, node::Streams& streams, FetchSession the_state)
    : state(std::move(the_state)),
      created(world.Now()),
      used(created),
      changed(world.executor()),
      watch(streams.NewWatch([this](std::uint64_t key) {
        state.Changed(key);
        ++changes;
        changed.NotifyAll();
      })) {}

FetchSessions::FetchSessions(runtime::World& world, node::Streams& streams,
                             std::shared_ptr<std::atomic<std::size_t>> node_bytes,
                             Duration idle_max)
    : world_(world),
      streams_(streams),
      node_bytes_(std::move(node_bytes)),
      idle_max_(idle_max),
      charge_(world.memory().Charge(runtime::MemoryConsumer::kCatalogs)) {}

FetchSessions::~FetchSessions() { *node_bytes_ -= charge_.bytes(); }

std::shared_ptr<CachedSession> FetchSessions::Open(const FetchRequest& full, int version,
                                                   std::string user) {
  FetchSession state(full, version);
  if (!MakeRoom(state.bytes(), state.size(), nullptr)) return nullptr;
  auto session = std::make_shared<CachedSession>(world_, streams_, std::move(state));
  session->user = std::move(user);
  // IDs are random, so that one from another reactor or an earlier process is not found here.
  while (session->id == 0 || sessions_.contains(session->id))
    session->id = static_cast<std::int32_t>(world_.random().Below(INT32_MAX));
  sessions_.emplace(session->id, session);
  Count(*session, session->state.bytes());
  if (scope_.empty()) {
    scope_.Spawn(runtime::RunJob(
        &world_, {.kind = runtime::JobKind::kExpiry, .subject = "kafka fetch sessions"},
        [this] { return Expire(); }, kSessionExpiryInterval));
  }
  return session;
}

std::shared_ptr<CachedSession> FetchSessions::Find(std::int32_t id, std::string_view user) const {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second->user == user ? found->second : nullptr;
}

bool FetchSessions::Resize(CachedSession& session) {
  const std::size_t bytes = session.state.bytes();
  if (bytes > session.counted &&
      !MakeRoom(bytes - session.counted, session.state.size(), &session)) {
    Close(session);
    return false;
  }
  Count(session, bytes);
  return true;
}

void FetchSessions::Close(CachedSession& session) {
  Count(session, 0);
  session.changed.NotifyAll();
  sessions_.erase(std::exchange(session.id, 0));
}

bool FetchSessions::TryReserve(std::size_t bytes) {
  // This memory cannot be evicted, so half of the share is left to sessions.
  const std::size_t limit = world_.memory().pool()->limit() / kSessionsShareOfBudget / 2;
  if (*node_bytes_ + bytes > limit) return false;
  *node_bytes_ += bytes;
  charge_.Resize(charge_.bytes() + bytes);
  return true;
}

void FetchSessions::Release(std::size_t bytes) {
  if (bytes == 0) return;
  *node_bytes_ -= bytes;
  charge_.Resize(charge_.bytes() - bytes);
}

void FetchSessions::Count(CachedSession& session, std::size_t bytes) {
  const std::size_t before = std::exchange(session.counted, bytes);
  if (before == bytes) return;
  *node_bytes_ += bytes - before;
  charge_.Resize(charge_.bytes() + bytes - before);
}

// As in Kafka, a session gives way if it is unused, or is old and smaller than the new one. So
// consumers that do not all fit cannot keep evicting each other.
bool FetchSessions::MakeRoom(std::size_t more, std::size_t partitions, const CachedSession* own) {
  const std::size_t limit = world_.memory().pool()->limit() / kSessionsShareOfBudget;
  const auto fits = [&] {
    return *node_bytes_ + more <= limit && (own != nullptr || size() < kFetchSessionsMax);
  };
  if (fits()) return true;
  const Instant now = world_.Now();
  if (more > limit || now < next_search_) return false;
  for (const bool only_unused : {true, false}) {
    for (auto at = sessions_.begin(); at != sessions_.end();) {
      const std::shared_ptr<CachedSession> other = (at++)->second;
      const bool evictable =
          only_unused ? other->used + kEvictableAfter < now
                      : other->created + kEvictableAfter < now && other->state.size() < partitions;
      if (!evictable || other.get() == own) continue;
      Close(*other);
      if (fits()) return true;
    }
  }
  next_search_ = now + kEvictionSearchInterval;
  return false;
}

runtime::Task<Result<runtime::JobStep>> FetchSessions::Expire() {
  const std::size_t before = size();
  for (auto at = sessions_.begin(); at != sessions_.end();) {
    const std::shared_ptr<CachedSession> session = (at++)->second;
    if (session->used + idle_max_ < world_.Now()) Close(*session);
  }
  runtime::JobStep step = sessions_.empty() ? runtime::JobStep::Finished()
                                            : runtime::JobStep::IdleFor(kSessionExpiryInterval);
  step.progress.done = before - size();
  co_return step;
}

}  // namespace coterie::door::kafka
