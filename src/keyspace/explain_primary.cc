// What follows from the promise of a primary keyspace.

#include <fmt/format.h>

#include "keyspace/explain.h"

namespace coterie::keyspace {
namespace {

using Section = Explanation::Section;

bool Degrades(const Promise& promise) { return promise.on_timeout == OnTimeout::kDegrade; }

std::string Copies(std::uint32_t n) { return fmt::format("{} {}", n, n == 1 ? "copy" : "copies"); }

Section Observed(const Promise& promise) {
  const bool async = promise.ack == Ack::kAsync;
  return {"What a reader may observe",
          {{"reads",
            async ? "the latest acknowledged write, on any node; a failover loses writes that no "
                    "copy had, even if clients have read them"
                  : "linearizable: every read, on any node, returns the latest acknowledged write"},
           {"several keys", "one order for the whole keyspace; transactions"},
           {"concurrent writes", "the primary orders them before they are acknowledged"},
           {"what this rests on",
            "clock rates differ by less than 10%: the primary serves reads under a lease from the "
            "control keyspace, and its successor starts after the lease expires"}}};
}

std::string WaitsFor(const Promise& promise) {
  switch (promise.ack) {
    case Ack::kSemiSync:
      return fmt::format("the primary and {} store it", Copies(promise.copies));
    case Ack::kAsync:
      return "only the primary stores it first; copies receive it asynchronously";
    case Ack::kQuorum:
    case Ack::kSync:
      break;
  }
  return "the primary and every in-sync copy store it: at least two replicas";
}

Section Agreement(const Promise& promise) {
  return {"Who agrees before an answer",
          {{"a write", WaitsFor(promise)},
           {"a read", "only the primary; a copy gets the read position from it"},
           {"on disk", "on each of those replicas before the acknowledgement"},
           {"who leads",
            "the control keyspace, not the replicas, chooses the primary and the in-sync set"}}};
}

/// Nobody but who is in sync leads next, and enough of them must say how far they are.
std::string Successor(const Promise& promise) {
  switch (promise.ack) {
    case Ack::kSemiSync:
      return fmt::format(
          "the most up-to-date copy is promoted once all but {} of the in-sync replicas have "
          "reported their positions; unavailable until then",
          promise.copies);
    case Ack::kAsync:
      return "the most up-to-date in-sync copy is promoted; without one, unavailable until the "
             "primary returns";
    case Ack::kQuorum:
    case Ack::kSync:
      break;
  }
  return "any in-sync copy is promoted; without one, unavailable until one returns";
}

std::string CopyLost(const Promise& promise) {
  constexpr const char* kWaits = "writes wait for about a second, until it leaves the in-sync set";
  switch (promise.ack) {
    case Ack::kSemiSync:
      return Degrades(promise)
                 ? fmt::format(
                       "with fewer than {} left, writes wait for about a second and continue with "
                       "the remaining copies; WAIT and `coterie status` report this",
                       Copies(promise.copies))
                 : fmt::format("no pause while {} are left; with fewer, writes wait for them",
                               Copies(promise.copies));
    case Ack::kAsync:
      return "no pause";
    case Ack::kQuorum:
    case Ack::kSync:
      break;
  }
  return fmt::format("{}; if it was the last in-sync copy, writes wait until one returns", kWaits);
}

Section Faults(const Promise& promise) {
  const std::uint32_t lost = QuorumsOf(promise).ReadsSurvive();
  const std::string survives =
      lost == 0 ? "no replica loss"
                : fmt::format("{} lost at once", lost == 1 ? std::string("1 replica")
                                                           : fmt::format("{} replicas", lost));
  return {"Under which faults it stops answering",
          {{"reads survive", survives},
           {"writes survive", survives},
           {"the primary is lost", "unavailable for one to three seconds; " + Successor(promise)},
           {"a copy is lost", CopyLost(promise)},
           {"a partition",
            "the side with a majority of the control keyspace continues; a primary on the other "
            "side stops serving before its successor starts"},
           {"no control keyspace",
            "unavailable: a majority of it renews the primary's lease every second"}}};
}

Section Costs(const Promise& promise) {
  const bool alone = promise.replicas == 1 || promise.ack == Ack::kAsync;
  Section costs{
      "What it costs",
      {{"a write", alone ? "no round trip between nodes at the primary, 1 elsewhere"
                         : "1 round trip between nodes at the primary, 2 elsewhere"},
       {"a read", "no round trip between nodes at the primary, 1 elsewhere"},
       {"a write's fsyncs", alone ? "waits for 1; concurrent writes share it"
                                  : "waits for the primary's and the copies' in parallel; "
                                    "concurrent writes share them"},
       {"space", Copies(promise.replicas) + " of each value"}}};
  if (promise.replicas > 2) {
    costs.rows.push_back({"between sites",
                          "the primary sends the log once per site; one copy there forwards it to "
                          "the others, and each acknowledges directly"});
  }
  return costs;
}

Section Losses(const Promise& promise) {
  const std::string list = fmt::format("`coterie keyspace lost {}`", promise.name);
  if (promise.ack == Ack::kAsync) {
    return {"What is lost, and how it is counted",
            {{"in crashes", "acknowledged writes that had not reached the new primary"},
             {"counted",
              fmt::format("{} lists each such write and its value once the old primary returns",
                          list)}}};
  }
  return {
      "What is lost, and how it is counted",
      {{"in crashes", "nothing; a write is lost only with the disks of all replicas that have it"},
       {"in partitions", "nothing that was acknowledged"},
       {"counted", fmt::format("each error says `not applied` or `outcome unknown`; {} lists "
                               "unacknowledged writes lost in a failover",
                               list)}}};
}

}  // namespace

std::vector<Section> ExplainPrimary(const Promise& promise) {
  return {Observed(promise), Agreement(promise), Faults(promise), Costs(promise), Losses(promise)};
}

}  // namespace coterie::keyspace
