#include "sql/state/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <functional>
#include <iterator>
#include <ranges>
#include <span>
#include <unordered_map>
#include <utility>

#include "base/status.h"
#include "base/user_text.h"
#include "sql/state/planner_options.h"
#include "sql/state/search_settings.h"
#include "sql/types/encodings/encoding.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"
#include "sql/types/type.h"
#include "sql/types/zone_names.h"

namespace coterie::sql {

namespace {

using Kind = SettingInfo::Kind;

/// What a number may stand before, the largest first; the last one is what it means alone.
using Units = std::span<const std::pair<std::string_view, std::int64_t>>;
constexpr std::pair<std::string_view, std::int64_t> kTimes[] = {
    {"d", 86'400'000}, {"h", 3'600'000}, {"min", 60'000}, {"s", 1000}, {"ms", 1}};
constexpr std::pair<std::string_view, std::int64_t> kSizes[] = {
    {"TB", 1 << 30}, {"GB", 1 << 20}, {"MB", 1 << 10}, {"kB", 1}};

/// Identifiers with dots between them.
bool IsCustomName(std::string_view name) {
  return std::ranges::all_of(std::views::split(name, '.'), [](const auto& part) {
    const auto begins = [](char c) { return ascii::IsLetter(c) || c == '_' || (c & 0x80) != 0; };
    const auto continues = [&](char c) { return begins(c) || ascii::IsDigit(c) || c == '$'; };
    return !part.empty() && begins(part.front()) && std::ranges::all_of(part, continues);
  });
}

std::optional<std::int64_t> Number(std::string_view text) {
  std::int64_t out = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), out);
  if (read.ec != std::errc() || read.ptr != text.data() + text.size()) return std::nullopt;
  return out;
}

std::optional<std::string> Bool(std::string_view text) {
  const auto value = FromText(type_oid::kBool, -1, text, {});
  return value ? std::optional<std::string>(value->boolean() ? "on" : "off") : std::nullopt;
}

/// As SHOW tells it: in the largest unit that has no remainder.
std::string TextIn(Units units, std::int64_t value) {
  if (value == 0) return "0";
  const auto unit =
      std::ranges::find_if(units, [&](const auto& u) { return value % u.second == 0; });
  return fmt::format("{}{}", value / unit->second, unit->first);
}

/// "1.5s", "64 MB" or a bare number, rounded to the last of `units`.
std::optional<std::int64_t> ValueIn(Units units, std::string_view text) {
  text = Trimmed(text);
  double number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view name = Trimmed({read.ptr, text.data() + text.size()});
  const auto unit = name.empty()
                        ? std::prev(units.end())
                        : std::ranges::find(units, name, [](const auto& u) { return u.first; });
  if (read.ec != std::errc() || unit == units.end() || !(number >= 0 && number <= 0x1p31)) {
    return std::nullopt;
  }
  return std::llrint(number * static_cast<double>(unit->second));
}

/// A list of an output format, a field order or both [PG15 §8.5.2]. What it leaves out stays as in
/// `current`. The result is always of the form "ISO, MDY", which is what sql/types reads.
std::optional<std::string> NormalDateStyle(std::string_view list, std::string_view current,
                                           std::string_view initial) {
  struct Word {
    std::string_view spelling, format, order;
  };
  const auto parts_of = [](std::string_view style) {
    return Word{"default", style.substr(0, style.find(',')), style.substr(style.size() - 3)};
  };
  constexpr Word kWords[] = {{"iso", "ISO", ""},
                             {"sql", "SQL", ""},
                             {"postgres", "Postgres", ""},
                             {"postgresql", "Postgres", ""},
                             {"german", "German", ""},
                             {"ymd", "", "YMD"},
                             {"dmy", "", "DMY"},
                             {"euro", "", "DMY"},
                             {"european", "", "DMY"},
                             {"mdy", "", "MDY"},
                             {"us", "", "MDY"},
                             {"noneuro", "", "MDY"},
                             {"noneuropean", "", "MDY"}};
  const auto merge = [](std::string_view& said, std::string_view more) {
    if (said.empty()) said = more;
    return more.empty() || said == more;
  };
  Word said, otherwise = parts_of(current);
  for (const auto part : std::views::split(list, ',')) {
    std::string word = user_text::Lowercase(Trimmed(std::string_view(part)));
    std::erase(word, '"');
    const auto* const known = std::ranges::find(kWords, word, &Word::spelling);
    if (word == "default") {
      otherwise = parts_of(initial);
    } else if (known == std::end(kWords) || !merge(said.format, known->format) ||
               !merge(said.order, known->order)) {
      return std::nullopt;
    }
  }
  if (said.format == "German") otherwise.order = "DMY";
  return fmt::format("{}, {}", said.format.empty() ? otherwise.format : said.format,
                     said.order.empty() ? otherwise.order : said.order);
}

/// A number of hours or "INTERVAL '...'" counts to the east; anything else is a zone's name.
std::optional<std::string> NormalTimeZone(std::string_view text) {
  constexpr std::string_view kInterval = "interval '";
  std::optional<double> seconds;
  if (user_text::Lowercase(text).starts_with(kInterval) && text.ends_with('\'')) {
    text = text.substr(kInterval.size(), text.size() - kInterval.size() - 1);
    const auto span = FromText(type_oid::kInterval, -1, text, {});
    if (!span || span->interval().months != 0 || span->interval().days != 0) return std::nullopt;
    seconds = static_cast<double>(span->interval().microseconds) / 1e6;
  } else if (const auto hours = RealFromText(text, false)) {
    seconds = *hours * 3600;
  }
  if (!seconds) return CanonicalZoneName(text);
  constexpr double kWeek = 7 * 86'400;
  if (!(std::fabs(*seconds) < kWeek)) return std::nullopt;
  return FixedZoneName(static_cast<std::int64_t>(*seconds));
}

/// A timestamp, or a time before now: "-5s".
bool IsPointInTime(std::string_view text, std::string_view zone) {
  if (text.starts_with('-')) return ValueIn(kTimes, text.substr(1)).has_value();
  return FromText(type_oid::kTimestamptz, -1, text, {.time_zone = zone}).has_value();
}

/// Whether to_char writes names and numbers in this locale as it does in "C".
bool IsEnglish(std::string_view locale) {
  const std::string_view name = locale.substr(0, locale.find('.'));
  return name.empty() || name == "C" || name == "POSIX" || name == "en_US";
}

SqlStatus CheckVectorSetting(std::string_view name, const std::string& value) {
  constexpr std::pair<std::string_view, double> kLimits[] = {{"hnsw.ef_search", 1000},
                                                             {"hnsw.max_scan_tuples", INT32_MAX},
                                                             {"hnsw.scan_mem_multiplier", 1000},
                                                             {"ivfflat.max_probes", 32768},
                                                             {"ivfflat.probes", 32768}};
  for (const auto& [limited, most] : kLimits) {
    if (name != limited) continue;
    const double number = std::strtod(value.c_str(), nullptr);
    if (number >= 1 && number <= most) break;
    return Refuse(
        "22023", fmt::format(R"({} is outside the valid range for parameter "{}" (1 .. {}))", value,
                             name, most));
  }
  return {};
}

/// Error 0A000: in PostgreSQL the value changes results or permissions, and here it would not.
SqlStatus CheckHonored(const SettingInfo& info, const std::string& value) {
  const std::string_view name = info.name;
  bool honored = true;
  if (name == "lc_monetary" || name == "lc_numeric" || name == "lc_time") {
    honored = IsEnglish(value);
  } else if (name == "array_nulls" || name == "timezone_abbreviations" ||
             name == "default_table_access_method" || name == "default_with_oids") {
    honored = user_text::Lowercase(value) == user_text::Lowercase(info.initial);
  } else if (name == "default_tablespace") {
    honored = value.empty() || value == "pg_default";
  }
  if (honored) return {};
  return Refuse("0A000",
                fmt::format("value \"{}\" of parameter \"{}\" is not supported", value, name));
}

SqlStatus SetSeed(std::string_view value, SeededRandom* random) {
  const auto seed = RealFromText(value, false);
  if (!seed || !(std::fabs(*seed) <= 1))
    return Refuse("22023", fmt::format("seed {} is not a number from -1 to 1", value));
  random->Seed(*seed);
  return {};
}

/// "all", "none", or a list of the checks of plpgsql.extra_errors.
bool IsListOfChecks(std::string_view text) {
  const std::string list = user_text::Lowercase(text);
  return list == "all" || list == "none" ||
         std::ranges::all_of(std::views::split(list, ','), [](const auto& part) {
           const std::string_view check = Trimmed(std::string_view(part));
           return check == "shadowed_variables" || check == "too_many_rows" ||
                  check == "strict_multi_assignment";
         });
}

/// As in PostgreSQL, an integer setting may be written with a fraction or an exponent.
std::optional<std::int64_t> RoundedNumber(std::string_view text) {
  if (const auto whole = Number(text)) return whole;
  const auto real = RealFromText(text, /*single=*/false);
  if (!real || !(std::fabs(*real) <= INT32_MAX)) return std::nullopt;
  return std::llrint(*real);
}

/// The value as it is kept; empty: it is none for this setting.
std::optional<std::string> Normal(const SettingInfo& info, const std::string& value) {
  switch (info.kind) {
    case Kind::kBool:
      return Bool(value);
    case Kind::kInteger: {
      const auto number = RoundedNumber(value);
      if (info.name == "extra_float_digits" && (number < -15 || number > 3)) return std::nullopt;
      if (info.name == "default_statistics_target" && (number < 1 || number > 10'000))
        return std::nullopt;
      return number ? std::optional(std::to_string(*number)) : std::nullopt;
    }
    case Kind::kMilliseconds: {
      const auto ms = ValueIn(kTimes, value);
      return ms ? std::optional(TextIn(kTimes, *ms)) : std::nullopt;
    }
    case Kind::kEnum: {
      const std::string all = fmt::format(",{},", info.choices);
      const std::string word = Bool(value).value_or(user_text::Lowercase(value));
      return word.contains(',') || !all.contains("," + word + ",") ? std::nullopt
                                                                   : std::optional(word);
    }
    default:
      break;
  }
  if (info.name.starts_with("plpgsql.extra_"))
    return IsListOfChecks(value) ? std::optional(user_text::Lowercase(value)) : std::nullopt;
  if (info.name == "TimeZone") return NormalTimeZone(value);
  if (info.initial.ends_with('B') && !info.name.starts_with("min_parallel_")) {
    const auto size = ValueIn(kSizes, value);
    return size ? std::optional(TextIn(kSizes, *size)) : std::nullopt;
  }
  if (info.name.ends_with("_cost") || info.name == "cursor_tuple_fraction") {
    double cost = 0;
    const auto read = std::from_chars(value.data(), value.data() + value.size(), cost);
    const bool whole = read.ec == std::errc() && read.ptr == value.data() + value.size();
    return whole && cost >= (info.name.starts_with("jit_") ? -1 : 0) && std::isfinite(cost)
               ? std::optional(fmt::format("{}", cost))
               : std::nullopt;
  }
  return value;
}

}  // namespace

std::optional<std::int64_t> Milliseconds(std::string_view text) { return ValueIn(kTimes, text); }

std::optional<std::int64_t> Kilobytes(std::string_view text) { return ValueIn(kSizes, text); }

std::string_view Settings::ResetValue(const SettingInfo& info) const {
  const auto found = initial_.find(user_text::Lowercase(info.name));
  return found == initial_.end() ? info.initial : std::string_view(found->second);
}

bool Settings::Has(std::string_view name) const {
  return FindSetting(name) != nullptr || values_.contains(user_text::Lowercase(name));
}

const std::string& Settings::Get(std::string_view name) const {
  struct Known {
    std::string key;
    std::string initial;
    std::string general;  // of a transaction's own: what it is if nothing was said of that one
  };
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  // Each statement asks for some, in the way in which they are written here.
  static const std::unordered_map<std::string, Known, Hash, std::equal_to<>> kKnown = [] {
    std::unordered_map<std::string, Known, Hash, std::equal_to<>> by_name;
    for (const SettingInfo& info : AllSettings()) {
      Known known{.key = user_text::Lowercase(info.name), .initial = std::string(info.initial)};
      const std::string general = "default_" + known.key;
      if (known.key.starts_with("transaction_") && FindSetting(general) != nullptr)
        known.general = general;
      by_name[known.key] = known;
      by_name[std::string(info.name)] = std::move(known);
    }
    for (const SettingInfo& info : UnlistedSettings())
      by_name[std::string(info.name)].initial = info.initial;
    return by_name;
  }();
  static const std::string kNone;
  if (const auto known = kKnown.find(name); known != kKnown.end()) {
    const auto& [key, initial, general] = known->second;
    if (const auto own = values_.find(key); own != values_.end()) return own->second;
    return general.empty() ? initial : Get(general);
  }
  const std::string lower = user_text::Lowercase(name);
  if (lower != name) return Get(lower);
  const auto own = values_.find(lower);
  return own == values_.end() ? kNone : own->second;
}

void Settings::RefreshFrequent() const {
  frequent_revision_ = revision_;
  frequent_ = {
      .search_path = Get("search_path"),
      .time_zone = Get("TimeZone"),
      .statement_timeout_ms = Milliseconds(Get("statement_timeout")).value_or(0),
      .may_read_past = !Get("coterie.as_of").empty() || Get("coterie.max_staleness") != "0"};
}

SqlStatus Settings::Set(std::string_view name, std::string value, bool local) {
  const SettingInfo* const info = FindSetting(name);
  const std::string key = user_text::Lowercase(name);
  // Whoever writes a dot makes a name for an application's own.
  if (info == nullptr && key.find('.') == std::string::npos) {
    return Refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", name));
  }
  if (info == nullptr && (key.starts_with("coterie.") || !IsCustomName(key))) {
    return Refuse("42602", fmt::format("invalid configuration parameter name \"{}\"", name));
  }
  if (info != nullptr) {
    if (key == "seed") return value == info->initial ? SqlStatus() : SetSeed(value, seeded.get());
    const auto at_start = initial_.find(key);
    const std::string_view initial =
        at_start == initial_.end() ? info->initial : std::string_view(at_start->second);
    if (info->kind == Kind::kFixed) {
      const std::optional<std::string> wanted = Bool(value);
      if (value == Get(name) || (wanted && *wanted == Get(name))) return {};
      return Refuse("55P02", fmt::format("parameter \"{}\" cannot be changed", info->name));
    }
    const std::optional<std::string> normal =
        key == "datestyle" ? NormalDateStyle(value, Get(name), initial) : Normal(*info, value);
    if (!normal) {
      return Refuse("22023",
                    fmt::format("invalid value for parameter \"{}\": \"{}\"", info->name, value));
    }
    value = *normal;
    if (auto checked = CheckHonored(*info, value); !checked) return checked;
    const bool guarded = key == "role" || key == "coterie.backlog_limit" ||
                         key.starts_with("session_") || key.starts_with("pg_stat_statements.");
    if (guarded && check_change) COT_TRY(check_change(key, value));
    COT_TRY(CheckVectorSetting(key, value));
    if (key == "coterie.disabled_rules") COT_TRY(ParseRules(value));
    if (key == "client_encoding") {
      COT_ASSIGN(const Encoding* const encoding, Encoding::Find(value));
      value = encoding == nullptr ? "UTF8" : encoding->name();
    }
    if (IsSearchSetting(key)) {
      COT_ASSIGN(value, NormalSearchSetting(key, value));
    }
    if (key == "coterie.as_of" && !value.empty() && !IsPointInTime(value, Get("TimeZone"))) {
      return Refuse("22023",
                    fmt::format("invalid value for parameter \"coterie.as_of\": \"{}\"", value));
    }
  }
  // Outside a transaction block, a local value lasts to the end of the implicit transaction.
  if ((in_transaction_ || local) && !before_) before_ = values_;
  const auto old = values_.find(key);
  if (local || (in_transaction_ && info != nullptr && key.starts_with("transaction_"))) {
    after_.try_emplace(key, old == values_.end() ? std::nullopt : std::optional(old->second));
  } else {
    after_.erase(key);  // SET outlasts an earlier SET LOCAL
  }
  if (info != nullptr && info->reported && Get(name) != value) {
    reported_[std::string(info->name)] = value;
  }
  values_[key] = std::move(value);
  ++revision_;
  if (key == "session_authorization" && values_.contains("role")) return Set("role", "none", local);
  return {};
}

SqlStatus Settings::Reset(std::string_view name, bool local) {
  if (!Has(name)) {
    return Refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", name));
  }
  const std::string key = user_text::Lowercase(name);
  const auto initial = initial_.find(key);
  if (initial != initial_.end()) return Set(name, initial->second, local);
  const SettingInfo* const info = FindSetting(name);
  if (info == nullptr) return Set(name, "", local);
  // Outside a transaction these follow their default_ settings, and a value would hide those.
  if (key.starts_with("transaction_") && !in_transaction_) return {};
  return Set(name, std::string(info->initial), local);
}

SqlResult<Settings::Saved> Settings::Override(std::string_view name, std::string value) {
  Saved out{.key = user_text::Lowercase(name)};
  if (const auto old = values_.find(out.key); old != values_.end()) out.value = old->second;
  out.was_local = after_.contains(out.key);
  COT_TRY(Set(name, std::move(value), /*local=*/true));
  if (const auto now = after_.find(out.key); now != after_.end()) out.lasting = now->second;
  return out;
}

void Settings::Restore(Saved saved) {
  const auto local = after_.find(saved.key);
  if (local == after_.end() || local->second != saved.lasting) return;
  if (!saved.was_local) after_.erase(local);
  if (saved.value) {
    values_[saved.key] = std::move(*saved.value);
  } else {
    values_.erase(saved.key);
  }
  ++revision_;
  if (reported_.empty()) return;
  const SettingInfo* const info = FindSetting(saved.key);
  if (info != nullptr && info->reported) reported_[std::string(info->name)] = Get(saved.key);
}

void Settings::ResetAll() {
  for (const auto& [key, value] : Values(values_)) {
    if (key == "role" || key == "session_authorization") continue;
    if (!key.starts_with("transaction_") || key.contains('.')) static_cast<void>(Reset(key));
  }
}

void Settings::EndTransaction(bool committed) {
  in_transaction_ = false;
  if (!before_) return;
  Values now = values_;
  if (!committed) {
    now = *before_;
  } else {
    for (const auto& [key, value] : after_) {
      if (value) {
        now[key] = *value;
      } else {
        now.erase(key);
      }
    }
  }
  before_.reset();
  after_.clear();
  Replace(std::move(now));
}

void Settings::GoBackTo(const Settings& then) {
  after_ = then.after_;
  Replace(then.values_);
}

void Settings::Replace(Values now) {
  const Values was = std::exchange(values_, std::move(now));
  ++revision_;
  for (const SettingInfo& info : AllSettings()) {
    if (!info.reported) continue;
    const std::string key = user_text::Lowercase(info.name);
    const auto old = was.find(key);
    const std::string old_value = old == was.end() ? std::string(info.initial) : old->second;
    if (old_value != Get(key)) reported_[std::string(info.name)] = Get(key);
  }
}

std::vector<std::pair<std::string, std::string>> Settings::TakeReported() {
  const Values all = std::exchange(reported_, {});
  return {all.begin(), all.end()};
}

}  // namespace coterie::sql
