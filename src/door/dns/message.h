#pragma once

// Without this, ldns defines `bool` as a macro.
#define HAVE_STDBOOL_H
#include <ldns/ldns.h>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

// DNS messages, which ldns parses and encodes.
namespace coterie::door::dns {

struct PacketDeleter {
  void operator()(ldns_pkt* packet) const { ldns_pkt_free(packet); }
};
using Packet = std::unique_ptr<ldns_pkt, PacketDeleter>;

/// Null: it is malformed.
Packet ParsePacket(std::string_view wire);
/// The name in text, with a final dot.
std::string NameText(const ldns_rdf* name);

// Fields of a record, which Response::Add takes over. Null: the value does not fit the type.
ldns_rdf* NameField(const std::string& name);
ldns_rdf* TextField(std::string_view text);
inline ldns_rdf* ShortField(std::uint32_t value) {
  return ldns_native2rdf_int16(LDNS_RDF_TYPE_INT16, value);
}
inline ldns_rdf* LongField(std::uint32_t value) {
  return ldns_native2rdf_int32(LDNS_RDF_TYPE_INT32, value);
}

/// The response to one query.
class Response {
 public:
  /// Small enough not to be fragmented on any usual path.
  static constexpr std::size_t kUdpBytesMax = 1232;

  /// Requires: `query` has one question.
  Response(const ldns_pkt& query, std::uint32_t ttl);
  ldns_pkt* packet() { return packet_.get(); }

  /// An empty `owner` is the question's name. A record with a null field is left out.
  void Add(ldns_pkt_section section, const std::string& owner, ldns_rr_type type,
           std::initializer_list<ldns_rdf*> fields);
  /// An extended error "Stale Answer" [RFC 8914], if the query had EDNS.
  void MarkStale(std::string_view text);
  std::string Encode() const;

 private:
  Packet packet_;
  const ldns_rr* question_;
  std::uint32_t ttl_;
};

}  // namespace coterie::door::dns
