#include "sql/catalog/hooks.h"
#include <algorithm>
#include <utility>
#include "sql/activity/survey.h"
#include "sql/bind/hooks.h"
#include "sql/bind/index_entry.h"
#include "sql/bind/partitioning.h"
#include "sql/estimate/hooks.h"
#include "sql/plan/hooks.h"
#include "sql/plpgsql/plpgsql.h"
#include "sql/run/analyze.h"
#include "sql/run/constant_execution.h"
#include "sql/run/current_row.h"
#include "sql/run/extensions.h"
#include "sql/run/hooks.h"
#include "sql/run/index/amcheck.h"
#include "sql/run/row_identity.h"
#include "sql/run/session_functions.h"
#include "sql/run/text_search.h"
#include "sql/serve/cursors.h"
#include "sql/state/hooks.h"
#include "sql/system/hooks.h"
#include "sql/system/system_scan.h"
#include "sql/views/inline_views.h"

// Gives the lower layers the functions that they need from higher ones (sql/hooks.h).

namespace coterie::sql {

#define COT_ROW_SOURCES(name) std::span<const SystemRowSource> name();
#define COT_SESSION_FUNCTIONS(name) std::span<const SessionFunction> name();
#include "sql/serve/subjects.inc"
#undef COT_SESSION_FUNCTIONS
#undef COT_ROW_SOURCES

namespace {

std::vector<const SessionFunction*> ListAllSessionFunctions() {
  std::vector<const SessionFunction*> all;
  for (const auto list : {
#define COT_ROW_SOURCES(name)
#define COT_SESSION_FUNCTIONS(name) name,
#include "sql/serve/subjects.inc"
#undef COT_SESSION_FUNCTIONS
#undef COT_ROW_SOURCES
       }) {
    for (const SessionFunction& one : list()) all.push_back(&one);
  }
  return all;
}

std::vector<const SystemRowSource*> RowSourcesOf(const Table& table) {
  std::vector<const SystemRowSource*> out;
  for (const auto list : {
#define COT_ROW_SOURCES(name) name,
#define COT_SESSION_FUNCTIONS(name)
#include "sql/serve/subjects.inc"
#undef COT_SESSION_FUNCTIONS
#undef COT_ROW_SOURCES
       }) {
    for (const SystemRowSource& source : list()) {
      if (source.table == table.name()) out.push_back(&source);
    }
  }
  return out;
}

const SessionFunction* FindExtensionSessionFunction(const catalog::Function& entry) {
  for (const auto list :
       {UuidOsspFunctions, TrigramSessionFunctions, StatStatementsFunctions, AmcheckFunctions}) {
    for (const SessionFunction& one : list()) {
      if (one.name == entry.name() &&
          std::ranges::equal(one.arguments, entry.arguments(), {}, {}, &catalog::Argument::type))
        return &one;
    }
  }
  return nullptr;
}

runtime::Task<SqlResult<Analysis>> AnalyzeWholeTable(SessionState* session, TablePtr table,
                                                     runtime::Job* job) {
  return AnalyzeTable(session, {.table = std::move(table), .job = job});
}

std::shared_ptr<ViewMaintainer> MaintainInlineViews(const std::vector<TableRules::View>& views,
                                                    Execution& x) {
  return std::make_shared<InlineViews>(views, x);
}

constexpr CatalogHooks kCatalogHooks{.list_session_functions = ListAllSessionFunctions};
constexpr StateHooks kStateHooks{.analyze_table = AnalyzeWholeTable};
constexpr EstimateHooks kEstimateHooks{.begin_execution = BeginConstantExecution};
constexpr PlanHooks kPlanHooks{.partitioning_of = PartitioningOf, .index_forms_of = IndexFormsOf};
constexpr BindHooks kBindHooks{.may_use_tables = plpgsql::MayUseTables,
                               .find_extension_function = FindExtensionSessionFunction,
                               .row_key = RowKeyFunction,
                               .current_row = CurrentRowFunction,
                               .tid_of_key = TidOfKeyFunction,
                               .tid_of_primary_key = TidOfPrimaryKeyFunction,
                               .sample = SampleFunction,
                               .catalog_version = CatalogVersionFunction};
constexpr RunHooks kRunHooks{.call_plpgsql = plpgsql::Call,
                             .call_trigger = plpgsql::CallTrigger,
                             .open_system_scan = OpenSystemScan,
                             .maintain_views = MaintainInlineViews,
                             .current_row_key = CurrentRowKey};
constexpr SystemHooks kSystemHooks{.row_sources_of = RowSourcesOf};

}  // namespace

/// Runs before main. Nothing calls it, so CMakeLists.txt names it to the linker.
extern "C" [[gnu::constructor]] void CoterieInstallSqlHooks() {
  installed_hooks<CatalogHooks> = &kCatalogHooks;
  installed_hooks<StateHooks> = &kStateHooks;
  installed_hooks<EstimateHooks> = &kEstimateHooks;
  installed_hooks<PlanHooks> = &kPlanHooks;
  installed_hooks<BindHooks> = &kBindHooks;
  installed_hooks<RunHooks> = &kRunHooks;
  installed_hooks<SystemHooks> = &kSystemHooks;
}

}  // namespace coterie::sql
