// coterie_outdated_objects: the definitions of earlier releases that the migration has not
// converted, or that need their owner's attention.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/bind/index_entry.h"
#include "sql/bind/trace.h"
#include "sql/catalog/building.h"
#include "sql/catalog/old_definitions.h"
#include "sql/define/type_definer.h"
#include "sql/run/execution.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/state/object_rights.h"
#include "sql/system/system_rows.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kNotConverted = "not converted";

/// Adds the rows of one relation, domain or function.
class OutdatedObjectRows {
 public:
  /// `name` "": it has none of its own.
  struct Part {
    std::string_view kind;
    std::string_view name{};
  };

  OutdatedObjectRows(SessionState& session, Oid entry, Rows& rows)
      : session_(session),
        rows_(rows),
        texts_(TypeDefiner::TextsOfEntry(*session.catalog, entry, &copy_)) {}

  /// Valid as long as this.
  const catalog::Entry& entry() const { return copy_; }

  void Add(Part part, std::string_view reason, std::string_view detail = "") {
    const auto [schema, name] = NameOfEntry();
    rows_.Add({{"schemaname", Text(session_.catalog->SchemaName(schema))},
               {"objectname", Text(name)},
               {"kind", Text(part.kind)},
               {"partname", part.name.empty() ? Datum() : Text(part.name)},
               {"reason", Text(reason)},
               {"detail", detail.empty() ? Datum() : Text(detail)}});
  }

  /// `bindings`: of a definition within `entry`.
  void Inspect(Part part, const catalog::Bindings& bindings) {
    if (bindings.may_lack_parentheses()) Add(part, "lost parentheses");
    if (bindings.exact_names()) return;
    for (const TypeDefiner::StoredText& text : texts_) {
      const SqlStatus bound = text.bindings == &bindings ? Bind(text) : SqlStatus();
      if (!bound) return Add(part, "cannot be bound", bound.error().message);
    }
  }

  void InspectCheck(std::string_view kind, const Table* table, const catalog::Check& check) {
    const Part part{.kind = kind, .name = check.name()};
    Inspect(part, check.bindings());
    if (IsOutdated(table, check)) Add(part, kNotConverted);
    if (check.not_valid() && check.failed_migration()) Add(part, "violated check");
  }

 private:
  std::pair<Oid, std::string_view> NameOfEntry() const {
    if (copy_.has_relation()) return {copy_.relation().schema(), copy_.relation().name()};
    if (copy_.has_domain()) return {copy_.domain().schema(), copy_.domain().name()};
    return {copy_.function().schema(), copy_.function().name()};
  }

  SqlStatus Bind(const TypeDefiner::StoredText& text) const {
    const BindingScope scope(session_, text.bindings);
    BindTrace unused;  // with a trace, the reader's privileges do not matter
    const ScopedAssign tracing(session_.bind_trace, &unused);
    Binder binder(session_, *text.text, {});
    const catalog::Relation& relation = copy_.relation();
    if (relation.kind() != "v" || text.text != &relation.query())
      return text.bind(binder, *text.text);
    COT_TRY(binder.BindView(*session_.catalog->Find(relation.oid())));
    return {};
  }

  SessionState& session_;
  Rows& rows_;
  catalog::Entry copy_;
  const std::vector<TypeDefiner::StoredText> texts_;
};

void AddOutdatedIndex(const TablePtr& table, const catalog::Index& index, SessionState& session,
                      OutdatedObjectRows& out) {
  const OutdatedObjectRows::Part part{.kind = "index", .name = index.name()};
  out.Inspect(part, index.bindings());
  if (IsBuilding(index) && index.migration() == catalog::Index::REBUILD_FAILED)
    return out.Add(part, "invalid index");
  const SqlResult<TableRules::Entry> rule = BindStoredIndex(session, table, index);
  if (IsBeingRebuilt(index) || HasOldKeys(*table, index) || (rule && rule->is_outdated))
    out.Add(part, kNotConverted);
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

void AddOutdatedRelation(const TablePtr& table, SessionState& session, Rows& rows) {
  const Catalog& catalog = *session.catalog;
  const bool lacks_access = HasOwnerWithoutAccess(catalog, *table, session);
  if (!lacks_access && catalog.has_postgres_words() && !HasOldMarks(catalog, table->oid())) return;
  OutdatedObjectRows out(session, table->oid(), rows);
  const catalog::Relation& stored = out.entry().relation();
  out.Inspect({.kind = "query"}, stored.bindings());
  if (lacks_access) out.Add({.kind = "query"}, "owner without access");
  if (HasUnboundDefinitions(stored)) out.Add({.kind = "names"}, kNotConverted);
  if (IsOutdatedInlineView(catalog, *table)) out.Add({.kind = "query"}, kNotConverted);
  if (HasOutdatedPartitionKey(*table)) out.Add({.kind = "partition key"}, kNotConverted);
  for (const catalog::Column& column : stored.columns()) {
    const OutdatedObjectRows::Part part{.kind = column.generated() ? "generated column" : "default",
                                        .name = column.name()};
    if (!column.dropped()) out.Inspect(part, column.bindings());
    if (IsOutdated(*table, column)) out.Add(part, kNotConverted);
  }
  for (const catalog::Check& check : stored.checks()) out.InspectCheck("check", table.get(), check);
  for (const catalog::Index& index : stored.indexes()) AddOutdatedIndex(table, index, session, out);
  for (const catalog::Trigger& trigger : stored.triggers())
    out.Inspect({.kind = "trigger", .name = trigger.name()}, trigger.bindings());
  for (const catalog::Policy& policy : stored.policies()) {
    for (const catalog::PolicyExpression* const one : {&policy.condition(), &policy.check()})
      out.Inspect({.kind = "policy", .name = policy.name()}, one->bindings());
  }
}

runtime::Task<SqlStatus> LoadOutdatedObjects(Execution* x, Rows* rows) {
  SessionState& session = x->session;
  const CatalogPtr catalog = session.catalog;
  for (const TablePtr& table : rows->Relations(*catalog)) {
    if (session.catalog->Find(table->oid()) == table) AddOutdatedRelation(table, session, *rows);
    COT_CO_TRY(co_await x->Rest());
  }
  for (const auto& [oid, schema] : catalog->schemas()) {
    if (!IsOpenWithoutGrant(schema)) continue;
    rows->Add({{"schemaname", Text(schema.name())},
               {"objectname", Text(schema.name())},
               {"kind", Text("schema")},
               {"partname", Datum()},
               {"reason", Text("open schema")},
               {"detail", Datum()}});
  }
  for (const auto& [oid, domain] : catalog->domains()) {
    if (!HasOldMarks(*session.catalog, oid)) continue;
    OutdatedObjectRows out(session, oid, *rows);
    out.Inspect({.kind = "domain default"}, out.entry().domain().bindings());
    for (const catalog::Check& check : out.entry().domain().checks())
      out.InspectCheck("domain check", nullptr, check);
    COT_CO_TRY(co_await x->Rest());
  }
  for (const auto& [oid, function] : catalog->functions()) {
    if (!HasOldMarks(*session.catalog, oid)) continue;
    OutdatedObjectRows out(session, oid, *rows);
    for (const catalog::Argument& input : out.entry().function().arguments())
      out.Inspect({.kind = "function"}, input.bindings());
    for (const catalog::Function::Statement& statement : out.entry().function().statements())
      out.Inspect({.kind = "function"}, statement.bindings());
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
