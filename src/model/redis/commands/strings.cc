// Commands on strings that decide by what is there, or compute from it.
#include <algorithm>
#include <cmath>

#include "base/status.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::ordered {
namespace {

using Object = View::Object;

bool Is(const Object& object, ObjectType type) { return object.type == type; }

/// The string under `key`, or a missing one; nullptr with the error written.
const Object* FindString(const Call& call, std::string_view key) {
  const Object& object = call.view.Find(key);
  return call.Accepts(object, ObjectType::kString) ? &object : nullptr;
}

void BulkOrNull(const Call& call, const Object& object) {
  if (Is(object, ObjectType::kString)) return call.reply.Bulk(call.view.BytesOf(call[1]));
  call.reply.Null();
}

void SetNx(const Call& call) {
  const bool exists = !Is(call.view.Find(call[1]), ObjectType::kNone);
  if (!exists) call.view.PutString(call[1], std::string(call[2]), 0);
  call.reply.Integer(exists ? 0 : 1);
}

void GetSet(const Call& call) {
  const Object* object = FindString(call, call[1]);
  if (object == nullptr) return;
  BulkOrNull(call, *object);
  call.view.PutString(call[1], std::string(call[2]), 0);
}

void GetDel(const Call& call) {
  const Object* object = FindString(call, call[1]);
  if (object == nullptr) return;
  BulkOrNull(call, *object);
  call.view.Remove(call[1]);
}

/// Whether `key` holds the string `value`; nullopt with the error written.
std::optional<bool> Holds(const Call& call, std::string_view key, std::string_view value) {
  const Object* object = FindString(call, key);
  if (object == nullptr) return std::nullopt;
  return Is(*object, ObjectType::kString) && object->length() == value.size() &&
         call.view.BytesOf(key) == value;
}

// DELIF key value: a lock is released by who holds it.
void DelIf(const Call& call) {
  const auto holds = Holds(call, call[1], call[2]);
  if (!holds) return;
  call.reply.Integer(*holds ? 1 : 0);
  if (*holds) call.view.Remove(call[1]);
}

// PEXPIREIF key value milliseconds: a lock is prolonged by who holds it.
void PExpireIf(const Call& call) {
  const auto at = types::ParseInstant(call, call[3], types::Timing::kMilliseconds, true);
  if (!at) return;
  const auto holds = Holds(call, call[1], call[2]);
  if (!holds) return;
  call.reply.Integer(*holds ? 1 : 0);
  if (!*holds) return;
  if (*at <= call.view.now_ms()) {
    call.view.Remove(call[1]);
  } else {
    call.view.SetExpiry(call[1], static_cast<std::uint64_t>(*at));
  }
}

void SetRange(const Call& call) {
  const auto offset = ParseInteger(call[2]);
  if (!offset) return call.NotInteger();
  if (*offset < 0) return call.reply.Error("ERR offset is out of range");
  const Object* object = FindString(call, call[1]);
  if (object == nullptr) return;
  if (call[3].empty()) return call.reply.Integer(static_cast<std::int64_t>(object->length()));
  const auto at = static_cast<std::size_t>(*offset);
  const std::size_t bytes_max = call.view.string_bytes_max();
  if (at > bytes_max || at + call[3].size() > bytes_max) {
    return call.reply.Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
  call.reply.Integer(static_cast<std::int64_t>(std::max(object->length(), at + call[3].size())));
  call.view.PatchAt(call[1], at, call[3]);
}

void Append(const Call& call) {
  const Object* object = FindString(call, call[1]);
  if (object == nullptr) return;
  call.reply.Integer(static_cast<std::int64_t>(object->length() + call[2].size()));
  call.view.PatchAt(call[1], object->length(), call[2]);
}

void IncrByFloat(const Call& call) {
  const Object* object = FindString(call, call[1]);
  if (object == nullptr) return;
  const bool missing = Is(*object, ObjectType::kNone);
  const auto old =
      missing ? std::optional<long double>(0) : ParseLongDouble(call.view.BytesOf(call[1]));
  const auto amount = ParseLongDouble(call[2]);
  if (!old || !amount) return call.NotFloat();
  const long double sum = *old + *amount;
  if (std::isnan(sum) || std::isinf(sum)) {
    return call.reply.Error("ERR increment would produce NaN or Infinity");
  }
  std::string text = FormatLongDouble(sum);
  call.reply.Bulk(text);
  call.view.PutString(call[1], std::move(text), object->expires_at_ms);
}

}  // namespace

Handler StringHandler(CommandId id) {
  switch (id) {
    case CommandId::kSetnx:
      return SetNx;
    case CommandId::kGetset:
      return GetSet;
    case CommandId::kGetdel:
      return GetDel;
    case CommandId::kDelif:
      return DelIf;
    case CommandId::kPexpireif:
      return PExpireIf;
    case CommandId::kSetrange:
      return SetRange;
    case CommandId::kAppend:
      return Append;
    case CommandId::kIncrbyfloat:
      return IncrByFloat;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
