#include "sql/serve/database_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "sql/serve/commands.h"
#include "sql/types/collation/icu.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The values that describe every database here, in lower case and between commas.
constexpr std::pair<std::string_view, std::string_view> kFixedDatabaseOptions[] = {
    {"encoding", ",utf8,utf-8,unicode,6,"},
    {"tablespace", ",pg_default,"},
    {"strategy", ",wal_log,file_copy,"},
    {"connection_limit", ",-1,"},
};

constexpr std::pair<std::string_view, std::string DatabaseOptions::*> kTextDatabaseOptions[] = {
    {"owner", &DatabaseOptions::owner},
    {"template", &DatabaseOptions::source},
    {"locale_provider", &DatabaseOptions::provider},
    {"icu_locale", &DatabaseOptions::icu_locale},
    {"lc_collate", &DatabaseOptions::collate},
    {"lc_ctype", &DatabaseOptions::ctype},
};

SqlStatus CheckDatabaseOption(std::string_view name, std::string_view value,
                              std::string_view supported) {
  if (!value.contains(',') && supported.contains("," + ToLower(value) + ",")) return {};
  SqlError error{.state = "0A000"};
  error.message = fmt::format("a database with {} \"{}\" is not supported", name, value);
  if (name.starts_with("lc_")) error.hint = "Use LOCALE_PROVIDER icu with ICU_LOCALE.";
  return std::unexpected(std::move(error));
}

SqlStatus ReadDatabaseOption(const PgQuery__DefElem& option, bool creates, DatabaseOptions* out) {
  const std::string_view name = option.defname;
  const Node* const argument = option.arg;  // null: DEFAULT
  if (name == "is_template" || name == "allow_connections") {
    COT_ASSIGN(const bool on, argument == nullptr ? name != "is_template" : IsOptionOn(option));
    (name == "is_template" ? out->is_template : out->allows_connections) = on;
    return {};
  }
  if (!creates && name != "connection_limit" && name != "tablespace")
    return Refuse("42601", fmt::format("option \"{}\" not recognized", name));
  if (argument == nullptr) return {};
  const std::string value = argument->node_case == COT_NODE(INTEGER)
                                ? std::to_string(argument->integer->ival)
                                : std::string(WordOf(argument));
  if (value.size() > kLocaleBytesMax)
    return Refuse("22023", fmt::format("the value of option \"{}\" is too long", name));
  for (const auto& [known, supported] : kFixedDatabaseOptions) {
    if (name == known) return CheckDatabaseOption(name, value, supported);
  }
  for (const auto& [known, member] : kTextDatabaseOptions) {
    if (name != known) continue;
    out->*member = value;
    return {};
  }
  if (name != "locale")
    return Refuse("0A000", fmt::format("CREATE DATABASE option \"{}\" is not supported", name));
  if (out->collate.empty()) out->collate = value;
  if (out->ctype.empty()) out->ctype = value;
  return {};
}

}  // namespace

SqlResult<DatabaseOptions> ReadDatabaseOptions(Nodes options, bool creates) {
  DatabaseOptions out;
  for (const Node* node : options) COT_TRY(ReadDatabaseOption(*node->def_elem, creates, &out));
  return out;
}

SqlResult<catalog::Locale> LocaleOfOptions(const DatabaseOptions& options,
                                           catalog::Locale inherited) {
  catalog::Locale out = std::move(inherited);
  const std::string provider = ToLower(options.provider);
  if (!provider.empty() && provider != "icu" && provider != "libc")
    return Refuse("42P17", "unrecognized locale provider: " + options.provider);
  if (const std::string ctype = ToLower(options.ctype); !ctype.empty())
    out.set_c_ctype(ctype == "c" || ctype == "posix");
  if (provider == "libc") out.clear_icu();
  if (provider != "icu" && out.icu().empty()) {
    if (!options.icu_locale.empty())
      return Refuse("42P17", "ICU locale cannot be specified unless locale provider is ICU");
    COT_TRY(CheckDatabaseOption("lc_collate", options.collate, ",,c,posix,c.utf-8,c.utf8,"));
    COT_TRY(CheckDatabaseOption("lc_ctype", options.ctype,
                                ",,c,posix,c.utf-8,c.utf8,en_us.utf-8,en_us.utf8,"));
    return out;
  }
  // ICU then decides order and letter case, so the operating system's locales may be any.
  if (!options.icu_locale.empty()) out.set_icu(options.icu_locale);
  if (out.icu().empty()) return Refuse("22023", "ICU locale must be specified");
  COT_TRY(CollatorVersion(out.icu()));
  return out;
}

}  // namespace coterie::sql
