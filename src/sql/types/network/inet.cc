// The types inet and cidr, and their functions [PG15 §9.12].
#include "sql/types/network/inet.h"

#include <algorithm>
#include <tuple>

#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr char kIpv4Family = 2, kIpv6Family = 3;

void AppendInetAddress(const Inet& value, Inet::Address address, std::string& out) {
  if (value.is_ipv6) AppendBigEndian(static_cast<std::uint64_t>(address >> 64U), 8, out);
  AppendBigEndian(static_cast<std::uint64_t>(address), value.is_ipv6 ? 8 : 4, out);
}

bool IsPackedInet(Oid /*type*/, std::string_view value) {
  const bool is_ipv6 = value.starts_with(kIpv6Family);
  if (!is_ipv6 && !value.starts_with(kIpv4Family)) return false;
  return value.size() == (is_ipv6 ? 18 : 6) &&
         static_cast<std::uint8_t>(value[1]) <= (is_ipv6 ? 128 : 32);
}

std::string InetWithPrefix(const Inet& value) {
  return fmt::format("{}/{}", AddressToText(value), value.prefix);
}

std::string InetToText(Oid type, std::string_view packed, const TextStyle& /*style*/) {
  const Inet value = UnpackInet(packed);
  const bool is_host = type != type_oid::kCidr && value.prefix == value.width();
  return is_host ? AddressToText(value) : InetWithPrefix(value);
}

SqlResult<std::string> InetFromBinary(Oid type, std::string_view bytes, const TextStyle&) {
  WireReader in(bytes);
  std::string packed(in.Take(2));
  in.Take(1);  // whether it is a cidr, which the type tells
  packed += in.Take(in.BigEndian(1));
  if (auto read = in.Finish(); !read) return std::unexpected(std::move(read.error()));
  const bool valid = IsPackedInet(type, packed);
  const Inet value = valid ? UnpackInet(packed) : Inet();
  if (valid && (type != type_oid::kCidr || value.address == value.first())) return packed;
  return Refuse(state::kBadBinary,
                fmt::format("invalid external \"{}\" value", FormatType(type, -1)));
}

std::string InetToBinary(Oid type, std::string_view value) {
  std::string out(value.substr(0, 2));
  out += static_cast<char>(type == type_oid::kCidr);
  out += static_cast<char>(value.size() - 2);
  return out.append(value.substr(2));
}

/// A network sorts before its subnets and hosts, which follow it without a gap.
std::string InetSortKey(Oid /*type*/, std::string_view packed) {
  const Inet value = UnpackInet(packed);
  std::string key(1, packed[0]);
  AppendInetAddress(value, value.first(), key);
  return key.append(packed.substr(1));
}

std::optional<std::string> InetOfSortKey(Oid /*type*/, std::string_view key) {
  if (key.empty()) return std::nullopt;
  return key[0] + std::string(key.substr(key.size() / 2));
}

int CompareInets(Oid /*type*/, std::string_view a, std::string_view b) {
  const auto rank = [](const Inet& value) {
    return std::tuple(value.is_ipv6, value.first(), value.prefix, value.address);
  };
  const auto left = rank(UnpackInet(a)), right = rank(UnpackInet(b));
  return static_cast<int>(right < left) - static_cast<int>(left < right);
}

Inet InetAt(Arguments a, std::size_t i) { return UnpackInet(a[i].text()); }

Datum InetLike(const Inet& model, Inet::Address address, int prefix) {
  return Datum(Pack(Inet{.is_ipv6 = model.is_ipv6, .prefix = prefix, .address = address}));
}

Datum NetworkOfPrefix(const Inet& value, int prefix) {
  return InetLike(value, value.address & ~value.HostMask(prefix), prefix);
}

bool NetworkContains(const Inet& outer, const Inet& inner) {
  return outer.is_ipv6 == inner.is_ipv6 && outer.prefix <= inner.prefix &&
         (inner.address & ~outer.HostMask(outer.prefix)) == outer.first();
}

bool NetworkContainsStrictly(const Inet& outer, const Inet& inner) {
  return outer.prefix < inner.prefix && NetworkContains(outer, inner);
}

SqlResult<int> CheckedPrefix(const Inet& value, std::int64_t prefix) {
  if (prefix == -1) return value.width();
  if (prefix >= 0 && prefix <= value.width()) return static_cast<int>(prefix);
  return Refuse(state::kBadParameter, fmt::format("invalid mask length: {}", prefix));
}

std::unexpected<SqlError> MixedFamilies(std::string_view verb) {
  return Refuse(state::kBadParameter,
                fmt::format("cannot {} inet values of different sizes", verb));
}

std::unexpected<SqlError> InetOutOfRange() {
  return Refuse(state::kOutOfRange, "result is out of range");
}

SqlResult<Datum> MoveAddress(const Inet& value, __int128 distance) {
  const auto steps = static_cast<Inet::Address>(distance < 0 ? -distance : distance);
  if (steps > (distance < 0 ? value.address : value.HostMask(0) - value.address))
    return InetOutOfRange();
  return InetLike(value, distance < 0 ? value.address - steps : value.address + steps,
                  value.prefix);
}

}  // namespace

std::string Pack(const Inet& value) {
  std::string out{value.is_ipv6 ? kIpv6Family : kIpv4Family, static_cast<char>(value.prefix)};
  AppendInetAddress(value, value.address, out);
  return out;
}

Inet UnpackInet(std::string_view packed) {
  Inet value{.is_ipv6 = packed[0] == kIpv6Family, .prefix = static_cast<std::uint8_t>(packed[1])};
  for (const char byte : packed.substr(2))
    value.address = (value.address << 8U) | static_cast<std::uint8_t>(byte);
  return value;
}

