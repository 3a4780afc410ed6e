// /mesh: instances, policies, identities and settings of the service mesh.
#include <fmt/format.h>
#include <algorithm>
#include <set>
#include <utility>
#include "door/admin/call.h"
#include "door/admin/reply.h"
#include "mesh/names.h"
#include "mesh/registration.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::admin {
namespace {

/// The catalog's node for instances that are registered here. Their IDs are unique in the cluster.
constexpr char kMeshHost[] = "coterie-mesh";

mesh::Caller MeshCaller(const Call& call) { return {*call.parts.access, call.user}; }
std::string MeshService(const Call& call) {
  return user_text::Lowercase(text::PercentDecode(call.name(), false));
}

/// Error kKeyNotFound, or kInvalidArgument if the path fits several instances.
runtime::Task<Result<mesh::Instance>> NamedInstance(const Call* call) {
  const std::string service = MeshService(*call);
  const std::string id = text::PercentDecode(call->arguments[1], false);
  const std::string host = call->QueryText("node");
  COT_CO_TRY(MeshCaller(*call).Require(access::kWrite, mesh::Object::kService, service));
  COT_CO_TRY(co_await call->parts.mesh->Sync());
  std::vector<mesh::Endpoint> found = call->parts.mesh->registry().Endpoints(service);
  std::erase_if(found, [&](const auto& one) {
    return one.instance().id() != id || (!host.empty() && one.instance().host() != host);
  });
  if (found.empty())
    co_return Fail(ErrorCode::kKeyNotFound,
                   fmt::format("Service '{}' has no instance '{}'.", service, id));
  if (found.size() > 1)
    co_return Bad(fmt::format("Several nodes have an instance '{}'; name the node.", id));
  co_return found.front().instance();
}

AsyncResponse ExecuteOnHost(const Call* call, std::string host, mesh::Command command) {
  const mesh::Caller caller = MeshCaller(*call);
  command.mutable_host()->set_name(host);
  COT_CO_ASSIGN(const mesh::Reply reply,
                co_await call->parts.mesh->Execute(&caller, std::move(command)));
  co_return JsonReply({{"index", reply.index()}});
}

/// What is valid in a policy, but probably not intended.
json::Array PolicyWarnings(const mesh::Registry& registry, const mesh::Policy& policy) {
  std::set<std::string> warnings;
  for (const mesh::Policy::Route& route : policy.routes) {
    for (const auto& [target, weight] : route.handling.split) {
      const bool delegates = target.tag.empty() && target.service != policy.service;
      if (!delegates && registry.Available(target).empty())
        warnings.insert(fmt::format("'{}' has no healthy instance.", target.name()));
    }
  }
  if ((policy.allow || !policy.deny.empty()) &&
      !std::ranges::all_of(registry.Endpoints(policy.service), &mesh::Endpoint::mutual_tls))
    warnings.insert(
        "Instances without mutual TLS do not enforce allow and deny rules; only their callers' "
        "proxies do.");
  return json::ArrayOf(warnings);
}

AsyncResponse StoreMeshPolicy(const Call* call, std::string service, std::string text) {
  const mesh::Caller caller = MeshCaller(*call);
  mesh::Command command;
  mesh::PolicyVersion& next = *command.mutable_policy();
  next.set_service(service);
  next.set_json(text);
  next.set_user(caller.user());
  next.set_time_s(call->parts.access->DateSeconds());
  COT_CO_ASSIGN(const mesh::Reply reply,
                co_await call->parts.mesh->Execute(&caller, std::move(command)));
  const mesh::Registry& registry = call->parts.mesh->registry();
  co_return JsonReply({{"service", service},
                       {"version", reply.records(0).policy().version()},
                       {"index", reply.index()},
                       {"warnings", PolicyWarnings(registry, *registry.PolicyOf(service))}});
}

std::string ReadDnsLabels(const mesh::Field& field, bool several) {
  std::string name = user_text::Lowercase(field.Text());
  if (name.ends_with('.')) name.pop_back();
  if (!mesh::IsServiceName(name) || name.contains(several ? ".." : ".") || name.ends_with('.'))
    field.Refuse("is not valid in a DNS name");
  return name;
}

}  // namespace

AsyncResponse RegisterInstance(Call* call) {
  COT_CO_ASSIGN(const mesh::Field body, mesh::Field::Parse(call->request.body));
  mesh::Command command;
  mesh::Registration& registration = *command.mutable_registration() = mesh::ReadRegistration(body);
  // A sidecar repeats its registration as its heartbeat.
  registration.set_keep_status(!body["Check"]["Status"].present());
  registration.set_replace_checks(call->Query("replace") == "true");
  if (registration.instance().address().empty()) body["Address"].Refuse("is required");
  COT_CO_TRY(body.Finish());
  call->parts.mesh->LogWarnings(body.warnings());
  command.mutable_host()->set_address("0.0.0.0");
  command.set_keep_host(true);
  co_return co_await ExecuteOnHost(call, kMeshHost, std::move(command));
}

AsyncResponse DeregisterInstance(Call* call) {
  COT_CO_ASSIGN(const mesh::Instance instance, co_await NamedInstance(call));
  mesh::Command command;
  command.mutable_deregistration()->set_instance(instance.id());
  co_return co_await ExecuteOnHost(call, instance.host(), std::move(command));
}

AsyncResponse DrainInstance(Call* call) {
  COT_CO_ASSIGN(const mesh::Instance instance, co_await NamedInstance(call));
  mesh::Command command = mesh::MaintenanceCommand(instance.id(), call->request.method == "POST",
                                                   "The instance was drained.");
  co_return co_await ExecuteOnHost(call, instance.host(), std::move(command));
}

