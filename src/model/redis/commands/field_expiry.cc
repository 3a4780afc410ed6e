// Fields of hashes that expire, as Redis 7.4 has them. A hash's header says when the first one may;
// who finds that time past removes those that have, before it looks at anything else.
#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/rdb/value.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {

std::uint64_t Objects::FieldExpiry(std::string_view key, std::string_view field) {
  if (Find(key).fields_due_ms == 0) return 0;
  const auto found = kv_.Peek(DeadlineRecord(key, field));
  return found ? std::min(DecodePosition(found->value), rdb::kDeadlineMax) : 0;
}

bool Objects::EraseDeadline(std::string_view key, std::string_view field) {
  const std::uint64_t at_ms = FieldExpiry(key, field);
  if (at_ms == 0) return false;
  kv_.Erase(DeadlineRecord(key, field));
  kv_.Erase(DueRecord(key, at_ms, field));
  return true;
}

// `fields_due_ms` only comes nearer: which field is the next is found out when it has come.
void Objects::SetFieldExpiry(std::string_view key, std::string_view field, std::uint64_t at_ms) {
  if (Past(at_ms)) return static_cast<void>(Remove(key, field));
  Object& object = FindMutable(key);
  if (!EraseDeadline(key, field) && at_ms == 0) return;
  Touch(key, object);
  if (at_ms != 0) {
    kv_.Put(DeadlineRecord(key, field), EncodePosition(at_ms));
    kv_.Put(DueRecord(key, at_ms, field), "");
  }
  if (at_ms != 0 && (object.fields_due_ms == 0 || at_ms < object.fields_due_ms)) {
    object.fields_due_ms = at_ms;
    WriteExpiry(key, object);
  }
  WriteHeader(key, object);
}

void Objects::RemoveDueFields(const std::string& key, Object& object) {
  // Of all hashes together, so that there is room for what the transaction was made for. Each is
  // three records, and a shard of a keyspace of ranges takes a thousand by one write.
  constexpr std::size_t kRemovedMax = 300, kFewest = 8;
  constexpr std::size_t kBytesMax = kTransactionBytesMax / 8;
  const std::int64_t count = object.count;
  const std::uint64_t due_ms = object.fields_due_ms;
  const auto has_room = [&] { return expired_fields_ < kRemovedMax && expired_bytes_ < kBytesMax; };
  KeyRange range = Dues(key, object.fields_due_ms);
  for (std::size_t step = kFewest; Past(object.fields_due_ms) && has_room(); step *= 4) {
    const auto dues = kv_.Scan(range, std::min(step, kRemovedMax));
    if (dues.empty()) object.fields_due_ms = 0;
    for (const auto& entry : dues) {
      const Due due = DueOf(key, entry.record);
      object.fields_due_ms = std::max<std::uint64_t>(due.at_ms, 1);
      if (!Past(object.fields_due_ms) || !has_room()) break;
      kv_.Erase(entry.record);
      kv_.Erase(DeadlineRecord(key, due.field));
      kv_.Erase(ElementRecord(key, due.field));
      range.begin = entry.record + '\0';
      ++expired_fields_;
      expired_bytes_ += entry.record.size();
      --object.count;
    }
  }
  if (object.count < count) TellFieldsExpired(*this, key, object.count <= 0);
  if (object.count < count || object.fields_due_ms != due_ms) {
    WriteHeader(key, object);
    if (object.count <= 0) object = {};
    WriteExpiry(key, object);
  }
  if (Past(object.fields_due_ms) && !COT_ORDERED_MUTANT(kAnswerOverdue)) overdue.insert(key);
}

