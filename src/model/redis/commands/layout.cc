#include "model/redis/commands/layout.h"

#include <algorithm>
#include <limits>

#include "base/coding.h"
#include "base/ordered_double.h"
#include "base/prefix_end.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::string_view kReserved("\0redis/", 7);

std::string Reserved(char kind) {
  std::string out(kReserved);
  out += kind;
  out += '/';
  return out;
}

// The length in front keeps the elements of "a" apart from those of "ab".
std::string Owned(char kind, std::string_view key) {
  constexpr std::size_t kRoom = 48;  // for what most of them have behind it
  std::string out;
  out.reserve(kReserved.size() + 2 + 8 + key.size() + kRoom);
  out += Reserved(kind);
  PutBigEndian64(out, key.size());
  out += key;
  return out;
}

constexpr std::size_t kPrefixBytes = kReserved.size() + 2;
constexpr std::uint64_t kLastMs = std::numeric_limits<std::int64_t>::max();

std::string OfGroup(char kind, std::string_view key, std::string_view group) {
  std::string out = Owned('s', key);
  out += kind;
  PutLengthPrefixed(out, group);
  return out;
}

void PutId(std::string& out, StreamId id) {
  PutVarint(out, id.ms);
  PutVarint(out, id.sequence);
}

std::optional<StreamId> GetId(std::string_view& in) {
  const auto ms = GetVarint(in);
  const auto sequence = ms ? GetVarint(in) : std::nullopt;
  if (!sequence) return std::nullopt;
  return StreamId{*ms, *sequence};
}

std::optional<StreamState> DecodeStream(std::string_view& value) {
  const auto last = GetId(value);
  const auto first = last ? GetId(value) : std::nullopt;
  const auto deleted = first ? GetId(value) : std::nullopt;
  const auto added = deleted ? GetVarint(value) : std::nullopt;
  if (!added) return std::nullopt;
  return StreamState{*last, *first, *deleted, *added};
}

std::optional<ListEnds> DecodeEnds(std::string_view& value, std::uint64_t count) {
  const auto first = GetBigEndian64(value);
  const auto length = GetVarint(value);
  const auto uneven = GetVarint(value);
  constexpr std::uint64_t kLast = std::numeric_limits<std::uint64_t>::max() - ListEnds::kEdge;
  if (!first || !length || !uneven || *first < ListEnds::kEdge || *first > kLast) {
    return std::nullopt;
  }
  if (*length > kLast - *first || *length < count - 1 || *uneven > count) return std::nullopt;
  return ListEnds{*first, *first + *length, *uneven};
}

}  // namespace

KeyRange WithPrefix(std::string prefix) {
  std::string end = PrefixEnd(prefix);
  if (end.empty()) end.push_back('\0');
  return {std::move(prefix), std::move(end)};
}

std::string StringRecord(std::string_view key) {
  if (!key.empty() && key.front() != '\0') return std::string(key);
  return Reserved('k').append(key);
}

std::optional<std::string> KeyOfString(std::string_view record) {
  if (record.empty()) return std::nullopt;
  if (record.front() != '\0') return std::string(record);
  if (!record.starts_with(Reserved('k'))) return std::nullopt;
  const std::string_view key = record.substr(kPrefixBytes);
  if (!key.empty() && key.front() != '\0') return std::nullopt;  // it would be plain
  return std::string(key);
}

KeyRange PlainStrings() { return {std::string(1, '\1'), std::string(1, '\0')}; }
KeyRange EscapedStrings() { return WithPrefix(Reserved('k')); }

std::string HeaderRecord(std::string_view key) { return Reserved('h').append(key); }
KeyRange Headers() { return WithPrefix(Reserved('h')); }
std::string KeyOfHeader(std::string_view record) {
  return std::string(record.substr(kPrefixBytes));
}

std::string EncodeHeader(const Header& header) {
  std::string out(1, static_cast<char>(header.type));
  PutVarint(out, header.count);
  if (header.type == ObjectType::kList) {
    PutBigEndian64(out, header.list.first);
    PutVarint(out, header.list.last - header.list.first);
    PutVarint(out, header.list.uneven);
  }
  if (header.type == ObjectType::kStream) {
    for (const StreamId id : {header.stream.last, header.stream.first, header.stream.deleted}) {
      PutId(out, id);
    }
    PutVarint(out, header.stream.added);
  }
  if (header.fields_due_ms != 0) PutBigEndian64(out, header.fields_due_ms);
  return out;
}

std::optional<Header> DecodeHeader(std::string_view value) {
  if (value.empty()) return std::nullopt;
  const auto type = static_cast<ObjectType>(value.front());
  if (type < ObjectType::kString || type > ObjectType::kStream) return std::nullopt;
  value.remove_prefix(1);
  const auto count = GetVarint(value);
  constexpr std::uint64_t kCountMax = std::uint64_t{1} << 48;
  if (!count || *count > kCountMax) return std::nullopt;
  if (*count == 0 && type != ObjectType::kStream) return std::nullopt;
  Header header{type, *count};
  if (type == ObjectType::kList) {
    const auto ends = DecodeEnds(value, *count);
    if (!ends) return std::nullopt;
    header.list = *ends;
  }
  if (type == ObjectType::kStream) {
    const auto stream = DecodeStream(value);
    if (!stream) return std::nullopt;
    header.stream = *stream;
  }
  if (type == ObjectType::kHash && !value.empty()) {
    header.fields_due_ms = GetBigEndian64(value).value_or(0);
    if (header.fields_due_ms == 0 || header.fields_due_ms > kLastMs) return std::nullopt;
  }
  if (!value.empty()) return std::nullopt;
  return header;
}

