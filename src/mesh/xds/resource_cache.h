#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include "mesh/xds/resource.h"

namespace coterie::xds {

/// The resources that are the same for all subscribers of a service or a site, built once for each
/// change. It keeps only those that a subscriber holds.
class ResourceCache {
 public:
  /// `registry` outlives it.
  explicit ResourceCache(const mesh::Registry& registry) : registry_(registry) {}
  const mesh::Registry& registry() const { return registry_; }

  /// As of the registry's index. Every service name has resources, so that a client can start
  /// before its server. Null: the name is not that of a service. Requires: not a secret.
  ResourcePtr Get(Type type, const std::string& name, const Workload& workload);

  /// What Get would return if the registry were empty.
  ResourcePtr GetHidden(Type type, const std::string& name, const Workload& workload) const;
  const mesh::Registry& empty_registry() const { return empty_; }

 private:
  struct Entry {
    std::weak_ptr<const Resource> resource;
    std::uint64_t index = 0;  // up to which it is known to be current
  };
  static Resource Build(const mesh::Registry& registry, Type type, const std::string& name,
                        const Workload& workload);

  const mesh::Registry& registry_;
  mesh::Registry empty_;
  std::map<std::tuple<Type, Dialect, std::string, std::string>, Entry, std::less<>> entries_;
  std::size_t sweep_at_ = 0;
};

}  // namespace coterie::xds
