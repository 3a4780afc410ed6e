#include "model/redis/commands/objects.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"

namespace coterie::redis::ordered {

View::Object& Objects::FindMutable(std::string_view key) {
  if (last_ != nullptr && last_->first == key) return last_->second;
  auto found = objects_.find(key);
  if (found == objects_.end()) {
    std::string owned(key);
    Object object = Load(owned, true);
    found = objects_.emplace(std::move(owned), std::move(object)).first;
  }
  last_ = &*found;
  return found->second;
}

const View::Object& Objects::Find(std::string_view key) { return FindMutable(key); }

View::Object Objects::Load(const std::string& key, bool guarded) {
  Object object = LoadStored(key, guarded);
  if (!Past(object.fields_due_ms)) return object;
  if (!guarded) return Find(key);
  RemoveDueFields(key, object);
  return object;
}

// A string hides a collection of the same name: only an etcd client can have put it there.
View::Object Objects::LoadStored(const std::string& key, bool guarded) {
  const auto read = [&](const std::string& record) {
    return guarded ? kv_.Get(record) : kv_.Peek(record);
  };
  Object object;
  std::int64_t belongs_to = Expiry::kCollection;
  if (const auto string = read(StringRecord(key))) {
    object.type = ObjectType::kString;
    object.value = string->value;
    belongs_to = string->mod_revision;
  } else {
    const auto record = read(HeaderRecord(key));
    if (!record) return object;
    const auto header = DecodeHeader(record->value);
    object.type = header ? header->type : ObjectType::kForeign;
    object.count = header ? static_cast<std::int64_t>(header->count) : 0;
    if (header) object.list = header->list;
    if (header) object.stream = header->stream;
    if (header) object.fields_due_ms = header->fields_due_ms;
    if (!header) object.value = record->value;
    if (object.type == ObjectType::kString) {
      object.chunked = true;
      object.count = 0;
      for (const auto& chunk : kv_.Scan(ordered::Elements(key), 0)) {
        kv_.Tick();
        object.value += chunk.value;
      }
    }
  }
  const auto record = read(ExpiryRecord(key));
  if (!record) return object;
  const auto expiry = DecodeExpiry(record->value);
  if (!expiry) return object;
  const std::int64_t owner =
      expiry->belongs_to == Expiry::kSameTransaction ? record->mod_revision : expiry->belongs_to;
  if (owner != belongs_to) return object;  // of an earlier state of the key
  object.expires_at_ms = expiry->at_ms;
  if (!Past(expiry->at_ms)) return object;
  if (!guarded) return Find(key);
  Erase(key);
  ++expired_keys;
  TellExpired(*this, key);
  return {};
}

void Objects::Touch(std::string_view key, const Object& object) {
  if (events() == 0 || !touched_keys_.emplace(key).second) return;
  touched_.push_back({std::string(key), object.type, object.count, object.expires_at_ms});
}

std::vector<Objects::Touched> Objects::TakeTouched() {
  touched_keys_.clear();
  return std::exchange(touched_, {});
}

void Objects::Erase(const std::string& key) {
  kv_.Erase(StringRecord(key));
  kv_.Erase(ExpiryRecord(key));
  const std::string header = HeaderRecord(key);
  const auto stored = kv_.Get(header);
  if (!stored) return;
  constexpr Knob kErasedAtOnceMax{"redis.erased_inline", 1000};  // elements
  const auto decoded = DecodeHeader(stored->value);
  const bool defer = defers_removal && decoded && decoded->count > kErasedAtOnceMax.value();
  kv_.Erase(header);
  // A stream's consumer groups are read without its header, so they cannot be left behind.
  if (decoded && decoded->type == ObjectType::kStream) kv_.RequireUnchanged();
  const bool defer_scores = defer && decoded->type != ObjectType::kStream;
  defer ? kv_.DropWrites(ordered::Elements(key)) : kv_.Erase(ordered::Elements(key));
  defer_scores ? kv_.DropWrites(ordered::Scores(key)) : kv_.Erase(ordered::Scores(key));
  if (defer) kv_.Put(GarbageRecord(key), "");
  deferred_removal = deferred_removal || defer;
}

// Also where removals are not deferred: another node may know of a newer active version.
void Objects::EraseGarbage(std::string_view key) {
  const std::string record = GarbageRecord(key);
  if (!kv_.on_store() || !kv_.Get(record)) return;
  kv_.Erase(record);
  kv_.EraseStored(ordered::Elements(key));
  kv_.EraseStored(ordered::Scores(key));
}

void Objects::Remove(std::string_view key) {
  Object& object = FindMutable(key);
  if (object.type == ObjectType::kNone) return;
  Touch(key, object);
  Erase(std::string(key));
  object = {};
}

// Chunks that stay as they are, as after APPEND or SETBIT, are not written again.
void Objects::PutChunks(std::string_view key, std::string_view value, const Object& old) {
  constexpr std::size_t kChunkBytes = 256u << 10;
  const std::string_view before = old.chunked ? std::string_view(old.value) : std::string_view();
  const auto chunk_of = [](std::string_view bytes, std::size_t at) {
    return bytes.substr(std::min(at, bytes.size()), kChunkBytes);
  };
  for (std::size_t at = 0; at < std::max(value.size(), before.size()); at += kChunkBytes) {
    const std::string_view chunk = chunk_of(value, at);
    if (chunk == chunk_of(before, at)) continue;
    const std::string record = ElementRecord(key, EncodePosition(at / kChunkBytes));
    chunk.empty() ? kv_.Erase(record) : kv_.Put(record, std::string(chunk));
  }
  const std::size_t chunks = (value.size() + kChunkBytes - 1) / kChunkBytes;
  WriteHeader(key, {.type = ObjectType::kString, .count = static_cast<std::int64_t>(chunks)});
}

void Objects::PutString(std::string_view key, std::string value, std::uint64_t expires_at_ms) {
  Object& object = FindMutable(key);
  if (Past(expires_at_ms)) return Remove(key);
  Touch(key, object);
  const bool chunked = chunks_strings && value.size() > kTransactionBytesMax;
  const bool same_layout = object.type == ObjectType::kString && object.chunked == chunked;
  if (object.type != ObjectType::kNone && !same_layout) Erase(std::string(key));
  if (chunked) {
    if (value.size() > kLongStringBytesMax) {
      return Refuse({ErrorCode::kTooLarge, Outcome::kNotApplied,
                     "a string may have " + std::to_string(kLongStringBytesMax) + " bytes"});
    }
    PutChunks(key, value, object);
    object = {ObjectType::kString, std::move(value), 0, expires_at_ms};
    object.chunked = true;
    return WriteExpiry(key, object);
  }
  kv_.Put(StringRecord(key), value);
  const std::string expiry = ExpiryRecord(key);
  if (expires_at_ms != 0) {
    kv_.PutNew(expiry, EncodeExpiry({.at_ms = expires_at_ms}));
  } else if (kv_.Get(expiry)) {
    kv_.Erase(expiry);
  }
  object = {ObjectType::kString, std::move(value), 0, expires_at_ms};
}

void Objects::SetExpiry(std::string_view key, std::uint64_t expires_at_ms) {
  Object& object = FindMutable(key);
  if (object.type == ObjectType::kNone) return;
  if (Past(expires_at_ms)) return Remove(key);
  Touch(key, object);
  object.expires_at_ms = expires_at_ms;
  WriteExpiry(key, object);
}

void Objects::WriteExpiry(std::string_view key, const Object& object) {
  const std::string record = ExpiryRecord(key);
  if (object.expires_at_ms == 0 && object.fields_due_ms == 0) {
    if (kv_.Get(record)) kv_.Erase(record);
    return;
  }
  Expiry expiry{object.expires_at_ms, Expiry::kCollection, object.fields_due_ms};
  if (object.type == ObjectType::kString && !object.chunked) {
    const auto string = kv_.Get(StringRecord(key));
    expiry.belongs_to = string ? string->mod_revision : 0;  // 0, too, if it is put just now
  }
  kv_.Put(record, EncodeExpiry(expiry));
}

// The last element takes the header and the expiry with it.
void Objects::WriteHeader(std::string_view key, const Object& object) {
  const std::string header = HeaderRecord(key);
  if (object.count > 0 || object.type == ObjectType::kStream) {
    if (!kv_.Peek(header)) EraseGarbage(key);
    kv_.Put(header, EncodeHeader({object.type, static_cast<std::uint64_t>(object.count),
                                  object.list, object.stream, object.fields_due_ms}));
    return;
  }
  kv_.Erase(header);
  if (kv_.Get(ExpiryRecord(key))) kv_.Erase(ExpiryRecord(key));
}

std::optional<std::string> Objects::Get(std::string_view key, std::string_view element) {
  if (Find(key).count == 0) return std::nullopt;
  const auto found = kv_.Peek(ElementRecord(key, element));
  if (!found) return std::nullopt;
  return std::string(found->value);
}

std::vector<Objects::Element> Objects::Elements(std::string_view key,
                                                std::optional<std::string_view> after,
                                                std::size_t max) {
  std::vector<Element> out;
  if (Find(key).count == 0) return out;
  KeyRange range = ordered::Elements(key);
  if (after) range.begin = ElementRecord(key, *after) + '\0';
  auto entries = kv_.Scan(range, max);
  out.reserve(entries.size());
  for (auto& entry : entries) {
    kv_.Tick();
    out.emplace_back(std::string(ElementOf(key, entry.record)), std::move(entry.value));
  }
  return out;
}

bool Objects::Put(std::string_view key, ObjectType type, std::string_view element,
                  std::string value) {
  Object& object = FindMutable(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == type);
  Touch(key, object);
  const std::string record = ElementRecord(key, element);
  const bool added = object.count == 0 || !kv_.Peek(record);
  object.type = type;
  object.count += added ? 1 : 0;
  kv_.Put(record, std::move(value));
  WriteHeader(key, object);
  return added;
}

bool Objects::Remove(std::string_view key, std::string_view element) {
  Object& object = FindMutable(key);
  if (object.count == 0) return false;
  const std::string record = ElementRecord(key, element);
  if (!kv_.Peek(record)) return false;
  Touch(key, object);
  kv_.Erase(record);
  if (object.fields_due_ms != 0) EraseDeadline(key, element);
  --object.count;
  WriteHeader(key, object);
  if (object.count == 0) object = {};
  return true;
}

std::optional<double> Objects::Score(std::string_view key, std::string_view member) {
  const auto value = Get(key, member);
  if (!value) return std::nullopt;
  return DecodeScore(*value);
}

bool Objects::PutScore(std::string_view key, std::string_view member, double score) {
  const auto old = Score(key, member);
  if (old) {
    if (*old == score) return false;
    kv_.Erase(ScoreRecord(key, *old, member));
  }
  kv_.PutNew(ScoreRecord(key, score, member), "");
  return Put(key, ObjectType::kSortedSet, member, EncodeScore(score));
}

bool Objects::RemoveMember(std::string_view key, std::string_view member) {
  const auto old = Score(key, member);
  if (!old) return false;
  kv_.Erase(ScoreRecord(key, *old, member));
  return Remove(key, member);
}

View::Object Objects::Glance(std::string_view key) {
  const auto found = objects_.find(key);
  return found != objects_.end() ? found->second : Load(std::string(key), false);
}

void Objects::PutCollection(std::string_view key, const Object& object) {
  Object& made = FindMutable(key);
  Touch(key, made);
  made = object;
  made.expires_at_ms = 0;
  WriteHeader(key, made);
  if (made.fields_due_ms != 0) WriteExpiry(key, made);
}

void Objects::PutStream(std::string_view key, std::int64_t count, const StreamState& state) {
  Object& object = FindMutable(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == ObjectType::kStream);
  Touch(key, object);
  object.type = ObjectType::kStream;
  object.count = count;
  object.stream = state;
  WriteHeader(key, object);
}

void Objects::PutList(std::string_view key, std::int64_t count, const ListEnds& ends) {
  Object& object = FindMutable(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == ObjectType::kList);
  Touch(key, object);
  object.type = ObjectType::kList;
  object.count = count;
  object.list = ends;
  WriteHeader(key, object);
  if (count == 0) object = {};
}

std::vector<std::string> Objects::KeysIn(KeyRange range, std::string_view prefix,
                                         const std::optional<std::string>& after,
                                         const std::optional<std::string>& last, std::size_t max) {
  if (after) range.begin = std::max(range.begin, *after + '\0');
  if (last) range.end = std::string(prefix).append(*last) + '\0';
  std::vector<std::string> out;
  const bool open = !last && range.end == PlainStrings().end;
  if (!open && range.begin >= range.end) return out;
  for (auto& entry : kv_.Scan(range, max)) out.push_back(std::move(entry.record));
  return out;
}

// Reads what says that a key may have expired, and then those keys alone.
void Objects::DropExpired(std::vector<std::string>& keys) {
  if (keys.empty()) return;
  const KeyRange range{ExpiryRecord(keys.front()), ExpiryRecord(keys.back()) + '\0'};
  for (const auto& entry : kv_.Scan(range, 0)) {
    const auto expiry = DecodeExpiry(entry.value);
    if (!expiry || expiry->due_ms() > now_ms()) continue;
    const std::string key = KeyOfExpiry(entry.record);
    if (Find(key).type == ObjectType::kNone) std::erase(keys, key);
  }
}

// Keys come from three runs of records: their union, in the order of the keys.
Objects::Page Objects::Keys(std::optional<std::string> after, std::size_t max) {
  std::vector<std::string> candidates;
  const bool escaped = !after || after->empty() || after->front() == '\0';
  const std::size_t each = max + 1;
  const auto last = kv_.records().LastOfNext(after, each);
  if (escaped) {
    const KeyRange range = EscapedStrings();
    std::optional<std::string> from;
    if (after) from = StringRecord(*after);
    for (const auto& record : KeysIn(range, range.begin, from, last, each)) {
      auto key = KeyOfString(record);
      if (key) candidates.push_back(std::move(*key));
    }
  }
  for (auto& record : KeysIn(PlainStrings(), "", escaped ? std::nullopt : after, last, each)) {
    candidates.push_back(std::move(record));
  }
  std::optional<std::string> from;
  if (after) from = HeaderRecord(*after);
  for (const auto& record : KeysIn(Headers(), Headers().begin, from, last, each)) {
    candidates.push_back(KeyOfHeader(record));
  }
  std::ranges::sort(candidates);
  candidates.erase(std::ranges::unique(candidates).begin(), candidates.end());
  Page page;
  if (candidates.size() > max) {
    candidates.resize(max);
    page.next = candidates.back();
  } else {
    page.next = last;
  }
  DropExpired(candidates);
  page.keys = std::move(candidates);
  return page;
}

std::size_t Objects::KeyCount() {
  return kv_.Count(PlainStrings()) + kv_.Count(EscapedStrings()) + kv_.Count(Headers());
}

void Objects::Flush() {
  kv_.WriteAll();
  std::string from(1, '\0');
  for (KeyRange& kept : KeptByFlush()) {
    kv_.Erase(KeyRange{std::move(from), std::move(kept.begin)});
    from = std::move(kept.end);
  }
  kv_.Erase(KeyRange{std::move(from), std::string(1, '\0')});
  objects_.clear();
  last_ = nullptr;
}

// Before Find, which removes what has expired: that alone does not make another version of it.
Objects::Version Objects::VersionOf(std::string_view key) {
  const Version version{kv_.Revision(StringRecord(key)), kv_.Revision(HeaderRecord(key)),
                        kv_.Revision(ExpiryRecord(key)), true};
  if (Find(key).type != ObjectType::kNone) return version;
  // Made and removed again since it was watched, it has changed: the client may have seen it.
  return {kv_.LastChange(StringRecord(key)), kv_.LastChange(HeaderRecord(key)),
          kv_.LastChange(ExpiryRecord(key)), false};
}

}  // namespace coterie::redis::ordered
