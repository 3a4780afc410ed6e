// Definitions as people write them.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "base/masked_json.h"
#include "txn/saga/definition.h"
#include "txn/saga/template.h"

namespace coterie::saga {
namespace {

using simdjson::dom::element;
using simdjson::dom::object;

constexpr Duration kHttpTimeout = 10s;
constexpr Duration kHttpTimeoutMax = std::chrono::hours(1);

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

Status GetText(const element& value, std::string_view name, std::string& out) {
  std::string_view text;
  if (value.get(text) != simdjson::SUCCESS)
    return Bad(fmt::format("'{:.64}' must be a string", name));
  out = text;
  return Ok();
}
Status GetTime(const element& value, std::string_view name, Duration low, Duration high,
               Duration& out) {
  std::string text;
  COT_TRY(GetText(value, name, text));
  COT_ASSIGN(out, ParseDuration(text));
  if (out >= low && out <= high) return Ok();
  return Bad(fmt::format("'{:.64}' must be from {} ms to {} s", name,
                         std::chrono::duration_cast<std::chrono::milliseconds>(low).count(),
                         std::chrono::duration_cast<std::chrono::seconds>(high).count()));
}

Status ParseHeaders(const element& value, Call& call) {
  object members;
  if (value.get(members) != simdjson::SUCCESS) return Bad("'headers' must be an object");
  for (const auto& [name, header] : members) {
    std::string text;
    COT_TRY(GetText(header, name, text));
    const bool plain = std::ranges::all_of(
        std::string_view(name), [](char c) { return c > ' ' && c < '\x7f' && c != ':'; });
    if (!plain || name.empty()) return Bad("invalid header name");
    call.headers.emplace_back(std::string(name), std::move(text));
  }
  return Ok();
}

/// One of `{"http": {...}}` and its like, whose members have names of their own.
Status ParseParts(const element& value, std::string_view kind, std::string_view to, Call& call) {
  object members;
  if (value.get(members) != simdjson::SUCCESS)
    return Bad(fmt::format("'{}' must be an object", kind));
  const bool http = call.kind == Call::Kind::kHttp;
  const bool append = call.kind == Call::Kind::kAppend;
  const bool grpc = kind == "grpc";
  const std::string_view body = grpc             ? "message"
                                : http           ? "body"
                                : append         ? "value"
                                : kind == "task" ? "payload"
                                                 : "input";
  for (const auto& [name, member] : members) {
    if (name == to) {
      COT_TRY(GetText(member, name, call.to));
    } else if (name == body) {
      call.body = simdjson::minify(member);
    } else if (grpc && name == "protoset") {
      COT_TRY(GetText(member, name, call.protoset));
    } else if (http && !grpc && name == "method") {
      COT_TRY(GetText(member, name, call.method));
    } else if (http && name == "headers") {
      COT_TRY(ParseHeaders(member, call));
    } else if (append && name == "key") {
      COT_TRY(GetText(member, name, call.key));
    } else {
      return Bad(fmt::format("unknown field '{:.64}' in '{}'", name, kind));
    }
  }
  if (call.to.empty()) return Bad(fmt::format("'{}' has no '{}'", kind, to));
  if (grpc && call.protoset.empty()) return Bad("'grpc' has no 'protoset'");
  constexpr std::string_view kMethods = " GET POST PUT PATCH DELETE ";
  if (http && call.method.empty()) call.method = "POST";
  if (http && kMethods.find(" " + call.method + " ") == std::string_view::npos) {
    return Bad("'method' must be GET, POST, PUT, PATCH or DELETE");
  }
  return Ok();
}

/// Whether `name` is a call's; if so it becomes `call`.
Result<bool> ParseCall(std::string_view name, const element& value, Call& call) {
  using enum Call::Kind;
  struct Word {
    std::string_view name;
    Call::Kind kind;
    std::string_view to;
  };
  constexpr std::array kWords = {Word{"http", kHttp, "url"},   Word{"append", kAppend, "stream"},
                                 Word{"task", kTask, "queue"}, Word{"saga", kSaga, "name"},
                                 Word{"keys", kKeys, ""},      Word{"wait", kWait, ""},
                                 Word{"signal", kSignal, ""},  Word{"grpc", kHttp, "url"}};
  const auto* const word = std::ranges::find(kWords, name, &Word::name);
  if (word == kWords.end()) return false;
  if (call.kind != kNone) return Bad("it has more than one action");
  call.kind = word->kind;
  if (!word->to.empty()) {
    COT_TRY(ParseParts(value, name, word->to, call));
  } else if (call.kind == kKeys) {
    if (!value.is_array()) return Bad("'keys' must be a list of operations");
    call.body = simdjson::minify(value);
  } else if (call.kind == kWait) {
    COT_TRY(GetTime(value, name, 0ms, std::chrono::hours(24 * 365), call.wait));
  } else {
    COT_TRY(GetText(value, name, call.to));
  }
  const bool named = call.kind == kTask || call.kind == kSaga || call.kind == kSignal;
  if (named && !IsName(call.to))
    return Bad(fmt::format("invalid name '{:.64}': use 1 to 64 letters, digits, '-', '_' and '.'",
                           call.to));
  return true;
}

Status ParseOnly(const element& value, std::string_view what, Call& call) {
  object members;
  if (value.get(members) != simdjson::SUCCESS)
    return Bad(fmt::format("'{}' must be an object", what));
  for (const auto& [name, member] : members) {
    COT_ASSIGN(const bool known, ParseCall(name, member, call));
    if (!known) return Bad(fmt::format("unknown field '{:.64}' in '{}'", name, what));
  }
  using enum Call::Kind;
  const bool probe = what == "probe";
  const bool good = call.kind == kHttp ||
                    (!probe && (call.kind == kKeys || call.kind == kAppend || call.kind == kTask));
  if (good) return Ok();
  return Bad(probe ? "'probe' must be an 'http' or 'grpc' call"
                   : "'compensate' must be http, grpc, keys, append or task");
}

Status ParseRetry(const element& value, const MaskedJson& json, resilience::RetryPolicy& retry) {
  object members;
  if (value.get(members) != simdjson::SUCCESS) return Bad("'retry' must be an object");
  for (const auto& [name, member] : members) {
    std::uint64_t count = 0;
    if (name == "maxAttempts") {
      if (member.get(count) != simdjson::SUCCESS || count < 1 || count > 1000) {
        return Bad("'maxAttempts' must be from 1 to 1000");
      }
      retry.max_attempts = static_cast<std::uint32_t>(count);
    } else if (name == "backoffMultiplier") {
      // 0 for what is not a number.
      const double times = std::strtod(json.Restore(simdjson::minify(member)).c_str(), nullptr);
      if (times < 1 || times > 10) {
        return Bad("'backoffMultiplier' must be from 1 to 10");
      }
      retry.backoff_multiplier = times;
    } else if (name == "initialBackoff" || name == "maxBackoff") {
      Duration& out = name == "maxBackoff" ? retry.max_backoff : retry.initial_backoff;
      COT_TRY(GetTime(member, name, 10ms, std::chrono::hours(24), out));
    } else {
      return Bad(fmt::format(
          "unknown field '{:.64}' in 'retry'; use maxAttempts, initialBackoff, maxBackoff, "
          "backoffMultiplier",
          name));
    }
  }
  return Ok();
}

/// What a step says beside its calls; `after` by name, until all steps are known.
struct Draft {
  StepDefinition step;
  bool says_after = false;
  std::vector<std::string> after;
};

Status ParseMember(std::string_view name, const element& value, const MaskedJson& json,
                   Draft& draft) {
  StepDefinition& step = draft.step;
  if (name == "id") return GetText(value, name, step.id);
  if (name == "retry") return ParseRetry(value, json, step.retry);
  if (name == "compensate") return ParseOnly(value, name, step.undo);
  if (name == "probe") return ParseOnly(value, name, step.probe);
  if (name == "timeout") {
    return GetTime(value, name, 10ms, std::chrono::hours(24 * 365), step.timeout);
  }
  if (name == "hedge") return GetTime(value, name, 1ms, kHttpTimeoutMax, step.hedge);
  if (name == "pivot") {
    return value.get(step.pivot) == simdjson::SUCCESS
               ? Ok()
               : Status(Bad("'pivot' must be true or false"));
  }
  if (name == "unknown") {
    std::string word;
    COT_TRY(GetText(value, name, word));
    if (word != "retry" && word != "probe" && word != "compensate") {
      return Bad("'unknown' must be retry, probe or compensate");
    }
    step.unknown = word == "probe"   ? OnUnknown::kProbe
                   : word == "retry" ? OnUnknown::kRetry
                                     : OnUnknown::kCompensate;
    return Ok();
  }
  if (name == "after") {
    simdjson::dom::array list;
    if (value.get(list) != simdjson::SUCCESS) return Bad("'after' must be a list of steps");
    draft.says_after = true;
    for (const element one : list) COT_TRY(GetText(one, name, draft.after.emplace_back()));
    return Ok();
  }
  COT_ASSIGN(const bool known, ParseCall(name, value, step.act));
  return known ? Ok() : Status(Bad(fmt::format("unknown field '{:.64}'", name)));
}

Status CheckStep(StepDefinition& step) {
  using enum Call::Kind;
  const bool reserved = step.id == "input" || step.id == "saga";
  if (!IsName(step.id) || step.id.find('.') != std::string::npos || reserved) {
    return Bad("'id' must be 1 to 64 letters, digits, '-' and '_', and not 'input' or 'saga'");
  }
  if (step.act.kind == kNone) {
    return Bad("it has no action; add http, grpc, keys, append, task, saga, wait or signal");
  }
  if (step.unknown == OnUnknown::kProbe && step.probe.kind == kNone) {
    return Bad("'unknown' is probe, but the step has no 'probe'");
  }
  if (step.pivot && step.undo.kind != kNone) return Bad("a pivot cannot have 'compensate'");
  if (step.pivot && step.unknown == OnUnknown::kCompensate) {
    return Bad("a pivot is never compensated, so 'unknown' must be retry or probe");
  }
  const bool http = step.act.is_outside() || step.undo.is_outside();
  if (http && step.timeout == Duration::zero()) step.timeout = kHttpTimeout;
  if (http && step.timeout > kHttpTimeoutMax)
    return Bad("'timeout' of an http, grpc or append call must be at most 1h");
  return Ok();
}

/// Fills in all that each step waits for, directly or not. Error: some wait for each other.
Status Order(Definition& definition) {
  std::vector<StepDefinition>& steps = definition.steps;
  for (std::size_t round = 0; round < steps.size(); ++round) {
    for (std::size_t i = 0; i < steps.size(); ++i) {
      std::uint64_t before = 0;
      for (const std::size_t one : steps[i].after) before |= 1ull << one | steps[one].before_it;
      steps[i].before_it = before;
    }
  }
  std::string circle;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if ((steps[i].before_it >> i & 1) != 0) circle += (circle.empty() ? "" : ", ") + steps[i].id;
  }
  if (circle.empty()) return Ok();
  return Bad(fmt::format("The steps have a dependency cycle: {}.", circle));
}

/// A pivot is a moment of the whole saga: nothing may be under way beside it.
Status CheckPivots(const Definition& definition) {
  const std::vector<StepDefinition>& steps = definition.steps;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    for (std::size_t j = 0; j < steps.size() && steps[i].pivot; ++j) {
      const bool apart = (steps[i].before_it >> j & 1) != 0 || (steps[j].before_it >> i & 1) != 0;
      if (i == j || apart) continue;
      return Bad(fmt::format("Step '{}' is a pivot, so '{}' must come before or after it.",
                             steps[i].id, steps[j].id));
    }
  }
  return Ok();
}

