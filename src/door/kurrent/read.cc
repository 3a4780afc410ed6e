// Streams.Read: events that there are, and subscriptions that go on with those that come.
#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "base/knob.h"
#include "door/kurrent/service.h"
#include "model/events/ids.h"

namespace coterie::door::kurrent {
namespace {

using event_store::client::streams::ReadReq;
using event_store::client::streams::ReadResp;
using net::GrpcStatus;
using runtime::Task;

constexpr std::uint64_t kEnd = std::numeric_limits<std::uint64_t>::max();
constexpr Knob kPage("kurrent_page", 500);
constexpr std::uint32_t kWaitMs = 5000;
constexpr Duration kMemoryWaitMax = 30s;
constexpr Duration kWaitWithin = 10s;

/// What a client asked for.
struct Wanted {
  Shown shown;
  events::Read read;
  std::uint64_t count = 0;
  std::uint64_t checkpoint_every = 0;  ///< events looked at; 0: never
  bool subscribes = false;
  bool from_end = false;
};

Wanted Parse(const ReadReq::Options& options) {
  Wanted wanted;
  wanted.shown.resolves = options.resolve_links();
  wanted.shown.structured_ids = options.uuid_option().has_structured();
  wanted.subscribes = options.has_subscription();
  wanted.count = options.count();
  events::Read& read = wanted.read;
  read.set_backward(options.read_direction() == ReadReq::Options::Backwards);
  if (options.has_stream()) {
    const auto& stream = options.stream();
    wanted.shown.stream = stream.stream_identifier().stream_name();
    read.set_stream(wanted.shown.stream);
    wanted.from_end = stream.has_end() || stream.revision() == kEnd;
    read.set_from(stream.revision());
    // Who subscribes has seen the event that it names.
    if (wanted.subscribes && stream.revision_option_case() == stream.kRevision) {
      read.set_from(stream.revision() + 1);
    }
    return wanted;
  }
  const std::uint64_t position = options.all().position().commit_position();
  wanted.from_end = options.all().has_end() || position >= kEnd / 2;
  read.set_from(wanted.subscribes ? position + 1 : position);
  if (read.backward()) read.set_from(position - std::min<std::uint64_t>(position, 1));
  if (options.has_filter() && SetFilter(options.filter(), *read.mutable_filter())) {
    const std::uint64_t window = std::max(options.filter().max(), 1u);
    wanted.checkpoint_every =
        window * std::max(options.filter().checkpointintervalmultiplier(), 1u);
  }
  return wanted;
}

Task<void> SendEvents(net::GrpcStream* stream, const Shown* shown, const events::Reply* page) {
  for (const events::Found& found : page->found()) {
    ReadResp answer;
    ReadResp::ReadEvent& event = *answer.mutable_event();
    Recorded link;
    Record(found, *shown, *event.mutable_event(), &link);
    if (link.has_id()) *event.mutable_link() = std::move(link);
    event.set_commit_position(found.event().position());
    co_await stream->Send(answer.SerializeAsString());
  }
}

/// A page whose bytes are in `memory`. Its size is known only afterwards: if there is no room, it
/// is dropped, and read again once there is.
Task<Result<events::Reply>> ReadPage(Shared* shared, events::Request request,
                                     runtime::Reservation* memory, Instant deadline) {
  constexpr std::size_t kPageCopies = 2;
  for (;;) {
    std::size_t bytes = 0;
    {
      COT_CO_ASSIGN(events::Reply page, co_await Ask(shared, request, deadline));
      bytes = kPageCopies * page.ByteSizeLong();
      if (bytes <= memory->bytes() || memory->TryAdmit(bytes - memory->bytes())) co_return page;
    }
    memory->Resize(0);
    const Instant asked = shared->world.Now();
    COT_CO_TRY(co_await memory->Grow(bytes, asked + kMemoryWaitMax));
    deadline = shared->world.Now() + shared->options.request_timeout;
    request.mutable_read()->clear_wait_ms();
  }
}

bool IsMissing(const events::Reply& page) {
  return !page.has_state() || page.state().next() == 0 || page.state().deleted();
}

Task<GrpcStatus> ReadSome(Shared* shared, net::GrpcStream* stream, Wanted wanted,
                          node::Identity user) {
  events::Read& read = wanted.read;
  if (wanted.from_end) read.set_from(kEnd);
  const bool named = !read.stream().empty();
  for (std::uint64_t left = wanted.count; left > 0;) {
    events::Request request;
    read.set_count(static_cast<std::uint32_t>(std::min<std::uint64_t>(left, kPage.value())));
    *request.mutable_read() = read;
    const Instant deadline = DeadlineOf(*shared, stream->context());
    runtime::Reservation memory = net::ReserveIn(stream->context().memory);
    const auto page = co_await ReadPage(shared, std::move(request), &memory, deadline);
    if (!page) co_return StatusOf(page.error());
    if (page->state().tombstone()) co_return Deleted(read.stream());
    // A client that reads slowly could otherwise follow a stream for as long as it grows.
    auto refusal = RefusalOf(*shared, stream->context(), user, access::kRead, read.stream());
    if (refusal) co_return std::move(*refusal);
    if (named && IsMissing(*page)) {
      ReadResp answer;
      answer.mutable_stream_not_found()->mutable_stream_identifier()->set_stream_name(
          read.stream());
      co_await stream->Send(answer.SerializeAsString());
      co_return GrpcStatus{};
    }
    co_await SendEvents(stream, &wanted.shown, &*page);
    left -= static_cast<std::uint64_t>(page->found_size());
    if (!page->more()) break;
    read.set_from(page->next());
  }
  co_return GrpcStatus{};
}

template <class Message>
void Stamp(std::uint64_t at_ms, Message& message) {
  message.mutable_timestamp()->set_seconds(static_cast<std::int64_t>(at_ms / 1000));
  message.mutable_timestamp()->set_nanos(static_cast<std::int32_t>(at_ms % 1000 * 1'000'000));
}

/// "You have everything up to here", or that it is not so any more.
template <class Message>
void SetStanding(const Shown& shown, const events::Reply& page, Message& message) {
  Stamp(page.newest_ms(), message);
  const std::uint64_t last = page.next() - std::min<std::uint64_t>(page.next(), 1);
  if (!shown.stream.empty()) {
    message.set_stream_revision(static_cast<std::int64_t>(last));
    return;
  }
  message.mutable_position()->set_commit_position(last);
  message.mutable_position()->set_prepare_position(last);
}

Task<GrpcStatus> Subscribe(Shared* shared, net::GrpcStream* stream, Wanted wanted,
                           node::Identity user) {
  events::Read& read = wanted.read;
  read.set_backward(false);
  ReadResp confirmation;
  event_store::client::UUID id;
  SetUuid(events::NewId(shared->world.random()), /*structured=*/false, id);
  confirmation.mutable_confirmation()->set_subscription_id(id.string());
  events::Request first;
  *first.mutable_read() = read;
  first.mutable_read()->set_count(1);
  auto begun = co_await Ask(shared, std::move(first), DeadlineOf(*shared, stream->context()));
  if (!begun) co_return StatusOf(begun.error());
  begun->mutable_found()->DeleteSubrange(0, begun->found_size());
  if (wanted.from_end) {
    read.set_from(read.stream().empty() ? begun->head() + 1 : begun->state().next());
  }
  co_await stream->Send(confirmation.SerializeAsString());
  read.set_known(true);
  read.set_count(static_cast<std::uint32_t>(kPage.value()));
  bool live = false;
  std::uint64_t told = read.from();
  for (;;) {
    events::Request request;
    *request.mutable_read() = read;
    request.mutable_read()->set_wait_ms(live ? kWaitMs : 0);
    const Instant deadline = shared->world.Now() + kWaitWithin;
    runtime::Reservation memory = net::ReserveIn(stream->context().memory);
    const auto page = co_await ReadPage(shared, std::move(request), &memory, deadline);
    if (!page) co_return StatusOf(page.error());
    if (page->state().tombstone()) co_return Deleted(read.stream());
    auto refusal = RefusalOf(*shared, stream->context(), user, access::kRead, read.stream());
    if (refusal) co_return std::move(*refusal);
    co_await SendEvents(stream, &wanted.shown, &*page);
    read.set_from(std::max(read.from(), page->next()));
    ReadResp answer;
    if (wanted.checkpoint_every > 0 && read.from() >= told + wanted.checkpoint_every) {
      told = read.from();
      ReadResp::Checkpoint& checkpoint = *answer.mutable_checkpoint();
      Stamp(page->newest_ms(), checkpoint);
      checkpoint.set_commit_position(told - 1);
      checkpoint.set_prepare_position(told - 1);
      co_await stream->Send(answer.SerializeAsString());
    }
    if (live != page->more()) continue;
    live = !page->more();
    if (live) {
      SetStanding(wanted.shown, *page, *answer.mutable_caught_up());
    } else {
      SetStanding(wanted.shown, *page, *answer.mutable_fell_behind());
    }
    co_await stream->Send(answer.SerializeAsString());
  }
}

Task<GrpcStatus> Read(Shared* shared, net::GrpcStream* stream) {
  const std::optional<std::string> message = co_await stream->Receive();
  ReadReq request;
  if (!message || !request.ParseFromString(*message)) co_return Malformed("ReadReq");
  Wanted wanted = Parse(request.options());
  if (!request.options().has_all() && wanted.shown.stream.empty()) co_return Malformed("ReadReq");
  auto user = co_await Permit(shared, &stream->context(), access::kRead, wanted.shown.stream);
  if (!user) co_return user.error();
  auto answering = wanted.subscribes
                       ? Subscribe(shared, stream, std::move(wanted), std::move(*user))
                       : ReadSome(shared, stream, std::move(wanted), std::move(*user));
  GrpcStatus status = co_await std::move(answering);
  co_return status;
}

}  // namespace

void RegisterReads(Shared& shared, net::GrpcMethods& methods) {
  methods.Streaming("/event_store.client.streams.Streams/Read",
                    [&shared](net::GrpcStream& stream) { return Read(&shared, &stream); });
}

}  // namespace coterie::door::kurrent
