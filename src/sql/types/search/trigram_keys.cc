// The inverted index of gin_trgm_ops and gist_trgm_ops. Its keys are a text's trigrams.
// Every index has those of LetterSet::kUnicode15, so patterns and equality search by them.
#include <array>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/patterns.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/pattern_trigrams.h"
#include "sql/types/search/settings.h"
#include "sql/types/search/trigrams.h"

namespace coterie::sql {
namespace fts {
namespace {

SqlStatus AddTrigramKeys(const Datum& value, Oid, std::vector<std::string>& keys) {
  for (const Trigram trigram : DistinctTrigrams(value.text(), LetterSet::kUnicode15))
    keys.push_back(BytesOfTrigram(trigram));
  return {};
}

SqlStatus AddDualTrigramKeys(const Datum& value, Oid type, std::vector<std::string>& keys) {
  const std::string_view text = value.text();
  for (std::size_t at = 0; at < text.size();) {
    const Character next = CharacterAt(text, at, LetterSet::kPostgres);
    if (!next.is_alphanumeric() && CharacterAt(text, at, LetterSet::kUnicode15).is_alphanumeric()) {
      for (const Trigram trigram : DistinctTrigrams(text, LetterSet::kPostgres))
        keys.push_back(BytesOfTrigram(trigram));
      break;
    }
    at += next.size;
  }
  return AddTrigramKeys(value, type, keys);
}

KeyQuery KeysOfEqualText(const KeyOperand& operand) {
  std::vector<std::string> keys;
  std::ignore = AddTrigramKeys(operand.value, operand.type, keys);
  return KeyQuery::AllKeys(std::move(keys));
}

KeyQuery KeysOfLikePattern(const KeyOperand& operand) {
  return TrigramsOfLike(operand.value.text());
}

template <bool kFolds>
KeyQuery KeysOfRegex(const KeyOperand& operand) {
  // The recheck must get a row to report an invalid pattern on.
  if (!Compile(operand.value.text(), {.fold = kFolds}, "", operand.context.patterns))
    return KeyQuery::All();
  return TrigramsOfRegex(operand.value.text(), kFolds);
}

/// Each measure is at most the share of the operand's trigrams that the text has.
template <double SearchSettings::* kThreshold, bool kDual>
KeyQuery KeysOfSimilarText(const KeyOperand& operand) {
  const double threshold = SearchSettingsOf(operand.context).*kThreshold;
  if (threshold <= 0 || !kDual) return KeyQuery::All();
  std::vector<KeyQuery> keys;
  for (const Trigram trigram : DistinctTrigrams(operand.value.text()))
    keys.push_back(KeyQuery::Key(BytesOfTrigram(trigram)));
  if (keys.empty()) return KeyQuery::None();
  std::size_t needed = 1;
  while (needed < keys.size() && SimilarityOfCounts(needed, keys.size(), needed) < threshold)
    ++needed;
  return KeyQuery::AtLeast(needed, std::move(keys));
}

template <bool kDual>
constexpr auto kKeysOfSimilar = KeysOfSimilarText<&SearchSettings::similarity_threshold, kDual>;
template <bool kDual>
constexpr auto kKeysOfWord = KeysOfSimilarText<&SearchSettings::word_similarity_threshold, kDual>;
template <bool kDual>
constexpr auto kKeysOfStrictWord =
    KeysOfSimilarText<&SearchSettings::strict_word_similarity_threshold, kDual>;

template <bool kDual>
constexpr auto kTrigramOperators = std::to_array<IndexedOperator>(
    {{"=", 0, KeysOfEqualText},
     {"=", 1, KeysOfEqualText},
     {"textlike", 0, KeysOfLikePattern},
     {"texticlike", 0, KeysOfLikePattern},
     {"textregexeq", 0, KeysOfRegex<false>},
     {"texticregexeq", 0, KeysOfRegex<true>},
     {"similarity_op", 0, kKeysOfSimilar<kDual>},
     {"similarity_op", 1, kKeysOfSimilar<kDual>},
     {"word_similarity_op", 1, kKeysOfWord<kDual>},
     {"word_similarity_commutator_op", 0, kKeysOfWord<kDual>},
     {"strict_word_similarity_op", 1, kKeysOfStrictWord<kDual>},
     {"strict_word_similarity_commutator_op", 0, kKeysOfStrictWord<kDual>}});

}  // namespace
}  // namespace fts

const KeyScheme kTrigramKeys = {fts::AddTrigramKeys, fts::kTrigramOperators<false>};
const KeyScheme kDualTrigramKeys = {fts::AddDualTrigramKeys, fts::kTrigramOperators<true>};

}  // namespace coterie::sql
