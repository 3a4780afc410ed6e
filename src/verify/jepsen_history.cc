#include "verify/jepsen_history.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include "base/text.h"
#include "verify/edn.h"
#include "verify/history_builder.h"

namespace coterie::verify {
namespace {

using JepsenOutcome = check::Operation::Outcome;

constexpr std::string_view kJepsenRegistersOnly =
    "only :read, :write and :cas of registers, each with a :value, or transactions of :append and "
    ":r are supported";

/// Values of `jepsen.independent` are pairs of a key and a value. nullopt: it is not of a register.
std::optional<check::Operation> RegisterOperation(const Edn& entry, std::uint64_t process,
                                                  bool keyed) {
  const std::string_view f = entry[":f"].text;
  const Edn& given = entry[":value"];
  if (keyed && given.items.size() != 2) return std::nullopt;
  const std::string key(keyed ? given.items[0].text : "register");
  const Edn& value = keyed ? given.items[1] : given;
  if (value.text.empty()) return std::nullopt;
  if (f == ":write") return check::Put(process, key, std::string(value.text));
  if (f == ":cas" && value.items.size() == 2)
    return check::CompareAndSwap(process, key, std::string(value.items[0].text),
                                 std::string(value.items[1].text));
  if (f != ":read") return std::nullopt;
  check::Operation read = check::Get(process, key);
  read.success[0].seen = {{key, std::string(value.text)}};
  read.success[0].count = 1;
  return read;
}

/// A register starts as nil. That is an absent key, unless nil is also written or compared.
void ModelNil(HistoryBuilder::Operations& lines) {
  std::set<std::string> keys;
  for (const auto& [line, one] : lines) {
    if (one.success[0].value == "nil" || (!one.compares.empty() && one.compares[0].value == "nil"))
      keys.insert(one.success[0].key);
  }
  for (auto& [line, one] : lines) {
    check::Step& step = one.success[0];
    if (!step.seen.empty() && step.seen[0].value == "nil" && !keys.contains(step.key))
      step = {.key = step.key};
  }
  for (const std::string& key : keys) {
    check::Operation& initial = lines.emplace_back(0, check::Put(UINT32_MAX, key, "nil")).second;
    initial.return_ns = 0;
    initial.outcome = JepsenOutcome::kOk;
  }
}

std::optional<std::int64_t> ElleElement(const Edn& element) {
  const auto number = text::ParseUnsigned(element.text);
  if (!number || !std::in_range<std::int64_t>(*number)) return std::nullopt;
  return static_cast<std::int64_t>(*number);
}

/// `step` is [:append key element] or [:r key list].
Result<check::Action> ElleAction(const Edn& step, std::size_t line) {
  const bool complete = step.kind == Edn::Kind::kSequence && step.items.size() == 3;
  const std::string_view f = complete ? step.items[0].text : "";
  if (f != ":append" && f != ":r")
    return AtLine(line, "only [:append key element] and [:r key list] are supported in a :txn");
  check::Action action{.f = f == ":r" ? "read" : "append", .key = std::string(step.items[1].text)};
  const Edn& value = step.items[2];
  constexpr std::string_view kNotANumber = "an element must be an integer that is not negative";
  if (f == ":append") {
    action.value = ElleElement(value);
    if (!action.value) return AtLine(line, kNotANumber);
    return action;
  }
  if (value.text != "nil" && (value.kind != Edn::Kind::kSequence || value.text.starts_with('#')))
    return AtLine(line, "only lists and nil are supported as the result of :r");
  action.values.reserve(value.items.size());
  for (const Edn& item : value.items) {
    const std::optional<std::int64_t> element = ElleElement(item);
    if (!element) return AtLine(line, kNotANumber);
    action.values.push_back(*element);
  }
  return action;
}

/// Pairs invocations with their completions.
class JepsenHistory {
 public:
  Result<StoredHistory> Read(std::string_view text) {
    std::size_t invocations = 0;
    for (std::size_t at = text.find(":invoke"); at != std::string_view::npos;
         at = text.find(":invoke", at + 1))
      ++invocations;
    COT_TRY(builder_.Expect(invocations));
    for (EdnReader reader(text);;) {
      const auto entry = reader.Next();
      if (!entry) return AtLine(reader.line(), entry.error().message);
      if (!*entry) return Finish();
      COT_TRY(Add(**entry, reader.line()));
    }
  }

 private:
  static constexpr std::size_t kOpenMax = 10'000;
  enum class Form : std::uint8_t { kOneRegister, kKeyedRegisters, kLists };
  struct Invocation {
    std::uint64_t process = 0;
    std::size_t line = 0;
    std::int64_t time = 0;
    std::string_view text{};
  };
  struct Completion {
    const Edn* entry = nullptr;  ///< null if there is none
    std::size_t line = 0;
    std::int64_t time = check::kNever;
    JepsenOutcome outcome = JepsenOutcome::kUnknown;
  };

