#include "door/etcd/watch.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include "door/etcd/answer_memory.h"
#include "door/etcd/guard.h"
#include "door/etcd/services.h"
#include "storage/nonblocking_read.h"

namespace coterie::door::etcd {
namespace {

using net::GrpcStatus;
using runtime::Task;

constexpr Duration kSyncedCheckInterval = 100ms;  // while a progress request waits
constexpr std::int64_t kInvalidWatchId = -1;      // of refusals and of answers to progress requests

// A watcher with its task, and its place in the store's index. Both also have its keys.
constexpr std::size_t kWatcherBytes = 640;
constexpr std::size_t kAllWatchersBytesMax = std::size_t{256} << 20;

constexpr std::string_view kEmptyRange = "mvcc: watcher range is empty";
constexpr std::string_view kDuplicateId = "mvcc: duplicate watch ID provided on the WatchStream";
constexpr std::string_view kTooManyWatchers = "mvcc: too many watchers on the WatchStream";

kv::WatchSpec SpecOf(const etcdserverpb::WatchCreateRequest& request) {
  kv::WatchSpec spec;
  // An empty key is the first of all keys [etcd v3rpc/watch.go, recvLoop].
  spec.key = request.key().empty() ? std::string(1, '\0') : request.key();
  spec.range_end = request.range_end();
  spec.start = request.start_revision();
  spec.prev_kv = request.prev_kv();
  for (const int filter : request.filters()) {
    spec.no_put |= filter == etcdserverpb::WatchCreateRequest::NOPUT;
    spec.no_delete |= filter == etcdserverpb::WatchCreateRequest::NODELETE;
  }
  return spec;
}

/// Whether a range can hold a key. "\0" as its end means "to the last key".
bool IsEmptyRange(const kv::WatchSpec& spec) {
  const bool open_ended = spec.range_end == std::string_view("\0", 1);
  return !spec.range_end.empty() && !open_ended && spec.range_end <= spec.key;
}

kv::Revision CompactedRevisionIn(const Error& error) {
  kv::Revision revision = 0;
  std::from_chars(error.message.data(), error.message.data() + error.message.size(), revision);
  return revision;
}

}  // namespace

struct WatchSession::Entry : runtime::ListNode {
  Entry(Shared& shared, std::int64_t watch_id, kv::WatchSpec watched)
      : all(shared.watchers),
        id(watch_id),
        spec(std::move(watched)),
        wake(shared.keyspace.world().executor()) {
    all.Resize(all.bytes() + BytesOf(spec));
  }
  ~Entry() { all.Resize(all.bytes() - BytesOf(spec)); }
  static std::size_t BytesOf(const kv::WatchSpec& spec) {
    return kWatcherBytes + (3 * (spec.key.size() + spec.range_end.size()));
  }

