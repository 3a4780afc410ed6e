// Addresses and networks as text [PG15 §8.9].
#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "sql/types/calls.h"
#include "sql/types/network/inet.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql {
namespace {

/// All of `digits` as a number up to `most`.
std::optional<unsigned> AddressNumber(std::string_view digits, unsigned most, int base = 10) {
  unsigned value = 0;
  const char* const end = digits.data() + digits.size();
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), value, base);
  if (read.ec != std::errc{} || read.ptr != end || value > most) return std::nullopt;
  return value;
}

/// The leading part of an address.
struct AddressPart {
  Inet::Address bits = 0;
  int count = 0;

  void Add(unsigned value, int width) {
    bits = (bits << static_cast<unsigned>(width)) | value;
    count += width;
  }
  /// Filled with zeros to `width` bits.
  Inet::Address Aligned(int width) const {
    return count == 0 ? 0 : bits << static_cast<unsigned>(width - count);
  }
};

/// One to four decimal octets.
std::optional<AddressPart> ReadOctets(std::string_view text) {
  AddressPart out;
  TextCursor in(text);
  do {
    const auto octet = AddressNumber(in.TakeDigits(), 255);
    if (!octet || out.count == 32) return std::nullopt;
    out.Add(*octet, 8);
  } while (in.Take('.'));
  return in.done() ? std::optional(out) : std::nullopt;
}

std::optional<AddressPart> ReadHexOctets(std::string_view digits) {
  const auto value = AddressNumber(digits, UINT32_MAX, 16);
  if (!value || digits.size() > 8) return std::nullopt;
  AddressPart out{.bits = *value, .count = static_cast<int>(4 * digits.size())};
  if (digits.size() % 2 != 0) out.Add(0, 4);
  return out;
}

/// A network without a prefix length has that of its class, or of all octets that are written.
int ClassfulPrefix(const AddressPart& written) {
  const auto first = static_cast<unsigned>(written.Aligned(32) >> 24U);
  if (first == 224 && written.count == 8) return 4;
  const int of_class = first >= 240   ? 32
                       : first >= 224 ? 8
                       : first >= 192 ? 24
                       : first >= 128 ? 16
                                      : 8;
  return std::max(of_class, written.count);
}

std::optional<Inet> ReadIpv4(std::string_view text, std::optional<int> prefix, bool is_cidr) {
  const bool hexadecimal = is_cidr && (text.starts_with("0x") || text.starts_with("0X"));
  if (!is_cidr && text.ends_with('.')) text.remove_suffix(1);
  const auto written = hexadecimal ? ReadHexOctets(text.substr(2)) : ReadOctets(text);
  if (!written || prefix > 32) return std::nullopt;
  if (!prefix) prefix = is_cidr ? ClassfulPrefix(*written) : 32;
  if (!is_cidr && *prefix / 8 > written->count / 8) return std::nullopt;
  return Inet{.prefix = *prefix, .address = written->Aligned(32)};
}

/// Groups with single colons between them. `may_end`: the last may be an IPv4 address.
std::optional<AddressPart> ReadIpv6Groups(std::string_view text, bool may_end) {
  AddressPart out;
  if (text.empty()) return out;
  TextCursor in(text);
  do {
    const std::string_view group = in.TakeWhile([](char c) { return c != ':'; });
    if (may_end && in.done() && group.contains('.')) {
      const auto octets = ReadOctets(group);
      if (!octets || out.count > 96) return std::nullopt;
      out.Add(static_cast<unsigned>(octets->Aligned(32)), 32);
      break;
    }
    const auto word = AddressNumber(group, 0xffff, 16);
    if (!word || group.size() > 4 || out.count == 128) return std::nullopt;
    out.Add(*word, 16);
  } while (in.Take(':'));
  return out;
}

std::optional<Inet> ReadIpv6(std::string_view text, std::optional<int> prefix) {
  const std::size_t gap = text.find("::");
  const bool has_gap = gap != std::string_view::npos;
  const auto head = ReadIpv6Groups(text.substr(0, gap), !has_gap);
  const auto tail = ReadIpv6Groups(has_gap ? text.substr(gap + 2) : "", true);
  if (!head || !tail) return std::nullopt;
  if (has_gap ? head->count + tail->count >= 128 : head->count != 128) return std::nullopt;
  return Inet{
      .is_ipv6 = true, .prefix = prefix.value_or(128), .address = head->Aligned(128) | tail->bits};
}

