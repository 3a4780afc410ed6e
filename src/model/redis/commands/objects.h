#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "model/redis/commands/counted_range.h"
#include "model/redis/commands/element_records.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"

namespace coterie::redis::ordered {

class Prewriter;
struct JobAccesses;

/// Tests clear it to create collections with a record for each element. Format version 11 stored
/// all collections so, and they keep that form.
inline bool pack_new_collections = true;

/// Without its identity and its expiry. A header that cannot be read gives a foreign object.
View::Object ObjectOfHeader(std::string_view encoded);
Header HeaderOf(const View::Object& object);

/// A view of a keyspace that holds all types: Redis objects as records of one KvTransaction, in the
/// shared layout or with key records. Every change of a collection writes its HeadRecord, and every
/// use reads it, so that a transaction is guarded by one comparison an object, however many
/// elements it looked at.
class Objects final : public View {
 public:
  Objects(const kv::Store& store, Surroundings surroundings) : View(surroundings), kv_(store) {}
  Objects(const Records& records, Surroundings surroundings) : View(surroundings), kv_(records) {}

  // View
  const Object& Find(std::string_view key) override;
  void PutString(std::string_view key, std::string value, std::uint64_t expires_at_ms) override;
  void SetString(std::string_view key, std::string_view value,
                 std::optional<std::uint64_t> expires_at_ms) override;
  void SetExpiry(std::string_view key, std::uint64_t expires_at_ms) override;
  void Remove(std::string_view key) override;
  std::optional<std::string_view> StringOf(std::string_view key) override;
  std::string PartOf(std::string_view key, std::size_t offset, std::size_t size) override;
  void Patch(std::string_view key, std::span<const StringPatch> patches) override;
  Objects* objects() override { return this; }
  void Refuse(Error error) override { kv_.Refuse(std::move(error)); }

  /// The object, if this transaction has found the key; else null. A string may lack its value.
  /// Valid until the next call.
  const Object* Loaded(std::string_view key);
  /// Call it between commands. In place, finding a key again is cheap, so it frees the objects
  /// while their memory is still in the CPU's cache.
  void ReleaseObjects();

  // The layout.
  /// Whether the records are those of a store of the Redis model, which may still be converting.
  bool redis_model() const { return kv_.records().redis_model(); }
  /// Which keys have key records. None has unless redis_model().
  const KeyLayout& layout();
  bool HasKeyRecord(std::string_view key) { return layout().HasKeyRecord(key); }
  /// The record that every change of a collection writes: its key record, or its header.
  std::string HeadRecord(std::string_view key) {
    return HasKeyRecord(key) ? StringRecord(key) : HeaderRecord(key);
  }
  /// What the records of the collection at `key` lie under. For a missing key, it is the identity
  /// that the collection gets if this transaction creates it. Removing the key changes it.
  Identity IdentityOf(std::string_view key);
  /// Requires: the key holds a collection, or nothing. Valid until the key is removed.
  /// `creates`: the type that a missing key is about to get.
  ElementRecords RecordsOf(std::string_view key, ObjectType creates = ObjectType::kNone);
  /// Renames a key without touching its elements, and replaces what `to` holds. False: one of the
  /// two is in the shared layout, and nothing was done. Requires: `from` exists and is not `to`.
  bool MoveKeyRecord(std::string_view from, std::string_view to);
  /// Gives up to `max` more keys their key records, and returns how many.
  std::size_t ConvertKeys(std::size_t max);

  // Collections. Requires of those that change one: it is of the type, or not there. One without
  // elements is removed.
  using Element = std::pair<std::string, std::string>;
  std::optional<std::string> Get(std::string_view key, std::string_view element);
  bool Contains(std::string_view key, std::string_view element);
  /// Up to `max` (0: all) elements greater than `after`, or from the first one on, in order.
  /// Without `long_values`, values that lie in chunks are left empty.
  std::vector<Element> Elements(std::string_view key, std::optional<std::string_view> after = {},
                                std::size_t max = 0, bool long_values = true);
  /// True if the element is new.
  bool Put(std::string_view key, ObjectType type, std::string_view element, std::string_view value);
  /// True if it was there.
  bool Remove(std::string_view key, std::string_view element);

  // Hashes, besides the above, which leaves alone when a field that stays expires.
  /// Requires of both: the field is there. 0: never.
  std::uint64_t FieldExpiry(std::string_view key, std::string_view field);
  /// In the past: it is removed.
  void SetFieldExpiry(std::string_view key, std::string_view field, std::uint64_t at_ms);
  /// Hashes of which more fields have expired than one transaction removes: what commands have
  /// answered is worth nothing. What Find alone has changed may be committed, and comes nearer.
  std::set<std::string> overdue;

