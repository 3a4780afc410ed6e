#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/kv/client_view.h"
#include "model/kv/history.h"
#include "model/kv/state.h"

namespace coterie::kv {

/// The changes of one Apply call: gathers their records in one batch, counts revisions, and lets
/// every command read what those before it did.
class Writer {
 public:
  /// With `write_back`, changes become dirty records and the applied position stays in memory.
  /// Without it, the store must have no dirty records.
  Writer(StoreState& state, bool write_back)
      : state_(state),
        history_(state, &pending_),
        versions_(state, pending_),
        write_back_(write_back) {}
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  StoreState& state() { return state_; }
  History& history() { return history_; }
  /// Of the state before the command under way.
  Result<ClientView> OpenClientView() {
    return ClientView::Open(state_, &pending_, state_.meta.revision);
  }
  bool write_back() const { return write_back_; }
  /// Changes of keys so far.
  std::uint64_t changed() const { return changed_; }
  /// What the command under way reads: the last revision, or its own once it has changed something.
  Revision current() const { return state_.meta.revision + (changes_ > 0 ? 1 : 0); }
  /// The revision of what the command under way changes.
  Revision next() const { return state_.meta.revision + 1; }

  /// `client_here`: whose command it is waits at this node, and may read here what it writes.
  void BeginCommand(bool client_here) {
    client_here_ = client_here;
    events_together_ = false;
    absorbs_ = false;
    history_.ShowClientView(false);
  }
  /// The command under way neither pauses nor reads after its first change, so it may overwrite
  /// dirty records that no reader has pinned.
  void AbsorbReplaced() { absorbs_ = true; }
  /// The command under way creates a revision even if it changes no key.
  void ForceRevision();
  /// The command under way deletes a key that is absent. It may have come and gone at the leader.
  void DeleteAbsent(std::string_view key);
  /// The events of the command under way become one record. It does not Pause.
  void PutEventsTogether() { events_together_ = true; }
  /// `old`: the key's newest version. At most one change of a key per command.
  void Put(std::string_view key, std::string_view value, const Head& old, std::int64_t lease);
  void Delete(std::string_view key, const Head& old);
  /// The same in the Redis model, without a lookup. Delete also takes an absent record, and may
  /// remove one that has no draft.
  void Put(ResidentRecord& record, std::string_view value, const Head& old);
  void Delete(ResidentRecord& record, const Head& old);
  void Put(ResidentRecord& record, std::string_view value) { Put(record, value, record.head()); }
  void Delete(ResidentRecord& record) { Delete(record, record.head()); }
  /// Deletes all records outside `kept`, as the first change of a batch that writes back. It ends
  /// the batch, and the command may read nothing afterwards.
  Status Clear(const KeyRanges& kept);
  void GrantLease(std::int64_t id, std::int64_t ttl_seconds, LogIndex index);
  void RevokeLease(std::int64_t id);
  /// Removes all attachments of a lease in constant time. It ends the batch, and the command may
  /// read nothing afterwards.
  void DetachAll(std::int64_t id);
  /// Removes all keys, leases and history, and goes on at `revision`. It ends the batch, and the
  /// command may read nothing afterwards.
  void EraseAll(Revision revision);
  /// A version as it was, in a keyspace that is being restored, or the LayoutRecord of the Redis
  /// model. It must not be stored yet.
  void Import(std::string_view key, const Head& head, std::string_view value);
  /// What was imported is visible from now on, as of `revision`, and leases count anew.
  void EndImport(Revision revision, LogIndex index);
  /// The state of the import under way has changed.
  void NoteImport();
  /// For records that are neither versions, events nor leases.
  void PutRecord(std::string record, std::string value) {
    pending_.Put(std::move(record), std::move(value));
  }
  void DeleteRecord(std::string record) { pending_.Delete(std::move(record)); }
  void EndBatch() { ends_batch_ = true; }
  /// Later commands read what this one wrote from the Engine only: they are for the next Apply.
  bool ends_batch() const { return ends_batch_; }
  /// The command is over; if it changed a key it has made a revision.
  void EndCommand();
  /// The command goes on in a later Apply call, which tells Resume what this answers.
  std::uint32_t Pause();
  void Resume(std::uint32_t changes);

  /// Writes it all, with the applied position, and tells watchers. Errors: the Engine's.
  Status Commit(LogIndex index, Term term);

 private:
  /// Goes on at `revision` or above, with nothing before it readable.
  void RestartHistory(Revision revision);
  /// Counts a put, and returns its version.
  Head BeginPut(std::string_view key, std::string_view value, const Head& old, std::int64_t lease);
  /// For LastChange in the Redis model.
  void NoteDeletion(std::string_view key);
  /// Counts a change and adds its event.
  void Record(std::string_view key, const Head& old, const Head& head, std::string_view value);
  void StoreVersion(std::string_view key, const Head& head, std::string_view value);
  void StoreResident(ResidentRecord& record, const Head& old, const Head& head,
                     std::string_view value);

  StoreState& state_;
  Pending pending_;
  History history_;
  VersionWriter versions_;
  const bool write_back_;
  bool absorbs_ = false;
  bool cleared_ = false;
  bool ends_reads_ = false;  // what open readers have pinned has changed
  bool forced_revision_ = false;
  bool client_here_ = false;
  bool ends_batch_ = false;
  std::uint32_t changes_ = 0;  // of the command under way
  std::uint64_t changed_ = 0;  // of all commands
  bool events_together_ = false;
  std::string events_of_revision_;  // if they go together
  std::string event_;               // the last of them
  std::vector<RecentEvent> events_;
  std::optional<Revision> resumed_at_;  // watchers read on in the Engine from there
};

}  // namespace coterie::kv
