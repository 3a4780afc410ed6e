#include "access/grant.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/prefix_end.h"

namespace coterie::access {
namespace {

constexpr std::array<std::pair<Access, std::string_view>, 3> kNames = {
    {{kRead, "read"}, {kWrite, "write"}, {kAdmin, "admin"}}};

/// Keys may be any bytes.
std::string Printable(std::string_view key) {
  std::string text;
  for (const char c : key) {
    if (c >= ' ' && c <= '~' && c != '\\') {
      text += c;
    } else {
      fmt::format_to(std::back_inserter(text), "\\x{:02x}", static_cast<unsigned char>(c));
    }
  }
  return text;
}

}  // namespace

Range AllKeys() { return {}; }

Range OneKey(std::string_view key) {
  Range range{std::string(key), std::string(key)};
  range.end += '\0';
  return range;
}

Range Prefix(std::string_view prefix) {
  return {std::string(prefix), PrefixEnd(std::string(prefix))};
}

std::string AccessText(std::uint8_t access) {
  std::string text;
  for (const auto& [bit, name] : kNames) {
    if ((access & bit) == 0) continue;
    text += text.empty() ? "" : ",";
    text += name;
  }
  return text;
}

std::optional<std::uint8_t> ParseAccess(std::string_view text) {
  if (text == "all") return kEverything;
  std::uint8_t access = 0;
  for (bool more = true; more;) {
    const std::size_t comma = text.find(',');
    const auto found =
        std::ranges::find(kNames, text.substr(0, comma), &decltype(kNames)::value_type::second);
    if (found == kNames.end()) return std::nullopt;
    access |= found->first;
    more = comma != std::string_view::npos;
    text.remove_prefix(more ? comma + 1 : text.size());
  }
  return access;
}

std::string ToText(const Range& keys) {
  if (keys == AllKeys()) return "*";
  if (keys == OneKey(keys.begin)) return Printable(keys.begin);
  if (keys == Prefix(keys.begin)) return Printable(keys.begin) + "*";
  return fmt::format("{}..{}", Printable(keys.begin), Printable(keys.end));
}

std::string ToText(const Grant& grant) {
  return fmt::format("{} {} {}", AccessText(grant.access), grant.keyspace, ToText(grant.keys));
}

}  // namespace coterie::access
