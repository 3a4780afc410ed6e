#include "mesh/xds/resource_cache.h"

#include <utility>

namespace coterie::xds {

Resource ResourceCache::Build(const mesh::Registry& registry, Type type, const std::string& name,
                              const Workload& workload) {
  if (type == kCluster) return BuildCluster(registry, workload, name);
  if (type == kEndpoints) return BuildEndpoints(registry, name, workload.site);
  return type == kRoute ? BuildRoute(registry, workload, name) : BuildClientListener(name);
}

ResourcePtr ResourceCache::GetHidden(Type type, const std::string& name,
                                     const Workload& workload) const {
  return std::make_shared<Resource>(Build(empty_, type, name, workload));
}

ResourcePtr ResourceCache::Get(Type type, const std::string& name, const Workload& workload) {
  if (entries_.size() > sweep_at_) {
    std::erase_if(entries_, [](const auto& entry) { return entry.second.resource.expired(); });
    sweep_at_ = (2 * entries_.size()) + 1024;
  }
  Entry& entry = entries_[{type, workload.dialect, name,
                           type == kEndpoints ? workload.site : workload.service}];
  ResourcePtr resource = entry.resource.lock();
  if (resource != nullptr && entry.index == registry_.index()) return resource;
  const std::string service = ServiceOf(name);
  if (!mesh::IsServiceName(service)) return nullptr;
  if (resource == nullptr || registry_.ChangedSince(entry.index, mesh::kConfigTopic) ||
      (type == kEndpoints && registry_.ChangedSince(entry.index, mesh::ServicePrefix(service)))) {
    Resource built = Build(registry_, type, name, workload);
    if (resource == nullptr || resource->bytes != built.bytes)
      resource = std::make_shared<Resource>(std::move(built));
  }
  entry = {resource, registry_.index()};
  return resource;
}

}  // namespace coterie::xds
