#include <algorithm>
#include <limits>
#include <string>

#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

/// Takes an option without an argument. False: the command has none of that name, or it contradicts
/// an earlier one.
bool TakeStringFlag(CommandId id, std::string_view word, StringOptions& options) {
  const auto take = [word](std::string_view name, bool allowed, bool& flag) {
    if (!allowed || !IsWord(word, name)) return false;
    flag = true;
    return true;
  };
  if (id == CommandId::kGetex) return take("persist", !options.timing, options.persist);
  return take("nx", !options.xx, options.nx) || take("xx", !options.nx, options.xx) ||
         take("get", id == CommandId::kSet, options.get) ||
         take("keepttl", !options.timing, options.keep_ttl);
}

/// False: it contradicts an earlier option.
bool TakeCondition(const ValueCondition& condition, StringOptions& options) {
  const ValueCondition earlier = options.condition.value_or(condition);
  options.condition = condition;
  return !options.nx && !options.xx && earlier.equal == condition.equal &&
         earlier.by_digest == condition.by_digest;
}

/// Whether words[1] holds one string, or nothing; answers the error if not.
bool ExpectString(const KeyCall& call) {
  return call.Expect(call[1], ObjectType::kString) && call.keys.IsSingle(call[1]);
}

void ReplyString(const KeyCall& call, std::string_view key) {
  const auto value = call.keys.StringOf(key);
  if (value) return call.reply.Bulk(*value);
  call.reply.Null();
}

void Get(const KeyCall& call) {
  if (!call.keys.IsSingle(call[1])) return;
  if (const auto value = call.keys.StringOf(call[1])) return call.reply.Bulk(*value);
  if (call.Expect(call[1], ObjectType::kNone)) call.reply.Null();
}

/// The first option of a SET that depends on what the key holds; "" if there is none.
std::string_view DecidingOption(const StringOptions& options) {
  if (options.condition) return "a condition";
  if (options.nx || options.xx) return options.nx ? "nx" : "xx";
  return options.get ? "get" : "";
}

void Set(const KeyCall& call) {
  const auto options = ParseStringOptions(call, 3);
  if (!options) return;
  const bool decides = !DecidingOption(*options).empty();
  if (decides && !call.keys.MayDecide(DecidingOption(*options))) return;
  std::optional<std::uint64_t> expires_at_ms;
  if (!options->keep_ttl) expires_at_ms = 0;
  if (options->timing) {
    const auto at = ParseInstant(call, options->instant, *options->timing);
    if (!at) return;
    expires_at_ms = static_cast<std::uint64_t>(*at);
  }
  if ((options->get || options->condition) && !ExpectString(call)) return;
  const auto holds = options->condition ? options->condition->Evaluate(call) : true;
  if (!holds) return;
  const bool exists = decides && call.keys.TypeOf(call[1]) != ObjectType::kNone;
  const bool refused = !*holds || (options->nx && exists) || (options->xx && !exists);
  const auto make = [&] { call.keys.SetString(call[1], call[2], expires_at_ms); };
  if (!options->get) {
    if (refused) return call.reply.Null();
    if (call.Change(make)) call.reply.Ok();
    return;
  }
  const std::optional<std::string> old(call.keys.StringOf(call[1]));
  if (!refused && !call.Change(make)) return;
  if (old) return call.reply.Bulk(*old);
  call.reply.Null();
}

void SetEx(const KeyCall& call) {
  const bool seconds = call.command.id == CommandId::kSetex;
  const auto at = ParseInstant(call, call[2], seconds ? Timing::kSeconds : Timing::kMilliseconds);
  if (!at) return;
  const auto make = [&] { call.keys.SetString(call[1], call[3], static_cast<std::uint64_t>(*at)); };
  if (call.Change(make)) call.reply.Ok();
}

// In Redis's order: the options, the key, the instant.
void GetEx(const KeyCall& call) {
  const auto options = ParseStringOptions(call, 2);
  if (!options || !ExpectString(call)) return;
  const std::optional<std::string> value(call.keys.StringOf(call[1]));
  if (!value) return call.reply.Null();
  std::optional<std::int64_t> at = 0;
  if (options->timing) at = ParseInstant(call, options->instant, *options->timing);
  if (!at) return;
  const auto make = [&] { call.keys.SetExpiry(call[1], static_cast<std::uint64_t>(*at)); };
  const bool changes = options->timing || (options->persist && call.keys.ExpiryOf(call[1]) != 0);
  if (changes && !call.Change(make)) return;
  call.reply.Bulk(*value);
}

void Strlen(const KeyCall& call) {
  if (ExpectString(call))
    call.reply.Integer(static_cast<std::int64_t>(call.keys.LengthOf(call[1])));
}

void Digest(const KeyCall& call) {
  if (!ExpectString(call)) return;
  const auto value = call.keys.StringOf(call[1]);
  value ? call.reply.Bulk(DigestOf(*value)) : call.reply.Null();
}

