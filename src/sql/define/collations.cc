// CREATE COLLATION and ALTER COLLATION ... REFRESH VERSION.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/feature.h"
#include "sql/catalog/collations.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/statements.h"
#include "sql/parse/fields.h"
#include "sql/types/collation/icu.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The options of CREATE COLLATION.
class CollationOptions {
 public:
  SqlStatus Read(Nodes options) {
    constexpr std::string_view kKnown[] = {"from",     "locale",        "lc_collate", "lc_ctype",
                                           "provider", "deterministic", "version"};
    for (const Node* node : options) {
      const std::string_view name = node->def_elem->defname;
      if (std::ranges::count(kKnown, name) == 0)
        return Refuse("42601", fmt::format("collation attribute \"{}\" not recognized", name));
      if (node->def_elem->arg == nullptr && name != "deterministic")
        return Refuse("42601", fmt::format("{} requires a parameter", name));
      if (!given_.emplace(name, node->def_elem->arg).second) return Conflicting();
    }
    if ((Has("locale") && (Has("lc_collate") || Has("lc_ctype"))) ||
        (Has("from") && given_.size() > 1)) {
      return Conflicting();
    }
    return {};
  }

  bool Has(std::string_view name) const { return given_.contains(name); }

  /// The words of a name, or one string or number. Requires: Has(name).
  std::vector<std::string> Words(std::string_view name) const {
    const Node* const value = given_.at(name);
    if (value == nullptr) return {"true"};
    switch (value->node_case) {
      case COT_NODE(LIST):
        return DottedNameOf(COT_NODES(value->list, items));
      case COT_NODE(TYPE_NAME):
        return DottedNameOf(COT_NODES(value->type_name, names));
      case COT_NODE(INTEGER):
        return {std::to_string(value->integer->ival)};
      case COT_NODE(FLOAT):
        return {value->float_->fval};
      case COT_NODE(BOOLEAN):
        return {value->boolean->boolval != 0 ? "true" : "false"};
      default:
        return {std::string(WordOf(value))};
    }
  }

  std::string Text(std::string_view name, std::string_view otherwise = "") const {
    return Has(name) ? fmt::format("{}", fmt::join(Words(name), ".")) : std::string(otherwise);
  }

 private:
  static std::unexpected<SqlError> Conflicting() {
    return Refuse("42601", "conflicting or redundant options");
  }

  std::map<std::string_view, const Node*> given_;
};

SqlResult<catalog::Collation> CopyOfCollation(const Definer& definer,
                                              const std::vector<std::string>& name) {
  COT_ASSIGN(const Oid oid, LookUpCollation(definer.names(), name));
  if (oid == kDefaultCollation) return Refuse("42P17", "collation \"default\" cannot be copied");
  const BuiltInCollation* const known = FindBuiltInCollation(oid);
  if (known == nullptr) return definer.current().FindObject(oid)->collation();
  catalog::Collation out;
  out.set_provider(std::string(1, known->provider));
  out.set_locale(std::string(known->locale));
  if (known->provider == 'c') out.set_ctype(out.locale());
  return out;
}

/// Only the locales that sort by bytes are the same on all nodes.
SqlStatus CheckLibcLocale(const std::string& locale) {
  const std::string lower = ToLower(locale);
  if (locale == "C" || locale == "POSIX" ||
      (locale.starts_with("C.") && (lower == "c.utf8" || lower == "c.utf-8"))) {
    return {};
  }
  return std::unexpected(UnsupportedLibcLocale(locale));
}