AsyncResponse ApplyMeshPolicy(Call* call) {
  COT_CO_ASSIGN(const mesh::Policy policy, mesh::ParseNewPolicy(call->request.body));
  co_return co_await StoreMeshPolicy(call, policy.service, call->request.body);
}

AsyncResponse DeleteMeshPolicy(Call* call) { return StoreMeshPolicy(call, MeshService(*call), ""); }

AsyncResponse RollBackMeshPolicy(Call* call) {
  const std::string service = MeshService(*call);
  COT_CO_TRY(MeshCaller(*call).Require(access::kWrite, mesh::Object::kPolicy, service));
  if (call->Query("version") && !call->QueryNumber("version"))
    co_return Bad("The version must be a number.");
  COT_CO_TRY(co_await call->parts.mesh->Sync());
  const mesh::Registry& registry = call->parts.mesh->registry();
  const mesh::Record* const current = registry.Find(mesh::PolicyKey(service));
  const std::uint64_t version = call->QueryNumber("version").value_or(
      current == nullptr ? 0 : current->policy().version() - 1);
  const mesh::Record* const earlier = registry.Find(mesh::HistoryKey(service, version));
  if (earlier == nullptr)
    co_return Bad(fmt::format("The history of service '{}' has no such earlier policy.", service));
  co_return co_await StoreMeshPolicy(call, service, earlier->policy().json());
}

AsyncResponse GetMeshPolicies(Call* call) {
  const std::string service = MeshService(*call);
  COT_CO_TRY(MeshCaller(*call).Require(access::kRead, mesh::Object::kService, service));
  COT_CO_TRY(co_await call->parts.mesh->Sync());
  json::Array versions;
  for (const mesh::RecordPtr& record :
       call->parts.mesh->registry().Scan(mesh::HistoryPrefix(service))) {
    const mesh::PolicyVersion& one = record->policy();
    versions.Add({{"version", one.version()},
                  {"time_s", one.time_s()},
                  {"user", json::OrNull(one.user())},
                  {"policy", json::Value::Raw(one.json())}});
  }
  co_return JsonReply({{"versions", versions}});
}

AsyncResponse IssueIdentity(Call* call) {
  const std::string service = MeshService(*call);
  COT_CO_TRY(MeshCaller(*call).Require(access::kWrite, mesh::Object::kIdentity, service));
  // A certificate is valid everywhere, and the grant may have been revoked on other nodes.
  COT_CO_TRY(call->parts.access->Current());
  mesh::ControlPlane& plane = *call->parts.mesh;
  if (!plane.mirror().ready()) COT_CO_TRY(co_await plane.Sync());
  COT_CO_ASSIGN(const auto identity, co_await plane.ca().Issue(service));
  co_return JsonReply({{"spiffe_id", mesh::SpiffeId(service)},
                       {"certificate", identity->pair.certificate},
                       {"key", identity->pair.key},
                       {"roots", plane.ca().Roots()},
                       {"expires_s", identity->issued_s + identity->lifetime_s}});
}

AsyncResponse RotateWorkloadCa(Call* call) {
  COT_CO_TRY(co_await call->parts.mesh->ca().Rotate(call->Query("revoke") == "true"));
  co_return JsonReply({{"index", call->parts.mesh->registry().index()}});
}

AsyncResponse GetMeshSettings(Call* call) {
  COT_CO_TRY(co_await call->parts.mesh->Sync());
  const mesh::Settings& settings = call->parts.mesh->registry().settings();
  co_return JsonReply(
      {{"default", settings.default_deny() ? "deny" : "allow"},
       {"certificate_lifetime", fmt::format("{}s", settings.certificate_lifetime_s())},
       {"datacenter", settings.datacenter()},
       {"dns_domain", settings.dns_domain()},
       {"dns_ttl", fmt::format("{}s", settings.dns_ttl_s())},
       {"failed_agent", settings.fails_with_agent() ? "critical" : "ignore"},
       {"index", call->parts.mesh->registry().index()}});
}

AsyncResponse ChangeMeshSettings(Call* call) {
  COT_CO_ASSIGN(const mesh::Field body, mesh::Field::Parse(call->request.body));
  body.Only(
      {"default", "certificate_lifetime", "datacenter", "dns_domain", "dns_ttl", "failed_agent"});
  mesh::Command command;
  mesh::Settings& settings = *command.mutable_settings();
  if (!body["default"].Text().empty())
    settings.set_default_deny(body["default"].Choice({"allow", "deny"}) == 1);
  if (const mesh::Field lifetime = body["certificate_lifetime"]; lifetime.present()) {
    settings.set_certificate_lifetime_s(lifetime.Milliseconds() / 1000);
    if (settings.certificate_lifetime_s() < 10) lifetime.Refuse("must be at least 10s");
  }
  if (body["datacenter"].present())
    settings.set_datacenter(ReadDnsLabels(body["datacenter"], false));
  if (body["dns_domain"].present())
    settings.set_dns_domain(ReadDnsLabels(body["dns_domain"], true));
  if (body["dns_ttl"].present()) settings.set_dns_ttl_s(body["dns_ttl"].Milliseconds() / 1000);
  if (const mesh::Field failed = body["failed_agent"]; failed.present())
    settings.set_fails_with_agent(failed.Choice({"ignore", "critical"}) == 1);
  COT_CO_TRY(body.Finish());
  COT_CO_TRY(co_await call->parts.mesh->writer().Submit(std::move(command)));
  co_return co_await GetMeshSettings(call);
}

}  // namespace coterie::door::admin
