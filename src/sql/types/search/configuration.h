#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "sql/types/extensions/extension.h"
#include "sql/types/function.h"
#include "sql/types/search/tokenizer.h"

// Text search dictionaries and configurations [PG15 §12.6, §12.7], and those that are built in.

namespace coterie::sql {

inline constexpr Oid kDefaultSearchParser = 3722;
inline constexpr Oid kSimpleTemplate = 3727, kSynonymTemplate = 3730, kIspellTemplate = 3733,
                     kThesaurusTemplate = 3742, kSnowballTemplate = 13150;
/// Members of the extension unaccent.
inline constexpr Oid kUnaccentTemplate = kUnaccentOids, kUnaccentDictionary = kUnaccentOids + 1;

/// A dictionary with its options applied. All that it points to is static.
struct SearchDictionary {
  Oid oid = 0;
  Oid template_oid = kSimpleTemplate;
  std::string_view language{};  ///< of a stemmer
  const std::unordered_set<std::string_view>* stop_words = nullptr;
  bool accepts = true;  ///< false: it passes on all but its stop words
};

struct SearchConfiguration {
  /// The dictionaries to try, by the number of a token type.
  std::array<std::vector<SearchDictionary>, fts::kTokenTypeCount + 1> mappings;

  const std::vector<SearchDictionary>& DictionariesFor(fts::TokenType type) const {
    return mappings[std::to_underlying(type)];
  }
};
using SearchConfigurationPtr = std::shared_ptr<const SearchConfiguration>;

using DictionaryOption = std::pair<std::string_view, std::string_view>;
/// Errors: 22023, 42601 and 42704, of the options; 0A000, it needs a file on the server.
SqlResult<SearchDictionary> MakeSearchDictionary(Oid oid, Oid template_oid,
                                                 std::span<const DictionaryOption> options);

/// A configuration, dictionary or template of pg_catalog.
struct BuiltInSearchObject {
  Oid oid;
  std::string name;
  std::string options{};  ///< of a dictionary, as pg_ts_dict shows them
};
std::span<const BuiltInSearchObject> BuiltInSearchConfigurations();
std::span<const BuiltInSearchObject> BuiltInSearchDictionaries();
std::span<const BuiltInSearchObject> BuiltInSearchTemplates();

/// For regconfig and regdictionary without a catalog. Error: 42704.
SqlResult<Oid> FindBuiltInSearchObject(Oid reg_type, std::string_view name);
/// Empty: there is none.
std::string BuiltInSearchObjectName(Oid reg_type, Oid object);

/// Built in, or else of `names`, which may be null. Error: 42704.
SqlResult<SearchConfigurationPtr> FindSearchConfiguration(Oid oid, const ObjectNames* names);
SqlResult<SearchDictionary> FindSearchDictionary(Oid oid, const ObjectNames* names);
/// What default_text_search_config names. Error: 42704.
SqlResult<Oid> DefaultSearchConfiguration(const CallContext& context);
/// The configuration of a call: its first argument if that is a regconfig, which is then taken off
/// `arguments`, or else the default. Error: 42704.
SqlResult<SearchConfigurationPtr> TakeSearchConfiguration(Arguments& arguments,
                                                          const CallContext& context);

}  // namespace coterie::sql
