#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "sql/types/error.h"

namespace coterie::sql {

/// An inet or a cidr. A Datum holds it as three fields: its family (2 for IPv4 and 3 for IPv6, as
/// on the wire), its prefix length, and the 4 or 16 bytes of its address.
struct Inet {
  using Address = unsigned __int128;

  bool is_ipv6 = false;
  int prefix = 0;  ///< in bits
  Address address = 0;

  int width() const { return is_ipv6 ? 128 : 32; }
  /// The bits of an address beyond its first `bits`.
  Address HostMask(int bits) const {
    return bits >= width() ? 0 : ~Address{0} >> static_cast<unsigned>(128 - width() + bits);
  }
  /// The first and the last address of its network.
  Address first() const { return address & ~HostMask(prefix); }
  Address last() const { return address | HostMask(prefix); }
};

std::string Pack(const Inet& value);
/// Requires: `packed` is a value of inet or cidr.
Inet UnpackInet(std::string_view packed);

/// Error: 22P02.
SqlResult<Inet> InetFromText(std::string_view text, bool is_cidr);
/// Without the prefix length.
std::string AddressToText(const Inet& value);
/// As abbrev(cidr) gives it: "10.1/16".
std::string AbbreviatedNetwork(const Inet& network);

}  // namespace coterie::sql
