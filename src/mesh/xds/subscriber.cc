#include "mesh/xds/subscriber.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>
#include <utility>
#include "base/assert.h"
#include "mesh/mutants.h"

namespace coterie::xds {
namespace {

constexpr std::size_t kRejectionBytesMax = 2048;
constexpr Duration kRejectionRetry = 10s;
constexpr std::size_t kServerListenersMax = 64;

bool Holds(const Resources& resources, const ResourcePtr& resource) {
  const auto found = resources.find(resource->name);
  return found != resources.end() &&
         (found->second == resource || found->second->bytes == resource->bytes);
}

void AddResource(Resources& resources, Resource resource) {
  ResourcePtr& slot = resources[resource.name];
  if (slot == nullptr || slot->bytes != resource.bytes)
    slot = std::make_shared<Resource>(std::move(resource));
}

std::set<std::string> Referenced(const Resources& resources, std::string Resource::* field,
                                 std::set<std::string> names = {}) {
  for (const auto& [name, resource] : resources) names.insert((*resource).*field);
  names.erase("");
  return names;
}

Status CheckNames(Type type, const DiscoveryRequest& request) {
  if (request.resource_names_size() > Subscriber::kNamesMax)
    return Fail(ErrorCode::kInvalidArgument, "A request may name at most 4,096 resources.");
  for (const std::string& name : request.resource_names()) {
    if (name.size() > Subscriber::kNameBytesMax)
      return Fail(ErrorCode::kInvalidArgument, "The name of a resource has at most 256 bytes.");
    if (type == kSecret && name != kIdentitySecret && name != kTrustSecret)
      return Fail(ErrorCode::kPermissionDenied,
                  "A proxy can request only its own service's secrets, 'identity' and 'trust'.");
  }
  return Ok();
}

}  // namespace

Subscriber::Subscriber(ResourceCache& cache, Workload workload)
    : cache_(cache), workload_(std::move(workload)) {
  for (const Workload::Upstream& upstream : workload_.upstreams)
    upstreams_.insert(upstream.service);
  for (const auto& [host, service] : workload_.exposed) upstreams_.insert(service);
}

// A version is the registry's index. That of an Envoy's clusters also lists those that cannot be
// told from its bootstrap, so that the next node knows which to keep.
void Subscriber::Resume(Type type, std::string_view version) {
  resumed_from_ = std::max(resumed_from_, text::ParseUnsigned(text::Cut(version, ',')).value_or(0));
  if (type != kCluster || !is_envoy() || COT_MESH_MUTANT(kForgetOnReconnect)) return;
  for (int i = 0; i < kNamesMax && !version.empty(); ++i)
    inherited_.emplace(text::Cut(version, ',').substr(0, kNameBytesMax));
}

Status Subscriber::OnRequest(const DiscoveryRequest& request) {
  const Result<Type> type = ParseTypeUrl(request.type_url());
  COT_TRY(type);
  COT_TRY(CheckNames(*type, request));
  Subscription& state = types_[*type];
  if (!std::exchange(state.requested, true)) Resume(*type, request.version_info());
  if (!state.nonce.empty() && request.response_nonce() == state.nonce) {
    if (request.has_error_detail()) {
      const std::string_view url = TypeUrlOf(*type);
      state.rejection = fmt::format("{}: {}", url.substr(url.rfind('.') + 1),
                                    request.error_detail().message().substr(0, kRejectionBytesMax));
    } else {
      if (IsComplete(*type)) state.accepted.clear();
      for (auto& [name, resource] : state.in_flight) state.accepted[name] = std::move(resource);
      state.rejection.clear();
    }
    state.in_flight.clear();
    state.nonce.clear();
  }
  if (is_envoy() && IsComplete(*type)) return Ok();  // a wildcard subscription
  std::set<std::string> names(request.resource_names().begin(), request.resource_names().end());
  if (names == state.names) return Ok();
  state.names = std::move(names);
  for (Resources* const resources : {&state.sent, &state.accepted, &state.in_flight})
    std::erase_if(*resources, [&](const auto& one) { return !state.names.contains(one.first); });
  if (*type == kListener) own_index_ = 0;
  return Ok();
}

void Subscriber::SetSecret(Resource secret) { AddResource(own_[kSecret], std::move(secret)); }

bool Subscriber::Hides(const std::string& service) {
  if (!readable_ || !mesh::IsServiceName(service) || readable_(service)) return false;
  hidden_.insert(service);
  return true;
}

void Subscriber::RebuildOwn() {
  const mesh::Registry& registry = cache_.registry();
  const RegistryOf registry_of = [this](const std::string& service) -> const mesh::Registry& {
    return Hides(service) ? cache_.empty_registry() : cache_.registry();
  };
  hidden_.clear();
  for (const std::string& service : upstreams_) Hides(service);
  const std::uint64_t built = std::exchange(own_index_, registry.index());
  if (std::exchange(hidden_upstreams_, hidden_) == hidden_ &&
      !registry.ChangedSince(built, mesh::kConfigTopic) &&
      !(workload_.sidecar && registry.ChangedSince(built, mesh::CallersPrefix(workload_.service))))
    return;
  Resources& listeners = own_[kListener];
  if (!is_envoy()) listeners.clear();
  for (const std::string& name : types_[kListener].names) {
    if (!name.starts_with(kServerListener) || listeners.size() == kServerListenersMax) continue;
    if (const auto address = ParseSocketAddress(name.substr(kServerListener.size())))
      AddResource(listeners, BuildInboundListener(registry, workload_, name, *address));
  }
  if (workload_.sidecar) {
    AddResource(listeners,
                BuildInboundListener(registry, workload_, "@inbound", workload_.sidecar->listen));
    AddResource(own_[kCluster], BuildApplicationCluster(registry, workload_));
  }
  if (workload_.sidecar || (!is_envoy() && !listeners.empty()))
    AddResource(own_[kRoute], BuildInboundRoute(registry, workload_));
  for (const Workload::Upstream& upstream : workload_.upstreams)
    AddResource(listeners,
                BuildUpstreamListener(registry_of(upstream.service), workload_.service, upstream));
  if (workload_.gateway) {
    AddResource(listeners, BuildGatewayListener(workload_));
    AddResource(own_[kRoute], BuildGatewayRoute(registry_of, workload_));
  }
}

ResourcePtr Subscriber::Find(Type type, const std::string& name) {
  if (const auto own = own_[type].find(name); own != own_[type].end()) return own->second;
  if (type == kSecret || name.starts_with(kServerListener)) return nullptr;
  return Hides(ServiceOf(name)) ? cache_.GetHidden(type, name, workload_)
                                : cache_.Get(type, name, workload_);
}

Result<Resources> Subscriber::FindAll(Type type, const std::set<std::string>& names) {
  Resources resources;
  std::size_t bytes = 0;
  for (const std::string& name : names) {
    ResourcePtr resource = Find(type, name);
    if (resource == nullptr) continue;
    bytes += resource->bytes.size();
    if (bytes > kResponseBytesMax)
      return Fail(ErrorCode::kTooLarge, "The subscribed resources of one type exceed 16 MiB.");
    resources.emplace_hint(resources.end(), name, std::move(resource));
  }
  return resources;
}

std::set<std::string> Subscriber::ClustersToHave(const Resources& listeners,
                                                 const Resources& routes, Instant now) {
  if (COT_MESH_MUTANT(kDropUsedCluster)) last_used_.clear();
  std::set<std::string_view> in_use;
  const auto use = [&](const Resources& resources) {
    for (const auto& [name, resource] : resources) {
      for (const std::string& cluster : resource->clusters) {
        last_used_[cluster] = now;
        in_use.insert(cluster);
      }
    }
  };
  use(listeners);
  use(routes);
  for (const Type type : {kListener, kRoute}) {
    if (COT_MESH_MUTANT(kDropUsedCluster)) break;
    use(types_[type].sent);
    use(types_[type].accepted);
  }
  for (const std::string& cluster : inherited_) last_used_[cluster] = now;
  if (HasAccepted(kListener, listeners) && HasAccepted(kRoute, routes)) inherited_.clear();
  std::erase_if(last_used_, [now](const auto& used) { return used.second + kClusterGrace < now; });
  COT_ASSERT(in_use.size() <= last_used_.size());
  has_unused_clusters_ = in_use.size() < last_used_.size();
  std::set<std::string> clusters = upstreams_;
  for (const auto& [cluster, used] : last_used_) clusters.insert(cluster);
  return clusters;
}

bool Subscriber::HasAccepted(Type type, const Resources& resources) const {
  return types_[type].nonce.empty() && std::ranges::all_of(resources, [&](const auto& one) {
           return Holds(types_[type].accepted, one.second);
         });
}

bool Subscriber::HasCluster(const std::string& name) const {
  const auto cluster = types_[kCluster].accepted.find(name);
  if (cluster == types_[kCluster].accepted.end() || !types_[kCluster].sent.contains(name))
    return false;
  const std::string& endpoints = cluster->second->endpoints;
  return endpoints.empty() || types_[kEndpoints].accepted.contains(endpoints);
}

/// Leaves out the resources that name a cluster which the client does not have yet.
void Subscriber::HoldBack(Resources& resources) const {
  if (!is_envoy() || COT_MESH_MUTANT(kRouteBeforeCluster)) return;
  std::erase_if(resources, [this](const auto& one) {
    return !std::ranges::all_of(one.second->clusters,
                                [this](const auto& name) { return HasCluster(name); });
  });
}

void Subscriber::Respond(Type type, const Resources& wanted, Instant now, const Reserve& reserve,
                         std::vector<DiscoveryResponse>& responses) {
  Subscription& state = types_[type];
  if (!state.requested || !state.nonce.empty()) return;
  COT_ASSERT(state.in_flight.empty());  // one response of a type is outstanding at most
  Resources changed;
  for (const auto& [name, resource] : wanted) {
    if (!Holds(state.sent, resource)) changed.emplace(name, resource);
  }
  const bool list_changed =
      IsComplete(type) && (!state.responded || state.sent.size() != wanted.size());
  // The cause of a rejection may pass, as when a port was in use.
  const bool retries = !state.rejection.empty() && now >= state.sent_at + kRejectionRetry;
  if (changed.empty() && !list_changed && !retries) return;
  // The client may have dropped the good resources of a response together with a bad one.
  const Resources& due = IsComplete(type) || !state.rejection.empty() ? wanted : changed;
  std::size_t bytes = 0;
  for (const auto& [name, resource] : due) bytes += resource->bytes.size();
  if (reserve && !reserve(bytes)) return;
  state.sent_at = now;
  // Envoy does not use a changed cluster until it has received the endpoints again.
  for (const auto& [name, resource] : changed) types_[kEndpoints].sent.erase(resource->endpoints);
  if (IsComplete(type)) state.sent.clear();
  state.in_flight = due;
  state.nonce = std::to_string(next_nonce_++);
  state.responded = true;
  DiscoveryResponse& response = responses.emplace_back();
  response.set_type_url(std::string(TypeUrlOf(type)));
  response.set_nonce(state.nonce);
  response.set_version_info(std::to_string(cache_.registry().index()));
  for (const auto& [name, resource] : state.in_flight) {
    state.sent[name] = resource;
    Any& any = *response.add_resources();
    any.set_type_url(response.type_url());
    any.set_value(resource->bytes);
    if (type == kCluster && is_envoy() && !upstreams_.contains(name))
      *response.mutable_version_info() += ',' + name;
  }
}

Result<std::vector<DiscoveryResponse>> Subscriber::Poll(Instant now, const Readable& readable,
                                                        const Reserve& reserve) {
  readable_ = readable;
  const auto accepted = [this](Type type) { return HasAccepted(type, wanted_[type]); };
  // Under steady change a client is never current, but it still makes progress.
  if (std::ranges::all_of(kTypes, accepted)) acknowledged_ = polled_;
  polled_ = cache_.registry().index();
  RebuildOwn();
  // What a wanted resource refers to is wanted too, even before the client has subscribed to it.
  COT_ASSIGN(wanted_[kListener],
             is_envoy() ? own_[kListener] : FindAll(kListener, types_[kListener].names));
  COT_ASSIGN(wanted_[kRoute], FindAll(kRoute, Referenced(wanted_[kListener], &Resource::route,
                                                         types_[kRoute].names)));
  COT_ASSIGN(wanted_[kCluster],
             FindAll(kCluster, is_envoy() ? ClustersToHave(wanted_[kListener], wanted_[kRoute], now)
                                          : types_[kCluster].names));
  COT_ASSIGN(wanted_[kEndpoints],
             FindAll(kEndpoints, Referenced(wanted_[kCluster], &Resource::endpoints,
                                            types_[kEndpoints].names)));
  COT_ASSIGN(wanted_[kSecret], FindAll(kSecret, types_[kSecret].names));
  std::vector<DiscoveryResponse> responses;
  for (const Type type : kTypes) {
    Resources ready = wanted_[type];
    HoldBack(ready);
    if (!IsComplete(type))
      std::erase_if(ready,
                    [&](const auto& one) { return !types_[type].names.contains(one.first); });
    if (!IsComplete(type) || ready.size() == wanted_[type].size())
      Respond(type, ready, now, reserve, responses);
    if (accepted(type)) types_[type].rejection.clear();
  }
  current_ = std::ranges::all_of(kTypes, accepted) &&
             wanted_[kSecret].size() == types_[kSecret].names.size();
  if (current_) acknowledged_ = polled_;
  return responses;
}

std::set<std::string> Subscriber::Topics() const {
  std::set<std::string> topics{mesh::kConfigTopic};
  if (wants_secrets()) topics.insert(mesh::kAuthorityKey);
  for (const auto& [name, resource] : wanted_[kEndpoints])
    topics.insert(mesh::ServicePrefix(ServiceOf(name)));
  return topics;
}

std::size_t Subscriber::size() const {
  std::size_t count = inherited_.size();
  for (const Type type : kTypes) count += std::max(wanted_[type].size(), types_[type].names.size());
  return count;
}

std::set<std::string> Subscriber::Services() const {
  std::set<std::string> services = upstreams_;
  for (const std::string& name : inherited_) services.insert(ServiceOf(name));
  for (const Type type : {kCluster, kEndpoints, kListener, kRoute}) {
    for (const std::string& name : types_[type].names)
      services.insert(name.starts_with(kServerListener) ? workload_.service : ServiceOf(name));
  }
  if (workload_.sidecar) services.insert(workload_.service);
  std::erase_if(services, std::not_fn(mesh::IsServiceName));
  return services;
}

std::set<std::string> Subscriber::Destinations() const {
  std::set<std::string> services;
  for (const auto& [name, cluster] : wanted_[kCluster]) services.insert(ServiceOf(name));
  std::erase_if(services, [this](const std::string& service) {
    return !mesh::IsServiceName(service) || hidden_.contains(service);
  });
  return services;
}

std::set<std::string> Subscriber::Incomplete() const {
  if (hidden_.empty()) return {};
  std::set<std::string> incomplete;
  for (const std::string& service : Services()) {
    const Resource route = BuildRoute(cache_.registry(), workload_, service);
    const auto is_hidden = [this](const std::string& name) {
      return hidden_.contains(ServiceOf(name));
    };
    const bool calls = !is_envoy() || upstreams_.contains(service);
    if (is_hidden(service) || (calls && std::ranges::any_of(route.clusters, is_hidden)))
      incomplete.insert(service);
  }
  return incomplete;
}

std::string Subscriber::rejection() const {
  for (const Subscription& state : types_) {
    if (!state.rejection.empty()) return state.rejection;
  }
  return "";
}

}  // namespace coterie::xds
