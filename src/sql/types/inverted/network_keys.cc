// The key of an inet is its family and the bits of its network, one byte each. So the key of a
// network is a prefix of the keys of all networks within it.
#include <utility>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/network/inet.h"

namespace coterie::sql {

namespace {

std::string NetworkKeyOf(const Datum& value) {
  const Inet inet = UnpackInet(value.text());
  std::string key(1, inet.is_ipv6 ? '6' : '4');
  for (int bit = 0; bit < inet.prefix; ++bit)
    key += ((inet.address >> static_cast<unsigned>(inet.width() - 1 - bit)) & 1U) != 0 ? '1' : '0';
  return key;
}

SqlStatus AddNetworkKey(const Datum& value, Oid /*type*/, std::vector<std::string>& keys) {
  keys.push_back(NetworkKeyOf(value));
  return {};
}

KeyQuery IsSameNetwork(const KeyOperand& operand) {
  return KeyQuery::Key(NetworkKeyOf(operand.value));
}

KeyQuery IsWithinNetwork(const KeyOperand& operand) {
  return KeyQuery::Prefix(NetworkKeyOf(operand.value));
}

KeyQuery ContainsNetwork(const KeyOperand& operand) {
  std::vector<std::string> keys;
  for (std::string key = NetworkKeyOf(operand.value); !key.empty(); key.pop_back())
    keys.push_back(key);
  return KeyQuery::AnyKey(std::move(keys));
}

KeyQuery OverlapsNetwork(const KeyOperand& operand) {
  return KeyQuery::Or({IsWithinNetwork(operand), ContainsNetwork(operand)});
}

constexpr IndexedOperator kIndexedNetworkOperators[] = {
    {"network_sub", 0, IsWithinNetwork},
    {"network_sub", 1, ContainsNetwork},
    {"network_subeq", 0, IsWithinNetwork},
    {"network_subeq", 1, ContainsNetwork},
    {"network_sup", 0, ContainsNetwork},
    {"network_sup", 1, IsWithinNetwork},
    {"network_supeq", 0, ContainsNetwork},
    {"network_supeq", 1, IsWithinNetwork},
    {"network_overlap", 0, OverlapsNetwork},
    {"network_overlap", 1, OverlapsNetwork},
    {"=", 0, IsSameNetwork},
    {"=", 1, IsSameNetwork},
};

}  // namespace

const KeyScheme kNetworkKeys = {.add_keys = AddNetworkKey, .operators = kIndexedNetworkOperators};

}  // namespace coterie::sql