SqlResult<catalog::Collation> CollationOfOptions(const CollationOptions& options) {
  const std::string provider = ToLower(options.Text("provider", "libc"));
  const std::string deterministic = ToLower(options.Text("deterministic", "true"));
  catalog::Collation out;
  out.set_nondeterministic(deterministic == "false" || deterministic == "off" ||
                           deterministic == "0");
  if (!out.nondeterministic() && deterministic != "true" && deterministic != "on" &&
      deterministic != "1") {
    return Refuse("42601", "deterministic requires a Boolean value");
  }
  if (provider != "icu" && provider != "libc")
    return Refuse("42P17", fmt::format("unrecognized collation provider: {}", provider));
  for (const std::string_view needed : {"lc_collate", "lc_ctype"}) {
    if (options.Has("locale") || (provider == "libc" && options.Has(needed))) continue;
    return Refuse("42P17", fmt::format("parameter \"{}\" must be specified",
                                       provider == "icu" ? "locale" : needed));
  }
  out.set_provider(provider == "icu" ? "i" : "c");
  out.set_locale(options.Text("lc_collate", options.Text("locale")));
  if (provider == "icu") return out;
  if (out.nondeterministic())
    return Refuse("0A000", "nondeterministic collations not supported with this provider");
  out.set_ctype(options.Text("lc_ctype", options.Text("locale")));
  COT_TRY(CheckLibcLocale(out.locale()));
  COT_TRY(CheckLibcLocale(out.ctype()));
  return out;
}

SqlStatus CreateCollation(Definer& definer, const Node& statement) {
  const PgQuery__DefineStmt& s = *statement.define_stmt;
  definer.SetTag("CREATE COLLATION");
  COT_TRY(CheckFields(s.base, "kind defnames definition if_not_exists"));
  SessionState& session = definer.session();
  const std::vector<std::string> name = DottedNameOf(COT_NODES(&s, defnames));
  COT_TRY(CheckObjectName(name, session.start.database));
  COT_ASSIGN(const Oid schema, session.CreationSchema(WrittenSchema(name)));
  CollationOptions options;
  COT_TRY(options.Read(COT_NODES(&s, definition)));
  catalog::Object object;
  catalog::Collation& collation = *object.mutable_collation();
  COT_ASSIGN(collation, options.Has("from") ? CopyOfCollation(definer, options.Words("from"))
                                            : CollationOfOptions(options));
  if (collation.provider() == "i") {
    COT_ASSIGN(*collation.mutable_version(), CollatorVersion(collation.locale()));
    collation.set_version(options.Text("version", collation.version()));
  }
  if (definer.current().FindObject(ObjectKind::kCollation, schema, name.back()) != nullptr) {
    const std::string message = fmt::format("collation \"{}\" already exists", name.back());
    if (s.if_not_exists == 0) return Refuse("42710", message);
    definer.Notice(message + ", skipping", "42710");
    return {};
  }
  object.set_oid(definer.current().NewOid());
  object.set_name(name.back());
  object.set_schema(schema);
  return definer.Store(std::move(object));
}

// Each index has the version with which it was built, and only REINDEX changes that.
SqlStatus RefreshCollationVersion(Definer& definer, const Node& statement) {
  definer.SetTag("ALTER COLLATION");
  const Nodes name = COT_NODES(statement.alter_collation_stmt, collname);
  COT_ASSIGN(const Oid oid, LookUpCollation(definer.names(), DottedNameOf(name)));
  const ObjectPtr stored = definer.current().FindObject(oid);
  if (stored == nullptr) {
    definer.Notice("version has not changed");
    return {};
  }
  catalog::Object object = *stored;
  catalog::Collation& collation = *object.mutable_collation();
  if (collation.provider() == "i") {
    COT_ASSIGN(*collation.mutable_version(), CollatorVersion(collation.locale()));
  }
  const std::string was = stored->collation().version(), is = collation.version();
  COT_TRY(definer.Store(std::move(object)));
  definer.Notice(was == is ? "version has not changed"
                           : fmt::format("changing version from {} to {}", was, is));
  return {};
}

}  // namespace

std::span<const DefinitionStatement> CollationStatements() {
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(DEFINE_STMT),
       .object = PG_QUERY__OBJECT_TYPE__OBJECT_COLLATION,
       .run = CreateCollation},
      {.node = COT_NODE(ALTER_COLLATION_STMT), .run = RefreshCollationVersion}};
  return kAll;
}

}  // namespace coterie::sql
