#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <limits>

#include "model/redis/rdb/input.h"
#include "model/redis/rdb/types.h"
#include "model/redis/rdb/value.h"

namespace coterie::redis::rdb {
namespace {

/// Entries of a stream that are kept in one piece, and its bytes.
constexpr std::size_t kPieceEntries = 100, kPieceBytes = 4096;

class Output {
 public:
  void Fixed(std::uint64_t number, std::size_t bytes) {
    for (std::size_t i = 0; i < bytes; ++i) out_ += static_cast<char>(number >> 8 * i);
  }
  void BigEndian(std::uint64_t number, std::size_t bytes) {
    for (std::size_t i = bytes; i-- > 0;) out_ += static_cast<char>(number >> 8 * i);
  }
  void Length(std::uint64_t length) {
    if (length < 64) return Fixed(length, 1);
    if (length < 16384) return BigEndian(0x4000 | length, 2);
    const bool fits = length <= std::numeric_limits<std::uint32_t>::max();
    out_ += fits ? '\x80' : '\x81';
    BigEndian(length, fits ? 4 : 8);
  }
  void String(std::string_view text) {
    if (Number(text)) return;
    Length(text.size());
    out_ += text;
  }
  void Id(StreamId id) {
    Length(id.ms);
    Length(id.sequence);
  }
  void RawId(StreamId id) {
    BigEndian(id.ms, 8);
    BigEndian(id.sequence, 8);
  }
  std::string Take() { return std::move(out_); }

