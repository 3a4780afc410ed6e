#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"

namespace coterie::txn {

/// What a transaction may see of others that run beside it [Adya §4]. At any level what it writes
/// appears everywhere at one moment, or nowhere.
enum class Isolation : std::uint8_t {
  kSerializable,  ///< as if they had run one after the other
  /// It reads what was there at one moment. Of two that write a key beside each other one begins
  /// anew; two that write different keys may each miss what the other writes (write skew).
  kSnapshot,
  /// Each of its statements reads what is there when that begins. What it has locked it can write;
  /// with other keys it begins anew if somebody has written them since the statement that writes
  /// them began to read.
  kReadCommitted,
};

/// What has become of a transaction.
enum class Fate : std::uint8_t {
  kOpen,
  kCommitted,
  kRestart,   ///< nothing of it has happened, nor will: others were faster; it may begin anew
  kUnknown,   ///< it may have committed: who was asked did not answer
  kPrepared,  ///< its client will say what becomes of it, to whatever coordinator (two_steps.h)
};

struct Options {
  Isolation isolation = Isolation::kSerializable;
  /// It only reads, as it was then; 0: as it is.
  clock::HybridTime as_of{};
  /// It takes place no earlier, whatever leaders' clocks say.
  clock::HybridTime not_before{};
  /// The node that coordinates it; 0 only if it does nothing but Inquire.
  std::uint64_t coordinator = 0;
  /// It has the ID of a prepared transaction. Leaders may remember that one's lock epochs, so its
  /// lock has none, and cannot be cancelled.
  bool is_second_step = false;
  /// What is written at once: in a shard for good, and as a piece of something larger.
  struct Sizes {
    std::size_t final_keys = 1000;
    std::size_t piece_keys = 250;
    std::size_t piece_bytes = 64u << 10;
    std::size_t pieces = 8;  ///< on their way together
    /// Its record is written with its intents if there are no more than so many, and so many bytes
    /// of keys: it names them all.
    std::size_t staged_keys = 250;
    std::size_t staged_bytes = 16u << 10;
    /// A flush sends a block if at least so many keys have their first bytes in common. In SQL
    /// those name a table or an index.
    std::size_t block_keys = 8192;
    std::size_t block_prefix_bytes = 6;
    std::size_t list_entries = 8;      ///< so many keys or spans are read as a list
    std::size_t exact_locks = 32'768;  ///< see LockPolicy::may_escalate
  } sizes{};
};

/// How a key is locked, each mode more than the one before [PG15 §13.3.2]. All may read it.
enum class LockMode : std::uint8_t {
  kKeyShare,     ///< nobody removes it
  kShared,       ///< nor changes what it holds
  kNoKeyUpdate,  ///< others may only count on its staying there
  kExclusive,    ///< not even that
};
/// Whether two transactions cannot both have a key so.
constexpr bool Exclude(LockMode a, LockMode b) {
  return static_cast<int>(a) + static_cast<int>(b) >= static_cast<int>(LockMode::kExclusive);
}

/// What becomes of a request for keys that others have locked.
enum class IfLocked : std::uint8_t {
  kWait,  ///< it stands in line
  kFail,  ///< it has no effect (NOWAIT)
  kSkip,  ///< it takes the other keys (SKIP LOCKED)
};

/// Details of one request for locks.
struct LockPolicy {
  /// Keys that have a value are read and not locked, once no other transaction is changing them.
  bool only_absent = false;
  Lock::Queue queue = Lock::BEHIND_ALL;
  std::uint32_t report_ms = 0;  ///< a conflict is to be known after so long; 0: within 200 ms
  /// Of shared locks that only keep keys from being removed. Beyond Sizes::exact_locks they become
  /// range locks, which have no limit (README.md, "Range locks").
  bool may_escalate = false;
};

/// The transactions whose locks or intents keep one request waiting, each by its Id::number.
struct Blocker {
  std::string key{};
  std::vector<std::uint64_t> holders{};
  std::vector<std::uint64_t> queued{};  ///< earlier waiters
  bool in_session = false;              ///< the first of them belongs to a SQL session
  std::uint64_t reports = 0;            ///< how often the shard has blocked the request
};

struct LockedKey {
  std::string key;
  std::optional<std::string> value;
  std::uint64_t since = 0;  ///< no other transaction has written it later
  bool unlocked = false;    ///< it was only read
};

struct TrackedRows;

/// A part of the keys from `begin` to before `end` ("": all from `begin` on), from one side on.
struct ScanPart {
  std::string begin;
  std::string end;
  std::uint32_t limit = 0;  ///< items; 0: as many as fit, and the rest will be asked for
  bool reverse = false;     ///< from the end on, the last key first
  /// A pushdown.Program for the leader to run; `limit` then counts what it sends. Null: none. Items
  /// may come all the same (only_values.h).
  std::shared_ptr<const std::string> program{};
  /// The rest of the part will be asked for in the same way, so its next page may be fetched early.
  /// Not in reverse.
  bool read_ahead = false;
  /// The leader is to lock the keys that `program` sends (Transaction::UsePageLock). It requires
  /// kReadCommitted, that the keys of the last such page are written by now, and that no other part
  /// is read together.
  std::optional<LockMode> lock{};
  /// The keys are not needed, so a page may be one item without a key (only_values.h).
  bool only_values = false;
};

struct FixedTime;

/// When a statement of a kReadCommitted transaction reads.
struct ReadTime {
  std::uint64_t at = 0;     ///< 0: the next read decides
  std::uint64_t first = 0;  ///< what `at` was at its first read
  std::map<ShardId, std::uint64_t> seen{};
  std::shared_ptr<const FixedTime> fixed{};  ///< null: a read may move `at`
};

/// How a transaction reads beside its own writes.
struct ReadView {
  /// It sees only its writes with a lower number, which is pinned; 0: all.
  std::uint64_t before = 0;
  /// No other transaction writes the keys any more, so the reads are never refreshed.
  bool is_private = false;
};

struct ScanPage {
  std::vector<Item> items;
  /// What the next part begins with (in reverse: its end); "": there is no more.
  std::string next;
};

}  // namespace coterie::txn
