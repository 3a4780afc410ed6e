// The types bit and bit varying [PG15 §8.10, §9.6]. A value is held as on the wire: its length in
// four bytes, and then its bits from the high end of each byte on, filled up with zeros.
#include <algorithm>
#include <bit>
#include <charconv>
#include <functional>

#include "sql/types/accumulators.h"
#include "sql/types/keys.h"
#include "sql/types/text_search.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr std::int64_t kBitsMax = 83'886'080;
constexpr std::size_t kBitsHeader = 4;
constexpr std::string_view kBitLengthMismatch = "22026";

std::int64_t BitLengthOf(std::string_view value) { return WireReader(value).Int4(); }

bool IsBitSet(std::string_view value, std::int64_t at) {
  const auto byte = static_cast<std::uint8_t>(value[kBitsHeader + (at / 8)]);
  return ((byte >> static_cast<unsigned>(7 - (at % 8))) & 1U) != 0;
}

/// `bytes`, cut or filled with zeros to `length` bits.
std::string BitsOfBytes(std::string_view bytes, std::int64_t length) {
  const auto size = static_cast<std::size_t>((length + 7) / 8);
  std::string out;
  AppendBigEndian(static_cast<std::uint64_t>(length), kBitsHeader, out);
  out += bytes.substr(0, size);
  out.resize(kBitsHeader + size);
  if (const auto used = static_cast<unsigned>(length % 8))
    out.back() = static_cast<char>(static_cast<std::uint8_t>(out.back()) & (0xff00U >> used));
  return out;
}

std::unexpected<SqlError> TooManyBits() {
  return Refuse(state::kTooLarge,
                fmt::format("bit string length exceeds the maximum allowed ({})", kBitsMax));
}

class BitStringBuilder {
 public:
  void Add(bool bit) {
    const auto used = static_cast<unsigned>(length_++ % 8);
    if (used == 0) bytes_ += '\0';
    if (bit)
      bytes_.back() = static_cast<char>(static_cast<std::uint8_t>(bytes_.back()) | (0x80U >> used));
  }
  /// The bits of `value` at those positions from `begin` to before `end` that it has.
  BitStringBuilder& Add(std::string_view value, std::int64_t begin = 0,
                        std::int64_t end = kBitsMax) {
    end = std::min(end, BitLengthOf(value));
    for (std::int64_t at = std::max<std::int64_t>(begin, 0); at < end; ++at)
      Add(IsBitSet(value, at));
    return *this;
  }
  std::string bits() const { return BitsOfBytes(bytes_, length_); }
  SqlResult<Datum> Finish() const {
    if (length_ > kBitsMax) return TooManyBits();
    return Datum(bits());
  }

 private:
  std::string bytes_;
  std::int64_t length_ = 0;
};

SqlResult<std::string> BitsFromText(Oid /*type*/, std::string_view text, const TextStyle&) {
  const bool hexadecimal = text.starts_with('x') || text.starts_with('X');
  if (hexadecimal || text.starts_with('b') || text.starts_with('B')) text.remove_prefix(1);
  const unsigned width = hexadecimal ? 4 : 1;
  if (std::ssize(text) * width > kBitsMax) return TooManyBits();
  BitStringBuilder out;
  for (; !text.empty(); text.remove_prefix(1)) {
    const char c = text.front();
    unsigned digit = 0;
    if (std::from_chars(&c, &c + 1, digit, hexadecimal ? 16 : 2).ec != std::errc{}) {
      return Refuse(state::kBadText,
                    fmt::format("\"{}\" is not a valid {} digit", FirstCharacterOf(text),
                                hexadecimal ? "hexadecimal" : "binary"));
    }
    for (unsigned bit = width; bit-- > 0;) out.Add(((digit >> bit) & 1U) != 0);
  }
  return out.bits();
}

std::string BitDigits(std::string_view value) {
  std::string out(static_cast<std::size_t>(BitLengthOf(value)), '0');
  for (std::int64_t at = 0; at < std::ssize(out); ++at) {
    if (IsBitSet(value, at)) out[at] = '1';
  }
  return out;
}