  // Sorted sets, besides the above, which keeps no order.
  std::optional<double> Score(std::string_view key, std::string_view member);
  /// True if the member is new.
  bool PutScore(std::string_view key, std::string_view member, double score);
  bool RemoveMember(std::string_view key, std::string_view member);
  /// Those from `from` up to before `to`, which are records of scores, ScoreBounds or "": the ends;
  /// at most `max` (0: all), the first ones or, the last one first, the last ones.
  std::vector<Scored> Scores(std::string_view key, std::string from, std::string to,
                             std::size_t max,
                             KvTransaction::From side = KvTransaction::From::kFirst);
  std::int64_t CountScores(std::string_view key, std::string from, std::string to);
  /// Up to `max` from the `first`-th on.
  std::vector<Scored> ScoresAt(std::string_view key, std::int64_t first, std::int64_t max);
  /// How many are in front of the member.
  std::int64_t Rank(std::string_view key, double score, std::string_view member);

  /// Records of a collection of `count` that has them in `range`: up to `max` from the `first`-th
  /// on. `tracked`: they are scores, or elements that only Put and Remove change.
  std::vector<KvTransaction::Entry> RecordsAt(const KeyRange& range, std::int64_t count,
                                              std::int64_t first, std::int64_t max,
                                              bool tracked = false);
  /// The count of a range without this transaction's changes; null: there is none.
  const CountedRange* StoredCount(const KeyRange& range);
  /// Of a large transaction, in place of counts(): those that the node had at its snapshot.
  CountedRanges snapshot_counts;
  /// A range that has to be counted first (`counts.h`): what commands have answered since it was
  /// noticed is worth nothing.
  std::optional<KeyRange> uncounted;
  /// Sets `uncounted` to `range`, which has `count` records in this view. False: a count of the
  /// stored records would not help, so the caller must scan.
  bool RequestCount(const KeyRange& range, std::int64_t count);

  /// What the key holds, without a promise that it is still so when the transaction comes to its
  /// place. With a key record it is the same as Find.
  Object Glance(std::string_view key);
  /// What a collection is besides its elements, which its caller has put under IdentityOf(key).
  /// Requires: nothing is at `key`.
  void PutCollection(std::string_view key, const Object& object);
  /// What a stream has become; `stream.h` puts and removes its entries.
  void PutStream(std::string_view key, std::int64_t count, const StreamState& state);
  /// What a list has become; `list.h` puts and removes its elements. None: it is removed.
  void PutList(std::string_view key, std::int64_t count, const ListEnds& ends);
  /// The same for an array (`array.h`).
  void PutArray(std::string_view key, std::int64_t count);

  // large_results.cc
  MemberPages ReadByName(std::string_view key, ObjectType type) override;
  MemberPages ReadWithin(std::string_view key, const SortedRange& range) override;
  void Hold(std::size_t bytes) override;
  void Tick() override;
  std::optional<std::int64_t> StoreMembers(std::string_view key, ObjectType type,
                                           const MemberProducer& produce) override;
  /// Copies a collection without its deadline. False: it is small, or cannot be prewritten.
  bool PrewriteCopy(std::string_view from, std::string_view to);
  Prewriter* prewriter = nullptr;  ///< null: the transaction holds all its writes

  // The keyspace as a whole.
  /// Up to `max` keys greater than `after` (nullopt: from the first on), in order; expired ones are
  /// left out, `next` is where to go on, nullopt at the end. Nothing guards it.
  struct Page {
    std::vector<std::string> keys;
    std::optional<std::string> next;
  };
  Page Keys(std::optional<std::string> after, std::size_t max);
  std::size_t KeyCount();
  void Flush();

  /// Some number that changes whenever the key does, for WATCH; and whether it is there.
  struct Version {
    std::int64_t string = 0, header = 0, expiry = 0;
    bool exists = false;
    /// The `term` of the state that it was read from. VersionOf leaves it to the caller.
    std::uint64_t term = 0;
    friend bool operator==(const Version&, const Version&) = default;
  };
  Version VersionOf(std::string_view key);

  KvTransaction& kv() { return kv_; }

  /// A key that a command has changed, as it was before, in the order of their first changes since
  /// this was last asked. Only while changes are told.
  struct Touched {
    std::string key;
    ObjectType type = ObjectType::kNone;
    std::int64_t count = 0;
    std::uint64_t expires_at_ms = 0;
    std::vector<std::string> removed_fields = {};
  };
  std::vector<Touched> TakeTouched();
  /// Something of `key` is about to change that is no part of its Object, as a stream's groups.
  void Touch(std::string_view key) { Touch(key, Find(key)); }

  /// Of the running job; null: every access counts.
  JobAccesses* accesses = nullptr;
  /// What the running command has changed, if it is RESTORE or CacheState::counts_only_changes.
  std::set<std::string, std::less<>> modified_keys;

  /// All that anybody was answered before is in this state: what a command reads of it need not be
  /// guarded to be new.
  bool fresh = false;
  /// The term of the last applied entry, where a new primary may reuse revisions; else 0.
  std::uint64_t term = 0;
  /// The term in which this node leads; 0: it does not.
  Term leading_term;

  /// Whether the elements of a large collection that is deleted are left to CollectGarbage.
  bool defers_removal = false;
  bool deferred_removal = false;  ///< that has happened

  /// Dates that scripts were told, in their order, if commands are run again on more of the same
  /// state: then scripts are told the same. Null: they are run once.
  std::vector<std::int64_t>* dates = nullptr;
  std::size_t dated = 0;  ///< scripts that were told one

