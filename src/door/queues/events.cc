// A stream's records as server-sent events: what browsers and curl can follow as it is.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "door/common/record_json.h"
#include "door/queues/http_reply.h"
#include "door/queues/queues_door.h"
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "resilience/backoff.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::door::queues {

using node::Streams;
using runtime::Task;

namespace {

constexpr Knob kReadBytes("followed_stream_bytes", 256u << 10, 256);
constexpr std::size_t kPlainBytesMax = 64u << 20;
constexpr std::size_t kEventCopies = 3;
constexpr std::size_t kSentAtOnce = 64u << 10;
/// A client that is told nothing for so long might take the connection for dead.
constexpr Duration kSilenceMax = 10s;
constexpr std::uint32_t kFollowedMax = 256;

/// Where each partition is gone on with: the id of an event, by which a client resumes.
using Positions = std::vector<std::int64_t>;

std::string IdOf(const Positions& positions) {
  std::string id;
  for (const std::int64_t next : positions) id += fmt::format("{}{}", id.empty() ? "" : ".", next);
  return id;
}

/// nullopt: it is not of this stream.
std::optional<Positions> ReadId(std::string_view id, std::size_t partitions) {
  Positions positions;
  while (!id.empty()) {
    const std::size_t end = std::min(id.find('.'), id.size());
    const auto next = Number(id.substr(0, end));
    if (!next || *next > INT64_MAX) return std::nullopt;
    positions.push_back(static_cast<std::int64_t>(*next));
    id.remove_prefix(std::min(end + 1, id.size()));
  }
  if (positions.size() > partitions) return std::nullopt;
  positions.resize(partitions);  // it may have got more since
  return positions;
}

struct Following {
  Call& call;
  std::string stream;
  Positions next;
  runtime::Notification ended;
};

/// Sends an event for each record; what cannot be read is passed over. Where there is none, the
/// client hears at least something. False: there was no memory, and `next` says where to go on.
Task<bool> SendEvents(const Streams::Read* read, std::uint32_t partition, Following* all) {
  net::HttpEvents& client = *all->call.request.events;
  runtime::Reservation memory = net::ReserveIn(all->call.request.memory);
  if (!memory.TryGrow(read->batches.size())) co_return false;
  std::string events;
  std::int64_t& next = all->next[partition];
  next = std::clamp(next, read->extent.start, std::max(read->extent.start, read->extent.end));
  streams::AbortedBatches transactions;
  for (const Streams::Aborted& one : read->aborted) transactions.Add(one.producer, one.first);
  for (std::string_view left = read->batches; !left.empty();) {
    const auto head = streams::ReadHead(left);
    if (!head) break;
    const std::string_view bytes = left.substr(0, head->bytes);
    left.remove_prefix(head->bytes);
    const bool aborted = transactions.IsAborted(*head);
    auto plain = streams::Decompressed(bytes, kPlainBytesMax);
    memory.Resize(read->batches.size());
    if (plain && !memory.TryGrow(kEventCopies * plain->size())) {
      std::string().swap(*plain);
      if (!events.empty()) co_await client.Send(std::move(events));
      co_return false;
    }
    if (!head->control() && !aborted && plain) {
      streams::RecordReader records(*plain);
      while (const auto record = records.Next()) {
        const std::int64_t offset = head->base + record->offset_delta;
        const auto fields = RecordJson(*head, *record);
        if (offset < next || !fields) continue;
        next = offset + 1;
        std::string data = json::Object{{"partition", partition}}.text();
        data.back() = ',';
        events += fmt::format("id: {}\ndata: {}{}\n\n", IdOf(all->next), data,
                              std::string_view(*fields).substr(1));
        if (events.size() >= kSentAtOnce) co_await client.Send(std::exchange(events, {}));
      }
    }
    next = std::max(next, head->next());
  }
  co_await client.Send(events.empty() ? ":\n\n" : std::move(events));
  co_return true;
}

Task<void> Follow(Following* all, std::uint32_t partition) {
  runtime::World& world = all->call.world;
  const node::StreamPartition which{all->stream, partition};
  const auto followers =
      all->call.followed->Join(world.executor(), fmt::format("{}/{}", partition, all->stream));
  const auto fetch = [&](Instant until) {
    return all->call.options.queues->Follow(which, all->next[partition], kReadBytes.value(), until,
                                            until + all->call.options.request_timeout);
  };
  // A position beyond the end must be corrected at once, or it would skip the next records.
  const auto news_bytes = [&](const Streams::Read& read) {
    return read.batches.size() + (all->next[partition] > read.extent.end ? 1 : 0);
  };
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    // Who begins at the end is to know where that is, before anything comes behind it.
    const bool begun = all->next[partition] != INT64_MAX;
    const Instant until = world.Now() + (begun ? kSilenceMax : Duration::zero());
    auto read = co_await followers->Next<Streams::Read>(fetch, news_bytes, until);
    if (!all->call.CheckMay(access::kRead, all->stream)) break;  // not any more
    if (read) {
      const bool sent = co_await SendEvents(&*read, partition, all);
      if (sent) backoff.Reset();
      if (sent && (!read->batches.empty() || world.Now() >= until)) continue;
      std::string().swap(read->batches);
    }
    if (all->call.options.streams->Find(all->stream) == nullptr) break;
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
  all->ended.NotifyAll();
}

}  // namespace

Task<net::HttpResponse> ServeEvents(Call* call, std::string stream) {
  const node::StreamInfo* const info = call->options.streams->Find(stream);
  if (info == nullptr) co_return Refuse(ErrorCode::kNoStream, std::move(stream));
  if (info->partitions > kFollowedMax)
    co_return Refuse(ErrorCode::kInvalidArgument, "It has more than 256 partitions.");
  std::string from(HeaderOf(call->request, "last-event-id"));
  if (from.empty()) from = Parameter(call->request.query, "from").value_or("end");
  std::optional<Positions> next = ReadId(from == "start" ? "" : from, info->partitions);
  if (from == "end") next.emplace(info->partitions, INT64_MAX);
  if (!next)
    co_return Refuse(ErrorCode::kInvalidArgument, "'from' is start, end, or the id of an event.");
  call->request.events->EndWithClient();
  call->request.events->BeginEvents("text/event-stream");
  Following all{*call, std::move(stream), std::move(*next),
                runtime::Notification(call->world.executor())};
  runtime::Scope following;  // destroyed before what its tasks use
  for (std::uint32_t partition = 0; partition < all.next.size(); ++partition)
    following.Spawn(Follow(&all, partition));
  co_await all.ended.Wait();
  co_return net::HttpResponse();
}

}  // namespace coterie::door::queues
