#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http_call.h"
#include "server/testing/cluster.h"

namespace coterie::server::testing {

/// Whole servers in data centers. The client is close to all of them.
class DataCenterCluster : public Cluster {
 public:
  static constexpr std::uint16_t kAdminPort = 7070;
  static constexpr std::uint16_t kS3Port = 9000;

  /// `layout` has the data center of each node: "112" puts the first two in dc1.
  DataCenterCluster(std::uint64_t seed, const std::string& layout, Duration round_trip,
                    const Adjust& adjust = {})
      : Cluster(seed, static_cast<int>(layout.size()), [&](node::NodeConfig& config) {
          config.security.insecure = true;
          config.data_center = fmt::format("dc{}", layout[config.id.value - 1]);
          config.chunk_repair_delay = 5s;
          config.chunk_delete_delay = 1s;
          if (adjust) adjust(config);
        }) {
    for (const auto& [from, source] : handles()) {
      for (const auto& [to, target] : handles()) {
        if (round_trip > 0s && layout[from.value - 1] != layout[to.value - 1])
          sim().SetLink(source, target, {.delay_min = round_trip / 2, .delay_max = round_trip / 2});
      }
    }
    StartAll();
    EXPECT_TRUE(Await([&] {
      std::size_t ready = 0;
      for (const auto& [id, server] : servers()) {
        const placement::ClusterMapPtr known = server->node().control().map();
        for (const auto& [other, info] : known->nodes)
          ready +=
              !info.data_center.empty() && known->active_version == node::kNewestVersion ? 1 : 0;
      }
      return ready == layout.size() * layout.size();
    }));
  }

  /// That of the first node that runs.
  placement::ClusterMapPtr map() { return servers().begin()->second->node().control().map(); }

  /// Asks `done` every 250 ms, so it may run the simulation itself.
  bool Await(const std::function<bool()>& done, Duration limit = 120s) {
    for (Duration waited{}; waited < limit; waited += 250ms) {
      if (done()) return true;
      sim().RunFor(250ms);
    }
    return done();
  }

  /// Status 0: there was no response.
  net::HttpAnswer Call(int node, std::uint16_t port, net::HttpRequest request) {
    net::HttpAnswer answer;
    Ask([&](World& world) { return CallInto(&world, node, port, &request, &answer); });
    return answer;
  }
  /// Repeats the request while the cluster is unavailable, and returns the body of its success.
  std::string Must(int node, std::uint16_t port, const net::HttpRequest& request) {
    net::HttpAnswer answer;
    Await(
        [&] {
          answer = Call(node, port, request);
          return answer.status != 0 && answer.status < 500;
        },
        10s);
    EXPECT_EQ(answer.status / 100, 2) << request.method << ' ' << request.path << answer.body;
    return answer.body;
  }

  /// The data centers in which some node's disk has these bytes, as in "dc1 dc3".
  std::string DataCentersWith(std::string_view bytes) {
    std::set<std::string> found;
    for (const auto& [id, handle] : handles()) {
      const runtime::DiskImage& disk = sim().disk(handle);
      for (const std::string& path : disk.Files()) {
        const runtime::SimInode& file = **disk.Find(path);
        if (file.Read(0, file.size()).contains(bytes)) found.insert(config(id).data_center);
      }
    }
    std::string names;
    for (const std::string& name : found) names += (names.empty() ? "" : " ") + name;
    return names;
  }

  /// The paths of a node's fragments.
  std::vector<std::string> FragmentsOf(int node) {
    std::vector<std::string> paths = sim().disk(handles().at(NodeId(node))).Files();
    std::erase_if(paths, [](const std::string& path) {
      return !path.contains("/chunks/") || path.ends_with("/owner");
    });
    return paths;
  }

 private:
  static Task<void> CallInto(World* world, int node, std::uint16_t port,
                             const net::HttpRequest* request, net::HttpAnswer* out) {
    const runtime::Address address{fmt::format("10.0.0.{}", node), port};
    const auto answer =
        co_await net::AskHttp(*world, address, *request, world->Now() + 60s, nullptr, 8U << 20);
    *out = answer.value_or(net::HttpAnswer());
  }
};

}  // namespace coterie::server::testing
