#include "sql/bind/system_columns.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/hooks.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/version_order.h"
#include "sql/scoped_assign.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kRowSystemColumns[] = {"cmax", "cmin", "ctid", "xmax", "xmin"};

/// A ctid that is computed from columns lets a covering index serve the scan, and follows an
/// UPDATE.
bool HasComputedTid(const Source& source) {
  return source.tree == nullptr && source.table->primary() != nullptr;
}

/// Whether it is a system table whose rows change only with the database's catalog.
bool FollowsCatalogVersion(const Table& table) {
  constexpr Oid kFirstSystemView = 10'000;
  constexpr std::string_view kOfTheCluster[] = {"pg_auth_members", "pg_authid", "pg_database",
                                                "pg_db_role_setting", "pg_shdescription"};
  return table.oid() < kFirstSystemView && std::ranges::count(kOfTheCluster, table.name()) == 0;
}

ExprPtr CallOfRowIdentity(const SessionFunction& function, std::vector<ExprPtr> arguments) {
  ExprPtr call = Expr::Make(Expr::Kind::kSession, function.result, std::move(arguments));
  call->session = &function;
  return call;
}

bool IsCastOfRowVersion(const Expr& e) {
  const Expr* value = &e;
  while (value->kind == Expr::Kind::kCast) value = value->arguments[0].get();
  return value != &e && value->kind != Expr::Kind::kConstant && value->type == type_oid::kXid;
}

/// The client or a later statement could order the values, where no check can follow them.
SqlStatus WarnOfFirstRowVersion(SessionState& session) {
  constexpr std::string_view kSetting = "coterie.xmin_warning";
  if (session.bind_trace != nullptr || !session.settings.IsOn(kSetting)) return {};
  session.Notice("WARNING", UnorderedVersionsError("01000", "xmin is not a transaction ID"));
  return session.settings.Set(kSetting, "off");
}

}  // namespace

SqlStatus SystemColumnBinder::NoteView(const Binder& view) {
  binder_.uses_transaction_ids_ = binder_.uses_transaction_ids_ || view.uses_transaction_ids_;
  return RefuseVersionsAsIds();
}

void SystemColumnBinder::WarnOfVersionAsNumber(const Expr& value, Oid type) const {
  SessionState& session = binder_.session_;
  // A routine's variable may hold the xmin that another statement has read.
  const bool may_be_version =
      binder_.uses_row_versions_ || (binder_.variables_ != nullptr && IsFixed(value));
  if (may_be_version && session.bind_trace == nullptr && CategoryOf(type) == 'N' &&
      IsCastOfRowVersion(value))
    session.Notice("WARNING", UnorderedVersionsError("01000", "values of xmin have no order"));
}

SqlStatus SystemColumnBinder::NoteCall(std::string_view function) {
  if (function.starts_with("txid_") || function.starts_with("pg_current_xact_id") ||
      function == "pg_current_snapshot" || function == "pg_xact_status") {
    binder_.uses_transaction_ids_ = true;
  }
  return RefuseVersionsAsIds();
}

SqlStatus SystemColumnBinder::RefuseVersionsAsIds() const {
  if (!binder_.uses_row_versions_ || !binder_.uses_transaction_ids_) return {};
  return std::unexpected(
      SqlError{.state = "0A000",
               .message = "xmin is not supported together with transaction IDs",
               .detail = "The xmin of a row is a version number and not a transaction ID."});
}

ExprPtr SystemColumnBinder::TidOf(Source* source) {
  const Places places = source->places;
  if (!HasComputedTid(*source)) {
    source->reads_keys = true;
    return CallOfRowIdentity(
        Hooks<BindHooks>().tid_of_key(),
        {Expr::Slot(places.first + places.count, type_oid::kBytea, -1, "key")});
  }
  std::vector<ExprPtr> parts;
  for (const catalog::IndexPart& part : source->table->primary()->parts()) {
    const int at = static_cast<int>(part.column()) - 1;
    const catalog::Column& column = source->table->stored.columns(at);
    parts.push_back(Expr::Slot(places.first + at, column.type(), column.modifier(), column.name()));
  }
  return CallOfRowIdentity(Hooks<BindHooks>().tid_of_primary_key(),
                           {Expr::Make(Expr::Kind::kRecord, type_oid::kRecord, std::move(parts))});
}

