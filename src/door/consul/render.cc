#include "door/consul/render.h"

#include <utility>
#include "base/coding.h"
#include "security/base64.h"

namespace coterie::door::consul {
namespace {

json::Object LabelsJson(const mesh::Labels& labels) {
  json::Object object;
  for (const mesh::Label& label : labels) object.Add(label.name(), label.value());
  return object;
}

json::Value LabelsOrNull(const mesh::Labels& labels) {
  return labels.empty() ? json::Value() : LabelsJson(labels);
}

json::Object WeightsJson(const mesh::Instance& instance) {
  return {{"Passing", instance.passing_weight()}, {"Warning", instance.warning_weight()}};
}

json::Value NoProxy() {
  return json::Object{{"MeshGateway", json::Object()}, {"Expose", json::Object()}};
}

void AddTaggedAddresses(json::Object& object, std::string_view name,
                        const mesh::Instance& instance) {
  if (instance.tagged_addresses().empty()) return;
  json::Object addresses;
  for (const mesh::Label& label : instance.tagged_addresses())
    addresses.Add(label.name(), json::Object{{"Address", label.value()}, {"Port", label.port()}});
  object.Add(name, addresses);
}

json::Object WithIndexes(json::Object object, const auto& record) {
  object.Add({{"CreateIndex", record.create_index()}, {"ModifyIndex", record.modify_index()}});
  return object;
}

json::Object HostFields(const mesh::Host& host, const std::string& datacenter,
                        std::string_view meta) {
  return {{"ID", host.id()},
          {"Node", host.name()},
          {"Address", host.address()},
          {"Datacenter", datacenter},
          {"TaggedAddresses", LabelsOrNull(host.tagged_addresses())},
          {meta, LabelsOrNull(host.meta())}};
}

json::Object InstanceFields(const mesh::Instance& instance, const json::Value& meta) {
  json::Object object{{"ID", instance.id()},
                      {"Service", instance.service()},
                      {"Tags", json::ArrayOf(instance.tags())},
                      {"Address", instance.address()},
                      {"Meta", meta},
                      {"Port", instance.port()},
                      {"Weights", WeightsJson(instance)},
                      {"EnableTagOverride", instance.tag_override()}};
  AddTaggedAddresses(object, "TaggedAddresses", instance);
  return object;
}

}  // namespace

json::Object NodeJson(const mesh::Record& host, const std::string& datacenter) {
  return WithIndexes(HostFields(host.host(), datacenter, "Meta"), host);
}

json::Object AgentServiceJson(const mesh::Instance& instance) {
  return InstanceFields(instance, LabelsJson(instance.meta()));
}

json::Object NodeServiceJson(const mesh::Record& instance) {
  json::Object object =
      InstanceFields(instance.instance(), LabelsOrNull(instance.instance().meta()));
  object.Add({{"Proxy", NoProxy()}, {"Connect", json::Object()}});
  return WithIndexes(std::move(object), instance);
}

json::Object CatalogServiceJson(const mesh::Endpoint& endpoint, const std::string& datacenter) {
  const mesh::Instance& instance = endpoint.instance();
  json::Object object = HostFields(endpoint.host->host(), datacenter, "NodeMeta");
  object.Add({{"ServiceKind", ""},
              {"ServiceID", instance.id()},
              {"ServiceName", instance.service()},
              {"ServiceTags", json::ArrayOf(instance.tags())},
              {"ServiceAddress", instance.address()},
              {"ServiceWeights", WeightsJson(instance)},
              {"ServiceMeta", LabelsJson(instance.meta())},
              {"ServicePort", instance.port()},
              {"ServiceEnableTagOverride", instance.tag_override()},
              {"ServiceProxy", NoProxy()},
              {"ServiceConnect", json::Object()}});
  AddTaggedAddresses(object, "ServiceTaggedAddresses", instance);
  return WithIndexes(std::move(object), *endpoint.record);
}

json::Object CheckJson(const mesh::Record& owner, const mesh::Check& check) {
  const mesh::Probe::Type type = check.probe().type();
  // The definition is left out, since its headers may hold credentials.
  return WithIndexes(
      {{"Node", mesh::HostNameOf(owner)},
       {"CheckID", check.id()},
       {"Name", check.name()},
       {"Status", mesh::HealthName(check.status())},
       {"Notes", check.notes()},
       {"Output", check.output()},
       {"ServiceID", owner.instance().id()},
       {"ServiceName", owner.instance().service()},
       {"ServiceTags", json::ArrayOf(owner.instance().tags())},
       {"Type",
        type == mesh::Probe::NONE ? "" : user_text::Lowercase(mesh::Probe::Type_Name(type))},
       {"Definition", json::Object()}},
      check);
}

json::Object HealthJson(const mesh::Endpoint& endpoint, const std::string& datacenter) {
  json::Array checks;
  for (const mesh::Record* const owner : {endpoint.host, endpoint.record}) {
    for (const mesh::Check& check : owner->checks()) checks.Add(CheckJson(*owner, check));
  }
  return {{"Node", NodeJson(*endpoint.host, datacenter)},
          {"Service", NodeServiceJson(*endpoint.record)},
          {"Checks", checks}};
}

json::Object EntryJson(const mesh::Record& record) {
  const mesh::Entry& entry = record.entry();
  json::Object object{{"LockIndex", entry.lock_index()},
                      {"Key", entry.key()},
                      {"Flags", entry.flags()},
                      {"Value", json::OrNull(security::ToBase64(entry.value()))}};
  if (!entry.session().empty()) object.Add("Session", entry.session());
  return WithIndexes(std::move(object), record);
}

json::Object SessionJson(const mesh::Record& record) {
  const mesh::Session& session = record.session();
  json::Array service_checks = json::ArrayOf(
      session.checks() | std::views::drop(session.host_checks()),
      [](const std::string& id) { return json::Object{{"ID", id}, {"Namespace", ""}}; });
  return WithIndexes(
      {{"ID", session.id()},
       {"Name", session.name()},
       {"Node", session.host()},
       {"LockDelay", session.lock_delay_ms() * 1'000'000ULL},
       {"Behavior", session.deletes_keys() ? "delete" : "release"},
       {"TTL", session.ttl_text()},
       {"NodeChecks", json::ArrayOf(session.checks() | std::views::take(session.host_checks()))},
       {"ServiceChecks", service_checks.empty() ? json::Value() : service_checks}},
      record);
}

json::Object QueryJson(const mesh::Record& record) {
  const mesh::Query& query = record.query();
  const auto list = [](const auto& texts) {
    return texts.empty() ? json::Value() : json::ArrayOf(texts);
  };
  const json::Object service{{"Service", query.service()},
                             {"Failover", json::Object{{"NearestN", query.nearest_datacenters()},
                                                       {"Datacenters", list(query.datacenters())}}},
                             {"OnlyPassing", query.only_passing()},
                             {"IgnoreCheckIDs", list(query.ignored_checks())},
                             {"Near", query.near()},
                             {"Tags", list(query.tags())},
                             {"NodeMeta", LabelsOrNull(query.host_meta())},
                             {"ServiceMeta", LabelsOrNull(query.service_meta())},
                             {"Connect", false}};
  return {{"ID", query.id()},
          {"Name", query.name()},
          {"Session", query.session()},
          {"Token", ""},
          {"Template", json::Object{{"Type", query.is_template() ? "name_prefix_match" : ""},
                                    {"Regexp", query.pattern()},
                                    {"RemoveEmptyTags", query.remove_empty_tags()}}},
          {"Service", service},
          {"DNS", json::Object{{"TTL", query.ttl_text()}}},
          {"CreateIndex", record.create_index()},
          {"ModifyIndex", record.modify_index()}};
}

json::Object EventJson(const mesh::Event& event, std::uint64_t time) {
  return {
      {"ID", UuidText(event.id())},
      {"Name", event.name()},
      {"Payload", event.payload().empty() ? json::Value() : security::ToBase64(event.payload())},
      {"NodeFilter", event.node_filter()},
      {"ServiceFilter", event.service_filter()},
      {"TagFilter", event.tag_filter()},
      {"Version", 1},
      {"LTime", time}};
}

std::string UuidText(std::string_view bytes) {
  std::string text = Hex(bytes);
  for (const std::size_t dash : {8, 13, 18, 23}) text.insert(dash, 1, '-');
  return text;
}

}  // namespace coterie::door::consul
