#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/objects.h"
#include "node/kind/kv_keyspace.h"
#include "runtime/task.h"
#include "service/redis/pipeline.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {

class RaftJobs;

/// Runs a pipeline of reads on the committed state of this node's replica, behind one read barrier.
class PipelineReads {
 public:
  /// Answers the first commands. It stops at one that needs a job, for example to remove an expired
  /// key, and when the replies need a reservation. Suspends only for a barrier that must wait, for
  /// the disk, and between slices. Requires: `keyspace` is the replica of `jobs`, and the task is
  /// awaited at once.
  static runtime::Task<void> Run(RaftJobs* jobs, node::KvKeyspace* keyspace, Pipeline* pipeline);

 private:
  enum class SliceEnd : std::uint8_t { kFinished, kTimeUsed, kDiskRead };
  /// kOther: the command's handler must decide. kChunked: a job must read it.
  enum class Found : std::uint8_t { kAbsent, kString, kVolatileString, kChunked, kOther };

  /// An object lasts for one slice, in which nothing suspends.
  PipelineReads(RaftJobs& jobs, const kv::Store& store, Pipeline& pipeline,
                storage::ReadAttempts& attempts);
  SliceEnd RunSlice();
  /// These append one reply. False: what they have appended is void.
  bool RunCommand(const Command& command, Words words);
  bool RunHandler(const Command& command, Words words);
  bool ReplyStrings(Words keys);

  bool RepliesFit();
  /// Copies a string from its key record into the reply. Appends nothing for kChunked and kOther.
  Found ReplyString(std::string_view key);
  void NoteAccess(std::string_view key, Found found);
  bool HasOnlyKeyRecords();
  /// Starts the disk reads for the first keys of the next commands, so that they run in parallel.
  void PrefetchKeys();

  RaftJobs& jobs_;
  const kv::Store& store_;
  Pipeline& pipeline_;
  storage::ReadAttempts& attempts_;
  Reply reply_;
  // These are set on first use.
  std::optional<bool> only_key_records_;
  CacheState* cache_ = nullptr;
  std::optional<std::int64_t> now_ms_;
  std::optional<Objects> objects_;
};

}  // namespace coterie::redis::ordered
