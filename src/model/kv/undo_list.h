#pragma once

#include <absl/container/btree_map.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "model/kv/resident_table.h"
#include "model/kv/store.h"

namespace coterie::kv {

struct StoreState;
class Writer;

/// The version of a resident record that one uncommitted batch has written.
struct Draft {
  ResidentRecord* record = nullptr;  ///< null: the batch has dropped this write
  Draft* older = nullptr;            ///< of an earlier batch
  Draft* newer = nullptr;
  Revision revision = 0;  ///< that the batch will create
  bool live = false;
  std::string value;
  /// The splices that turn the version before it into `value`; "": they are not known.
  std::string splices;
};

/// The writes of a leader's uncommitted batches, in place in a store of the Redis model. A write
/// hangs a Draft on its record, and the batch's undo list names its drafts. The committed version
/// stays in the record, so no other reader of the store sees a draft.
///
/// The store commits the oldest list when it applies that batch's log entry. Before any other
/// entry, and when it loads or closes, it calls Detach. Undoing is always safe: an entry without a
/// list is applied as on a follower.
class UndoLists {
 public:
  UndoLists() = default;
  ~UndoLists() { Detach(); }
  UndoLists(const UndoLists&) = delete;
  UndoLists& operator=(const UndoLists&) = delete;

  /// Starts from the committed state of `store`. Other lists of that store are detached.
  void Attach(Store& store);
  /// Undoes all batches, the newest first.
  void Detach();
  bool attached() const { return state_ != nullptr; }

  /// Begins a batch on top of the others. Close or Abandon must follow before the caller suspends.
  /// False: it is not attached to `store`, or that is in the middle of a command.
  bool Open(const Store& store, std::uint64_t id, Term term);
  /// Ends the open batch, and returns its Effects for the log.
  std::string Close(std::string_view receipt);
  /// Undoes the open batch.
  void Abandon();

  // For the open batch:

  /// `absent`: the store is known not to have it. Errors: those of the engine.
  Result<ResidentRecord*> Load(std::string_view key, bool absent);
  /// Whether the batch has written the record.
  bool Wrote(const ResidentRecord& record) const {
    return record.draft != nullptr && record.draft->revision == open_->after_revision + 1;
  }
  /// nullopt deletes it.
  void Write(ResidentRecord& record, std::optional<std::string> value);
  /// Requires: its newest version has those bytes.
  void Splice(ResidentRecord& record, std::size_t offset, std::size_t erased,
              std::string_view inserted);
  /// Undoes the batch's write. The record may be removed. Requires: Wrote.
  void Drop(ResidentRecord& record);
  std::size_t writes() const { return open_->writes; }
  /// Of the keys and values that the batch has written.
  std::size_t bytes() const { return open_->bytes; }
  /// The store's, once the batch has committed.
  Revision revision() const { return open_->revision(); }
  /// The newest draft of each record, of all batches. Only scans need it, so it is brought up to
  /// date here. Its iterators are valid until the next call of this or of Drop.
  using Order = absl::btree_map<std::string_view, const Draft*>;
  const Order& order();

  // For the store:

  /// Whether `command` is the entry of the oldest batch, in the term in which that ran.
  bool IsNext(const model::StateMachine::Command& command) const;
  /// Makes the drafts of the oldest batch the committed versions. Requires: IsNext.
  void CommitNext(Writer& writer);

 private:
  struct List {
    Revision revision() const { return after_revision + (writes > 0 ? 1 : 0); }

    std::uint64_t id = 0;
    std::uint64_t after_id = 0;
    Revision after_revision = 0;
    Term term;
    std::vector<std::unique_ptr<Draft>> drafts;
    std::size_t ordered = 0;  ///< so many of the first drafts were added to `order_`
    std::size_t writes = 0;
    std::size_t bytes = 0;
  };

  Draft& DraftOf(ResidentRecord& record);
  /// Takes a draft off its record, which may be removed.
  void Unlink(Draft& draft);
  /// `keeps_writes` is for mutants.
  void UndoNewest(bool keeps_writes);
  void Recycle(List& list);

  StoreState* state_ = nullptr;
  std::deque<List> lists_;  // the oldest first
  List* open_ = nullptr;    // the last of them
  Order order_;
  std::vector<std::unique_ptr<Draft>> spare_;
};

}  // namespace coterie::kv
