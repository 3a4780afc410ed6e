// Hashes and sets, and what sorted sets have in common with them.
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"
#include "model/redis/types/sampling.h"

namespace coterie::redis::types {
namespace {

using Element = KeyView::Element;

template <ObjectType kType>
void Size(const KeyCall& call) {
  if (call.Expect(call[1], kType)) call.reply.Integer(call.keys.SizeOf(call[1], kType));
}

template <ObjectType kType>
void RemoveElements(const KeyCall& call) {
  if (!call.Expect(call[1], kType)) return;
  std::int64_t removed = 0;
  const auto make = [&] {
    for (const std::string_view name : call.words.subspan(2)) {
      removed += call.keys.RemoveElement(call[1], kType, name);
    }
  };
  if (call.Change(make)) call.reply.Integer(removed);
}

/// "key [count [WITHVALUES | WITHSCORES]]".
void ReplyDrawn(const KeyCall& call, ObjectType type) {
  if (type == ObjectType::kSet && call.size() > 3) return call.SyntaxError();
  const bool one = call.size() == 2;
  const auto count = one ? 1 : ParseInteger(call[2]);
  if (!count) return call.NotInteger();
  if (*count < -kRepeatedMax) return call.reply.Error("ERR value is out of range");
  const bool hash = type == ObjectType::kHash;
  const bool values = call.size() == 4 && IsWord(call[3], hash ? "withvalues" : "withscores");
  if (call.size() > 3 && !values) return call.SyntaxError();
  if (!call.Expect(call[1], type)) return;
  const bool pairs = values && call.reply.protocol() >= 3;
  const auto fill = [&] {
    std::size_t n = 0;
    call.keys.VisitDrawn(call[1], type, *count, [&](const Element& element) {
      if (pairs) call.reply.Array(2);
      call.reply.Bulk(element.name);
      if (values && hash) call.reply.Bulk(element.value);
      if (values && !hash) call.reply.Double(element.score);
      n += values && !pairs ? 2 : 1;
      return !ExceedsReplyLimit(call.reply.out());
    });
    return n;
  };
  if (!one) return call.reply.Counted(&Reply::Array, fill);
  if (fill() == 0) call.reply.Null();
}

template <ObjectType kType>
void Draw(const KeyCall& call) {
  ReplyDrawn(call, kType);
}

/// HGETALL, HKEYS, HVALS, SMEMBERS.
void All(const KeyCall& call) {
  const CommandId id = call.command.id;
  const ObjectType type = id == CommandId::kSmembers ? ObjectType::kSet : ObjectType::kHash;
  if (!call.Expect(call[1], type)) return;
  const bool names = id != CommandId::kHvals;
  const bool values = id == CommandId::kHvals || id == CommandId::kHgetall;
  const auto header = id == CommandId::kSmembers  ? &Reply::Set
                      : id == CommandId::kHgetall ? &Reply::Map
                                                  : &Reply::Array;
  call.reply.Counted(header, [&] {
    std::size_t n = 0;
    const auto write = [&](const Element& element) {
      if (names) call.reply.Bulk(element.name);
      if (values) call.reply.Bulk(element.value);
      ++n;
      return !ExceedsReplyLimit(call.reply.out());
    };
    values ? call.keys.Visit(call[1], type, std::ref(write))
           : call.keys.VisitNames(call[1], type, std::ref(write));
    return n;
  });
}

void HSet(const KeyCall& call) {
  if (call.size() % 2 != 0) return call.WrongArity();
  if (!call.Expect(call[1], ObjectType::kHash)) return;
  std::int64_t added = 0;
  const auto make = [&] {
    for (std::size_t i = 2; i < call.size(); i += 2) {
      added += call.keys.SetField(call[1], call[i], call[i + 1]);
    }
  };
  if (!call.Change(make)) return;
  if (call.command.id == CommandId::kHmset) return call.reply.Ok();
  call.reply.Integer(added);
}

void HGet(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kHash)) return;
  if (call.command.id == CommandId::kHmget) call.reply.Array(call.size() - 2);
  for (const std::string_view field : call.words.subspan(2)) {
    if (ExceedsReplyLimit(call.reply.out())) return;
    const auto value = call.keys.FieldOf(call[1], field);
    if (value) {
      call.reply.Bulk(*value);
    } else {
      call.reply.Null();
    }
  }
}

void HExists(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kHash)) return;
  call.reply.Integer(call.keys.FieldLength(call[1], call[2]) ? 1 : 0);
}

void HStrlen(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kHash)) return;
  call.reply.Integer(
      static_cast<std::int64_t>(call.keys.FieldLength(call[1], call[2]).value_or(0)));
}

void HIncrBy(const KeyCall& call) {
  const auto amount = ParseInteger(call[3]);
  if (!amount) return call.NotInteger();
  if (!call.Expect(call[1], ObjectType::kHash)) return;
  Result<std::int64_t> sum = 0;
  if (!call.Change([&] { sum = call.keys.AddToField(call[1], call[2], *amount); })) return;
  if (sum) return call.reply.Integer(*sum);
  if (sum.error().code != ErrorCode::kNotAnInteger) return call.reply.Error(sum.error());
  call.reply.Error("ERR hash value is not an integer");
}

void SAdd(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kSet)) return;
  std::int64_t added = 0;
  const auto make = [&] {
    for (const std::string_view member : call.words.subspan(2)) {
      added += call.keys.AddMember(call[1], member);
    }
  };
  if (call.Change(make)) call.reply.Integer(added);
}

void SIsMember(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kSet)) return;
  if (call.command.id == CommandId::kSmismember) call.reply.Array(call.size() - 2);
  for (const std::string_view member : call.words.subspan(2)) {
    call.reply.Integer(call.keys.HasMember(call[1], member) ? 1 : 0);
  }
}

}  // namespace

KeyHandler CollectionHandler(CommandId id) {
  switch (id) {
    case CommandId::kHlen:
      return Size<ObjectType::kHash>;
    case CommandId::kScard:
      return Size<ObjectType::kSet>;
    case CommandId::kZcard:
      return Size<ObjectType::kSortedSet>;
    case CommandId::kXlen:
      return Size<ObjectType::kStream>;
    case CommandId::kHdel:
      return RemoveElements<ObjectType::kHash>;
    case CommandId::kSrem:
      return RemoveElements<ObjectType::kSet>;
    case CommandId::kZrem:
      return RemoveElements<ObjectType::kSortedSet>;
    case CommandId::kHrandfield:
      return Draw<ObjectType::kHash>;
    case CommandId::kSrandmember:
      return Draw<ObjectType::kSet>;
    case CommandId::kZrandmember:
      return Draw<ObjectType::kSortedSet>;
    case CommandId::kHgetall:
    case CommandId::kHkeys:
    case CommandId::kHvals:
    case CommandId::kSmembers:
      return All;
    case CommandId::kHset:
    case CommandId::kHmset:
      return HSet;
    case CommandId::kHget:
    case CommandId::kHmget:
      return HGet;
    case CommandId::kHexists:
      return HExists;
    case CommandId::kHstrlen:
      return HStrlen;
    case CommandId::kHincrby:
      return HIncrBy;
    case CommandId::kSadd:
      return SAdd;
    case CommandId::kSismember:
    case CommandId::kSmismember:
      return SIsMember;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
