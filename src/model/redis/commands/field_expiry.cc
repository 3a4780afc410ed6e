// Fields of hashes that expire. A hash's header says when the first one may; a command that finds
// that time past removes the expired fields before it looks at anything else.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pack_chunks.h"
#include "model/redis/rdb/value.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::ordered {

std::uint64_t Objects::FieldExpiry(std::string_view key, std::string_view field) {
  if (Find(key).fields_due_ms == 0) return 0;
  const auto found = kv_.Peek(DeadlineRecord(Find(key).identity, field));
  return found ? std::min(DecodePosition(found->value), rdb::kDeadlineMax) : 0;
}

bool Objects::EraseDeadline(std::string_view key, std::string_view field) {
  const std::uint64_t at_ms = FieldExpiry(key, field);
  if (at_ms == 0) return false;
  const Identity& owner = Find(key).identity;
  kv_.Erase(DeadlineRecord(owner, field));
  kv_.Erase(DueRecord(owner, at_ms, field));
  return true;
}

// `fields_due_ms` only comes nearer: which field is the next is found out when it has come.
void Objects::SetFieldExpiry(std::string_view key, std::string_view field, std::uint64_t at_ms) {
  if (Past(at_ms)) return static_cast<void>(Remove(key, field));
  Object& object = FindMutable(key);
  if (!EraseDeadline(key, field) && at_ms == 0) return;
  Touch(key, object);
  if (at_ms != 0) {
    // So that a step of expiry writes few bytes for each field.
    if (!KeepsPacked(kv_, object)) RecordsOf(key).LeaveKeyRecord();
    kv_.Put(DeadlineRecord(object.identity, field), EncodePosition(at_ms));
    kv_.Put(DueRecord(object.identity, at_ms, field), "");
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
  static constexpr Knob kRemovedMax{"redis.expired_fields", 300, 4};
  constexpr std::size_t kFewest = 8;
  constexpr std::size_t kBytesMax = kTransactionBytesMax / 8;
  const std::int64_t count = object.count;
  const std::uint64_t due_ms = object.fields_due_ms;
  const auto has_room = [&] {
    return expired_fields_ < kRemovedMax.value() && expired_bytes_ < kBytesMax;
  };
  ElementRecords records(kv_, object, false);
  std::vector<std::string> removed;
  KeyRange range = Dues(object.identity, object.fields_due_ms);
  for (std::size_t step = kFewest; Past(object.fields_due_ms) && has_room(); step *= 4) {
    const auto dues = kv_.Scan(range, std::min(step, kRemovedMax.value()));
    if (dues.empty()) object.fields_due_ms = 0;
    for (const auto& entry : dues) {
      const Due due = DueOf(object.identity, entry.record);
      object.fields_due_ms = std::max<std::uint64_t>(due.at_ms, 1);
      if (!Past(object.fields_due_ms) || !has_room()) break;
      kv_.Erase(entry.record);
      const std::string field = records.FullName(std::string(due.field));
      kv_.Erase(DeadlineRecord(object.identity, field));
      records.Erase(field);
      if (NotifiesFields(events())) removed.push_back(field);
      range.begin = entry.record + '\0';
      ++expired_fields_;
      expired_bytes_ += entry.record.size();
      --object.count;
    }
  }
  const std::vector<std::string_view> fields(removed.begin(), removed.end());
  if (object.count < count) TellFieldsExpired(*this, key, fields, object.count <= 0);
  if (object.count < count || object.fields_due_ms != due_ms) {
    expired_bytes_ += object.pack.size();
    WriteHeader(key, object);
    if (object.count <= 0) object = {};
    WriteExpiry(key, object);
  }
  if (Past(object.fields_due_ms) && !COT_ORDERED_MUTANT(kAnswerOverdue)) overdue.insert(key);
}

namespace {

// What is answered for each field.
constexpr std::int64_t kNoField = -2, kNoDeadline = -1, kNotSet = 0, kSet = 1, kRemoved = 2;

using FieldNames = std::vector<std::string_view>;

/// Whether "FIELDS n" stands at words[2], and n words behind it; answers the error if not.
bool NamesFields(const Call& call) {
  const auto refuse = [&](std::string_view why) { return call.reply.Error(why), false; };
  if (!IsWord(call[2], "fields")) {
    return refuse("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  const auto count = ParseInteger(call[3]);
  if (!count || *count < 1) return refuse("ERR Number of fields must be a positive integer");
  if (static_cast<std::size_t>(*count) == call.size() - 4) return true;
  return refuse("ERR The `numfields` parameter must match the number of arguments");
}

/// The arguments of the commands that take FIELDS anywhere among their options.
struct FieldRequest {
  Words fields;           ///< for HSETEX, with their values
  std::string condition;  ///< NX, XX, GT, LT, FNX or FXX in lower case, or ""
  bool has_deadline_option = false;
  /// What the deadline becomes; 0: none. nullopt: it stays.
  std::optional<std::uint64_t> at_ms;
};

/// Returns a deadline above 0, or nullopt after writing an error.
std::optional<std::uint64_t> ParseDeadline(const Call& call, std::string_view text,
                                           types::Timing timing) {
  using enum types::Timing;
  const auto given = ParseInteger(text);
  if (!given) return call.NotInteger(), std::nullopt;
  if (*given < 0) return call.reply.Error("ERR invalid expire time, must be >= 0"), std::nullopt;
  const bool relative = timing == kSeconds || timing == kMilliseconds;
  const auto from_ms = static_cast<std::uint64_t>(relative ? call.view.now_ms() : 0);
  const auto amount = static_cast<std::uint64_t>(*given);
  const std::uint64_t unit = timing == kSeconds || timing == kUnixSeconds ? 1000 : 1;
  if (amount <= (rdb::kDeadlineMax - from_ms) / unit) {
    return std::max<std::uint64_t>(from_ms + (amount * unit), 1);
  }
  call.reply.Error(fmt::format("ERR invalid expire time in '{}' command", call.command.name));
  return std::nullopt;
}

// Each of the Take functions moves `i` to the last word of the option at words[i], and returns
// false after writing an error.
bool RefuseOption(const Call& call, std::string_view error) {
  call.reply.Error(fmt::format("ERR {}", error));
  return false;
}

bool TakeFieldList(const Call& call, std::size_t& i, FieldRequest& request) {
  const bool sets = call.command.id == CommandId::kHsetex;
  const bool expires = !sets && call.command.id != CommandId::kHgetex;
  if (!request.fields.empty()) return RefuseOption(call, "FIELDS keyword specified multiple times");
  if (expires && i + 2 >= call.size()) {
    return RefuseOption(call, "FIELDS requires at least numfields and one field argument");
  }
  const std::int64_t count = i + 1 < call.size() ? ParseInteger(call[++i]).value_or(0) : 0;
  if (count < 1) {
    return RefuseOption(call, expires ? "Parameter `numFields` should be greater than 0"
                                      : "invalid number of fields");
  }
  const std::size_t words = static_cast<std::size_t>(count) * (sets ? 2 : 1);
  if (words > call.size() - i - 1) return RefuseOption(call, "wrong number of arguments");
  request.fields = call.words.subspan(i + 1, words);
  i += words;
  return true;
}

bool TakeExpireOption(const Call& call, std::size_t& i, FieldRequest& request) {
  const std::string word = ToLower(call[i]);
  if (word != "nx" && word != "xx" && word != "gt" && word != "lt") {
    return RefuseOption(call, fmt::format("unknown argument: {}", call[i]));
  }
  const bool differs = !request.condition.empty() && request.condition != word;
  request.condition = word;
  return !differs || RefuseOption(call, "Multiple condition flags specified");
}

bool TakeAccessOption(const Call& call, std::size_t& i, FieldRequest& request) {
  const bool sets = call.command.id == CommandId::kHsetex;
  const std::string word = ToLower(call[i]);
  if (sets && (word == "fnx" || word == "fxx")) {
    return std::exchange(request.condition, word).empty() ||
           RefuseOption(call, "Only one of FXX or FNX arguments can be specified");
  }
  const std::string_view flag = sets ? "KEEPTTL" : "PERSIST";
  const auto timing = types::TimingOf(word);
  if (!timing && word != ToLower(flag)) {
    return RefuseOption(call, fmt::format("unknown argument: {}", call[i]));
  }
  if (std::exchange(request.has_deadline_option, true)) {
    return RefuseOption(
        call, fmt::format("Only one of EX, PX, EXAT, PXAT or {} arguments can be specified", flag));
  }
  if (!timing) {
    request.at_ms = sets ? std::nullopt : std::optional<std::uint64_t>(0);
    return true;
  }
  if (++i == call.size()) return RefuseOption(call, "missing expire time");
  request.at_ms = ParseDeadline(call, call[i], *timing);
  return request.at_ms.has_value();
}

template <class TakeOption>
bool ParseFieldRequest(const Call& call, std::size_t i, TakeOption take, FieldRequest& request) {
  for (; i < call.size(); ++i) {
    const bool fields = IsWord(call[i], "fields");
    if (!(fields ? TakeFieldList(call, i, request) : take(call, i, request))) return false;
  }
  return !request.fields.empty() || RefuseOption(call, "missing FIELDS argument");
}

/// Answers what `answer` makes of each of the fields that is there, given when it expires.
template <class Answer>
void ForFields(const Call& call, Words fields, Answer answer) {
  Objects& objects = call.objects();
  call.reply.Array(fields.size());
  for (const std::string_view field : fields) {
    const bool there = objects.Contains(call[1], field);
    call.reply.Integer(there ? answer(field, objects.FieldExpiry(call[1], field)) : kNoField);
  }
}

/// For `fields` whose deadline has become `at_ms`. One in the past has removed them.
void NotifyDeadlines(const Call& call, Words fields, std::uint64_t at_ms) {
  if (fields.empty()) return;
  const std::string_view kept = at_ms == 0 ? "hpersist" : "hexpire";
  Notify(call.view, 'h', call.view.Past(at_ms) ? "hdel" : kept, call[1], fields);
  if (call.view.TypeOf(call[1]) == ObjectType::kNone) Notify(call.view, 'g', "del", call[1]);
}

types::Timing TimingOfCommand(CommandId id) {
  using enum types::Timing;
  if (id == CommandId::kHexpire) return kSeconds;
  if (id == CommandId::kHpexpire) return kMilliseconds;
  return id == CommandId::kHexpireat ? kUnixSeconds : kUnixMilliseconds;
}

// A field that never expires counts as one that expires after all others.
bool AllowsDeadline(std::string_view condition, std::uint64_t old_ms, std::uint64_t at_ms) {
  if (condition == "nx" || condition == "xx") return (old_ms == 0) == (condition == "nx");
  if (condition == "gt") return old_ms != 0 && at_ms > old_ms;
  return condition != "lt" || old_ms == 0 || at_ms < old_ms;
}

void HExpire(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  const auto at_ms = ParseDeadline(call, call[2], TimingOfCommand(call.command.id));
  FieldRequest request;
  if (!at_ms || !ParseFieldRequest(call, 3, TakeExpireOption, request)) return;
  FieldNames changed;
  ForFields(call, request.fields, [&](std::string_view field, std::uint64_t old_ms) {
    if (!AllowsDeadline(request.condition, old_ms, *at_ms)) return kNotSet;
    call.objects().SetFieldExpiry(call[1], field, *at_ms);
    changed.push_back(field);
    return call.view.Past(*at_ms) ? kRemoved : kSet;
  });
  NotifyDeadlines(call, changed, *at_ms);
}

void HPersist(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash) || !NamesFields(call)) return;
  FieldNames changed;
  ForFields(call, call.words.subspan(4), [&](std::string_view field, std::uint64_t at_ms) {
    if (at_ms == 0) return kNoDeadline;
    call.objects().SetFieldExpiry(call[1], field, 0);
    changed.push_back(field);
    return kSet;
  });
  NotifyDeadlines(call, changed, 0);
}

/// Returns the values of the fields, and gives them the deadline `at_ms` if there is one.
void GetAndExpire(const Call& call, Words fields, std::optional<std::uint64_t> at_ms) {
  Objects& objects = call.objects();
  FieldNames changed;
  call.reply.Array(fields.size());
  for (const std::string_view field : fields) {
    const auto value = objects.Get(call[1], field);
    value ? call.reply.Bulk(*value) : call.reply.Null();
    if (!value || !at_ms || (*at_ms == 0 && objects.FieldExpiry(call[1], field) == 0)) continue;
    objects.SetFieldExpiry(call[1], field, *at_ms);
    changed.push_back(field);
  }
  NotifyDeadlines(call, changed, at_ms.value_or(0));
}

void HGetDel(const Call& call) {
  constexpr std::uint64_t kLongAgoMs = 1;
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash) || !NamesFields(call)) return;
  GetAndExpire(call, call.words.subspan(4), kLongAgoMs);
}

