#pragma once

#include <cstdint>
#include <optional>
#include <pugixml.hpp>
#include <string>
#include <string_view>

#include "door/common/xml_text.h"
#include "model/files/error.h"

namespace coterie::door::s3 {

using namespace files;

std::string Document(std::string_view root, std::string_view xml);

/// Entities are never expanded, and a document type is refused. Error MalformedXML.
FileResult<pugi::xml_document> ParseXml(std::string_view text, std::string_view root);
std::unexpected<FileError> MalformedXml();

std::string IsoTime(std::uint64_t ms);
std::string HttpTime(std::uint64_t ms);
/// Either of the two forms, in milliseconds of whole seconds.
std::optional<std::uint64_t> ParseTime(std::string_view text);
/// As RFC 3339 writes it, with any fraction and zone, or a date alone; in milliseconds.
std::optional<std::uint64_t> ParseIsoTime(std::string_view text);

}  // namespace coterie::door::s3
