#include "sql/replication/output_plugin.h"

#include <fmt/format.h>

#include "sql/types/encodings/encoding.h"

namespace coterie::sql {

SqlStatus OutputPlugin::AppendEncoded(std::string_view text, std::string& out) const {
  if (context.encoding != nullptr) return context.encoding->Encode(text, out);
  out += text;
  return {};
}

bool OutputPlugin::SendsOldRow(const SentRelation& relation, const SentRow& before,
                               const SentRow& after) {
  if (relation.identity == 'f') return true;
  for (std::size_t i = 0; i < relation.columns.size(); ++i) {
    if (!relation.columns[i].is_key) continue;
    if (!IsSameValue(after.types[i], before.values[i], after.values[i])) return true;
  }
  return false;
}

bool IsSameValue(Oid type, const Datum& a, const Datum& b) {
  if (a.is_integer() && b.is_integer()) return a.integer() == b.integer();
  std::string first;
  std::string second;
  AppendValue(type, a, first);
  AppendValue(type, b, second);
  return first == second;
}

SqlStatus CheckOutputPlugin(std::string_view name) {
  if (name == "pgoutput" || name == "test_decoding") return {};
  return std::unexpected(
      SqlError{.state = "58P01",
               .message = fmt::format("output plugin \"{}\" does not exist", name),
               .hint = "The output plugins are pgoutput and test_decoding."});
}

SqlResult<std::unique_ptr<OutputPlugin>> NewOutputPlugin(std::string_view name,
                                                         const PluginOptions& options) {
  COT_TRY(CheckOutputPlugin(name));
  return name == "pgoutput" ? NewPgoutput(options) : NewTestDecoding(options);
}

SqlResult<bool> IsPluginOptionOn(const PluginOptions::value_type& option) {
  const SqlResult<Datum> on = FromText(type_oid::kBool, -1, option.second, {});
  if (on) return on->boolean();
  return Refuse("22023", fmt::format(R"(could not parse value "{}" for parameter "{}")",
                                     option.second, option.first));
}

std::unexpected<SqlError> UnknownPluginOption(const PluginOptions::value_type& option) {
  return Refuse("22023",
                fmt::format(R"(option "{}" = "{}" is unknown)", option.first, option.second));
}

}  // namespace coterie::sql