SqlResult<std::string> BitsFromBinary(Oid /*type*/, std::string_view bytes, const TextStyle&) {
  WireReader in(bytes);
  const std::int64_t length = in.Int4();
  if (length < 0 || length > kBitsMax)
    return Refuse(state::kBadBinary, "invalid length in external bit string");
  const std::string_view bits = in.Take(static_cast<std::size_t>((length + 7) / 8));
  if (auto read = in.Finish(); !read) return std::unexpected(std::move(read.error()));
  return BitsOfBytes(bits, length);
}

bool IsBitString(Oid /*type*/, std::string_view value) {
  const std::int64_t length = BitLengthOf(value);
  if (length < 0 || length > kBitsMax) return false;
  if (value.size() != kBitsHeader + static_cast<std::size_t>((length + 7) / 8)) return false;
  const auto used = static_cast<unsigned>(length % 8);
  return used == 0 || (static_cast<std::uint8_t>(value.back()) & (0xffU >> used)) == 0;
}

/// The bytes decide, and then the length.
std::string BitsSortKey(Oid /*type*/, std::string_view value) {
  std::string key;
  PutKeyText(value.substr(kBitsHeader), key);
  return key.append(value.substr(0, kBitsHeader));
}

std::optional<std::string> BitsOfSortKey(Oid /*type*/, std::string_view key) {
  KeyReader in(key, false);
  const std::string bytes = in.Text();
  if (key.size() != kBitsHeader) return std::nullopt;
  return std::string(key) + bytes;
}

int CompareBitStrings(Oid /*type*/, std::string_view a, std::string_view b) {
  const int order = a.substr(kBitsHeader).compare(b.substr(kBitsHeader));
  return order != 0 ? order : a.compare(b);
}

SqlResult<std::int32_t> BitsModifier(Oid type, std::span<const std::int32_t> written) {
  const std::string_view name = type == type_oid::kBit ? "bit" : "varbit";
  if (written.size() != 1) return Refuse(state::kBadParameter, "invalid type modifier");
  if (written[0] < 1)
    return Refuse(state::kBadParameter, fmt::format("length for type {} must be at least 1", name));
  if (written[0] <= kBitsMax) return written[0];
  return Refuse(state::kBadParameter,
                fmt::format("length for type {} cannot exceed {}", name, kBitsMax));
}

SqlResult<std::string> FitBits(Oid type, std::string_view value, std::int32_t modifier,
                               bool on_request) {
  const std::int64_t length = BitLengthOf(value);
  const bool fits = type == type_oid::kBit ? length == modifier : length <= modifier;
  if (fits || modifier <= 0 || modifier > kBitsMax) return std::string(value);
  if (on_request) return BitsOfBytes(value.substr(kBitsHeader), modifier);
  if (type != type_oid::kBit)
    return Refuse(state::kTooLong,
                  fmt::format("bit string too long for type bit varying({})", modifier));
  return Refuse(kBitLengthMismatch,
                fmt::format("bit string length {} does not match type bit({})", length, modifier));
}

template <class Combine>
SqlResult<Datum> CombineBits(const Datum& a, const Datum& b, std::string_view verb,
                             Combine combine) {
  if (BitLengthOf(a.text()) != BitLengthOf(b.text()))
    return Refuse(kBitLengthMismatch,
                  fmt::format("cannot {} bit strings of different sizes", verb));
  std::string out = a.text();
  for (std::size_t i = kBitsHeader; i < out.size(); ++i) out[i] = combine(out[i], b.text()[i]);
  return Datum(std::move(out));
}
SqlResult<Datum> AndOfBits(const Datum& a, const Datum& b) {
  return CombineBits(a, b, "AND", std::bit_and<char>());
}
SqlResult<Datum> OrOfBits(const Datum& a, const Datum& b) {
  return CombineBits(a, b, "OR", std::bit_or<char>());
}
SqlResult<Datum> XorOfBits(const Datum& a, const Datum& b) {
  return CombineBits(a, b, "XOR", std::bit_xor<char>());
}