std::string ElementRecord(std::string_view key, std::string_view element) {
  return Owned('e', key).append(element);
}
KeyRange Elements(std::string_view key) { return WithPrefix(Owned('e', key)); }
std::string_view ElementOf(std::string_view key, std::string_view record) {
  return record.substr(kPrefixBytes + 8 + key.size());
}

std::string EncodePosition(std::uint64_t position) {
  std::string out;
  PutBigEndian64(out, position);
  return out;
}
std::uint64_t DecodePosition(std::string_view element) {
  return GetBigEndian64(element).value_or(0);
}

std::string ScoreRecord(std::string_view key, double score, std::string_view member) {
  std::string out = Owned('s', key);
  PutBigEndian64(out, OrderedBits(score));
  return out.append(member);
}
KeyRange Scores(std::string_view key) { return WithPrefix(Owned('s', key)); }

std::string ScoreBound(std::string_view key, double score, bool behind) {
  std::string out = Owned('s', key);
  PutBigEndian64(out, OrderedBits(score) + (behind ? 1 : 0));  // infinity is not the last pattern
  return out;
}

Scored ScoredOf(std::string_view key, std::string_view record) {
  record.remove_prefix(kPrefixBytes + 8 + key.size());
  const auto ordered = GetBigEndian64(record);
  return {std::string(record), ordered ? FromOrderedBits(*ordered) : 0};
}

std::string EncodeScore(double score) {
  std::string out;
  PutBigEndian64(out, OrderedBits(score));
  return out;
}

double DecodeScore(std::string_view bytes) {
  const auto ordered = GetBigEndian64(bytes);
  return ordered ? FromOrderedBits(*ordered) : 0;
}

std::string GroupRecord(std::string_view key, std::string_view group) {
  return Owned('s', key).append("g").append(group);
}
KeyRange Groups(std::string_view key) { return WithPrefix(Owned('s', key).append("g")); }
std::string GroupOf(std::string_view key, std::string_view record) {
  return std::string(record.substr(kPrefixBytes + 8 + key.size() + 1));
}

std::string ConsumerRecord(std::string_view key, std::string_view group,
                           std::string_view consumer) {
  return OfGroup('c', key, group).append(consumer);
}
KeyRange Consumers(std::string_view key, std::string_view group) {
  return WithPrefix(OfGroup('c', key, group));
}

std::string PendingRecord(std::string_view key, std::string_view group, StreamId id) {
  return OfGroup('p', key, group).append(EncodeStreamId(id));
}
KeyRange Pending(std::string_view key, std::string_view group) {
  return WithPrefix(OfGroup('p', key, group));
}

std::string DeadlineRecord(std::string_view key, std::string_view field) {
  return Owned('s', key).append("d").append(field);
}
std::string DueRecord(std::string_view key, std::uint64_t at_ms, std::string_view field) {
  std::string out = Owned('s', key).append("t");
  PutBigEndian64(out, at_ms);
  return out.append(field);
}
KeyRange Dues(std::string_view key, std::uint64_t from_ms) {
  return {DueRecord(key, from_ms, ""), DueRecord(key, kLastMs, "")};
}
Due DueOf(std::string_view key, std::string_view record) {
  record.remove_prefix(kPrefixBytes + 8 + key.size() + 1);
  const std::uint64_t at_ms = GetBigEndian64(record).value_or(1);  // what is not ours goes at once
  return {at_ms, record};
}

std::string ScriptRecord(std::string_view sha1) {
  return std::string(kReserved).append("script/").append(sha1);
}
KeyRange Scripts() { return WithPrefix(ScriptRecord("")); }
std::string LibraryRecord(std::string_view name) {
  return std::string(kReserved).append("library/").append(name);
}
KeyRange Libraries() { return WithPrefix(LibraryRecord("")); }
std::string FunctionRecord(std::string_view name) {
  return std::string(kReserved).append("function/").append(name);
}
KeyRange Functions() { return WithPrefix(FunctionRecord("")); }
std::string SettingRecord(std::string_view name) {
  return std::string(kReserved).append("setting/").append(name);
}
std::vector<KeyRange> KeptByFlush() {
  return {Functions(), Libraries(), Scripts(), WithPrefix(SettingRecord(""))};
}

std::string GarbageRecord(std::string_view key) { return Reserved('g').append(key); }
KeyRange Garbage() { return WithPrefix(Reserved('g')); }

std::string ExpiryRecord(std::string_view key) { return Reserved('x').append(key); }
KeyRange Expiries() { return WithPrefix(Reserved('x')); }
std::string KeyOfExpiry(std::string_view record) {
  return std::string(record.substr(kPrefixBytes));
}

std::string EncodeExpiry(const Expiry& expiry) {
  std::string out;
  PutBigEndian64(out, expiry.at_ms);
  PutBigEndian64(out, static_cast<std::uint64_t>(expiry.belongs_to));
  if (expiry.fields_due_ms != 0) PutBigEndian64(out, expiry.fields_due_ms);
  return out;
}

std::optional<Expiry> DecodeExpiry(std::string_view value) {
  const auto at_ms = GetBigEndian64(value);
  if (!at_ms) return std::nullopt;
  const auto belongs_to = GetBigEndian64(value);
  const std::uint64_t fields_ms = GetBigEndian64(value).value_or(0);
  const std::uint64_t latest = std::max(*at_ms, fields_ms);
  if (!belongs_to || !value.empty() || latest == 0 || latest > kLastMs) return std::nullopt;
  return Expiry{*at_ms, static_cast<std::int64_t>(*belongs_to), fields_ms};
}

}  // namespace coterie::redis::ordered
