#include "door/dns/responder.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <algorithm>
#include <set>
#include <utility>
#include "base/coding.h"
#include "door/dns/message.h"
#include "mesh/names.h"
#include "mesh/queries.h"

namespace coterie::door::dns {
namespace {

using Kind = mesh::DnsName::Kind;

constexpr std::size_t kHeaderBytes = 12;
constexpr std::size_t kPlainUdpBytesMax = 512;
constexpr std::size_t kRecordBytesMin = 16;
constexpr std::size_t kInstancesMax = 1000;
constexpr std::size_t kAliasesMax = 3;           // in one chain
constexpr std::size_t kAliasedInstancesMax = 8;  // so that the response fits a datagram

/// 4 or 16 bytes; empty for a host name.
std::string AddressBytes(const std::string& address) {
  const bool v6 = address.contains(':');
  std::string bytes(v6 ? 16 : 4, '\0');
  return inet_pton(v6 ? AF_INET6 : AF_INET, address.c_str(), bytes.data()) == 1 ? bytes : "";
}

std::string AddressFromHex(std::string_view hex) {
  if (hex.size() != 8 && hex.size() != 32) return "";
  return text::HexDecode(hex).value_or("");
}

/// For a query whose question cannot be repeated.
std::string HeaderOnly(std::string_view query, ldns_pkt_rcode code) {
  std::string header{
      query[0], query[1],
      static_cast<char>(LDNS_QR_MASK | (query[2] & (LDNS_OPCODE_MASK | LDNS_RD_MASK))),
      static_cast<char>(code)};
  header.resize(kHeaderBytes);
  return header;
}

/// Answers one question about a name in the zone.
class Lookup {
 public:
  Lookup(const Zone& zone, const ldns_pkt& query, mesh::DnsName name, ldns_rr_type type)
      : zone_(zone), query_(query), name_(std::move(name)), type_(type) {}

  /// The instances are drawn first, so a truncated response is still a fair sample.
  std::string Answer(std::size_t bytes_max, bool tcp) {
    if (NamesInstances()) FindInstances();
    const std::size_t all = std::max<std::size_t>(endpoints_.size(), 1);
    mesh::DrawByWeight(endpoints_, std::min(kInstancesMax, bytes_max / kRecordBytesMin),
                       zone_.random);
    for (std::size_t count = std::max<std::size_t>(endpoints_.size(), 1);;) {
      Response response(query_, ttl_s_);
      ldns_pkt_set_aa(response.packet(), true);
      ldns_pkt_set_tc(response.packet(), count < all && (!tcp || count == 0));
      if (zone_.stale)
        response.MarkStale(fmt::format("the registry is {} s old", *zone_.stale / 1s));
      if (count > 0) Fill(response, count);
      std::string wire = response.Encode();
      if (wire.size() <= bytes_max || count == 0) return wire;
      count = std::min(count - 1, std::max<std::size_t>(count * bytes_max / wire.size(), 1));
    }
  }

 private:
  bool NamesInstances() const { return name_.kind == Kind::kService || name_.kind == Kind::kQuery; }
  bool Wants(ldns_rr_type type) const { return type_ == type || type_ == LDNS_RR_TYPE_ANY; }
  static ldns_rr_type TypeOf(const std::string& bytes) {
    return bytes.size() == 4 ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA;
  }

  /// Keeps the instances that contribute a record of the wanted type.
  void FindInstances() {
    if (name_.kind == Kind::kService) {
      endpoints_ = mesh::Discover(zone_.registry, name_, zone_.site);
    } else if (const auto found = mesh::ResolveQuery(zone_.registry, name_.subject)) {
      endpoints_ = mesh::SelectInstances(zone_.registry, found->query());
      if (!found->query().ttl_text().empty()) ttl_s_ = found->query().ttl_s();
    }
    exists_ = !endpoints_.empty() && zone_.visible(*endpoints_.front().record);
    if (!exists_) endpoints_.clear();
    if (!exists_ || type_ == LDNS_RR_TYPE_SRV || type_ == LDNS_RR_TYPE_TXT) return;
    // An alias must be the only record of its name.
    if (std::ranges::all_of(endpoints_,
                            [](const auto& one) { return AddressBytes(one.address()).empty(); })) {
      mesh::DrawByWeight(endpoints_, 1, zone_.random);
      return;
    }
    std::set<std::string> seen{""};
    std::erase_if(endpoints_, [&](const mesh::Endpoint& endpoint) {
      const std::string bytes = AddressBytes(endpoint.address());
      return !Wants(TypeOf(bytes)) || !seen.insert(bytes).second;
    });
  }

