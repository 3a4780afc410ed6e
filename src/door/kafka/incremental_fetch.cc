// Fetches within a session [KIP-227]. They read only the partitions that the request names, that
// have changed, or whose records the consumer has yet to get.
#include <tuple>
#include <utility>

#include "door/kafka/fetch.h"
#include "door/kafka/leaders.h"

namespace coterie::door::kafka {

namespace {

FetchResponse SessionError(Call& call, KafkaError error) {
  call.held.Resize(0);
  return {.error_code = call.Tell(error)};
}

/// Gives the session what was read, and watches the partitions that it asks for. With
/// `incremental`, the response keeps only those that have news.
void RecordPass(CachedSession& session, FetchPass& pass, bool sent, bool incremental) {
  std::vector<node::StreamWatch::Entry> watches;
  auto extent = pass.extents.begin();
  for (auto& topic : pass.response.responses) {
    const FetchSession::TopicName name{std::string(topic.topic), topic.topic_id};
    std::vector<FetchResponse::PartitionData> kept;
    for (FetchResponse::PartitionData& answer : topic.partitions) {
      const FetchSession::Verdict verdict = session.state.Read(name, answer, sent);
      if (verdict.watch) watches.push_back({*verdict.watch, extent->first, extent->second});
      if (answer.error_code == 0) ++extent;
      if (verdict.news || !incremental) kept.push_back(std::move(answer));
    }
    topic.partitions = std::move(kept);
  }
  if (incremental)
    std::erase_if(pass.response.responses, [](const auto& one) { return one.partitions.empty(); });
  session.watch->Remove(session.state.TakeUnwatched());
  session.watch->Add(std::move(watches));
}

/// Deleting a topic or revoking a permission changes no partition, so no watch fires.
void RecheckTopics(const Call& call, CachedSession& session) {
  const CachedSession::Versions now = VersionsOf(call);
  if (std::exchange(session.checked, now) == now) return;
  session.state.Recheck([&](const FetchSession::TopicName& topic, Uuid& known) {
    const node::Streams& streams = call.door.streams;
    const std::string name = topic.name.empty() ? streams.NameOf(topic.id) : topic.name;
    const node::StreamInfo* const stream = streams.Find(name);
    if (stream == nullptr) return true;
    return std::exchange(known, stream->id) != stream->id || !call.May(acl::kReadTopic, name);
  });
}

}  // namespace

CachedSession::Versions VersionsOf(const Call& call) {
  return {call.door.streams.catalog_version(), call.UsersVersion()};
}

void CloseFetchSession(Call& call, const FetchRequest& request) {
  if (request.session_id == 0) return;
  FetchSessions& sessions = call.door.fetch_sessions;
  if (const auto session = sessions.Find(request.session_id, call.User())) sessions.Close(*session);
}

void OpenFetchSession(Call& call, const FetchRequest& request, CachedSession::Versions versions,
                      FetchPass& pass) {
  if (ReadsChanges(call.door, request)) return;
  FetchSessions& sessions = call.door.fetch_sessions;
  // Some clients ask for a session with every fetch, and never use one.
  const auto previous = sessions.Find(call.client.fetch_session, call.User());
  const bool unused = previous != nullptr && previous->state.epoch() == 1;
  if (unused) sessions.Close(*previous);
  call.client.unused_sessions = unused ? call.client.unused_sessions + 1 : 0;
  if (IsWorthWatching(call, request)) return;
  const auto session = sessions.Open(request, call.version, call.User());
  if (session == nullptr) return;
  session->checked = versions;
  RecordPass(*session, pass, /*sent=*/true, /*incremental=*/false);
  pass.response.session_id = call.client.fetch_session = session->id;
}

runtime::Task<FetchResponse> FetchIncrementally(Call* call, FetchRequest request) {
  DoorState& door = call->door;
  const auto session = door.fetch_sessions.Find(request.session_id, call->User());
  if (session == nullptr) co_return SessionError(*call, KafkaError::kFetchSessionIdNotFound);
  const KafkaError refusal = session->state.Continue(request, call->version);
  if (refusal != KafkaError::kNone) co_return SessionError(*call, refusal);
  session->changed.NotifyAll();  // an earlier request may still wait, on another connection
  if (session->state.size() == 0) {
    door.fetch_sessions.Close(*session);
    co_return FetchResponse();
  }
  door.fetch_sessions.Resize(*session);
  const std::int32_t epoch = session->state.epoch();
  const Instant until = FetchDeadline(*call, request);
  std::vector<std::string> names;
  for (;;) {
    session->used = door.world.Now();
    RecheckTopics(*call, *session);
    request.topics = session->state.Pending(names);
    if (ReadsChanges(door, request)) door.fetch_sessions.Close(*session);
    if (session->id == 0) co_return SessionError(*call, KafkaError::kFetchSessionIdNotFound);
    const std::uint64_t changes = session->changes;
    FetchPass pass = co_await ReadPartitions(call, &request);
    if (session->state.epoch() != epoch)
      co_return SessionError(*call, KafkaError::kInvalidFetchSessionEpoch);
    if (session->id == 0) co_return SessionError(*call, KafkaError::kFetchSessionIdNotFound);
    const bool sent = pass.Satisfies(request) || door.world.Now() >= until;
    RecordPass(*session, pass, sent, /*incremental=*/true);
    if (sent) {
      if (pass.moved) AddEndpoints(door, pass.response);
      pass.response.session_id = session->id;
      co_return std::move(pass.response);
    }
    pass.response = {};
    call->held.Resize(0);
    const Waiting waiting(*call);
    if (pass.lacked > 0) {
      std::ignore = co_await call->held.Admit(pass.lacked, until);
      continue;
    }
    if (session->changes == changes) std::ignore = co_await session->changed.WaitUntil(until);
    if (session->changes != changes) co_await GatherRecords(call, pass.bytes, until);
  }
}

}  // namespace coterie::door::kafka
