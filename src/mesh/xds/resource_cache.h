#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include "mesh/xds/resource.h"

namespace coterie::xds {

/// The resources that are the same for many subscribers, built once for each change. It keeps only
/// those that a subscriber holds.
class ResourceCache {
 public:
  /// `registry` outlives it.
  explicit ResourceCache(const mesh::Registry& registry) : registry_(registry) {}
  const mesh::Registry& registry() const { return registry_; }

  /// As of the registry's index. Every service name has resources, so that a client can start
  /// before its server. Null: the name is not that of a service. Requires: not a secret.
  ResourcePtr Get(Type type, const std::string& name, const Workload& workload);

 private:
  struct Entry {
    std::weak_ptr<const Resource> resource;
    std::uint64_t index = 0;  // up to which it is known to be current
  };
  Resource Build(Type type, const std::string& name, const Workload& workload) const;

  const mesh::Registry& registry_;
  std::map<std::tuple<Type, Dialect, std::string, std::string>, Entry, std::less<>> entries_;
  std::size_t sweep_at_ = 0;
};

}  // namespace coterie::xds
