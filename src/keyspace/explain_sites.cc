// What a multi-leader keyspace promises, and what follows from it.

#include <fmt/format.h>

#include "keyspace/sites.h"

namespace coterie::keyspace {
namespace {

using Section = Explanation::Section;

std::string Of(std::uint32_t some, std::uint32_t all) {
  return all == 1 ? "the one copy there" : fmt::format("{} of the {} copies there", some, all);
}

std::string Merged(Conflict conflict) {
  switch (conflict) {
    case Conflict::kSiblings:
      return "both values are kept until a write that has read them replaces them";
    case Conflict::kCrdt:
      return "merged: counters add up, set additions are kept; for one string or field, the latest "
             "timestamp wins";
    case Conflict::kLww:
    case Conflict::kNone:
      return "for one key or field, the latest timestamp wins";
  }
  return "?";
}

std::string Lost(const Promise& promise) {
  const std::string list = fmt::format("`coterie keyspace conflicts {}`", promise.name);
  switch (promise.conflict) {
    case Conflict::kSiblings:
      return "nothing: a write that would create the 101st sibling is refused (COT-4010)";
    case Conflict::kCrdt:
      return "all but one of the concurrent writes to a string or field in different sites; the "
             "dropped writes are listed by " +
             list;
    case Conflict::kLww:
    case Conflict::kNone:
      return "all but one of the concurrent writes to a key in different sites; the dropped writes "
             "are listed by " +
             list;
  }
  return "?";
}

std::string InCrashes(const Promise& promise) {
  const std::uint32_t w = promise.write;
  switch (promise.durability) {
    case Durability::kQuorumFsync:
      return w == 1
                 ? "nothing; a write that has not reached another site is lost only with the disk"
                 : fmt::format(
                       "nothing; a write that has not reached another site is lost only with {} "
                       "disks of its site",
                       w);
    case Durability::kOneFsync:
    case Durability::kInterval:
    case Durability::kMemory:
      break;
  }
  return "writes that are neither on disk nor in another site, if all copies that have them crash "
         "at once";
}

}  // namespace

Result<Promise> CompleteSites(Promise promise) {
  const std::uint32_t majority = promise.replicas / 2 + 1;
  for (const std::uint32_t chosen : {promise.read, promise.write}) {
    if (chosen == 0 || chosen == majority) continue;
    return Fail(
        ErrorCode::kPromiseContradiction,
        fmt::format("{} {} conflicts with replication multi-leader: a site always uses a majority "
                    "of its copies ({}), so that its next leader has every acknowledged write.",
                    chosen == promise.read ? "read" : "write", chosen, majority));
  }
  if (promise.shards != 1) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("{} shards conflict with replication multi-leader: causal order is "
                            "tracked within a single shard.",
                            promise.shards));
  }
  promise.read = promise.write = majority;
  if (promise.conflict == Conflict::kNone) promise.conflict = Conflict::kCrdt;
  return promise;
}

std::vector<Section> ExplainSites(const Promise& promise) {
  const std::uint32_t n = promise.replicas;
  const std::string majority = Of(promise.write, n);
  const std::string survives =
      n == promise.write ? "no lost copy" : fmt::format("{} lost copies", n - promise.write);
  return {
      {"What a reader may observe",
       {{"reads in a site", "the latest write acknowledged in that site"},
        {"of other sites",
         "writes received so far, in causal order: no site shows an effect before its cause"},
        {"two sites write a key", Merged(promise.conflict)},
        {"several keys",
         "one command's changes become visible atomically to reads that name their keys"},
        {"in the end", "all copies hold the same values (`coterie keyspace digest`)"}}},
      {"Who agrees before an answer",
       {{"a site", "the nodes of one failure domain; a node without a domain is its own site"},
        {"a write",
         fmt::format(
             "the site's leader orders it; it is stored on {}; other sites are not involved",
             majority)},
        {"a read", fmt::format("the site's leader; it returns only data stored on {}", majority)},
        {"who leads", "the site's copies elect a leader, which holds a lease"}}},
      {"Under which faults it stops answering",
       {{"sites are cut off", "each continues alone, and catches up after reconnecting"},
        {"within a site",
         "it survives " + survives + "; beyond that it refuses requests (COT-1013)"},
        {"a leader is lost", "its site pauses for about two seconds; other sites are unaffected"},
        {"a clock is wrong",
         "leases need clock rates that differ by less than 10%; other sites reject a site whose "
         "clock is 10 s ahead until it is corrected"}}},
      {"What it costs",
       {{"a write", n == 1 ? "no round trip between nodes; none between sites"
                           : "1 round trip within the site; none between sites"},
        {"a read",
         n == 1 ? "no round trip" : "none; 1 within the site if the key was just written"},
        {"between sites", "each write is sent once to each copy"},
        {"space",
         fmt::format("up to {} {} of each value in each site", n, n == 1 ? "copy" : "copies")}}},
      {"What is lost, and how it is counted",
       {{"in crashes", InCrashes(promise)}, {"in races", Lost(promise)}}}};
}

}  // namespace coterie::keyspace
