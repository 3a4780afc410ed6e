// Any text is refused as a policy and as a registration, or yields resources without a crash.
#include <cstdint>

#include "base/testing/fuzzer.h"
#include "mesh/testing/commands.h"
#include "mesh/xds/resource.h"

COT_FUZZER(mesh_policy_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  const std::string json(reinterpret_cast<const char*>(data), size);
  if (!mesh::Field::Parse(json)) return 0;
  std::ignore = mesh::testing::Registering(json);
  mesh::Registry registry;
  const auto policy = mesh::ParsePolicy(json);
  if (!policy || !mesh::testing::Commit(registry, mesh::testing::Applying(policy->service, json)))
    return 0;
  for (const auto dialect : {xds::Dialect::kEnvoy, xds::Dialect::kGrpc}) {
    xds::Workload workload;
    workload.dialect = dialect;
    workload.service = "caller";
    for (const std::string& cluster : xds::BuildRoute(registry, workload, policy->service).clusters)
      xds::BuildCluster(registry, workload, cluster);
  }
  return 0;
}