SqlResult<ExprPtr> SystemColumnBinder::ColumnOf(Source* source, std::string_view name) {
  if (name == "xmin" && !source->nullable && FollowsCatalogVersion(*source->table)) {
    return CallOfRowIdentity(Hooks<BindHooks>().catalog_version(), {});
  }
  const bool inserted = source->xmax != nullptr;
  const bool has_tid = source->gives_keys || (inserted && HasComputedTid(*source));
  const bool has_version = source->gives_keys || source->written != nullptr;
  if (!(name == "ctid" && has_tid) && !(name == "xmax" && inserted) &&
      !(name == "xmin" && has_version)) {
    SqlError error{.state = "0A000"};
    error.message = fmt::format("system column \"{}\" is not supported{}", name,
                                name == "cmin" || name == "cmax" ? "" : " here");
    return std::unexpected(std::move(error));
  }
  if (name == "xmax") return source->xmax;
  // A ctid reveals the primary key, which may be another in each child. As in PostgreSQL, it and
  // xmin need SELECT on the whole table.
  for (int i = 0; i < source->places.count; ++i) {
    if (source->table->stored.columns(i).dropped()) continue;
    source->used.insert(i);
    if (source->relation != 0)
      binder_.uses_[source->relation].Of(source->role).AddColumn(privilege::kSelect, i);
  }
  if (name == "ctid") return TidOf(source);
  binder_.uses_row_versions_ = true;
  COT_TRY(RefuseVersionsAsIds());
  COT_TRY(WarnOfFirstRowVersion(binder_.session_));
  source->reads_keys = source->reads_version = true;
  if (source->written != nullptr) source->written->has_version = true;
  const ColumnId key = source->places.first + source->places.count;
  return Expr::Slot(key + logical::kVersionAfterKey, type_oid::kXid, -1, "xmin");
}

SqlResult<ExprPtr> SystemColumnBinder::BindColumn(const PgQuery__ColumnRef& reference) {
  const Nodes fields = COT_NODES(&reference, fields);
  const std::string_view name = LastWord(fields);
  if (std::ranges::count(kRowSystemColumns, name) == 0) return ExprPtr();
  if (binder_.variables_ != nullptr) {
    COT_ASSIGN(const ExprPtr variable, binder_.FindVariable(reference));
    if (variable != nullptr) return ExprPtr();
  }
  COT_ASSIGN(const SourceName table, binder_.QualifierOf(reference));
  int depth = 0;
  for (QueryLevel* level = binder_.level_; level != nullptr; level = level->outer, ++depth) {
    if (level->hidden) continue;
    Source* found = nullptr;
    for (Source& source : std::span(level->sources).subspan(level->first_source)) {
      if (!table.Matches(source)) continue;
      if (source.table == nullptr || source.table->oid() == 0) {
        if (!table.empty()) return ExprPtr();  // it hides the outer tables of its name
      } else if (std::exchange(found, &source) != nullptr) {
        return binder_.Refuse("42702", fmt::format("column reference \"{}\" is ambiguous", name),
                              reference.location);
      }
    }
    if (found == nullptr) continue;
    SqlResult<ExprPtr> column = ColumnOf(found, name);
    if (!column) return std::unexpected(binder_.At(std::move(column.error()), reference.location));
    binder_.Capture(depth, **column);
    return std::make_shared<Expr>(*Deepened(*column, depth));
  }
  return ExprPtr();
}

// Shards have no pages to skip, so SYSTEM chooses single rows as BERNOULLI does.
SqlResult<FromItemPtr> SystemColumnBinder::BindSample(const PgQuery__RangeTableSample& sample) {
  COT_ASSIGN(FromItemPtr item, binder_.BindTable(*sample.relation->range_var));
  QueryLevel& level = *binder_.level_;
  const auto at = static_cast<std::size_t>(item->source);
  if (!level.sources[at].gives_keys) {
    return binder_.Refuse("0A000",
                          "TABLESAMPLE clause can only be applied to tables and materialized views",
                          sample.relation->range_var->location);
  }
  const std::string_view method = LastWord(COT_NODES(&sample, method));
  if (method != "bernoulli" && method != "system") {
    return binder_.Refuse("42704", fmt::format("tablesample method {} does not exist", method),
                          sample.location);
  }
  if (sample.n_args != 1) {
    return binder_.Refuse(
        "2202H",
        fmt::format("tablesample method {} requires 1 argument, not {}", method, sample.n_args),
        sample.location);
  }
  const ScopedAssign hidden(level.hidden, true);
  const auto argument = [this](const Node* node, Oid type) -> SqlResult<ExprPtr> {
    COT_ASSIGN(ExprPtr value, binder_.Bind(node));
    if (IsVolatile(*value))
      return Refuse("0A000", "volatile arguments of TABLESAMPLE are not supported");
    return binder_.Coerce(std::move(value), type, -1, CastContext::kAssignment);
  };
  std::vector<ExprPtr> arguments = {TidOf(&level.sources[at])};
  COT_ASSIGN(arguments.emplace_back(), argument(sample.args[0], type_oid::kFloat4));
  arguments.push_back(
      Expr::Constant(type_oid::kInt4, Datum(std::int64_t{level.sources[at].places.first})));
  if (sample.repeatable != nullptr) {
    COT_ASSIGN(arguments.emplace_back(), argument(sample.repeatable, type_oid::kFloat8));
  }
  // Like a policy, it decides which rows the rest of the query sees.
  item->policies.push_back(CallOfRowIdentity(Hooks<BindHooks>().sample(), std::move(arguments)));
  return item;
}

}  // namespace coterie::sql
