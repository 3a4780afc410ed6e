// Large groups, whose members exchange messages only with their neighbors.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "membership/rings.h"
#include "membership/swim.h"

namespace coterie::membership {
namespace {

constexpr std::uint64_t kDataCenters = 3;
constexpr Duration kStep = 10ms;

std::uint64_t DataCenterOfMember(std::uint64_t id) { return id % kDataCenters; }

Rings RingsAmong(std::uint64_t size, std::uint64_t self) {
  std::vector<RingMember> members;
  for (std::uint64_t id = 1; id <= size; ++id) {
    members.push_back({NodeId(id), DataCenterOfMember(id) == DataCenterOfMember(self)});
  }
  return RingsOf(NodeId(self), members);
}

/// Members 1 to `size` in three data centers that are 80 ms apart. Time advances in steps.
class SparseGroup {
 public:
  struct Process {
    std::unique_ptr<Swim> swim;  // null: it is down
    std::uint16_t starts = 0;
    std::uint64_t received = 0;
    std::set<NodeId> declared_dead;
    std::vector<NodeId> restarted;
  };

  SparseGroup(std::uint64_t seed, std::uint64_t size) : random_(seed), processes_(size + 1) {
    for (std::uint64_t id = 1; id <= size; ++id) Start(id);
    RunFor(3s);
  }

  double loss = 0;
  std::function<bool(std::uint64_t from, std::uint64_t to)> cut;

  std::uint64_t size() const { return processes_.size() - 1; }
  Process& operator[](std::uint64_t id) { return processes_[id]; }
  void Kill(std::uint64_t id) { processes_[id].swim.reset(); }

  void Start(std::uint64_t id) {
    Process& process = processes_[id];
    process.swim = std::make_unique<Swim>(Config{.self = NodeId(id)}, random_, now_);
    std::vector<NodeId> members;
    for (std::uint64_t other = 1; other <= size(); ++other) members.emplace_back(other);
    process.swim->SetMembers(std::move(members), now_);
    process.swim->SetRings(RingsAmong(size(), id));
    process.swim->AnnounceStart(process.starts++, now_);
  }

  void RunFor(Duration span) {
    for (const Instant end = now_ + span; now_ < end; now_ += kStep) {
      for (const Flight& flight : flying_[now_]) {
        Process& to = processes_[flight.envelope.to.value];
        if (to.swim == nullptr) continue;
        ++to.received;
        to.swim->Step(flight.from, flight.envelope.message, now_);
      }
      flying_.erase(now_);
      for (std::uint64_t id = 1; id <= size(); ++id) Advance(id);
    }
  }

  /// How many beliefs of running members differ from the truth.
  std::size_t WrongBeliefs() const {
    std::size_t wrong = 0;
    for (const Process& process : processes_) {
      if (process.swim == nullptr) continue;
      for (const Member& member : process.swim->members()) {
        const bool runs = processes_[member.node.value].swim != nullptr;
        if (member.state != (runs ? State::kAlive : State::kDead)) ++wrong;
      }
    }
    return wrong;
  }

  std::uint64_t MostReceivedIn(Duration span) {
    for (Process& process : processes_) process.received = 0;
    RunFor(span);
    return std::ranges::max_element(processes_, {}, &Process::received)->received;
  }

 private:
  struct Flight {
    NodeId from;
    Envelope envelope;
  };

  void Advance(std::uint64_t id) {
    Process& process = processes_[id];
    if (process.swim == nullptr) return;
    if (process.swim->NextDeadline() <= now_) process.swim->Tick(now_);
    if (!process.swim->HasOutput()) return;
    Output output = process.swim->TakeOutput();
    for (const Member& change : output.changes) {
      if (change.state == State::kDead) process.declared_dead.insert(change.node);
    }
    for (const NodeId node : output.restarted) process.restarted.push_back(node);
    for (Envelope& envelope : output.messages) {
      EXPECT_LE(envelope.message.updates.size(), kUpdatesMax);
      const std::uint64_t to = envelope.to.value;
      if ((cut && cut(id, to)) || random_.Chance(loss)) continue;
      const Duration delay = DataCenterOfMember(id) == DataCenterOfMember(to) ? kStep : 4 * kStep;
      flying_[now_ + delay].push_back({NodeId(id), std::move(envelope)});
    }
  }

