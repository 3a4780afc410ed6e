#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <iterator>
#include <limits>
#include <set>
#include <utility>

#include "model/redis/rdb/input.h"
#include "model/redis/rdb/stream.h"
#include "model/redis/rdb/types.h"
#include "model/redis/rdb/value.h"
#include "model/redis/reply/reply.h"

namespace coterie::redis::rdb {
namespace {

using Strings = std::vector<std::string>;

Strings ReadStrings(Input& in, std::size_t count) {
  Strings out;
  while (out.size() < count && in.ok()) out.push_back(in.String());
  return out;
}

/// A collection in one piece.
Strings ReadPiece(Input& in, Pieces (*read)(std::string_view)) {
  auto pieces = read(in.String());
  if (!pieces) in.Fail();
  return pieces ? std::move(*pieces) : Strings();
}

std::optional<double> ScoreOf(const std::string& text) {
  char* end = nullptr;
  const double score = std::strtod(text.c_str(), &end);
  if (text.empty() || *end != '\0') return std::nullopt;
  return score;
}

/// Of the oldest versions: its text behind its length, or what is no number.
double ReadOldScore(Input& in) {
  constexpr std::uint8_t kNone = 253, kInfinity = 254, kMinusInfinity = 255;
  const std::uint8_t size = in.Byte();
  if (size == kInfinity) return std::numeric_limits<double>::infinity();
  if (size == kMinusInfinity) return -std::numeric_limits<double>::infinity();
  if (size == kNone) return std::numeric_limits<double>::quiet_NaN();
  return ScoreOf(std::string(in.Take(size))).value_or(std::numeric_limits<double>::quiet_NaN());
}

void ReadSortedSet(Input& in, Type type, Value& value) {
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    std::string member = in.String();
    const double score =
        type == Type::kSortedSet ? ReadOldScore(in) : std::bit_cast<double>(in.LittleEndian(8));
    value.scored.emplace_back(std::move(member), score);
  }
}

void ReadScoredPiece(Input& in, Pieces (*read)(std::string_view), Value& value) {
  Strings pieces = ReadPiece(in, read);
  if (pieces.size() % 2 != 0) return in.Fail();
  for (std::size_t i = 0; i < pieces.size(); i += 2) {
    const auto score = ScoreOf(pieces[i + 1]);
    if (!score) return in.Fail();
    value.scored.emplace_back(std::move(pieces[i]), *score);
  }
}

/// Each field behind its deadline, which is 0, or 1 and what it is after the first of all.
void ReadExpiringHash(Input& in, Value& value) {
  const std::uint64_t first = in.LittleEndian(8);
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    const std::uint64_t after = in.Length();
    if (after != 0 && std::max(first, after) > kDeadlineMax) return in.Fail();
    value.deadlines.push_back(after == 0 ? 0 : first + after - 1);
    value.elements.push_back(in.String());
    value.elements.push_back(in.String());
  }
}

/// Field, value and deadline in turn; -1 is no deadline.
void ReadValkeyExpiringHash(Input& in, Value& value) {
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    value.elements.push_back(in.String());
    value.elements.push_back(in.String());
    const auto at_ms = static_cast<std::int64_t>(in.LittleEndian(8));
    value.deadlines.push_back(
        at_ms == -1 ? 0 : static_cast<std::uint64_t>(std::max<std::int64_t>(at_ms, 1)));
  }
}

/// Behind the first of all deadlines: field, value and deadline in turn.
void ReadExpiringPiece(Input& in, Value& value) {
  in.LittleEndian(8);
  Strings pieces = ReadPiece(in, ReadListpack);
  if (pieces.size() % 3 != 0) return in.Fail();
  for (std::size_t i = 0; i < pieces.size(); i += 3) {
    const char* const end = pieces[i + 2].data() + pieces[i + 2].size();
    const auto read = std::from_chars(pieces[i + 2].data(), end, value.deadlines.emplace_back());
    if (read.ec != std::errc() || read.ptr != end) return in.Fail();
    value.elements.push_back(std::move(pieces[i]));
    value.elements.push_back(std::move(pieces[i + 1]));
  }
}

/// A list of pieces, or of elements that are too large for one.
void ReadQuicklist(Input& in, Type type, Value& value) {
  enum Container : std::uint64_t { kPlain = 1, kPacked = 2 };
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    const std::uint64_t container = type == Type::kListQuicklist2 ? in.Length() : kPacked;
    if (container == kPlain) {
      value.elements.push_back(in.String());
      continue;
    }
    if (container != kPacked) return in.Fail();
    std::ranges::move(ReadPiece(in, type == Type::kListQuicklist2 ? ReadListpack : ReadZiplist),
                      std::back_inserter(value.elements));
  }
}

std::string ReadArrayElement(Input& in) {
  const auto is = [tag = in.Length()](ArrayTag known) { return tag == std::to_underlying(known); };
  if (is(ArrayTag::kString) || is(ArrayTag::kShortString)) return in.String();
  const std::uint64_t bits = in.LittleEndian(8);
  if (is(ArrayTag::kInteger)) return std::to_string(static_cast<std::int64_t>(bits));
  if (!is(ArrayTag::kDouble)) in.Fail();
  // Redis keeps a text as a double only if it has a decimal point and prints the same again.
  std::string text = FormatDouble(std::bit_cast<double>(bits));
  if (text.find_first_not_of("-0123456789") == std::string::npos) text += ".0";
  return text;
}

