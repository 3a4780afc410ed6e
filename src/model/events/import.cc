#include "model/events/import.h"

#include <utility>
#include <vector>

#include "base/coding.h"
#include "model/events/applier.h"
#include "model/events/layout.h"
#include "model/events/store.h"
#include "model/streams/layout.h"

namespace coterie::events {

namespace {
// No protobuf message begins so: a program that does not know it stops at it.
constexpr char kImport = 1;
constexpr char kLast = 1;
constexpr std::size_t kHeadMax = 16;

template <class Record>
bool Parses(std::string_view bytes, Record&& record) {
  return record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

/// A command must not leave what nobody can read.
bool IsSound(std::string_view key, std::string_view value) {
  switch (key.empty() ? '\0' : key.front()) {
    case layout::kMeta:
      return key.size() == 1 && Parses(value, ShardRecord());
    case layout::kEvents:
      return key.size() == 9 && Parses(value, EventRecord());
    case layout::kStreams:
      return Parses(value, StreamRecord());
    case layout::kSnapshots:
      return Parses(value, Event());
    case layout::kSubscriptions:
      return Parses(value, SubscriptionRecord());
    case streams::layout::kPartitions:
      return Parses(value, streams::PartitionRecord());
    case streams::layout::kQueues:
      return Parses(value, streams::QueueRecord());
    case streams::layout::kGiven:
    case streams::layout::kDead:
    case streams::layout::kPostponed:
      return key.size() > 9 && Parses(value, streams::DeliveryRecord());
    case layout::kPlaces:
    case layout::kIds:
      return key.size() > 9 && value.size() == 8;
    case layout::kProducers:
      return key.size() == 9 && value.size() == 8;
    case layout::kAging:
    case layout::kTrimmed:
      return value.empty();
    default:
      return false;
  }
}
}  // namespace

std::string EncodeImport(const ImportPart& part) {
  std::string command;
  command.reserve(kHeadMax + part.rows.size());
  command += kImport;
  command += part.last ? kLast : '\0';
  PutFixed64(command, part.id);
  return command.append(part.rows);
}

std::optional<ImportPart> DecodeImport(std::string_view command) {
  if (command.size() < 2 || command.front() != kImport) return std::nullopt;
  ImportPart part{.last = command[1] == kLast};
  command.remove_prefix(2);
  const auto id = GetFixed64(command);
  if (!id || *id == 0) return std::nullopt;
  part.id = *id;
  part.rows = command;
  return part;
}

Status Store::LoadImport() {
  import_ = {};
  COT_ASSIGN(const auto bytes, engine_->Get(std::string(1, layout::kImports)));
  if (!bytes) return Ok();
  std::string_view in = *bytes;
  const auto id = GetFixed64(in);
  if (!id || in.size() != 1) return Fail(ErrorCode::kCorruptState, "events: import");
  import_ = {*id, in.front() == kLast};
  return Ok();
}

/// Giving a part again does no harm.
Status Store::Judge(const ImportPart& part) const {
  if (import_.id == part.id) return Ok();
  if (import_.running()) return Fail(ErrorCode::kBeingRestored);
  return shard_.slots() == 0 ? Ok() : Status(Fail(ErrorCode::kNotEmpty));
}

Result<Reply> Store::Import(const ImportPart& part, const Command& command) {
  storage::Batch batch;
  ShardRecord shard = shard_;
  Status may = Judge(part);
  const bool writes = may && (import_.id != part.id || !import_.done);
  for (std::string_view rows = part.rows; writes && may && !rows.empty();) {
    const auto key = GetLengthPrefixed(rows);
    const auto value = key ? GetLengthPrefixed(rows) : std::nullopt;
    if (!value || !IsSound(*key, *value)) {
      may = Fail(ErrorCode::kMalformed, "rows of a backup");
    } else if (key->front() == layout::kMeta) {
      (void)Parses(*value, shard);
    } else {
      batch.Put(std::string(*key), std::string(*value));
    }
  }
  if (!may) {
    batch.Clear();
  } else if (writes) {
    shard_ = std::move(shard);
    import_ = {part.id, part.last};
    std::string state;
    PutFixed64(state, import_.id);
    state += import_.done ? kLast : '\0';
    batch.Put(std::string(1, layout::kImports), std::move(state));
  }
  shard_.set_index(command.index.value);
  shard_.set_term(command.term.value);
  batch.Put(std::string(1, layout::kMeta), shard_.SerializeAsString());
  COT_TRY(engine_->Write(std::move(batch)));
  if (may && writes && part.last) COT_TRY(Load(*engine_));
  return may ? Reply() : Refused(may.error().code, may.error().message);
}

}  // namespace coterie::events
