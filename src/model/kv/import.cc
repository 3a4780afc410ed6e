#include "model/kv/import.h"

#include <utility>
#include <vector>

#include "base/coding.h"
#include "model/kv/apply.h"
#include "model/kv/erasing_import.h"
#include "model/redis/keys/key_record.h"
#include "storage/backup_block.h"

namespace coterie::kv {
namespace {

// Field 7 of Command, as bytes: a program that does not know it stops at it, as at any other.
constexpr char kImportTag = 7 << 3 | 2;
constexpr char kLast = 1;
constexpr Revision kFresh = 1;

std::string EncodeImportAs(char role, const ImportPart& part) {
  std::string body;
  body.push_back(role);
  PutFixed64(body, part.id);
  PutVarint(body, static_cast<std::uint64_t>(part.revision));
  body += part.records;
  std::string command(1, kImportTag);
  PutLengthPrefixed(command, body);
  return command;
}

}  // namespace

std::string EncodeImport(const ImportPart& part) {
  return EncodeImportAs(part.last ? kLast : '\0', part);
}

std::string EncodeErasureStep(ErasureStep step, std::uint64_t id, std::int64_t seen_revision) {
  return EncodeImportAs(static_cast<char>(step),
                        {.id = id, .revision = seen_revision, .records = {}});
}

std::optional<ErasureStep> ErasureStepOf(std::string_view command) {
  command.remove_prefix(1);
  const std::string_view body = GetLengthPrefixed(command).value_or("");
  for (const ErasureStep step : {ErasureStep::kFreeze, ErasureStep::kErase, ErasureStep::kThaw}) {
    if (body.starts_with(static_cast<char>(step))) return step;
  }
  return std::nullopt;
}

Status CheckNotErased(const StoreState& state, std::int64_t revision) {
  const bool erased = state.import.running() && !state.frozen && !state.redis_model() &&
                      state.meta.revision > kFresh;
  // Only the restore itself reads above the store's revision.
  if (!erased || revision > state.meta.revision) return Ok();
  return Fail(ErrorCode::kBeingRestored, "It cannot be read until a restore with --replace ends.");
}

std::optional<ImportPart> DecodeImport(std::string_view command) {
  if (command.empty() || command.front() != kImportTag) return std::nullopt;
  command.remove_prefix(1);
  auto in = GetLengthPrefixed(command);
  if (!in || !command.empty() || in->empty()) return std::nullopt;
  ImportPart part{.last = in->front() == kLast};
  in->remove_prefix(1);
  const auto id = GetFixed64(*in);
  const auto revision = id ? GetVarint(*in) : std::nullopt;
  if (!revision || *id == 0) return std::nullopt;
  part.id = *id;
  part.revision = static_cast<Revision>(*revision);
  part.records = *in;
  return part;
}

std::string EncodeImportState(const ImportState& state) {
  std::string out;
  PutFixed64(out, state.id);
  out.push_back(state.done ? 1 : 0);
  return out;
}

std::optional<ImportState> ParseImportState(std::string_view bytes) {
  const auto id = GetFixed64(bytes);
  if (!id || bytes.size() != 1) return std::nullopt;
  return ImportState{*id, bytes.front() == 1};
}

std::string EncodeImportedLease(const ImportedLease& lease) {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(lease.id));
  PutVarint(out, static_cast<std::uint64_t>(lease.ttl_seconds));
  return out;
}

std::optional<ImportedLease> ParseImportedLease(std::string_view bytes) {
  const auto id = GetVarint(bytes);
  const auto ttl = id ? GetVarint(bytes) : std::nullopt;
  if (!ttl || !bytes.empty() || *id == 0) return std::nullopt;
  return ImportedLease{static_cast<std::int64_t>(*id), static_cast<std::int64_t>(*ttl)};
}

namespace {

/// All of a part, checked: a command that is refused has changed nothing.
struct Parsed {
  std::vector<ImportedLease> leases;
  std::vector<mvccpb::KeyValue> keys;
};

bool IsSound(const mvccpb::KeyValue& kv, Revision revision, bool redis_model) {
  const bool from_switch = redis_model && kv.key() == redis::ordered::LayoutRecord();
  return !kv.key().empty() && kv.create_revision() >= (from_switch ? kFresh : kFresh + 1) &&
         kv.create_revision() <= kv.mod_revision() && kv.mod_revision() <= revision &&
         kv.version() > 0;
}

std::optional<Parsed> Parse(const ImportPart& part, bool redis_model) {
  Parsed parsed;
  for (std::string_view records = part.records; !records.empty();) {
    const auto record = storage::NextRecord(records);
    if (!record) return std::nullopt;
    if (record->kind == storage::BackupKind::kLease) {
      const auto lease = ParseImportedLease(record->bytes);
      if (!lease) return std::nullopt;
      if (!redis_model) parsed.leases.push_back(*lease);
      continue;
    }
    if (record->kind != storage::BackupKind::kKeyValue) return std::nullopt;
    mvccpb::KeyValue& kv = parsed.keys.emplace_back();
    const auto size = static_cast<int>(record->bytes.size());
    if (!kv.ParseFromArray(record->bytes.data(), size) ||
        !IsSound(kv, part.revision, redis_model)) {
      return std::nullopt;
    }
  }
  return parsed;
}

}  // namespace