/// Values may come from what is done by then.
Status CheckNames(const Definition& definition, std::size_t at) {
  const StepDefinition& step = definition.steps[at];
  for (const Call* const call : {&step.act, &step.probe, &step.undo}) {
    const auto seen = [&](std::string_view name) -> Status {
      if (name == "input" || name == "saga") return Ok();
      const std::size_t other = definition.Find(name);
      if (other == definition.steps.size()) {
        return Bad(fmt::format("'${{{:.64}}}': there is no such step", name));
      }
      const bool own = other == at && call == &step.undo;
      if (own || (step.before_it >> other & 1) != 0) return Ok();
      return Bad(fmt::format(
          "'${{{:.64}}}': this step does not run after that one; add it to 'after'", name));
    };
    for (const std::string* const text : {&call->to, &call->key, &call->body}) {
      COT_TRY(NamesIn(*text, seen));
    }
    for (const auto& [name, value] : call->headers) COT_TRY(NamesIn(value, seen));
    // Who may start a saga does not choose whom nodes call.
    const std::size_t path = std::min(call->to.find('/', 8), call->to.size());
    const bool fixed = call->kind != Call::Kind::kHttp || call->to.find("${") >= path;
    if (!fixed) return Bad("a URL cannot use ${...} before its path");
    if (call->kind == Call::Kind::kAppend && call->to.find("${") != std::string::npos) {
      return Bad("'stream' cannot use ${...}");
    }
  }
  return Ok();
}