void ReadArray(Input& in, Array& array) {
  constexpr std::uint64_t kNoIndex = std::numeric_limits<std::uint64_t>::max();
  const std::size_t count = in.Count();
  const std::uint64_t inserted = in.Length();
  if (inserted > 1) return in.Fail();
  if (inserted == 1) array.next = in.Length() + 1;
  while (array.elements.size() < count && in.ok()) {
    const std::uint64_t index = in.Length();
    const bool ascends = array.elements.empty() || index > array.elements.back().first;
    if (!ascends || index == kNoIndex) return in.Fail();
    array.elements.emplace_back(index, ReadArrayElement(in));
  }
}

/// Whether the value is one that could be: not empty, and nothing in it twice.
bool IsSound(const Value& value) {
  std::set<std::string_view> seen;
  switch (value.type) {
    case Value::Type::kString:
    case Value::Type::kStream:
      return true;
    case Value::Type::kList:
      return !value.elements.empty();
    case Value::Type::kArray:
      return !value.array.elements.empty();
    case Value::Type::kSet:
      seen.insert(value.elements.begin(), value.elements.end());
      return !seen.empty() && seen.size() == value.elements.size();
    case Value::Type::kHash:
      for (std::size_t i = 0; i < value.elements.size(); i += 2) seen.insert(value.elements[i]);
      return !seen.empty() && 2 * seen.size() == value.elements.size() &&
             std::ranges::all_of(value.deadlines, [](auto at) { return at <= kDeadlineMax; });
    case Value::Type::kSortedSet:
      for (const auto& [member, score] : value.scored) {
        if (std::isnan(score) || !seen.insert(member).second) return false;
      }
      return !seen.empty();
  }
  return false;
}

void Read(Input& in, Type type, Value& value) {
  const auto is = [&](Value::Type known) { value.type = known; };
  switch (type) {
    case Type::kString:
      value.string = in.String();
      break;
    case Type::kList:
      is(Value::Type::kList);
      value.elements = ReadStrings(in, in.Count());
      break;
    case Type::kSet:
      is(Value::Type::kSet);
      value.elements = ReadStrings(in, in.Count());
      break;
    case Type::kHash:
      is(Value::Type::kHash);
      value.elements = ReadStrings(in, 2 * in.Count());
      break;
    case Type::kSortedSet:
    case Type::kSortedSet2:
      is(Value::Type::kSortedSet);
      return ReadSortedSet(in, type, value);
    case Type::kListZiplist:
      is(Value::Type::kList);
      value.elements = ReadPiece(in, ReadZiplist);
      break;
    case Type::kSetIntset:
    case Type::kSetListpack:
      is(Value::Type::kSet);
      value.elements = ReadPiece(in, type == Type::kSetIntset ? ReadIntset : ReadListpack);
      break;
    case Type::kExpiringHash:
      is(Value::Type::kHash);
      return ReadExpiringHash(in, value);
    case Type::kValkeyExpiringHash:
      is(Value::Type::kHash);
      return ReadValkeyExpiringHash(in, value);
    case Type::kExpiringHashListpack:
      is(Value::Type::kHash);
      return ReadExpiringPiece(in, value);
    case Type::kHashZiplist:
    case Type::kHashListpack:
      is(Value::Type::kHash);
      value.elements = ReadPiece(in, type == Type::kHashZiplist ? ReadZiplist : ReadListpack);
      break;
    case Type::kSortedSetZiplist:
    case Type::kSortedSetListpack:
      is(Value::Type::kSortedSet);
      ReadScoredPiece(in, type == Type::kSortedSetZiplist ? ReadZiplist : ReadListpack, value);
      break;
    case Type::kListQuicklist:
    case Type::kListQuicklist2:
      is(Value::Type::kList);
      return ReadQuicklist(in, type, value);
    case Type::kStream:
    case Type::kStream2:
    case Type::kStream3:
    case Type::kStream4:
    case Type::kStream5:
      is(Value::Type::kStream);
      return ReadStream(in, type, value.stream);
    case Type::kArray:
      is(Value::Type::kArray);
      return ReadArray(in, value.array);
    default:
      in.Fail();
  }
}

}  // namespace

std::optional<Dialect> DialectOfVersion(std::uint64_t version) {
  if (version <= 14) return Dialect::kRedis;
  if (version == 80 || version == 81) return Dialect::kValkey;
  return std::nullopt;
}

bool IsKnownType(std::uint8_t type, Dialect dialect) {
  if (type >= 6 && type <= 9) return false;  // modules and zipmaps
  const auto known = static_cast<Type>(type);
  if (dialect == Dialect::kValkey) return known <= Type::kValkeyExpiringHash;
  // Only release candidates of Redis 7.4 wrote the two types between these.
  return known <= Type::kStream3 || (known >= Type::kExpiringHash && known <= Type::kArray);
}

std::optional<Value> Decode(std::string_view& in, Dialect dialect, std::size_t bytes_max) {
  Input input(in, bytes_max);
  Value value;
  const std::uint8_t type = input.Byte();
  if (!IsKnownType(type, dialect)) return std::nullopt;
  Read(input, static_cast<Type>(type), value);
  if (!input.ok() || !IsSound(value)) return std::nullopt;
  in = input.rest();
  return value;
}

}  // namespace coterie::redis::rdb
