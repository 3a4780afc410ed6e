#include "door/dns/message.h"

#include <cstdlib>
#include "base/contains.h"

namespace coterie::door::dns {
namespace {

struct Freer {
  void operator()(void* memory) const { std::free(memory); }
};

}  // namespace

Packet ParsePacket(std::string_view wire) {
  ldns_pkt* packet = nullptr;
  const ldns_status status =
      ldns_wire2pkt(&packet, reinterpret_cast<const std::uint8_t*>(wire.data()), wire.size());
  return Packet(status == LDNS_STATUS_OK ? packet : nullptr);
}

// ldns_rdf2str would allocate 64 KiB and call printf for each character.
std::string NameText(const ldns_rdf* name) {
  std::string_view wire(reinterpret_cast<const char*>(ldns_rdf_data(name)), ldns_rdf_size(name));
  std::string text;
  while (wire.size() > 1) {
    const std::string_view label = wire.substr(1, static_cast<unsigned char>(wire.front()));
    text.append(label).push_back('.');
    wire.remove_prefix(label.size() + 1);
  }
  return text;
}

ldns_rdf* NameField(const std::string& name) { return ldns_dname_new_frm_str(name.c_str()); }

ldns_rdf* TextField(std::string_view text) {
  std::string strings;
  for (std::size_t at = 0; at < text.size(); at += UINT8_MAX) {
    const std::string_view part = text.substr(at, UINT8_MAX);
    strings.append(1, static_cast<char>(part.size())).append(part);
  }
  return ldns_rdf_new_frm_data(LDNS_RDF_TYPE_UNKNOWN, strings.size(), strings.data());
}

Response::Response(const ldns_pkt& query, std::uint32_t ttl)
    : packet_(ldns_pkt_new()), question_(ldns_rr_list_rr(ldns_pkt_question(&query), 0)), ttl_(ttl) {
  ldns_pkt_set_id(packet(), ldns_pkt_id(&query));
  ldns_pkt_set_qr(packet(), true);
  ldns_pkt_set_rd(packet(), ldns_pkt_rd(&query));
  ldns_pkt_push_rr(packet(), LDNS_SECTION_QUESTION, ldns_rr_clone(question_));
  if (ldns_pkt_edns(&query)) ldns_pkt_set_edns_udp_size(packet(), kUdpBytesMax);
}

void Response::Add(ldns_pkt_section section, const std::string& owner, ldns_rr_type type,
                   std::initializer_list<ldns_rdf*> fields) {
  ldns_rr* const record = ldns_rr_new();
  ldns_rr_set_owner(record,
                    owner.empty() ? ldns_rdf_clone(ldns_rr_owner(question_)) : NameField(owner));
  ldns_rr_set_type(record, type);
  ldns_rr_set_ttl(record, ttl_);
  for (const ldns_rdf* const field : fields) ldns_rr_push_rdf(record, field);
  if (ldns_rr_owner(record) == nullptr || RangeContains(fields, nullptr) ||
      !ldns_pkt_push_rr(packet(), section, record))
    ldns_rr_free(record);
}

void Response::MarkStale(std::string_view text) {
  if (!ldns_pkt_edns(packet())) return;
  std::string option{0, LDNS_EDNS_EDE,        0, static_cast<char>(2 + text.size()),
                     0, LDNS_EDE_STALE_ANSWER};
  option += text;
  ldns_pkt_set_edns_data(
      packet(), ldns_rdf_new_frm_data(LDNS_RDF_TYPE_UNKNOWN, option.size(), option.data()));
}

std::string Response::Encode() const {
  std::uint8_t* bytes = nullptr;
  std::size_t size = 0;
  const ldns_status status = ldns_pkt2wire(&bytes, packet_.get(), &size);
  const std::unique_ptr<std::uint8_t, Freer> owned(bytes);
  return status == LDNS_STATUS_OK ? std::string(reinterpret_cast<const char*>(bytes), size) : "";
}

}  // namespace coterie::door::dns
