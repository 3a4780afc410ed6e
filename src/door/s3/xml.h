#pragma once

#include <cstdint>
#include <optional>
#include <pugixml.hpp>
#include <string>
#include <string_view>

#include "model/files/error.h"

namespace coterie::door::s3 {

using namespace files;

/// An element with XML inside.
std::string Wrap(std::string_view name, std::string_view xml);
/// An element with text inside, which is escaped.
std::string Element(std::string_view name, std::string_view text);
std::string Element(std::string_view name, std::uint64_t number);
inline std::string Flag(std::string_view name, bool value) {
  return Wrap(name, value ? "true" : "false");
}
std::string Document(std::string_view root, std::string_view xml);

/// Entities are never expanded, and a document type is refused. Error MalformedXML.
FileResult<pugi::xml_document> ParseXml(std::string_view text, std::string_view root);
std::unexpected<FileError> MalformedXml();

std::string IsoTime(std::uint64_t ms);
std::string HttpTime(std::uint64_t ms);
/// Either of the two forms, in milliseconds of whole seconds.
std::optional<std::uint64_t> ParseTime(std::string_view text);

}  // namespace coterie::door::s3
