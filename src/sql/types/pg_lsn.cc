// The type pg_lsn, which is held as on the wire: 8 bytes, the most significant first [PG15 §8.20].
#include <charconv>

#include "sql/types/numeric.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr int kLsnBytes = 8;

/// False: `digits` are not one to eight hexadecimal digits.
bool AppendLsnHalf(std::string_view digits, std::string& out) {
  std::uint32_t half = 0;
  const char* const end = digits.data() + digits.size();
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), half, 16);
  AppendBigEndian(half, kLsnBytes / 2, out);
  return digits.size() <= 8 && read.ec == std::errc{} && read.ptr == end;
}

SqlResult<std::string> LsnFromText(Oid /*type*/, std::string_view text, const TextStyle&) {
  const std::size_t slash = text.find('/');
  std::string out;
  if (slash == std::string_view::npos || !AppendLsnHalf(text.substr(0, slash), out) ||
      !AppendLsnHalf(text.substr(slash + 1), out)) {
    return BadText("pg_lsn", text);
  }
  return out;
}

std::string LsnToText(Oid /*type*/, std::string_view value, const TextStyle& /*style*/) {
  const std::uint64_t lsn = WireReader(value).BigEndian(kLsnBytes);
  return fmt::format("{:X}/{:X}", lsn >> 32U, lsn & UINT32_MAX);
}

Numeric NumericOfLsn(const Datum& lsn) {
  return {mpz_class(WireReader(lsn.text()).BigEndian(kLsnBytes)), 0};
}

SqlResult<Datum> LsnOfNumeric(const Numeric& value) {
  if (!value.finite()) {
    return Refuse(state::kNotSupported,
                  fmt::format("cannot convert {} to pg_lsn",
                              value.kind == Numeric::Kind::kNan ? "NaN" : "infinity"));
  }
  const mpz_class whole = Rounded(value, 0).units;
  if (!whole.fits_ulong_p()) return Refuse(state::kBadParameter, "pg_lsn out of range");
  std::string out;
  AppendBigEndian(whole.get_ui(), kLsnBytes, out);
  return Datum(std::move(out));
}

}  // namespace

namespace functions {

COT_SQL_TYPE(kLsnMethods, "pg_lsn"){
    .from_text = LsnFromText,
    .to_text = LsnToText,
    .from_binary = [](Oid, std::string_view bytes,
                      const TextStyle&) { return FixedFromBinary(bytes, kLsnBytes); },
    .to_binary = HeldBytes,
    .is_valid = [](Oid, std::string_view value) { return value.size() == kLsnBytes; }};

COT_SQL(NumericToLsn, "numeric_pg_lsn") { return LsnOfNumeric(Unpack(a[0].text())); }
COT_SQL(AddToLsn, "pg_lsn_pli") {
  return LsnOfNumeric(Sum(NumericOfLsn(a[0]), Unpack(a[1].text())));
}
COT_SQL(AddLsnToNumeric, "numeric_pl_pg_lsn(numeric,pg_lsn)") {
  return LsnOfNumeric(Sum(Unpack(a[0].text()), NumericOfLsn(a[1])));
}
COT_SQL(SubtractFromLsn, "pg_lsn_mii") {
  return LsnOfNumeric(Difference(NumericOfLsn(a[0]), Unpack(a[1].text())));
}
COT_SQL(SubtractLsns, "pg_lsn_mi pg_wal_lsn_diff") {
  return ToDatum(Difference(NumericOfLsn(a[0]), NumericOfLsn(a[1])));
}

}  // namespace functions
}  // namespace coterie::sql
