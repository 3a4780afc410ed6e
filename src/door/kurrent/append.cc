// Streams.Append, BatchAppend, Delete and Tombstone.
#include <fmt/format.h>
#include <google/protobuf/any.pb.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <limits>
#include <map>
#include <utility>

#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "door/kurrent/service.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "model/events/prepare.h"
#include "net/grpc_trailers.h"
#include "runtime/sync.h"

namespace coterie::door::kurrent {
namespace {

net::GrpcStatus AppendTooLarge(std::size_t limit) {
  return StatusOf(Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
                        fmt::format("The append exceeds the limit of {} bytes.", limit)});
}

using event_store::client::streams::AppendReq;
using event_store::client::streams::AppendResp;
using event_store::client::streams::BatchAppendReq;
using event_store::client::streams::BatchAppendResp;
using event_store::client::streams::DeleteReq;
using event_store::client::streams::DeleteResp;
using net::GrpcCode;
using net::GrpcStatus;
using runtime::Task;

constexpr std::size_t kBatchesAtOnce = 64;  // of one call

/// Of whatever message says what is expected of a stream; `revision` if it names one.
template <class Options>
std::int64_t ExpectedBy(const Options& options, bool names, std::uint64_t revision) {
  if (names) return static_cast<std::int64_t>(std::min<std::uint64_t>(revision, 1ull << 62));
  return options.has_no_stream()       ? events::kNoStream
         : options.has_stream_exists() ? events::kAStream
                                       : events::kAnything;
}
std::int64_t ExpectedBy(const AppendReq::Options& options) {
  return ExpectedBy(options, options.expected_stream_revision_case() == options.kRevision,
                    options.revision());
}
std::int64_t ExpectedBy(const DeleteReq::Options& options) {
  return ExpectedBy(options, options.expected_stream_revision_case() == options.kRevision,
                    options.revision());
}
std::int64_t ExpectedBy(const BatchAppendReq::Options& options) {
  return ExpectedBy(options, options.expected_stream_position_case() == options.kStreamPosition,
                    options.stream_position());
}

/// False: it is no event.
template <class Proposed>
bool AddEvent(Proposed& proposed, events::Write& write) {
  const auto id = BytesOf(proposed.id());
  if (!id) return false;
  events::NewEvent& event = *write.add_events();
  event.set_id(*id);
  const auto& metadata = proposed.metadata();
  const auto type = metadata.find("type");
  const auto content = metadata.find("content-type");
  if (type != metadata.end()) event.set_type(type->second);
  event.set_json(content != metadata.end() && content->second == "application/json");
  *event.mutable_metadata() = std::move(*proposed.mutable_custom_metadata());
  *event.mutable_data() = std::move(*proposed.mutable_data());
  return true;
}

events::Request RequestBy(std::string user) {
  events::Request request;
  request.mutable_append()->set_door("kurrent");
  request.mutable_append()->set_user(std::move(user));
  return request;
}

// ---- Append

AppendResp AnswerTo(const events::Reply& reply) {
  AppendResp answer;
  if (!reply.has_conflict()) {
    AppendResp::Success& success = *answer.mutable_success();
    success.set_current_revision(reply.revisions(0));
    success.mutable_position()->set_commit_position(reply.position());
    success.mutable_position()->set_prepare_position(reply.position());
    return answer;
  }
  const events::Conflict& conflict = reply.conflict();
  AppendResp::WrongExpectedVersion& wrong = *answer.mutable_wrong_expected_version();
  if (conflict.current() < 0) {
    wrong.mutable_current_no_stream();
  } else {
    wrong.set_current_revision(static_cast<std::uint64_t>(conflict.current()));
  }
  if (conflict.expected() >= 0) {
    wrong.set_expected_revision(static_cast<std::uint64_t>(conflict.expected()));
  } else if (conflict.expected() == events::kNoStream) {
    wrong.mutable_expected_no_stream();
  } else if (conflict.expected() == events::kAStream) {
    wrong.mutable_expected_stream_exists();
  } else {
    wrong.mutable_expected_any();
  }
  return answer;
}

/// An event is also in the request to its shard, in the log entry and in the engine's write batch.
constexpr std::size_t kAppendCopies = 4;

/// The next message of an append. A client whose unfinished appends `hold` much memory must not
/// keep it for ever.
Task<std::expected<std::optional<std::string>, GrpcStatus>> ReceivePart(Shared* shared,
                                                                        net::GrpcStream* stream,
                                                                        bool hold) {
  constexpr Duration kPartTimeout = 30s;
  const net::RequestMemory* const memory = stream->context().memory;
  if (!hold || memory == nullptr || !memory->account.large()) co_return co_await stream->Receive();
  auto message = co_await runtime::WithDeadline(shared->world.executor(), stream->Receive(),
                                                shared->world.Now() + kPartTimeout);
  if (message) co_return std::move(*message);
  co_return std::unexpected(
      GrpcStatus{GrpcCode::kDeadlineExceeded, "The rest of an append did not arrive."});
}

Task<GrpcStatus> Append(Shared* shared, net::GrpcStream* stream) {
  std::optional<std::string> message = co_await stream->Receive();
  AppendReq part;
  if (!message || !part.ParseFromString(*message) || !part.has_options()) {
    co_return Malformed("AppendReq with its options");
  }
  const std::string name = part.options().stream_identifier().stream_name();
  const auto user = co_await Permit(shared, &stream->context(), access::kWrite, name);
  if (!user) co_return user.error();
  events::Request request = RequestBy(user->user);
  events::Write& write = *request.mutable_append()->add_writes();
  write.set_stream(name);
  write.set_expected(ExpectedBy(part.options()));
  runtime::Reservation memory = net::ReserveIn(stream->context().memory);
  for (std::size_t bytes = 0;;) {
    auto next = co_await ReceivePart(shared, stream, /*hold=*/true);
    if (!next) co_return next.error();
    message = std::move(*next);
    if (!message) break;
    bytes += message->size();
    if (bytes > shared->options.append_bytes_max) {
      co_return AppendTooLarge(shared->options.append_bytes_max);
    }
    const Status granted = co_await memory.Grow(kAppendCopies * message->size(),
                                                DeadlineOf(*shared, stream->context()));
    if (!granted) co_return StatusOf(granted.error());
    if (!part.ParseFromString(*message) || !AddEvent(*part.mutable_proposed_message(), write)) {
      co_return Malformed("AppendReq with an event");
    }
  }
  const Instant deadline = DeadlineOf(*shared, stream->context());
  const auto reply = co_await Ask(shared, std::move(request), deadline);
  if (!reply) co_return StatusOf(reply.error());
  if (reply->conflict().tombstone()) co_return Deleted(name);
  co_await stream->Send(AnswerTo(*reply).SerializeAsString());
  co_return GrpcStatus{};
}

// ---- BatchAppend

void SetError(GrpcCode code, std::string_view text, const google::protobuf::Message& details,
              BatchAppendResp& answer) {
  answer.mutable_error()->set_code(static_cast<std::int32_t>(code));
  answer.mutable_error()->set_message(utf8::Repaired(text));
  answer.mutable_error()->mutable_details()->PackFrom(details);
}

void SetRefusal(const GrpcStatus& refusal, std::size_t bytes_max, BatchAppendResp& answer) {
  const net::ToldStatus told = net::SplitTrailers(refusal.message);
  const GrpcStatus status{refusal.code, std::string(told.message)};
  const bool large = !told.trailers.empty() && told.trailers[0].second.starts_with("maximum");
  if (status.code == GrpcCode::kDeadlineExceeded || status.code == GrpcCode::kUnavailable) {
    SetError(status.code, status.message, event_store::client::Timeout(), answer);
  } else if (status.code == GrpcCode::kPermissionDenied ||
             status.code == GrpcCode::kUnauthenticated) {
    SetError(status.code, status.message, event_store::client::AccessDenied(), answer);
  } else if (large) {
    event_store::client::MaximumAppendSizeExceeded exceeded;
    exceeded.set_maxappendsize(static_cast<std::uint32_t>(bytes_max));
    SetError(status.code, status.message, exceeded, answer);
  } else if (status.code == GrpcCode::kInvalidArgument) {
    event_store::client::BadRequest bad;
    bad.set_message(utf8::Repaired(status.message));
    SetError(status.code, status.message, bad, answer);
  } else {
    SetError(status.code, status.message, event_store::client::Unknown(), answer);
  }
}

void SetConflict(const events::Conflict& conflict, BatchAppendResp& answer) {
  if (conflict.tombstone()) {
    event_store::client::StreamDeleted deleted;
    deleted.mutable_stream_identifier()->set_stream_name(conflict.stream());
    return SetError(GrpcCode::kFailedPrecondition, "StreamDeleted", deleted, answer);
  }
  event_store::client::WrongExpectedVersion wrong;
  if (conflict.current() < 0) {
    wrong.mutable_current_no_stream();
  } else {
    wrong.set_current_stream_revision(static_cast<std::uint64_t>(conflict.current()));
  }
  if (conflict.expected() >= 0) {
    wrong.set_expected_stream_position(static_cast<std::uint64_t>(conflict.expected()));
  } else if (conflict.expected() == events::kNoStream) {
    wrong.mutable_expected_no_stream();
  } else if (conflict.expected() == events::kAStream) {
    wrong.mutable_expected_stream_exists();
  } else {
    wrong.mutable_expected_any();
  }
  SetError(GrpcCode::kAlreadyExists, "WrongExpectedVersion", wrong, answer);
}

/// One call with batches of many appends, each answered when it is done.
class Batches {
 public:
  Batches(Shared& shared, net::GrpcStream& stream)
      : shared_(shared), stream_(stream), changed_(shared.world.executor()) {}