SqlResult<Datum> ShiftBitsLeft(std::string_view value, std::int64_t distance) {
  const std::int64_t length = BitLengthOf(value);
  BitStringBuilder out;
  for (std::int64_t at = distance; at < distance + length; ++at)
    out.Add(at >= 0 && at < length && IsBitSet(value, at));
  return out.Finish();
}

std::unexpected<SqlError> NegativeBitSubstring() {
  return Refuse(state::kSubstring, "negative substring length not allowed");
}

SqlResult<std::int64_t> BitIndex(Arguments a) {
  const std::int64_t at = a[1].integer(), length = BitLengthOf(a[0].text());
  if (at >= 0 && at < length) return at;
  return Refuse(state::kSubscript,
                fmt::format("bit index {} out of valid range (0..{})", at, length - 1));
}

template <class T>
SqlResult<Datum> IntegerOfBits(std::string_view value) {
  const std::int64_t length = BitLengthOf(value);
  if (length > std::int64_t{8 * sizeof(T)}) return OutOfRange<T>();
  std::uint64_t bits = 0;
  for (std::int64_t at = 0; at < length; ++at)
    bits = (bits << 1U) | (IsBitSet(value, at) ? 1U : 0U);
  return Integer(static_cast<T>(bits));
}

template <SqlResult<Datum> (*kCombine)(const Datum&, const Datum&)>
struct BitStringFold {
  Datum value;

  SqlStatus Put(const Datum& next) {
    SqlResult<Datum> combined = value.is_null() ? next : kCombine(value, next);
    if (!combined) return std::unexpected(std::move(combined.error()));
    value = std::move(*combined);
    return {};
  }
  SqlStatus Add(Arguments a) { return Put(a[0]); }
  SqlStatus Join(const BitStringFold& later) {
    return later.value.is_null() ? SqlStatus() : Put(later.value);
  }
  SqlResult<Datum> Finish() const { return value; }
};

}  // namespace

