#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "model/redis/reply/reply.h"
#include "model/redis/types/object_type.h"
#include "model/redis/types/sorted_range.h"
#include "model/redis/words/command_table.h"

namespace coterie::redis {

/// The keys of a keyspace as the commands of this folder see and change them, whether they are
/// records in one order (`ordered/view.h`) or cells that merge (`convergent/cell_view.h`). What has
/// expired is not there. Nothing suspends. Times are milliseconds since the Unix epoch; 0: never.
///
/// Requires of all that is about one type: the key holds that, or nothing; but for StringOf and
/// SetString.
class KeyView {
 public:
  /// Valid while it is visited.
  struct Element {
    std::string_view name;
    std::string_view value = {};  ///< of a field
    double score = 1;             ///< of a member; those of sets have 1
  };
  /// False: no more.
  using Visitor = std::function<bool(const Element&)>;

  KeyView() = default;
  KeyView(const KeyView&) = delete;
  virtual ~KeyView() = default;

  // Reading.
  virtual std::int64_t now_ms() const = 0;
  virtual ObjectType TypeOf(std::string_view key) = 0;
  virtual std::uint64_t ExpiryOf(std::string_view key) = 0;
  /// nullopt: there is none. Valid until the next call.
  virtual std::optional<std::string_view> StringOf(std::string_view key) = 0;
  /// The length of a string; 0 if there is none.
  virtual std::size_t LengthOf(std::string_view key) { return StringOf(key).value_or("").size(); }
  /// Up to `size` bytes of a string, from `offset` on.
  virtual std::string PartOf(std::string_view key, std::size_t offset, std::size_t size) {
    const std::string_view value = StringOf(key).value_or("");
    return std::string(offset < value.size() ? value.substr(offset, size) : "");
  }
  /// Elements of a collection.
  virtual std::int64_t SizeOf(std::string_view key, ObjectType type) = 0;
  virtual std::optional<std::string> FieldOf(std::string_view key, std::string_view field) = 0;
  /// The length of a field's value; nullopt: there is no such field.
  virtual std::optional<std::size_t> FieldLength(std::string_view key, std::string_view field) {
    const auto value = FieldOf(key, field);
    return value ? std::optional(value->size()) : std::nullopt;
  }
  virtual bool HasMember(std::string_view key, std::string_view member) = 0;
  virtual std::optional<double> ScoreOf(std::string_view key, std::string_view member) = 0;
  /// All of a hash, set or sorted set. `visit` may read.
  virtual void Visit(std::string_view key, ObjectType type, const Visitor& visit) = 0;
  /// The same for a visitor that uses no values.
  virtual void VisitNames(std::string_view key, ObjectType type, const Visitor& visit) {
    Visit(key, type, visit);
  }
  /// `count` different ones of them, drawn at random; negative: so many draws.
  virtual void VisitDrawn(std::string_view key, ObjectType type, std::int64_t count,
                          const Visitor& visit) = 0;
  /// How many are in front of `member`, which is there; `reversed`: behind it.
  virtual std::int64_t RankOf(std::string_view key, const Scored& member, bool reversed) = 0;
  /// Requires: offset >= 0, limit != 0; by rank, both lie within the set.
  virtual std::vector<Scored> Within(std::string_view key, const SortedRange& range) = 0;
  /// Requires: neither by rank, nor with an offset or a limit.
  virtual std::int64_t CountWithin(std::string_view key, const SortedRange& range) = 0;

  // What a keyspace refuses. Who answers false has written the error.
  /// Tells that `key` holds another type than the command is for.
  virtual void RefuseType(std::string_view key, Reply& reply);
  /// Whether a string has one value, and not several that were written at the same time.
  virtual bool IsSingle(std::string_view /*key*/) { return true; }
  /// Whether `option`, as NX, may decide by what is there.
  virtual bool MayDecide(std::string_view /*option*/) { return true; }
  /// What `make` changes, of the shard that has `key`, is one change. False: nothing of it happens.
  virtual bool Change(std::string_view key, const std::function<void()>& make) = 0;

