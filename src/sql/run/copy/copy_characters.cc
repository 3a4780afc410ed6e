#include "sql/run/copy/copy_characters.h"

#include <fmt/format.h>

#include <string_view>

namespace coterie::sql {

SqlStatus CheckCopyCharacters(const CopyOrder& order) {
  const bool csv = order.format == CopyOrder::Format::kCsv;
  constexpr std::string_view kLineEnds = "\r\n";
  constexpr std::string_view kInEscapes = "\\.abcdefghijklmnopqrstuvwxyz0123456789";
  if (kLineEnds.contains(order.delimiter) ||
      order.null.find_first_of(kLineEnds) != std::string::npos)
    return Refuse("22023",
                  "COPY delimiter and null representation cannot use newline or carriage return");
  if (!csv && kInEscapes.contains(order.delimiter))
    return Refuse("22023", fmt::format("COPY delimiter cannot be \"{}\"", order.delimiter));
  if (csv && order.delimiter == order.quote)
    return Refuse("22023", "COPY delimiter and quote must be different");
  if (order.null.contains(order.delimiter) || (csv && order.null.contains(order.quote)))
    return Refuse("0A000", "COPY delimiter and quote must not appear in the NULL specification");
  return {};
}

}  // namespace coterie::sql