namespace functions {

COT_SQL_TYPE(kBitMethods, "bit varbit"){
    .from_text = BitsFromText,
    .to_text = [](Oid, std::string_view value, const TextStyle&) { return BitDigits(value); },
    .from_binary = BitsFromBinary,
    .to_binary = HeldBytes,
    .is_valid = IsBitString,
    .sort_key = BitsSortKey,
    .from_sort_key = BitsOfSortKey,
    .compare = CompareBitStrings,
    .read_modifier = BitsModifier,
    .fit = FitBits};

COT_SQL(AndBitStrings, "bit_and") { return AndOfBits(a[0], a[1]); }
COT_SQL(OrBitStrings, "bit_or") { return OrOfBits(a[0], a[1]); }
COT_SQL(XorBitStrings, "bitxor") { return XorOfBits(a[0], a[1]); }
COT_SQL(InvertBitString, "bitnot") {
  std::string bytes = a[0].text().substr(kBitsHeader);
  std::ranges::transform(bytes, bytes.begin(), std::bit_not<char>());
  return Datum(BitsOfBytes(bytes, BitLengthOf(a[0].text())));
}
COT_SQL(ShiftBitStringLeft, "bitshiftleft") { return ShiftBitsLeft(a[0].text(), a[1].integer()); }
COT_SQL(ShiftBitStringRight, "bitshiftright") {
  return ShiftBitsLeft(a[0].text(), -a[1].integer());
}
COT_SQL(JoinBitStrings, "bitcat") {
  return BitStringBuilder().Add(a[0].text()).Add(a[1].text()).Finish();
}

COT_SQL(BitStringLength, "bitlength bit_length(bit)") { return Integer(BitLengthOf(a[0].text())); }
COT_SQL(BitStringOctets, "bitoctetlength") { return Integer((BitLengthOf(a[0].text()) + 7) / 8); }
COT_SQL(CountSetBits, "bit_bit_count") {
  std::int64_t count = 0;
  for (const char byte : std::string_view(a[0].text()).substr(kBitsHeader))
    count += std::popcount(static_cast<std::uint8_t>(byte));
  return Integer(count);
}

COT_SQL(BitSubstring, "bitsubstr bitsubstr_no_len") {
  const std::int64_t begin = a[1].integer() - 1;
  if (a.size() > 2 && a[2].integer() < 0) return NegativeBitSubstring();
  const std::int64_t end = a.size() > 2 ? begin + a[2].integer() : kBitsMax;
  return BitStringBuilder().Add(a[0].text(), begin, end).Finish();
}
COT_SQL(OverlayBitString, "bitoverlay bitoverlay_no_len") {
  const std::int64_t begin = a[2].integer() - 1;
  const std::int64_t end = begin + (a.size() > 3 ? a[3].integer() : BitLengthOf(a[1].text()));
  if (begin < 0) return NegativeBitSubstring();
  if (end >= INT32_MAX) return OutOfRange<std::int32_t>();
  return BitStringBuilder()
      .Add(a[0].text(), 0, begin)
      .Add(a[1].text())
      .Add(a[0].text(), end)
      .Finish();
}
COT_SQL(FindBitString, "bitposition") {
  const std::string digits = BitDigits(a[0].text());
  const std::size_t at = FindText(digits, BitDigits(a[1].text()));
  return Integer(digits.empty() || at == std::string::npos ? 0 : static_cast<std::int64_t>(at) + 1);
}
COT_SQL(GetBitOfBitString, "bitgetbit") {
  return Then(BitIndex(a),
              [&](std::int64_t at) { return Integer(IsBitSet(a[0].text(), at) ? 1 : 0); });
}
COT_SQL(SetBitOfBitString, "bitsetbit") {
  return Then(BitIndex(a), [&](std::int64_t at) -> SqlResult<Datum> {
    const std::int64_t bit = a[2].integer();
    if (bit != 0 && bit != 1) return Refuse(state::kBadParameter, "new bit must be 0 or 1");
    std::string out = a[0].text();
    if (IsBitSet(out, at) == (bit == 1)) return a[0];
    char& byte = out[kBitsHeader + (at / 8)];
    byte = static_cast<char>(static_cast<std::uint8_t>(byte) ^
                             (0x80U >> static_cast<unsigned>(at % 8)));
    return Datum(std::move(out));
  });
}

/// The low bits of an integer, extended by its sign.
COT_SQL(IntegerToBitString, "bitfromint4 bitfromint8") {
  const std::int64_t wanted = a[1].integer();
  const std::int64_t length = wanted <= 0 || wanted > kBitsMax ? 1 : wanted;
  const auto bits = static_cast<std::uint64_t>(a[0].integer());
  const std::string sign(static_cast<std::size_t>(std::max<std::int64_t>(length - 64, 0) / 8),
                         a[0].integer() < 0 ? '\xff' : '\0');
  const std::int64_t rest = length - (8 * std::ssize(sign));
  BitStringBuilder tail;
  for (std::int64_t bit = rest; bit-- > 0;)
    tail.Add(((bits >> static_cast<unsigned>(std::min<std::int64_t>(bit, 63))) & 1U) != 0);
  return Datum(BitsOfBytes(sign + tail.bits().substr(kBitsHeader), length));
}
COT_SQL(BitStringToInt4, "bittoint4") { return IntegerOfBits<std::int32_t>(a[0].text()); }
COT_SQL(BitStringToInt8, "bittoint8") { return IntegerOfBits<std::int64_t>(a[0].text()); }

COT_SQL_AGGREGATE(BeginBitStringAnd, "bit_and(bit)") {
  return std::make_unique<Accumulated<BitStringFold<AndOfBits>>>();
}
COT_SQL_AGGREGATE(BeginBitStringOr, "bit_or(bit)") {
  return std::make_unique<Accumulated<BitStringFold<OrOfBits>>>();
}
COT_SQL_AGGREGATE(BeginBitStringXor, "bit_xor(bit)") {
  return std::make_unique<Accumulated<BitStringFold<XorOfBits>>>();
}

}  // namespace functions
}  // namespace coterie::sql
