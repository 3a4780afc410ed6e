#include "sql/state/session_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "base/feature.h"
#include "sql/catalog/type_nesting.h"
#include "sql/state/activity/statement_table.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/state/search_settings.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {
/// From 1970 to 2000, in seconds.
constexpr std::int64_t kTimestampEpoch = 946'684'800;

/// Privileges do not follow snapshots, so the newest known catalog decides.
std::function<bool(const catalog::Schema&)> SchemaUsageTestOf(const SessionState& session) {
  CatalogPtr newer = session.database.catalog();
  if (session.catalog_changed || newer->version() <= session.catalog->version()) newer = nullptr;
  return [actor = CurrentActor(session), newer = std::move(newer)](const catalog::Schema& seen) {
    const catalog::Schema* const now =
        newer == nullptr ? nullptr : newer->schemas().Get(seen.oid());
    return MayUseSchema(*actor, now != nullptr ? *now : seen);
  };
}
}  // namespace

std::int64_t TimestampNow(runtime::World& world) {
  const WallInterval now = world.DateNow();
  const std::int64_t middle_ns = now.earliest_ns + (now.latest_ns - now.earliest_ns) / 2;
  return middle_ns / 1000 - kTimestampEpoch * 1'000'000;
}

SessionState::SessionState(Database& its_database, SessionStart how)
    : database(its_database),
      start(std::move(how)),
      memory(start.memory
                 ? *start.memory
                 : runtime::MemoryAccount(database.world(), runtime::MemoryConsumer::kSql)),
      statistics(its_database.statistics()) {
  std::ignore = settings.Set("session_authorization", start.user);
  settings.Settle();
  settings.check_change = [this](std::string_view name, std::string_view value) {
    if (!name.starts_with("pg_stat_statements.")) return CheckSettingChange(*this, name, value);
    // Otherwise any user could hide statements from the database's owner.
    if (value == settings.Get(name) || !HasStatStatements(*catalog) || CheckMayDefine(*this))
      return SqlStatus();
    return SqlStatus(
        Refuse("42501", fmt::format("permission denied to set parameter \"{}\"", name)));
  };
}

const std::string& SessionState::CurrentUser() const { return CurrentUserOf(*this); }

const SessionState::Planning& SessionState::planning() const {
  if (std::exchange(planning_revision_, settings.revision()) != settings.revision()) {
    const std::string& mode = settings.Get("plan_cache_mode");
    planning_ = {.options = PlannerOptionsOf(settings),
                 .always_generic = mode == "force_generic_plan",
                 .always_custom = mode == "force_custom_plan"};
  }
  return planning_;
}

std::shared_ptr<const Context> SessionState::MakeContext() const {
  struct WithPatterns : Context {
    PatternCache patterns;
  };
  auto out = std::make_shared<WithPatterns>();
  out->search_path = settings.frequent().search_path;
  out->call.patterns = &out->patterns;
  out->time_zone = settings.frequent().time_zone;
  out->date_style = settings.Get("DateStyle");
  out->interval_style = settings.Get("IntervalStyle");
  out->names = scoped_names != nullptr ? scoped_names : PathNow().names;
  const catalog::Bindings* const bound = out->names->bound();
  const bool frozen = bound != nullptr && !bound->time_zone().empty();
  if (frozen) {
    out->time_zone = bound->time_zone();
    out->date_style = bound->date_style();
    out->interval_style = bound->interval_style();
  }
  runtime::World& world = database.world();
  TextStyle& style = out->call.style;
  style.time_zone = out->time_zone;
  style.date_style = out->date_style;
  style.interval_style = out->interval_style;
  style.extra_float_digits = std::atoi(settings.Get("extra_float_digits").c_str());
  style.bytea_escape = settings.Get("bytea_output") == "escape";
  style.quote_all_identifiers = settings.IsOn("quote_all_identifiers");
  style.now = frozen ? bound->now() : transaction_time;
  style.names = out->names.get();
  if (depth == 0) statement_time = TimestampNow(world);
  out->call.statement_time = statement_time;
  out->call.clock = [&world] { return TimestampNow(world); };
  out->call.search = ReadSearchSettings(settings);
  out->settings_revision = settings.revision();
  out->call.seeded = settings.seeded;
  out->call.random = [&world] { return world.random().Next(); };
  return out;
}

