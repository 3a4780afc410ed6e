// Declarations as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <cstdint>
#include <limits>
#include <utility>

#include "base/utf8.h"
#include "door/admin/cluster_json.h"
#include "door/admin/declarations.h"
#include "door/admin/reply.h"
#include "keyspace/data_model.h"
#include "keyspace/placement_rules.h"
#include "keyspace/redis_database.h"
#include "node/control/shard_limit.h"

namespace coterie::door::admin {
namespace {

using simdjson::dom::element;

constexpr std::size_t kBodyBytesMax = 64u << 10;

Result<std::string_view> TextOf(const element& value, std::string_view name) {
  std::string_view text;
  if (value.get(text) == simdjson::SUCCESS) return text;
  return Bad(fmt::format("'{}' must be a text.", name));
}

Status SetNumber(const element& value, std::string_view name, std::uint32_t& field) {
  std::uint64_t number = 0;
  if (value.get(number) != simdjson::SUCCESS ||
      number > std::numeric_limits<std::uint32_t>::max()) {
    return Bad(fmt::format("'{}' must be a whole number from 0.", name));
  }
  field = static_cast<std::uint32_t>(number);
  return Ok();
}

Status SetRedisDatabase(const element& value, std::uint32_t& field) {
  std::string_view text;
  if (value.is_null() || (value.get(text) == simdjson::SUCCESS && text == "none")) {
    field = keyspace::kNoRedisDatabase;
    return Ok();
  }
  if (SetNumber(value, "redis_database", field) && field != keyspace::kNoRedisDatabase) return Ok();
  return Bad(fmt::format("'redis_database' must be a number from 0 to {}, or none.",
                         keyspace::kRedisDatabaseMax));
}

Status SetDataCenters(const element& value, keyspace::Promise& promise) {
  const auto bad = [] {
    return Bad("'data_centers' must be a list of objects with a name and replicas.");
  };
  simdjson::dom::array entries;
  if (value.get(entries) != simdjson::SUCCESS) return bad();
  promise.data_centers.clear();
  for (const element entry : entries) {
    std::string_view name;
    element replicas;
    if (entry["name"].get(name) != simdjson::SUCCESS ||
        entry["replicas"].get(replicas) != simdjson::SUCCESS)
      return bad();
    COT_TRY(SetNumber(replicas, "replicas", promise.data_centers[std::string(name)]));
  }
  return Ok();
}

/// A part of a placement in the text form of its flag. It may also be null, or a list as in
/// responses.
Result<std::string> PlacementTextOf(const element& value, std::string_view name) {
  if (value.is_null()) return std::string();
  simdjson::dom::array items;
  if (value.get(items) != simdjson::SUCCESS) {
    COT_ASSIGN(const std::string_view text, TextOf(value, name));
    return std::string(text);
  }
  std::string list;
  for (const element item : items) {
    if (!list.empty()) list += ',';
    std::string_view data_center;
    std::uint64_t replicas = 0;
    if (item.get(data_center) == simdjson::SUCCESS && !data_center.empty() &&
        data_center != keyspace::kNoDataCenter) {
      list += data_center;
    } else if (item["name"].get(data_center) == simdjson::SUCCESS &&
               item["replicas"].get(replicas) == simdjson::SUCCESS) {
      list += fmt::format("{}={}", data_center, replicas);
    } else {
      return Bad(fmt::format("'{}' must be a list of data centers.", name));
    }
  }
  return list;
}

Status SetMember(std::string_view name, const element& value, keyspace::Promise& promise) {
  if (name == "replicas") return SetNumber(value, name, promise.replicas);
  if (name == "read") return SetNumber(value, name, promise.read);
  if (name == "write") return SetNumber(value, name, promise.write);
  if (name == "shards") return SetNumber(value, name, promise.shards);
  if (name == "redis_database") return SetRedisDatabase(value, promise.redis_database);
  if (name == "copies") return SetNumber(value, name, promise.copies);
  if (name == "data_centers") return SetDataCenters(value, promise);
  if (name == "confine_to" || name == "leaders_in" || name == "non_voters") {
    COT_ASSIGN(const std::string text, PlacementTextOf(value, name));
    if (name == "confine_to") return keyspace::SetConfinedTo(promise.placement, text);
    return name == "leaders_in" ? keyspace::SetLeadersIn(promise.placement, text)
                                : keyspace::SetNonVoters(promise.placement, text);
  }
  if (name == "split_at") {
    simdjson::dom::array keys;
    if (value.get(keys) != simdjson::SUCCESS) return Bad("'split_at' must be a list of texts.");
    for (const element key : keys) {
      COT_ASSIGN(const std::string_view text, TextOf(key, name));
      promise.split_at.emplace_back(text);
    }
    return Ok();
  }
  if (name == "partition" || name == "model") {
    COT_ASSIGN(const std::string_view text, TextOf(value, name));
    COT_ASSIGN(promise.partition,
               name == "model" ? keyspace::ParseDataModel(text) : keyspace::ParsePartition(text));
    return Ok();
  }
  if (name == "ack" || name == "on_timeout") {
    COT_ASSIGN(const std::string_view text, TextOf(value, name));
    if (name == "ack") {
      COT_ASSIGN(promise.ack, keyspace::ParseAck(text));
    } else {
      COT_ASSIGN(promise.on_timeout, keyspace::ParseOnTimeout(text));
    }
    return Ok();
  }
  if (name == "name" || name == "replication" || name == "conflict" || name == "durability") {
    COT_ASSIGN(const std::string_view text, TextOf(value, name));
    if (name == "name") promise.name = text;
    if (name == "replication") {
      COT_ASSIGN(promise.replication, keyspace::ParseReplication(text));
    }
    if (name == "conflict") {
      COT_ASSIGN(promise.conflict, keyspace::ParseConflict(text));
    }
    if (name == "durability") {
      COT_ASSIGN(promise.durability, keyspace::ParseDurability(text));
    }
    return Ok();
  }
  return Bad(fmt::format("A keyspace has no '{}'.", utf8::Prefix(name, 64)));
}

}  // namespace

Result<std::map<std::string, std::string, std::less<>>> ParseTexts(std::string_view body) {
  return ParseTexts(body, kBodyBytesMax);
}

Result<std::map<std::string, std::string, std::less<>>> ParseTexts(std::string_view body,
                                                                   std::size_t bytes_max) {
  if (body.size() > bytes_max)
    return Bad(fmt::format("The request body exceeds the limit of {} bytes.", bytes_max));
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS) {
    return Bad("The body must be a JSON object.");
  }
  std::map<std::string, std::string, std::less<>> texts;
  for (const auto& [name, value] : members) {
    COT_ASSIGN(const std::string_view text, TextOf(value, name));
    texts.insert_or_assign(std::string(name), std::string(text));
  }
  return texts;
}

Result<Declaration> ParseDeclaration(std::string_view body, keyspace::Promise base) {
  const std::size_t bytes_max =
      body.contains("\"split_at\"") ? node::kDeclarationBytesMax : kBodyBytesMax;
  if (body.size() > bytes_max)
    return Bad(fmt::format("The declaration is too long: the limit is {} bytes.", bytes_max));
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS) {
    return Bad("The body must be a JSON object.");
  }
  Declaration declared{.promise = std::move(base)};
  if (element ack; members["ack"].get(ack) == simdjson::SUCCESS) {
    declared.promise.copies = 0;  // these belong to the ack that was
    declared.promise.on_timeout = keyspace::OnTimeout::kBlock;
  }
  for (const auto& [name, value] : members) {
    if (name == "read_level") {
      COT_ASSIGN(const std::string_view level, TextOf(value, name));
      declared.read_level = level;
      continue;
    }
    if (name == "redis_database") declared.names_database = true;
    if (name == "replicas") declared.promise.default_replicas = false;
    COT_TRY(SetMember(name, value, declared.promise));
  }
  return declared;
}

}  // namespace coterie::door::admin
