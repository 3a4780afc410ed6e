#include "mesh/xds/delta.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/random.h"

namespace coterie::xds {
namespace {

using Contents = std::map<std::string, std::string>;

DiscoveryResponse ClustersResponse(const Contents& clusters) {
  DiscoveryResponse response;
  response.set_type_url(std::string(TypeUrlOf(kCluster)));
  response.set_version_info("7,a");
  for (const auto& [name, bytes] : clusters) response.add_resources()->set_value(bytes);
  return response;
}

/// Each is an Any, whose first field serves as the name.
Contents DrawClusters(Random& random) {
  Contents clusters;
  for (const char* const name : {"a", "b", "c", "d"}) {
    Any cluster;
    cluster.set_type_url(name);
    cluster.set_value(std::to_string(random.Below(2)));
    if (random.Chance(0.7)) clusters[name] = cluster.SerializeAsString();
  }
  return clusters;
}

struct DeltaClient {
  /// Applies each change with that chance, and returns how many were needless.
  int Apply(const DeltaDiscoveryResponse& response, Random& random, double chance) {
    int needless = 0;
    for (const auto& item : response.resources()) {
      if (!random.Chance(chance)) continue;
      needless += clusters[item.name()] == item.resource().value() ? 1 : 0;
      clusters[item.name()] = item.resource().value();
      versions[item.name()] = item.version();
    }
    for (const std::string& name : response.removed_resources()) {
      if (random.Chance(chance)) needless += clusters.erase(name) == 0 ? 1 : 0;
    }
    return needless;
  }

  DeltaDiscoveryRequest Request() {
    DeltaDiscoveryRequest request;
    request.set_type_url(std::string(TypeUrlOf(kCluster)));
    for (const auto& [name, bytes] : clusters) {
      auto& known = *request.add_initial_resource_versions();
      known.set_name(name);
      known.set_version(versions[name]);
    }
    return request;
  }

  Contents clusters;
  Contents versions;
};

TEST(MeshDelta, SendsExactlyTheChangesAcrossRejectionsAndReconnections) {
  Random random(1);
  DeltaClient client;
  DeltaTranslator translator;
  bool rejected = false;
  for (int step = 0; step < 5000; ++step) {
    DeltaDiscoveryRequest request = client.Request();
    if (random.Chance(0.1)) {
      translator = {};
      rejected = false;
    }
    if (rejected) request.mutable_error_detail();
    ASSERT_TRUE(translator.Translate(request));
    const Contents wanted = DrawClusters(random);
    const bool rejects = random.Chance(0.2);
    const int needless =
        client.Apply(translator.Translate(ClustersResponse(wanted)), random, rejects ? 0.5 : 1);
    ASSERT_TRUE(rejected || needless == 0) << step;
    ASSERT_TRUE(rejects || client.clusters == wanted) << step;
    rejected = rejects;
  }
}

TEST(MeshDelta, ResumesWithTheIndexAndTheClustersThatTheClientHas) {
  DeltaClient client{{{"a", ""}, {"b/v1", ""}}, {{"a", "12-ff"}, {"b/v1", "9-ee"}}};
  EXPECT_EQ(DeltaTranslator().Translate(client.Request())->front().version_info(), "12,a,b/v1");
}

TEST(MeshDelta, ARepeatedSubscriptionEndsTheEarlierOneFirst) {
  DeltaTranslator translator;
  DeltaDiscoveryRequest request;
  request.set_type_url(std::string(TypeUrlOf(kEndpoints)));
  request.add_resource_names_subscribe("a");
  EXPECT_EQ(translator.Translate(request)->size(), 1);
  const auto repeated = translator.Translate(request);
  EXPECT_EQ(repeated->front().resource_names_size(), 0);
  EXPECT_EQ(repeated->back().resource_names_size(), 1);
}

}  // namespace
}  // namespace coterie::xds