 private:
  struct KeyHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const {
      return std::hash<std::string_view>()(key);
    }
  };

  Object& FindMutable(std::string_view key);
  Object Load(const std::string& key, bool guarded);
  /// The same in the shared layout, with fields that have expired.
  Object LoadShared(const std::string& key, bool guarded);
  /// Removes a key whose deadline has passed.
  void Expire(const std::string& key, const Object& object);
  void ForgetObjects();

  // key_records.cc
  Object LoadKeyRecord(const std::string& key);
  /// Erases the record of a key without elements, and keeps the deadline index in step.
  void WriteKeyRecord(std::string_view key, const Object& object);
  /// `now` has no deadlines if the key is removed.
  void IndexDeadline(std::string_view key, const KeyRecord& old, const KeyRecord& now);
  /// After a large transaction has found a key that is new to it, or whose pack it has dropped. It
  /// may visit more packs than fit in its memory, so it keeps only the recent ones.
  void HoldPack(std::string_view key, Object& object);
  Identity NewIdentity(std::string_view key);
  /// FindMutable, which also gives a missing key the identity of the collection that it may become.
  Object& FindIdentified(std::string_view key);
  /// Erases the elements or chunks of a key that is removed, or marks them as garbage.
  void DropIdentity(const Object& object);

  // string_chunks.cc
  void PutStringRecord(std::string_view key, Object& object, std::string value,
                       std::uint64_t expires_at_ms);
  void PutSharedChunks(std::string_view key, Object& object, std::string_view value,
                       std::uint64_t expires_at_ms);
  void MoveToChunks(std::string_view key, Object& object);
  void ChunkIfLong(std::string_view key, Object& object);
  /// Before each change of a string.
  void ForgetString(std::string_view key);

  // large_results.cc
  /// Replaces `key` with the collection that `prewriter` has got.
  void AdoptPrewritten(std::string_view key, const Object& object);

  // key_conversion.cc
  void ConvertKey(const std::string& key);

  void RemoveDueFields(const std::string& key, Object& object);
  /// False: the field had none.
  bool EraseDeadline(std::string_view key, std::string_view field);
  void WriteExpiry(std::string_view key, const Object& object);
  /// Before each change of `object`, which is under `key`.
  void Touch(std::string_view key, const Object& object);
  void Erase(std::string_view key, const Object& object);
  /// For a collection that is created under the name of one whose removal was deferred.
  void EraseGarbage(std::string_view key);
  void WriteHeader(std::string_view key, const Object& object);
  /// Adds those from `first` to `last` whose expiry record is due.
  void FindDueShared(const std::string& first, const std::string& last, std::set<std::string>& due);
  std::vector<Scored> ScoredIn(std::string_view key,
                               const std::vector<KvTransaction::Entry>& entries);
  /// A count of a tracked range that includes the transaction's writes. Null: it does not pay yet.
  const CountedRange* OwnCount(const KeyRange& range, std::int64_t count);
  /// Null: the stored records are too many to count here.
  std::unique_ptr<CountedRange> BuildOwnCount(const KeyRange& range, std::int64_t count);
  /// After a record of a tracked range was created or erased.
  void TrackRecord(const KeyRange& range, std::string_view record, bool created);
  void TrackElement(const Identity& owner, std::string_view element, bool created);
  void ForgetOwnCounts(const Identity& owner);
  /// Creates or erases a ScoreRecord.
  void WriteScore(const Identity& owner, const std::string& record, bool creates);
  /// Records of `range` in front of `record`.
  std::int64_t CountBefore(const KeyRange& range, std::int64_t count, const std::string& record);
  /// Records of `range`, each of which is `prefix` and a key, behind `after` up to that of `last`.
  std::vector<KvTransaction::Entry> KeysIn(KeyRange range, std::string_view prefix,
                                           const std::optional<std::string>& after,
                                           const std::optional<std::string>& last, std::size_t max);

  KvTransaction kv_;
  unsigned ticks_ = 0;
  std::optional<KeyLayout> layout_;
  std::optional<std::uint64_t> next_identity_;
  std::unordered_map<std::string, Object, KeyHash, std::equal_to<>> objects_;  // never iterated
  std::vector<Object*> held_packs_;
  /// Stands for the strings that SetString has written without adding them to `objects_`.
  std::optional<Object> unlisted_string_;
  std::map<std::string, std::string, std::less<>> whole_strings_;  // read from their chunks
  struct TrackedRange {
    std::size_t queries = 0;
    std::unique_ptr<CountedRange> counted;
  };
  std::map<std::string, TrackedRange> own_counts_;        // by their first records
  std::pair<const std::string, Object>* last_ = nullptr;  ///< found last, and likely to be next
  std::size_t expired_fields_ = 0;                        ///< that it has removed
  std::size_t expired_bytes_ = 0;                         ///< of their names
  std::vector<Touched> touched_;
  std::set<std::string, std::less<>> touched_keys_;
};

}  // namespace coterie::redis::ordered
