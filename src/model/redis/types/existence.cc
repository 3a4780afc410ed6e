// Whether keys are there, and for how long.
#include <fmt/format.h>

#include <algorithm>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

bool Exists(const KeyCall& call, std::string_view key) {
  return call.keys.TypeOf(key) != ObjectType::kNone;
}

void Del(const KeyCall& call) {
  std::int64_t removed = 0;
  const auto make = [&] {
    for (const std::string_view key : call.words.subspan(1)) removed += call.keys.Delete(key);
  };
  if (call.Change(make)) call.reply.Integer(removed);
}

void CountExisting(const KeyCall& call) {
  std::int64_t found = 0;
  for (const std::string_view key : call.words.subspan(1)) found += Exists(call, key);
  call.reply.Integer(found);
}

void Type(const KeyCall& call) { call.reply.Simple(ToText(call.keys.TypeOf(call[1]))); }

/// The last words of the EXPIRE family.
struct ExpireFlags {
  bool nx = false, xx = false, gt = false, lt = false;
};

std::optional<ExpireFlags> ParseExpireFlags(const KeyCall& call) {
  ExpireFlags flags;
  for (std::size_t i = 3; i < call.size(); ++i) {
    if (IsWord(call[i], "nx")) {
      flags.nx = true;
    } else if (IsWord(call[i], "xx")) {
      flags.xx = true;
    } else if (IsWord(call[i], "gt")) {
      flags.gt = true;
    } else if (IsWord(call[i], "lt")) {
      flags.lt = true;
    } else {
      call.reply.Error(fmt::format("ERR Unsupported option {}", call[i]));
      return std::nullopt;
    }
  }
  if (flags.nx && (flags.xx || flags.gt || flags.lt)) {
    call.reply.Error("ERR NX and XX, GT or LT options at the same time are not compatible");
    return std::nullopt;
  }
  if (flags.gt && flags.lt) {
    call.reply.Error("ERR GT and LT options at the same time are not compatible");
    return std::nullopt;
  }
  return flags;
}

// A key that never expires counts as one that expires after all others.
bool Permitted(const ExpireFlags& flags, std::uint64_t old, std::int64_t at_ms) {
  const bool later = old != 0 && at_ms > static_cast<std::int64_t>(old);
  const bool sooner = old == 0 || at_ms < static_cast<std::int64_t>(old);
  if (flags.nx && old != 0) return false;
  if (flags.xx && old == 0) return false;
  if (flags.gt && !later) return false;
  return !flags.lt || sooner;
}

void Expire(const KeyCall& call) {
  const CommandId id = call.command.id;
  const Timing timing = id == CommandId::kExpire     ? Timing::kSeconds
                        : id == CommandId::kPexpire  ? Timing::kMilliseconds
                        : id == CommandId::kExpireat ? Timing::kUnixSeconds
                                                     : Timing::kUnixMilliseconds;
  const auto flags = ParseExpireFlags(call);
  if (!flags) return;
  const auto at = ParseInstant(call, call[2], timing, true);
  if (!at) return;
  if (!Exists(call, call[1]) || !Permitted(*flags, call.keys.ExpiryOf(call[1]), *at)) {
    return call.reply.Integer(0);
  }
  const auto make = [&] {
    if (*at <= call.keys.now_ms()) {
      call.keys.Delete(call[1]);
    } else {
      call.keys.SetExpiry(call[1], static_cast<std::uint64_t>(*at));
    }
  };
  if (call.Change(make)) call.reply.Integer(1);
}

void Persist(const KeyCall& call) {
  if (!Exists(call, call[1]) || call.keys.ExpiryOf(call[1]) == 0) return call.reply.Integer(0);
  if (call.Change([&] { call.keys.SetExpiry(call[1], 0); })) call.reply.Integer(1);
}

void Ttl(const KeyCall& call) {
  const CommandId id = call.command.id;
  if (!Exists(call, call[1])) return call.reply.Integer(-2);
  auto ms = static_cast<std::int64_t>(call.keys.ExpiryOf(call[1]));
  if (ms == 0) return call.reply.Integer(-1);
  if (id == CommandId::kTtl || id == CommandId::kPttl) {
    ms = std::max<std::int64_t>(ms - call.keys.now_ms(), 0);
  }
  const bool seconds = id == CommandId::kTtl || id == CommandId::kExpiretime;
  call.reply.Integer(seconds ? ms / 1000 + (ms % 1000 >= 500 ? 1 : 0) : ms);
}

}  // namespace

std::optional<std::int64_t> ParseInstant(const KeyCall& call, std::string_view text, Timing timing,
                                         bool past) {
  const auto number = ParseInteger(text);
  if (!number) return call.NotInteger(), std::nullopt;
  std::int64_t ms = *number;
  bool valid = past || ms > 0;
  if (timing == Timing::kSeconds || timing == Timing::kUnixSeconds) {
    valid = valid && !__builtin_mul_overflow(ms, 1000, &ms);
  }
  if (timing == Timing::kSeconds || timing == Timing::kMilliseconds) {
    valid = valid && !__builtin_add_overflow(ms, call.keys.now_ms(), &ms);
  }
  if (valid) return ms;
  call.reply.Error(fmt::format("ERR invalid expire time in '{}' command", call.command.name));
  return std::nullopt;
}

KeyHandler ExistenceHandler(CommandId id) {
  switch (id) {
    case CommandId::kDel:
    case CommandId::kUnlink:
      return Del;
    case CommandId::kExists:
    case CommandId::kTouch:
      return CountExisting;
    case CommandId::kType:
      return Type;
    case CommandId::kExpire:
    case CommandId::kPexpire:
    case CommandId::kExpireat:
    case CommandId::kPexpireat:
      return Expire;
    case CommandId::kPersist:
      return Persist;
    case CommandId::kTtl:
    case CommandId::kPttl:
    case CommandId::kExpiretime:
    case CommandId::kPexpiretime:
      return Ttl;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
