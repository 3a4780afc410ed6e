#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// The XML of responses in Amazon's protocols.
namespace coterie::door {

/// An element with XML inside.
std::string Wrap(std::string_view name, std::string_view xml);
/// An element with text inside, which is escaped.
std::string Element(std::string_view name, std::string_view text);
std::string Element(std::string_view name, std::uint64_t number);
inline std::string Flag(std::string_view name, bool value) {
  return Wrap(name, value ? "true" : "false");
}

}  // namespace coterie::door