void DelEx(const KeyCall& call) {
  if (call.size() != 2 && call.size() != 4) return call.WrongArity();
  const ObjectType type = call.keys.TypeOf(call[1]);
  if (type == ObjectType::kNone) return call.reply.Integer(0);
  if (call.size() == 4) {
    if (type != ObjectType::kString) {
      return call.reply.Error("ERR Key should be of string type if conditions are specified");
    }
    const auto condition = ValueCondition::Parse(call[2], call[3]);
    if (!condition)
      return call.reply.Error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    const auto holds = condition->Evaluate(call);
    if (!holds) return;
    if (!*holds) return call.reply.Integer(0);
  }
  if (call.Change([&] { call.keys.Delete(call[1]); })) call.reply.Integer(1);
}

void GetRange(const KeyCall& call) {
  const auto first = ParseInteger(call[2]);
  const auto last = ParseInteger(call[3]);
  if (!first || !last) return call.NotInteger();
  if (!ExpectString(call)) return;
  const auto size = static_cast<std::int64_t>(call.keys.LengthOf(call[1]));
  std::int64_t begin = *first, end = *last;
  if (begin < 0 && end < 0 && begin > end) return call.reply.Bulk("");
  if (begin < 0) begin = std::max<std::int64_t>(begin + size, 0);
  if (end < 0) end = std::max<std::int64_t>(end + size, 0);
  end = std::min(end, size - 1);
  if (begin > end) return call.reply.Bulk("");
  call.reply.Bulk(call.keys.PartOf(call[1], static_cast<std::size_t>(begin),
                                   static_cast<std::size_t>(end - begin + 1)));
}

void Add(const KeyCall& call) {
  const CommandId id = call.command.id;
  auto amount = call.size() == 2 ? 1 : ParseInteger(call[2]);
  if (!amount) return call.NotInteger();
  if (id == CommandId::kDecr || id == CommandId::kDecrby) {
    if (*amount == std::numeric_limits<std::int64_t>::min()) {
      return call.reply.Error("ERR decrement would overflow");
    }
    amount = -*amount;
  }
  if (!call.Expect(call[1], ObjectType::kString)) return;
  Result<std::int64_t> sum = 0;
  if (!call.Change([&] { sum = call.keys.AddToString(call[1], *amount); })) return;
  if (!sum) return call.reply.Error(sum.error());
  call.reply.Integer(*sum);
}

void MGet(const KeyCall& call) {
  for (const std::string_view key : call.words.subspan(1)) {
    if (!call.keys.IsSingle(key)) return;
  }
  call.reply.Array(call.size() - 1);
  for (const std::string_view key : call.words.subspan(1)) {
    if (ExceedsReplyLimit(call.reply.out())) return;
    ReplyString(call, key);
  }
}

void MSet(const KeyCall& call) {
  if (call.size() % 2 == 0) return call.WrongArity();
  const bool nx = call.command.id == CommandId::kMsetnx;
  for (std::size_t i = 1; nx && i < call.size(); i += 2) {
    if (call.keys.TypeOf(call[i]) != ObjectType::kNone) return call.reply.Integer(0);
  }
  const auto make = [&] {
    for (std::size_t i = 1; i < call.size(); i += 2) call.keys.SetString(call[i], call[i + 1], 0);
  };
  if (!call.Change(make)) return;
  if (nx) return call.reply.Integer(1);
  call.reply.Ok();
}

}  // namespace

std::optional<Timing> TimingOf(std::string_view word) {
  if (IsWord(word, "ex")) return Timing::kSeconds;
  if (IsWord(word, "px")) return Timing::kMilliseconds;
  if (IsWord(word, "exat")) return Timing::kUnixSeconds;
  if (IsWord(word, "pxat")) return Timing::kUnixMilliseconds;
  return std::nullopt;
}

std::optional<StringOptions> ParseStringOptions(const KeyCall& call, std::size_t first) {
  const CommandId id = call.command.id;
  StringOptions options;
  for (std::size_t i = first; i < call.size(); ++i) {
    const std::string_view word = call[i];
    const bool more = i + 1 < call.size();
    bool valid = false;
    if (const auto timing = more ? TimingOf(word) : std::nullopt) {
      valid = options.timing.value_or(*timing) == *timing && !options.keep_ttl && !options.persist;
      options.timing = timing;
      options.instant = call[++i];
    } else if (const auto condition =
                   more ? ValueCondition::Parse(word, call[i + 1]) : std::nullopt) {
      valid = id == CommandId::kSet && TakeCondition(*condition, options);
      ++i;
    } else {
      valid = TakeStringFlag(id, word, options);
    }
    if (!valid) return call.SyntaxError(), std::nullopt;
  }
  return options;
}

KeyHandler StringHandler(CommandId id) {
  switch (id) {
    case CommandId::kDigest:
      return Digest;
    case CommandId::kDelex:
      return DelEx;
    case CommandId::kGet:
      return Get;
    case CommandId::kSet:
      return Set;
    case CommandId::kSetex:
    case CommandId::kPsetex:
      return SetEx;
    case CommandId::kGetex:
      return GetEx;
    case CommandId::kStrlen:
      return Strlen;
    case CommandId::kGetrange:
    case CommandId::kSubstr:
      return GetRange;
    case CommandId::kIncr:
    case CommandId::kDecr:
    case CommandId::kIncrby:
    case CommandId::kDecrby:
      return Add;
    case CommandId::kMget:
      return MGet;
    case CommandId::kMset:
    case CommandId::kMsetnx:
      return MSet;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
