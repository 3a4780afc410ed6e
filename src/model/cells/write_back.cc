#include <algorithm>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/prefix_end.h"
#include "model/cells/state.h"

namespace coterie::cells {
namespace {

constexpr char kShardFormat = 1;

std::string ExpiryKey(const Shard& shard, std::uint64_t deadline, std::string_view key) {
  std::string out = SpaceKey(kExpirySpace, shard.id);
  PutBigEndian64(out, deadline);
  out.append(key);
  return out;
}

std::string ScoreKey(const Object& object, double score, std::string_view member) {
  std::string out = SpaceKey(kScoreSpace, object.shard->id);
  PutEscaped(out, object.key);
  PutOrderedDouble(out, score);
  out.append(member);
  return out;
}

void AppendScore(storage::Batch& batch, const Object& object,
                 const Collection::Elements::iterator& at) {
  Element& element = at->second;
  std::optional<double> score;
  if (IsLive(object.shard->policy, Kind::kScored, element.cell)) score = ScoreOf(element.cell);
  if (score == element.indexed_score) return;
  const std::string_view member = std::string_view(at->first).substr(1);
  if (element.indexed_score) batch.Delete(ScoreKey(object, *element.indexed_score, member));
  if (score) batch.Put(ScoreKey(object, *score, member), {});
  element.indexed_score = score;
}

/// An engine takes neighbours after each other several times faster than keys in any order. So many
/// objects are put in order at once: it takes about as long as a step of writing back.
constexpr std::size_t kInOrderMax = 4096;

/// What was written since the last sweep is no longer near the processor: the memory of objects
/// that come so much later is fetched meanwhile.
constexpr std::size_t kAhead = 8;

/// `objects` are written from the last to the first.
void PrefetchNext(std::span<Object* const> objects) {
  if (objects.size() > 2 * kAhead) {
    PrefetchBytes(objects[objects.size() - 1 - 2 * kAhead], sizeof(Object));
  }
  if (objects.size() <= kAhead) return;
  const Object& soon = *objects[objects.size() - 1 - kAhead];
  __builtin_prefetch(soon.key.data());
  soon.value.Prefetch();
}

void SortDescending(std::span<Object*> objects) {
  std::vector<std::pair<std::string_view, Object*>> keyed;
  keyed.reserve(objects.size());
  for (std::size_t i = 0; i < objects.size(); ++i) {
    if (i + kAhead < objects.size()) __builtin_prefetch(objects[i + kAhead]);
    keyed.emplace_back(objects[i]->key, objects[i]);
    __builtin_prefetch(objects[i]->key.data());
  }
  std::ranges::sort(keyed, std::greater<>(), &std::pair<std::string_view, Object*>::first);
  std::ranges::transform(keyed, objects.begin(), &std::pair<std::string_view, Object*>::second);
}

}  // namespace

Status Corrupt(std::string_view what) {
  return Fail(ErrorCode::kCorruptState, std::string(what) + " of the cells is not one");
}

void Store::State::AppendObject(storage::Batch& batch, Object& object) {
  Shard& shard = *object.shard;
  std::string key = shard.prefix;
  PutEscaped(key, object.key);
  if (object.rest != nullptr) {
    Collection& rest = *object.rest;
    for (const auto& at : rest.dirty) {
      Element& element = at->second;
      element.dirty = false;
      if (static_cast<Kind>(at->first.front()) == Kind::kScored) AppendScore(batch, object, at);
      const bool exists = !element.cell.context.empty();
      if (exists) batch.Put(key + at->first, crdt::Encode(element.cell));
      if (!exists && element.in_engine) batch.Delete(key + at->first);
      element.in_engine = exists;
      if (exists || pins > 0) continue;
      rest.bytes -= std::min(rest.bytes, sizeof(Element) + 64 + at->first.size());
      rest.elements.erase(at);
    }
    rest.dirty.clear();
    const auto deadline = object.Deadline(shard.policy);
    if (deadline != rest.indexed_deadline) {
      if (rest.indexed_deadline) {
        batch.Delete(ExpiryKey(shard, *rest.indexed_deadline, object.key));
      }
      if (deadline) batch.Put(ExpiryKey(shard, *deadline, object.key), {});
      rest.indexed_deadline = deadline;
    }
  }
  object.value.Pack();
  key.push_back('\0');
  const bool blank = object.IsBlank();
  if (!blank) batch.Put(std::move(key), EncodeRecord(object));
  if (blank && object.in_engine) batch.Delete(std::move(key));
  object.in_engine = !blank;
}

void Store::State::AppendShard(storage::Batch& batch, Shard& shard) {
  std::erase_if(shard.dirty, [&](Object* object) {
    if (object->edited) return false;
    AppendObject(batch, *object);
    object->dirty = false;
    Recount(*object);
    return true;
  });
  shard.sweeping = shard.in_order = 0;
}

/// The same for up to `objects_max` of those that were dirty when the sweep began; lowers it by how
/// many they were. In the order of their keys, from the end of those that are left.
void Store::State::AppendSwept(storage::Batch& batch, Shard& shard, std::size_t& objects_max) {
  auto& dirty = shard.dirty;
  while (objects_max > 0 && shard.sweeping > 0) {
    if (shard.in_order == 0) {
      shard.in_order = std::min(shard.sweeping, kInOrderMax);
      SortDescending(std::span(dirty).subspan(shard.sweeping - shard.in_order, shard.in_order));
    }
    const std::size_t count = std::min(objects_max, shard.in_order);
    for (std::size_t i = 0; i < count; ++i) {
      PrefetchNext(std::span(dirty).first(shard.sweeping));
      Object& object = *dirty[--shard.sweeping];
      AppendObject(batch, object);
      object.dirty = false;
      Recount(object);
    }
    // The newest fill their places.
    const std::size_t newer = std::min(count, dirty.size() - count - shard.sweeping);
    std::copy(dirty.end() - static_cast<std::ptrdiff_t>(newer), dirty.end(),
              dirty.begin() + static_cast<std::ptrdiff_t>(shard.sweeping));
    dirty.resize(dirty.size() - count);
    shard.in_order -= count;
    objects_max -= count;
  }
}

bool Store::State::Push(Shard& shard) {
  if (shard.dirty.empty()) return true;
  storage::Batch batch;
  AppendShard(batch, shard);
  dirty_bytes -= std::min(dirty_bytes, batch.bytes());
  auto status = engine->Write(std::move(batch));
  if (!status) Fail(status);
  return status.has_value();
}

bool Store::State::Push(Object& object) {
  if (!object.dirty) return true;
  // It stays in the shard's list, and its record is written once more: a list need not be searched.
  storage::Batch batch;
  AppendObject(batch, object);
  auto status = engine->Write(std::move(batch));
  if (!status) Fail(status);
  return status.has_value();
}

Status Store::State::ScanShard(Shard& shard) {
  shard.keys = 0;
  shard.tombstones.clear();
  shard.deadline_min = ~std::uint64_t{0};
  const auto at = engine->Iterate(shard.prefix, PrefixEnd(shard.prefix));
  std::string scratch;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    const std::string_view cell_key = at->key().substr(shard.prefix.size());
    std::string_view rest = cell_key;
    const auto key = GetEscaped(rest, scratch);
    if (!key || rest.empty()) return Corrupt("a key");
    if (rest.front() != '\0') {
      const auto cell = crdt::Decode(at->value());
      if (!cell) return Corrupt("an element");
      if (!shard.applied.Covers(cell->context)) shard.ahead.Add(*key, cell->context);
      if (!IsLive(shard.policy, static_cast<Kind>(rest.front()), *cell)) {
        shard.tombstones.emplace(cell_key);
      }
      continue;
    }
    Object object;
    object.key = *key;
    object.shard = &shard;
    if (!DecodeRecord(at->value(), object)) return Corrupt("a key record");
    if (object.HasData(shard.policy)) ++shard.keys;
    if (const auto deadline = object.Deadline(shard.policy);
        deadline && *deadline < shard.deadline_min) {
      shard.deadline_min = *deadline;
    }
    for (const Kind kind : {Kind::kRegister, Kind::kCounter, Kind::kExpiry, Kind::kHll}) {
      const Place place{.object = &object, .kind = kind, .element = {}};
      if (!place.exists()) continue;
      const VersionVector& context = std::as_const(object).singleton(kind).context;
      if (!shard.applied.Covers(context)) shard.ahead.Add(*key, context);
      if (!place.live()) shard.tombstones.insert(place.cell_key());
    }
  }
  return at->status();
}

