#include <cctz/time_zone.h>
#include <fmt/chrono.h>
#include <ctime>

#include "door/s3/xml.h"

namespace coterie::door::s3 {

std::string Document(std::string_view root, std::string_view xml) {
  // Clients recognize an error only without the namespace.
  return fmt::format("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<{0}{1}>{2}</{0}>", root,
                     root == "Error" ? "" : R"( xmlns="http://s3.amazonaws.com/doc/2006-03-01/")",
                     xml);
}

std::unexpected<FileError> MalformedXml() {
  return Refuse({"MalformedXML"},
                "The XML is not well-formed, or does not follow the operation's schema.");
}

FileResult<pugi::xml_document> ParseXml(std::string_view text, std::string_view root) {
  // The parser would cut a text at a NUL, and so name another key.
  for (std::size_t at = text.find("&#"); at != text.npos; at = text.find("&#", at + 1)) {
    const std::size_t end = text.find_first_not_of("x0", at + 2);
    if (end != text.npos && text[end] == ';') return MalformedXml();
  }
  pugi::xml_document document;
  const unsigned options = pugi::parse_default | pugi::parse_doctype | pugi::parse_ws_pcdata_single;
  if (!document.load_buffer(text.data(), text.size(), options) ||
      document.first_child().name() != root)
    return MalformedXml();
  return document;
}

std::string IsoTime(std::uint64_t ms) {
  // In whole seconds, so that it equals the Last-Modified header.
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.000Z", fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

std::string HttpTime(std::uint64_t ms) {
  return fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT",
                     fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

std::optional<std::uint64_t> ParseTime(std::string_view text) {
  for (const char* format : {"%a, %d %b %Y %H:%M:%S", "%Y-%m-%dT%H:%M:%S"}) {
    std::tm parts{};
    if (strptime(std::string(text).c_str(), format, &parts) != nullptr)
      return std::max<std::time_t>(timegm(&parts), 0) * 1000;
  }
  return std::nullopt;
}

std::optional<std::uint64_t> ParseIsoTime(std::string_view text) {
  for (const char* format : {"%E4Y-%m-%dT%H:%M:%E*S%Ez", "%E4Y-%m-%d"}) {
    cctz::time_point<std::chrono::milliseconds> time;
    if (cctz::parse(format, std::string(text), cctz::utc_time_zone(), &time))
      return std::max<std::int64_t>(time.time_since_epoch().count(), 0);
  }
  return std::nullopt;
}

}  // namespace coterie::door::s3
