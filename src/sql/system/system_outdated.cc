// coterie_outdated_objects: the definitions that keep the behavior of an earlier format version.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "sql/bind/index_entry.h"
#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/run/execution.h"
#include "sql/state/binding_scope.h"
#include "sql/state/object_rights.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/inverted/key_scheme.h"

namespace coterie::sql {

namespace {

bool IsColumnWithSchema(const ProtobufCMessage* node) {
  return node->descriptor == &pg_query__column_ref__descriptor &&
         reinterpret_cast<const PgQuery__ColumnRef*>(node)->n_fields > 2;
}

/// Whether it is a type whose literals are bound only from format version 12 on.
bool IsLateBoundRegType(const ProtobufCMessage* node) {
  if (node->descriptor != &pg_query__type_name__descriptor) return false;
  constexpr std::string_view kTypes[] = {"regcollation", "regnamespace", "regoper",
                                         "regoperator",  "regproc",      "regprocedure"};
  const auto* const type = reinterpret_cast<const PgQuery__TypeName*>(node);
  return std::ranges::count(kTypes, LastWord(COT_NODES(type, names))) > 0;
}

bool MayMatchRegularExpression(const ProtobufCMessage* node) {
  if (node->descriptor == &pg_query__func_call__descriptor) {
    const auto* const call = reinterpret_cast<const PgQuery__FuncCall*>(node);
    const std::string_view name = LastWord(COT_NODES(call, funcname));
    if (name != "substring" || call->n_args < 2) return name.contains("regex");
    const Node& second = *call->args[1];
    return second.node_case != COT_NODE(A_CONST) ||
           second.a_const->val_case != PG_QUERY__A__CONST__VAL_IVAL;
  }
  if (node->descriptor != &pg_query__a__expr__descriptor) return false;
  constexpr std::string_view kSigns[] = {"~", "~*", "!~", "!~*"};
  const auto* const operation = reinterpret_cast<const PgQuery__AExpr*>(node);
  return std::ranges::count(kSigns, LastWord(COT_NODES(operation, name))) > 0;
}

/// Whether it is an operation that took the output form of a boolean or an address as its text.
bool MayConvertToText(const ProtobufCMessage* node) {
  if (node->descriptor == &pg_query__a__expr__descriptor) {
    const auto* const operation = reinterpret_cast<const PgQuery__AExpr*>(node);
    return LastWord(COT_NODES(operation, name)) == "||";
  }
  if (node->descriptor != &pg_query__func_call__descriptor) return false;
  const auto* const call = reinterpret_cast<const PgQuery__FuncCall*>(node);
  const std::string_view name = LastWord(COT_NODES(call, funcname));
  return name == "quote_literal" || name == "quote_nullable";
}

/// Adds the rows of one relation, domain or function.
class OutdatedObjectRows {
 public:
  OutdatedObjectRows(std::string_view schema, std::string_view name, Rows& rows)
      : schema_(schema), name_(name), rows_(rows) {}

  /// The following calls are about this part of the object. `name` "": it has none of its own.
  OutdatedObjectRows& Part(std::string_view kind, std::string_view name = "") {
    kind_ = kind;
    part_ = name;
    reasons_.clear();
    return *this;
  }

  void Add(std::string_view reason) {
    if (!reasons_.insert(reason).second) return;
    rows_.Add({{"schemaname", Text(schema_)},
               {"objectname", Text(name_)},
               {"kind", Text(kind_)},
               {"partname", part_.empty() ? Datum() : Text(part_)},
               {"reason", Text(reason)}});
  }

  /// `bound` null: it has no bindings. `shapes_rows`: stored rows depend on its results.
  void Inspect(const std::string& text, const catalog::Bindings* bound, bool shapes_rows = false) {
    if (text.empty() || (bound != nullptr && bound->exact_names() && bound->exact_text_rules()))
      return;
    SqlResult<Parsed> parsed = ParseExpression(text);
    if (!parsed) parsed = Parse(text);
    if (!parsed || parsed->statement->node_case == COT_NODE(A_CONST)) return;
    if (bound == nullptr) return Add("unbound names");
    for (const ProtobufCMessage* const node : NodesBelow(*parsed->statement)) {
      if (!bound->exact_names() && IsColumnWithSchema(node)) Add("column with schema");
      if (!bound->exact_names() && IsLateBoundRegType(node)) Add("object name literal");
      if (!shapes_rows || bound->exact_text_rules()) continue;
      if (MayMatchRegularExpression(node)) Add("regular expression");
      if (MayConvertToText(node)) Add("conversion to text");
    }
  }

