#include "sql/types/search/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <set>

#include "base/status.h"
#include "sql/types/reals.h"
#include "sql/types/search/settings.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr Oid kSimpleConfiguration = 3748, kSimpleDictionary = 3765;

struct StemmedLanguage {
  std::string_view name;
  Oid configuration;
  Oid dictionary;
  Oid ascii_dictionary;  ///< for the ASCII words of a language with another script
};
constexpr StemmedLanguage kStemmedLanguages[] = {
#include "sql/types/search/languages.inc"
};

/// Null: the language has none.
const std::unordered_set<std::string_view>* StopWordsOf(std::string_view language) {
  static constexpr std::pair<std::string_view, std::string_view> kLists[] = {
#include "sql/types/search/stop_words.inc"
  };
  static const auto by_language = [] {
    std::map<std::string_view, std::unordered_set<std::string_view>> sets;
    for (const auto& [name, words] : kLists) {
      for (const auto word : std::views::split(words, ' ')) sets[name].emplace(word);
    }
    return sets;
  }();
  const auto found = by_language.find(language);
  return found == by_language.end() ? nullptr : &found->second;
}

struct BuiltInSearchTables {
  std::vector<BuiltInSearchObject> configuration_rows, dictionary_rows;
  std::map<Oid, SearchDictionary> dictionaries;
  std::map<Oid, SearchConfiguration> configurations;

  BuiltInSearchTables() {
    dictionary_rows.push_back({kSimpleDictionary, "simple"});
    dictionaries[kSimpleDictionary] = {.oid = kSimpleDictionary};
    dictionaries[kUnaccentDictionary] = {kUnaccentDictionary, kUnaccentTemplate};
    for (const StemmedLanguage& one : kStemmedLanguages) AddStemmer(one);
    configuration_rows.push_back({kSimpleConfiguration, "simple"});
    AddConfiguration({"simple", kSimpleConfiguration, kSimpleDictionary, kSimpleDictionary});
    for (const StemmedLanguage& one : kStemmedLanguages) {
      configuration_rows.push_back({one.configuration, std::string(one.name)});
      AddConfiguration(one);
    }
  }

  void AddStemmer(const StemmedLanguage& one) {
    const auto* const stop_words = StopWordsOf(one.name);
    dictionaries[one.dictionary] = {one.dictionary, kSnowballTemplate, one.name, stop_words};
    std::string options = fmt::format("language = '{}'", one.name);
    if (stop_words != nullptr) options += fmt::format(", stopwords = '{}'", one.name);
    dictionary_rows.push_back(
        {one.dictionary, fmt::format("{}_stem", one.name), std::move(options)});
  }

  void AddConfiguration(const StemmedLanguage& one) {
    using enum fts::TokenType;
    const auto map = [&](Oid dictionary, std::initializer_list<fts::TokenType> types) {
      for (const fts::TokenType type : types) {
        configurations[one.configuration].mappings[std::to_underlying(type)] = {
            dictionaries.at(dictionary)};
      }
    };
    map(one.ascii_dictionary, {kAsciiWord, kAsciiPart, kAsciiCompound});
    map(one.dictionary, {kWord, kWordPart, kCompound});
    map(kSimpleDictionary, {kNumWord, kNumPart, kNumCompound, kEmail, kUrl, kHost, kUrlPath, kFile,
                            kScientific, kVersion, kDecimal, kSignedInteger, kUnsignedInteger});
  }

  static const BuiltInSearchTables& Get() {
    static const BuiltInSearchTables tables;
    return tables;
  }
};

std::span<const BuiltInSearchObject> BuiltInObjectsOfRegType(Oid reg_type) {
  return reg_type == type_oid::kRegconfig ? BuiltInSearchConfigurations()
                                          : BuiltInSearchDictionaries();
}

std::unexpected<SqlError> NeedsServerFile(std::string_view what, std::string_view name) {
  return std::unexpected(
      SqlError{.state = state::kNotSupported,
               .message = fmt::format("text search {} \"{}\" is not supported", what, name),
               .detail = "It needs a file on the server."});
}

SqlStatus SetStemmerLanguage(std::string_view written, SearchDictionary& out) {
  // The original English stemmer has no configuration of its own.
  if (IsWord(written, "porter")) out.language = "porter";
  for (const StemmedLanguage& one : kStemmedLanguages) {
    if (IsWord(written, one.name)) out.language = one.name;
  }
  if (!out.language.empty()) return {};
  return Refuse(
      state::kNoObject,
      fmt::format("no Snowball stemmer available for language \"{}\" and encoding \"UTF8\"",
                  written));
}

SqlStatus SetDictionaryOption(const DictionaryOption& option, SearchDictionary& out) {
  const auto [name, value] = option;
  const Oid kind = out.template_oid;
  if (name == "stopwords" && kind != kUnaccentTemplate) {
    out.stop_words = StopWordsOf(value);
    if (out.stop_words == nullptr) return NeedsServerFile("stop word list", value);
  } else if (name == "language" && kind == kSnowballTemplate) {
    return SetStemmerLanguage(value, out);
  } else if (name == "accept" && kind == kSimpleTemplate) {
    out.accepts = value == "1" || IsWord(value, "true") || IsWord(value, "on");
    if (!out.accepts && value != "0" && !IsWord(value, "false") && !IsWord(value, "off"))
      return Refuse(state::kSyntax, "accept requires a Boolean value");
  } else if (name == "rules" && kind == kUnaccentTemplate) {
    if (value != "unaccent") return NeedsServerFile("rule list", value);
  } else {
    const std::string_view word = kind == kSimpleTemplate     ? "simple dictionary"
                                  : kind == kSnowballTemplate ? "Snowball"
                                                              : "Unaccent";
    return Refuse(state::kBadParameter,
                  fmt::format("unrecognized {} parameter: \"{}\"", word, name));
  }
  return {};
}

}  // namespace

