#include "model/streams/store.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"
#include "model/streams/import.h"
#include "model/streams/layout.h"

namespace coterie::streams {

namespace {

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

/// Calls `take` for every record of a space, without its first byte.
template <class Record, class Take>
Status LoadAll(const storage::Engine& engine, char space, const Take& take) {
  const auto at =
      engine.Iterate(std::string(1, space), std::string(1, static_cast<char>(space + 1)));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    Record record;
    if (!record.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("streams: record");
    }
    take(std::string(at->key().substr(1)), std::move(record));
  }
  return at->status();
}

}  // namespace

Status Store::Load(storage::Engine& engine) {
  engine_ = &engine;
  state_ = {};
  tail_.Clear();
  opened_.Clear();
  for (const auto& held : recorded_ends_) {
    if (const auto ends = held.lock()) ends->complete = false;
  }
  COT_ASSIGN(const auto bytes, engine.Get(std::string(1, layout::kMeta)));
  if (bytes && !state_.shard.ParseFromString(*bytes)) return Corrupt("streams: meta record");
  COT_TRY(LoadAll<PartitionRecord>(
      engine, layout::kPartitions, [this](std::string name, PartitionRecord partition) {
        state_.partitions.emplace(std::move(name), std::move(partition));
      }));
  COT_TRY(LoadAll<Stream>(engine, layout::kStreams, [this](std::string name, Stream stream) {
    const std::uint64_t version = stream.version();
    state_.changes.emplace(version, name);
    state_.streams.emplace(std::move(name), std::move(stream));
  }));
  COT_TRY(LoadQueues(*engine_, state_));
  state_.removals_from = state_.shard.streams();
  if (streams_changed_) streams_changed_();
  return Ok();
}

Status LoadQueues(const storage::Engine& engine, State& state) {
  COT_TRY(LoadAll<QueueRecord>(engine, layout::kQueues, [&](std::string key, QueueRecord one) {
    state.queues[layout::kQueues + std::move(key)].record = std::move(one);
  }));
  return LoadAll<DeliveryRecord>(engine, layout::kGiven, [&](std::string key, DeliveryRecord one) {
    const std::int64_t offset = layout::OffsetOf(key);
    key.resize(key.size() - sizeof offset);
    state.queues[layout::kQueues + std::move(key)].given.Put(
        offset, {one.receipt(), one.count(), one.until_ms()});
    ++state.given;
  });
}

std::uint64_t Store::bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [name, partition] : state_.partitions) {
    bytes += partition.written() - partition.dropped();
  }
  return bytes;
}

bool Store::Adds(std::string_view command) const {
  if (ReadAppend(command)) return true;
  Request request;
  if (!request.ParseFromArray(command.data(), static_cast<int>(command.size()))) return true;
  return request.has_create_stream();
}

Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Store::Apply(
    std::span<const Command> commands, LogIndex upto, Term upto_term) {
  COT_ASSERT(engine_ != nullptr && applied() <= upto);
  std::vector<std::unique_ptr<model::StateMachine::Answer>> answers;
  answers.reserve(commands.size());
  const std::pair last(upto, upto_term);
  const std::uint64_t streams = state_.shard.streams();
  Applier applier(*engine_, state_, tail_);
  Request request;
  for (const Command& command : commands) {
    const auto append = ReadAppend(command.payload);
    const auto import = ReadImport(command.payload);
    const bool parsed = append || import;
    const auto size = static_cast<int>(command.payload.size());
    if (!parsed && !request.ParseFromArray(command.payload.data(), size))
      return Corrupt("streams: command");
    if (!parsed && !answers.empty() && Applier::IsFirst(request)) break;
    if (!parsed && (request.has_replace_batch() || request.has_compact_batches())) opened_.Clear();
    if (!parsed && request.has_end_transaction()) RecordEnd(request);
    std::tie(upto, upto_term) = std::pair(command.index, command.term);
    COT_ASSIGN(Reply reply, append
                                ? applier.Run(*append, command.Share(append->batch), command.term)
                            : import ? applier.Run(*import, command.term)
                                     : applier.Run(request, command.index, command.term));
    answers.push_back(command.answer_wanted ? std::make_unique<streams::Answer>(std::move(reply))
                                            : nullptr);
  }
  if (answers.size() == commands.size()) std::tie(upto, upto_term) = last;
  state_.shard.set_index(upto.value);
  state_.shard.set_term(upto_term.value);
  storage::Batch batch = applier.Finish();
  batch.Put(std::string(1, layout::kMeta), state_.shard.SerializeAsString());
  COT_TRY(engine_->WriteShared(std::move(batch), applier.TakeRests()));
  if (changed_) {
    for (const std::string& partition : applier.changed()) changed_(partition);
  }
  if (streams_changed_ && state_.shard.streams() != streams) streams_changed_();
  return answers;
}

std::shared_ptr<const TransactionEnds> Store::RecordEnds() const {
  std::erase_if(recorded_ends_, [](const auto& held) { return held.expired(); });
  auto ends = std::make_shared<TransactionEnds>();
  recorded_ends_.emplace_back(ends);
  return ends;
}

void Store::RecordEnd(const Request& command) {
  std::erase_if(recorded_ends_, [](const auto& held) { return held.expired(); });
  if (recorded_ends_.empty()) return;
  const PartitionRecord* const partition = FindPartition(command.partition());
  if (partition == nullptr) return;
  const EndTransaction& end = command.end_transaction();
  const auto open =
      std::ranges::find(partition->open(), end.producer(), &OpenTransaction::producer);
  if (open == partition->open().end()) return;
  for (const auto& held : recorded_ends_) {
    held.lock()->all.push_back({layout::PartitionName(command.partition()), end.producer(),
                                end.decision(), open->first()});
  }
}

const PartitionRecord* Store::FindPartition(const Partition& partition) const {
  const auto found = state_.partitions.find(layout::PartitionName(partition));
  return found == state_.partitions.end() ? nullptr : &found->second;
}

Result<Reply> Store::Read(const Request& request) const {
  COT_ASSERT(engine_ != nullptr);
  switch (request.ask_case()) {
    case Request::kFetch:
      return ReadFrom(request.partition(), request.fetch());
    case Request::kFindTime:
      return Find(request.partition(), request.find_time());
    case Request::kReadPositions:
      return ReadPositionsOf(request.read_positions().group());
    case Request::kListGroups:
      return PageOfGroups(request.list_groups().after());
    case Request::kListStreams:
      return PageOfStreams(request.list_streams());
    case Request::kReadDead:
      return ReadDeadOf(request.partition(), request.read_dead());
    case Request::kReadQueues:
      return ReadQueuesOf(request.partition());
    case Request::kReadExtent: {
      Reply reply;
      reply.set_version(state_.shard.streams());
      if (const PartitionRecord* const partition = FindPartition(request.partition())) {
        reply.set_start(partition->start());
        reply.set_stable(StableOf(*partition));
        reply.set_end(partition->end());
      }
      return reply;
    }
    case Request::kReadGroup: {
      Reply reply;
      COT_ASSIGN(const auto bytes,
                 engine_->Get(layout::GroupKey(layout::kGroups, request.read_group().group())));
      GroupRecord record;
      if (bytes && !record.ParseFromString(*bytes)) return Corrupt("streams: group");
      reply.set_version(record.version());
      reply.set_time_ms(static_cast<std::int64_t>(record.empty_ms()));
      reply.set_value(std::move(*record.mutable_value()));
      return reply;
    }
    default:
      return Fail(ErrorCode::kUnimplemented, "a request of a stream shard");
  }
}

}  // namespace coterie::streams
