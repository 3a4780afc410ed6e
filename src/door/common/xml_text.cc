#include "door/common/xml_text.h"

#include <fmt/format.h>

#include "base/utf8.h"

namespace coterie::door {

std::string Wrap(std::string_view name, std::string_view xml) {
  std::string out;
  out.reserve(2 * name.size() + xml.size() + 5);
  out.append("<").append(name).append(">").append(xml).append("</").append(name).append(">");
  return out;
}

std::string Element(std::string_view name, std::string_view text) {
  if (!utf8::IsValid(text)) return Element(name, utf8::Repaired(text));
  std::string escaped;
  for (const char c : text) {
    if (c == '&' || c == '<' || c == '>') {
      escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : "&gt;";
    } else if (static_cast<unsigned char>(c) < ' ') {
      escaped += fmt::format("&#{};", static_cast<int>(c));
    } else {
      escaped += c;
    }
  }
  return Wrap(name, escaped);
}

std::string Element(std::string_view name, std::uint64_t number) {
  return Wrap(name, std::to_string(number));
}

}  // namespace coterie::door
