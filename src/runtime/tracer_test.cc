#include "runtime/tracer.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <thread>
#include <vector>

#include "runtime/trace_parent.h"

namespace coterie::runtime {
namespace {

constexpr char kSampledHeader[] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
constexpr TraceParent kSampledParent{0x0af7651916cd43dd, 0x8448eb211c80319c, 0xb7ad6b7169203331,
                                     true};

// Only what the W3C format allows is a parent, and what is formatted parses to the same.
TEST(TraceParent, FollowsTheHeaderFormat) {
  const std::string header = kSampledHeader;
  EXPECT_EQ(ParseTraceParent(header), kSampledParent);
  EXPECT_EQ(ParseTraceParent(" " + header + "\t"), kSampledParent);
  EXPECT_EQ(ParseTraceParent("01" + header.substr(2) + "-more"), kSampledParent);
  EXPECT_EQ(ParseTraceParent(header.substr(0, 53) + "03"), kSampledParent);
  EXPECT_FALSE(ParseTraceParent(header.substr(0, 53) + "02").value().sampled);
  for (const std::string& invalid :
       {header + "-more", header + "0", "ff" + header.substr(2), "00-0AF7" + header.substr(7),
        "00-" + std::string(32, '0') + header.substr(35),
        header.substr(0, 36) + std::string(16, '0') + "-01"}) {
    EXPECT_FALSE(ParseTraceParent(invalid).has_value()) << invalid;
  }
  for (std::size_t i = 0; i < header.size(); ++i) {
    std::string damaged = header;
    damaged[i] = 'g';
    EXPECT_FALSE(ParseTraceParent(damaged).has_value()) << damaged;
    EXPECT_FALSE(ParseTraceParent(header.substr(0, i)).has_value()) << i;
  }
  const TraceContext small{.trace_low = 1, .span = 2};
  EXPECT_EQ(ParseTraceParent(FormatTraceParent(small)), (TraceParent{0, 1, 2, true}));
}

TEST(TraceParent, IsFoundInXRayHeaders) {
  const std::string root = "Root=1-0af76519-16cd43dd8448eb211c80319c";
  EXPECT_EQ(ParseXRayHeader(root + ";Parent=b7ad6b7169203331;Sampled=1"), kSampledParent);
  EXPECT_EQ(ParseXRayHeader("Sampled=1; Parent=b7ad6b7169203331; " + root + ";Lineage=a:0"),
            kSampledParent);
  EXPECT_FALSE(ParseXRayHeader(root + ";Parent=b7ad6b7169203331;Sampled=0").value().sampled);
  EXPECT_FALSE(ParseXRayHeader(root).has_value());
  EXPECT_FALSE(ParseXRayHeader(root + ";Parent=b7ad6b7169203331;Sampled=?").has_value());
}

// A comment counts at either end of a statement, and a string constant is no comment.
TEST(TraceParent, IsFoundInSqlComments) {
  const std::string comment =
      "/*action='a%2Cb',traceparent='" + std::string(kSampledHeader) + "'*/";
  for (const std::string& statement : {"SELECT 1 " + comment, "SELECT 1 " + comment + ";\n",
                                       comment + " SELECT 1", comment + " SELECT 1 /* other */",
                                       "SELECT '" + std::string(100'000, 'x') + "'" + comment}) {
    EXPECT_EQ(TraceParentInComment(statement), kSampledParent) << statement.substr(0, 200);
  }
  for (const std::string& statement :
       {"SELECT '" + comment + "'", std::string("/*/"), std::string("*/"), std::string("/**/"),
        std::string(";"), std::string(), std::string("SELECT 1 /*traceparent=''*/")}) {
    EXPECT_FALSE(TraceParentInComment(statement).has_value()) << statement;
  }
}

// The ratio applies to requests without a parent, a client's decision to the others, and the rate
// limit to all.
TEST(Tracer, SamplesByRatioParentAndRate) {
  Tracer tracer;
  Random random(1);
  const auto sampled = [&](const std::optional<TraceParent>& parent, Instant now) {
    int count = 0;
    for (int i = 0; i < 10'000; ++i) count += tracer.Sample(parent, random, now) ? 1 : 0;
    return count;
  };
  tracer.SetSampling(0.1, 10'000);
  EXPECT_EQ(sampled(kSampledParent, Instant(1s)), 0);
  tracer.Enable(1);
  EXPECT_NEAR(sampled(std::nullopt, Instant(2s)), 1000, 120);
  EXPECT_EQ(sampled(kSampledParent, Instant(3s)), 10'000);
  tracer.SetSampling(1, 7);
  EXPECT_EQ(sampled(TraceParent{1, 1, 1, false}, Instant(4s)), 0);
  EXPECT_EQ(sampled(kSampledParent, Instant(5s)), 7);
  EXPECT_EQ(sampled(std::nullopt, Instant(5900ms)), 0);
  EXPECT_EQ(sampled(std::nullopt, Instant(6s)), 7);
  EXPECT_EQ(tracer.counts().rate_limited, 30'000U - 14);
}

TEST(Tracer, LimitsTheSpansOfOneTrace) {
  Tracer tracer;
  tracer.Enable(1);
  const TraceContext trace = tracer.Continue(kSampledParent, Instant(1s));
  std::set<std::uint64_t> ids;
  for (std::uint32_t i = 0; i < Tracer::kSpansPerTraceSecondMax + 5; ++i) {
    if (const TraceContext child = tracer.NewChild(trace, Instant(1s))) ids.insert(child.span);
  }
  EXPECT_EQ(ids.size(), Tracer::kSpansPerTraceSecondMax);
  EXPECT_EQ(tracer.counts().dropped, 5U);
  EXPECT_TRUE(tracer.NewChild(tracer.Continue({1, 1, 1, true}, Instant(1s)), Instant(1s)));
  const TraceContext later = tracer.NewChild(trace, Instant(2s));
  ASSERT_TRUE(later);
  EXPECT_FALSE(tracer.NewChild(later, Instant(1s) + Tracer::kTraceAgeMax));
}

// Every span that threads submit at once is drained once or counted, and the queue stays bounded.
TEST(Tracer, QueuesSpansOfManyThreads) {
  constexpr std::size_t kThreads = 4;
  Tracer tracer;
  std::size_t drained = 0;
  {
    std::vector<std::jthread> threads;
    threads.reserve(kThreads);
    for (std::size_t t = 0; t < kThreads; ++t) {
      threads.emplace_back([&tracer] {
        for (std::size_t i = 0; i < Tracer::kQueueMax; ++i) {
          tracer.Submit(std::make_unique<SpanRecord>());
        }
      });
    }
    while (drained == 0) drained = tracer.Drain().size();
  }
  const std::size_t rest = tracer.Drain().size();
  EXPECT_LE(std::max(drained, rest), Tracer::kQueueMax);
  EXPECT_EQ(drained + rest + tracer.counts().dropped, kThreads * Tracer::kQueueMax);
  tracer.Submit(std::make_unique<SpanRecord>());
  EXPECT_EQ(tracer.Drain().size(), 1U);
}

}  // namespace
}  // namespace coterie::runtime
