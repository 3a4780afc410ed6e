#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "door/redis/wire/namespace.h"
#include "model/cells/store.h"
#include "model/redis/reply/reply.h"
#include "model/redis/types/sample_index.h"
#include "model/redis/types/scan_cursors.h"
#include "node/kind/cells.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// The option words `MATCH pattern` and `COUNT n` of the SCAN family, from words[first] on.
struct ScanOptions {
  std::uint64_t cursor = 0;
  std::string pattern;  ///< "": all
  std::size_t count = 10;
  std::string type;    ///< SCAN only
  bool values = true;  ///< false: HSCAN NOVALUES
};
/// One command on this node's replica: its words, what it may touch, where its reply goes. Every
/// key's shard is here.
struct CellCall {
  const Context& context;
  Words words;
  runtime::World& world;
  node::Cells& leaderless;
  cells::Store& store;
  ScanCursors& cursors;
  SampleIndexes& sample_indexes;
  Reply reply;
  node::WriteTicket& ticket;
  bool being_removed = false;                             ///< a Write was refused as kBeingRemoved
  mutable const placement::Shard* first_shard = nullptr;  ///< of words[1], once asked for

  std::size_t size() const { return words.size(); }
  std::string_view operator[](std::size_t i) const { return words[i]; }
  /// Most commands ask several times for the shard of their first key: it is hashed once.
  const placement::Shard& ShardOf(std::string_view key) const {
    const bool first =
        words.size() > 1 && key.data() == words[1].data() && key.size() == words[1].size();
    if (!first) return context.keyspace->ShardOf(key);
    if (first_shard == nullptr) first_shard = &context.keyspace->ShardOf(key);
    return *first_shard;
  }
  ShardId IdOf(std::string_view key) const { return ShardOf(key).id; }

  /// False, and the refusal in `reply`, if `key` holds another type.
  bool Expect(ShardId shard, std::string_view key, cells::ObjectType type) {
    const cells::ObjectType held = store.TypeOf(shard, key);
    if (held == cells::ObjectType::kNone || held == type) return true;
    reply.WrongType();
    return false;
  }

  /// Makes an edit of `key`'s shard; false, and the error in `reply`, if it was refused. The reply
  /// is written afterwards, by what `make` left behind.
  template <class Make>
  bool Write(std::string_view key, Make&& make) {
    // By reference: a std::function that owns what `make` captured would allocate.
    Result<node::WriteTicket> made =
        leaderless.Write(*context.keyspace, ShardOf(key), std::ref(make));
    if (!made) {
      being_removed = made.error().code == ErrorCode::kBeingRemoved;
      reply.Error(made.error());
      return false;
    }
    ticket = *made;
    return true;
  }

  /// The integer at `i`; nullopt, and Redis's error in `reply`, if it is none.
  std::optional<std::int64_t> Integer(std::size_t i);
  void SyntaxError() { reply.Error("ERR syntax error"); }
  /// -NOTCRDT and the like, for an option of a command: "SET with NX <reason>".
  void RefuseOption(std::string_view option, std::string_view reason);
};

using CellHandler = void (*)(CellCall&);
/// Null: no leaderless keyspace serves the command on keys.
CellHandler HandlerOf(CommandId id);

/// nullopt, and Redis's error in `reply`, if they cannot be read.
std::optional<ScanOptions> ParseScan(Words words, std::size_t cursor_at, bool with_type,
                                     Reply& reply);

// What means something else here than on other keyspaces. All other commands are KeyHandlerOf's.
namespace cell_siblings {
void Coterie(CellCall&);  // SIBLINGS, RESOLVE
}  // namespace cell_siblings

namespace cell_keys {
void Object(CellCall&);
void ScanElements(CellCall&);  // HSCAN, SSCAN
void ZScan(CellCall&);
}  // namespace cell_keys

namespace cell_hll {
void PfAdd(CellCall&);
void PfCount(CellCall&);
void PfMerge(CellCall&);
}  // namespace cell_hll

namespace cell_streams {
void XAdd(CellCall&);
void XRange(CellCall&);  // and XREVRANGE
void XRead(CellCall&);
void XDel(CellCall&);
}  // namespace cell_streams

/// Runs the parts of one command at the same time. Once their replies together are over
/// kReplyBytesMax, each further reply is replaced with that error as it arrives.
runtime::Task<std::vector<std::string>> AllParts(runtime::Executor& executor,
                                                 std::vector<runtime::Task<std::string>> parts);

}  // namespace coterie::door::redis