void HGetEx(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  FieldRequest request;
  if (!ParseFieldRequest(call, 2, TakeAccessOption, request)) return;
  GetAndExpire(call, request.fields, request.at_ms);
}

void HSetEx(const Call& call) {
  FieldRequest request;
  request.at_ms = 0;
  if (!ParseFieldRequest(call, 2, TakeAccessOption, request)) return;
  Objects& objects = call.objects();
  if (!call.Accepts(objects.Find(call[1]), ObjectType::kHash)) return;
  FieldNames fields;
  for (std::size_t i = 0; i < request.fields.size(); i += 2) fields.push_back(request.fields[i]);
  const auto prevents = [&](std::string_view field) {
    return objects.Contains(call[1], field) == (request.condition == "fnx");
  };
  if (!request.condition.empty() && std::ranges::any_of(fields, prevents)) {
    return call.reply.Integer(0);
  }
  if (objects.TypeOf(call[1]) == ObjectType::kNone) Notify(objects, 'n', "new", call[1]);
  for (std::size_t i = 0; i < fields.size(); ++i) {
    objects.Put(call[1], ObjectType::kHash, fields[i], std::string(request.fields[(2 * i) + 1]));
  }
  Notify(objects, 'h', "hset", call[1], fields);
  call.reply.Integer(1);
  if (!request.at_ms) return;
  for (const std::string_view field : fields)
    objects.SetFieldExpiry(call[1], field, *request.at_ms);
  if (*request.at_ms != 0) NotifyDeadlines(call, fields, *request.at_ms);
}

void HTtl(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kHash)) return;
  if (!NamesFields(call)) return;
  const CommandId id = call.command.id;
  const bool relative = id == CommandId::kHttl || id == CommandId::kHpttl;
  const bool seconds = id == CommandId::kHttl || id == CommandId::kHexpiretime;
  ForFields(call, call.words.subspan(4), [&](std::string_view, std::uint64_t at_ms) {
    if (at_ms == 0) return kNoDeadline;
    const std::int64_t ms = static_cast<std::int64_t>(at_ms) - (relative ? call.view.now_ms() : 0);
    return seconds ? (ms + 999) / 1000 : ms;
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
    case CommandId::kHgetdel:
      return HGetDel;
    case CommandId::kHgetex:
      return HGetEx;
    case CommandId::kHsetex:
      return HSetEx;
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