namespace {

// What is answered for each field.
constexpr std::int64_t kNoField = -2, kNoDeadline = -1, kNotSet = 0, kSet = 1, kRemoved = 2;

bool InSeconds(CommandId id) {
  return id == CommandId::kHexpire || id == CommandId::kHexpireat || id == CommandId::kHttl ||
         id == CommandId::kHexpiretime;
}

/// Whether "FIELDS n" stands at `at`, and n words behind it; answers the error if not.
bool NamesFields(const Call& call, std::size_t at, bool sets) {
  const auto refuse = [&](std::string_view why) { return call.reply.Error(why), false; };
  if (!IsWord(call[at], "fields")) {
    return refuse("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  const auto count = ParseInteger(call[at + 1]);
  if (!count || *count < 1) {
    return refuse(sets ? "ERR Parameter `numFields` should be greater than 0"
                       : "ERR Number of fields must be a positive integer");
  }
  if (static_cast<std::size_t>(*count) == call.size() - at - 2) return true;
  return refuse("ERR The `numfields` parameter must match the number of arguments");
}

/// Answers what `answer` makes of each of the fields from `first` on that is there, given when it
/// expires.
template <class Answer>
void ForFields(const Call& call, std::size_t first, Answer answer) {
  Objects& objects = call.objects();
  call.reply.Array(call.size() - first);
  for (const std::string_view field : call.words.subspan(first)) {
    const bool there = objects.Get(call[1], field).has_value();
    call.reply.Integer(there ? answer(field, objects.FieldExpiry(call[1], field)) : kNoField);
  }
}

/// nullopt, with the error written.
std::optional<std::uint64_t> ParseDeadline(const Call& call) {
  const CommandId id = call.command.id;
  const auto given = ParseInteger(call[2]);
  if (!given) return call.NotInteger(), std::nullopt;
  if (*given < 0) return call.reply.Error("ERR invalid expire time, must be >= 0"), std::nullopt;
  const bool relative = id == CommandId::kHexpire || id == CommandId::kHpexpire;
  const auto from_ms = static_cast<std::uint64_t>(relative ? call.view.now_ms() : 0);
  const auto amount = static_cast<std::uint64_t>(*given);
  const std::uint64_t unit = InSeconds(id) ? 1000 : 1;
  if (amount <= (rdb::kDeadlineMax - from_ms) / unit) return from_ms + amount * unit;
  call.reply.Error(fmt::format("ERR invalid expire time in '{}' command", call.command.name));
  return std::nullopt;
}

void HExpire(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  const auto at_ms = ParseDeadline(call);
  if (!at_ms) return;
  const bool nx = IsWord(call[3], "nx"), xx = IsWord(call[3], "xx");
  const bool gt = IsWord(call[3], "gt"), lt = IsWord(call[3], "lt");
  const std::size_t fields = nx || xx || gt || lt ? 4 : 3;
  if (!NamesFields(call, fields, /*sets=*/true)) return;
  const std::uint64_t stored = std::max<std::uint64_t>(*at_ms, 1);  // 0 would be never
  ForFields(call, fields + 2, [&](std::string_view field, std::uint64_t old) {
    const bool refused = old == 0 ? xx || gt : nx || (gt && *at_ms <= old) || (lt && *at_ms >= old);
    if (refused) return kNotSet;
    call.objects().SetFieldExpiry(call[1], field, stored);
    return call.view.Past(stored) ? kRemoved : kSet;
  });
}

void HPersist(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  if (!NamesFields(call, 2, /*sets=*/false)) return;
  ForFields(call, 4, [&](std::string_view field, std::uint64_t at_ms) {
    call.objects().SetFieldExpiry(call[1], field, 0);
    return at_ms == 0 ? kNoDeadline : kSet;
  });
}

void HTtl(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  if (!NamesFields(call, 2, /*sets=*/false)) return;
  const CommandId id = call.command.id;
  const bool relative = id == CommandId::kHttl || id == CommandId::kHpttl;
  ForFields(call, 4, [&](std::string_view, std::uint64_t at_ms) {
    if (at_ms == 0) return kNoDeadline;
    const std::int64_t ms = static_cast<std::int64_t>(at_ms) - (relative ? call.view.now_ms() : 0);
    return InSeconds(id) ? (ms + 999) / 1000 : ms;
  });
}

}  // namespace

Handler FieldExpiryHandler(CommandId id) {
  switch (id) {
    case CommandId::kHexpire:
    case CommandId::kHexpireat:
    case CommandId::kHpexpire:
    case CommandId::kHpexpireat:
      return HExpire;
    case CommandId::kHpersist:
      return HPersist;
    case CommandId::kHttl:
    case CommandId::kHpttl:
    case CommandId::kHexpiretime:
    case CommandId::kHpexpiretime:
      return HTtl;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
