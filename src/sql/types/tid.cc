// The type tid. A block and an offset are held as on the wire, in 6 bytes. The ctid of a row is
// longer, since it is the row's whole key, and is written "(x<its bytes in hexadecimal>,0)".
#include <algorithm>
#include <charconv>

#include "sql/types/bytes.h"
#include "sql/types/reals.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kTidBytes = 6;

/// False: `text` is no number from `least` to `most`.
bool AppendTidPart(std::string_view text, std::int64_t least, std::int64_t most, int bytes,
                   std::string& out) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  std::int64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  AppendBigEndian(static_cast<std::uint64_t>(number), bytes, out);
  return read.ec == std::errc{} && read.ptr == end && number >= least && number <= most;
}

SqlResult<std::string> TidFromText(Oid /*type*/, std::string_view text, const TextStyle&) {
  const std::string_view pair = Trimmed(text);
  const std::size_t comma = pair.find(',');
  if (!pair.starts_with('(') || !pair.ends_with(')') || comma == std::string_view::npos)
    return BadText("tid", text);
  const std::string_view block = pair.substr(1, comma - 1);
  const std::string_view offset = pair.substr(comma + 1, pair.size() - comma - 2);
  if (block.starts_with('x') && offset == "0") {
    SqlResult<std::string> key = BytesFromText("\\" + std::string(block));
    if (key && key->size() > kTidBytes) return key;
  }
  std::string out;
  if (!AppendTidPart(block, INT32_MIN, UINT32_MAX, 4, out) ||
      !AppendTidPart(offset, 0, UINT16_MAX, 2, out))
    return BadText("tid", text);
  return out;
}

std::string TidToText(Oid /*type*/, std::string_view value, const TextStyle& /*style*/) {
  if (value.size() > kTidBytes) return fmt::format("({},0)", BytesToText(value, false).substr(1));
  WireReader in(value);
  const std::uint64_t block = in.BigEndian(4);
  return fmt::format("({},{})", block, in.BigEndian(2));
}

}  // namespace

namespace functions {

COT_SQL_TYPE(kTidMethods, "tid"){
    .from_text = TidFromText,
    .to_text = TidToText,
    .from_binary =
        [](Oid, std::string_view bytes, const TextStyle&) {
          return FixedFromBinary(bytes, std::max(bytes.size(), kTidBytes));
        },
    .to_binary = HeldBytes,
    .is_valid = [](Oid, std::string_view value) { return value.size() >= kTidBytes; }};

}  // namespace functions
}  // namespace coterie::sql
