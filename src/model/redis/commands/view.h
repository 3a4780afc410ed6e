#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/status.h"
#include "model/redis/commands/cursors.h"
#include "model/redis/commands/layout.h"
#include "model/redis/commands/notifications.h"
#include "model/redis/reply/reply.h"
#include "model/redis/types/key_view.h"
#include "model/redis/words/words.h"
#include "placement/hash_slot.h"

namespace coterie::redis::ordered {

class CacheState;
class Counts;
class Objects;
class SlicedRun;
struct Scripting;

/// Bytes that overwrite a part of a string.
struct StringPatch {
  std::size_t offset = 0;
  std::string_view bytes;
};

/// The keys of a keyspace at one moment, as commands see and change them. What has expired is not
/// there. It is a KeyView by way of its few own functions, and of Objects.
class View : public KeyView {
 public:
  struct Object {
    ObjectType type = ObjectType::kNone;
    std::string inline_value = {};    ///< of a string without chunks; StringOf reads any string
    std::int64_t count = 0;           ///< elements of a collection
    std::uint64_t expires_at_ms = 0;  ///< 0: never
    ListEnds list = {};               ///< of a list
    StreamState stream = {};          ///< of a stream
    std::uint64_t fields_due_ms = 0;  ///< of a hash: no field expires before; 0: none ever does
    Identity identity = {};           ///< of a collection, or of a string in chunks
    std::uint8_t chunk_shift = 0;     ///< of a string in chunks: log2 of their size
    std::size_t chunked_bytes = 0;    ///< the length of such a string
    bool long_values = false;         ///< see Header
    bool long_names = false;
    bool unstored = false;  ///< this transaction has generated the identity
    Packing packing = Packing::kNone;
    std::string pack = {};      ///< see KeyRecord
    bool pack_dropped = false;  ///< by a large transaction; Find reads it again

    bool chunked() const { return chunk_shift != 0; }
    bool packed() const { return packing != Packing::kNone; }
    /// Of a string.
    std::size_t length() const { return chunked() ? chunked_bytes : inline_value.size(); }
    std::size_t chunks() const {
      return (chunked_bytes + (std::size_t{1} << chunk_shift) - 1) >> chunk_shift;
    }
  };

  /// What commands need besides the keys; outlives the view.
  struct Surroundings {
    std::int64_t now_ms = 0;
    std::int64_t database = 0;  ///< the keyspace's
    Random& random;
    Cursors& cursors;
    Scripting* scripting = nullptr;  ///< null: no scripts are run
    EventClasses events = 0;         ///< changes of keys that are told
    Counts* counts = nullptr;        ///< null: ranks are counted by looking at all
    CacheState* cache = nullptr;     ///< null: accesses of keys are not noted
    bool out_of_memory = false;      ///< the keyspace is over its maxmemory
  };

  explicit View(Surroundings surroundings) : surroundings_(surroundings) {}

  /// Valid until the key changes.
  virtual const Object& Find(std::string_view key) = 0;
  /// Whatever the key held is replaced. `expires_at_ms` 0: never; in the past: it is removed.
  virtual void PutString(std::string_view key, std::string value, std::uint64_t expires_at_ms) = 0;
  /// Overwrites parts of a string, which grows by zeros as far as needed, and keeps its expiry.
  /// Requires: the key holds a string, or nothing.
  virtual void Patch(std::string_view key, std::span<const StringPatch> patches);
  void PatchAt(std::string_view key, std::size_t offset, std::string_view bytes) {
    const StringPatch patch{.offset = offset, .bytes = bytes};
    Patch(key, {&patch, 1});
  }
  /// The whole string, or "" if there is none. Valid until the key changes.
  std::string_view BytesOf(std::string_view key) { return StringOf(key).value_or(""); }
  virtual void Remove(std::string_view key) = 0;
  /// What only raft keyspaces have; null elsewhere.
  virtual Objects* objects() { return nullptr; }
  /// Nothing of what was changed will happen, for this reason.
  virtual void Refuse(coterie::Error) {}

  // KeyView
  ObjectType TypeOf(std::string_view key) final { return Find(key).type; }
  std::uint64_t ExpiryOf(std::string_view key) final { return Find(key).expires_at_ms; }
  std::optional<std::string_view> StringOf(std::string_view key) override;
  std::size_t LengthOf(std::string_view key) final;
  std::int64_t SizeOf(std::string_view key, ObjectType) final { return Find(key).count; }
  std::optional<std::string> FieldOf(std::string_view key, std::string_view field) final;
  std::optional<std::size_t> FieldLength(std::string_view key, std::string_view field) final;
  bool HasMember(std::string_view key, std::string_view member) final;
  std::optional<double> ScoreOf(std::string_view key, std::string_view member) final;
  void Visit(std::string_view key, ObjectType type, const Visitor& visit) final;
  void VisitNames(std::string_view key, ObjectType type, const Visitor& visit) final;
  void VisitDrawn(std::string_view key, ObjectType type, std::int64_t count,
                  const Visitor& visit) final;
  std::int64_t RankOf(std::string_view key, const Scored& member, bool reversed) final;
  std::vector<Scored> Within(std::string_view key, const SortedRange& range) final;
  std::int64_t CountWithin(std::string_view key, const SortedRange& range) final;
  void RefuseType(std::string_view key, Reply& reply) final;
  /// Always true: whoever runs the command commits what it changed, or answers in its place.
  bool Change(std::string_view key, const std::function<void()>& make) final;
  bool Delete(std::string_view key) final;
  void SetString(std::string_view key, std::string_view value,
                 std::optional<std::uint64_t> expires_at_ms) override;
  bool SetField(std::string_view key, std::string_view field, std::string_view value) final;
  bool AddMember(std::string_view key, std::string_view member) final;
  void SetScore(std::string_view key, std::string_view member, double score) final;
  bool RemoveElement(std::string_view key, ObjectType type, std::string_view name) final;
  Result<std::int64_t> AddToString(std::string_view key, std::int64_t amount) final;
  Result<std::int64_t> AddToField(std::string_view key, std::string_view field,
                                  std::int64_t amount) final;
  double AddToScore(std::string_view key, std::string_view member, double amount) final;