  void Fill(Response& response, std::size_t count) {
    added_.clear();
    if (!NamesInstances()) exists_ = AddOther(response);
    for (const mesh::Endpoint& endpoint : endpoints_ | std::views::take(count)) {
      if (type_ == LDNS_RR_TYPE_SRV) {
        AddService(response, endpoint);
      } else if (type_ == LDNS_RR_TYPE_TXT) {
        AddMeta(response, endpoint.instance().meta());
      } else {
        AddAddress(response, endpoint.address());
      }
    }
    if (!exists_) ldns_pkt_set_rcode(response.packet(), LDNS_RCODE_NXDOMAIN);
    if (ldns_pkt_ancount(response.packet()) == 0) AddAuthority(response, LDNS_SECTION_AUTHORITY);
  }

  /// Returns whether the name exists.
  bool AddOther(Response& response) {
    if (name_.kind == Kind::kApex) {
      if (Wants(LDNS_RR_TYPE_SOA)) AddAuthority(response, LDNS_SECTION_ANSWER);
      if (Wants(LDNS_RR_TYPE_NS))
        response.Add(LDNS_SECTION_ANSWER, "", LDNS_RR_TYPE_NS,
                     {NameField(AddTarget(response, std::string(zone_.address)))});
    } else if (name_.kind == Kind::kAddress) {
      const std::string bytes = AddressFromHex(name_.subject);
      if (bytes.empty()) return false;
      if (Wants(TypeOf(bytes))) AddIp(response, LDNS_SECTION_ANSWER, "", bytes);
    } else if (name_.kind == Kind::kHost) {
      const mesh::Record* const host = zone_.registry.Find(mesh::HostKey(name_.subject));
      if (host == nullptr || !zone_.visible(*host)) return false;
      if (type_ != LDNS_RR_TYPE_TXT) AddAddress(response, host->host().address());
      if (Wants(LDNS_RR_TYPE_TXT)) AddMeta(response, host->host().meta());
    }
    return name_.kind != Kind::kUnknown;
  }

  static void AddIp(Response& response, ldns_pkt_section section, const std::string& owner,
                    const std::string& bytes) {
    const ldns_rdf_type field = bytes.size() == 4 ? LDNS_RDF_TYPE_A : LDNS_RDF_TYPE_AAAA;
    response.Add(section, owner, TypeOf(bytes),
                 {ldns_rdf_new_frm_data(field, bytes.size(), bytes.data())});
  }

  void AddAddress(Response& response, const std::string& address) const {
    const std::string owner = aliases_.empty() ? "" : aliases_.back();
    const std::string bytes = AddressBytes(address);
    if (bytes.empty()) {
      response.Add(LDNS_SECTION_ANSWER, owner, LDNS_RR_TYPE_CNAME, {NameField(address)});
      FollowAlias(response, address);
    } else if (Wants(TypeOf(bytes))) {
      AddIp(response, LDNS_SECTION_ANSWER, owner, bytes);
    }
  }

  /// Adds the addresses of a name in this zone, because stub resolvers do not ask again.
  void FollowAlias(Response& response, const std::string& alias) const {
    auto name = mesh::ParseDnsName(alias, zone_.registry.settings());
    if (!name || (type_ != LDNS_RR_TYPE_A && type_ != LDNS_RR_TYPE_AAAA) ||
        aliases_.size() == kAliasesMax || std::ranges::count(aliases_, alias) > 0) {
      return;
    }
    Lookup target(zone_, query_, std::move(*name), type_);
    target.aliases_ = aliases_;
    target.aliases_.push_back(alias);
    if (target.name_.kind == Kind::kHost) target.AddOther(response);
    if (!target.NamesInstances()) return;
    target.FindInstances();
    mesh::DrawByWeight(target.endpoints_, kAliasedInstancesMax, zone_.random);
    for (const mesh::Endpoint& endpoint : target.endpoints_)
      target.AddAddress(response, endpoint.address());
  }

