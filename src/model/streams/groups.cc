// Commands about what the default keyspace has beside records: the list of streams, producers'
// numbers, and groups that consume.
#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "model/streams/applier.h"
#include "model/streams/layout.h"
#include "model/streams/mutants.h"

namespace coterie::streams {

namespace {
constexpr std::size_t kRemovalsKept = 10'000;
constexpr std::int32_t kProducerEpochMax = std::numeric_limits<std::int16_t>::max() - 1;
}  // namespace

void Applier::PutStream(Stream stream, LogIndex index) {
  stream.set_version(index.value);
  state_.shard.set_streams(index.value);
  Put(layout::Key(layout::kStreams, stream.name()), stream);
  const std::string name = stream.name();
  Stream& known = state_.streams[name];
  state_.changes.erase(known.version());
  state_.changes.emplace(index.value, name);
  known = std::move(stream);
}

Result<Reply> Applier::Run(CreateStream& create, LogIndex index) {
  const std::string& name = create.stream().name();
  if (state_.streams.contains(name)) return Refused(ErrorCode::kStreamExists, name);
  if (state_.streams.size() >= kStreamsMax) {
    return Refused(ErrorCode::kOverloaded, "there are as many streams as there may be");
  }
  Reply reply;
  reply.set_version(index.value);
  PutStream(std::move(*create.mutable_stream()), index);
  return reply;
}

Result<Reply> Applier::Run(const ChangeStream& change, LogIndex index) {
  const auto found = state_.streams.find(change.name());
  if (found == state_.streams.end()) return Refused(ErrorCode::kNoStream, change.name());
  Stream stream = found->second;
  if (change.partitions() != 0 && change.partitions() < stream.partitions()) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("'{}' has {} partitions, and cannot have fewer.", change.name(),
                               stream.partitions()));
  }
  if (change.partitions() != 0) stream.set_partitions(change.partitions());
  std::map<std::string, std::string> settings;
  for (const Setting& one : stream.settings()) settings[one.name()] = one.value();
  for (const Setting& one : change.settings()) settings[one.name()] = one.value();
  stream.clear_settings();
  for (const auto& [name, value] : settings) {
    if (value.empty()) continue;
    Setting& one = *stream.add_settings();
    one.set_name(name);
    one.set_value(value);
  }
  PutStream(std::move(stream), index);
  Reply reply;
  reply.set_version(index.value);
  return reply;
}

Result<Reply> Applier::Run(const RemoveStream& remove, LogIndex index) {
  const auto found = state_.streams.find(remove.name());
  if (found == state_.streams.end()) return Refused(ErrorCode::kNoStream, remove.name());
  state_.changes.erase(found->second.version());
  state_.streams.erase(found);
  Delete(layout::Key(layout::kStreams, remove.name()));
  state_.shard.set_streams(index.value);
  state_.removals.emplace_back(index.value, remove.name());
  if (state_.removals.size() > kRemovalsKept) {
    state_.removals_from = state_.removals.front().first;
    state_.removals.pop_front();
  }
  Reply reply;
  reply.set_version(index.value);
  return reply;
}

// A place in the log is given once.
Result<Reply> Applier::Run(const NewProducer& producer, LogIndex index) {
  Reply reply;
  reply.set_producer(static_cast<std::int64_t>(index.value));
  if (producer.name().empty()) return reply;
  const std::string key = layout::Key(layout::kNames, producer.name());
  COT_ASSIGN(std::optional<NamedProducer> known, Get<NamedProducer>(key));
  if (known && known->epoch() < kProducerEpochMax) {
    known->set_epoch(known->epoch() + 1);
  } else {
    known.emplace().set_id(reply.producer());
  }
  Put(key, *known);
  reply.set_producer(known->id());
  reply.set_producer_epoch(known->epoch());
  return reply;
}

Result<Reply> Applier::Run(WriteGroup& write, LogIndex index) {
  const std::string key = layout::GroupKey(layout::kGroups, write.group());
  COT_ASSIGN(const std::optional<GroupRecord> known, Get<GroupRecord>(key));
  const bool newest = (known ? known->version() : 0) == write.version();
  if (!newest && !COT_STREAMS_MUTANT(kOldGroupsWin)) {
    return Refused(ErrorCode::kContended, write.group());
  }
  Reply reply;
  if (write.value().empty()) {
    Delete(key);
    return reply;
  }
  GroupRecord record;
  record.set_version(index.value);
  record.set_value(std::move(*write.mutable_value()));
  Put(key, record);
  reply.set_version(index.value);
  return reply;
}

Result<Reply> Applier::Run(CommitPositions& commit, LogIndex index, std::uint64_t at_ms) {
  constexpr std::uint64_t kNewest = ~std::uint64_t{0};
  constexpr unsigned kPendingBits = 16;  // for the offsets that are sent between two entries
  const std::string group = layout::GroupKey(layout::kPositions, commit.group());
  for (Position& position : *commit.mutable_positions()) {
    std::string key = group + layout::PartitionName(position.partition());
    if (position.sequence() == kNewest) {
      position.set_sequence(index.value << kPendingBits);
    } else if (position.sequence() != 0) {
      COT_ASSIGN(const auto stored, Get<Position>(key));
      if (stored && stored->sequence() >= position.sequence()) continue;
    }
    position.clear_partition();
    position.set_committed_ms(static_cast<std::int64_t>(at_ms));
    if (COT_STREAMS_MUTANT(kLosePositions) && at_ms % 4 == 0) continue;
    if (position.offset() < 0) {
      Delete(std::move(key));
    } else {
      Put(std::move(key), position);
    }
  }
  return Reply();
}

Result<Reply> Applier::Run(const ExpirePositions& expire, std::uint64_t at_ms) {
  const std::string key = layout::GroupKey(layout::kGroups, expire.group());
  COT_ASSIGN(std::optional<GroupRecord> row, Get<GroupRecord>(key));
  if ((row ? row->version() : 0) != expire.version()) return Reply();
  if (row && row->empty_ms() == 0) {
    row->set_empty_ms(at_ms);
    Put(key, *row);
  }
  const std::uint64_t before_ms = at_ms - std::min(at_ms, expire.retention_ms());
  if (row && row->empty_ms() >= before_ms) return Reply();
  const std::string prefix = layout::GroupKey(layout::kPositions, expire.group());
  const auto at = engine_.Iterate(prefix, layout::AfterGroup(prefix));
  bool keeps_some = false;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    Position position;
    if (!position.ParseFromArray(at->value().data(), static_cast<int>(at->value().size())))
      return Fail(ErrorCode::kCorruptState, "streams: position");
    if (std::cmp_less(position.committed_ms(), before_ms)) {
      Delete(std::string(at->key()));
    } else {
      keeps_some = true;
    }
  }
  COT_TRY(at->status());
  if (row && !keeps_some) Delete(key);
  return Reply();
}

Result<Reply> Applier::Run(const ForgetProducerName& forget) {
  const std::string key = layout::Key(layout::kNames, forget.name());
  COT_ASSIGN(const auto known, Get<NamedProducer>(key));
  if (known && known->id() == forget.last().id() && known->epoch() == forget.last().epoch())
    Delete(key);
  return Reply();
}

}  // namespace coterie::streams
