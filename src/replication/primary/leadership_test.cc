#include "replication/primary/leadership.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "keyspace/explain.h"
#include "replication/primary/succession.h"

namespace coterie::primary {
namespace {

using keyspace::Ack;
using keyspace::OnTimeout;
using keyspace::Promise;

constexpr NodeId kA{1}, kB{2}, kC{3};

Promise Of(Ack ack, std::uint32_t copies = 0, OnTimeout on_timeout = OnTimeout::kBlock) {
  return {.name = "k",
          .replication = keyspace::Replication::kPrimary,
          .ack = ack,
          .copies = copies,
          .on_timeout = on_timeout};
}

/// A leads three replicas, and is gone.
Leadership Vacant(const Promise& promise) {
  Leadership leadership = Found({kA, kB, kC}, 0);
  EXPECT_TRUE(Apply(leadership, promise, {}, Vacate{Term(1)}));
  EXPECT_EQ(leadership.epoch, Term(2));
  return leadership;
}

bool ReportIs(Leadership& leadership, const Promise& promise, NodeId node, std::uint64_t last) {
  return Apply(leadership, promise, {}, Report{Term(2), {node, Term(1), LogIndex(last)}});
}

// Any copy in sync has all of a sync keyspace; of a semi-sync one two of three must be heard to
// find what one of them has; an async one takes what there is.
TEST(Leadership, WaitsForEnoughReports) {
  for (const auto& [promise, reports] :
       {std::pair(Of(Ack::kSync), 1), std::pair(Of(Ack::kSemiSync, 1), 2),
        std::pair(Of(Ack::kSemiSync, 2), 1), std::pair(Of(Ack::kAsync), 1)}) {
    Leadership leadership = Vacant(promise);
    EXPECT_FALSE(SuccessorOf(leadership, promise, {}));
    EXPECT_TRUE(ReportIs(leadership, promise, kB, 5));
    EXPECT_EQ(SuccessorOf(leadership, promise, {}).has_value(), reports == 1);
    EXPECT_TRUE(ReportIs(leadership, promise, kC, 7));
    EXPECT_EQ(SuccessorOf(leadership, promise, {}), kC) << "the most complete";
    EXPECT_TRUE(Apply(leadership, promise, {}, Appoint{Term(2)}));
    EXPECT_EQ(leadership.primary, kC);
    EXPECT_EQ(leadership.beginnings, (std::vector<Beginning>{{Term(2), LogIndex(7)}}));
    EXPECT_FALSE(ReportIs(leadership, promise, kA, 9)) << "too late";
  }
}

// What only removed machines had is lost: the others are not waited for in vain.
TEST(Leadership, RemovedMachinesAreNotWaitedFor) {
  const Promise promise = Of(Ack::kSemiSync, 1);
  Leadership leadership = Vacant(promise);
  ASSERT_TRUE(ReportIs(leadership, promise, kB, 5));
  EXPECT_FALSE(SuccessorOf(leadership, promise, std::vector{kA}));
  EXPECT_EQ(SuccessorOf(leadership, promise, std::vector{kA, kC}), kB);
}

TEST(Leadership, InSyncSetKeepsItsBounds) {
  for (const auto& [promise, least] :
       {std::pair(Of(Ack::kSync), 2U), std::pair(Of(Ack::kSemiSync, 1), 2U),
        std::pair(Of(Ack::kSemiSync, 1, OnTimeout::kDegrade), 1U),
        std::pair(Of(Ack::kAsync), 1U)}) {
    Leadership leadership = Found({kA, kB, kC}, 0);
    EXPECT_FALSE(Apply(leadership, promise, {}, SetInSync{1, {kB, kC}})) << "without the primary";
    EXPECT_FALSE(Apply(leadership, promise, {}, SetInSync{0, {kA, kB}})) << "an old revision";
    EXPECT_TRUE(Apply(leadership, promise, {}, SetInSync{1, {kB, kA}}));
    EXPECT_EQ(Apply(leadership, promise, {}, SetInSync{2, {kA}}), least == 1);
    const bool degraded = promise.on_timeout == OnTimeout::kDegrade;
    EXPECT_EQ(leadership.degrades, degraded ? 1U : 0U);
  }
}

// As many replicas may go at once, the primary among them, as `explain` says: the others still find
// a successor, and can be waited for.
TEST(Leadership, SurvivesWhatIsExplained) {
  for (const Ack ack : {Ack::kSync, Ack::kSemiSync, Ack::kAsync}) {
    for (std::uint32_t n = 2; n <= 6; ++n) {
      for (std::uint32_t copies = 1; copies < (ack == Ack::kSemiSync ? n : 2); ++copies) {
        for (const OnTimeout on_timeout : {OnTimeout::kBlock, OnTimeout::kDegrade}) {
          Promise promise = Of(ack, ack == Ack::kSemiSync ? copies : 0,
                               ack == Ack::kSemiSync ? on_timeout : OnTimeout::kBlock);
          promise.replicas = n;
          std::vector<NodeId> all;
          for (std::uint32_t i = 1; i <= n; ++i) all.push_back(NodeId(i));
          for (std::uint32_t lost = 1; lost < n; ++lost) {
            Leadership leadership = Found(all, 0);
            ASSERT_TRUE(Apply(leadership, promise, {}, Vacate{Term(1)}));
            for (std::uint32_t i = lost; i < n; ++i) ReportIs(leadership, promise, all[i], 5);
            const bool served =
                SuccessorOf(leadership, promise, {}) && n - lost >= LeastInSync(promise);
            EXPECT_EQ(served, lost <= keyspace::QuorumsOf(promise).WritesSurvive())
                << Summary(promise) << " without " << lost;
          }
        }
      }
    }
  }
}

// A log of epochs 1 1 1 2 2 against the appointments since.
TEST(Leadership, FindsWhereALogDiverges) {
  const auto after = [&](std::vector<Beginning> beginnings) {
    const auto diverges = DivergesAfter(beginnings, {kA, Term(2), LogIndex(5)});
    return diverges ? static_cast<int>(diverges->value) : -1;
  };
  EXPECT_EQ(after({{Term(2), LogIndex(3)}}), -1);
  EXPECT_EQ(after({{Term(2), LogIndex(3)}, {Term(3), LogIndex(9)}}), -1) << "it is behind";
  EXPECT_EQ(after({{Term(2), LogIndex(3)}, {Term(4), LogIndex(4)}}), 4);
  EXPECT_EQ(after({{Term(3), LogIndex(4)}, {Term(5), LogIndex(2)}}), 2);
}

/// The primary is gone; `ends` report, and the most complete leads.
void Succeed(Leadership& leadership, const Promise& promise, const std::vector<Position>& ends) {
  ASSERT_TRUE(Apply(leadership, promise, {}, Vacate{leadership.epoch}));
  for (const Position& end : ends) {
    ASSERT_EQ(DivergesAfter(leadership.beginnings, end), std::nullopt) << leadership.epoch.value;
    ASSERT_TRUE(Apply(leadership, promise, {}, Report{leadership.epoch, end}));
  }
  ASSERT_TRUE(Apply(leadership, promise, {}, Appoint{leadership.epoch}));
}

// However many have led: nobody who follows is rewound, and whoever missed them all is, far enough.
TEST(Leadership, ForgetsOldBeginningsSafely) {
  const Promise promise = Of(Ack::kAsync);
  Leadership leadership = Found({kA, kB, kC}, 0);
  for (std::uint64_t epoch = 1; epoch < 40; ++epoch) {
    const LogIndex last(10 * epoch);
    Succeed(leadership, promise, {{kB, Term(epoch), last}, {kC, Term(epoch), last}});
  }
  EXPECT_EQ(leadership.beginnings.size(), kBeginningsMax);
  EXPECT_EQ(DivergesAfter(leadership.beginnings, {kA, Term(1), LogIndex(15)}), LogIndex(10));
}

// A primary that dies each time before anybody follows it does not cost the others what they have.
TEST(Leadership, SparesThoseWhomNobodyHasLedForLong) {
  const Promise promise = Of(Ack::kSync);
  const Position one{kB, Term(2), LogIndex(100)}, other{kC, Term(2), LogIndex(100)};
  Leadership leadership = Found({kA, kB, kC}, 0);
  Succeed(leadership, promise,
          {{kA, Term(1), LogIndex(5)}, {kB, Term(1), LogIndex(5)}, {kC, Term(1), LogIndex(5)}});
  for (std::uint64_t n = 0; n < 40; ++n) {
    Succeed(leadership, promise, {{kA, leadership.epoch, LogIndex(100 + n)}, one, other});
    EXPECT_EQ(leadership.primary, kA);
  }
  EXPECT_EQ(DivergesAfter(leadership.beginnings, one), std::nullopt);
}

// A node that came back too late for one shard goes on renewing its lease for the others it leads.
TEST(Leadership, IsAppointedWhileTheFormerPrimaryLeadsOtherShards) {
  const Promise promise = Of(Ack::kSync);
  Leadership leadership = Vacant(promise);
  for (const NodeId node : {kA, kB, kC}) EXPECT_TRUE(ReportIs(leadership, promise, node, 7));
  const Instant vacated = Instant() + 10s;
  Leases leases(1s, Instant());
  std::uint64_t seen = leases.Give(kA, 0, vacated);
  for (Instant now = vacated; now < vacated + 3s; now += 200ms) {
    seen = leases.Give(kA, seen, now);
    const auto change = Rule(leadership, promise, {}, leases, vacated, 250ms, now);
    EXPECT_EQ(change.has_value(), now >= vacated + 1250ms) << (now - vacated) / 1ms;
  }
}

}  // namespace
}  // namespace coterie::primary
