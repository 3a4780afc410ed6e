// EVAL, EVALSHA and SCRIPT: functions of a view that call other commands on it.
#include "model/redis/commands/scripting.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/knob.h"
#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/sliced_run.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "model/redis/words/command_slot.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::size_t kSha1Size = 40;
/// So many steps of a script take about as long as looking at a record.
constexpr std::uint64_t kStepsOfRecord = 256;
// A script that takes longer runs again in slices, where its transaction may grow.
constexpr Knob kInlineStepsMax{"redis.script_steps_inline", 2'000'000, 4'000};
constexpr Duration kInlineTimeMax = 50ms;
/// More than any machine takes. It ends a script in simulation, where no time passes.
constexpr std::uint64_t kStepsOfCpuMs = 1'000'000;
constexpr std::string_view kNoScriptWithin = "ERR This Redis command is not allowed from script";

std::int64_t NextDate(View& view) {
  Objects* const objects = view.objects();
  std::vector<std::int64_t>* const dates = objects == nullptr ? nullptr : objects->dates;
  if (dates == nullptr) return view.scripting()->NextDate();
  if (objects->dated == dates->size()) dates->push_back(view.scripting()->NextDate());
  return (*dates)[objects->dated++];
}

/// Why a script on one shard of several may not call the command; "": it may.
std::string_view ShardError(placement::SlotRange slots, const Command& row, Words words) {
  if (KeyspaceHandler(row.id) != nullptr) {
    return "ERR This command uses all shards of the database, and is not allowed from script";
  }
  const CommandSlot found = SlotOfCommand(row, words);
  if (found.slot && !slots.Contains(*found.slot)) {
    return "ERR Script attempted to access a non local key in a cluster node";
  }
  return found.error;
}

/// The commands that one script calls.
class Caller final : public scripts::Host {
 public:
  Caller(const ordered::Call& script, Words keys, bool reads_only, bool may_add)
      : view_(script.view), keys_(keys), reads_only_(reads_only), may_add_(may_add) {}

  bool Call(Words words, int protocol, std::string& out) override;
  void Log(int level, std::string_view text) override;
  /// Why the script may not go on; nullopt: not for what it changed.
  const std::optional<Error>& refusal() const { return refusal_; }
  /// Or what it lacks: no exception goes through Lua.
  const std::optional<NotRead>& lacks() const { return lacks_; }

 private:
  /// Why a script may not call it; "": it may.
  std::string_view Refuses(const Command* row, Words words) const;
  void Run(const Command& row, Words words, Reply& reply);
  /// On a paxos keyspace, where a script has one key at most: whether the command is about that.
  bool IsOfItsKey(const Command& row, Words words) const;
  /// What is not about keys. False: not for scripts.
  bool RunLocal(const Command& row, Words words, Reply& reply);

  View& view_;
  const Words keys_;
  const bool reads_only_;
  bool may_add_;  // a script that has begun to write is not stopped halfway for lack of memory
  std::optional<std::int64_t> date_us_;  // once it has asked
  std::optional<Error> refusal_;
  std::optional<NotRead> lacks_;
};

std::string_view Caller::Refuses(const Command* row, Words words) const {
  constexpr std::string_view kUnknown = "ERR Unknown Redis command called from script";
  constexpr std::string_view kWords = "ERR Wrong number of args calling Redis command from script";
  if (row == nullptr) return kUnknown;
  if (!row->AcceptsWords(words.size())) return kWords;
  const std::string error = SubcommandError(*row, words);
  if (!error.empty()) return error.starts_with("ERR unknown") ? kUnknown : kWords;
  if ((row->flags & kNoScript) != 0) return kNoScriptWithin;
  if (reads_only_ && (MayChange(*row) || row->id == CommandId::kPublish))
    return "ERR Write commands are not allowed from read-only scripts.";
  const auto& flush_refusal = view_.scripting()->flush_refusal;
  const bool flushes = row->id == CommandId::kFlushdb || row->id == CommandId::kFlushall;
  return flushes && flush_refusal ? flush_refusal(view_.keyspace_name, row->id) : "";
}

bool Caller::Call(Words words, int protocol, std::string& out) {
  Reply reply(out, protocol);
  const Command* row = FindCommand(words[0]);
  const std::string_view refusal = Refuses(row, words);
  if (view_.sliced != nullptr) view_.sliced->SetInCommand(true);
  try {
    refusal.empty() ? Run(*row, words, reply) : reply.Error(refusal);
  } catch (const NotRead& lacks) {
    lacks_ = lacks;
  } catch (const OverBudget&) {
    refusal_ = WorkingSetTooLarge();
  }
  if (view_.sliced != nullptr) view_.sliced->SetInCommand(false);
  if (lacks_ || refusal_) return false;
  if (ExceedsReplyLimit(out)) {
    refusal_ = ReplyTooLarge();
    return false;
  }
  if (view_.objects() == nullptr) return true;
  KvTransaction& kv = view_.objects()->kv();
  const Status fits = kv.Fits();
  if (!fits && kv.may_grow) kv.Outgrow();
  if (!fits) refusal_ = fits.error();
  return fits.has_value() && !kv.blocked();
}

bool Caller::IsOfItsKey(const Command& row, Words words) const {
  const auto places = KeyPositions(row, words);
  return (row.kinds & kRegisters) != 0 && KeyspaceHandler(row.id) == nullptr && places &&
         std::ranges::all_of(*places, [&](std::size_t place) {
           return !keys_.empty() && words[place] == keys_.front();
         });
}

void Caller::Run(const Command& row, Words words, Reply& reply) {
  if ((row.kinds & kDoor) != 0) {
    if (!RunLocal(row, words, reply)) reply.Error(kNoScriptWithin);
    return;
  }
  const Handler handler = HandlerOf(row.id);
  const ordered::Call call{view_, row, words, reply};
  if (view_.objects() == nullptr) {
    if (handler != nullptr && IsOfItsKey(row, words)) return handler(call);
    return reply.Error("NOTPAXOS a script on a paxos keyspace is about the one key that it names");
  }
  if (handler == nullptr) return reply.Error(RefusalOf(row, kKv, ""));
  if (!view_.slots.IsAll()) {
    const std::string_view error = ShardError(view_.slots, row, words);
    if (!error.empty()) return reply.Error(error);
  }
  if (!may_add_ && AddsData(row, words)) return reply.Error(kOutOfMemory);
  may_add_ = may_add_ || MayChange(row);
  if ((row.flags & kRead) != 0) view_.script_read = true;
  // Nobody knows yet whether the script will change anything.
  view_.objects()->kv().GuardScans(KeyspaceHandler(row.id) != nullptr);
  handler(call);
  view_.objects()->kv().GuardScans(false);
  TellChanges(*view_.objects(), row, words);
  if (view_.cache() != nullptr) view_.cache()->NoteCommand(*view_.objects(), row, words);
}

bool Caller::RunLocal(const Command& row, Words words, Reply& reply) {
  constexpr std::int64_t kSecond = 1'000'000;
  switch (row.id) {
    case CommandId::kPing:
      if (words.size() > 1) {
        reply.Bulk(words[1]);
      } else {
        reply.Simple("PONG");
      }
      return true;
    case CommandId::kEcho:
      reply.Bulk(words[1]);
      return true;
    case CommandId::kTime:
      if (!date_us_) date_us_ = NextDate(view_);
      reply.Array(2);
      reply.Bulk(std::to_string(*date_us_ / kSecond));
      reply.Bulk(std::to_string(*date_us_ % kSecond));
      return true;
    // No replica has the writes of a script before it ends.
    case CommandId::kWait:
      reply.Integer(0);
      return true;
    case CommandId::kWaitaof:
      reply.Array(2);
      reply.Integer(0);
      reply.Integer(0);
      return true;
    case CommandId::kSelect:
      if (ParseInteger(words[1]) == view_.database()) {
        reply.Ok();
      } else {
        reply.Error("ERR a script is about one keyspace: SELECT before it");
      }
      return true;
    case CommandId::kPublish: {
      const auto& receivers = view_.scripting()->publishing.receivers;
      if (view_.objects() != nullptr)
        view_.objects()->kv().Charge(words[1].size() + words[2].size());
      view_.messages.push_back({std::string(words[1]), std::string(words[2])});
      reply.Integer(receivers ? static_cast<std::int64_t>(receivers(words[1])) : 0);
      return true;
    }
    default:
      return false;
  }
}

void Note(Logger& log, int level, std::string_view text) {
  constexpr int kNotice = 2;
  constexpr std::size_t kTextMax = 1024;
  text = utf8::Prefix(text, kTextMax);
  if (level > kNotice) {
    log.Warn(kScriptLogModule, "{}", text);
  } else if (level == kNotice) {
    log.Info(kScriptLogModule, "{}", text);
  }
}

void Caller::Log(int level, std::string_view text) {
  Note(view_.scripting()->world.log(), level, text);
}

/// The SHA1 of the script that is meant, which the interpreter keeps; "" with the error written.
std::string Prepare(const Call& call, bool by_sha1) {
  scripts::Interpreter& interpreter = call.view.scripting()->interpreter;
  if (!by_sha1) return interpreter.Keep(call[1], call.reply);
  std::string sha1 = ToLower(call[1]);
  if (interpreter.Keeps(sha1)) return sha1;
  if (Objects* const objects = call.view.objects(); objects != nullptr) {
    const auto record = objects->kv().Peek(ScriptRecord(sha1));
    if (record && scripts::Sha1Hex(record->value) == sha1)
      return interpreter.Keep(record->value, call.reply);
  }
  call.reply.Error("NOSCRIPT No matching script. Please use EVAL.");
  return "";
}

void Eval(const Call& call) {
  const CommandId id = call.command.id;
  const bool by_sha1 = id == CommandId::kEvalsha || id == CommandId::kEvalshaRo;
  const bool reads_only = id == CommandId::kEvalRo || id == CommandId::kEvalshaRo;
  if (by_sha1 && call[1].size() != kSha1Size)
    return call.reply.Error("NOSCRIPT No matching script. Please use EVAL.");
  const auto size = ParseInteger(call[2]);
  const std::size_t rest = call.size() - 3;
  if (!size) return call.NotInteger();
  if (*size > static_cast<std::int64_t>(rest))
    return call.reply.Error("ERR Number of keys can't be greater than number of args");
  if (*size < 0) return call.reply.Error("ERR Number of keys can't be negative");
  const std::string sha1 = Prepare(call, by_sha1);
  if (sha1.empty()) return;
  scripts::Interpreter& interpreter = call.view.scripting()->interpreter;
  const auto declared = interpreter.DeclaredBy(sha1);
  if (declared.any && declared.writes && reads_only)
    return call.reply.Error("ERR Can not execute a script with write flag using *_ro command.");

  const auto keys = static_cast<std::size_t>(*size);
  RunScript(call,
            {.sha1 = sha1,
             .function = "",
             .keys = call.words.subspan(3, keys),
             .arguments = call.words.subspan(3 + keys)},
            reads_only || !declared.writes,
            declared.any ? std::optional(declared.allows_oom) : std::nullopt);
}

void LoadScript(const Call& call) {
  const std::string sha1 = call.view.scripting()->interpreter.Keep(call[2], call.reply);
  if (sha1.empty()) return;
  call.reply.Bulk(sha1);
  if (call.view.objects() == nullptr) return;  // paxos: this node alone keeps it, as Redis does
  KvTransaction& kv = call.objects().kv();
  const std::string record = ScriptRecord(sha1);
  const auto found = kv.Peek(record);
  if (!found || found->value != call[2]) kv.Put(record, std::string(call[2]));
}

void FindScripts(const Call& call) {
  call.reply.Array(call.size() - 2);
  for (const std::string_view word : call.words.subspan(2)) {
    const std::string sha1 = ToLower(word);
    Objects* const objects = call.view.objects();
    const bool kept = call.view.scripting()->interpreter.Keeps(sha1) ||
                      (objects != nullptr && objects->kv().Peek(ScriptRecord(sha1)).has_value());
    call.reply.Integer(kept ? 1 : 0);
  }
}

void FlushScripts(const Call& call) {
  const bool known = call.size() == 2 ||
                     (call.size() == 3 && (IsWord(call[2], "sync") || IsWord(call[2], "async")));
  if (!known) return call.reply.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  call.view.scripting()->interpreter.Forget();
  if (call.view.objects() != nullptr) call.objects().kv().Erase(Scripts());
  call.reply.Ok();
}

void Script(const Call& call) {
  if (IsWord(call[1], "load") && call.size() == 3) return LoadScript(call);
  if (IsWord(call[1], "exists") && call.size() > 2) return FindScripts(call);
  if (IsWord(call[1], "flush")) return FlushScripts(call);
  call.reply.Error("ERR only SCRIPT LOAD, EXISTS and FLUSH are about a keyspace");
}

}  // namespace

