// CREATE and ALTER of text search configurations and dictionaries. objects.cc has the statements
// that they share with other objects.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sql/catalog/search_objects.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/objects.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/statements.h"

namespace coterie::sql {

namespace {

/// The dictionaries by the numbers of the token types.
using TokenMappings = std::map<std::uint32_t, std::vector<Oid>>;

/// Each token may be tried with all of them.
constexpr std::size_t kMappedDictionariesMax = 100;

SqlResult<std::vector<std::string>> SearchObjectWords(const Definer& definer, Nodes name) {
  std::vector<std::string> words;
  for (const Node* word : name) words.emplace_back(WordOf(word));
  COT_TRY(CheckObjectName(words, definer.session().start.database));
  return words;
}

SqlResult<Oid> FindNamedSearchObject(const Definer& definer, ObjectKind kind, Nodes name) {
  COT_ASSIGN(const std::vector<std::string> words, SearchObjectWords(definer, name));
  return FindSearchObject(definer.names(), kind, words);
}

SqlResult<catalog::Object> NewSearchObject(Definer& definer, ObjectKind kind, Nodes name) {
  const std::string tag = TagOfObjectCommand("CREATE", kind);
  definer.SetTag(tag);
  COT_ASSIGN(const std::vector<std::string> words, SearchObjectWords(definer, name));
  COT_ASSIGN(const Oid schema, definer.session().CreationSchema(WrittenSchema(words)));
  if (definer.current().FindObject(kind, schema, words.back()) != nullptr) {
    // PostgreSQL leaves this to the catalog's unique index, and migrations catch that error.
    const bool is_dictionary = kind == ObjectKind::kDictionary;
    const std::string index =
        is_dictionary ? "pg_ts_dict_dictname_index" : "pg_ts_config_cfgname_index";
    return std::unexpected(SqlError{
        .state = "23505",
        .message = fmt::format("duplicate key value violates unique constraint \"{}\"", index),
        .detail =
            fmt::format("The {} \"{}\" already exists.", WordOfObjectKind(kind), words.back()),
        .constraint = index});
  }
  catalog::Object out;
  out.set_oid(definer.current().NewOid());
  out.set_name(words.back());
  out.set_schema(schema);
  return out;
}

SqlResult<catalog::Object> SearchObjectToAlter(Definer& definer, ObjectKind kind, Nodes name) {
  definer.SetTag(TagOfObjectCommand("ALTER", kind));
  COT_ASSIGN(const Oid oid, FindNamedSearchObject(definer, kind, name));
  if (const ObjectPtr found = definer.current().FindObject(oid); found && !IsExtensionMember(oid))
    return *found;
  return std::unexpected(
      SqlError{.state = "0A000",
               .message = fmt::format("changing the built-in {} \"{}\" is not supported",
                                      WordOfObjectKind(kind), LastWord(name)),
               .hint = "Create one of your own, and change that."});
}

/// Their entries were computed by the old definition, so searches may miss rows.
void WarnOfDependentIndexes(Definer& definer, Oid changed) {
  const Catalog& catalog = definer.current();
  for (const Oid dependent : catalog.DependentsOf(changed)) {
    if (catalog.FindObject(dependent) != nullptr) WarnOfDependentIndexes(definer, dependent);
    const TablePtr table = catalog.Find(dependent);
    if (table == nullptr) continue;
    for (const Dependency& one : DependenciesOf(table->stored)) {
      if (one.kind != PartKind::kIndex || one.object != changed) continue;
      definer.session().Notice(
          "WARNING", {.state = "01000",
                      .message = fmt::format("index \"{}\" depends on the changed definition",
                                             table->stored.indexes(one.at).name()),
                      .hint = "Rebuild it with REINDEX."});
    }
  }
}

SqlStatus StoreAlteredSearchObject(Definer& definer, catalog::Object object) {
  const Oid oid = object.oid();
  COT_TRY(definer.Store(std::move(object)));
  WarnOfDependentIndexes(definer, oid);
  return {};
}

SqlStatus AddDictionaryOption(const PgQuery__DefElem& written, catalog::SearchDictionary* out) {
  COT_ASSIGN(std::string value, AttributeText(written));
  catalog::SearchDictionary::Option& option = *out->add_options();
  option.set_name(written.defname);
  option.set_value(std::move(value));
  option.set_number(written.arg->node_case == COT_NODE(INTEGER) ||
                    written.arg->node_case == COT_NODE(FLOAT));
  return {};
}

SqlStatus CreateSearchDictionary(Definer& definer, const Node& statement) {
  const PgQuery__DefineStmt& s = *statement.define_stmt;
  COT_ASSIGN(catalog::Object object,
             NewSearchObject(definer, ObjectKind::kDictionary, COT_NODES(&s, defnames)));
  catalog::SearchDictionary& dictionary = *object.mutable_dictionary();
  for (const Node* node : COT_NODES(&s, definition)) {
    if (std::string_view(node->def_elem->defname) != "template") {
      COT_TRY(AddDictionaryOption(*node->def_elem, &dictionary));
      continue;
    }
    COT_ASSIGN(const Nodes name, AttributeName(*node->def_elem));
    COT_ASSIGN(const Oid oid, FindNamedSearchObject(definer, ObjectKind::kTemplate, name));
    dictionary.set_template_oid(oid);
  }
  if (dictionary.template_oid() == 0) return Refuse("42P17", "text search template is required");
  COT_TRY(DictionaryOfEntry(object));
  return definer.Store(std::move(object));
}

SqlStatus AlterSearchDictionary(Definer& definer, const Node& statement) {
  const PgQuery__AlterTSDictionaryStmt& s = *statement.alter_tsdictionary_stmt;
  COT_ASSIGN(catalog::Object object,
             SearchObjectToAlter(definer, ObjectKind::kDictionary, COT_NODES(&s, dictname)));
  auto& options = *object.mutable_dictionary()->mutable_options();
  for (const Node* node : COT_NODES(&s, options)) {
    const PgQuery__DefElem& written = *node->def_elem;
    const auto old =
        std::ranges::find(options, written.defname, &catalog::SearchDictionary::Option::name);
    if (old != options.end()) options.erase(old);
    if (written.arg != nullptr) COT_TRY(AddDictionaryOption(written, object.mutable_dictionary()));
  }
  COT_TRY(DictionaryOfEntry(object));
  return StoreAlteredSearchObject(definer, std::move(object));
}

SqlStatus CreateSearchConfiguration(Definer& definer, const Node& statement) {
  const PgQuery__DefineStmt& s = *statement.define_stmt;
  COT_ASSIGN(catalog::Object object,
             NewSearchObject(definer, ObjectKind::kConfiguration, COT_NODES(&s, defnames)));
  bool has_parser = false;
  Oid source = 0;
  for (const Node* node : COT_NODES(&s, definition)) {
    const std::string_view option = node->def_elem->defname;
    if (option != "copy" && option != "parser") {
      return Refuse(
          "42601",
          fmt::format("text search configuration parameter \"{}\" not recognized", option));
    }
    COT_ASSIGN(const Nodes name, AttributeName(*node->def_elem));
    if (option == "copy") {
      COT_ASSIGN(source, FindNamedSearchObject(definer, ObjectKind::kConfiguration, name));
      continue;
    }
    has_parser = LastWord(name) == "default" && MayNameBuiltIn(DottedNameOf(name));
    if (!has_parser)
      return Refuse("42704",
                    fmt::format("text search parser \"{}\" does not exist", LastWord(name)));
  }
  if (has_parser && source != 0)
    return Refuse("42601", "cannot specify both PARSER and COPY options");
  if (!has_parser && source == 0) return Refuse("42P17", "text search parser is required");
  *object.mutable_configuration() = MappingsOf(definer.current(), source);
  return definer.Store(std::move(object));
}

SqlResult<std::set<std::uint32_t>> ReadTokenTypes(Nodes written) {
  const auto all = fts::TokenTypeNames();
  std::set<std::uint32_t> types;
  for (const Node* node : written) {
    const auto found = std::ranges::find(all, WordOf(node), &fts::TokenTypeName::alias);
    if (found == all.end())
      return Refuse("22023", fmt::format("token type \"{}\" does not exist", WordOf(node)));
    types.insert(static_cast<std::uint32_t>(found - all.begin()) + 1);
  }
  return types;
}

SqlStatus DropTokenMappings(Definer& definer, const std::set<std::uint32_t>& types, bool missing_ok,
                            TokenMappings* mappings) {
  for (const std::uint32_t type : types) {
    if (mappings->erase(type) > 0) continue;
    const std::string message = fmt::format("mapping for token type \"{}\" does not exist",
                                            fts::TokenTypeNames()[type - 1].alias);
    if (!missing_ok) return Refuse("42704", message);
    definer.session().Notice("NOTICE", {.state = "00000", .message = message + ", skipping"});
  }
  return {};
}

SqlStatus ChangeTokenMappings(Definer& definer, const PgQuery__AlterTSConfigurationStmt& s,
                              TokenMappings* mappings) {
  COT_ASSIGN(const std::set<std::uint32_t> types, ReadTokenTypes(COT_NODES(&s, tokentype)));
  if (s.n_dicts == 0) return DropTokenMappings(definer, types, s.missing_ok != 0, mappings);
  if (s.n_dicts > kMappedDictionariesMax) {
    return Refuse(
        "54000", fmt::format("a mapping can have at most {} dictionaries", kMappedDictionariesMax));
  }
  std::vector<Oid> dictionaries;
  for (const Node* name : COT_NODES(&s, dicts)) {
    COT_ASSIGN(dictionaries.emplace_back(), FindNamedSearchObject(definer, ObjectKind::kDictionary,
                                                                  COT_NODES(name->list, items)));
  }
  if (s.replace != 0) {
    for (auto& [type, mapped] : *mappings) {
      if (types.empty() || types.contains(type))
        std::ranges::replace(mapped, dictionaries[0], dictionaries[1]);
    }
    return {};
  }
  for (const std::uint32_t type : types) {
    if (mappings->insert_or_assign(type, dictionaries).second || s.override != 0) continue;
    return std::unexpected(SqlError{
        .state = "23505",
        .message = "duplicate key value violates unique constraint \"pg_ts_config_map_index\"",
        .detail = fmt::format("Token type \"{}\" has a mapping already.",
                              fts::TokenTypeNames()[type - 1].alias),
        .constraint = "pg_ts_config_map_index"});
  }
  return {};
}

SqlStatus AlterSearchConfiguration(Definer& definer, const Node& statement) {
  const PgQuery__AlterTSConfigurationStmt& s = *statement.alter_tsconfiguration_stmt;
  COT_ASSIGN(catalog::Object object,
             SearchObjectToAlter(definer, ObjectKind::kConfiguration, COT_NODES(&s, cfgname)));
  TokenMappings mappings;
  for (const catalog::SearchConfiguration::Mapping& one : object.configuration().mappings())
    mappings[one.token_type()].assign(one.dictionaries().begin(), one.dictionaries().end());
  COT_TRY(ChangeTokenMappings(definer, s, &mappings));
  object.mutable_configuration()->clear_mappings();
  for (const auto& [type, dictionaries] : mappings) {
    catalog::SearchConfiguration::Mapping& one = *object.mutable_configuration()->add_mappings();
    one.set_token_type(type);
    one.mutable_dictionaries()->Add(dictionaries.begin(), dictionaries.end());
  }
  return StoreAlteredSearchObject(definer, std::move(object));
}

/// Both consist of functions in C.
SqlStatus RefuseParserOrTemplate(Definer&, const Node& statement) {
  return RefuseObjectType("CREATE", statement.define_stmt->kind);
}

}  // namespace

std::span<const DefinitionStatement> SearchStatements() {
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(DEFINE_STMT),
       .object = PG_QUERY__OBJECT_TYPE__OBJECT_TSDICTIONARY,
       .run = CreateSearchDictionary},
      {.node = COT_NODE(DEFINE_STMT),
       .object = PG_QUERY__OBJECT_TYPE__OBJECT_TSCONFIGURATION,
       .run = CreateSearchConfiguration},
      {.node = COT_NODE(DEFINE_STMT),
       .object = PG_QUERY__OBJECT_TYPE__OBJECT_TSPARSER,
       .run = RefuseParserOrTemplate},
      {.node = COT_NODE(DEFINE_STMT),
       .object = PG_QUERY__OBJECT_TYPE__OBJECT_TSTEMPLATE,
       .run = RefuseParserOrTemplate},
      {.node = COT_NODE(ALTER_TSDICTIONARY_STMT), .run = AlterSearchDictionary},
      {.node = COT_NODE(ALTER_TSCONFIGURATION_STMT), .run = AlterSearchConfiguration}};
  return kAll;
}

}  // namespace coterie::sql
