#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "base/testing/fuzzer.h"
#include "sql/types/collation/icu.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

// A text, a SIMILAR pattern and a locale, separated by the byte 01. A sort key must end with its
// only zero, and a substring must be part of the text.
COT_FUZZER(sql_types_collation_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  using namespace coterie::sql;
  std::string_view rest(reinterpret_cast<const char*>(bytes), size);
  if (!IsText(rest)) return 0;
  const auto take = [&] {
    const std::string_view part = rest.substr(0, rest.find('\1'));
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    return part;
  };
  const std::string_view text = take(), pattern = take(), locale = take();
  const SqlResult<std::string> key = IcuSortKey(locale, text, kCollatedBytesMax);
  if (key && key->find('\0') != key->size() - 1) std::abort();
  for (const CaseMapping mapping :
       {CaseMapping::kLower, CaseMapping::kUpper, CaseMapping::kTitle}) {
    if (!key) break;
    const SqlResult<std::string> mapped = IcuMapCase(locale, text, mapping);
    if (mapped && !IsText(*mapped)) std::abort();
  }
  const std::vector<Oid> types(3, type_oid::kText);
  const Row arguments = {Datum::Text(text), Datum::Text(pattern), Datum::Text("#")};
  const SqlResult<Datum> part =
      ResolveFunction("substring", types)->function->call(arguments, types, CallContext());
  if (part && !part->is_null() && !text.contains(part->text())) std::abort();
  return 0;
}