  /// For subscribers of channels: sent once what was changed has happened.
  struct Message {
    std::string channel, text;
  };
  std::vector<Message> messages;
  std::uint64_t expired_keys = 0;  ///< removed by this transaction
  std::uint64_t script_steps = 0;  ///< that scripts have taken
  bool script_read = false;        ///< a script has called a read-only command
  SlicedRun* sliced = nullptr;     ///< of a large transaction: where its scripts run
  /// Whether a string or an element that is too long for one record is stored in chunks.
  bool chunks_values = false;
  std::string_view keyspace_name;  ///< of a Raft or primary keyspace; outlives the view
  placement::SlotRange slots;    ///< of the shard: scripts may use no other keys
  std::size_t string_bytes_max() const;

  /// Milliseconds since the Unix epoch; the same for all of a transaction.
  std::int64_t now_ms() const final { return surroundings_.now_ms; }
  std::int64_t database() const { return surroundings_.database; }
  Random& random() { return surroundings_.random; }
  Cursors& cursors() { return surroundings_.cursors; }
  Scripting* scripting() const { return surroundings_.scripting; }
  EventClasses events() const { return surroundings_.events; }
  Counts* counts() const { return surroundings_.counts; }
  CacheState* cache() const { return surroundings_.cache; }
  bool out_of_memory() const { return surroundings_.out_of_memory; }
  bool Past(std::uint64_t at_ms) const {
    return at_ms != 0 && static_cast<std::int64_t>(at_ms) <= now_ms();
  }

 private:
  const Surroundings surroundings_;
};

/// One command on a view.
struct Call : KeyCall {
  Call(View& on, const Command& row, Words said, Reply& to)
      : KeyCall{on, row, said, to}, view(on) {}
  View& view;

  /// Requires: a command that paxos keyspaces do not serve.
  Objects& objects() const { return *view.objects(); }

  /// Whether `object` is of the type or not there; answers the error if not.
  bool Accepts(const View::Object& object, ObjectType type) const {
    if (object.type == ObjectType::kNone || object.type == type) return true;
    if (IsOurs(object)) reply.WrongType();
    return false;
  }
  /// Whether Redis commands made `object`; answers the error if not.
  bool IsOurs(const View::Object& object) const;
};

/// Writes exactly one reply; changes nothing if that is an error. But a script keeps what it
/// changed before one.
using Handler = void (*)(const Call& call);
/// nullptr: not a command of ordered keyspaces.
Handler HandlerOf(CommandId id);

// Families of commands, besides those of KeyHandlerOf.
Handler StringHandler(CommandId id);
/// MSETEX, INCREX.
Handler ExpiringStringHandler(CommandId id);
/// RENAME, COPY, MOVE.
Handler RenameHandler(CommandId id);
Handler BitHandler(CommandId id);
Handler BitFieldHandler(CommandId id);
Handler HyperLogLogHandler(CommandId id);
Handler SubsequenceHandler(CommandId id);
/// OBJECT.
Handler EncodingHandler(CommandId id);
/// DUMP and RESTORE.
Handler SerializedHandler(CommandId id);
Handler SortHandler(CommandId id);
Handler HashHandler(CommandId id);
/// HEXPIRE, HTTL, HGETEX, HSETEX, HGETDEL and their like.
Handler FieldExpiryHandler(CommandId id);
Handler SetHandler(CommandId id);
Handler SortedSetHandler(CommandId id);
Handler GeoHandler(CommandId id);
Handler ListHandler(CommandId id);
Handler StreamHandler(CommandId id);
Handler StreamReadHandler(CommandId id);
Handler StreamClaimHandler(CommandId id);
Handler StreamGroupHandler(CommandId id);
Handler StreamInfoHandler(CommandId id);
/// XDELEX, XACKDEL.
Handler StreamDeleteHandler(CommandId id);
/// XCFGSET, XIDMPRECORD.
Handler StreamProducerHandler(CommandId id);
Handler ArrayHandler(CommandId id);
/// ARSCAN, ARGREP, AROP.
Handler ArraySearchHandler(CommandId id);
/// Those that take from the first of several keys that has something, and those that may wait.
Handler PopHandler(CommandId id);
/// EVAL and its like, and what SCRIPT says of a keyspace.
Handler ScriptHandler(CommandId id);
/// FCALL, FCALL_RO and FUNCTION.
Handler FunctionHandler(CommandId id);
/// What MEMORY and CONFIG ask of a keyspace.
Handler ToolHandler(CommandId id);
/// SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSHDB of raft keyspaces.
Handler KeyspaceHandler(CommandId id);

}  // namespace coterie::redis::ordered
