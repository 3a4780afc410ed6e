// What a keyspace of streams promises, and what follows from it.

#include <fmt/format.h>

#include "keyspace/streams.h"

namespace coterie::keyspace {

std::vector<Explanation::Section> ExplainStreams(const Promise& promise) {
  const Quorums quorums = QuorumsOf(promise);
  const std::string majority = fmt::format("{} of {} replicas", quorums.write, promise.replicas);
  const std::string survives =
      quorums.WritesSurvive() == 0
          ? "no replica loss"
          : fmt::format("{} {} lost", quorums.WritesSurvive(),
                        quorums.WritesSurvive() == 1 ? "replica" : "replicas");
  return {
      {"What a reader may observe",
       {{"records",
         "each acknowledged record, at an offset that never changes; a partition has no gaps and "
         "one order for all readers"},
        {"several partitions",
         "no order between partitions; a read_committed consumer sees all of a transaction or none "
         "of it"},
        {"producers", "idempotent: a retried batch is stored once"},
        {"groups", "the last committed offset, on any node"}}},
      {"Who agrees before an answer",
       {{"a batch of records",
         fmt::format("the leader assigns its offsets; {} store it", majority)},
        {"on disk",
         fmt::format("on {} before the acknowledgement, regardless of the client's `acks`",
                     quorums.write == 1 ? std::string("one disk")
                                        : fmt::format("{} disks", quorums.write))}}},
      {"Under which faults it stops answering",
       {{"it survives", survives},
        {"a leader is lost",
         "its partitions refuse writes until a new leader is elected: one to two election "
         "timeouts"},
        {"a side in the minority",
         "refuses writes and returns no new records; clients are redirected to the majority"},
        {"a log is damaged", "the replica does not vote or acknowledge until it has caught up"},
        {"a clock is wrong",
         "broker timestamps are off by the skew, and time-based retention removes records that "
         "much early or late"}}},
      {"What it costs",
       {{"a batch of records", promise.replicas == 1
                                   ? "1 fsync; concurrent batches share it"
                                   : "1 round trip between nodes and parallel fsyncs; concurrent "
                                     "batches of all streams share them"},
        {"a stream more",
         fmt::format("one catalog record; its partitions are spread over the keyspace's {} logs",
                     promise.shards)},
        {"space", fmt::format("{} copies of each batch, with the producer's compression",
                              promise.replicas)}}},
      {"What is lost, and how it is counted",
       {{"in crashes", fmt::format("nothing, while {} have intact disks", majority)},
        {"in partitions", "nothing that was acknowledged"},
        {"of age", "records beyond retention.ms or retention.bytes, and trimmed records"},
        {"counted", "each error says `not applied` or `outcome unknown`"}}}};
}

}  // namespace coterie::keyspace
