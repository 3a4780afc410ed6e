#include <algorithm>
#include <ranges>
#include <utility>

#include "sql/catalog/hooks.h"
#include "sql/catalog/session_function.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kSessionFunctionsOfVersion10 =
    "acldefault col_description current_catalog current_database current_schema current_schemas "
    "current_setting current_user currval format_type getdatabaseencoding "
    "has_any_column_privilege has_column_privilege has_database_privilege has_schema_privilege "
    "has_sequence_privilege has_table_privilege inet_client_addr lastval nextval obj_description "
    "pg_advisory_lock pg_advisory_lock_shared pg_advisory_unlock pg_advisory_unlock_all "
    "pg_advisory_unlock_shared pg_advisory_xact_lock pg_advisory_xact_lock_shared pg_backend_pid "
    "pg_char_to_encoding pg_collation_is_visible pg_conversion_is_visible pg_database_size "
    "pg_encoding_to_char pg_function_is_visible pg_get_constraintdef pg_get_expr "
    "pg_get_function_arguments pg_get_function_identity_arguments pg_get_function_result "
    "pg_get_function_sqlbody pg_get_functiondef pg_get_indexdef pg_get_partkeydef pg_get_ruledef "
    "pg_get_serial_sequence pg_get_statisticsobjdef_columns pg_get_triggerdef pg_get_userbyid "
    "pg_get_viewdef pg_has_role pg_is_in_recovery pg_is_other_temp_schema pg_my_temp_schema "
    "pg_notification_queue_usage pg_notify pg_opclass_is_visible pg_operator_is_visible "
    "pg_opfamily_is_visible pg_partition_root pg_relation_is_publishable pg_relation_size "
    "pg_sequence_last_value pg_sleep pg_statistics_obj_is_visible pg_table_is_visible "
    "pg_table_size pg_tablespace_location pg_total_relation_size pg_try_advisory_lock "
    "pg_try_advisory_lock_shared pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared "
    "pg_ts_config_is_visible pg_ts_dict_is_visible pg_ts_parser_is_visible "
    "pg_ts_template_is_visible pg_type_is_visible redis session_user set_config setval "
    "shobj_description to_regclass to_regtype version";

}  // namespace

std::span<const SessionFunction* const> AllSessionFunctions() {
  static const std::vector<const SessionFunction*> sorted = [] {
    std::vector<const SessionFunction*> all = Hooks<CatalogHooks>().list_session_functions();
    // The overloads of a name are in one list, and keep its order: the first one that fits is used.
    std::ranges::sort(all, {},
                      [](const SessionFunction* one) { return std::pair(one->name, one); });
    return all;
  }();
  return sorted;
}

std::span<const SessionFunction* const> SessionFunctionsNamed(std::string_view name) {
  const auto found =
      std::ranges::equal_range(AllSessionFunctions(), name, {}, &SessionFunction::name);
  return {found.begin(), found.end()};
}

bool IsFunctionOfVersion11(const SessionFunction& function) {
  return std::ranges::none_of(
      std::views::split(kSessionFunctionsOfVersion10, ' '),
      [&](const auto& name) { return std::string_view(name) == function.name; });
}

}  // namespace coterie::sql
