#include "mesh/xds/subscriber.h"
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <algorithm>
#include <deque>
#include <set>
#include "base/random.h"
#include "mesh/testing/commands.h"
#include "mesh/xds/testing/model_proxy.h"

namespace coterie::xds {
namespace {

/// One proxy, with the messages that are on their way, and a map as the model of the registry.
struct Interleaving {
  void Reconnect() {
    const std::vector<DiscoveryRequest> first = proxy.Connect();
    requests.assign(first.begin(), first.end());
    responses.clear();
    subscriber.emplace(cache, *Workload::Parse(first.front().node()));
    due = true;
  }

  void Change() {
    const std::uint32_t port = random.Between(1, 9);
    const std::uint64_t tag = random.Below(4);
    mesh::Command command = mesh::testing::OnAgent();
    if (random.Chance(0.3)) {
      routed = tag;
      command = mesh::testing::Applying(
          "web",
          fmt::format(
              R"({{"service":"web","split":[{{"tag":"{}"}}],"retry_budget":{{"percent":{}}}}})",
              tag, port / 5));
    } else if (tags.erase(port) != 0) {
      command.mutable_deregistration()->set_instance(std::to_string(port));
    } else {
      tags[port] = tag;
      command = mesh::testing::Registering(
          fmt::format(R"({{"Name":"web","ID":"{0}","Port":{0},"Tags":["{1}"]}})", port, tag));
    }
    ASSERT_TRUE(mesh::testing::Commit(registry, command));
  }

  void Step() {
    now += 1s * random.Between(0, 20);
    if (!requests.empty() && random.Chance(0.6)) {
      ASSERT_TRUE(subscriber->OnRequest(requests.front()));
      requests.pop_front();
      due = true;
    }
    if (!responses.empty() && random.Chance(0.6)) {
      std::ranges::copy(proxy.Receive(responses.front()), std::back_inserter(requests));
      responses.pop_front();
    }
    if (!on_demand) {
      std::ranges::copy(*subscriber->Poll(now), std::back_inserter(responses));
      return;
    }
    for (const std::string& topic : subscriber->Topics())
      due = due || registry.ChangedSince(polled, topic);
    if (!std::exchange(due, false) && !subscriber->has_timers()) return;
    polled = registry.index();
    const auto reserve = [this](std::size_t) {
      const bool fits = random.Chance(0.7);
      due = due || !fits;
      return fits;
    };
    std::ranges::copy(*subscriber->Poll(now, {}, reserve), std::back_inserter(responses));
  }

  std::set<std::uint32_t> Expected() const {
    std::set<std::uint32_t> ports;
    for (const auto& [port, tag] : tags) {
      if (routed.value_or(tag) == tag) ports.insert(port);
    }
    return ports;
  }

  Random random;
  mesh::Registry registry{};
  ResourceCache cache{registry};
  std::optional<Subscriber> subscriber{};
  testing::ModelProxy proxy{};
  std::deque<DiscoveryRequest> requests{};
  std::deque<DiscoveryResponse> responses{};
  Instant now{};
  std::map<std::uint32_t, std::uint64_t> tags{};
  std::optional<std::uint64_t> routed{};
  bool on_demand = false;  // it polls as a stream does, and is sometimes short of memory
  bool due = true;
  std::uint64_t polled = 0;
};

// However changes, messages and reconnections interleave: a route never lacks its cluster, a proxy
// that is called current is current, and in the end it is.
TEST(MeshSubscriber, MakesBeforeItBreaks) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Interleaving run{Random(seed)};
    run.Reconnect();
    for (int step = 0; step < 500; ++step) {
      if (step < 400 && run.random.Chance(0.15)) run.Change();
      if (step < 400 && run.random.Chance(0.02)) run.Reconnect();
      run.Step();
      ASSERT_TRUE(run.proxy.Ports()) << "seed " << seed << " step " << step;
      ASSERT_TRUE(!run.subscriber->current() || run.proxy.Ports() == run.Expected())
          << "seed " << seed << " step " << step;
      ASSERT_LE(run.responses.size(), kTypes.size());
    }
    ASSERT_EQ(run.subscriber->acknowledged(), run.registry.index()) << "seed " << seed;
  }
}

// A subscriber that is polled only for its topics, requests and timers misses no change.
TEST(MeshSubscriber, TopicsCoverAllThatConcernsIt) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Interleaving run{.random = Random(seed), .on_demand = true};
    run.Reconnect();
    for (int step = 0; step < 500; ++step) {
      if (step < 400 && run.random.Chance(0.05)) run.Change();
      run.Step();
      ASSERT_TRUE(run.proxy.Ports()) << "seed " << seed << " step " << step;
      ASSERT_TRUE(!run.subscriber->current() || run.proxy.Ports() == run.Expected())
          << "seed " << seed << " step " << step;
    }
    ASSERT_TRUE(run.subscriber->current() && !run.subscriber->has_timers()) << "seed " << seed;
  }
}

}  // namespace

}  // namespace coterie::xds
