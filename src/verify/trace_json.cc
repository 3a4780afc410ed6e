#include "verify/trace_json.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <simdjson.h>
#include <algorithm>
#include <array>
#include <utility>
#include "base/json_quote.h"

namespace coterie::verify {
namespace {

using TraceElement = simdjson::dom::element;

constexpr std::array<std::string_view, 3> kCallTypes = {"ok", "fail", "info"};

json::Object ActionJson(const check::Action& action) {
  const auto list = [](const std::vector<std::int64_t>& numbers) {
    return json::Value::Raw(fmt::format("[{}]", fmt::join(numbers, ",")));
  };
  json::Object out{{"f", action.f}, {"key", action.key}};
  if (action.value) out.Add("value", *action.value);
  if (action.position) out.Add("position", *action.position);
  if (!action.values.empty()) out.Add("values", list(action.values));
  if (!action.positions.empty()) out.Add("positions", list(action.positions));
  return out;
}

template <class T>
bool ReadTraceValue(TraceElement element, T* out) {
  return element.get(*out) == simdjson::SUCCESS;
}

bool ReadTraceValue(TraceElement element, std::string* out) {
  std::string_view text;
  if (!ReadTraceValue(element, &text)) return false;
  *out = text;
  return true;
}

bool ReadTraceValue(TraceElement element, std::optional<std::int64_t>* out) {
  return element.is_null() || ReadTraceValue(element, &out->emplace());
}

bool ReadTraceValue(TraceElement element, std::vector<std::int64_t>* out) {
  simdjson::dom::array items;
  if (!ReadTraceValue(element, &items)) return false;
  out->reserve(items.size());
  for (const TraceElement item : items) {
    if (!ReadTraceValue(item, &out->emplace_back())) return false;
  }
  return true;
}

bool ReadTraceValue(TraceElement element, check::Call::Outcome* out) {
  std::string_view text;
  if (!ReadTraceValue(element, &text)) return false;
  const auto* const found = std::ranges::find(kCallTypes, text);
  if (found == kCallTypes.end()) return false;
  *out = static_cast<check::Call::Outcome>(found - kCallTypes.begin());
  return true;
}

std::unexpected<Error> BadTraceMember(std::string_view name, std::string_view problem) {
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("member {} {}", Quote(name.substr(0, 40)), problem));
}

bool ReadActionMember(std::string_view name, TraceElement value, check::Action* action) {
  if (name == "f") return ReadTraceValue(value, &action->f);
  if (name == "key") return ReadTraceValue(value, &action->key);
  if (name == "value") return ReadTraceValue(value, &action->value);
  if (name == "position") return ReadTraceValue(value, &action->position);
  if (name == "values") return ReadTraceValue(value, &action->values);
  return name == "positions" && ReadTraceValue(value, &action->positions);
}

bool ReadCallMember(std::string_view name, TraceElement value, check::Call* call) {
  if (name == "process") return ReadTraceValue(value, &call->process);
  if (name == "type") return ReadTraceValue(value, &call->outcome);
  if (name == "invoke") return ReadTraceValue(value, &call->invoke_ns);
  if (name == "return") return ReadTraceValue(value, &call->return_ns);
  if (name == "writes") return ReadTraceValue(value, &call->writes);
  if (name == "final") return ReadTraceValue(value, &call->final);
  if (name == "rejected") return ReadTraceValue(value, &call->rejected);
  if (name == "endpoint") return ReadTraceValue(value, &call->endpoint);
  if (name == "wrong_reply") return ReadTraceValue(value, &call->wrong_reply);
  return name == "error" && ReadTraceValue(value, &call->error);
}

Status ReadActions(TraceElement element, std::vector<check::Action>* actions) {
  simdjson::dom::array items;
  if (!ReadTraceValue(element, &items)) return BadTraceMember("actions", "must be an array");
  constexpr std::size_t kReservedMax = 1024;
  actions->reserve(std::min(items.size(), kReservedMax));
  for (const TraceElement item : items) {
    simdjson::dom::object members;
    if (!ReadTraceValue(item, &members)) return BadTraceMember("actions", "must hold objects");
    check::Action& action = actions->emplace_back();
    for (const auto member : members) {
      if (!ReadActionMember(member.key, member.value, &action))
        return BadTraceMember(member.key, "is unknown or has a wrong type");
    }
    if (action.f.empty()) return BadTraceMember("f", "is missing");
  }
  return Ok();
}

}  // namespace

json::Object CallJson(const check::Call& call) {
  json::Object out{{"process", call.process},
                   {"type", kCallTypes[std::to_underlying(call.outcome)]},
                   {"invoke", call.invoke_ns}};
  if (call.return_ns != check::kNever) out.Add("return", call.return_ns);
  if (call.writes) out.Add("writes", true);
  if (call.final) out.Add("final", true);
  if (call.rejected) out.Add("rejected", true);
  out.Add("actions", json::ArrayOf(call.actions, ActionJson));
  if (!call.endpoint.empty()) out.Add("endpoint", call.endpoint);
  if (!call.error.empty()) out.Add("error", call.error);
  if (!call.wrong_reply.empty()) out.Add("wrong_reply", call.wrong_reply);
  return out;
}

struct CallParser::Buffers {
  simdjson::dom::parser parser;
};

CallParser::CallParser() : buffers_(std::make_unique<Buffers>()) {}
CallParser::~CallParser() = default;

Result<check::Call> CallParser::Parse(std::string_view text) {
  simdjson::dom::object members;
  if (buffers_->parser.parse(text.data(), text.size()).get(members) != simdjson::SUCCESS)
    return Fail(ErrorCode::kInvalidArgument, "this is not a complete JSON object");
  for (const std::string_view name : {"process", "type", "invoke", "actions"}) {
    if (members[name].error() != simdjson::SUCCESS) return BadTraceMember(name, "is missing");
  }
  check::Call call;
  for (const auto member : members) {
    if (member.key == "actions") {
      COT_TRY(ReadActions(member.value, &call.actions));
    } else if (!ReadCallMember(member.key, member.value, &call)) {
      return BadTraceMember(member.key, "is unknown or has a wrong type");
    }
  }
  return call;
}

}  // namespace coterie::verify