  Task<GrpcStatus> Run() {
    scope_.Spawn(SendAnswers());
    for (;;) {
      const auto next = co_await ReceivePart(&shared_, &stream_, !gathered_.empty());
      if (!next) co_return next.error();
      const std::optional<std::string>& message = *next;
      if (!message) break;
      BatchAppendReq part;
      if (!part.ParseFromString(*message)) co_return Malformed("BatchAppendReq");
      const std::string id = part.correlation_id().SerializeAsString();
      Gathered& batch = gathered_[id];
      if (gathered_.size() > kBatchesAtOnce) {
        co_return GrpcStatus{GrpcCode::kResourceExhausted,
                             fmt::format("more than {} unfinished batches", kBatchesAtOnce)};
      }
      if (batch.bytes == 0) batch.memory = net::ReserveIn(stream_.context().memory);
      if (!batch.refused) {
        const Status granted = co_await batch.memory.Grow(kAppendCopies * message->size(),
                                                          DeadlineOf(shared_, stream_.context()));
        if (!granted) batch.refused = granted.error();
      }
      Gather(part, batch);
      if (!part.is_final()) continue;
      // Answers that the client does not take count, too.
      while (running_ + answers_.size() >= kBatchesAtOnce) co_await changed_.Wait();
      ++running_;
      scope_.Spawn(AppendOne(std::move(part), std::move(batch)));
      gathered_.erase(id);
    }
    while (running_ > 0 || !answers_.empty() || sending_) co_await changed_.Wait();
    co_return GrpcStatus{};
  }