  runtime::MemoryCharge& all;
  const std::int64_t id;
  const kv::WatchSpec spec;      // nothing is known of the watcher's keys before its start
  std::uint64_t allowed_at = 0;  // the users' revision in which it was; 0: nobody asked
  bool fragment = false;
  bool progress_notify = false;
  bool quiet = true;                         // nothing was sent since the last progress turn
  std::optional<kv::Revision> caught_up_at;  // the store's revision when Poll last had nothing
  runtime::Notification wake;
  std::unique_ptr<kv::Watcher> watcher;
  runtime::Scope scope;  // FollowWakes
};

WatchSession::WatchSession(Shared& shared, net::GrpcStream& stream)
    : shared_(shared),
      stream_(stream),
      events_memory_(shared.keyspace.world(), runtime::MemoryConsumer::kEtcd),
      work_(shared.keyspace.world().executor()),
      room_(shared.keyspace.world().executor()),
      done_(shared.keyspace.world().executor()) {}

WatchSession::~WatchSession() = default;

Task<GrpcStatus> WatchSession::Run() {
  auto refusal = Refusal(shared_, stream_.context());
  if (refusal) co_return std::move(*refusal);
  if (AsksForLeader(stream_.context())) scope_.Spawn(EndWithoutLeader(&shared_, &done_));
  scope_.Spawn(ReceiveRequests());
  scope_.Spawn(SendAnswers());
  GrpcStatus status = co_await done_.Wait();
  co_return status;
}

// ---- requests

Task<void> WatchSession::ReceiveRequests() {
  for (;;) {
    while (answers_.size() >= shared_.options.watch_answers_max) co_await room_.Wait();
    auto message = co_await stream_.Receive();
    if (!message) co_return;  // the client has ended its side; its watchers go on
    etcdserverpb::WatchRequest request;
    if (!Decode(*message, request)) {
      done_.Set(MalformedRequest("WatchRequest"));
      co_return;
    }
    switch (request.request_union_case()) {
      case etcdserverpb::WatchRequest::kCreateRequest:
        Create(request.create_request());
        break;
      case etcdserverpb::WatchRequest::kCancelRequest:
        Cancel(request.cancel_request().watch_id());
        break;
      case etcdserverpb::WatchRequest::kProgressRequest:
        progress_requested_ = true;
        break;
      case etcdserverpb::WatchRequest::REQUEST_UNION_NOT_SET:
        break;  // of a later version: ignored
    }
    work_.NotifyAll();
  }
}

void WatchSession::Create(const etcdserverpb::WatchCreateRequest& request) {
  kv::WatchSpec spec = SpecOf(request);
  if (spec.start < 0) return RefuseCreate(TextOf(EtcdError::kCompacted));
  if (IsEmptyRange(spec)) return RefuseCreate(kEmptyRange);
  if (request.watch_id() != 0 && entries_.contains(request.watch_id()))
    return RefuseCreate(kDuplicateId);
  if (entries_.size() >= shared_.options.watchers_max) return RefuseCreate(kTooManyWatchers);
  if (shared_.watchers.bytes() + Entry::BytesOf(spec) > kAllWatchersBytesMax)
    return RefuseCreate(TextOf(EtcdError::kTooManyRequests));
  if (const std::string reason = RefusalOfKeys(spec.key, spec.range_end); !reason.empty())
    return RefuseCreate(reason);

  const std::int64_t id = ChooseId(request.watch_id());
  auto& slot = entries_[id];
  COT_ASSERT(slot == nullptr);
  slot = std::make_unique<Entry>(shared_, id, spec);
  Entry& entry = *slot;
  entry.allowed_at = IsGuarded(shared_) ? shared_.options.access->users().revision : 0;
  entry.fragment = request.fragment();
  entry.progress_notify = request.progress_notify();
  etcdserverpb::WatchResponse created;
  created.set_watch_id(id);
  created.set_created(true);
  // The revision the watch starts after: a client that saw no event resumes from it
  // [clientv3/watch.go].
  created.mutable_header()->set_revision(shared_.status().revision);
  QueueAnswer(std::move(created));
  entry.watcher = shared_.keyspace.Watch(std::move(spec), entry.wake);
  entry.scope.Spawn(FollowWakes(&entry));
  if (entry.watcher->pending()) MarkReady(entry);
  if (entry.progress_notify && notified_entries_++ == 0) ScheduleProgress();
}

std::int64_t WatchSession::ChooseId(std::int64_t wanted) {
  if (wanted != 0) return wanted;
  while (entries_.contains(next_id_)) ++next_id_;
  return next_id_++;
}

void WatchSession::RefuseCreate(std::string_view reason) {
  etcdserverpb::WatchResponse refused;
  refused.mutable_header()->set_revision(shared_.status().revision);
  refused.set_watch_id(kInvalidWatchId);
  refused.set_created(true);
  refused.set_canceled(true);
  refused.set_cancel_reason(std::string(reason));
  QueueAnswer(std::move(refused));
}

void WatchSession::Cancel(std::int64_t id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;  // as etcd: no answer
  if (found->second->progress_notify) --notified_entries_;
  entries_.erase(found);
  etcdserverpb::WatchResponse canceled;
  canceled.mutable_header()->set_revision(shared_.status().revision);
  canceled.set_watch_id(id);
  canceled.set_canceled(true);
  QueueAnswer(std::move(canceled));
}

void WatchSession::QueueAnswer(etcdserverpb::WatchResponse response) {
  answers_.push_back(Encode(shared_, response));
}

// ---- permission

std::string WatchSession::RefusalOfKeys(std::string_view key, std::string_view range_end) {
  if (!IsGuarded(shared_)) return "";
  if (!identity_) {
    auto known = Identify(shared_, stream_.context());
    if (!known) return WatchText(known.error());
    identity_ = std::move(*known);
  }
  Touched touched;
  touched.Read(key, range_end);
  const auto refusal = RefusalOf(shared_, *identity_, touched);
  return refusal ? WatchText(*refusal) : "";
}

bool WatchSession::MayGoOn(Entry& entry) {
  if (!IsGuarded(shared_)) return true;
  const std::uint64_t revision = shared_.options.access->users().revision;
  if (entry.allowed_at == revision) return true;
  std::string reason = RefusalOfKeys(entry.spec.key, entry.spec.range_end);
  entry.allowed_at = revision;
  if (reason.empty()) return true;
  etcdserverpb::WatchResponse canceled;
  canceled.mutable_header()->set_revision(shared_.status().revision);
  canceled.set_watch_id(entry.id);
  canceled.set_canceled(true);
  canceled.set_cancel_reason(std::move(reason));
  if (entry.progress_notify) --notified_entries_;
  entries_.erase(entry.id);
  QueueAnswer(std::move(canceled));
  return false;
}

// ---- events

Task<void> WatchSession::FollowWakes(Entry* entry) {
  for (;;) {
    co_await entry->wake.Wait();
    shared_.wakeups.Add();
    MarkReady(*entry);
    work_.NotifyAll();
  }
}

void WatchSession::MarkReady(Entry& entry) {
  if (!entry.linked()) ready_.PushBack(entry);
}

Task<void> WatchSession::SendAnswers() {
  runtime::Executor& executor = shared_.keyspace.world().executor();
  runtime::SharedMessages& fan_out = shared_.keyspace.world().memory().messages();
  for (storage::ReadAttempts attempts;;) {
    while (!answers_.empty()) {
      std::string answer = std::move(answers_.front());
      answers_.pop_front();
      room_.NotifyAll();
      co_await stream_.Send(std::move(answer));
    }
    if (ready_.front() != nullptr) {
      const std::size_t room = co_await stream_.Room();
      if (fan_out.busy()) co_await fan_out.Pace(executor);
      // Watchers may have been canceled meanwhile, or created, which is told before their events.
      if (ready_.front() == nullptr || !answers_.empty()) continue;
      std::deque<std::string> messages = attempts.Run([&] { return TakeEvents(room); });
      if (attempts.missed()) {
        co_await attempts.Fetch();
        continue;
      }
      attempts = {};
      if (const std::size_t wanted = std::exchange(wanted_bytes_, 0); wanted > 0) {
        // A watcher is never refused. After a timeout it joins the queue again.
        std::ignore = co_await AwaitAnswerMemory(&events_memory_, wanted,
                                                 executor.Now() + shared_.options.read_patience);
        continue;
      }
      // A long stretch of history without events for a watcher is not walked in one go.
      if (messages.empty()) co_await runtime::Yield(executor);
      while (!messages.empty()) {
        std::string message = std::move(messages.front());
        messages.pop_front();
        events_memory_.Shrink(std::min(message.size(), events_memory_.bytes()));
        co_await stream_.Send(std::move(message));
      }
      events_memory_.Resize(0);
      continue;
    }
    events_memory_.Resize(0);
    if (progress_requested_ && TakeRequestedProgress()) continue;
    if (executor.Now() >= next_progress_) {
      TakeDueProgress();
      continue;
    }
    const Instant look_again = NextLook();
    if (look_again == Instant::max())
      co_await work_.Wait();
    else
      co_await work_.WaitUntil(look_again);
  }
}

std::deque<std::string> WatchSession::TakeEvents(std::size_t room) {
  COT_ASSERT(ready_.front() != nullptr);
  Entry& entry = *static_cast<Entry*>(ready_.front());
  COT_ASSERT(entry.watcher != nullptr);
  entry.Unlink();
  if (!MayGoOn(entry)) return {};
  auto polled = entry.watcher->Poll(std::min(room, shared_.options.watch_batch_bytes));
  std::deque<std::string> messages;
  if (storage::CacheMissed()) {
    MarkReady(entry);
    return messages;
  }
  if (!polled) {
    EndCompacted(entry, polled.error());
    return messages;
  }
  if (polled->events.empty() && entry.watcher->pending()) {
    MarkReady(entry);
    return messages;
  }
  if (polled->events.empty()) {
    entry.caught_up_at = shared_.status().revision;
    return messages;
  }
  if (!ReserveEvents(entry, polled->events)) return messages;
  entry.quiet = false;
  if (entry.watcher->pending()) MarkReady(entry);  // behind the others: they have their turn first
  std::span<mvccpb::Event> rest(polled->events);
  const std::size_t bytes_max = shared_.options.watch_fragment_bytes;
  while (!rest.empty()) {
    std::size_t count = rest.size();
    if (entry.fragment) {
      std::size_t bytes = 0;
      for (count = 0; count < rest.size(); ++count) {
        bytes += rest[count].ByteSizeLong();
        if (count > 0 && bytes >= bytes_max) break;
      }
    }
    messages.push_back(
        EncodeEvents(entry.id, polled->revision, rest.first(count), count < rest.size()));
    rest = rest.subspan(count);
  }
  return messages;
}

// A revision can have any size, which is known only once it has been read.
bool WatchSession::ReserveEvents(Entry& entry, std::span<const mvccpb::Event> events) {
  std::size_t bytes = 0;
  for (const mvccpb::Event& event : events) {
    bytes += event.kv().key().size() + event.kv().value().size() + event.prev_kv().value().size();
  }
  if (CoverAnswer(events_memory_, bytes)) return true;
  wanted_bytes_ = bytes;
  kv::WatchSpec again = entry.spec;
  again.start = events.front().kv().mod_revision();
  entry.watcher = shared_.keyspace.Watch(std::move(again), entry.wake);
  // It stays the first, or another watcher would take the memory for which it waits.
  runtime::ListNode* const first = ready_.front();
  (first != nullptr ? *first : ready_).PushBack(entry);
  return false;
}

std::string WatchSession::EncodeEvents(std::int64_t id, kv::Revision revision,
                                       std::span<mvccpb::Event> events, bool more_fragments) {
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(revision);
  response.set_watch_id(id);
  response.set_fragment(more_fragments);
  response.mutable_events()->Reserve(static_cast<int>(events.size()));
  for (mvccpb::Event& event : events) *response.add_events() = std::move(event);
  return Encode(shared_, response);
}

void WatchSession::EndCompacted(Entry& entry, const Error& error) {
  etcdserverpb::WatchResponse canceled;
  canceled.mutable_header()->set_revision(shared_.status().revision);
  canceled.set_watch_id(entry.id);
  canceled.set_canceled(true);
  if (error.code == ErrorCode::kCompacted) {
    canceled.set_compact_revision(CompactedRevisionIn(error));  // which says why, as etcd's
  } else {
    canceled.set_cancel_reason(StatusOf(error).message);
  }
  if (entry.progress_notify) --notified_entries_;
  entries_.erase(entry.id);
  QueueAnswer(std::move(canceled));
}

// ---- progress: "you have seen everything up to this revision"

bool WatchSession::Synced(Entry& entry) const {
  const kv::Revision now = shared_.status().revision;
  if (entry.linked() || now < entry.spec.start) return false;
  return !entry.watcher->pending() || entry.caught_up_at == now;
}

bool WatchSession::TakeRequestedProgress() {
  bool all_synced = true;
  for (const auto& [id, entry] : entries_) {
    if (Synced(*entry)) continue;
    all_synced = false;
    if (entry->watcher->pending()) MarkReady(*entry);
  }
  if (!all_synced) return ready_.front() != nullptr;
  progress_requested_ = false;
  // As etcd: with no watcher there is no progress to speak of.
  if (!entries_.empty()) answers_.push_back(Progress(kInvalidWatchId));
  return true;
}

Instant WatchSession::NextLook() const {
  // A watcher that starts in the future becomes synced without an event, hence without a wake.
  if (!progress_requested_) return next_progress_;
  return std::min(next_progress_, shared_.keyspace.world().Now() + kSyncedCheckInterval);
}

std::string WatchSession::Progress(std::int64_t id) {
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(shared_.status().revision);
  response.set_watch_id(id);
  return Encode(shared_, response);
}

void WatchSession::TakeDueProgress() {
  for (const auto& [id, entry] : entries_) {
    if (!entry->progress_notify) continue;
    // Events say as much: a watcher that had some since the last turn needs no notice.
    if (entry->quiet && Synced(*entry)) answers_.push_back(Progress(id));
    entry->quiet = true;
  }
  ScheduleProgress();
}

void WatchSession::ScheduleProgress() {
  if (notified_entries_ == 0) {
    next_progress_ = Instant::max();
    return;
  }
  const Duration interval = shared_.options.watch_progress_interval;
  const auto jitter_max = static_cast<std::uint64_t>(interval.count() / 10) + 1;
  const auto jitter =
      static_cast<std::int64_t>(shared_.keyspace.world().random().Below(jitter_max));
  next_progress_ = shared_.keyspace.world().Now() + interval + Duration(jitter);
}

// ---- the service

namespace {

Task<GrpcStatus> Watch(Shared& shared, net::GrpcStream& stream) {
  WatchSession session(shared, stream);
  GrpcStatus status = co_await session.Run();
  co_return status;
}

}  // namespace

void RegisterWatch(Shared& shared, net::GrpcMethods& methods) {
  methods.Streaming("/etcdserverpb.Watch/Watch",
                    [&shared](net::GrpcStream& stream) { return Watch(shared, stream); });
}

}  // namespace coterie::door::etcd