const std::shared_ptr<const Context>& SessionState::NestedContext() {
  const bool same_settings =
      std::exchange(nested_context_revision_, settings.revision()) == settings.revision();
  const bool current = same_settings && nested_context_ != nullptr &&
                       nested_context_->call.style.now == transaction_time &&
                       nested_context_->call.statement_time == statement_time &&
                       path_.catalog == catalog && path_.stamp == PlanStamp(*this) &&
                       path_.user == CurrentUser() && nested_context_->names == path_.names;
  if (!current) nested_context_ = MakeContext();
  return nested_context_;
}

runtime::Task<SqlStatus> SessionState::Rest() {
  steps_ = 0;
  co_await runtime::Yield(database.world().executor());
  co_return CheckRunning();
}

bool SessionState::ShowsNotices(std::string_view severity) const {
  const std::string& least = settings.Get("client_min_messages");
  if (severity == "DEBUG") return least.starts_with("debug");
  if (severity == "LOG") return least.starts_with("debug") || least == "log";
  if (severity == "NOTICE") return least != "warning" && least != "error";
  return severity == "INFO" || least != "error";
}

void SessionState::Notice(std::string_view severity, SqlError what) {
  if (!ShowsNotices(severity)) return;
  if (skipped_notices_ > 0) {
    --skipped_notices_;
    return;
  }
  ++statement_notices_;
  notice_bytes_ += sizeof what + what.message.size() + what.detail.size() + what.hint.size() +
                   what.context().size() + what.schema.size() + what.table.size() +
                   what.column.size() + what.constraint.size() + what.datatype.size();
  told.notices.push_back({.severity = severity, .what = std::move(what)});
  // A routine may run for long, and its client need not wait for the end.
  if (depth > 0 && told.notices.size() == 1 && on_told) on_told();
}

runtime::Task<SqlStatus> SessionState::SendNotices() {
  notice_bytes_ = 0;
  if (!send_notices) co_return SqlStatus();
  const bool connected = co_await send_notices();
  cancelled = cancelled || !connected;
  co_return CheckRunning();
}

void SessionState::BeginNotices() { statement_notices_ = skipped_notices_ = 0; }

void SessionState::RetractNotices() {
  const std::size_t waiting = std::min(statement_notices_, told.notices.size());
  told.notices.resize(told.notices.size() - waiting);
  statement_notices_ -= waiting;
  skipped_notices_ = statement_notices_;
  notice_bytes_ = 0;
}

Session::Told SessionState::TakeTold() {
  Session::Told out = std::exchange(told, {});
  told.end = out.end;
  told_bytes = notice_bytes_ = 0;
  told_memory.Resize(0);
  out.settings = settings.TakeReported();
  return out;
}

namespace {

/// Whether values of the type that were stored under `before` would have been rewritten since.
bool HasOtherStoredForm(Oid type, const Catalog& before, const Catalog& now) {
  if (const TablePtr is = now.FindRowType(type), was = before.FindRowType(type); is && was)
    return is->types != was->types || is->shape->fields().size() != was->shape->fields().size();
  const EnumPtr is = now.FindEnum(type), was = before.FindEnum(type);
  if (is == nullptr || was == nullptr || is == was) return false;
  std::map<std::string_view, std::string_view> labels;
  for (const catalog::EnumValue& value : is->values()) labels[value.place()] = value.label();
  return std::ranges::any_of(was->values(), [&](const catalog::EnumValue& value) {
    return labels[value.place()] != value.label();
  });
}

/// The ALTER TYPE of another session cannot rewrite this one's temporary tables.
void WarnOfChangedTypes(const Catalog& before, const Catalog& now, SessionState& session) {
  const auto has_changed = [&](const catalog::Column& column) {
    return !column.dropped() && IsOfCatalog(column.type()) &&
           std::ranges::any_of(TypesWithin(before, column.type()),
                               [&](Oid type) { return HasOtherStoredForm(type, before, now); });
  };
  for (const auto& [oid, one] : session.temporary) {
    if (before.Find(oid) != one.table || !one.table->is_table() ||
        std::ranges::none_of(one.table->stored.columns(), has_changed))
      continue;
    session.Notice("WARNING", {.state = "01000",
                               .message = fmt::format(
                                   "another session has altered a type of temporary table \"{}\"",
                                   one.table->name()),
                               .detail = "Its rows keep the earlier labels and fields.",
                               .hint = "Create and fill the table again."});
  }
}

}  // namespace