  // Changing, within Change. A collection without elements is removed.
  /// False: it was not there.
  virtual bool Delete(std::string_view key) = 0;
  /// Of a key that exists. In the past: it is removed.
  virtual void SetExpiry(std::string_view key, std::uint64_t expires_at_ms) = 0;
  /// Whatever the key held is replaced. `expires_at_ms` nullopt: as before.
  virtual void SetString(std::string_view key, std::string_view value,
                         std::optional<std::uint64_t> expires_at_ms) = 0;
  /// True if the field, or the member, is new.
  virtual bool SetField(std::string_view key, std::string_view field, std::string_view value) = 0;
  virtual bool AddMember(std::string_view key, std::string_view member) = 0;
  virtual void SetScore(std::string_view key, std::string_view member, double score) = 0;
  /// False: it was not there.
  virtual bool RemoveElement(std::string_view key, ObjectType type, std::string_view name) = 0;
  /// Additions are no assignments of a sum: where writes merge, all of them count. They answer the
  /// sum. Errors, not applied: kNotAnInteger, kOverflow.
  virtual Result<std::int64_t> AddToString(std::string_view key, std::int64_t amount) = 0;
  virtual Result<std::int64_t> AddToField(std::string_view key, std::string_view field,
                                          std::int64_t amount) = 0;
  virtual double AddToScore(std::string_view key, std::string_view member, double amount) = 0;

  // Results of any size.
  /// Returns the next members, and none at the end. The key must not change meanwhile.
  using MemberPages = std::function<std::vector<Scored>()>;
  /// A set or sorted set in the order of its members' bytes. Null: use Visit.
  virtual MemberPages ReadByName(std::string_view /*key*/, ObjectType /*type*/) { return nullptr; }
  /// Within, in pages. Null: use Within.
  virtual MemberPages ReadWithin(std::string_view /*key*/, const SortedRange&) { return nullptr; }
  /// Counts memory in which a command keeps something of a page after it has read the next.
  virtual void Hold(std::size_t /*bytes*/) {}
  /// For long loops that read and write nothing.
  virtual void Tick() {}
  using MemberSink = std::function<void(std::string_view member, double score)>;
  /// Gives each member to the sink once. It may read any key, and writes none.
  using MemberProducer = std::function<void(const MemberSink&)>;
  /// Replaces `key` with a set or sorted set as one Change, and returns its size. nullopt: the
  /// Change was refused.
  virtual std::optional<std::int64_t> StoreMembers(std::string_view key, ObjectType type,
                                                   const MemberProducer& produce);
  std::vector<Scored> CollectMembers(const MemberProducer& produce);

 protected:
  void AddMembers(std::string_view key, ObjectType type, std::span<const Scored> members);
};

/// One command on a KeyView.
struct KeyCall {
  KeyView& keys;
  const Command& command;
  std::span<const std::string_view> words;
  Reply& reply;

  std::size_t size() const { return words.size(); }
  std::string_view operator[](std::size_t i) const { return words[i]; }

  void SyntaxError() const { reply.Error("ERR syntax error"); }
  void NotInteger() const { reply.Error("ERR value is not an integer or out of range"); }
  void NotFloat() const { reply.Error("ERR value is not a valid float"); }
  void WrongArity() const;
  /// Whether `key` holds that type, or nothing; answers the error if not.
  bool Expect(std::string_view key, ObjectType type) const {
    const ObjectType held = keys.TypeOf(key);
    if (held == ObjectType::kNone || held == type) return true;
    keys.RefuseType(key, reply);
    return false;
  }
  /// KeyView::StoreMembers, with the reply.
  void StoreMembers(std::string_view key, ObjectType type,
                    const KeyView::MemberProducer& produce) const {
    if (const auto size = keys.StoreMembers(key, type, produce)) reply.Integer(*size);
  }
  /// KeyView::Change of words[1]. By reference: a std::function that owns `make` would allocate.
  template <class Make>
  bool Change(Make&& make) const {
    return keys.Change(words[1], std::ref(make));
  }
};

/// Writes exactly one reply; changes nothing if that is an error.
using KeyHandler = void (*)(const KeyCall& call);
/// Of the commands that mean the same on every keyspace that serves them; nullptr: of no other.
KeyHandler KeyHandlerOf(CommandId id);

}  // namespace coterie::redis