 private:
  const std::string_view schema_;
  const std::string_view name_;
  Rows& rows_;
  std::string_view kind_;
  std::string_view part_;
  std::set<std::string_view> reasons_;
};

void AddOutdatedIndex(const TablePtr& table, const catalog::Index& index, SessionState& session,
                      OutdatedObjectRows& out) {
  out.Part("index", index.name())
      .Inspect(PredicateOf(index), BindingsOf(index), /*shapes_rows=*/true);
  for (const catalog::IndexPart& part : index.parts()) {
    out.Inspect(part.expression(), BindingsOf(index), /*shapes_rows=*/true);
    const OperatorClass* const named = FindOperatorClass(part.operator_class());
    if (session.catalog->has_postgres_words() && KeySchemeOf(part) == &kTrigramKeys)
      out.Add("word boundaries");
    if (index.unique() && named != nullptr &&
        part.key_type() != KeyTypeForClass(*named, TypeOfIndexPart(*table, part)))
      out.Add("operator class");
  }
  if (table->is_partitioned() || index.records_values() || !IsComputedIndex(index)) return;
  const SqlResult<TableRules::Entry> rule = BindStoredIndex(session, table, index);
  if (!rule || rule->drift != IndexDrift::kNever) out.Add("no stored values");
}

/// Whether the view relied on a grant on the keyspace that its owner no longer has.
bool HasOwnerWithoutAccess(const Catalog& catalog, const Table& view, const SessionState& session) {
  const catalog::Security& security = view.stored.security();
  if (view.stored.query().empty() || !security.outlives_owner()) return false;
  const ActorPtr owner = ActorOf(session, OwnerOf(security));
  const auto is_unreadable = [&](Oid oid) {
    const TablePtr table = catalog.Find(oid);
    return table != nullptr &&
           (HeldOn(session, *owner, *table).privileges & privilege::kSelect) == 0;
  };
  return is_unreadable(view.stored.source()) ||
         std::ranges::any_of(view.stored.bindings().names(), [&](const auto& name) {
           return name.kind() == "r" && is_unreadable(name.oid());
         });
}

void AddOutdatedRelation(const Catalog& catalog, const TablePtr& table, SessionState& session,
                         Rows& rows) {
  const catalog::Relation& stored = table->stored;
  OutdatedObjectRows out(catalog.SchemaName(stored.schema()), stored.name(), rows);
  if (stored.source() == 0) {
    out.Part("query").Inspect(stored.query(), BindingsOf(stored));
  } else {
    // An inline view never has bindings: it refuses the renames that would change it.
    catalog::Bindings rules;
    rules.set_exact_names(true);
    rules.set_exact_text_rules(stored.exact_text_rules());
    out.Part("query").Inspect(stored.query(), &rules, /*shapes_rows=*/true);
  }
  if (HasOwnerWithoutAccess(catalog, *table, session)) out.Add("owner without access");
  out.Part("partition key");
  for (const catalog::IndexPart& part : stored.partition_key().parts())
    out.Inspect(part.expression(), BindingsOf(stored.partition_key()), /*shapes_rows=*/true);
  for (const catalog::Column& column : stored.columns()) {
    if (column.dropped() || IsSerial(catalog, column)) continue;
    out.Part(column.generated() ? "generated column" : "default", column.name())
        .Inspect(column.default_text(), BindingsOf(column), column.generated());
  }
  for (const catalog::Check& check : stored.checks())
    out.Part("check", check.name())
        .Inspect(check.expression(), BindingsOf(check), /*shapes_rows=*/true);
  for (const catalog::Index& index : stored.indexes()) AddOutdatedIndex(table, index, session, out);
  for (const catalog::Trigger& trigger : stored.triggers())
    out.Part("trigger", trigger.name()).Inspect(trigger.condition(), &trigger.bindings());
  for (const catalog::Policy& policy : stored.policies()) {
    out.Part("policy", policy.name());
    for (const catalog::PolicyExpression* const one : {&policy.condition(), &policy.check()})
      out.Inspect(one->text(), &one->bindings());
  }
}

runtime::Task<SqlStatus> LoadOutdatedObjects(Execution* x, Rows* rows) {
  const CatalogPtr catalog = x->session.catalog;
  if (x->call.words == WordRules::kVersion11) {
    rows->Add({{"schemaname", Datum()},
               {"objectname", Text(x->session.start.database)},
               {"kind", Text("database")},
               {"partname", Datum()},
               {"reason", Text("word boundaries")}});
  }
  for (const TablePtr& table : rows->Relations(*catalog)) {
    AddOutdatedRelation(*catalog, table, x->session, *rows);
    COT_CO_TRY(co_await x->Rest());
  }
  for (const auto& [oid, domain] : catalog->domains()) {
    OutdatedObjectRows out(catalog->SchemaName(domain->schema()), domain->name(), *rows);
    out.Part("domain default").Inspect(domain->default_text(), &domain->bindings());
    for (const catalog::Check& check : domain->checks())
      out.Part("domain check", check.name())
          .Inspect(check.expression(), &check.bindings(), /*shapes_rows=*/true);
    COT_CO_TRY(co_await x->Rest());
  }
  for (const auto& [oid, function] : catalog->functions()) {
    OutdatedObjectRows out(catalog->SchemaName(function->schema()), function->name(), *rows);
    out.Part("function");
    for (const catalog::Argument& input : function->arguments())
      out.Inspect(input.default_text(), &input.bindings());
    for (const catalog::Function::Statement& statement : function->statements())
      out.Inspect(statement.text(), &statement.bindings());
    COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

}  // namespace

std::span<const SystemRowSource> OutdatedObjectRowSources() {
  static constexpr SystemRowSource kAll[] = {
      {.table = "coterie_outdated_objects", .load = LoadOutdatedObjects}};
  return kAll;
}

}  // namespace coterie::sql
