#include "model/events/store.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <tuple>

#include "base/assert.h"
#include "model/events/applier.h"
#include "model/events/layout.h"
#include "model/events/sealing.h"

namespace coterie::events {

namespace {

/// Replaces `request`, which is in an arena. If it was an append, the memory of its events is used
/// again; Request::Clear would drop it.
Status ParseCommand(std::string_view bytes, Request& request) {
  Append* const previous = request.unsafe_arena_release_append();
  request.Clear();
  if (previous != nullptr) {
    previous->Clear();
    request.unsafe_arena_set_allocated_append(previous);
  }
  google::protobuf::io::ArrayInputStream in(bytes.data(), static_cast<int>(bytes.size()));
  if (!request.MergeFromBoundedZeroCopyStream(&in, static_cast<int>(bytes.size()))) {
    return Fail(ErrorCode::kCorruptState, "events: command");
  }
  // Every append has a write. So this is the previous one, and the command is of a newer version.
  if (request.has_append() && request.append().writes().empty()) request.clear_append();
  return Ok();
}

}  // namespace

Status Store::Load(storage::Engine& engine) {
  engine_ = &engine;
  shard_ = {};
  COT_ASSIGN(const auto bytes, engine.Get(std::string(1, layout::kMeta)));
  if (bytes && !shard_.ParseFromString(*bytes)) {
    return Fail(ErrorCode::kCorruptState, "events: meta record");
  }
  COT_TRY(LoadImport());
  delivered_ = {};
  COT_TRY(streams::LoadQueues(engine, delivered_));
  if (changed_) changed_({.everything = true});
  return Ok();
}

bool Store::Adds(std::string_view command) const {
  Request request;
  if (!request.ParseFromArray(command.data(), static_cast<int>(command.size()))) return true;
  // Who deletes streams makes room.
  const auto removes = [](const Write& write) { return write.removal() != Write::NOTHING; };
  return request.has_put_subscription() || request.has_snapshot() ||
         (request.has_append() && !std::ranges::all_of(request.append().writes(), removes));
}

Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Store::Apply(
    std::span<const Command> commands, LogIndex upto, Term upto_term) {
  COT_ASSERT(engine_ != nullptr && applied() <= upto);
  std::vector<std::unique_ptr<model::StateMachine::Answer>> answers;
  answers.reserve(commands.size());
  const std::pair last(upto, upto_term);
  Applier applier(*engine_, shard_, delivered_);
  Changes changes;
  // An arena saves four allocations for each event.
  alignas(std::max_align_t) std::array<char, 4096> first_block;
  google::protobuf::Arena arena(first_block.data(), first_block.size());
  Request& request = *google::protobuf::Arena::CreateMessage<Request>(&arena);
  for (const Command& command : commands) {
    if (const auto part = DecodeImport(command.payload)) {
      if (!answers.empty()) break;  // it comes alone
      COT_ASSIGN(Reply reply, Import(*part, command));
      answers.push_back(std::make_unique<events::Answer>(std::move(reply)));
      if (changed_) changed_({.everything = true});
      return answers;
    }
    COT_TRY(ParseCommand(command.payload, request));
    if (!answers.empty() && Applier::IsFirst(request)) break;
    std::tie(upto, upto_term) = std::pair(command.index, command.term);
    changes.everything = changes.everything || request.has_put_subscription();
    if (request.has_group())
      changes.groups.push_back(layout::GroupKey(request.group().stream(), request.group().group()));
    COT_ASSIGN(Reply reply, import_.running() ? Result<Reply>(Refused(ErrorCode::kBeingRestored))
                                              : applier.Run(request, command.index, command.term));
    answers.push_back(command.answer_wanted ? std::make_unique<events::Answer>(std::move(reply))
                                            : nullptr);
  }
  if (answers.size() == commands.size()) std::tie(upto, upto_term) = last;
  shard_.set_index(upto.value);
  shard_.set_term(upto_term.value);
  storage::Batch batch = applier.Finish();
  batch.Put(std::string(1, layout::kMeta), shard_.SerializeAsString());
  COT_TRY(engine_->Write(std::move(batch)));
  removed_events_ += applier.removed_events();
  if (watched_) changes.streams = applier.ChangedStreams();
  if (changed_ && !commands.empty()) changed_(changes);
  return answers;
}

Result<StreamRecord> Store::StreamOf(const std::string& name) const {
  COT_ASSIGN(const auto bytes, engine_->Get(layout::NameKey(layout::kStreams, name)));
  StreamRecord stream;
  if (bytes && !stream.ParseFromString(*bytes)) {
    return Fail(ErrorCode::kCorruptState, "events: stream");
  }
  return stream;
}

Result<std::optional<Reply>> Store::FindUnsealed(const Request& command) const {
  return AskToSeal(shard_, command.has_snapshot() ? command.snapshot() : command.append(),
                   [this](const std::string& name) { return StreamOf(name); });
}

Result<Reply> Store::Read(const Request& request) const {
  COT_ASSERT(engine_ != nullptr);
  if (import_.running()) return Fail(ErrorCode::kBeingRestored);
  const auto answer = [&]() -> Result<Reply> {
    switch (request.ask_case()) {
      case Request::kRead:
        return request.read().stream().empty() ? ReadAll(request.read())
                                               : ReadStream(request.read());
      case Request::kFindTime: {
        COT_ASSIGN(const std::uint64_t position, PositionAtTime(request.find_time().at_ms()));
        Reply reply;
        reply.set_position(position);
        return reply;
      }
      case Request::kReadLast:
        return LastOfEach(request.read_last());
      case Request::kVerify:
        return VerifyFrom(request.verify());
      case Request::kListStreams:
        return PageOfStreams(request.list_streams());
      case Request::kListSubscriptions:
        return AllSubscriptions(request.list_subscriptions());
      default:
        return Fail(ErrorCode::kUnimplemented, "a request of a keyspace of events");
    }
  };
  COT_ASSIGN(Reply reply, answer());
  reply.set_head(shard_.last());
  reply.set_newest_ms(shard_.newest_ms());
  return reply;
}

}  // namespace coterie::events
