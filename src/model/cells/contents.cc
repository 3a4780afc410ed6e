#include "model/cells/contents.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/prefix_end.h"
#include "model/cells/edit_state.h"

namespace coterie::cells {

using storage::BackupKind;
using storage::BackupRecord;

namespace {

constexpr int kLogicalShift = 48;  // of a stream entry's second number: StreamIdOf

clock::HybridTime TimeOf(StreamId id) {
  return clock::MakeHybridTime(id.ms, static_cast<std::uint16_t>(id.sequence >> kLogicalShift));
}

std::unique_ptr<Shard> ShardOf(ShardId id, Policy policy) {
  auto shard = std::make_unique<Shard>();
  shard->id = id;
  shard->policy = policy;
  shard->prefix = SpaceKey(kCellSpace, id);
  return shard;
}

/// What readers see of a string; of siblings all, in an order of their own.
std::vector<std::string> ValuesOf(const Object& object, Policy policy) {
  std::vector<std::string> values;
  if (policy != Policy::kSiblings || AddedTo(object)) {
    std::string scratch;
    if (const auto text = TextOf(object, scratch)) values.emplace_back(*text);
    return values;
  }
  for (const crdt::Entry& entry : object.value.cell().entries) values.push_back(*entry.value);
  std::ranges::sort(values);
  return values;
}

}  // namespace

ContentsReader::ContentsReader(const storage::Engine& engine, const storage::ReadView* view,
                               ShardId shard, Policy policy, std::uint64_t wall_ms)
    : engine_(engine), view_(view), shard_(ShardOf(shard, policy)), wall_ms_(wall_ms) {}
ContentsReader::~ContentsReader() = default;

Result<bool> ContentsReader::ReadSome(std::size_t records_max, const Visit& visit) {
  const std::string& prefix = shard_->prefix;
  const auto at =
      engine_.Iterate(next_.empty() ? prefix : std::move(next_), PrefixEnd(prefix), view_);
  next_.clear();
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (records_max-- == 0) {
      next_ = at->key();
      return true;
    }
    COT_TRY(Take(at->key().substr(prefix.size()), at->value(), visit));
  }
  COT_TRY(at->status());
  EndObject(visit);
  return false;
}

Status ContentsReader::Take(std::string_view cell_key, std::string_view value, const Visit& visit) {
  const auto key = GetEscaped(cell_key, scratch_);
  if (!key || cell_key.empty()) return Corrupt("a key");
  if (cell_key.front() != '\0') return TakeElement(cell_key, value, visit);
  EndObject(visit);
  key_ = *key;
  return BeginObject(value, visit);
}

Status ContentsReader::BeginObject(std::string_view record, const Visit& visit) {
  const Policy policy = shard_->policy;
  Object object;
  object.shard = shard_.get();
  if (!DecodeRecord(record, object)) return Corrupt("a key record");
  deadline_ = object.Deadline(policy);
  visible_ = object.HasData(policy) && !(deadline_ && *deadline_ <= wall_ms_);
  if (!visible_) return Ok();
  if (object.HasString(policy)) {
    std::string rest;
    const std::vector<std::string> values = ValuesOf(object, policy);
    PutVarint(rest, values.size());
    for (const std::string& value : values) PutLengthPrefixed(rest, value);
    Give(BackupKind::kString, rest, visit);
  }
  if (std::as_const(object).singleton(Kind::kHll).live()) {
    Give(BackupKind::kElement, std::string{static_cast<char>(Kind::kHll), '\0'}, visit);
  }
  return Ok();
}

Status ContentsReader::TakeElement(std::string_view name, std::string_view bytes,
                                   const Visit& visit) {
  const auto kind = static_cast<Kind>(name.front());
  const std::string_view element = name.substr(1);
  if (!visible_ || kind == Kind::kOperation) return Ok();  // those are in the string's sum
  const auto cell = crdt::Decode(bytes);
  if (!cell) return Corrupt("an element");
  if (!IsLive(shard_->policy, kind, *cell)) return Ok();
  if (kind == Kind::kEntry) {
    TakeEntry(DecodeId(element), *crdt::Winner(*cell)->value, visit);
    return Ok();
  }
  std::string rest(1, name.front());
  PutLengthPrefixed(rest, element);
  if (kind == Kind::kField) rest += FieldText(shard_->policy, *cell);
  if (kind == Kind::kScored) rest += EncodeScore(ScoreOf(*cell));
  if (kind == Kind::kRank) rest.push_back(static_cast<char>(RankOf(*cell)));
  Give(BackupKind::kElement, rest, visit);
  return Ok();
}

// Entries of one time were made by one edit, or by several processes at once: by one edit they come
// back, in their order. The last part of an id names the process that wrote it: it is new then.
void ContentsReader::TakeEntry(StreamId id, std::string_view fields, const Visit& visit) {
  if (entries_time_ != TimeOf(id)) EndEntries(visit);
  entries_time_ = TimeOf(id);
  PutLengthPrefixed(entries_, fields);
}

void ContentsReader::EndEntries(const Visit& visit) {
  if (entries_.empty()) return;
  std::string rest;
  PutBigEndian64(rest, clock::PhysicalMs(entries_time_));
  PutVarint(rest, entries_time_.value & 0xffff);
  rest += std::exchange(entries_, {});
  Give(BackupKind::kEntries, rest, visit);
}