 private:
  struct Gathered {
    BatchAppendReq::Options options;
    events::Write write;
    std::size_t bytes = 0;
    bool valid = true;
    runtime::Reservation memory;
    std::optional<Error> refused;  // for lack of memory
  };

  void Gather(BatchAppendReq& part, Gathered& batch) {
    if (part.has_options()) batch.options = part.options();
    batch.bytes += part.ByteSizeLong();
    if (batch.bytes > shared_.options.append_bytes_max || batch.refused) {
      events::Write().Swap(&batch.write);
      return batch.memory.Resize(0);
    }
    for (auto& proposed : *part.mutable_proposed_messages()) {
      batch.valid = AddEvent(proposed, batch.write) && batch.valid;
    }
  }

  Instant DeadlineOfBatch(const BatchAppendReq::Options& options) const {
    std::int64_t ms = std::numeric_limits<std::int64_t>::max();
    if (options.has_deadline()) {
      ms = std::clamp<std::int64_t>(options.deadline().seconds(), 0, 3600) * 1000 +
           options.deadline().nanos() / 1'000'000;
    } else if (options.has_deadline_21_10_0()) {
      ms = std::clamp<std::int64_t>(options.deadline_21_10_0().seconds(), 0, ms / 1000) * 1000 -
           static_cast<std::int64_t>(clock::MiddleMs(shared_.world.WallNow()));
    }
    const Instant usual = DeadlineOf(shared_, stream_.context());
    // A client's clock may be wrong: what is over by it has a moment all the same.
    const auto left = std::chrono::milliseconds(std::clamp<std::int64_t>(ms, 100, 3'600'000));
    return std::min(usual, shared_.world.Now() + left);
  }

  Task<void> AppendOne(BatchAppendReq last, Gathered batch) {
    BatchAppendResp answer;
    *answer.mutable_correlation_id() = last.correlation_id();
    *answer.mutable_stream_identifier() = batch.options.stream_identifier();
    const GrpcStatus refusal = co_await Do(&batch, &answer);
    if (refusal.code != GrpcCode::kOk) {
      SetRefusal(refusal, shared_.options.append_bytes_max, answer);
    }
    answers_.push_back(answer.SerializeAsString());
    --running_;
    changed_.NotifyAll();
  }

  Task<GrpcStatus> Do(Gathered* batch, BatchAppendResp* answer) {
    const std::string name = batch->options.stream_identifier().stream_name();
    if (!batch->valid) co_return Malformed("event");
    if (batch->bytes > shared_.options.append_bytes_max) {
      co_return AppendTooLarge(shared_.options.append_bytes_max);
    }
    if (batch->refused) co_return StatusOf(*batch->refused);
    const auto user = co_await Permit(&shared_, &stream_.context(), access::kWrite, name);
    if (!user) co_return user.error();
    events::Request request = RequestBy(user->user);
    events::Write& write = *request.mutable_append()->add_writes();
    write = std::move(batch->write);
    write.set_stream(name);
    write.set_expected(ExpectedBy(batch->options));
    const auto reply = co_await Ask(&shared_, std::move(request), DeadlineOfBatch(batch->options));
    if (!reply) co_return StatusOf(reply.error());
    if (reply->has_conflict()) {
      SetConflict(reply->conflict(), *answer);
      co_return GrpcStatus{};
    }
    BatchAppendResp::Success& success = *answer->mutable_success();
    success.set_current_revision(reply->revisions(0));
    success.mutable_position()->set_commit_position(reply->position());
    success.mutable_position()->set_prepare_position(reply->position());
    co_return GrpcStatus{};
  }