std::int64_t Scripting::NextDate() {
  last_date_ = std::max(clock::MiddleUs(world.DateNow()), last_date_ + 1);
  return last_date_;
}

void RunScript(const Call& call, scripts::Interpreter::Run run, bool reads_only,
               std::optional<bool> allows_oom) {
  View& view = call.view;
  const bool may_add = !view.out_of_memory() || allows_oom.value_or(false);
  if (!may_add && allows_oom.has_value() && !reads_only) return call.reply.Error(kOutOfMemory);
  Caller caller(call, run.keys, reads_only, may_add);
  scripts::Interpreter* interpreter = &view.scripting()->interpreter;
  const bool may_grow = view.objects() != nullptr && view.objects()->kv().may_grow;
  std::uint64_t steps_max = may_grow ? kInlineStepsMax.value() : scripts::kStepsMax;
  if (may_grow) run.time_max = kInlineTimeMax;
  if (view.sliced != nullptr) {
    if (!interpreter->CopyTo(run.sha1, view.sliced->interpreter())) {
      return view.Refuse({ErrorCode::kOverloaded, Outcome::kNotApplied, "compiling the script"});
    }
    interpreter = &view.sliced->interpreter();
    const std::int64_t cpu_ms = ScriptCpuLimitMs(view.objects()->kv());
    steps_max = static_cast<std::uint64_t>(cpu_ms) * kStepsOfCpuMs;
    run.time_max = std::chrono::milliseconds(cpu_ms);
  }
  run.steps_max = steps_max - std::min(steps_max, view.script_steps);
  run.seed = view.random().Next() >> 16;
  const auto taken = interpreter->Execute(run, caller, call.reply);
  view.scripting()->CountCache();
  view.script_steps += taken.steps;
  if (view.objects() != nullptr) view.objects()->kv().AddWork(taken.steps / kStepsOfRecord);
  if (caller.lacks()) throw NotRead(*caller.lacks());
  if (!taken.ended) return;
  if (may_grow && !caller.refusal()) return view.objects()->kv().Outgrow();
  const auto ms = run.time_max / Duration(1ms);
  const Error error = caller.refusal().value_or(
      Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
            view.sliced != nullptr
                ? fmt::format("the script takes more than {} ms of CPU ({})", ms, kScriptCpuSetting)
                : fmt::format("the script takes more than {} steps, or {} ms", steps_max, ms)});
  call.reply.Error(error);
  // Nothing of it happens.
  if (!COT_ORDERED_MUTANT(kHalfScripts)) view.Refuse(error);
}

void LibraryReader::Log(int level, std::string_view text) {
  Note(scripting_.world.log(), level, text);
}

void SendMessages(View& view) {
  const std::uint64_t expired = std::exchange(view.expired_keys, 0);
  if (expired > 0 && view.scripting() != nullptr && view.scripting()->publishing.expired) {
    view.scripting()->publishing.expired(expired);
  }
  if (!view.messages.empty()) SendMessages(*view.scripting(), std::exchange(view.messages, {}));
}

void SendMessages(const Scripting& scripting, std::vector<View::Message> messages) {
  if (!scripting.publishing.publish) return;
  for (const auto& message : messages) scripting.publishing.publish(message.channel, message.text);
}

Handler ScriptHandler(CommandId id) {
  switch (id) {
    case CommandId::kEval:
    case CommandId::kEvalRo:
    case CommandId::kEvalsha:
    case CommandId::kEvalshaRo:
      return Eval;
    case CommandId::kScript:
      return Script;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
