#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "base/testing/fuzzer.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/names.h"
#include "sql/types/search/trigrams.h"
#include "sql/types/texts.h"

namespace {

using namespace coterie::sql;

SqlResult<Datum> CallSearchFunction(std::string_view name, const std::vector<Oid>& types,
                                    const Row& arguments) {
  return ResolveFunction(name, types)->function->call(arguments, types, CallContext());
}

/// Aborts if a value satisfies the operator but lacks the keys that the index would look for.
void CheckIndexFinds(const KeyScheme& scheme, std::string_view function,
                     const std::vector<Oid>& types, const Row& arguments) {
  const SqlResult<Datum> holds = CallSearchFunction(function, types, arguments);
  std::vector<std::string> keys;
  if (!holds || !scheme.add_keys(arguments[0], types[0], keys)) return;
  std::ranges::sort(keys);
  const CallContext context;
  const KeyQuery query = std::ranges::find(scheme.operators, function, &IndexedOperator::function)
                             ->query({arguments[1], types[1], types[0], context});
  if (holds->boolean() ? !query.Matches(keys) : query.exact && query.Matches(keys)) std::abort();
}

}  // namespace

// A document, a query or pattern, and headline options, separated by the byte 01.
COT_FUZZER(sql_types_search_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  using namespace type_oid;
  std::string_view rest(reinterpret_cast<const char*>(bytes), size);
  if (!IsText(rest)) return 0;
  const auto take = [&] {
    const std::string_view part = rest.substr(0, rest.find('\1'));
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    return Datum::Text(part);
  };
  const Datum document = take(), wanted = take(), options = take();
  for (const std::string_view function : {"textlike", "texticlike", "textregexeq", "texticregexeq"})
    CheckIndexFinds(kDualTrigramKeys, function, {kText, kText}, {document, wanted});
  std::ignore = fts::WordSimilarity(wanted.text(), document.text(), size % 2 == 0);
  const SqlResult<Datum> vector = CallSearchFunction("to_tsvector", {kText}, {document});
  for (const std::string_view syntax : {"to_tsquery", "websearch_to_tsquery"}) {
    const SqlResult<Datum> query = CallSearchFunction(syntax, {kText}, {wanted});
    if (!vector || !query) continue;
    CheckIndexFinds(kTsvectorKeys, "ts_match_vq", {kTsvector, kTsquery}, {*vector, *query});
    for (const std::string_view rank : {"ts_rank", "ts_rank_cd"})
      std::ignore = CallSearchFunction(rank, {kTsvector, kTsquery}, {*vector, *query});
    std::ignore =
        CallSearchFunction("ts_headline", {kText, kTsquery, kText}, {document, *query, options});
  }
  return 0;
}
