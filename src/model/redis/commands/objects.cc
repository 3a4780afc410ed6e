#include "model/redis/commands/objects.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/redis/commands/cache_state.h"

namespace coterie::redis::ordered {

View::Object ObjectOfHeader(std::string_view encoded) {
  const auto header = DecodeHeader(encoded);
  if (!header) return {.type = ObjectType::kForeign, .inline_value = std::string(encoded)};
  return {.type = header->type,
          .count = static_cast<std::int64_t>(header->count),
          .list = header->list,
          .stream = header->stream,
          .fields_due_ms = header->fields_due_ms,
          .long_values = header->long_values,
          .long_names = header->long_names};
}

Header HeaderOf(const View::Object& object) {
  return {.type = object.type,
          .count = object.chunked() ? object.chunks() : static_cast<std::uint64_t>(object.count),
          .list = object.list,
          .stream = object.stream,
          .fields_due_ms = object.fields_due_ms,
          .long_values = object.long_values,
          .long_names = object.long_names};
}

View::Object& Objects::FindMutable(std::string_view key) {
  if (last_ != nullptr && last_->first == key) return last_->second;
  auto found = objects_.find(key);
  if (found == objects_.end()) {
    std::string owned(key);
    Object object = Load(owned, true);
    // A rehash cannot be sliced, and one of a million keys takes half a second. At this size it is
    // still short, and the buckets for the largest command need about as much memory as the keys.
    constexpr std::size_t kLastRehashKeys = 65'536;
    if (kv_.large() && objects_.size() == kLastRehashKeys) objects_.reserve(kLargeOperationsMax);
    found = objects_.emplace(std::move(owned), std::move(object)).first;
    if (kv_.large() && found->second.packing == Packing::kInline) HoldPack(key, found->second);
  } else if (found->second.pack_dropped) {
    HoldPack(key, found->second);
  }
  last_ = &*found;
  return found->second;
}

const View::Object& Objects::Find(std::string_view key) { return FindMutable(key); }

const View::Object* Objects::Loaded(std::string_view key) {
  const auto found = objects_.find(key);
  if (found != objects_.end()) return &found->second;
  if (!unlisted_string_ || !IsPlainKey(key)) return nullptr;
  const auto stored = kv_.Peek(key);
  const auto record =
      stored && stored->mod_revision == 0 ? DecodeKeyRecord(stored->value) : std::nullopt;
  if (!record || !record->is_string()) return nullptr;
  unlisted_string_->expires_at_ms = record->expires_at_ms;
  return &*unlisted_string_;
}

void Objects::ReleaseObjects() {
  constexpr Knob kKeptObjectsMax{"redis.kept_objects", 8};
  if (!kv_.in_place() || objects_.size() <= kKeptObjectsMax.value()) return;
  objects_.clear();
  last_ = nullptr;
}

void Objects::ForgetObjects() {
  objects_.clear();
  held_packs_.clear();
  whole_strings_.clear();
  own_counts_.clear();
  last_ = nullptr;
}

View::Object Objects::Load(const std::string& key, bool guarded) {
  Object object = HasKeyRecord(key) ? LoadKeyRecord(key) : LoadShared(key, guarded);
  if (!Past(object.fields_due_ms)) return object;
  if (!guarded) return Find(key);
  RemoveDueFields(key, object);
  return object;
}

// A string hides a collection of the same name: only an etcd client can have put it there.
View::Object Objects::LoadShared(const std::string& key, bool guarded) {
  const auto read = [&](const std::string& record) {
    return guarded ? kv_.Get(record) : kv_.Peek(record);
  };
  Object object;
  std::int64_t belongs_to = Expiry::kCollection;
  if (const auto string = read(StringRecord(key))) {
    object.type = ObjectType::kString;
    object.inline_value = string->value;
    belongs_to = string->mod_revision;
  } else {
    const auto record = read(HeaderRecord(key));
    if (!record) return object;
    object = ObjectOfHeader(record->value);
    object.identity = Identity::OfName(key);
    if (object.type == ObjectType::kString) {
      const auto full_chunks = static_cast<std::size_t>(std::exchange(object.count, 0) - 1);
      const auto last = kv_.Peek(ChunkRecord(object.identity, full_chunks));
      object.chunk_shift = kSharedChunkShift;
      object.chunked_bytes = (full_chunks << kSharedChunkShift) + (last ? last->value.size() : 0);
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
  Expire(key, object);
  return {};
}

void Objects::Expire(const std::string& key, const Object& object) {
  Erase(key, object);
  ++expired_keys;
  TellExpired(*this, key);
}

void Objects::Touch(std::string_view key, const Object& object) {
  if (cache() != nullptr && cache()->counts_only_changes()) modified_keys.emplace(key);
  if (events() == 0 || !touched_keys_.emplace(key).second) return;
  touched_.push_back({std::string(key), object.type, object.count, object.expires_at_ms});
}

std::vector<Objects::Touched> Objects::TakeTouched() {
  touched_keys_.clear();
  return std::exchange(touched_, {});
}

void Objects::Erase(std::string_view key, const Object& object) {
  ForgetString(key);
  ForgetOwnCounts(object.identity);
  if (HasKeyRecord(key)) {
    DropIdentity(object);
    return WriteKeyRecord(key, {});
  }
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
  const Identity owner = Identity::OfName(key);
  defer ? kv_.DropWrites(ordered::Elements(owner)) : kv_.Erase(ordered::Elements(owner));
  defer_scores ? kv_.DropWrites(ordered::Scores(owner)) : kv_.Erase(ordered::Scores(owner));
  if (defer) kv_.Put(GarbageRecord(key), "");
  deferred_removal = deferred_removal || defer;
}

// Also where removals are not deferred: an earlier transaction may have deferred one.
void Objects::EraseGarbage(std::string_view key) {
  const std::string record = GarbageRecord(key);
  if (!kv_.on_store() || !kv_.Get(record)) return;
  kv_.Erase(record);
  for (const KeyRange& range : OwnedRanges(Identity::OfName(key))) kv_.EraseStored(range);
}

void Objects::Remove(std::string_view key) {
  Object& object = FindMutable(key);
  if (object.type == ObjectType::kNone) return;
  Touch(key, object);
  Erase(key, object);
  object = {};
}

void Objects::PutString(std::string_view key, std::string value, std::uint64_t expires_at_ms) {
  Object& object = FindMutable(key);
  if (Past(expires_at_ms)) return Remove(key);
  Touch(key, object);
  ForgetString(key);
  if (HasKeyRecord(key)) return PutStringRecord(key, object, std::move(value), expires_at_ms);
  const bool chunked = chunks_values && value.size() > kTransactionBytesMax;
  const bool same_layout = object.type == ObjectType::kString && object.chunked() == chunked;
  if (object.type != ObjectType::kNone && !same_layout) Erase(key, object);
  if (chunked) return PutSharedChunks(key, object, value, expires_at_ms);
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
  if (HasKeyRecord(key)) return WriteKeyRecord(key, object);
  const std::string record = ExpiryRecord(key);
  if (object.expires_at_ms == 0 && object.fields_due_ms == 0) {
    if (kv_.Get(record)) kv_.Erase(record);
    return;
  }
  Expiry expiry{object.expires_at_ms, Expiry::kCollection, object.fields_due_ms};
  if (object.type == ObjectType::kString && !object.chunked()) {
    const auto string = kv_.Get(StringRecord(key));
    expiry.belongs_to = string ? string->mod_revision : 0;  // 0, too, if it is put just now
  }
  kv_.Put(record, EncodeExpiry(expiry));
}

// The last element takes the header and the expiry with it.
void Objects::WriteHeader(std::string_view key, const Object& object) {
  if (HasKeyRecord(key)) return WriteKeyRecord(key, object);
  const std::string header = HeaderRecord(key);
  if (object.count > 0 || object.chunked() || object.type == ObjectType::kStream) {
    if (!kv_.Peek(header)) EraseGarbage(key);
    kv_.Put(header, EncodeHeader(HeaderOf(object)));
    return;
  }
  kv_.Erase(header);
  if (kv_.Get(ExpiryRecord(key))) kv_.Erase(ExpiryRecord(key));
}

ElementRecords Objects::RecordsOf(std::string_view key, ObjectType creates) {
  return {kv_, FindIdentified(key), chunks_values || HasKeyRecord(key), creates};
}

std::optional<std::string> Objects::Get(std::string_view key, std::string_view element) {
  if (Find(key).count == 0) return std::nullopt;
  return RecordsOf(key).Get(element);
}

bool Objects::Contains(std::string_view key, std::string_view element) {
  return Find(key).count != 0 && RecordsOf(key).Contains(element);
}

std::vector<Objects::Element> Objects::Elements(std::string_view key,
                                                std::optional<std::string_view> after,
                                                std::size_t max, bool long_values) {
  std::vector<Element> out;
  if (Find(key).count == 0) return out;
  const ElementRecords records = RecordsOf(key);
  KeyRange range = ordered::Elements(records.owner());
  if (after) range.begin = ElementRecord(records.owner(), *after) + '\0';
  auto entries = records.ScanShort(range, max);
  if (long_values) records.LoadValues(entries);
  out.reserve(entries.size());
  for (auto& entry : entries) {
    kv_.Tick();
    out.emplace_back(records.FullName(std::string(ElementOf(records.owner(), entry.record))),
                     std::move(entry.value));
  }
  return out;
}

bool Objects::Put(std::string_view key, ObjectType type, std::string_view element,
                  std::string_view value) {
  Object& object = FindMutable(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == type);
  Touch(key, object);
  ElementRecords records = RecordsOf(key);
  const bool added = object.count == 0 || !records.Contains(element);
  object.type = type;
  object.count += added ? 1 : 0;
  added ? records.Insert(element, value) : records.Replace(element, value);
  if (added) TrackElement(object.identity, element, true);
  WriteHeader(key, object);
  return added;
}

bool Objects::Remove(std::string_view key, std::string_view element) {
  Object& object = FindMutable(key);
  if (!Contains(key, element)) return false;
  Touch(key, object);
  if (object.type == ObjectType::kHash && NotifiesFields(events())) {
    touched_.back().removed_fields.emplace_back(element);  // hash commands have one key
  }
  RecordsOf(key).Erase(element);
  if (object.fields_due_ms != 0) EraseDeadline(key, element);
  TrackElement(object.identity, element, false);
  if (--object.count == 0) ForgetOwnCounts(object.identity);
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
  if (old && *old == score) return false;
  if (!old) RecordsOf(key).MakeRoomFor(member, EncodeScore(score));
  if (Find(key).packed()) return Put(key, ObjectType::kSortedSet, member, EncodeScore(score));
  const Identity& owner = Find(key).identity;
  if (old) WriteScore(owner, ScoreRecord(owner, *old, member), false);
  if (IsLongName(owner, member)) {
    // Their digests would order two such members, instead of their bytes.
    KeyRange alike = WithPrefix(ScoreRecord(owner, score, member.substr(0, kLongNameBytes)));
    alike.begin += '\0';
    if (!kv_.Scan(alike, 1).empty()) {
      Refuse({ErrorCode::kTooLarge, Outcome::kNotApplied,
              "members of a sorted set with the same score must differ in their first " +
                  std::to_string(kLongNameBytes) + " bytes"});
    }
  }
  WriteScore(owner, ScoreRecord(owner, score, member), true);
  return Put(key, ObjectType::kSortedSet, member, EncodeScore(score));
}

bool Objects::RemoveMember(std::string_view key, std::string_view member) {
  if (Find(key).packed()) return Remove(key, member);
  const auto old = Score(key, member);
  if (!old) return false;
  const Identity& owner = Find(key).identity;
  WriteScore(owner, ScoreRecord(owner, *old, member), false);
  return Remove(key, member);
}

View::Object Objects::Glance(std::string_view key) {
  if (HasKeyRecord(key)) return Find(key);
  const auto found = objects_.find(key);
  return found != objects_.end() ? found->second : Load(std::string(key), false);
}

void Objects::PutCollection(std::string_view key, const Object& object) {
  Object& made = FindIdentified(key);
  Touch(key, made);
  Object blank = std::exchange(made, object);
  made.identity = std::move(blank.identity);
  made.unstored = blank.unstored;
  ForgetOwnCounts(made.identity);  // they have not seen the caller's records
  made.expires_at_ms = 0;
  WriteHeader(key, made);
  if (made.fields_due_ms != 0) WriteExpiry(key, made);
}

void Objects::PutStream(std::string_view key, std::int64_t count, const StreamState& state) {
  Object& object = FindIdentified(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == ObjectType::kStream);
  Touch(key, object);
  object.type = ObjectType::kStream;
  object.count = count;
  object.stream = state;
  WriteHeader(key, object);
}

void Objects::PutArray(std::string_view key, std::int64_t count) {
  Object& object = FindIdentified(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == ObjectType::kArray);
  Touch(key, object);
  object.type = ObjectType::kArray;
  object.count = count;
  WriteHeader(key, object);
  if (count == 0) object = {};
}

void Objects::PutList(std::string_view key, std::int64_t count, const ListEnds& ends) {
  Object& object = FindIdentified(key);
  COT_ASSERT(object.type == ObjectType::kNone || object.type == ObjectType::kList);
  Touch(key, object);
  object.type = ObjectType::kList;
  object.count = count;
  object.list = ends;
  WriteHeader(key, object);
  if (count == 0) object = {};
}

std::vector<KvTransaction::Entry> Objects::KeysIn(KeyRange range, std::string_view prefix,
                                                  const std::optional<std::string>& after,
                                                  const std::optional<std::string>& last,
                                                  std::size_t max) {
  if (after) range.begin = std::max(range.begin, *after + '\0');
  if (last) range.end = std::string(prefix).append(*last) + '\0';
  const bool open = !last && range.end == PlainStrings().end;
  if (!open && range.begin >= range.end) return {};
  auto page = kv_.ScanPage(range, max);
  if (!kv_.large()) return page;
  for (const auto& entry : page) kv_.Charge(sizeof entry + entry.record.size());  // KEYS keeps it
  return page;
}

void Objects::FindDueShared(const std::string& first, const std::string& last,
                            std::set<std::string>& due) {
  for (const auto& entry : kv_.Scan({ExpiryRecord(first), ExpiryRecord(last) + '\0'}, 0)) {
    const auto expiry = DecodeExpiry(entry.value);
    if (expiry && expiry->due_ms() <= now_ms()) due.insert(KeyOfExpiry(entry.record));
  }
}

// Keys come from three runs of records: their union, in the order of the keys.
Objects::Page Objects::Keys(std::optional<std::string> after, std::size_t max) {
  std::vector<std::string> candidates;
  std::set<std::string> due;
  const auto add = [&](const std::vector<KvTransaction::Entry>& entries) {
    for (const KvTransaction::Entry& entry : entries) {
      auto key = KeyOfString(entry.record);
      if (!key) continue;
      const auto record = HasKeyRecord(*key) ? DecodeKeyRecord(entry.value) : std::nullopt;
      if (record && Past(record->due_ms())) due.insert(*key);
      candidates.push_back(std::move(*key));
    }
  };
  const bool escaped = !after || after->empty() || after->front() == '\0';
  const std::size_t each = max + 1;
  const auto last = kv_.records().LastOfNext(after, each);
  if (escaped) {
    const KeyRange range = EscapedStrings();
    std::optional<std::string> from;
    if (after) from = StringRecord(*after);
    add(KeysIn(range, range.begin, from, last, each));
  }
  add(KeysIn(PlainStrings(), "", escaped ? std::nullopt : after, last, each));
  if (!layout().complete) {
    std::optional<std::string> from;
    if (after) from = HeaderRecord(*after);
    for (const auto& entry : KeysIn(Headers(), Headers().begin, from, last, each)) {
      candidates.push_back(KeyOfHeader(entry.record));
    }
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
  if (!layout().complete && !candidates.empty()) {
    FindDueShared(candidates.front(), candidates.back(), due);
  }
  // Only the keys that may have expired are looked up, which removes them.
  std::erase_if(due,
                [this](const std::string& key) { return Find(key).type != ObjectType::kNone; });
  std::erase_if(candidates, [&due](const std::string& key) { return due.contains(key); });
  page.keys = std::move(candidates);
  return page;
}

// The store's totals have no guard but the revision, which only a large transaction compares.
std::size_t Objects::KeyCount() {
  constexpr Knob kScannedKeysMax{"redis.dbsize_scanned", 1'000};
  const std::array ranges = {PlainStrings(), EscapedStrings(), Headers()};
  const kv::RecordTotals* const totals = kv_.records().totals();
  std::optional<std::int64_t> count;
  if (totals != nullptr) count = totals->keys();
  for (const KeyRange& range : ranges) {
    const auto changes = count ? kv_.ChangesIn(range) : std::nullopt;
    count = changes ? std::optional(*count + changes->more) : std::nullopt;
  }
  if (count && (kv_.large() || !kv_.guards_scans())) {
    if (kv_.guards_scans()) kv_.RequireUnchanged();
    return static_cast<std::size_t>(*count);
  }
  if (count && kv_.may_grow && std::cmp_greater(*count, kScannedKeysMax.value())) {
    kv_.Outgrow();
    return 0;
  }
  std::size_t scanned = 0;
  for (const KeyRange& range : ranges) scanned += kv_.Count(range);
  return scanned;
}

void Objects::Flush() {
  kv_.WriteAll();
  std::string from(1, '\0');
  for (KeyRange& kept : KeptByFlush()) {
    kv_.Erase(KeyRange{std::move(from), std::move(kept.begin)});
    from = std::move(kept.end);
  }
  kv_.Erase(KeyRange{std::move(from), std::string(1, '\0')});
  ForgetObjects();
}

// Before Find, which removes what has expired: that alone does not make another version of it.
Objects::Version Objects::VersionOf(std::string_view key) {
  if (HasKeyRecord(key)) {
    // No version of the shared layout equals this, so a conversion cannot hide a change.
    constexpr std::int64_t kOfKeyRecord = std::int64_t{1} << 62;
    const std::string record = StringRecord(key);
    const std::int64_t revision = kv_.Revision(record);
    if (Find(key).type != ObjectType::kNone) return {revision, 0, kOfKeyRecord, true};
    // A collection may have come and gone before the conversion passed its name.
    const std::int64_t removed = kv_.LastChange(record);
    const bool here = removed == KvTransaction::kWrittenHere;
    return {removed, here ? 0 : kv_.LastChange(HeaderRecord(key)), kOfKeyRecord, false};
  }
  const Version version{kv_.Revision(StringRecord(key)), kv_.Revision(HeaderRecord(key)),
                        kv_.Revision(ExpiryRecord(key)), true};
  if (Find(key).type != ObjectType::kNone) return version;
  // Made and removed again since it was watched, it has changed: the client may have seen it.
  return {kv_.LastChange(StringRecord(key)), kv_.LastChange(HeaderRecord(key)),
          kv_.LastChange(ExpiryRecord(key)), false};
}

}  // namespace coterie::redis::ordered
