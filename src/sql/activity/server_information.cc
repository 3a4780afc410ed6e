// pg_settings, and the functions that describe the server and the connection.
#include <algorithm>
#include <ranges>
#include <string>

#include "sql/activity/survey.h"
#include "sql/state/activity/monitor.h"
#include "sql/types/arrays.h"
#include "sql/types/encodings/encoding.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

struct SettingType {
  std::string_view name;
  std::string_view unit{};
};

SettingType TypeOfSetting(const SettingInfo& info) {
  using Kind = SettingInfo::Kind;
  const std::string_view initial = info.initial;
  if (info.kind == Kind::kMilliseconds) return {"integer", "ms"};
  if (info.kind == Kind::kEnum) return {"enum"};
  if (initial == "on" || initial == "off") return {"bool"};
  if (info.name.ends_with("_cost") || initial.starts_with("0.")) return {"real"};
  if (initial.ends_with('B') && Kilobytes(initial)) return {"integer", "kB"};
  // Any text may be set for some of the numbers that have no effect.
  const bool is_number = info.kind != Kind::kText && !initial.empty() &&
                         initial.find_first_not_of("-0123456789") == std::string_view::npos;
  return {is_number ? "integer" : "string"};
}

/// A number is shown without its unit.
Datum SettingInUnit(std::string_view value, std::string_view unit) {
  const auto number = unit.empty()   ? std::nullopt
                      : unit == "ms" ? Milliseconds(value)
                                     : Kilobytes(value);
  return number ? Text(std::to_string(*number)) : Text(value);
}

void FillSettingRows(const Catalog&, Execution& x, Rows& rows) {
  const Settings& settings = x.session.settings;
  for (const SettingInfo& info : AllSettings()) {
    const SettingType type = TypeOfSetting(info);
    const std::string& value = settings.Get(info.name);
    const std::string_view reset = settings.ResetValue(info);
    const bool fixed = info.kind == SettingInfo::Kind::kFixed;
    Row choices;
    for (const auto choice : std::views::split(info.choices, ','))
      choices.push_back(Text(std::string_view(choice)));
    rows.Add(
        {{"name", Text(info.name)},
         {"setting", SettingInUnit(value, type.unit)},
         {"unit", type.unit.empty() ? Datum() : Text(type.unit)},
         {"category", Text("Client Connection Defaults")},
         {"short_desc", Text("")},
         {"context", Text(fixed ? "internal" : "user")},
         {"vartype", Text(type.name)},
         {"source", Text(value != reset                    ? "session"
                         : !fixed && reset != info.initial ? "client"
                                                           : "default")},
         {"enumvals", choices.empty() ? Datum() : ArrayOf(type_oid::kText, std::move(choices))},
         {"boot_val", SettingInUnit(info.initial, type.unit)},
         {"reset_val", SettingInUnit(reset, type.unit)},
         {"pending_restart", Datum(false)}});
  }
}

using CallArguments = std::span<const Datum>;

SqlResult<Datum> NameOfEncoding(CallArguments arguments, Execution&) {
  return Text(EncodingName(arguments[0].integer()));
}
SqlResult<Datum> NumberOfEncoding(CallArguments arguments, Execution&) {
  return Number(EncodingNumber(arguments[0].text()));
}
SqlResult<Datum> EncodingOfDatabase(CallArguments, Execution&) { return Text("UTF8"); }
SqlResult<Datum> EncodingOfClient(CallArguments, Execution& x) {
  return Text(x.session.settings.Get("client_encoding"));
}
SqlResult<Datum> HostOfClient(CallArguments, Execution& x) {
  return ParseClientAddress(x.session.start.client_address).host;
}
SqlResult<Datum> PortOfClient(CallArguments, Execution& x) {
  return ParseClientAddress(x.session.start.client_address).port;
}
SqlResult<Datum> StartOfNode(CallArguments, Execution& x) {
  return Number(x.session.database.monitor().started());
}
SqlResult<Datum> QueryOfClient(CallArguments, Execution& x) {
  return Text(x.session.activity.query());
}
/// Each shard has a log of its own, and no node is a standby.
SqlResult<Datum> NoLogPosition(CallArguments, Execution&) { return Datum(); }

}  // namespace

std::span<const SystemRowSource> SettingRowSources() {
  static constexpr SystemRowSource kSources[] = {{.table = "pg_settings", .fill = FillSettingRows}};
  return kSources;
}

std::span<const SessionFunction> ServerFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = [] {
    std::vector<SessionFunction> all = {{.name = "pg_encoding_to_char",
                                         .since = 10,
                                         .arguments = {kInt4},
                                         .result = kName,
                                         .call = NameOfEncoding},
                                        {.name = "pg_char_to_encoding",
                                         .since = 10,
                                         .arguments = {kName},
                                         .result = kInt4,
                                         .call = NumberOfEncoding}};
    const auto add = [&all](std::string_view name, Since since, Oid result,
                            decltype(SessionFunction::call) call) {
      all.push_back(
          {.name = name, .since = since, .arguments = {}, .result = result, .call = call});
    };
    add("getdatabaseencoding", 10, kName, EncodingOfDatabase);
    add("pg_client_encoding", 11, kName, EncodingOfClient);
    add("inet_client_addr", 10, kInet, HostOfClient);
    add("inet_client_port", 11, kInt4, PortOfClient);
    add("current_query", 11, kText, QueryOfClient);
    add("pg_postmaster_start_time", 11, kTimestamptz, StartOfNode);
    add("pg_last_xact_replay_timestamp", 11, kTimestamptz, NoLogPosition);
    for (const std::string_view name : {"pg_last_wal_receive_lsn", "pg_last_wal_replay_lsn"}) {
      add(name, 11, kPgLsn, NoLogPosition);
    }
    return all;
  }();
  return functions;
}

}  // namespace coterie::sql
