#include "cql/schema/statements.h"

#include "cql/schema/options.h"

namespace coterie::cql {
namespace {

std::string MapText(const std::map<std::string, std::string>& map) {
  std::string text;
  for (const auto& [key, value] : map) {
    text += fmt::format("{}{}: {}", text.empty() ? "" : ", ", QuoteText(key), QuoteText(value));
  }
  return "{" + text + "}";
}

std::string NamesOf(std::span<const Column> columns, bool with_order = false) {
  std::string text;
  for (const Column& column : columns) {
    text += (text.empty() ? "" : ", ") + QuoteName(column.name);
    if (with_order) text += column.descending ? " DESC" : " ASC";
  }
  return text;
}

std::string PrimaryKeyText(const Table& table) {
  std::string key = NamesOf(table.partition_key());
  if (table.partition_columns > 1) key = "(" + key + ")";
  if (table.clustering_columns > 0) key += ", " + NamesOf(table.clustering());
  return fmt::format("PRIMARY KEY ({})", key);
}

std::string OptionsText(const Table& table, bool of_view) {
  std::string text = "WITH ";
  if (table.clustering_columns > 0) {
    text += fmt::format("CLUSTERING ORDER BY ({})\n    AND ", NamesOf(table.clustering(), true));
  }
  for (const OptionInfo& info : TableOptions()) {
    if (of_view && info.name == "default_time_to_live") continue;
    const ast::Option option = OptionOf(table, info.name);
    text += fmt::format("{}{} = {}", &info == TableOptions().data() ? "" : "\n    AND ", info.name,
                        option.map                   ? MapText(*option.map)
                        : info.type == TypeId::kText ? QuoteText(option.text)
                                                     : option.text);
  }
  return text + ";";
}

}  // namespace

std::string CreateStatement(const Keyspace& keyspace) {
  return fmt::format("CREATE KEYSPACE {} WITH replication = {}  AND durable_writes = {};",
                     QuoteName(keyspace.name), MapText(keyspace.replication),
                     keyspace.durable_writes);
}

std::string CreateStatement(const Type& type) {
  std::string text =
      fmt::format("CREATE TYPE {}.{} (", QuoteName(type.keyspace), QuoteName(type.name));
  for (std::size_t i = 0; i < type.fields.size(); ++i) {
    text += fmt::format("{}\n    {} {}", i == 0 ? "" : ",", QuoteName(type.fields[i]),
                        ToText(type.parts[i]));
  }
  return text + "\n);";
}

std::string CreateStatement(const Table& table) {
  std::string text =
      fmt::format("CREATE TABLE {}.{} (", QuoteName(table.keyspace), QuoteName(table.name));
  for (const Column& column : table.columns) {
    const bool only_key = column.is_key() && table.key_columns() == 1;
    text += fmt::format("{}\n    {} {}{}", column.position == 0 ? "" : ",", QuoteName(column.name),
                        ToText(column.type),
                        only_key             ? " PRIMARY KEY"
                        : column.is_static() ? " static"
                                             : "");
  }
  if (table.key_columns() > 1) text += ",\n    " + PrimaryKeyText(table);
  return text + "\n) " + OptionsText(table, false);
}

std::string CreateStatement(const Table& base, const View& view) {
  const Table& table = view.table;
  return fmt::format(
      "CREATE MATERIALIZED VIEW {0}.{1} AS\n    SELECT {2}\n    FROM {0}.{3}\n    WHERE {4}\n    "
      "{5}\n {6}",
      QuoteName(table.keyspace), QuoteName(table.name),
      view.selects_all ? "*" : NamesOf(table.columns), QuoteName(base.name), view.where,
      PrimaryKeyText(table), OptionsText(table, true));
}

std::string TargetText(const Table& table, const Index& index) {
  constexpr std::string_view kFunctions[] = {"", "values", "keys", "entries", "full"};
  const std::string_view function =
      kFunctions[static_cast<std::size_t>(index.target) % std::size(kFunctions)];
  const std::string column = QuoteName(table.ColumnById(index.column).name);
  return function.empty() ? column : fmt::format("{}({})", function, column);
}

std::string CreateStatement(const Table& table, const Index& index) {
  const bool custom = !index.custom_class.empty();
  return fmt::format("CREATE {}INDEX {} ON {}.{} ({}){}{};", custom ? "CUSTOM " : "",
                     QuoteName(index.name), QuoteName(table.keyspace), QuoteName(table.name),
                     TargetText(table, index),
                     custom ? " USING " + QuoteText(index.custom_class) : "",
                     index.options.empty() ? "" : " WITH OPTIONS = " + MapText(index.options));
}

}  // namespace coterie::cql
