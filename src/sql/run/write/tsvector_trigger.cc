// tsvector_update_trigger and tsvector_update_trigger_column.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/row_types.h"
#include "sql/catalog/search_objects.h"
#include "sql/run/costly_calls.h"
#include "sql/run/execution.h"
#include "sql/run/text_search.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/types/search/documents.h"

namespace coterie::sql {

namespace {

/// What one firing is to do.
struct TsvectorUpdate {
  std::size_t column = 0;
  SearchConfigurationPtr configuration{};
  Row texts{};
  std::size_t bytes = 0;
  bool is_needed = false;  ///< it is an INSERT, or an UPDATE that sets one of the texts

  SqlResult<Datum> operator()() const {
    fts::DocumentParser document(*configuration);
    for (const Datum& text : texts) COT_TRY(document.Add(text.text()));
    COT_ASSIGN(std::string vector, document.Finish());
    return Datum(std::move(vector));
  }
};

/// `role`: "tsvector ", "configuration " or "". Errors: 42703, 42804.
SqlResult<std::size_t> FindTriggerColumn(const Table& table, const std::string& name,
                                         std::string_view role, Oid wanted) {
  const int found = table.ColumnOf(name);
  if (found < 0) return Refuse("42703", fmt::format("{}column \"{}\" does not exist", role, name));
  const auto column = static_cast<std::size_t>(found);
  const Oid type = RepresentationOf(table.types[column]);
  if (wanted != type_oid::kText) {
    if (type == wanted) return column;
    return Refuse("42804",
                  fmt::format("column \"{}\" is not of {} type", name, FormatType(wanted, -1)));
  }
  if (type == wanted || type == type_oid::kVarchar || type == type_oid::kCitext) return column;
  return Refuse("42804", fmt::format("column \"{}\" is not of a character type", name));
}

SqlResult<Oid> ConfigurationOfTrigger(const TriggerData& data, const CatalogNames& names) {
  const std::string& written = data.trigger->arguments(1);
  if (data.trigger->function() == kTsvectorUpdateByColumn) {
    COT_ASSIGN(const std::size_t column,
               FindTriggerColumn(*data.table, written, "configuration ", type_oid::kRegconfig));
    const Datum& value = (*data.new_row)[column];
    if (!value.is_null()) return static_cast<Oid>(value.integer());
    return Refuse("22004", fmt::format("configuration column \"{}\" must not be null", written));
  }
  COT_ASSIGN(const std::vector<std::string> name, SplitName(written));
  if (name.size() > 1) return FindSearchObject(names, ObjectKind::kConfiguration, name);
  return Refuse(
      "22023",
      fmt::format("text search configuration name \"{}\" must be schema-qualified", written));
}

SqlResult<TsvectorUpdate> PlanTsvectorUpdate(const TriggerData& data, const CatalogNames& names) {
  const catalog::Trigger& trigger = *data.trigger;
  const char* const misuse = !IsForRows(trigger) ? "must be fired for row"
                             : (trigger.type() & trigger_type::kBefore) == 0
                                 ? "must be fired BEFORE event"
                             : data.new_row == nullptr ? "must be fired for INSERT or UPDATE"
                             : trigger.arguments_size() < 3
                                 ? "arguments must be tsvector_field, ts_config, text_field1, ...)"
                                 : nullptr;
  if (misuse != nullptr) return Refuse("39P01", fmt::format("tsvector_update_trigger: {}", misuse));
  TsvectorUpdate out;
  COT_ASSIGN(out.column, FindTriggerColumn(*data.table, trigger.arguments(0), "tsvector ",
                                           type_oid::kTsvector));
  COT_ASSIGN(const Oid configuration, ConfigurationOfTrigger(data, names));
  COT_ASSIGN(out.configuration, FindSearchConfiguration(configuration, &names));
  for (int i = 2; i < trigger.arguments_size(); ++i) {
    COT_ASSIGN(const std::size_t column,
               FindTriggerColumn(*data.table, trigger.arguments(i), "", type_oid::kText));
    out.is_needed = out.is_needed || data.event == TriggerEvent::kInsert ||
                    std::ranges::count(data.updated, static_cast<int>(column)) > 0;
    const Datum& text = (*data.new_row)[column];
    if (text.is_null()) continue;
    out.texts.push_back(text);
    out.bytes += text.text().size();
  }
  return out;
}

}  // namespace

runtime::Task<SqlResult<Datum>> UpdateTsvectorColumn(Execution* execution,
                                                     const TriggerData* data) {
  COT_CO_ASSIGN(TsvectorUpdate update, PlanTsvectorUpdate(*data, *execution->context()->names));
  Row row = *data->new_row;
  if (!update.is_needed) co_return RecordOfRow(*data->table, row);
  Datum& vector = row[update.column];
  execution->Spend(update.bytes * Execution::kStepWork);
  if (update.bytes < kCostlyValueBytes.value()) {
    COT_CO_ASSIGN(vector, update());
  } else {
    COT_CO_ASSIGN(vector, co_await execution->session.database.offloader->Run(std::move(update)));
  }
  co_return RecordOfRow(*data->table, row);
}

}  // namespace coterie::sql