SqlResult<SearchDictionary> MakeSearchDictionary(Oid oid, Oid template_oid,
                                                 std::span<const DictionaryOption> options) {
  for (const BuiltInSearchObject& one : BuiltInSearchTemplates()) {
    if (one.oid == template_oid && one.oid != kSimpleTemplate && one.oid != kSnowballTemplate)
      return NeedsServerFile("template", one.name);
  }
  SearchDictionary out{.oid = oid, .template_oid = template_oid};
  std::set<std::string_view> seen;
  for (const DictionaryOption& option : options) {
    if (!seen.insert(option.first).second)
      return Refuse(state::kBadParameter, fmt::format("multiple {} parameters", option.first));
    COT_TRY(SetDictionaryOption(option, out));
  }
  if (template_oid == kSnowballTemplate && out.language.empty())
    return Refuse(state::kBadParameter, "missing Language parameter");
  if (template_oid == kUnaccentTemplate && options.empty())
    return Refuse(state::kBadParameter, "missing Rules parameter");
  return out;
}

std::span<const BuiltInSearchObject> BuiltInSearchConfigurations() {
  return BuiltInSearchTables::Get().configuration_rows;
}

std::span<const BuiltInSearchObject> BuiltInSearchDictionaries() {
  return BuiltInSearchTables::Get().dictionary_rows;
}

std::span<const BuiltInSearchObject> BuiltInSearchTemplates() {
  static const BuiltInSearchObject templates[] = {{kSimpleTemplate, "simple"},
                                                  {kSynonymTemplate, "synonym"},
                                                  {kIspellTemplate, "ispell"},
                                                  {kThesaurusTemplate, "thesaurus"},
                                                  {kSnowballTemplate, "snowball"}};
  return templates;
}

SqlResult<Oid> FindBuiltInSearchObject(Oid reg_type, std::string_view name) {
  constexpr std::string_view kSchema = "pg_catalog.";
  const std::string_view bare = name.substr(name.starts_with(kSchema) ? kSchema.size() : 0);
  for (const BuiltInSearchObject& one : BuiltInObjectsOfRegType(reg_type)) {
    if (IsWord(bare, one.name)) return one.oid;
  }
  return Refuse(
      state::kNoObject,
      fmt::format("text search {} \"{}\" does not exist",
                  reg_type == type_oid::kRegconfig ? "configuration" : "dictionary", name));
}

std::string BuiltInSearchObjectName(Oid reg_type, Oid object) {
  const auto all = BuiltInObjectsOfRegType(reg_type);
  const auto found = std::ranges::find(all, object, &BuiltInSearchObject::oid);
  return found == all.end() ? "" : found->name;
}

SqlResult<SearchConfigurationPtr> FindSearchConfiguration(Oid oid, const ObjectNames* names) {
  const auto& built_in = BuiltInSearchTables::Get().configurations;
  // It has no owner, so threads do not contend for a reference count.
  if (const auto found = built_in.find(oid); found != built_in.end())
    return SearchConfigurationPtr(SearchConfigurationPtr(), &found->second);
  if (auto found = names != nullptr ? names->SearchConfigurationOf(oid) : nullptr) return found;
  return Refuse(state::kNoObject,
                fmt::format("text search configuration with OID {} does not exist", oid));
}

SqlResult<SearchDictionary> FindSearchDictionary(Oid oid, const ObjectNames* names) {
  const auto& built_in = BuiltInSearchTables::Get().dictionaries;
  if (const auto found = built_in.find(oid); found != built_in.end()) return found->second;
  if (const auto found = names != nullptr ? names->SearchDictionaryOf(oid) : nullptr) return *found;
  return Refuse(state::kNoObject,
                fmt::format("text search dictionary with OID {} does not exist", oid));
}

SqlResult<Oid> DefaultSearchConfiguration(const CallContext& context) {
  const std::string& name = SearchSettingsOf(context).default_configuration;
  if (context.style.names == nullptr || name.starts_with("pg_catalog."))
    return FindBuiltInSearchObject(type_oid::kRegconfig, name);
  return context.style.names->Find(type_oid::kRegconfig, name);
}

SqlResult<SearchConfigurationPtr> TakeSearchConfiguration(Arguments& arguments,
                                                          const CallContext& context) {
  Oid oid = 0;
  if (arguments[0].is_integer()) {
    oid = static_cast<Oid>(arguments[0].integer());
    arguments = arguments.subspan(1);
  } else {
    COT_ASSIGN(oid, DefaultSearchConfiguration(context));
  }
  return FindSearchConfiguration(oid, context.style.names);
}

}  // namespace coterie::sql
