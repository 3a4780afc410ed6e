// CREATE, ALTER and DROP of keyspaces, tables, types, indexes and views.
#include <utility>

#include "cql/parse/parse.h"
#include "cql/parse/parser.h"

namespace coterie::cql {

using ast::Definition;

std::string Parser::ParseOptionText() {
  if (IsIdentifier()) return TakeText();
  const bool negative = Accept("-");
  return (negative ? "-" : "") + ParseConstant().text;
}

void Parser::ParseOption(ast::Options& options) {
  const std::string name = Identifier();
  Expect("=");
  ast::Option option;
  if (Accept("{")) {
    option.map.emplace();
    while (!error() && !Accept("}")) {
      if (!option.map->empty()) Expect(",");
      const std::string key = ParseOptionText();
      Expect(":");
      (*option.map)[key] = ParseOptionText();
    }
  } else {
    option.text = ParseOptionText();
  }
  if (!options.emplace(name, std::move(option)).second) {
    Fail(Code::kSyntax, fmt::format("Multiple definitions for property '{}'", name));
  }
}

void Parser::ParseTableOptions(Definition& definition) {
  do {
    if (Is("compact") && Is("storage", 1)) FailUnsupported("COMPACT STORAGE");
    if (definition.action != Definition::Action::kCreate ||
        !Accept({"clustering", "order", "by", "("})) {
      ParseOption(definition.options);
      continue;
    }
    do {
      std::string column = Identifier();
      const bool descending = Accept("desc");
      if (!descending) Expect("asc");
      definition.order.emplace_back(std::move(column), descending);
    } while (Accept(","));
    Expect(")");
  } while (Accept("and"));
}

ast::ColumnDefinition Parser::ParseColumn() {
  ast::ColumnDefinition column{
      .name = Identifier(), .type = ParseType(), .is_static = Accept("static")};
  if (Is("masked")) FailUnsupported("dynamic data masking");
  return column;
}

void Parser::ParsePrimaryKey(Definition& definition) {
  ++definition.primary_keys;
  definition.partition_key = Is("(") ? ParseIdentifiers() : std::vector{Identifier()};
  while (Accept(",")) definition.clustering.push_back(Identifier());
  Expect(")");
}

void Parser::ParseTableBody(Definition& definition) {
  Expect("(");
  do {
    if (Is(")") && !definition.columns.empty()) break;
    if (definition.object == Definition::Object::kTable && Accept({"primary", "key", "("})) {
      ParsePrimaryKey(definition);
      continue;
    }
    definition.columns.push_back(ParseColumn());
    if (definition.object == Definition::Object::kTable && Accept({"primary", "key"})) {
      ++definition.primary_keys;
      definition.partition_key = {definition.columns.back().name};
    }
  } while (Accept(","));
  Expect(")");
}

void Parser::ParseIndex(Definition& definition) {
  constexpr std::pair<std::string_view, ast::IndexTarget> kTargets[] = {
      {"values", ast::IndexTarget::kValues},
      {"keys", ast::IndexTarget::kKeys},
      {"entries", ast::IndexTarget::kEntries},
      {"full", ast::IndexTarget::kFull}};
  const ast::Name index = Is("on") ? ast::Name() : ParseName();
  definition.index = index.name;
  Expect("on");
  definition.name = ParseName();
  if (!index.keyspace.empty() && index.keyspace != definition.name.keyspace)
    Fail(Code::kSyntax, "An index is in the keyspace of its table, so its name takes no keyspace");
  Expect("(");
  for (const auto& [word, target] : kTargets) {
    if (Accept({word, "("})) definition.index_target = target;
  }
  definition.columns.push_back({.name = Identifier()});
  if (definition.index_target != ast::IndexTarget::kDefault) Expect(")");
  if (Is(",")) FailUnsupported("indexes on several columns");
  Expect(")");
  if (Accept("using")) {
    if (Peek().kind != Token::Kind::kString) FailExpecting("a string");
    definition.index_class = TakeText();
  }
  if (Accept("with")) ParseOption(definition.options);
}

ast::ViewFilter Parser::ParseViewWhere() {
  ast::ViewFilter filter;
  const Token first = Peek();
  do {
    if (Is("is", 1)) {
      filter.not_null.push_back(Identifier());
      if (!Accept({"is", "not", "null"})) FailExpecting("IS NOT NULL");
    } else {
      filter.relations.push_back(ParseRelation());
    }
  } while (Accept("and"));
  if (markers_ > 0) Fail(Code::kInvalid, "Bind variables are not allowed in a materialized view");
  filter.text = TextSince(first);
  return filter;
}

CqlResult<ast::ViewFilter> ParseViewFilter(std::string_view text) {
  Parser parser(text);
  ast::ViewFilter filter = parser.ParseViewWhere();
  if (parser.error()) return std::unexpected(*parser.error());
  return filter;
}

void Parser::ParseView(Definition& definition) {
  definition.name = ParseName();
  Expect("as");
  Expect("select");
  for (bool more = !Accept("*"); more; more = Accept(",")) {
    const ast::Term term = ParseTerm();
    if (term.kind != ast::Term::Kind::kColumn || Is("as"))
      Fail(Code::kInvalid, "A materialized view can only select columns by name, without aliases");
    definition.columns.push_back({.name = term.text});
  }
  Expect("from");
  definition.base = ParseName();
  if (Accept("where")) definition.filter = ParseViewWhere();
  if (!Accept({"primary", "key", "("})) FailExpecting("PRIMARY KEY");
  ParsePrimaryKey(definition);
  if (Accept("with")) ParseTableOptions(definition);
}

Definition::Object Parser::ParseObject() {
  if (Accept("keyspace") || Accept("schema")) return Definition::Object::kKeyspace;
  if (Accept("table") || Accept("columnfamily")) return Definition::Object::kTable;
  if (Accept("type")) return Definition::Object::kType;
  if (Accept("index") || Accept({"custom", "index"})) return Definition::Object::kIndex;
  if (Accept({"materialized", "view"})) return Definition::Object::kView;
  if (Is("trigger")) FailUnsupported("triggers");
  if (Is("function") || Is("aggregate") || Is("or")) FailUnsupported("user-defined functions");
  FailExpecting("KEYSPACE, TABLE, TYPE, INDEX or ROLE");
  return Definition::Object::kTable;
}

Definition Parser::ParseCreate() {
  Definition definition{.object = ParseObject(), .conditional = Accept({"if", "not", "exists"})};
  if (definition.object == Definition::Object::kIndex) {
    ParseIndex(definition);
  } else if (definition.object == Definition::Object::kView) {
    ParseView(definition);
  } else if (definition.object == Definition::Object::kKeyspace) {
    definition.name.keyspace = Identifier();
    Expect("with");
    do ParseOption(definition.options);
    while (Accept("and"));
  } else {
    definition.name = ParseName();
    ParseTableBody(definition);
    if (definition.object == Definition::Object::kTable && Accept("with")) {
      ParseTableOptions(definition);
    }
  }
  return definition;
}

Definition Parser::ParseAlter() {
  Definition definition{.object = ParseObject(), .conditional = Accept({"if", "exists"})};
  const bool is_table = definition.object == Definition::Object::kTable;
  if (definition.object == Definition::Object::kIndex) FailExpecting("KEYSPACE, TABLE or TYPE");
  const bool is_keyspace = definition.object == Definition::Object::kKeyspace;
  definition.name = is_keyspace ? ast::Name{.keyspace = Identifier()} : ParseName();
  if (is_keyspace || definition.object == Definition::Object::kView || (is_table && Is("with"))) {
    definition.action = Definition::Action::kSetOptions;
    Expect("with");
    ParseTableOptions(definition);
  } else if (Accept("rename")) {
    definition.action = Definition::Action::kRename;
    definition.column_conditional = Accept({"if", "exists"});
    do {
      std::string from = Identifier();
      Expect("to");
      definition.renames.emplace_back(std::move(from), Identifier());
    } while (Accept("and"));
  } else {
    if (Is("alter")) FailUnsupported("changing the type of a column or field");
    const bool drops = is_table && Accept("drop");
    if (!drops) Expect("add");
    definition.action = drops ? Definition::Action::kDropColumns : Definition::Action::kAddColumns;
    definition.column_conditional =
        drops ? Accept({"if", "exists"}) : Accept({"if", "not", "exists"});
    const bool several = is_table && Accept("(");
    do definition.columns.push_back(drops ? ast::ColumnDefinition{Identifier()} : ParseColumn());
    while (several && Accept(","));
    if (several) Expect(")");
    if (drops && Is("using")) FailUnsupported("DROP with a timestamp");
  }
  return definition;
}

Definition Parser::ParseDrop() {
  Definition definition{.object = ParseObject(),
                        .action = Definition::Action::kDrop,
                        .conditional = Accept({"if", "exists"})};
  const bool is_keyspace = definition.object == Definition::Object::kKeyspace;
  definition.name = is_keyspace ? ast::Name{.keyspace = Identifier()} : ParseName();
  return definition;
}

}  // namespace coterie::cql
