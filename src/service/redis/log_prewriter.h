#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/prewriter.h"
#include "node/kind/kv_keyspace.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/history.h"
#include "service/redis/snapshot_records.h"

namespace coterie::redis::ordered {

/// Prewrites with small transactions, between which the shard serves other writes.
///
/// The purge job must not begin on the dropped identity. This node's pauses during a large job that
/// writes. Another node's needs a new term, so all transactions, and the job's commit, are bound to
/// the term in which this node leads. FLUSHDB erases the mark, which all of them compare.
class LogPrewriter final : public Prewriter {
 public:
  /// `objects` is the large transaction on `records`. All arguments outlive this.
  LogPrewriter(runtime::World& world, const std::function<node::KvKeyspace*()>& keyspace,
               HistoryPolicy& history, SnapshotRecords& records, Objects& objects)
      : world_(world),
        keyspace_(keyspace),
        history_(history),
        records_(records),
        objects_(objects) {}

  void Begin(const Identity& owner) override;
  void Put(std::string record, std::string value) override;
  void Finish() override;

  bool used() const { return !owner_.empty(); }
  /// The term has ended or the mark has gone, so the job has to start again.
  bool lost() const { return lost_; }

 private:
  void Flush();
  runtime::Task<Status> ProposePending();
  std::unexpected<Error> Lose();

  runtime::World& world_;
  const std::function<node::KvKeyspace*()>& keyspace_;
  HistoryPolicy& history_;
  SnapshotRecords& records_;
  Objects& objects_;
  Identity owner_;
  bool marked_ = false;
  bool lost_ = false;
  std::vector<KvTransaction::Entry> pending_;
  std::size_t pending_bytes_ = 0;
};

}  // namespace coterie::redis::ordered