 private:
  /// False: it is no number of 32 bits, written as Redis would write it.
  bool Number(std::string_view text) {
    std::int32_t number = 0;
    const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || at != text.data() + text.size()) return false;
    if (std::to_string(number) != text) return false;
    const auto fits = [&](auto small) { return static_cast<decltype(small)>(number) == number; };
    const int size = fits(std::int8_t{}) ? 0 : fits(std::int16_t{}) ? 1 : 2;
    out_ += static_cast<char>(0xc0 | size);
    Fixed(static_cast<std::uint32_t>(number), std::size_t{1} << size);
    return true;
  }
  std::string out_;
};

bool HasFields(const Stream::Entry& entry, const Stream::Entry& as) {
  if (entry.words.size() != as.words.size()) return false;
  for (std::size_t i = 0; i < entry.words.size(); i += 2) {
    if (entry.words[i] != as.words[i]) return false;
  }
  return true;
}

void Add(Listpack& piece, std::uint64_t number) { piece.Add(static_cast<std::int64_t>(number)); }

/// Ids as differences from the first one, and no fields where they are the same.
void AddEntry(Listpack& piece, const Stream::Entry& entry, const Stream::Entry& first) {
  constexpr std::uint64_t kSameFields = 2;
  const bool same = HasFields(entry, first);
  const std::uint64_t fields = entry.words.size() / 2;
  Add(piece, same ? kSameFields : 0);
  Add(piece, entry.id.ms - first.id.ms);
  Add(piece, entry.id.sequence - first.id.sequence);
  if (!same) Add(piece, fields);
  for (std::size_t i = same ? 1 : 0; i < entry.words.size(); i += same ? 2 : 1) {
    piece.Add(std::string_view(entry.words[i]));
  }
  Add(piece, same ? fields + 3 : 2 * fields + 4);
}

/// How many of the entries from `begin` on go into the next piece.
std::size_t PieceOf(const std::vector<Stream::Entry>& entries, std::size_t begin) {
  std::size_t n = 0, bytes = 0;
  for (; begin + n < entries.size() && n < kPieceEntries && bytes < kPieceBytes; ++n) {
    for (const std::string& word : entries[begin + n].words) bytes += word.size() + 2;
  }
  return n;
}

void PutEntries(Output& out, const std::vector<Stream::Entry>& entries) {
  std::size_t pieces = 0;
  for (std::size_t at = 0; at < entries.size(); at += PieceOf(entries, at)) ++pieces;
  out.Length(pieces);
  for (std::size_t at = 0; at < entries.size();) {
    const std::size_t n = PieceOf(entries, at);
    const Stream::Entry& first = entries[at];
    Listpack piece;
    Add(piece, n);
    Add(piece, 0);  // deleted
    Add(piece, first.words.size() / 2);
    for (std::size_t i = 0; i < first.words.size(); i += 2) {
      piece.Add(std::string_view(first.words[i]));
    }
    Add(piece, 0);
    for (const std::size_t end = at + n; at < end; ++at) AddEntry(piece, entries[at], first);
    out.Length(16);
    out.RawId(first.id);
    out.String(piece.Finish());
  }
}

void PutGroup(Output& out, const Stream::Group& group, Type type) {
  out.String(group.name);
  out.Id(group.last);
  out.Length(static_cast<std::uint64_t>(group.read));
  std::vector<Stream::Pending> all = group.released;
  for (const auto& consumer : group.consumers) {
    all.insert(all.end(), consumer.pending.begin(), consumer.pending.end());
  }
  std::ranges::sort(all, {}, &Stream::Pending::id);
  out.Length(all.size());
  for (const auto& pending : all) {
    out.RawId(pending.id);
    out.Fixed(static_cast<std::uint64_t>(pending.delivered_ms), 8);
    out.Length(pending.deliveries);
  }
  out.Length(group.consumers.size());
  for (const auto& consumer : group.consumers) {
    out.String(consumer.name);
    out.Fixed(static_cast<std::uint64_t>(consumer.seen_ms), 8);
    if (type == Type::kStream5) {
      out.Fixed(static_cast<std::uint64_t>(consumer.active_ms.value_or(consumer.seen_ms)), 8);
    }
    out.Length(consumer.pending.size());
    for (const auto& pending : consumer.pending) out.RawId(pending.id);
  }
  if (type != Type::kStream5) return;
  out.Length(group.released.size());
  for (const auto& pending : group.released) out.RawId(pending.id);
}

void PutIdempotence(Output& out, const Stream::Idempotence& idempotence) {
  out.Length(idempotence.summary.seconds);
  out.Length(idempotence.summary.size);
  out.Length(idempotence.producers.size());
  for (const auto& producer : idempotence.producers) {
    out.String(producer.name);
    out.Length(producer.added.size());
    for (const auto& [name, id] : producer.added) {
      out.String(name);
      out.Id(id);
    }
  }
  out.Length(idempotence.summary.added);
  out.Length(idempotence.summary.duplicates);
}

void PutStream(Output& out, const Stream& stream) {
  const Type type = stream.NeedsRedis8() ? Type::kStream5 : Type::kStream2;
  out.Fixed(static_cast<std::uint64_t>(type), 1);
  PutEntries(out, stream.entries);
  out.Length(stream.entries.size());
  for (const StreamId id : {stream.last, stream.first, stream.deleted}) out.Id(id);
  out.Length(stream.added);
  out.Length(stream.groups.size());
  for (const auto& group : stream.groups) PutGroup(out, group, type);
  if (type == Type::kStream5) PutIdempotence(out, stream.idempotence);
}

void PutArray(Output& out, const Array& array) {
  out.Length(array.next == 0 ? 0 : 1);
  if (array.next != 0) out.Length(array.next - 1);
  for (const auto& [index, value] : array.elements) {
    out.Length(index);
    out.Length(static_cast<std::uint64_t>(ArrayTag::kString));
    out.String(value);
  }
}

/// The oldest version that has the type with which `value` begins.
std::uint64_t VersionOf(std::string_view value) {
  const auto is = [value](Type type) { return value.starts_with(static_cast<char>(type)); };
  if (is(Type::kStream5) || is(Type::kArray)) return kArrayVersion;
  return is(Type::kExpiringHash) ? kFieldExpiryVersion : kVersion;
}

std::string EncodeExpiringHash(const Value& value) {
  std::uint64_t first = kDeadlineMax;
  for (const std::uint64_t at_ms : value.deadlines) {
    if (at_ms != 0) first = std::min(first, at_ms);
  }
  Output out;
  out.Fixed(static_cast<std::uint64_t>(Type::kExpiringHash), 1);
  out.Fixed(first, 8);
  out.Length(value.deadlines.size());
  for (std::size_t i = 0; i < value.deadlines.size(); ++i) {
    out.Length(value.deadlines[i] == 0 ? 0 : value.deadlines[i] - first + 1);
    out.String(value.elements[2 * i]);
    out.String(value.elements[2 * i + 1]);
  }
  return out.Take();
}

}  // namespace

