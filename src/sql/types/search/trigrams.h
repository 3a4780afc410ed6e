#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/error.h"
#include "sql/types/search/characters.h"

// The trigrams of pg_trgm [PG15 §F.35]: each run of three characters in a word that is put in lower
// case and given two blanks before it and one behind it.

namespace coterie::sql::fts {

/// Three bytes, the first one highest. As in PostgreSQL, characters of more bytes are hashed.
using Trigram = std::uint32_t;

/// Requires: `characters` are three.
Trigram TrigramOf(std::string_view characters);
/// Its key in an inverted index.
std::string BytesOfTrigram(Trigram trigram);

/// Sorted by their numbers, and distinct. The memory does not grow with repetitions.
std::vector<Trigram> DistinctTrigrams(std::string_view text,
                                      LetterSet letters = LetterSet::kPostgres);

/// The share of all trigrams that two sets have in common.
inline float SimilarityOfCounts(std::size_t common, std::size_t one, std::size_t other) {
  return static_cast<float>(common) / static_cast<float>(one + other - common);
}
float Similarity(std::string_view a, std::string_view b);
/// The greatest similarity of `wanted` to a stretch of `text`, which consists of whole words if
/// `strict`. Error: 54000.
SqlResult<float> WordSimilarity(std::string_view wanted, std::string_view text, bool strict);

}  // namespace coterie::sql::fts
