#include "node/pbft/shelf.h"

#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "consensus/pbft/codec.h"
#include "resilience/backoff.h"

namespace coterie::node::bft {
namespace {

// Journal records: shard, kind, bytes. Engine keys: shard (big-endian), 'r', row of the trie;
// shard, 'm' -> executed, time.
constexpr char kStep = 'm';
constexpr char kRoster = 'r';   // the first one
constexpr char kLineage = 'l';  // since there is another one
constexpr char kKey = 'k';
constexpr char kContradiction = 'e';
constexpr char kForgotten = 'f';  // what was signed with the present key
constexpr char kMark = '-';       // nothing: the journal never lets its newest entry go
constexpr char kRow = 'r';
constexpr char kMeta = 'm';

std::string EngineKey(ShardId shard, char kind, std::string_view row = {}) {
  std::string key;
  PutBigEndian64(key, shard.value);
  key += kind;
  key += row;
  return key;
}

}  // namespace

pbft::Memory MemoryAt(const pbft::Statement& origin) {
  pbft::Memory memory;
  memory.covered = origin.sequence;
  return memory;
}

Result<std::map<ShardId, Found>> Shelf::Load(std::unique_ptr<storage::Engine> engine) {
  COT_ASSERT(engine_ == nullptr);
  engine_ = std::move(engine);
  std::map<ShardId, Found> found;
  COT_TRY(LoadStates(found));
  COT_TRY(
      journal_.Replay(LogIndex(), [&](std::string_view record) { return Replay(record, found); }));
  return found;
}

Status Shelf::LoadStates(std::map<ShardId, Found>& found) {
  const auto all = engine_->Iterate("", "");
  for (all->SeekToFirst(); all->Valid(); all->Next()) {
    std::string_view key = all->key();
    const auto shard = GetBigEndian64(key);
    if (!shard || key.empty()) return Fail(ErrorCode::kCorruptState, "bft: a key");
    Found& one = found[ShardId(*shard)];
    if (key.front() == kRow) {
      one.state.Restore(key.substr(1), std::string(all->value()));
      continue;
    }
    std::string_view value = all->value();
    const auto executed = GetVarint(value);
    const auto time_ms = executed ? GetVarint(value) : std::nullopt;
    if (!time_ms) return Fail(ErrorCode::kCorruptState, "bft: the age of a state");
    one.executed = pbft::Sequence(*executed);
    one.state.SetTime(*time_ms);
  }
  return all->status();
}

Status Shelf::Replay(std::string_view bytes, std::map<ShardId, Found>& found) {
  const auto damaged = [] { return Fail(ErrorCode::kCorruptLog, "bft: a record that is none"); };
  const auto shard = GetVarint(bytes);
  if (!shard || bytes.empty()) return damaged();
  const char kind = bytes.front();
  bytes.remove_prefix(1);
  if (kind == kMark) return Ok();
  Found& one = found[ShardId(*shard)];
  if (kind == kStep) {
    const auto record = pbft::DecodeRecord(bytes);
    if (!record) return damaged();
    one.memory.Apply(*record);
  } else if (kind == kRoster) {
    auto roster = proven::DecodeRoster(bytes);
    if (!roster) return damaged();
    one.lineage.emplace(std::move(*roster));
  } else if (kind == kLineage) {
    auto lineage = proven::DecodeLineage(bytes);
    if (!lineage) return damaged();
    if (!one.lineage || one.lineage->current() != lineage->current()) {
      one.memory = MemoryAt(lineage->origin());
      one.forgotten = false;
    }
    one.lineage = std::move(lineage);
  } else if (kind == kKey) {
    auto key = security::SigningKey::Read(bytes);
    if (!key) return damaged();
    one.key = std::move(*key);
    one.forgotten =
        false;  // the others do not know this one yet, or have seen it sign nothing else
  } else if (kind == kContradiction) {
    auto contradiction = pbft::DecodeContradiction(bytes);
    if (!contradiction) return damaged();
    one.contradictions.push_back(std::move(*contradiction));
  } else if (kind == kForgotten) {
    one.forgotten = true;
  } else {
    return damaged();
  }
  return Ok();
}

void Shelf::Append(ShardId shard, char kind, std::string_view bytes, bool lazy) {
  std::string record;
  PutVarint(record, shard.value);
  record += kind;
  record += bytes;
  journal_.Append(record, lazy);
}

void Shelf::Keep(ShardId shard, const pbft::Record& record, bool lazy) {
  Append(shard, kStep, pbft::Encode(record), lazy);
}
void Shelf::Keep(ShardId shard, const proven::Lineage& lineage) {
  const proven::Roster& current = lineage.current();
  // The first roster has no predecessors to prove it.
  if (current.number == 0) return Append(shard, kRoster, proven::Encode(current));
  Append(shard, kLineage, proven::Encode(lineage));
}
void Shelf::Keep(ShardId shard, const security::SigningKey& key) {
  Append(shard, kKey, key.seed());
}
void Shelf::Keep(ShardId shard, const pbft::Contradiction& contradiction) {
  Append(shard, kContradiction, pbft::Encode(contradiction));
}

void Shelf::KeepForgotten(ShardId shard) { Append(shard, kForgotten, ""); }

void Shelf::BeginAnew() {
  Append(ShardId(), kMark, "");
  anew_ = journal_.last();
}

runtime::Task<void> Shelf::LetGo() {
  const LogIndex anew = anew_;
  co_await journal_.Durable(journal_.last());
  // Records from before in the same entry do no harm: they are repeated.
  journal_.Trim(anew - 1);
}

void Shelf::Collect(ShardId shard, const Saved& before, const proven::State& now,
                    pbft::Sequence executed, storage::Batch& batch) {
  now.trie().Compare(
      before.trie,
      [&](const std::string& row, const std::string& value) {
        batch.Put(EngineKey(shard, kRow, row), value);
        return true;
      },
      [&](const std::string& row) { batch.Delete(EngineKey(shard, kRow, row)); });
  std::string meta;
  PutVarint(meta, executed.value);
  PutVarint(meta, now.time_ms());
  batch.Put(EngineKey(shard, kMeta), std::move(meta));
}

void Shelf::Drop(ShardId shard, storage::Batch& batch) {
  std::string end;
  PutBigEndian64(end, shard.value + 1);
  batch.DeleteRange(EngineKey(shard, '\0'), std::move(end));
}

runtime::Task<Status> Shelf::Write(storage::Batch batch) {
  resilience::Backoff backoff(resilience::kConflictRetry);
  while (writing_) co_await runtime::Sleep(world_.executor(), backoff.Next());
  struct Writing {
    explicit Writing(bool& f) : flag(f) { flag = true; }
    ~Writing() { flag = false; }
    bool& flag;
  } writing(writing_);
  COT_CO_TRY(engine_->Write(std::move(batch)));
  const Status flushed = co_await engine_->Flush();
  co_return flushed;
}

}  // namespace coterie::node::bft