bool Stream::NeedsRedis8() const {
  return !idempotence.producers.empty() || idempotence.summary != Idempotence::Summary() ||
         std::ranges::any_of(groups, [](const Group& group) { return !group.released.empty(); });
}

// Every version of Redis since 2.6 reads the plain forms; it makes its compact ones of them.
std::string Encode(const Value& value) {
  Output out;
  const auto begin = [&](Type type, std::size_t count) {
    out.Fixed(static_cast<std::uint64_t>(type), 1);
    if (type != Type::kString) out.Length(count);
  };
  switch (value.type) {
    case Value::Type::kString:
      begin(Type::kString, 0);
      out.String(value.string);
      break;
    case Value::Type::kList:
    case Value::Type::kSet:
      begin(value.type == Value::Type::kList ? Type::kList : Type::kSet, value.elements.size());
      for (const std::string& element : value.elements) out.String(element);
      break;
    case Value::Type::kHash:
      if (!value.deadlines.empty()) return EncodeExpiringHash(value);
      begin(Type::kHash, value.elements.size() / 2);
      for (const std::string& element : value.elements) out.String(element);
      break;
    case Value::Type::kSortedSet:
      begin(Type::kSortedSet2, value.scored.size());
      for (const auto& [member, score] : value.scored) {
        out.String(member);
        out.Fixed(std::bit_cast<std::uint64_t>(score), 8);
      }
      break;
    case Value::Type::kStream:
      PutStream(out, value.stream);
      break;
    case Value::Type::kArray:
      begin(Type::kArray, value.array.elements.size());
      PutArray(out, value.array);
      break;
  }
  return out.Take();
}

std::uint64_t Crc64(std::string_view bytes, std::uint64_t seed) {
  static const auto kTable = [] {
    std::array<std::uint64_t, 256> table{};
    for (std::uint64_t i = 0; i < table.size(); ++i) {
      table[i] = i;
      for (int bit = 0; bit < 8; ++bit) {
        table[i] = table[i] >> 1 ^ ((table[i] & 1) != 0 ? 0x95ac9329ac4bc9b5 : 0);
      }
    }
    return table;
  }();
  for (const char c : bytes)
    seed = kTable[(seed ^ static_cast<unsigned char>(c)) & 0xff] ^ seed >> 8;
  return seed;
}

std::string Seal(std::string value) {
  Output end;
  end.Fixed(VersionOf(value), 2);
  value += end.Take();
  end.Fixed(Crc64(value), 8);
  return value + end.Take();
}

std::optional<std::string_view> Open(std::string_view sealed, Dialect* dialect) {
  constexpr std::size_t kVersionBytes = 2, kSumBytes = 8;
  if (sealed.size() < kVersionBytes + kSumBytes) return std::nullopt;
  const std::string_view summed = sealed.substr(0, sealed.size() - kSumBytes);
  Input sum(sealed.substr(summed.size()));
  Input version(summed.substr(summed.size() - kVersionBytes));
  const std::optional<Dialect> known = DialectOfVersion(version.LittleEndian(kVersionBytes));
  if (!known) return std::nullopt;
  if (dialect != nullptr) *dialect = *known;
  if (sum.LittleEndian(kSumBytes) != Crc64(summed)) return std::nullopt;
  return summed.substr(0, summed.size() - kVersionBytes);
}

}  // namespace coterie::redis::rdb
