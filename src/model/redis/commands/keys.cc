// What a key holds, under another name.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "model/redis/commands/list.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/serialized.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

using Object = View::Object;

bool Exists(const Object& object) { return object.type != ObjectType::kNone; }

/// A later command could shrink an incomplete copy until the transaction fits its limit, so the
/// transaction must end here.
void AbandonCopy(KvTransaction& kv) {
  if (kv.may_grow) return kv.Outgrow();
  kv.Refuse({ErrorCode::kTooLarge, Outcome::kNotApplied,
             "the command changes more than " + std::to_string(kv.operations_max()) + " records"});
}

/// Requires: nothing is at `to`. What is too large for a transaction is not read to its end.
void CopyCollection(Objects& objects, std::string_view from, std::string_view to) {
  const std::size_t enough = objects.kv().operations_max() + 1;
  const Object object = objects.Find(from);
  if (object.type == ObjectType::kList) {  // so that it has room at both ends again
    List copy(objects, to);
    std::size_t copied = 0;
    return List(objects, from).Visit(List::End::kHead, [&](const List::Element& element) {
      copy.Push(List::End::kTail, element.value);
      if (++copied == enough) AbandonCopy(objects.kv());
      return copied < enough;
    });
  }
  const Identity owner = objects.IdentityOf(to);
  const bool named = object.type == ObjectType::kHash || object.type == ObjectType::kSet ||
                     object.type == ObjectType::kSortedSet;
  if (named &&
      owner.generated() != object.identity.generated()) {  // they store long names differently
    return PutValue(objects, to, ValueOf(objects, from));
  }
  KvTransaction& kv = objects.kv();
  const std::vector<KeyRange> sources = OwnedRanges(object.identity), targets = OwnedRanges(owner);
  for (std::size_t i = 0; i < std::min(sources.size(), targets.size()); ++i) {
    const KeyRange &source = sources[i], &target = targets[i];
    auto entries = kv.Scan(source, enough);
    if (entries.size() == enough) AbandonCopy(kv);
    for (auto& entry : entries) {
      kv.Put(target.begin + entry.record.substr(source.begin.size()), std::move(entry.value));
    }
  }
  objects.PutCollection(to, object);
}

void Copy(View& view, std::string_view from, std::string_view to) {
  const Object object = view.Find(from);
  if (object.type == ObjectType::kString) {
    return view.PutString(to, std::string(view.BytesOf(from)), object.expires_at_ms);
  }
  view.Remove(to);
  if (!view.objects()->PrewriteCopy(from, to)) CopyCollection(*view.objects(), from, to);
  if (object.expires_at_ms != 0) view.SetExpiry(to, object.expires_at_ms);
}

void Rename(const Call& call) {
  const bool nx = call.command.id == CommandId::kRenamenx;
  if (!Exists(call.view.Find(call[1]))) return call.reply.Error("ERR no such key");
  if (!call.IsOurs(call.view.Find(call[1]))) return;
  const bool refused = nx && Exists(call.view.Find(call[2]));
  if (nx) {
    call.reply.Integer(refused ? 0 : 1);
  } else {
    call.reply.Ok();
  }
  if (refused || call[1] == call[2]) return;
  Objects* const objects = call.view.objects();
  if (objects != nullptr && objects->MoveKeyRecord(call[1], call[2])) return;
  Copy(call.view, call[1], call[2]);
  call.view.Remove(call[1]);
}

void CopyKey(const Call& call) {
  bool replace = false;
  std::optional<std::int64_t> database;
  for (std::size_t i = 3; i < call.size(); ++i) {
    if (IsWord(call[i], "replace")) {
      replace = true;
    } else if (IsWord(call[i], "db") && i + 1 < call.size()) {
      database = ParseInteger(call[++i]);
      if (!database) return call.NotInteger();
      if (*database < 0) return call.reply.Error("ERR DB index is out of range");
    } else {
      return call.SyntaxError();
    }
  }
  if (database && *database != call.view.database()) {
    return call.reply.Error(
        "ERR COPY to another database is not served inside MULTI and scripts: it is another "
        "keyspace");
  }
  if (call[1] == call[2]) {
    return call.reply.Error("ERR source and destination objects are the same");
  }
  if (!call.IsOurs(call.view.Find(call[1]))) return;
  const bool refused =
      !Exists(call.view.Find(call[1])) || (!replace && Exists(call.view.Find(call[2])));
  call.reply.Integer(refused ? 0 : 1);
  if (!refused) Copy(call.view, call[1], call[2]);
}

/// Within one keyspace: `other_database.h` moves keys to others.
void MoveKey(const Call& call) {
  const auto database = ParseInteger(call[2]);
  if (!database) return call.NotInteger();
  if (*database < 0) return call.reply.Error("ERR DB index is out of range");
  if (*database == call.view.database()) {
    return call.reply.Error("ERR source and destination objects are the same");
  }
  call.reply.Error(
      "ERR MOVE is not served inside MULTI and scripts: another database is another keyspace");
}

}  // namespace

Handler RenameHandler(CommandId id) {
  switch (id) {
    case CommandId::kRename:
    case CommandId::kRenamenx:
      return Rename;
    case CommandId::kCopy:
      return CopyKey;
    case CommandId::kMove:
      return MoveKey;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