  Task<void> SendAnswers() {
    for (;;) {
      while (!answers_.empty()) {
        std::string answer = std::move(answers_.front());
        answers_.pop_front();
        sending_ = true;
        co_await stream_.Send(std::move(answer));
        sending_ = false;
        changed_.NotifyAll();
      }
      co_await changed_.Wait();
    }
  }

  Shared& shared_;
  net::GrpcStream& stream_;
  std::map<std::string, Gathered> gathered_;  // by correlation id
  std::deque<std::string> answers_;
  std::size_t running_ = 0;
  bool sending_ = false;
  runtime::Notification changed_;
  runtime::Scope scope_;  // last: its tasks refer to all of the above
};

Task<GrpcStatus> BatchAppend(Shared* shared, net::GrpcStream* stream) {
  Batches batches(*shared, *stream);
  GrpcStatus status = co_await batches.Run();
  co_return status;
}

// ---- Delete and Tombstone

/// What is refused, or nothing to do, before anything is written: by the stream as it is.
std::optional<GrpcStatus> Judge(const std::string& name, const events::StreamState& state,
                                std::int64_t expected, bool tombstone) {
  const std::int64_t last = static_cast<std::int64_t>(state.next()) - 1;
  if (state.tombstone()) return Deleted(name);
  if (last < 0) {
    if (tombstone && expected < 0 && expected != events::kAStream) return std::nullopt;
    return WrongVersion(name, expected, -1);
  }
  if (!state.deleted() || tombstone) return std::nullopt;
  if (expected == events::kAStream) return Deleted(name);
  if (expected >= 0 && expected != last) return WrongVersion(name, expected, last);
  return GrpcStatus{};
}

Task<net::GrpcReply> End(Shared* shared, const net::GrpcContext* context, std::string bytes,
                         bool tombstone) {
  DeleteReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("DeleteReq"));
  const std::string name = asked.options().stream_identifier().stream_name();
  const auto user = co_await Permit(shared, context, access::kWrite, name);
  if (!user) co_return std::unexpected(user.error());
  const Instant deadline = DeadlineOf(*shared, *context);
  const std::int64_t expected = ExpectedBy(asked.options());
  events::Request look;
  look.mutable_read()->set_stream(name);
  look.mutable_read()->set_count(1);
  const auto there = co_await Ask(shared, std::move(look), deadline);
  if (!there) co_return std::unexpected(StatusOf(there.error()));
  DeleteResp answer;
  if (const auto judged = Judge(name, there->state(), expected, tombstone)) {
    if (judged->code != GrpcCode::kOk) co_return std::unexpected(*judged);
    answer.mutable_no_position();
    co_return answer.SerializeAsString();
  }
  events::Request request = RequestBy(user->user);
  events::AddRemoval(name, expected, tombstone, events::NewId(shared->world.random()),
                     *request.mutable_append());
  const auto reply = co_await Ask(shared, std::move(request), deadline);
  if (!reply) co_return std::unexpected(StatusOf(reply.error()));
  if (reply->conflict().tombstone()) co_return std::unexpected(Deleted(name));
  if (reply->has_conflict()) {
    co_return std::unexpected(WrongVersion(name, expected, reply->conflict().current()));
  }
  answer.mutable_position()->set_commit_position(reply->position());
  answer.mutable_position()->set_prepare_position(reply->position());
  co_return answer.SerializeAsString();
}

}  // namespace

void RegisterAppends(Shared& shared, net::GrpcMethods& methods) {
  const std::string service = "/event_store.client.streams.Streams/";
  methods.Streaming(service + "Append",
                    [&shared](net::GrpcStream& stream) { return Append(&shared, &stream); });
  methods.Streaming(service + "BatchAppend",
                    [&shared](net::GrpcStream& stream) { return BatchAppend(&shared, &stream); });
  for (const bool tombstone : {false, true}) {
    methods.Unary(service + (tombstone ? "Tombstone" : "Delete"),
                  [&shared, tombstone](const net::GrpcContext& context, std::string bytes) {
                    return End(&shared, &context, std::move(bytes), tombstone);
                  });
  }
}

}  // namespace coterie::door::kurrent
