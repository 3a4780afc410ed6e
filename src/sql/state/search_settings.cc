#include "sql/state/search_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/resolver.h"
#include "sql/catalog/search_objects.h"
#include "sql/state/settings.h"
#include "sql/types/reals.h"
#include "sql/types/search/settings.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kDefaultConfigurationSetting = "default_text_search_config";
constexpr std::pair<std::string_view, double SearchSettings::*> kThresholdSettings[] = {
    {"pg_trgm.similarity_threshold", &SearchSettings::similarity_threshold},
    {"pg_trgm.word_similarity_threshold", &SearchSettings::word_similarity_threshold},
    {"pg_trgm.strict_word_similarity_threshold",
     &SearchSettings::strict_word_similarity_threshold}};

}  // namespace

bool IsSearchSetting(std::string_view name) {
  return name == kDefaultConfigurationSetting ||
         std::ranges::any_of(kThresholdSettings,
                             [&](const auto& one) { return one.first == name; });
}

SqlResult<std::string> NormalSearchSetting(std::string_view name, std::string_view value) {
  const auto invalid = [&] {
    return Refuse("22023", fmt::format("invalid value for parameter \"{}\": \"{}\"", name, value));
  };
  if (name != kDefaultConfigurationSetting) {
    const SqlResult<double> threshold = RealFromText(value, false);
    if (!threshold) return invalid();
    if (*threshold >= 0 && *threshold <= 1) return fmt::format("{}", *threshold);
    return Refuse("22023",
                  fmt::format("{:g} is outside the valid range for parameter \"{}\" (0 .. 1)",
                              *threshold, name));
  }
  // A session may set it before it has read the catalog, so a user's is looked up at each use.
  const auto words = SplitName(value);
  if (!words) return invalid();
  const bool in_catalog = WrittenSchema(*words) == "pg_catalog";
  const bool is_built_in = FindBuiltInSearchObject(ObjectKind::kConfiguration, words->back()) != 0;
  if (is_built_in && (in_catalog || words->size() == 1)) return "pg_catalog." + words->back();
  if (in_catalog) return invalid();
  return std::string(value);
}

std::shared_ptr<const SearchSettings> ReadSearchSettings(const Settings& settings) {
  std::shared_ptr<SearchSettings> out;
  const auto changed = [&]() -> SearchSettings& {
    if (out == nullptr) out = std::make_shared<SearchSettings>();
    return *out;
  };
  if (const std::string* const name = settings.Changed(kDefaultConfigurationSetting))
    changed().default_configuration = *name;
  for (const auto& [name, member] : kThresholdSettings) {
    if (const std::string* const text = settings.Changed(name))
      changed().*member = RealFromText(*text, false).value_or(0);
  }
  return out;
}

}  // namespace coterie::sql