void ContentsReader::EndObject(const Visit& visit) {
  EndEntries(visit);
  if (std::exchange(visible_, false) && deadline_) {
    std::string rest;
    PutVarint(rest, *deadline_);
    Give(BackupKind::kDeadline, rest, visit);
  }
}

void ContentsReader::Give(BackupKind kind, std::string_view rest, const Visit& visit) const {
  std::string bytes;
  bytes.reserve(key_.size() + rest.size() + 5);
  PutLengthPrefixed(bytes, key_);
  bytes += rest;
  visit(key_, {.kind = kind, .passing = deadline_.has_value(), .bytes = bytes});
}

std::optional<std::string_view> KeyOf(const BackupRecord& record) {
  const bool known = record.kind >= BackupKind::kString && record.kind <= BackupKind::kDeadline;
  std::string_view in = record.bytes;
  return known ? GetLengthPrefixed(in) : std::nullopt;
}

namespace {

std::unexpected<Error> Malformed() {
  return Fail(ErrorCode::kMalformed, "a record of a leaderless keyspace's backup");
}

Status RestoreString(std::string_view key, std::string_view in, const WriteEdit& write) {
  const auto count = GetVarint(in);
  if (!count || *count == 0) return Malformed();
  for (std::uint64_t i = 0; i < *count; ++i) {
    const auto value = GetLengthPrefixed(in);
    if (!value) return Malformed();
    Status room = Ok();
    COT_TRY(write({}, [&](Edit& edit) {
      if (i == 0) return edit.SetString(key, *value);
      room = edit.SetStringOver(key, {}, *value);  // beside the others
    }));
    COT_TRY(room);
  }
  return in.empty() ? Ok() : Status(Malformed());
}

Status RestoreElement(std::string_view key, std::string_view in, const WriteEdit& write) {
  if (in.empty()) return Malformed();
  const auto kind = static_cast<Kind>(in.front());
  in.remove_prefix(1);
  const auto element = GetLengthPrefixed(in);
  if (!element) return Malformed();
  switch (kind) {
    case Kind::kHll:
      return write({}, [&](Edit& edit) { edit.HllCreate(key); });
    case Kind::kField:
      return write({}, [&](Edit& edit) { edit.HashSet(key, *element, in); });
    case Kind::kMember:
      return write({}, [&](Edit& edit) { edit.SetAdd(key, *element); });
    case Kind::kScored:
      if (in.size() != 8) return Malformed();
      return write({}, [&](Edit& edit) { edit.SortedSetAdd(key, *element, DecodeScore(in)); });
    case Kind::kRank: {
      if (in.size() != 1 || element->size() != 2) return Malformed();
      const auto index = static_cast<std::uint16_t>(static_cast<unsigned char>((*element)[0]) << 8 |
                                                    static_cast<unsigned char>((*element)[1]));
      return write({}, [&](Edit& edit) {
        edit.HllRaise(key, index, static_cast<std::uint8_t>(in.front()));
      });
    }
    default:
      return Malformed();
  }
}

Status RestoreEntries(std::string_view key, std::string_view in, Store& store, ShardId shard,
                      const WriteEdit& write) {
  const auto ms = GetBigEndian64(in);
  const auto logical = ms ? GetVarint(in) : std::nullopt;
  if (!logical || *logical > 0xffff || *ms >> kLogicalShift != 0) return Malformed();
  std::vector<std::vector<std::pair<std::string, std::string>>> entries;
  while (!in.empty()) {
    const auto fields = GetLengthPrefixed(in);
    if (!fields || !DecodeFields(*fields, &entries.emplace_back())) return Malformed();
  }
  const std::uint64_t first = *logical << kLogicalShift;
  const std::uint64_t last = first | ((std::uint64_t{1} << kLogicalShift) - 1);
  bool there = false;  // by an earlier try, perhaps of a process that is gone
  store.VisitStream(shard, key, {*ms, first}, {*ms, last}, false, [&](const StreamEntry&) {
    there = true;
    return false;
  });
  if (there) return Ok();
  const auto time = clock::MakeHybridTime(*ms, static_cast<std::uint16_t>(*logical));
  return write(time, [&](Edit& edit) {
    for (const auto& fields : entries) edit.StreamAdd(key, fields);
  });
}

}  // namespace

Status RestoreRecord(const BackupRecord& record, Store& store, ShardId shard,
                     const WriteEdit& write) {
  std::string_view in = record.bytes;
  const auto key = GetLengthPrefixed(in);
  if (!key) return Malformed();
  switch (record.kind) {
    case BackupKind::kString:
      return RestoreString(*key, in, write);
    case BackupKind::kElement:
      return RestoreElement(*key, in, write);
    case BackupKind::kEntries:
      return RestoreEntries(*key, in, store, shard, write);
    case BackupKind::kDeadline: {
      const auto at = GetVarint(in);
      if (!at || !in.empty()) return Malformed();
      return write({}, [&](Edit& edit) { edit.SetExpiry(*key, *at); });
    }
    default:
      return Malformed();
  }
}

}  // namespace coterie::cells
