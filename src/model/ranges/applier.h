#pragma once

#include <google/protobuf/arena.h>

#include <map>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/layout.h"
#include "model/ranges/lookups.h"
#include "storage/engine.h"

namespace coterie::ranges {

struct Written;

/// What lies before `meta.now` by the length of the history.
clock::HybridTime HistoryBegin(const txn::ShardMeta& meta);

/// That keys are elsewhere, as the cluster map of this version says.
txn::Reply MovedSince(std::uint64_t map);

/// Applies commands one after the other; each sees what those before it have done, the engine only
/// the batch that comes of all. The same everywhere: time is what the commands say.
class Applier {
 public:
  /// All outlive it; `engine` is a RunView, and `lookups` are its. `written`: takes the versions
  /// that come to be; null: nobody wants them.
  Applier(const storage::Engine& engine, Lookups& lookups, txn::ShardMeta& meta,
          std::vector<Written>* written = nullptr)
      : engine_(engine), lookups_(lookups), meta_(meta), written_(written) {}

  /// Errors: kNewerCommand, kCorruptState, kIo.
  Result<txn::Reply> Run(const txn::Request& command);
  /// DONE: nothing is in the way of the write at `at`. Of one that removes a span requires: all
  /// before it is in the engine.
  Result<txn::Reply> Judge(const txn::Write& write, std::uint64_t at);

  storage::Batch& batch() { return batch_; }
  const std::vector<std::string>& released() const { return released_; }
  /// The runs that were committed or removed. The engine must get the batch before the next
  /// command.
  const std::vector<txn::Run>& concluded() const { return concluded_; }
  /// Whether span intents have changed. The engine must then get the batch before the next command.
  bool changed_span_intents() const { return changed_span_intents_; }
  /// Records that it has looked at or changed.
  std::size_t work() const { return work_; }

 private:
  using HybridTime = clock::HybridTime;
  struct State {
    txn::Reply reply;
    std::optional<txn::Record> record;
  };

  Result<txn::Reply> Run(const txn::Write& write);
  Result<txn::Reply> JudgeRemoval(const txn::Span& span, std::uint64_t at);
  /// nullopt: no other transaction's span intent covers one of its keys (span_deletions.cc).
  Result<std::optional<txn::Reply>> BlockedBySpanIntent(const txn::Write& write);
  Result<txn::Reply> Run(const txn::Commit& commit);
  Result<txn::Reply> Run(const txn::Beat& beat);
  Result<txn::Reply> Run(const txn::Push& push);
  Result<txn::Reply> Run(const txn::Resolve& resolve);
  /// `own`: the transaction's intent on the key; null: it has none.
  void KeepCommitMarker(const txn::Resolve& resolve, const std::string& key,
                        const txn::Intent* own);
  Result<txn::Reply> Undo(const txn::Resolve& resolve);
  Result<txn::Reply> Run(const txn::Forget& forget);
  txn::Reply Run(const txn::Keep& keep);
  txn::Reply Run(const txn::Freeze& freeze);
  Result<txn::Reply> Run(const txn::Absorb& absorb);

  /// What has become of a transaction by now, as far as this log knows.
  Result<State> StateOf(const txn::Owner& owner);
  /// It was last known to live so long ago that nobody waits for it.
  bool IsSilent(const txn::Owner& owner, const std::optional<txn::Record>& record) const;
  /// The record that comes with intents; a reply: it says already what becomes of them.
  Result<std::optional<txn::Reply>> Stage(const txn::Write& write);
  void PutRecord(const txn::Owner& owner, const txn::Record& record, bool first);
  struct Last {
    HybridTime at;
    std::size_t bytes = 0;  // of its record; 0: it removed the key, and goes by itself
  };
  /// A key as the commands so far have left it. What is nullopt has not been looked up.
  struct KeyState {
    std::optional<Last> newest;
    std::optional<const txn::Intent*> intent;
  };
  KeyState& StateOf(const std::string& key);
  Status PutVersion(const std::string& key, HybridTime at, const layout::Version& version);
  /// When the key was last written; 0: never, or so long ago that no write can be before it.
  Result<Last> NewestOf(const std::string& key);
  /// Null: it has none. Valid as long as this.
  Result<const txn::Intent*> IntentOf(const std::string& key);
  /// Null removes it, which requires that it is in no run. Requires: IntentOf(key) was called, and
  /// `intent` is in arena_.
  void SetIntent(const std::string& key, txn::Intent* intent);
  /// Where the intent that replaces `before` (null: none) goes; null: in no run.
  txn::Run* RunOf(const std::string& key, const txn::Intent* before, const txn::Owner& owner);

  const storage::Engine& engine_;
  Lookups& lookups_;
  txn::ShardMeta& meta_;
  std::vector<Written>* const written_;
  storage::Batch batch_;
  // A large write would otherwise allocate and free ten small blocks for each key.
  google::protobuf::Arena arena_;
  std::pmr::monotonic_buffer_resource key_memory_;
  std::pmr::unordered_map<std::string_view, KeyState> keys_{&key_memory_};
  std::pair<const std::string_view, KeyState>* last_key_ = nullptr;
  std::map<std::string, std::optional<txn::Record>> records_;
  std::vector<std::string> released_;
  std::vector<txn::Run> concluded_;
  bool changed_span_intents_ = false;
  std::size_t work_ = 0;
};

}  // namespace coterie::ranges