Result<Draft> ParseStep(const element& value, const MaskedJson& json) {
  object members;
  if (value.get(members) != simdjson::SUCCESS) return Bad("a step must be an object");
  Draft draft;
  std::string_view id;
  if (members["id"].get(id) != simdjson::SUCCESS) id = "?";
  const auto within = [&id](const Status& status) {
    return Bad(fmt::format("Step '{:.64}': {}.", id, status.error().message));
  };
  for (const auto& [name, member] : members) {
    if (const Status parsed = ParseMember(name, member, json, draft); !parsed)
      return within(parsed);
  }
  for (Call* const call : {&draft.step.act, &draft.step.undo, &draft.step.probe}) {
    call->body = json.Restore(call->body);
  }
  if (const Status good = CheckStep(draft.step); !good) return within(good);
  return draft;
}

Status ParseSteps(const element& value, const MaskedJson& json, Definition& definition) {
  simdjson::dom::array list;
  if (value.get(list) != simdjson::SUCCESS || list.size() == 0 || list.size() > Limits::kStepsMax) {
    return Bad(fmt::format("'steps' must be a list of 1 to {} steps.", Limits::kStepsMax));
  }
  std::vector<std::vector<std::string>> after;
  for (const element one : list) {
    COT_ASSIGN(Draft draft, ParseStep(one, json));
    const std::string id = draft.step.id;
    if (definition.Find(id) != definition.steps.size()) {
      return Bad(fmt::format("Duplicate step ID '{}'.", id));
    }
    if (!draft.says_after && !definition.steps.empty()) {
      draft.after = {definition.steps.back().id};
    }
    definition.steps.push_back(std::move(draft.step));
    after.push_back(std::move(draft.after));
  }
  for (std::size_t i = 0; i < after.size(); ++i) {
    for (const std::string& name : after[i]) {
      const std::size_t other = definition.Find(name);
      if (other == definition.steps.size()) {
        return Bad(fmt::format("Step '{}' comes after '{:.64}', which does not exist.",
                               definition.steps[i].id, name));
      }
      definition.steps[i].after.push_back(other);
    }
  }
  return Ok();
}

}  // namespace

