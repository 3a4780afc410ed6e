#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/rpc.pb.h"
#include "model/kv/store.h"
#include "runtime/memory_budget.h"

namespace coterie::kv {

struct StoreState;

struct RangeReaderOptions {
  std::size_t records_per_step = 500;             ///< looked at
  std::size_t bytes_per_step = 64u << 10;         ///< of the answer
  std::size_t held_bytes_max = 4u << 20;          ///< over it the answer is read a second time
  std::size_t ordered_bytes_max = 256u << 20;     ///< of an answer in another order than the keys'
  std::size_t answer_bytes_max = (2u << 30) - 1;  ///< a client's own bound on messages
  /// The answer is read once, while it is taken: nobody needs to know its size or its count before,
  /// and it has none. For ranges in the order of their keys, without a limit.
  bool unmeasured = false;
  /// Grows with what is held or ordered. Without memory the answer is read a second time, and an
  /// ordered one is refused with kOverloaded. It outlives the reader; null: nothing is reserved.
  runtime::Reservation* memory = nullptr;
  bool client_view = false;  ///< see ClientView
  /// While an import is running, read what it has written instead of the current revision.
  bool importing = false;
};

/// One Range at a fixed revision, in steps that are short turns, with bounded memory. First the
/// answer is measured, unless it is `unmeasured`; if it is small it is held, else it is read once
/// more while it is sent. Purging takes nothing of the revision meanwhile. Must not outlive the
/// Store.
class RangeReader {
 public:
  /// Errors: kFutureRevision, kCompacted.
  static Result<std::unique_ptr<RangeReader>> Open(const Store& store,
                                                   etcdserverpb::RangeRequest request,
                                                   RangeReaderOptions options = {});
  ~RangeReader();

  /// Visits the newest versions of the keys in [key, range_end) as Store::VisitRange does, but from
  /// the last one on, in one turn. Error kCorruptState.
  static Status VisitBackwards(const Store& store, std::string_view key, std::string_view range_end,
                               const Store::Visit& visit);

  /// The term of the last log entry applied to `store`. With the revision it identifies a state
  /// also where a new primary reuses the revisions that its predecessor lost.
  static Term AppliedTerm(const Store& store);

  /// For the other readers of this module.
  static StoreState& StateOf(const Store& store);

  /// The store's revision when this was opened: the header's.
  Revision store_revision() const;
  /// The next step of measuring; true once it is done. Errors: kTooLarge (over ordered_bytes_max or
  /// answer_bytes_max), kCompacted (another state was loaded, without this revision),
  /// kCorruptState.
  Result<bool> Measure();
  /// What is left to do before the first part, for any thread: to order many keys. nullptr:
  /// nothing.
  std::function<void()> OrderWork();
  /// Bytes of the serialized RangeResponse but for its header. Requires: measured, ordered.
  std::size_t bytes() const;
  /// The next part of them; nullopt after the last. "": call again. Errors as Measure's.
  Result<std::optional<std::string>> NextPart();

  /// A version as a part has it: the bytes of its mvccpb::KeyValue. Views are into the part.
  struct KeyValueBytes {
    std::string_view key;
    std::string_view bytes;
  };
  /// Takes the next off `part`; nullopt: there is none. Requires: what NextPart gave, or is left.
  static std::optional<KeyValueBytes> NextKeyValue(std::string_view& part);

 private:
  struct State;
  explicit RangeReader(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace coterie::kv
