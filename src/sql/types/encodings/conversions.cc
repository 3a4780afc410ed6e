// convert and its relatives.
#include <algorithm>
#include <initializer_list>
#include <string>

#include "base/status.h"
#include "sql/types/calls.h"
#include "sql/types/encodings/encoding.h"
#include "sql/types/texts.h"

namespace coterie::sql::functions {

namespace {

/// Requires: both exist, and neither is UTF8 or SQL_ASCII.
std::unexpected<SqlError> NoDirectConversion(int from, int to) {
  const auto both_in = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, EncodingName(from)) > 0 &&
           std::ranges::count(names, EncodingName(to)) > 0;
  };
  const bool postgres_has_it = both_in({"KOI8R", "WIN1251", "WIN866", "ISO_8859_5"}) ||
                               both_in({"LATIN2", "WIN1250"}) || both_in({"EUC_JP", "SJIS"});
  if (!postgres_has_it) {
    return Refuse("42883", fmt::format("default conversion function for encoding \"{}\" to \"{}\" "
                                       "does not exist",
                                       EncodingName(from), EncodingName(to)));
  }
  return Refuse(state::kNotSupported,
                fmt::format("conversion from {} to {} is not supported: convert by way of UTF8",
                            EncodingName(from), EncodingName(to)));
}

/// Error: 22021.
SqlResult<std::size_t> CharactersInEncoding(std::string_view bytes, std::string_view name) {
  COT_ASSIGN(const Encoding* const encoding, Encoding::Find(name));
  if (encoding != nullptr) return encoding->Count(bytes);
  if (EncodingNumber(name) == kSqlAsciiEncoding) {
    if (!bytes.contains('\0')) return bytes.size();
    return Refuse(state::kBadCharacter, "invalid byte sequence for encoding \"SQL_ASCII\": 0x00");
  }
  COT_TRY(CheckText(bytes));
  return static_cast<std::size_t>(std::ranges::count_if(
      bytes, [](char c) { return (static_cast<unsigned char>(c) & 0xc0U) != 0x80; }));
}

SqlResult<Datum> ConvertEncoding(const Datum& value, std::string_view from_name,
                                 std::string_view to_name, const CallContext& context) {
  const std::string& bytes = value.text();
  COT_ASSIGN(const Encoding* const source, Encoding::Find(from_name));
  COT_ASSIGN(const Encoding* const target, Encoding::Find(to_name));
  const int from = EncodingNumber(from_name);
  const int to = EncodingNumber(to_name);
  // SQL_ASCII stands for bytes that are in the other encoding already.
  COT_TRY(CharactersInEncoding(bytes, from == kSqlAsciiEncoding ? to_name : from_name));
  if (bytes.empty() || from == to || from == kSqlAsciiEncoding || to == kSqlAsciiEncoding)
    return value;
  if (source != nullptr && target != nullptr) return NoDirectConversion(from, to);
  std::string out;
  COT_TRY(source != nullptr ? source->Decode(bytes, out) : target->Encode(bytes, out));
  COT_TRY(CheckSize(out.size(), context));
  return Datum(std::move(out));
}

}  // namespace

COT_SQL(ConvertFrom, "pg_convert_from") {
  return ConvertEncoding(a[0], a[1].text(), "UTF8", context);
}
COT_SQL(ConvertTo, "pg_convert_to") { return ConvertEncoding(a[0], "UTF8", a[1].text(), context); }
COT_SQL(ConvertBetween, "pg_convert") {
  return ConvertEncoding(a[0], a[1].text(), a[2].text(), context);
}
COT_SQL(LengthInEncoding, "length_in_encoding") {
  COT_ASSIGN(const std::size_t count, CharactersInEncoding(a[0].text(), a[1].text()));
  return Integer(static_cast<std::int64_t>(count));
}

}  // namespace coterie::sql::functions
