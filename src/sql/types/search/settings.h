#pragma once

#include <string>
#include <string_view>

#include "sql/types/function.h"

namespace coterie::sql {

/// The settings that text search and pg_trgm read, with their defaults.
struct SearchSettings {
  std::string default_configuration = "pg_catalog.english";
  double similarity_threshold = 0.3;
  double word_similarity_threshold = 0.6;
  double strict_word_similarity_threshold = 0.5;
};

inline const SearchSettings& SearchSettingsOf(const CallContext& context) {
  static const SearchSettings defaults;
  return context.search != nullptr ? *context.search : defaults;
}

}  // namespace coterie::sql
