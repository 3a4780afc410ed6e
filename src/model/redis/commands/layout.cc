#include "model/redis/commands/layout.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/coding.h"
#include "base/ordered_double.h"
#include "model/redis/keys/setting_prefix.h"
#include "security/aws_signature.h"

namespace coterie::redis::ordered {
namespace {

std::string Reserved(char kind) {
  std::string out(kReservedPrefix);
  out += kind;
  out += '/';
  return out;
}

std::string Owned(char section, const Identity& owner) {
  constexpr std::size_t kRoom = 32;  // for what most of them have behind it
  return OwnedPrefix(section, owner, kRoom);
}

std::string WithName(std::string record, const Identity& owner, std::string_view name) {
  record += name.substr(0, IsLongName(owner, name) ? kLongNameBytes : name.size());
  if (IsLongName(owner, name)) record += security::Sha256(name);
  return record;
}

constexpr std::size_t kPrefixBytes = kReservedPrefix.size() + 2;
constexpr std::uint64_t kLastMs = std::numeric_limits<std::int64_t>::max();

std::string OfGroup(char kind, const Identity& owner, std::string_view group) {
  std::string out = Owned('s', owner);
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

std::string HeaderRecord(std::string_view key) { return std::string(kHeaderPrefix).append(key); }
KeyRange Headers() { return WithPrefix(std::string(kHeaderPrefix)); }
std::string KeyOfHeader(std::string_view record) {
  return std::string(record.substr(kPrefixBytes));
}

std::string EncodeHeader(const Header& header) {
  const unsigned flags =
      (header.long_values ? kLongValuesFlag : 0) | (header.long_names ? kLongNamesFlag : 0);
  std::string out(1, static_cast<char>(static_cast<unsigned>(header.type) | flags));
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
  const unsigned first = static_cast<unsigned char>(value.front());
  const auto type = static_cast<ObjectType>(first & ~(kLongValuesFlag | kLongNamesFlag));
  if (type < ObjectType::kString || type > ObjectType::kArray) return std::nullopt;
  value.remove_prefix(1);
  const auto count = GetVarint(value);
  constexpr std::uint64_t kCountMax = std::uint64_t{1} << 48;
  if (!count || *count > kCountMax) return std::nullopt;
  if (*count == 0 && type != ObjectType::kStream) return std::nullopt;
  constexpr std::uint64_t kChunksMax = 2048;
  if (type == ObjectType::kString && *count > kChunksMax) return std::nullopt;
  Header header{.type = type,
                .count = *count,
                .long_values = (first & kLongValuesFlag) != 0,
                .long_names = (first & kLongNamesFlag) != 0};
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

std::string ValueChunksPrefix(const Identity& owner, std::string_view stored) {
  constexpr std::size_t kOrderedBytesMax = 16;
  std::string out = Owned('s', owner) + 'v';
  PutLengthPrefixed(
      out, stored.size() <= kOrderedBytesMax ? std::string(stored) : security::Sha256(stored));
  return out;
}

std::string NameChunksPrefix(const Identity& owner, std::string_view stored) {
  return Owned('n', owner).append(stored.substr(kLongNameBytes));
}

std::vector<KeyRange> OwnedRanges(const Identity& owner) {
  std::vector<KeyRange> ranges = {Elements(owner), Scores(owner)};
  if (owner.generated()) ranges.push_back(WithPrefix(Owned('n', owner)));
  return ranges;
}

std::string ElementRecord(const Identity& owner, std::string_view element) {
  return WithName(Owned('e', owner), owner, element);
}
KeyRange Elements(const Identity& owner) { return WithPrefix(Owned('e', owner)); }
std::string_view ElementOf(const Identity& owner, std::string_view record) {
  return record.substr(OwnedPrefixBytes(owner));
}

std::string EncodePosition(std::uint64_t position) {
  std::string out;
  PutBigEndian64(out, position);
  return out;
}
std::uint64_t DecodePosition(std::string_view element) {
  return GetBigEndian64(element).value_or(0);
}

std::string ScoreRecord(const Identity& owner, double score, std::string_view member) {
  std::string out = Owned('s', owner);
  PutBigEndian64(out, OrderedBits(score));
  return WithName(std::move(out), owner, member);
}
KeyRange Scores(const Identity& owner) { return WithPrefix(Owned('s', owner)); }

std::string ScoreBound(const Identity& owner, double score, bool behind) {
  std::string out = Owned('s', owner);
  PutBigEndian64(out, OrderedBits(score) + (behind ? 1 : 0));  // infinity is not the last pattern
  return out;
}

Scored ScoredOf(const Identity& owner, std::string_view record) {
  record.remove_prefix(OwnedPrefixBytes(owner));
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

std::string GroupRecord(const Identity& owner, std::string_view group) {
  return Owned('s', owner).append("g").append(group);
}
KeyRange Groups(const Identity& owner) { return WithPrefix(Owned('s', owner).append("g")); }
std::string GroupOf(const Identity& owner, std::string_view record) {
  return std::string(record.substr(OwnedPrefixBytes(owner) + 1));
}

std::string ConsumerRecord(const Identity& owner, std::string_view group,
                           std::string_view consumer) {
  return OfGroup('c', owner, group).append(consumer);
}
KeyRange Consumers(const Identity& owner, std::string_view group) {
  return WithPrefix(OfGroup('c', owner, group));
}

std::string PendingRecord(const Identity& owner, std::string_view group, StreamId id) {
  return OfGroup('p', owner, group).append(EncodeStreamId(id));
}
KeyRange Pending(const Identity& owner, std::string_view group) {
  return WithPrefix(OfGroup('p', owner, group));
}

std::string DeadlineRecord(const Identity& owner, std::string_view field) {
  return WithName(Owned('s', owner) + 'd', owner, field);
}
std::string DueRecord(const Identity& owner, std::uint64_t at_ms, std::string_view field) {
  std::string out = Owned('s', owner).append("t");
  PutBigEndian64(out, at_ms);
  return WithName(std::move(out), owner, field);
}
KeyRange Dues(const Identity& owner, std::uint64_t from_ms) {
  return {DueRecord(owner, from_ms, ""), DueRecord(owner, kLastMs, "")};
}
Due DueOf(const Identity& owner, std::string_view record) {
  record.remove_prefix(OwnedPrefixBytes(owner) + 1);
  const std::uint64_t at_ms = GetBigEndian64(record).value_or(1);  // what is not ours goes at once
  return {at_ms, record};
}

std::string ScriptRecord(std::string_view sha1) {
  return std::string(kReservedPrefix).append("script/").append(sha1);
}
KeyRange Scripts() { return WithPrefix(ScriptRecord("")); }
std::string LibraryRecord(std::string_view name) {
  return std::string(kReservedPrefix).append("library/").append(name);
}
KeyRange Libraries() { return WithPrefix(LibraryRecord("")); }
std::string FunctionRecord(std::string_view name) {
  return std::string(kReservedPrefix).append("function/").append(name);
}
KeyRange Functions() { return WithPrefix(FunctionRecord("")); }
std::string SettingRecord(std::string_view name) {
  return std::string(kSettingPrefix).append(name);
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