  /// Returns a name for the address, whose record it adds to the additional section.
  std::string AddTarget(Response& response, const std::string& address) {
    const std::string bytes = AddressBytes(address);
    if (bytes.empty()) return address;
    std::string target = fmt::format("{}.addr.{}.{}", Hex(bytes),
                                     zone_.registry.settings().datacenter(), name_.domain);
    if (added_.insert(bytes).second) AddIp(response, LDNS_SECTION_ADDITIONAL, target, bytes);
    return target;
  }

  void AddService(Response& response, const mesh::Endpoint& endpoint) {
    response.Add(
        LDNS_SECTION_ANSWER, "", LDNS_RR_TYPE_SRV,
        {ShortField(1), ShortField(endpoint.weight()), ShortField(endpoint.instance().port()),
         NameField(AddTarget(response, endpoint.address()))});
  }

  void AddMeta(Response& response, const mesh::Labels& meta) {
    for (const mesh::Label& label : meta) {
      const std::string text = label.name() + '=' + label.value();
      if (added_.insert(text).second)
        response.Add(LDNS_SECTION_ANSWER, "", LDNS_RR_TYPE_TXT, {TextField(text)});
    }
  }

  void AddAuthority(Response& response, ldns_pkt_section section) const {
    response.Add(section, name_.domain, LDNS_RR_TYPE_SOA,
                 {NameField("ns." + name_.domain), NameField("hostmaster." + name_.domain),
                  LongField(zone_.registry.index()), LongField(3600), LongField(600),
                  LongField(86'400), LongField(0)});
  }

  const Zone& zone_;
  const ldns_pkt& query_;
  const mesh::DnsName name_;
  const ldns_rr_type type_;
  std::uint32_t ttl_s_ = zone_.registry.settings().dns_ttl_s();
  bool exists_ = false;
  std::vector<mesh::Endpoint> endpoints_;
  std::set<std::string> added_;
  std::vector<std::string> aliases_;  // that lead from the question to name_
};

}  // namespace

std::string Respond(const Zone& zone, std::string_view query, bool tcp) {
  // Responding to a response could make two servers keep each other busy.
  if (query.size() < kHeaderBytes || (query[2] & LDNS_QR_MASK) != 0) return "";
  if ((query[2] & LDNS_OPCODE_MASK) != 0) return HeaderOnly(query, LDNS_RCODE_NOTIMPL);
  // One question, no answers, and at most one additional record, which is for EDNS.
  const bool plain =
      query.substr(4, 7) == std::string_view("\0\1\0\0\0\0\0", 7) && (query[11] & ~1) == 0;
  const Packet packet = plain ? ParsePacket(query) : nullptr;
  if (packet == nullptr) return HeaderOnly(query, LDNS_RCODE_FORMERR);
  const ldns_rr* const question = ldns_rr_list_rr(ldns_pkt_question(packet.get()), 0);
  const ldns_rr_type type = ldns_rr_get_type(question);
  auto name = mesh::ParseDnsName(NameText(ldns_rr_owner(question)), zone.registry.settings());
  const bool served = name && !zone.refused && ldns_rr_get_class(question) == LDNS_RR_CLASS_IN &&
                      type != LDNS_RR_TYPE_AXFR && type != LDNS_RR_TYPE_IXFR;
  const bool known_version = ldns_pkt_edns_version(packet.get()) == 0;
  if (served && zone.ready && known_version) {
    const std::size_t udp = std::clamp<std::size_t>(ldns_pkt_edns_udp_size(packet.get()),
                                                    kPlainUdpBytesMax, Response::kUdpBytesMax);
    return Lookup(zone, *packet, std::move(*name), type).Answer(tcp ? UINT16_MAX : udp, tcp);
  }
  Response refusal(*packet, 0);
  if (known_version) {
    ldns_pkt_set_rcode(refusal.packet(), served ? LDNS_RCODE_SERVFAIL : LDNS_RCODE_REFUSED);
  } else {
    ldns_pkt_set_edns_extended_rcode(refusal.packet(), 1);  // BADVERS
  }
  return refusal.Encode();
}

}  // namespace coterie::door::dns
