// Keys in the Redis model: their key records, their identities and the deadline index.
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pack_splices.h"

namespace coterie::redis::ordered {
namespace {

/// The records of a key with at most so many elements or chunks are erased together with the key.
constexpr Knob kErasedWithKeyMax{"redis.erased_with_key", 16};
constexpr std::size_t kPackRoom = 320;

View::Object ObjectOfKeyRecord(std::string_view value) {
  View::Object object;
  const auto record = DecodeKeyRecord(value);
  if (!record) return {.type = ObjectType::kForeign, .inline_value = std::string(value)};
  if (record->is_string()) {
    object.type = ObjectType::kString;
    object.inline_value = record->body;
    object.chunk_shift = record->chunk_shift;
    object.chunked_bytes = record->chunked_bytes;
  } else if (record->type == KeyRecord::kForeign) {
    object = {.type = ObjectType::kForeign, .inline_value = std::string(record->body)};
  } else {
    object = ObjectOfHeader(record->body);
    if (object.type != ObjectType::kForeign) object.packing = record->packing;
    // With room for the element that a command may add.
    if (record->packing == Packing::kInline) object.pack.reserve(record->pack.size() + kPackRoom);
    object.pack = record->pack;
  }
  object.expires_at_ms = record->expires_at_ms;
  object.fields_due_ms = record->fields_due_ms;
  if (auto owner = Identity::Parse(record->identity)) object.identity = std::move(*owner);
  return object;
}

std::string KeyRecordOf(const View::Object& object, std::string_view pack) {
  KeyRecord record{.expires_at_ms = object.expires_at_ms,
                   .fields_due_ms = object.fields_due_ms,
                   .identity = object.identity.bytes(),
                   .chunk_shift = object.chunk_shift,
                   .chunked_bytes = object.chunked_bytes,
                   .body = object.inline_value};
  if (object.type == ObjectType::kString) return EncodeKeyRecord(record);
  if (object.type == ObjectType::kForeign) {
    record.type = KeyRecord::kForeign;
    return EncodeKeyRecord(record);
  }
  Header header = HeaderOf(object);
  header.fields_due_ms = 0;  // the key record has it
  const std::string body = EncodeHeader(header);
  record.type = static_cast<std::uint8_t>(object.type);
  record.body = body;
  record.packing = object.packing;
  record.pack = pack;
  return EncodeKeyRecord(record);
}

/// The header and the pack change apart, and one splice would span all that lies between them.
void SpliceKeyRecord(KvTransaction& kv, std::string_view name, std::string_view stored,
                     std::string_view stored_pack, const View::Object& object) {
  const std::size_t pack_at = stored.size() - stored_pack.size();
  const std::string front = KeyRecordOf(object, {});
  const ByteChange header = ChangeBetween(stored.substr(0, pack_at), front);
  const ByteChange pack = ChangeBetween(stored_pack, object.pack);
  if (pack.erased != 0 || !pack.inserted.empty()) {
    kv.Splice(name, pack_at + pack.offset, pack.erased, pack.inserted);
  }
  kv.Splice(name, header.offset, header.erased, header.inserted);
}

/// False: it has too many records, or some that its count does not include.
bool EraseIfSmall(KvTransaction& kv, const View::Object& object) {
  const Identity& owner = object.identity;
  if (object.chunked()) {
    if (object.chunks() > kErasedWithKeyMax.value()) return false;
    for (std::size_t i = 0; i < object.chunks(); ++i) kv.Erase(ChunkRecord(owner, i));
    return true;
  }
  const bool counted = object.type == ObjectType::kHash || object.type == ObjectType::kSet ||
                       object.type == ObjectType::kSortedSet || object.type == ObjectType::kList;
  if (!counted || object.long_values || object.long_names || object.fields_due_ms != 0 ||
      std::cmp_greater(object.count, kErasedWithKeyMax.value())) {
    return false;
  }
  if (object.packed()) {
    View::Object list = object;
    ElementRecords(kv, list, false)
        .EraseBetween(EncodePosition(list.list.first), EncodePosition(list.list.last));
    return true;
  }
  KeyRange range = Elements(owner);
  if (object.type == ObjectType::kList) {
    range.begin = ElementRecord(owner, EncodePosition(object.list.first));
  }
  for (const auto& entry : kv.Scan(range, static_cast<std::size_t>(object.count))) {
    kv.Erase(entry.record);
    if (object.type != ObjectType::kSortedSet) continue;
    kv.Erase(ScoreRecord(owner, DecodeScore(entry.value), ElementOf(owner, entry.record)));
  }
  return true;
}

}  // namespace

const KeyLayout& Objects::layout() {
  if (layout_) return *layout_;
  KeyLayout read;
  if (redis_model()) {
    const auto found = kv_.Peek(LayoutRecord());
    auto decoded = found ? DecodeKeyLayout(found->value) : KeyLayout();
    if (!decoded) {
      Refuse({ErrorCode::kCorruptState, Outcome::kNotApplied,
              "the record of the keyspace's layout cannot be read"});
    }
    read = std::move(decoded).value_or(KeyLayout());
    // A complete layout never changes, so it needs no guard.
    if (!read.complete && !COT_ORDERED_MUTANT(kLayoutUnguarded)) kv_.Get(LayoutRecord());
  }
  return layout_.emplace(std::move(read));
}

View::Object Objects::LoadKeyRecord(const std::string& key) {
  const auto found = IsPlainKey(key) ? kv_.Get(key) : kv_.Get(StringRecord(key));
  if (!found) return {};
  Object object = ObjectOfKeyRecord(found->value);
  if (!Past(object.expires_at_ms)) return object;
  Expire(key, object);
  return {};
}

void Objects::IndexDeadline(std::string_view key, const KeyRecord& old, const KeyRecord& now) {
  const std::uint64_t due_ms = now.due_ms();
  if (old.due_ms() != 0 && old.due_ms() != due_ms && !COT_ORDERED_MUTANT(kKeepIndexRecord)) {
    kv_.Erase(DeadlineIndexRecord(old.due_ms(), key));
  }
  if (due_ms != 0 && due_ms != old.due_ms()) {
    kv_.PutNew(DeadlineIndexRecord(due_ms, key), EncodePosition(now.expires_at_ms));
  } else if (due_ms != 0 && now.expires_at_ms != old.expires_at_ms) {
    kv_.Put(DeadlineIndexRecord(due_ms, key), EncodePosition(now.expires_at_ms));
  }
}

void Objects::WriteKeyRecord(std::string_view key, const Object& object) {
  const std::string escaped = IsPlainKey(key) ? std::string() : StringRecord(key);
  const std::string_view name = escaped.empty() ? key : escaped;
  const auto found = kv_.Get(name);
  const KeyRecord old = DecodeKeyRecord(found ? found->value : "").value_or(KeyRecord());
  const bool exists = object.type == ObjectType::kString || object.type == ObjectType::kStream ||
                      object.type == ObjectType::kForeign || object.count > 0;
  const KeyRecord deadlines{.expires_at_ms = object.expires_at_ms,
                            .fields_due_ms = object.fields_due_ms};
  IndexDeadline(key, old, exists ? deadlines : KeyRecord());
  if (old.packing == Packing::kInline && !object.unstored) kv_.HoldPack(name);
  if (exists && found && old.packing == Packing::kInline && object.packing == Packing::kInline) {
    SpliceKeyRecord(kv_, name, found->value, old.pack, object);
  } else if (exists) {
    kv_.Put(name, KeyRecordOf(object, object.pack));
  } else {
    kv_.Erase(name);
  }
}

// A command writes a key's record before it turns to another key, so the record has the same pack.
void Objects::HoldPack(std::string_view key, Object& object) {
  constexpr Knob kHeldPacksMax{"redis.held_packs", 512};
  if (held_packs_.size() >= kHeldPacksMax.value()) {
    for (Object* const held : std::exchange(held_packs_, {})) {
      if (held->packing == Packing::kInline && !held->pack.empty()) {
        held->pack_dropped = true;
        held->pack.clear();
      }
      held->pack.shrink_to_fit();
    }
    last_ = nullptr;
  }
  const std::string name = StringRecord(key);
  if (object.pack_dropped) {
    const auto found = kv_.Peek(name);
    object.pack = DecodeKeyRecord(found ? found->value : "").value_or(KeyRecord()).pack;
    object.pack_dropped = false;
  }
  held_packs_.push_back(&object);
  kv_.HoldPack(name);
}

// Transactions that start from one revision draw different numbers, so they need no shared counter.
Identity Objects::NewIdentity(std::string_view key) {
  if (COT_ORDERED_MUTANT(kReuseIdentity)) return Identity::OfName(key);
  if (!next_identity_) next_identity_ = random().Next();
  return Identity::Generate(kv_.records().revision(), (*next_identity_)++);
}

View::Object& Objects::FindIdentified(std::string_view key) {
  Object& object = FindMutable(key);
  if (object.type != ObjectType::kNone || !object.identity.empty()) return object;
  object.unstored = HasKeyRecord(key);
  object.identity = object.unstored ? NewIdentity(key) : Identity::OfName(key);
  // During a conversion, COPY and RENAME may move a collection's records to the shared layout.
  if (pack_new_collections && layout().complete) object.packing = Packing::kInline;
  return object;
}

Identity Objects::IdentityOf(std::string_view key) {
  if (!HasKeyRecord(key)) return Identity::OfName(key);  // without a guard, as Glance reads
  const Object& object = FindIdentified(key);
  return object.identity.empty() ? NewIdentity(key) : object.identity;
}

void Objects::DropIdentity(const Object& object) {
  if (object.type == ObjectType::kNone || object.identity.empty()) return;
  const bool has_others = object.type == ObjectType::kStream || object.type == ObjectType::kArray ||
                          object.fields_due_ms != 0;
  if (object.packing == Packing::kInline && !has_others) return;
  if (!object.unstored && EraseIfSmall(kv_, object)) return;
  const bool defers = !object.unstored && defers_removal;
  for (const KeyRange& range : OwnedRanges(object.identity)) {
    object.unstored || defers ? kv_.DropWrites(range) : kv_.Erase(range);
  }
  if (defers && !COT_ORDERED_MUTANT(kForgetGarbage)) kv_.Put(DroppedRecord(object.identity), "");
  deferred_removal = deferred_removal || defers;
  // Consumer groups change without the key record, so its guard does not cover them.
  if (!object.unstored && !defers && object.type == ObjectType::kStream) kv_.RequireUnchanged();
}

bool Objects::MoveKeyRecord(std::string_view from, std::string_view to) {
  if (!HasKeyRecord(from) || !HasKeyRecord(to)) return false;
  Remove(to);
  Object& source = FindMutable(from);
  Object& target = FindMutable(to);
  Touch(to, target);
  Touch(from, source);
  ForgetString(from);
  target = std::exchange(source, {});
  WriteKeyRecord(from, source);
  WriteKeyRecord(to, target);
  if (kv_.large() && target.packing == Packing::kInline) {
    kv_.HoldMovedPack(StringRecord(from), StringRecord(to));
    HoldPack(to, target);
  }
  return true;
}

}  // namespace coterie::redis::ordered