void Applier::EraseLayout() {
  writer_.DeleteRecord(layout::KeyRecord(redis::ordered::LayoutRecord(), kFresh));
  writer_.state().redis.totals = {};
  ReplaceTable(writer_.state(), kFresh, /*none_stored=*/false);
}

Result<Applier::Response> Applier::Apply(ErasureStep step, const ImportPart& part) {
  StoreState& state = writer_.state();
  if (state.redis_model())
    return Fail(ErrorCode::kInvalidArgument, "a keyspace of the Redis model cannot be erased");
  const bool own = state.import.id == part.id;
  bool erases = false;
  switch (step) {
    case ErasureStep::kFreeze:
      if (own) break;
      if (state.meta.compacted > part.revision)
        return Fail(ErrorCode::kBeingRestored, "Another restore or a compaction came first.");
      erases = state.import.running() && !state.frozen;
      state.frozen = !erases;
      state.import = {part.id, false};
      break;
    case ErasureStep::kErase:
      if (!own || state.import.done)
        return Fail(ErrorCode::kBeingRestored, "Another restore has taken over.");
      erases = std::exchange(state.frozen, false);
      break;
    case ErasureStep::kThaw:
      if (!own || (state.import.running() && !state.frozen)) return Fail(ErrorCode::kBeingRestored);
      state.frozen = false;
      state.import.done = true;
      break;
  }
  writer_.NoteImport();
  if (state.frozen) {
    writer_.PutRecord(std::string(kFrozenRecord), {});
  } else {
    writer_.DeleteRecord(std::string(kFrozenRecord));
  }
  const Revision before = state.meta.revision;
  if (erases) writer_.EraseAll(before == kFresh ? kFresh : before + kStepPastWatchers);
  etcdserverpb::CompactionResponse response;
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

/// Errors: kNotEmpty, kBeingRestored (another backup is half in), kMalformed. Giving a part again
/// does no harm.
Result<Applier::Response> Applier::Apply(const ImportPart& part, LogIndex index) {
  StoreState& state = writer_.state();
  etcdserverpb::CompactionResponse response;
  if (state.import.id == part.id && state.import.done) {
    response.mutable_header()->set_revision(writer_.current());
    return response;
  }
  const bool fresh = state.meta.revision == kFresh && state.leases.all().empty();
  if (!state.import.running() && !fresh) {
    return Fail(ErrorCode::kNotEmpty, "the keyspace has been written to");
  }
  if (state.frozen || (state.import.running() && state.import.id != part.id)) {
    return Fail(ErrorCode::kBeingRestored, "from another backup");
  }
  const auto parsed = Parse(part, state.redis_model());
  if (!parsed) return Fail(ErrorCode::kMalformed, "records of a backup");
  if (state.redis_model() && !state.import.running()) EraseLayout();
  const bool repeatable = state.redis_model() && state.import.running();
  state.import = {part.id, part.last};
  for (const ImportedLease& lease : parsed->leases) {
    if (state.leases.Find(lease.id) == nullptr) {
      writer_.GrantLease(lease.id, lease.ttl_seconds, index);
    }
  }
  for (const mvccpb::KeyValue& kv : parsed->keys) {
    if (repeatable) {  // it must not be counted twice
      COT_ASSIGN(const auto stored, writer_.history().VersionAt(kv.key(), kv.mod_revision()));
      if (stored) continue;
    }
    writer_.Import(kv.key(),
                   {.mod = kv.mod_revision(),
                    .create = kv.create_revision(),
                    .version = kv.version(),
                    .lease = state.leases.Find(kv.lease()) != nullptr ? kv.lease() : 0},
                   kv.value());
  }
  if (part.last && state.redis_model() && state.redis.unfinished == RecordTotals()) {
    PutCompleteLayout();  // the backup is empty
  }
  if (part.last) writer_.EndImport(part.revision, index);
  writer_.NoteImport();
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

}  // namespace coterie::kv