std::optional<Inet> ReadInet(std::string_view text, bool is_cidr) {
  const bool is_ipv6 = text.contains(':');
  std::optional<int> prefix;
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    const std::string_view digits = text.substr(slash + 1);
    const auto bits = AddressNumber(digits, 128);
    if (!bits || (is_ipv6 && digits.size() > 1 && digits[0] == '0')) return std::nullopt;
    prefix = static_cast<int>(*bits);
    text = text.substr(0, slash);
  }
  return is_ipv6 ? ReadIpv6(text, prefix) : ReadIpv4(text, prefix, is_cidr);
}

/// The first `count` of the address's last four bytes.
std::string DottedOctets(Inet::Address address, int count) {
  std::string out;
  for (int i = 0; i < count; ++i) {
    const auto octet = static_cast<std::uint8_t>(address >> static_cast<unsigned>(24 - (8 * i)));
    out += fmt::format("{}{}", i == 0 ? "" : ".", octet);
  }
  return out;
}

struct Ipv6Groups {
  std::array<std::uint16_t, 8> words{};
  int count = 0;
  /// The first of the longest runs of zeros.
  int gap = 0, gap_size = 0;

  Ipv6Groups(Inet::Address address, int groups) : count(groups) {
    for (int i = 0, run = 0; i < count; ++i) {
      words[i] = static_cast<std::uint16_t>(address >> static_cast<unsigned>(112 - (16 * i)));
      run = words[i] == 0 ? run + 1 : 0;
      if (run <= gap_size) continue;
      gap = i + 1 - run;
      gap_size = run;
    }
  }

  /// IPv4-compatible and IPv4-mapped addresses [RFC 4291 §2.5.5].
  bool EndsInIpv4() const {
    return count > 6 && gap == 0 && (gap_size == 6 || (gap_size == 5 && words[5] == 0xffff));
  }
  std::string Joined(int begin, int end) const {
    return fmt::format("{:x}", fmt::join(words.begin() + begin, words.begin() + end, ":"));
  }
  std::string WithGap() const { return Joined(0, gap) + "::" + Joined(gap + gap_size, count); }
  std::string BeforeIpv4() const { return gap_size == 6 ? "::" : "::ffff:"; }
};

}  // namespace

SqlResult<Inet> InetFromText(std::string_view text, bool is_cidr) {
  const std::optional<Inet> value = ReadInet(text, is_cidr);
  if (!value) return BadText(is_cidr ? "cidr" : "inet", text);
  if (!is_cidr || value->address == value->first()) return *value;
  return std::unexpected(SqlError{.state = state::kBadText,
                                  .message = fmt::format("invalid cidr value: \"{}\"", text),
                                  .detail = "Value has bits set to right of mask."});
}

std::string AddressToText(const Inet& value) {
  if (!value.is_ipv6) return DottedOctets(value.address, 4);
  const Ipv6Groups groups(value.address, 8);
  if (groups.EndsInIpv4()) return groups.BeforeIpv4() + DottedOctets(value.address, 4);
  return groups.gap_size < 2 ? groups.Joined(0, 8) : groups.WithGap();
}

std::string AbbreviatedNetwork(const Inet& network) {
  const std::string prefix = fmt::format("/{}", network.prefix);
  if (!network.is_ipv6)
    return DottedOctets(network.address, std::max((network.prefix + 7) / 8, 1)) + prefix;
  const Ipv6Groups groups(network.address, std::max((network.prefix + 15) / 16, 2));
  if (groups.EndsInIpv4()) {
    const int octets = groups.count == 7 ? 2 : network.prefix > 120 ? 4 : 3;
    return groups.BeforeIpv4() + DottedOctets(network.address, octets) + prefix;
  }
  return (groups.gap_size == 0 ? groups.Joined(0, groups.count) : groups.WithGap()) + prefix;
}

}  // namespace coterie::sql
