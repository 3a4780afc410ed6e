// Keys in the Redis model: their key records, their identities and the deadline index.
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {
namespace {

/// The records of a key with at most so many elements or chunks are erased together with the key.
constexpr Knob kErasedWithKeyMax{"redis.erased_with_key", 16};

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
  }
  object.expires_at_ms = record->expires_at_ms;
  object.fields_due_ms = record->fields_due_ms;
  if (auto owner = Identity::Parse(record->identity)) object.identity = std::move(*owner);
  return object;
}

std::string KeyRecordOf(const View::Object& object) {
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
  return EncodeKeyRecord(record);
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
  const auto found = kv_.Get(StringRecord(key));
  if (!found) return {};
  Object object = ObjectOfKeyRecord(found->value);
  if (!Past(object.expires_at_ms)) return object;
  Expire(key, object);
  return {};
}

void Objects::WriteKeyRecord(std::string_view key, const Object& object) {
  const std::string name = StringRecord(key);
  const auto found = kv_.Get(name);
  const KeyRecord old = DecodeKeyRecord(found ? found->value : "").value_or(KeyRecord());
  const bool exists = object.type == ObjectType::kString || object.type == ObjectType::kStream ||
                      object.type == ObjectType::kForeign || object.count > 0;
  const std::uint64_t due_ms =
      exists ? KeyRecord::EarlierDeadline(object.expires_at_ms, object.fields_due_ms) : 0;
  if (old.due_ms() != 0 && old.due_ms() != due_ms && !COT_ORDERED_MUTANT(kKeepIndexRecord)) {
    kv_.Erase(DeadlineIndexRecord(old.due_ms(), key));
  }
  if (due_ms != 0 && due_ms != old.due_ms()) {
    kv_.PutNew(DeadlineIndexRecord(due_ms, key), EncodePosition(object.expires_at_ms));
  } else if (due_ms != 0 && object.expires_at_ms != old.expires_at_ms) {
    kv_.Put(DeadlineIndexRecord(due_ms, key), EncodePosition(object.expires_at_ms));
  }
  if (exists) {
    kv_.Put(name, KeyRecordOf(object));
  } else {
    kv_.Erase(name);
  }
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
  return object;
}

Identity Objects::IdentityOf(std::string_view key) {
  if (!HasKeyRecord(key)) return Identity::OfName(key);  // without a guard, as Glance reads
  const Object& object = FindIdentified(key);
  return object.identity.empty() ? NewIdentity(key) : object.identity;
}

void Objects::DropIdentity(const Object& object) {
  if (object.type == ObjectType::kNone || object.identity.empty()) return;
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
  return true;
}

}  // namespace coterie::redis::ordered
