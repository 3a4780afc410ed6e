#include "verify/history_file.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include "base/text.h"
#include "base/user_text.h"
#include "client/json.h"
#include "json/writer.h"
#include "verify/edn.h"

namespace coterie::verify {
namespace {

using check::Operation;
using Outcome = Operation::Outcome;
/// By the line on which they begin.
using Lines = std::vector<std::pair<std::size_t, Operation>>;

constexpr std::size_t kHistoryLineBytesMax = 1u << 20;

std::unexpected<Error> AtLine(std::size_t line, std::string_view why) {
  return Fail(ErrorCode::kInvalidArgument, fmt::format("line {}: {}", line, why));
}

Status CheckCount(const Lines& lines) {
  if (lines.size() <= kHistoryOperationsMax) return Ok();
  return Fail(ErrorCode::kTooLarge, "The history has over 300,000 operations.");
}

/// The checkers' own reader has defaults for all of these, which would hide a mistake.
std::string_view MissingMember(const cli::Json& row) {
  for (const std::string_view name : {"process", "type", "invoke"}) {
    if (row[name].IsNull()) return name;
  }
  for (const char* const branch : {"then", "else"}) {
    for (const cli::Json& step : row[branch].items()) {
      if (step["f"].IsNull()) return "f";
      if (step["f"].Text() == "get" && !step["value"].IsNull()) return "seen";
    }
  }
  return row["then"].items().empty() && row["else"].items().empty() ? "then" : "";
}

Result<Lines> ReadJsonLines(std::string_view text) {
  Lines lines;
  std::optional<std::int64_t> announced;
  std::size_t line = 0;
  while (!text.empty()) {
    ++line;
    const std::string_view row = user_text::Trimmed(text::Cut(text, '\n'));
    if (row.empty()) continue;
    if (row.size() > kHistoryLineBytesMax) return AtLine(line, "a line has at most 1 MiB");
    const Result<cli::Json> json = cli::Json::Parse(row);
    if (!json) return AtLine(line, "this is not a complete JSON object");
    if (lines.empty() && !(*json)["operations"].IsNull()) {
      announced = (*json)["operations"].Int();
      continue;
    }
    if (const std::string_view name = MissingMember(*json); !name.empty())
      return AtLine(line, fmt::format("member \"{}\" is missing", name));
    Result<check::History> one = check::FromJsonLines(row);
    if (!one) return AtLine(line, one.error().message.substr(one.error().message.find(' ', 5) + 1));
    Operation& operation = lines.emplace_back(line, std::move(one->operations.front())).second;
    for (auto* const branch : {&operation.success, &operation.failure}) {
      for (check::Step& step : *branch) {
        if (step.kind == check::Step::Kind::kGet && step.count == 0)
          step.count = std::ssize(step.seen);
      }
    }
    COT_TRY(CheckCount(lines));
  }
  if (announced.value_or(std::ssize(lines)) == std::ssize(lines)) return lines;
  return AtLine(line, fmt::format("the file has {} of its {} operations; it may be truncated",
                                  lines.size(), *announced));
}

/// Values of `jepsen.independent` are pairs of a key and a value. nullopt: it is not of a register.
std::optional<Operation> RegisterOperation(const Edn& entry, std::uint64_t process, bool keyed) {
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
  Operation read = check::Get(process, key);
  read.success[0].seen = {{key, std::string(value.text)}};
  read.success[0].count = 1;
  return read;
}

/// A register starts as nil. That is an absent key, unless nil is also written or compared.
void ModelNil(Lines& lines) {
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
    Operation& initial = lines.emplace_back(0, check::Put(UINT32_MAX, key, "nil")).second;
    initial.return_ns = 0;
    initial.outcome = Outcome::kOk;
  }
}

/// Pairs invocations with their completions.
class JepsenHistory {
 public:
  Status Add(const Edn& entry, std::size_t line) {
    if (entry[":process"].text == ":nemesis") return Ok();
    const auto process = text::ParseUnsigned(entry[":process"].text);
    if (!process) return AtLine(line, "an entry must be a map with a :process");
    // The order of the entries is what counts.
    now_ = std::max<std::int64_t>(
        now_ + 1, static_cast<std::int64_t>(text::ParseUnsigned(entry[":time"].text).value_or(0) %
                                            (1ULL << 62)));
    const std::string_view type = entry[":type"].text;
    if (type == ":invoke") {
      if (open_.size() >= kOpenMax)
        return Fail(ErrorCode::kTooLarge, "The history has over 10,000 concurrent operations.");
      if (!open_.try_emplace(*process, line, now_, entry.text).second)
        return AtLine(line, "this process has another operation in progress");
      return Ok();
    }
    if (type != ":ok" && type != ":fail" && type != ":info")
      return AtLine(line, ":type must be :invoke, :ok, :fail or :info");
    const auto open = open_.extract(*process);
    const Edn invoked = open ? **EdnReader(open.mapped().text).Next() : Edn();
    const std::string_view f = entry[":f"].text;
    if (!open || invoked[":f"].text != f) return AtLine(line, "this completion has no invocation");
    if (f == ":read" && type != ":ok") return Ok();
    const std::vector<Edn>& pair = invoked[":value"].items;
    const bool keyed = pair.size() == 2 && (f != ":cas" || !pair[1].items.empty());
    std::optional<Operation> operation =
        RegisterOperation(f == ":read" ? entry : invoked, *process, keyed);
    if (!operation)
      return AtLine(line,
                    "only :read, :write and :cas of registers, each with a :value, are supported");
    if (std::exchange(keyed_, keyed).value_or(keyed) != keyed)
      return AtLine(line, "either all values or none must be pairs with a key");
    operation->invoke_ns = open.mapped().time;
    operation->return_ns = now_;
    if (type != ":info") operation->outcome = type == ":ok" ? Outcome::kOk : Outcome::kFailed;
    lines_.emplace_back(open.mapped().line, std::move(*operation));
    return CheckCount(lines_);
  }