Result<Definition> ParseDefinition(std::string_view json) {
  if (json.size() > Limits::kDefinitionBytesMax) {
    return Fail(ErrorCode::kTooLarge, fmt::format("A saga definition may have {} bytes at most.",
                                                  Limits::kDefinitionBytesMax));
  }
  const MaskedJson masked(json);
  simdjson::dom::parser parser;
  object members;
  if (parser.parse(masked.text()).get(members) != simdjson::SUCCESS) {
    return Bad("A definition must be a JSON object.");
  }
  Definition definition;
  for (const auto& [name, value] : members) {
    if (name == "saga") {
      COT_TRY(GetText(value, name, definition.name));
    } else if (name == "deadline") {
      COT_TRY(GetTime(value, name, 1s, std::chrono::hours(24 * 365), definition.deadline));
    } else if (name == "steps") {
      COT_TRY(ParseSteps(value, masked, definition));
    } else {
      return Bad(fmt::format(
          "Unknown field '{:.64}' in the definition; use saga, deadline and steps.", name));
    }
  }
  if (!IsName(definition.name)) {
    return Bad("'saga' must be the definition's name: 1 to 64 letters, digits, '-', '_' and '.'.");
  }
  if (definition.steps.empty()) return Bad("The definition has no 'steps'.");
  COT_TRY(Order(definition));
  COT_TRY(CheckPivots(definition));
  for (std::size_t i = 0; i < definition.steps.size(); ++i) {
    if (const Status good = CheckNames(definition, i); !good) {
      return Bad(fmt::format("Step '{}': {}.", definition.steps[i].id, good.error().message));
    }
  }
  return definition;
}

}  // namespace coterie::saga