namespace functions {

COT_SQL_TYPE(kInetMethods, "inet cidr"){
    .from_text = [](Oid type, std::string_view text, const TextStyle&) -> SqlResult<std::string> {
      return Then(InetFromText(text, type == type_oid::kCidr),
                  [](const Inet& value) { return Pack(value); });
    },
    .to_text = InetToText,
    .from_binary = InetFromBinary,
    .to_binary = InetToBinary,
    .is_valid = IsPackedInet,
    .sort_key = InetSortKey,
    .from_sort_key = InetOfSortKey,
    .compare = CompareInets};

COT_SQL(InetHost, "network_host") { return Datum(AddressToText(InetAt(a, 0))); }
COT_SQL(InetAsText, "network_show") { return Datum(InetWithPrefix(InetAt(a, 0))); }
COT_SQL(AbbreviateInet, "inet_abbrev") {
  return Datum(InetToText(type_oid::kInet, a[0].text(), context.style));
}
COT_SQL(AbbreviateCidr, "cidr_abbrev") { return Datum(AbbreviatedNetwork(InetAt(a, 0))); }
COT_SQL(InetFamily, "network_family") { return Integer(InetAt(a, 0).is_ipv6 ? 6 : 4); }
COT_SQL(InetPrefix, "network_masklen") { return Integer(InetAt(a, 0).prefix); }
COT_SQL(InetSameFamily, "inet_same_family") { return Datum(a[0].text()[0] == a[1].text()[0]); }

COT_SQL(InetNetwork, "network_network inet_to_cidr") {
  const Inet value = InetAt(a, 0);
  return NetworkOfPrefix(value, value.prefix);
}
COT_SQL(InetBroadcast, "network_broadcast") {
  const Inet value = InetAt(a, 0);
  return InetLike(value, value.last(), value.prefix);
}
COT_SQL(InetHostMask, "network_hostmask") {
  const Inet value = InetAt(a, 0);
  return InetLike(value, value.HostMask(value.prefix), value.width());
}
COT_SQL(InetNetMask, "network_netmask") {
  const Inet value = InetAt(a, 0);
  return InetLike(value, ~value.HostMask(value.prefix), value.width());
}
COT_SQL(SetInetPrefix, "inet_set_masklen") {
  const Inet value = InetAt(a, 0);
  return Then(CheckedPrefix(value, a[1].integer()),
              [&](int prefix) { return InetLike(value, value.address, prefix); });
}
COT_SQL(SetCidrPrefix, "cidr_set_masklen") {
  const Inet value = InetAt(a, 0);
  return Then(CheckedPrefix(value, a[1].integer()),
              [&](int prefix) { return NetworkOfPrefix(value, prefix); });
}
COT_SQL(MergeInets, "inet_merge") {
  const Inet x = InetAt(a, 0), y = InetAt(a, 1);
  if (x.is_ipv6 != y.is_ipv6)
    return Refuse(state::kBadParameter, "cannot merge addresses from different families");
  int prefix = std::min(x.prefix, y.prefix);
  while (((x.address ^ y.address) & ~x.HostMask(prefix)) != 0) --prefix;
  return NetworkOfPrefix(x, prefix);
}

COT_SQL(IsSubnet, "network_sub") {
  return Datum(NetworkContainsStrictly(InetAt(a, 1), InetAt(a, 0)));
}
COT_SQL(IsSubnetOrEqual, "network_subeq") {
  return Datum(NetworkContains(InetAt(a, 1), InetAt(a, 0)));
}
COT_SQL(IsSupernet, "network_sup") {
  return Datum(NetworkContainsStrictly(InetAt(a, 0), InetAt(a, 1)));
}
COT_SQL(IsSupernetOrEqual, "network_supeq") {
  return Datum(NetworkContains(InetAt(a, 0), InetAt(a, 1)));
}
COT_SQL(NetworksOverlap, "network_overlap") {
  const Inet x = InetAt(a, 0), y = InetAt(a, 1);
  return Datum(NetworkContains(x, y) || NetworkContains(y, x));
}

COT_SQL(InvertInet, "inetnot") {
  const Inet value = InetAt(a, 0);
  return InetLike(value, ~value.address, value.prefix);
}
COT_SQL(AndInets, "inetand") {
  const Inet x = InetAt(a, 0), y = InetAt(a, 1);
  if (x.is_ipv6 != y.is_ipv6) return MixedFamilies("AND");
  return InetLike(x, x.address & y.address, std::max(x.prefix, y.prefix));
}
COT_SQL(OrInets, "inetor") {
  const Inet x = InetAt(a, 0), y = InetAt(a, 1);
  if (x.is_ipv6 != y.is_ipv6) return MixedFamilies("OR");
  return InetLike(x, x.address | y.address, std::max(x.prefix, y.prefix));
}
COT_SQL(AddToInet, "inetpl") { return MoveAddress(InetAt(a, 0), a[1].integer()); }
COT_SQL(AddInetToInteger, "int8pl_inet(int8,inet)") {
  return MoveAddress(InetAt(a, 1), a[0].integer());
}
COT_SQL(SubtractFromInet, "inetmi_int8") {
  return MoveAddress(InetAt(a, 0), -__int128{a[1].integer()});
}
COT_SQL(SubtractInets, "inetmi") {
  const Inet x = InetAt(a, 0), y = InetAt(a, 1);
  if (x.is_ipv6 != y.is_ipv6) return MixedFamilies("subtract");
  // As in PostgreSQL, the difference of IPv6 addresses wraps around at 2^128.
  const auto distance = static_cast<__int128>(x.address - y.address);
  if (distance < INT64_MIN || distance > INT64_MAX) return InetOutOfRange();
  return Integer(static_cast<std::int64_t>(distance));
}

}  // namespace functions
}  // namespace coterie::sql
