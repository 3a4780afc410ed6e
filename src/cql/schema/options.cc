#include "cql/schema/options.h"

#include <algorithm>

#include "cql/types/text.h"

namespace coterie::cql {
namespace {

using Map = std::map<std::string, std::string>;

constexpr OptionInfo kOptions[] = {{"additional_write_policy", TypeId::kText, "99p"},
                                   {"allow_auto_snapshot", TypeId::kBoolean, "true"},
                                   {"bloom_filter_fp_chance", TypeId::kDouble, "0.01"},
                                   {"caching", TypeId::kMap, ""},
                                   {"cdc", TypeId::kBoolean, "false"},
                                   {"comment", TypeId::kText, ""},
                                   {"compaction", TypeId::kMap, ""},
                                   {"compression", TypeId::kMap, ""},
                                   {"memtable", TypeId::kText, "default"},
                                   {"crc_check_chance", TypeId::kDouble, "1.0"},
                                   {"default_time_to_live", TypeId::kInt, "0"},
                                   {"extensions", TypeId::kMap, ""},
                                   {"gc_grace_seconds", TypeId::kInt, "864000"},
                                   {"incremental_backups", TypeId::kBoolean, "true"},
                                   {"max_index_interval", TypeId::kInt, "2048"},
                                   {"memtable_flush_period_in_ms", TypeId::kInt, "0"},
                                   {"min_index_interval", TypeId::kInt, "128"},
                                   {"read_repair", TypeId::kText, "BLOCKING"},
                                   {"speculative_retry", TypeId::kText, "99p"}};
constexpr std::string_view kLocatorPackage = "org.apache.cassandra.locator.";

/// Adds the entries that Cassandra shows for a map option, and the package of its class.
Map Completed(std::string_view option, Map map) {
  const auto set_class = [&map](const std::string& package, const std::string& usual) {
    std::string& name = map.try_emplace("class", usual).first->second;
    if (!name.contains('.')) name.insert(0, package);
  };
  if (option == "caching") {
    map.insert({{"keys", "ALL"}, {"rows_per_partition", "NONE"}});
  } else if (option == "compaction") {
    set_class("org.apache.cassandra.db.compaction.", "SizeTieredCompactionStrategy");
    map.insert({{"max_threshold", "32"}, {"min_threshold", "4"}});
  } else if (option == "compression" && map != Map{{"enabled", "false"}}) {
    set_class("org.apache.cassandra.io.compress.", "LZ4Compressor");
    map.try_emplace("chunk_length_in_kb", "16");
  }
  return map;
}

CqlResult<std::uint32_t> ParseFactor(const std::string& text) {
  const auto factor = ParseScalar({TypeId::kInt}, text);
  if (!factor || DecodeInteger(*factor) < 1) {
    return Refuse(Code::kConfiguration,
                  "The replication factor must be a positive integer, not '{}'", text);
  }
  return static_cast<std::uint32_t>(DecodeInteger(*factor));
}

CqlStatus ParseReplication(Map map, KeyspaceOptions& options) {
  std::string strategy = map["class"];
  map.erase("class");
  if (strategy.starts_with(kLocatorPackage)) strategy.erase(0, kLocatorPackage.size());
  const bool by_topology = strategy == "NetworkTopologyStrategy";
  if (!by_topology && strategy != "SimpleStrategy") {
    return Refuse(
        Code::kConfiguration,
        "The replication class must be SimpleStrategy or NetworkTopologyStrategy, not '{}'",
        strategy);
  }
  const std::string factor_name(by_topology ? kDataCenter : "replication_factor");
  if (auto shared = map.extract("replication_factor"))
    map.try_emplace(factor_name, shared.mapped());
  for (const auto& [name, value] : map) {
    if (name == factor_name) continue;
    if (!by_topology) return Refuse(Code::kConfiguration, "Unrecognized strategy option {}", name);
    return Refuse(Code::kConfiguration,
                  "Unknown data center '{}': Coterie supports one data center, named {}", name,
                  kDataCenter);
  }
  COT_ASSIGN(options.replicas, ParseFactor(map.try_emplace(factor_name, "1").first->second));
  map["class"] = std::string(kLocatorPackage) + strategy;
  options.replication = std::move(map);
  return {};
}

}  // namespace

std::span<const OptionInfo> TableOptions() { return kOptions; }

ast::Option OptionOf(const Table& table, std::string_view name) {
  if (const auto set = table.options.find(std::string(name)); set != table.options.end()) {
    return set->second;
  }
  const OptionInfo& info = *std::ranges::find(kOptions, name, &OptionInfo::name);
  if (info.type == TypeId::kMap) return {.map = Completed(name, {})};
  return {.text = std::string(info.usual)};
}

std::int64_t IntegerOption(const Table& table, std::string_view name) {
  return DecodeInteger(ParseScalar({TypeId::kInt}, OptionOf(table, name).text).value_or(""));
}

CqlStatus SetOptions(Table& table, const ast::Options& options) {
  for (auto [name, option] : options) {
    // Cassandra 4 dropped these two. Schemas that were written for 3 still have them.
    if (name == "read_repair_chance" || name == "dclocal_read_repair_chance") continue;
    if (name == "id") return Invalid("Coterie does not support the table option id");
    const auto* const info = std::ranges::find(kOptions, name, &OptionInfo::name);
    if (info == std::end(kOptions)) return Refuse(Code::kSyntax, "Unknown property '{}'", name);
    if (option.map.has_value() != (info->type == TypeId::kMap)) {
      return Refuse(Code::kSyntax, "Invalid value for property '{}': it should {}be a map", name,
                    option.map ? "not " : "");
    }
    if (option.map) {
      if (name == "compression" && option.map->empty()) option.map = Map{{"enabled", "false"}};
      if (name == "compaction" && !option.map->contains("class")) {
        return Refuse(Code::kConfiguration,
                      "Missing sub-option 'class' for the 'compaction' option");
      }
      option.map = Completed(name, std::move(*option.map));
    } else {
      const auto value = ParseScalar({info->type}, option.text);
      if (!value) return Refuse(Code::kSyntax, "Invalid value {} for '{}'", option.text, name);
      if (info->type == TypeId::kInt && DecodeInteger(*value) < 0) {
        return Refuse(Code::kConfiguration, "{} must not be negative", name);
      }
      option.text = ScalarToText({info->type}, *value);
    }
    table.options[name] = std::move(option);
  }
  const std::int64_t ttl = IntegerOption(table, "default_time_to_live");
  if (ttl > kTtlMax)
    return Refuse(Code::kConfiguration, "default_time_to_live must be at most {}", kTtlMax);
  if (ttl > 0 && table.has_counters()) {
    return Invalid("Cannot set default_time_to_live on a table with counters");
  }
  return {};
}

CqlResult<KeyspaceOptions> ParseKeyspaceOptions(const ast::Options& options) {
  KeyspaceOptions parsed;
  for (const auto& [name, option] : options) {
    const auto flag = ParseScalar({TypeId::kBoolean}, option.text);
    if (name == "replication" && option.map) {
      COT_TRY(ParseReplication(*option.map, parsed));
    } else if (name == "durable_writes" && flag) {
      parsed.durable_writes = flag->front() != 0;
    } else {
      return Refuse(Code::kSyntax, "Unknown property or invalid value: '{}'", name);
    }
  }
  return parsed;
}

Map SimpleReplication(std::uint32_t replicas) {
  return {{"class", std::string(kLocatorPackage) + "SimpleStrategy"},
          {"replication_factor", std::to_string(replicas)}};
}

}  // namespace coterie::cql