Status Store::WriteBack(LogIndex journal) {
  BeginWriteBack(journal);
  const auto more = ContinueWriteBack(SIZE_MAX);
  if (!more) return std::unexpected(more.error());
  COT_ASSERT(!*more);
  return Ok();
}

void Store::BeginWriteBack(LogIndex journal) {
  State& state = *state_;
  for (auto& [id, shard] : state.shards) {
    shard->sweeping = shard->dirty.size();
    shard->in_order = 0;
    shard->applied_then = shard->applied;
  }
  state.sweep = journal;
  state.dirty_bytes = 0;
  state.purge_waits = false;
}

Result<bool> Store::ContinueWriteBack(std::size_t objects_max) {
  State& state = *state_;
  if (!state.failure) return std::unexpected(state.failure.error());
  COT_ASSERT(state.edited.empty());
  if (!state.sweep) return false;
  storage::Batch batch;
  std::size_t left = objects_max;
  for (auto& [id, shard] : state.shards) state.AppendSwept(batch, *shard, left);
  const bool more =
      std::ranges::any_of(state.shards, [](const auto& each) { return each.second->sweeping > 0; });
  if (!more) state.AppendPosition(batch);
  if (!batch.empty()) {
    auto status = state.engine->Write(std::move(batch));
    if (!status) state.Fail(status);
    if (!status) return std::unexpected(status.error());
  }
  if (more) return true;
  state.journal = *state.sweep;
  state.sweep.reset();
  return false;
}

