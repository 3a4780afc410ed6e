// The types macaddr and macaddr8, which are held as their 6 or 8 bytes [PG15 §8.9.4].
#include <algorithm>
#include <cctype>
#include <charconv>
#include <functional>

#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// What stands in the middle of an EUI-64 that was made from an EUI-48.
constexpr std::string_view kEui48Marker = "\xff\xfe";
constexpr std::size_t kVendorBytes = 3;

std::size_t MacaddrBytes(Oid type) { return type == type_oid::kMacaddr ? 6 : 8; }

std::string Eui64Of(std::string address) {
  return address.size() == 6 ? address.insert(kVendorBytes, kEui48Marker) : address;
}

/// Takes up to `most` hexadecimal digits. Their value saturates.
std::optional<unsigned> TakeMacaddrOctet(TextCursor& in, std::size_t most) {
  const auto is_digit = [](char c) { return std::isxdigit(static_cast<unsigned char>(c)) != 0; };
  const std::string_view digits = TextCursor(in.rest().substr(0, most)).TakeWhile(is_digit);
  if (in.TakeBytes(digits.size()).empty()) return std::nullopt;
  unsigned value = UINT32_MAX;
  std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
  return value;
}

/// In a layout, `x` is any number of digits and `h` one or two. False: the text has another one.
bool ReadMacaddr(std::string_view text, std::string_view layout, std::vector<unsigned>& octets) {
  TextCursor in(text);
  octets.clear();
  for (const char wanted : layout) {
    if (!ascii::IsLetter(wanted)) {
      if (!in.Take(wanted)) return false;
      continue;
    }
    in.TakeSpaces();
    const auto octet = TakeMacaddrOctet(in, wanted == 'h' ? 2 : text.size());
    if (!octet) return false;
    octets.push_back(*octet);
  }
  in.TakeSpaces();
  return in.done();
}

SqlResult<std::string> MacaddrFromText(Oid /*type*/, std::string_view text, const TextStyle&) {
  std::vector<unsigned> octets;
  for (const std::string_view layout :
       {"x:x:x:x:x:x", "x-x-x-x-x-x", "hhh:hhh", "hhh-hhh", "hh.hh.hh", "hh-hh-hh", "hhhhhh"}) {
    if (!ReadMacaddr(text, layout, octets)) continue;
    if (std::ranges::max(octets) <= 255) return std::string(octets.begin(), octets.end());
    return Refuse(state::kOutOfRange,
                  fmt::format("invalid octet value in \"macaddr\" value: \"{}\"", text));
  }
  return BadText("macaddr", text);
}

/// Pairs of digits. Any of them may be followed by a separator, which is the same each time.
SqlResult<std::string> Macaddr8FromText(Oid /*type*/, std::string_view text, const TextStyle&) {
  TextCursor in(Trimmed(text));
  std::string address;
  for (char separator = 0; !in.done() && address.size() < 8;) {
    const std::size_t before = in.rest().size();
    const auto octet = TakeMacaddrOctet(in, 2);
    if (before - in.rest().size() != 2) return BadText("macaddr8", text);
    address += static_cast<char>(*octet);
    if (separator == 0 && in.IsAtOneOf(":-.")) separator = in.Peek();
    in.Take(separator);
  }
  if (!in.done() || (address.size() != 6 && address.size() != 8)) return BadText("macaddr8", text);
  return Eui64Of(std::move(address));
}

std::string MacaddrToText(Oid /*type*/, std::string_view value, const TextStyle& /*style*/) {
  std::string out;
  for (const char octet : value)
    out += fmt::format("{}{:02x}", out.empty() ? "" : ":", static_cast<std::uint8_t>(octet));
  return out;
}

SqlResult<std::string> MacaddrFromBinary(Oid type, std::string_view bytes, const TextStyle&) {
  if (type == type_oid::kMacaddr8 && bytes.size() == 6) return Eui64Of(std::string(bytes));
  return FixedFromBinary(bytes, MacaddrBytes(type));
}

bool IsMacaddr(Oid type, std::string_view value) { return value.size() == MacaddrBytes(type); }

template <class Combine>
Datum CombineMacaddrs(Arguments a, Combine combine) {
  std::string out = a[0].text();
  std::ranges::transform(out, a[1].text(), out.begin(), combine);
  return Datum(std::move(out));
}

}  // namespace

namespace functions {

COT_SQL_TYPE(kMacaddrMethods, "macaddr"){.from_text = MacaddrFromText,
                                         .to_text = MacaddrToText,
                                         .from_binary = MacaddrFromBinary,
                                         .to_binary = HeldBytes,
                                         .is_valid = IsMacaddr};
COT_SQL_TYPE(kMacaddr8Methods, "macaddr8"){.from_text = Macaddr8FromText,
                                           .to_text = MacaddrToText,
                                           .from_binary = MacaddrFromBinary,
                                           .to_binary = HeldBytes,
                                           .is_valid = IsMacaddr};

COT_SQL(AndMacaddrs, "macaddr_and macaddr8_and") {
  return CombineMacaddrs(a, std::bit_and<char>());
}
COT_SQL(OrMacaddrs, "macaddr_or macaddr8_or") { return CombineMacaddrs(a, std::bit_or<char>()); }
COT_SQL(InvertMacaddr, "macaddr_not macaddr8_not") {
  std::string out = a[0].text();
  std::ranges::transform(out, out.begin(), std::bit_not<char>());
  return Datum(std::move(out));
}
COT_SQL(TruncateMacaddr, "macaddr_trunc macaddr8_trunc") {
  std::string out = a[0].text().substr(0, kVendorBytes);
  out.resize(a[0].text().size());
  return Datum(std::move(out));
}
COT_SQL(SetUniversalBit, "macaddr8_set7bit") {
  std::string out = a[0].text();
  out[0] = static_cast<char>(static_cast<std::uint8_t>(out[0]) | 2U);
  return Datum(std::move(out));
}
COT_SQL(WidenMacaddr, "macaddrtomacaddr8") { return Datum(Eui64Of(a[0].text())); }
COT_SQL(NarrowMacaddr, "macaddr8tomacaddr") {
  std::string out = a[0].text();
  if (out.substr(kVendorBytes, kEui48Marker.size()) != kEui48Marker)
    return Refuse(state::kOutOfRange, "macaddr8 data out of range to convert to macaddr");
  return Datum(out.erase(kVendorBytes, kEui48Marker.size()));
}

}  // namespace functions
}  // namespace coterie::sql
