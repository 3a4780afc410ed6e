// Reads, writes and DESCRIBE, and the choice among all statements.
#include <algorithm>
#include <utility>

#include "cql/parse/parse.h"
#include "cql/parse/parser.h"

namespace coterie::cql {

using ast::Assignment;
using ast::Modify;
using ast::Operator;
using ast::Relation;
using ast::Term;

Term Parser::ParseIntegerOrMarker() {
  if (Is("?") || Is(":")) return ParseMarker();
  const bool negative = Accept("-");
  if (Peek().kind != Token::Kind::kInteger) FailExpecting("an integer");
  return {.kind = Term::Kind::kInteger, .text = (negative ? "-" : "") + TakeText()};
}

ast::Target Parser::ParseTarget() {
  ast::Target target{.column = Identifier()};
  if (Accept("[")) {
    target.key = ParseTerm();
    Expect("]");
  } else if (Accept(".")) {
    target.field = Identifier();
  }
  return target;
}

Relation Parser::ParseRelation() {
  const Nesting nesting(*this);
  Relation relation;
  if (Is("(") && !(IsIdentifier(1) && (Is(",", 2) || Is(")", 2)))) {
    Take();
    relation = ParseRelation();
    Expect(")");
    return relation;
  }
  if (Is("expr") && Is("(", 1)) FailUnsupported("custom index expressions");
  if (Is("(") || Is("token")) {
    relation.kind = Accept("token") ? Relation::Kind::kToken : Relation::Kind::kTuple;
    relation.columns = ParseIdentifiers();
  } else {
    relation.target = ParseTarget();
  }
  if (Is("is")) FailUnsupported("IS NOT NULL, which is only for materialized views");
  if (relation.kind != Relation::Kind::kToken && Accept("in")) {
    relation.op = Operator::kIn;
    relation.value =
        Accept("(") ? Term{.kind = Term::Kind::kList, .terms = ParseTerms(")")} : ParseMarker();
    return relation;
  }
  constexpr std::string_view kComparisons[] = {"=", "!=", "<", "<=", ">", ">="};
  if (relation.kind == Relation::Kind::kColumn && Accept("contains")) {
    relation.op = Accept("key") ? Operator::kContainsKey : Operator::kContains;
  } else if (relation.kind == Relation::Kind::kColumn && Accept("like")) {
    relation.op = Operator::kLike;
  } else {
    const auto* const found = std::ranges::find_if(
        kComparisons, [this](std::string_view symbol) { return Accept(symbol); });
    if (found == std::end(kComparisons)) FailExpecting("an operator");
    relation.op = static_cast<Operator>(found - kComparisons);
  }
  relation.value = ParseTerm();
  return relation;
}

std::vector<Relation> Parser::ParseRelations() {
  std::vector<Relation> relations;
  do relations.push_back(ParseRelation());
  while (Accept("and"));
  return relations;
}

ast::Select Parser::ParseSelect() {
  ast::Select select;
  // Both words may also be the names of columns.
  const auto accept_modifier = [this](std::string_view word) {
    return !Is("from", 1) && !Is(",", 1) && !Is("as", 1) && Accept(word);
  };
  select.json = accept_modifier("json");
  select.distinct = accept_modifier("distinct");
  if (!Accept("*")) {
    do {
      ast::Selector& selector = select.selectors.emplace_back(ParseTerm());
      if (Accept("as")) selector.alias = Identifier();
    } while (Accept(","));
  }
  Expect("from");
  select.table = ParseName();
  if (Accept("where")) select.where = ParseRelations();
  if (Accept({"group", "by"})) {
    do select.group_by.push_back(Identifier());
    while (Accept(","));
    if (Is("(")) FailUnsupported("functions in GROUP BY");
  }
  if (Accept({"order", "by"})) {
    do {
      std::string column = Identifier();
      if (Accept({"ann", "of"})) {
        if (select.nearest_to) Fail(Code::kInvalid, "Cannot specify more than one ANN ordering");
        select.nearest_to = ParseTerm();
      }
      // If a column is repeated, its last direction counts.
      if (!select.order_by.empty() && select.order_by.back().first == column)
        select.order_by.pop_back();
      select.order_by.emplace_back(std::move(column), !Accept("asc") && Accept("desc"));
    } while (Accept(","));
  }
  if (Accept({"per", "partition", "limit"})) select.per_partition_limit = ParseIntegerOrMarker();
  if (Accept("limit")) select.limit = ParseIntegerOrMarker();
  select.allow_filtering = Accept({"allow", "filtering"});
  return select;
}

void Parser::ParseUsing(Modify& modify) {
  if (!Accept("using")) return;
  do {
    if (modify.kind != Modify::Kind::kDelete && Accept("ttl")) {
      modify.ttl = ParseIntegerOrMarker();
    } else {
      Expect("timestamp");
      modify.timestamp = ParseIntegerOrMarker();
    }
  } while (modify.kind != Modify::Kind::kDelete && Accept("and"));
}

void Parser::ParseIf(Modify& modify) {
  if (!Accept("if")) return;
  if (Accept("exists")) {
    modify.precondition = Modify::If::kExists;
    return;
  }
  modify.precondition = Modify::If::kConditions;
  do {
    if (!IsIdentifier()) FailExpecting("a column");
    modify.conditions.push_back(ParseRelation());
    if (modify.conditions.back().op == Operator::kLike)
      Fail(Code::kSyntax, "A condition cannot use LIKE");
  } while (Accept("and"));
}

Assignment Parser::ParseAssignment() {
  Assignment assignment{.target = ParseTarget()};
  const bool whole = !assignment.target.key && !assignment.target.field;
  std::string operand = assignment.target.column;
  if (whole && (Is("+=") || Is("-="))) {
    assignment.kind = TakeText() == "+=" ? Assignment::Kind::kAdd : Assignment::Kind::kSubtract;
  } else {
    Expect("=");
    if (whole && IsIdentifier() && (Is("+", 1) || Is("-", 1))) {
      operand = Identifier();
      assignment.kind = TakeText() == "+" ? Assignment::Kind::kAdd : Assignment::Kind::kSubtract;
    }
  }
  Term& value = assignment.value = ParseTerm();
  if (whole && assignment.kind == Assignment::Kind::kSet && value.kind == Term::Kind::kCall &&
      value.text == "+" && value.terms.back().kind == Term::Kind::kColumn) {
    assignment.kind = Assignment::Kind::kPrepend;
    operand = value.terms.back().text;
    value = Term(std::move(value.terms.front()));
  }
  if (operand != assignment.target.column) {
    Fail(Code::kSyntax, "Only expressions of the form X = X + <value> are supported");
  }
  return assignment;
}

void Parser::ParseInsert(Modify& modify) {
  Expect("into");
  modify.table = ParseName();
  if (Accept("json")) {
    if (Peek().kind != Token::Kind::kString && !Is("?") && !Is(":")) FailExpecting("a string");
    modify.json = ParsePrimary();
    modify.default_unset = !Accept({"default", "null"}) && Accept({"default", "unset"});
  } else {
    const std::vector<std::string> columns = ParseIdentifiers();
    Expect("values");
    Expect("(");
    if (Is(")")) FailExpecting("a term");
    std::vector<Term> values = ParseTerms(")");
    if (values.size() != columns.size()) Fail(Code::kInvalid, "Unmatched column names/values");
    for (std::size_t i = 0; i < std::min(values.size(), columns.size()); ++i) {
      modify.assignments.push_back({.target = {columns[i]}, .value = std::move(values[i])});
    }
  }
  if (Accept({"if", "not", "exists"})) modify.precondition = Modify::If::kNotExists;
  ParseUsing(modify);
}

Modify Parser::ParseModify() {
  Modify modify;
  if (Accept("insert")) {
    ParseInsert(modify);
    return modify;
  }
  if (Accept("update")) {
    modify.kind = Modify::Kind::kUpdate;
    modify.table = ParseName();
    ParseUsing(modify);
    Expect("set");
    do modify.assignments.push_back(ParseAssignment());
    while (Accept(","));
  } else {
    modify.kind = Modify::Kind::kDelete;
    if (!Accept("delete")) FailExpecting("a statement");
    if (!Is("from")) {
      do modify.assignments.push_back({.kind = Assignment::Kind::kDelete, .target = ParseTarget()});
      while (Accept(","));
    }
    Expect("from");
    modify.table = ParseName();
    ParseUsing(modify);
  }
  Expect("where");
  modify.where = ParseRelations();
  ParseIf(modify);
  return modify;
}

ast::Batch Parser::ParseBatch() {
  ast::Batch batch;
  if (Accept("unlogged")) {
    batch.type = ast::BatchType::kUnlogged;
  } else if (Accept("counter")) {
    batch.type = ast::BatchType::kCounter;
  }
  Expect("batch");
  Modify shared;
  ParseUsing(shared);
  if (shared.ttl) Fail(Code::kInvalid, "Global TTL on the BATCH statement is not supported");
  batch.timestamp = std::move(shared.timestamp);
  while (!error() && !Accept({"apply", "batch"})) {
    batch.statements.push_back(ParseModify());
    Accept(";");
  }
  return batch;
}

ast::Describe Parser::ParseDescribe() {
  using Object = ast::Describe::Object;
  constexpr std::pair<std::string_view, Object> kObjects[] = {
      {"cluster", Object::kCluster},     {"schema", Object::kSchema},
      {"keyspaces", Object::kKeyspaces}, {"keyspace", Object::kKeyspace},
      {"tables", Object::kTables},       {"columnfamilies", Object::kTables},
      {"table", Object::kTable},         {"columnfamily", Object::kTable},
      {"types", Object::kTypes},         {"type", Object::kType},
      {"index", Object::kIndex},         {"functions", Object::kFunctions},
      {"aggregates", Object::kFunctions}};
  ast::Describe describe;
  describe.full = Accept("full");
  describe.only = Is("keyspace", 1) && Accept("only");
  if (Accept({"materialized", "view"})) describe.object = Object::kView;
  if (Is("function") || Is("aggregate")) FailUnsupported("user-defined functions");
  for (const auto& [word, object] : kObjects) {
    if (describe.object == Object::kAny && !Is(".", 1) && Accept(word)) describe.object = object;
  }
  const Object object = describe.object;
  if (object == Object::kTable || object == Object::kType || object == Object::kIndex ||
      object == Object::kView || object == Object::kAny ||
      (object == Object::kKeyspace && IsIdentifier() && !Is("with"))) {
    describe.name = ParseName();
  }
  if (Is("with")) FailUnsupported("DESCRIBE WITH INTERNALS");
  return describe;
}

ast::Statement Parser::ParseStatement() {
  ast::Statement statement;
  const bool names_role = Is("role", 1) || Is("user", 1);
  if (Accept("select")) {
    statement.body = ParseSelect();
  } else if (Accept("begin")) {
    statement.body = ParseBatch();
  } else if (Accept("use")) {
    statement.body = ast::Use{Identifier()};
  } else if (Accept("describe") || Accept("desc")) {
    statement.body = ParseDescribe();
  } else if (names_role && (Is("create") || Is("alter") || Is("drop"))) {
    statement.body = ParseRoleDefinition();
  } else if (Is("grant") || Is("revoke")) {
    statement.body = ParseGrant();
  } else if (Accept("list")) {
    statement.body = ParseList();
  } else if (Accept("create")) {
    statement.body = ParseCreate();
  } else if (Accept("alter")) {
    statement.body = ParseAlter();
  } else if (Accept("drop")) {
    statement.body = ParseDrop();
  } else if (Accept("truncate")) {
    if (!Accept("table")) Accept("columnfamily");
    statement.body =
        ast::Definition{.action = ast::Definition::Action::kTruncate, .name = ParseName()};
  } else {
    statement.body = ParseModify();
  }
  while (Accept(";")) continue;
  if (Peek().kind != Token::Kind::kEnd) FailExpecting("the end of the statement");
  statement.markers = markers_;
  return statement;
}

CqlResult<ast::Statement> Parse(std::string_view text) {
  Parser parser(text);
  ast::Statement statement = parser.ParseStatement();
  if (parser.error()) return std::unexpected(*parser.error());
  return statement;
}

CqlResult<ast::TypeName> ParseTypeName(std::string_view text) {
  Parser parser(text);
  ast::TypeName type = parser.ParseType();
  if (parser.error()) return std::unexpected(*parser.error());
  return type;
}

}  // namespace coterie::cql