  Status Add(const Edn& entry, std::size_t line) {
    if (entry[":process"].text == ":nemesis") return Ok();
    const auto process = text::ParseUnsigned(entry[":process"].text);
    if (!process) return AtLine(line, "an entry must be a map with a :process");
    // The order of the entries is what counts.
    const std::uint64_t time = text::ParseUnsigned(entry[":time"].text).value_or(0);
    now_ = std::max(now_ + 1, static_cast<std::int64_t>(time % (1ULL << 61)));
    const std::string_view type = entry[":type"].text;
    if (type == ":invoke") {
      if (open_.size() >= kOpenMax)
        return Fail(ErrorCode::kTooLarge, "The history has over 10,000 concurrent operations.");
      if (!open_.try_emplace(*process, Invocation{*process, line, now_, entry.text}).second)
        return AtLine(line, "this process has another operation in progress");
      return Ok();
    }
    if (type != ":ok" && type != ":fail" && type != ":info")
      return AtLine(line, ":type must be :invoke, :ok, :fail or :info");
    const auto open = open_.extract(*process);
    if (!open) return AtLine(line, "this completion has no invocation");
    Completion completion{.entry = &entry, .line = line, .time = now_};
    if (type != ":info")
      completion.outcome = type == ":ok" ? JepsenOutcome::kOk : JepsenOutcome::kFailed;
    return Complete(open.mapped(), completion);
  }

  Status Complete(const Invocation& invocation, const Completion& completion) {
    // Only the text is kept, since a parsed value is many times larger.
    const Edn invoked = **EdnReader(invocation.text).Next();
    const std::string_view f = invoked[":f"].text;
    if (completion.entry != nullptr && (*completion.entry)[":f"].text != f)
      return AtLine(completion.line, "this completion has no invocation");
    // The tests of Elle itself leave out :f.
    if (f == ":txn" || f.empty()) return AddTransaction(invocation, invoked, completion);
    return AddRegisterOperation(invocation, invoked, completion);
  }

  Status RequireForm(Form form, std::size_t line) {
    const Form before = std::exchange(form_, form).value_or(form);
    if (before == form) return Ok();
    if (before == Form::kLists || form == Form::kLists)
      return AtLine(line, "only registers or only transactions can be in one history");
    return AtLine(line, "either all values or none must be pairs with a key");
  }

  Status AddRegisterOperation(const Invocation& invocation, const Edn& invoked,
                              const Completion& completion) {
    const std::string_view f = invoked[":f"].text;
    if (f == ":read" && completion.outcome != JepsenOutcome::kOk) return Ok();
    const std::vector<Edn>& pair = invoked[":value"].items;
    const bool keyed = pair.size() == 2 && (f != ":cas" || !pair[1].items.empty());
    std::optional<check::Operation> operation =
        RegisterOperation(f == ":read" ? *completion.entry : invoked, invocation.process, keyed);
    if (!operation) return AtLine(completion.line, kJepsenRegistersOnly);
    COT_TRY(RequireForm(keyed ? Form::kKeyedRegisters : Form::kOneRegister, completion.line));
    operation->invoke_ns = invocation.time;
    operation->return_ns = completion.time;
    operation->outcome = completion.outcome;
    return builder_.Add(invocation.line, std::move(*operation));
  }

  Status AddTransaction(const Invocation& invocation, const Edn& invoked,
                        const Completion& completion) {
    check::Call call{.process = invocation.process,
                     .invoke_ns = invocation.time,
                     .return_ns = completion.time,
                     .outcome = completion.outcome};
    const Edn& steps = (call.ok() ? *completion.entry : invoked)[":value"];
    if (steps.kind != Edn::Kind::kSequence) return AtLine(completion.line, kJepsenRegistersOnly);
    call.actions.reserve(steps.items.size());
    for (const Edn& step : steps.items) {
      COT_ASSIGN(call.actions.emplace_back(), ElleAction(step, completion.line));
      call.writes = call.writes || call.actions.back().f == "append";
    }
    COT_TRY(RequireForm(Form::kLists, completion.line));
    return builder_.Add(invocation.line, std::move(call));
  }

  Result<StoredHistory> Finish() {
    for (const auto& [process, invocation] : open_)
      COT_TRY(Complete(invocation, {.line = invocation.line}));
    ModelNil(builder_.operations());
    StoredHistory stored{.model = {.checker = form_ == Form::kLists ? "list-append" : "register"}};
    COT_TRY(builder_.Finish(&stored));
    return stored;
  }

  std::map<std::uint64_t, Invocation> open_;
  HistoryBuilder builder_;
  std::optional<Form> form_;
  std::int64_t now_ = 0;
};

}  // namespace

Result<StoredHistory> ReadJepsenHistory(std::string_view text) {
  return JepsenHistory().Read(text);
}

}  // namespace coterie::verify
