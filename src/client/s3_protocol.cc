#include "client/s3_protocol.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <charconv>
#include <cstddef>
#include <cstdint>

#include "base/text.h"

namespace coterie::cli {
namespace {

/// The position of the first reference to NUL or beyond Unicode, or npos. pugixml accepts both, and
/// ends a text at a NUL, so that a listing would name another key.
std::size_t FindInvalidReference(std::string_view xml) {
  std::size_t at = xml.find("&#");
  for (; at != std::string_view::npos; at = xml.find("&#", at + 1)) {
    const bool hex = xml.substr(at).starts_with("&#x");
    const std::string_view digits = xml.substr(at + (hex ? 3 : 2));
    std::uint32_t code_point = 0;  // stays 0 if the number overflows
    const char* const end =
        std::from_chars(digits.data(), digits.data() + digits.size(), code_point, hex ? 16 : 10)
            .ptr;
    if (end != digits.data() && (code_point == 0 || code_point > 0x10ffff)) break;
  }
  return at;
}

}  // namespace

std::string EncodeS3Query(const std::map<std::string, std::string>& parameters) {
  std::string query;
  for (const auto& [name, value] : parameters)
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, text::PercentEncode(value));
  return query;
}

void SignS3Request(net::HttpRequest& request, const std::string& host, std::time_t now,
                   const security::AwsKey& key) {
  request.headers.emplace_back("x-amz-content-sha256", security::Sha256(request.body));
  request.headers.emplace_back("x-amz-date", fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now)));
  net::Headers covered = request.headers;
  covered.emplace_back("host", host);
  request.headers.emplace_back(
      "authorization",
      security::SignAws({request.method, request.path, request.query, covered, request.body}, key));
}

S3Document::S3Document(std::string_view xml) {
  // A key may consist of blanks, and its line ends must stay as they are.
  constexpr unsigned kOptions =
      pugi::parse_escapes | pugi::parse_cdata | pugi::parse_ws_pcdata_single;
  const std::string_view valid = xml.substr(0, FindInvalidReference(xml));
  well_formed_ =
      document_.load_buffer(valid.data(), valid.size(), kOptions, pugi::encoding_utf8).status ==
      pugi::status_ok;
}

std::string S3Document::Text(std::string_view name) const {
  return document_.find_node([name](pugi::xml_node node) { return node.name() == name; })
      .child_value();
}

}  // namespace coterie::cli
