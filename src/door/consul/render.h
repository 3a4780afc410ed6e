#pragma once

#include <string>
#include <string_view>
#include "json/writer.h"
#include "mesh/registry.h"

// Records in Consul's JSON. Whether an empty field is null, empty or absent differs between its
// endpoints, and is kept as it is there.
namespace coterie::door::consul {

json::Object NodeJson(const mesh::Record& host, const std::string& datacenter);
json::Object AgentServiceJson(const mesh::Instance& instance);
json::Object NodeServiceJson(const mesh::Record& instance);
json::Object CatalogServiceJson(const mesh::Endpoint& endpoint, const std::string& datacenter);
json::Object CheckJson(const mesh::Record& owner, const mesh::Check& check);
json::Object HealthJson(const mesh::Endpoint& endpoint, const std::string& datacenter);
json::Object EntryJson(const mesh::Record& record);
json::Object SessionJson(const mesh::Record& record);
json::Object QueryJson(const mesh::Record& record);
json::Object EventJson(const mesh::Event& event, std::uint64_t time);
/// Requires: 16 bytes.
std::string UuidText(std::string_view bytes);

}  // namespace coterie::door::consul