  Random random_;
  Instant now_{};
  std::vector<Process> processes_;
  std::map<Instant, std::vector<Flight>> flying_;
};

void ExpectFailuresDetected(std::uint64_t size, const std::function<bool(std::uint64_t)>& fails) {
  SparseGroup group(size, size);
  std::set<NodeId> failed;
  for (std::uint64_t id = 1; id <= size; ++id) {
    if (!fails(id)) continue;
    group.Kill(id);
    failed.emplace(id);
  }
  group.RunFor(8s);
  EXPECT_EQ(group.WrongBeliefs(), 0U);
  for (std::uint64_t id = 1; id <= size; ++id) {
    if (fails(id)) continue;
    ASSERT_EQ(group[id].declared_dead, failed) << "member " << id;
    EXPECT_LE(group[id].swim->neighbors().size(), 2 * kRings * kRingDepth);
  }
}

TEST(MemberRings, HaveTheNearestMembersOfASortedRing) {
  constexpr std::uint64_t kSize = 50;
  for (std::size_t ring = 0; ring < kRings; ++ring) {
    std::vector<std::uint64_t> order;
    for (std::uint64_t id = 1; id <= kSize; ++id) {
      if (ring != 0 || DataCenterOfMember(id) == 1) order.push_back(id);
    }
    std::ranges::sort(order, {},
                      [ring](std::uint64_t id) { return Scramble((id * kRings) + ring); });
    for (std::size_t at = 0; at < order.size(); ++at) {
      const Rings rings = RingsAmong(kSize, order[at]);
      for (std::size_t step = 1; step <= kRingDepth; ++step) {
        EXPECT_EQ(rings.at(2 * ring).at(step - 1).value, order[(at + step) % order.size()]);
        EXPECT_EQ(rings.at((2 * ring) + 1).at(step - 1).value,
                  order[(at + order.size() - step) % order.size()]);
      }
    }
  }
}

TEST(SparseSwim, IdleLoadDoesNotGrowWithTheGroup) {
  const std::uint64_t small = SparseGroup(1, 40).MostReceivedIn(10s);
  const std::uint64_t large = SparseGroup(1, 400).MostReceivedIn(10s);
  EXPECT_GT(small, 0U);
  EXPECT_LE(large, small + (small / 10));
  // Each neighbor sends a ping and an ack every two seconds.
  EXPECT_LE(large, (2 * kRings * 10) + 2);
}

TEST(SparseSwim, AllLearnOfManyFailures) {
  ExpectFailuresDetected(200, [](std::uint64_t id) { return id % 4 == 0; });
}

TEST(SparseSwim, AllLearnOfALostDataCenter) {
  ExpectFailuresDetected(150, [](std::uint64_t id) { return DataCenterOfMember(id) == 0; });
}

TEST(SparseSwim, AThousandLearnOfFiftyFailures) {
  ExpectFailuresDetected(1000, [](std::uint64_t id) { return id % 20 == 0; });
}

TEST(SparseSwim, AThousandLearnOfALostDataCenter) {
  ExpectFailuresDetected(1000, [](std::uint64_t id) { return DataCenterOfMember(id) == 0; });
}

TEST(SparseSwim, AllLearnOfARestartThatNoProbeNoticed) {
  SparseGroup group(2, 100);
  group.Kill(9);
  group.RunFor(8s);
  for (std::size_t restarts = 1; restarts <= 2; ++restarts) {
    group.Start(7);
    group.RunFor(1s);
    for (std::uint64_t id = 1; id <= group.size(); ++id) {
      if (id == 7 || id == 9) continue;
      ASSERT_EQ(group[id].restarted, std::vector(restarts, NodeId(7))) << "member " << id;
    }
  }
  // The new process learns of the earlier failure, although that is no longer news.
  group.RunFor(7s);
  EXPECT_EQ(group.WrongBeliefs(), 0U);
}

TEST(SparseSwim, AHealedPartitionKillsNoMemberOfTheOwnSide) {
  SparseGroup group(3, 90);
  const auto apart = [](std::uint64_t a, std::uint64_t b) {
    return (DataCenterOfMember(a) == 0) != (DataCenterOfMember(b) == 0);
  };
  group.cut = apart;
  group.RunFor(20s);
  EXPECT_GT(group.WrongBeliefs(), 3000U);
  group.cut = nullptr;
  group.RunFor(8s);
  EXPECT_EQ(group.WrongBeliefs(), 0U);
  for (std::uint64_t id = 1; id <= group.size(); ++id) {
    for (const NodeId dead : group[id].declared_dead) ASSERT_TRUE(apart(id, dead.value));
    EXPECT_LE(group[id].swim->neighbors().size(), 2 * kRings);
  }
}

TEST(SparseSwim, BeliefsConvergeAfterRandomFaults) {
  for (std::uint64_t seed = 1; seed <= 2; ++seed) {
    SparseGroup group(seed, 60);
    Random random(seed);
    for (int round = 0; round < 12; ++round) {
      const std::uint64_t id = 1 + random.Below(group.size());
      const std::uint64_t isolated = 1 + random.Below(group.size());
      group.loss = random.Unit() * 0.4;
      group.cut = [isolated](std::uint64_t a, std::uint64_t b) {
        return a == isolated || b == isolated;
      };
      if (random.Chance(0.5)) {
        group.Kill(id);
      } else {
        group.Start(id);
      }
      group.RunFor(kStep * random.Between(1, 600));
    }
    group.loss = 0;
    group.cut = nullptr;
    group.RunFor(20s);
    EXPECT_EQ(group.WrongBeliefs(), 0U) << "seed " << seed;
  }
}

TEST(SparseSwim, ADigestSurvivesEncoding) {
  Message message;
  message.digest = 0x0123456789abcdefU;
  message.updates.push_back({NodeId(3), State::kSuspect, 70'000, NodeId(4)});
  const std::string bytes = Encode(message);
  EXPECT_EQ(Decode(bytes), message);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(Decode(bytes.substr(0, size)).has_value());
  }
}

}  // namespace
}  // namespace coterie::membership