CatalogPtr SessionState::WithTemporary(CatalogPtr shared) {
  if (temporary.empty() && temporary_functions.empty()) return shared;
  if (seen_from_ != shared) {
    if (seen_ != nullptr && shared->version() > seen_->version())
      WarnOfChangedTypes(*seen_, *shared, *this);
    std::vector<TablePtr> own;
    for (const auto& [oid, one] : temporary) own.push_back(one.table);
    std::vector<FunctionPtr> functions;
    functions.reserve(temporary_functions.size());
    for (const auto& [oid, function] : temporary_functions) functions.push_back(function);
    seen_ = shared->With(own, functions);
    seen_from_ = std::move(shared);
  }
  return seen_;
}

void SessionState::End(SqlError why) {
  if (told.end) return;
  told.end = std::move(why);
  if (on_told) on_told();
}

void SessionState::StartStatementTimeout() {
  const std::int64_t timeout_ms = settings.frequent().statement_timeout_ms;
  deadline.reset();
  if (timeout_ms > 0) deadline = database.world().Now() + std::chrono::milliseconds(timeout_ms);
}

SqlStatus SessionState::CheckRunning() {
  if (activity.progress.linked()) activity.ReportProgress();
  if (told.end) return std::unexpected(*told.end);
  if (cancelled || cancel_requested)
    return Refuse("57014", "canceling statement due to user request");
  if (deadline && database.world().Now() >= *deadline) {
    return Refuse("57014", "canceling statement due to statement timeout");
  }
  return {};
}

const SessionState::Path& SessionState::PathNow() const {
  const std::string& text = settings.frequent().search_path;
  const std::string& user = CurrentUser();
  const bool own = !temporary.empty();
  const std::uint64_t stamp = PlanStamp(*this);
  const bool restores_dump =
      depth == 0 && (text.empty() || text == "\"\"") && !settings.IsOn("check_function_bodies");
  if (path_.catalog == catalog && path_.text == text && path_.temporary == own &&
      path_.user == user && path_.stamp == stamp && path_.names != nullptr &&
      path_.names->rules.restores_dump == restores_dump) {
    return path_;
  }
  NameRules rules{.database = start.database,
                  .is_unbound_definition = maintains_view,
                  .restores_dump = restores_dump};
  if (!maintains_view) rules.may_use = SchemaUsageTestOf(*this);
  SchemaPath schemas = ReadSearchPath(text, user, *catalog, rules);
  auto names =
      std::make_shared<CatalogNames>(catalog, std::move(schemas.searched), std::move(rules));
  names->roles = &roles;
  path_ = {.catalog = catalog,
           .text = text,
           .user = user,
           .stamp = stamp,
           .temporary = own,
           .listed = std::move(schemas.listed),
           .names = std::move(names)};
  return path_;
}

TablePtr SessionState::FindTable(std::string_view schema, std::string_view name) const {
  if (schema.empty()) return LookUpTable(names(), {std::string(name)});
  return LookUpTable(names(), {std::string(schema), std::string(name)});
}

bool SessionState::CreatesInTemporary() const {
  const std::vector<Oid>& listed = ListedSchemas();
  return !listed.empty() && listed.front() == kTemporary;
}

SqlResult<Oid> SessionState::CreationSchema(std::string_view schema) const {
  if (schema.empty()) {
    for (const Oid oid : SearchPath()) {
      if (oid != kPgCatalog && oid != kTemporary) return CreationSchema(catalog->SchemaName(oid));
    }
    return Refuse("3F000", "no schema has been selected to create in");
  }
  const Oid oid = catalog->SchemaOf(schema);
  if (oid == kPgCatalog || oid == kInformationSchema) {
    return Refuse("42501", fmt::format("permission denied for schema {}", schema));
  }
  if (oid == kTemporary) return Refuse("0A000", "only relations can be temporary");
  if (oid != 0) return oid;
  return Refuse("3F000", fmt::format("schema \"{}\" does not exist", schema));
}

std::string SessionState::NewRowKey() {
  const auto now = static_cast<std::uint64_t>(database.world().WallNow().earliest_ns) / 1000;
  last_row = std::max(last_row + 1, now);
  if (row_session == 0) row_session = database.world().random().Next() | 1;
  std::string key;
  for (const std::uint64_t part : {last_row, row_session}) {
    for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(part >> shift);
  }
  return key;
}

}  // namespace coterie::sql
