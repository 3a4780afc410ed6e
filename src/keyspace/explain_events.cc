// What a keyspace of events promises, and what follows from it.

#include <fmt/format.h>

#include "keyspace/events.h"

namespace coterie::keyspace {

std::vector<Explanation::Section> ExplainEvents(const Promise& promise) {
  const Quorums quorums = QuorumsOf(promise);
  const std::string majority = fmt::format("{} of {} replicas", quorums.write, promise.replicas);
  const std::string survives =
      quorums.WritesSurvive() == 0
          ? "no replica loss"
          : fmt::format("{} {} lost", quorums.WritesSurvive(),
                        quorums.WritesSurvive() == 1 ? "replica" : "replicas");
  return {
      {"What a reader may observe",
       {{"a stream",
         "each acknowledged event, at a revision that never changes; revisions have no gaps"},
        {"all streams", "one global order for all readers; positions have no gaps"},
        {"an expected revision",
         "an append succeeds only at that revision; of two that expect the same one, one is "
         "refused"},
        {"several streams at once", "an append to several streams is atomic"},
        {"an append sent again", "deduplicated by event ID for as long as the events are retained"},
        {"a subscription", "every stored event once and in order, then new events"}}},
      {"Who agrees before an answer",
       {{"an append", fmt::format("the leader assigns its position; {} store it", majority)},
        {"on disk", fmt::format("on {} before the acknowledgement",
                                quorums.write == 1 ? std::string("one disk")
                                                   : fmt::format("{} disks", quorums.write))}}},
      {"Under which faults it stops answering",
       {{"it survives", survives},
        {"its leader is lost",
         "no appends until a new leader is elected: one to two election "
         "timeouts"},
        {"a side in the minority", "refuses appends; its subscriptions receive no new events"},
        {"a clock is wrong",
         "events get wrong timestamps, and time-based retention removes them early or late"}}},
      {"What it costs",
       {{"an append",
         promise.replicas == 1
             ? "1 fsync; concurrent appends share it"
             : "1 round trip between nodes and parallel fsyncs; concurrent appends share them"},
        {"a stream more", "one record; all streams share one log"},
        {"space", fmt::format("{} copies of each event, and up to five small index records",
                              promise.replicas)}}},
      {"What is lost, and how it is counted",
       {{"in crashes", fmt::format("nothing, while {} have intact disks", majority)},
        {"in partitions", "nothing that was acknowledged"},
        {"of age",
         "events beyond a stream's retention metadata, and deleted events; their hashes stay in "
         "the chain that `coterie events verify` checks"},
        {"counted", "each error says `not applied` or `outcome unknown`"}}}};
}

}  // namespace coterie::keyspace