  Result<Lines> Finish() {
    if (!open_.empty())
      return AtLine(open_.begin()->second.line,
                    "this invocation has no completion; the file may be truncated");
    ModelNil(lines_);
    return std::move(lines_);
  }

 private:
  static constexpr std::size_t kOpenMax = 10'000;
  struct Invocation {
    std::size_t line;
    std::int64_t time;
    std::string_view text;
  };
  std::map<std::uint64_t, Invocation> open_;
  Lines lines_;
  std::optional<bool> keyed_;
  std::int64_t now_ = 0;
};

Result<Lines> ReadJepsen(std::string_view text) {
  JepsenHistory history;
  for (EdnReader reader(text);;) {
    const auto entry = reader.Next();
    if (!entry) return AtLine(reader.line(), entry.error().message);
    if (!*entry) return history.Finish();
    COT_TRY(history.Add(**entry, reader.line()));
  }
}

}  // namespace

std::string WriteHistory(const check::History& history) {
  return json::Object{{"operations", history.operations.size()}}.text() + '\n' +
         check::ToJsonLines(history);
}

Result<check::History> ReadHistory(std::string_view text) {
  text = user_text::WithoutBom(text);
  const std::size_t first = text.find_first_not_of(" \t\r\n[({");
  const bool edn = first != std::string_view::npos && std::string_view(":#;").contains(text[first]);
  COT_ASSIGN(Lines lines, edn ? ReadJepsen(text) : ReadJsonLines(text));
  if (lines.empty()) return AtLine(1, "the file has no operations");
  std::ranges::sort(lines, {},
                    [](const auto& one) { return std::pair(one.second.invoke_ns, one.first); });
  check::History history;
  history.operations.reserve(lines.size());
  for (auto& [line, operation] : lines) {
    if (operation.invoke_ns < 0) return AtLine(line, "a time is negative");
    history.operations.push_back(std::move(operation));
  }
  const Status valid = check::Validate(history);
  if (valid) return history;
  std::string_view why = valid.error().message;  // "operation 3: ..."
  text::Cut(why, ' ');
  const std::size_t number = text::ParseUnsigned(text::Cut(why, ':')).value_or(0);
  return AtLine(lines[number].first, cli::Printable(std::string(user_text::Trimmed(why))));
}

}  // namespace coterie::verify