/// What the engine has from now on: all that was applied when the sweep began.
void Store::State::AppendPosition(storage::Batch& batch) {
  for (auto& [id, shard] : shards) {
    if (shard->applied_then == shard->written) continue;
    std::string vector;
    clock::Put(vector, shard->applied_then);
    batch.Put(SpaceKey(kVectorSpace, id), std::move(vector));
    shard->written = shard->applied_then;
  }
  if (*sweep == journal) return;
  std::string position;
  PutBigEndian64(position, sweep->value);
  batch.Put(std::string(kJournalKey), std::move(position));
}

LogIndex Store::journal_position() const { return state_->journal; }

bool Store::WantsWriteBack() const {
  return state_->dirty_bytes >= state_->options.dirty_bytes_max || state_->purge_waits ||
         !state_->failure;
}

storage::Engine& Store::engine() { return *state_->engine; }

Status Store::Load(storage::Engine& engine) {
  State& state = *state_;
  COT_ASSERT(state.engine == nullptr);
  COT_ASSERT(state.shards.empty());
  state.engine = &engine;
  COT_ASSIGN(const auto journal, engine.Get(kJournalKey));
  if (journal) {
    std::string_view in = *journal;
    const auto position = GetBigEndian64(in);
    if (!position || !in.empty()) return Corrupt("the journal's position");
    state.journal = LogIndex(*position);
  }
  Status scanned;
  const std::string space(1, kShardSpace);
  const auto at = engine.Iterate(space, PrefixEnd(space));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    std::string_view in = at->key().substr(1);
    const auto id = GetBigEndian64(in);
    const std::string_view value = at->value();
    if (!id || !in.empty() || value.size() != 2 || value[0] != kShardFormat) {
      return Corrupt("a shard");
    }
    auto shard = std::make_unique<Shard>();
    shard->id = ShardId(*id);
    shard->policy = static_cast<Policy>(value[1]);
    shard->prefix = SpaceKey(kCellSpace, shard->id);
    COT_ASSIGN(const auto vector, engine.Get(SpaceKey(kVectorSpace, shard->id)));
    if (vector) {
      std::string_view bytes = *vector;
      if (!clock::Get(bytes, shard->applied) || !bytes.empty()) return Corrupt("a vector");
    }
    shard->written = shard->applied;
    shard->applied_then = shard->applied;
    if (scanned) scanned = state.ScanShard(*shard);
    state.shards.emplace(shard->id, std::move(shard));
  }
  COT_TRY(at->status());
  // All shards and vectors are known, so VisitCells can still show the readable cells.
  if (!scanned) state.Fail(scanned);
  return scanned;
}

void Store::OpenShard(ShardId id, keyspace::Conflict policy) {
  State& state = *state_;
  COT_ASSERT(state.engine != nullptr);
  if (const Shard* shard = state.FindShard(id)) {
    COT_ASSERT(shard->policy == policy);
    return;
  }
  auto shard = std::make_unique<Shard>();
  shard->id = id;
  shard->policy = policy;
  shard->deadline_min = ~std::uint64_t{0};
  shard->prefix = SpaceKey(kCellSpace, id);
  state.shards.emplace(id, std::move(shard));
  storage::Batch batch;
  batch.Put(SpaceKey(kShardSpace, id), {kShardFormat, static_cast<char>(policy)});
  if (auto status = state.engine->Write(std::move(batch)); !status) state.Fail(status);
}

Status Store::DropShard(ShardId id) {
  State& state = *state_;
  Shard* shard = state.FindShard(id);
  if (shard == nullptr) return Ok();
  COT_ASSERT(state.pins == 0);
  std::vector<Object*> objects;
  for (Object* at = state.hand; at != nullptr; at = at->next == state.hand ? nullptr : at->next) {
    if (at->shard == shard) objects.push_back(at);
  }
  for (Object* object : objects) state.Evict(*object);
  state.last_shard = nullptr;
  state.shards.erase(id);
  storage::Batch batch;
  for (const char space : {kCellSpace, kScoreSpace, kExpirySpace}) {
    const std::string prefix = SpaceKey(space, id);
    batch.DeleteRange(prefix, PrefixEnd(prefix));
  }
  batch.Delete(SpaceKey(kVectorSpace, id));
  batch.Delete(SpaceKey(kShardSpace, id));
  return state.engine->Write(std::move(batch));
}

}  // namespace coterie::cells
