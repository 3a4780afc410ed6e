// Sagas as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/masked_json.h"
#include "base/utf8.h"
#include "door/admin/call.h"
#include "door/admin/canonical_names.h"
#include "service/commit/operations.h"
#include "service/saga/sagas.h"
#include "txn/saga/definition.h"
#include "txn/saga/template.h"

namespace coterie::door::admin {

using node::SagaChanged;
using node::SagaCoordinator;
using saga::Instance;

namespace {

constexpr std::uint64_t kSagaWaitMaxMs = 60'000;
constexpr std::uint64_t kLockMs = 30'000;
constexpr std::uint64_t kLockMostMs = 1ull << 40;  // more than is allowed, and less than overflows

std::string JsonOr(const std::string& json) { return json::Value::Raw(json).text(); }

/// The members that a list shows.
json::Object SummaryJson(const Instance& instance) {
  json::Object out{{"id", instance.id()},
                   {"saga", instance.definition()},
                   {"version", instance.version()},
                   {"state", ToText(instance.state())},
                   {"begun_ms", instance.begun_ms()},
                   {"ended_ms", instance.ended_ms()}};
  if (!instance.reason().empty()) out.Add("reason", instance.reason());
  if (!instance.parent().empty()) out.Add("parent", instance.parent());
  return out;
}

json::Object PartJson(const saga::Part& part) {
  json::Object out{
      {"state", ToText(part.stage())}, {"attempts", part.attempts()}, {"at_ms", part.at_ms()}};
  return part.trouble().empty() ? out : out.Add("trouble", part.trouble());
}

net::HttpResponse SagaReply(const SagaChanged& saga) {
  const Instance& instance = saga.instance;
  json::Array steps;
  for (std::size_t i = 0; i < saga.definition->steps.size(); ++i) {
    const saga::StepDefinition& definition = saga.definition->steps[i];
    const saga::Step& step = instance.steps(static_cast<int>(i));
    json::Array after;
    for (const std::size_t one : definition.after) after.Add(saga.definition->steps[one].id);
    steps.Add({{"id", definition.id},
               {"after", after},
               {"pivot", definition.pivot},
               {"do", PartJson(step.act())},
               {"undo", PartJson(step.undo())},
               {"perhaps", step.perhaps()},
               {"output", json::Value::Raw(step.output())}});
  }
  return JsonReply(SummaryJson(instance).Add(
      {{"deadline_ms", instance.deadline_ms()},
       {"coordinator", instance.coordinator()},
       {"epoch", instance.epoch()},
       {"input", json::Value::Raw(instance.input())},
       {"steps", steps},
       {"signals", json::ArrayOf(instance.signals(), &saga::Signal::name)}}));
}

/// The members of a body: texts as they are, anything else as JSON. Error kInvalidArgument.
struct Body {
  std::map<std::string, std::string, std::less<>> texts;
  std::map<std::string, std::string, std::less<>> values;  // JSON, texts among them

  const std::string& Text(std::string_view name) const { return Of(texts, name); }
  const std::string& Value(std::string_view name) const { return Of(values, name); }

 private:
  static const std::string& Of(const std::map<std::string, std::string, std::less<>>& all,
                               std::string_view name) {
    static const std::string kNone;
    const auto found = all.find(name);
    return found == all.end() ? kNone : found->second;
  }
};
Result<Body> ParseBody(std::string_view json, const std::vector<std::string_view>& known) {
  Body body;
  if (json.empty()) return body;
  const MaskedJson masked(json);
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(masked.text()).get(members) != simdjson::SUCCESS) {
    return Fail(ErrorCode::kInvalidArgument, "The body must be a JSON object.");
  }
  for (const auto& [name, value] : members) {
    if (std::ranges::find(known, name) == known.end()) {
      return Fail(ErrorCode::kInvalidArgument, fmt::format("'{:.64}' means nothing here.", name));
    }
    std::string_view text;
    if (value.get(text) == simdjson::SUCCESS) body.texts.emplace(name, text);
    body.values.emplace(name, masked.Restore(simdjson::minify(value)));
  }
  return body;
}

/// The client's own name for what it asks [RFC 8941 §3.3.3]: `Idempotency-Key: "order-17"`.
std::string IdempotencyKey(const Call& call) {
  const std::string_view key = call.Header("idempotency-key");
  const bool quoted = key.size() > 2 && key.front() == '"' && key.back() == '"';
  return std::string(quoted ? key.substr(1, key.size() - 2) : key);
}

/// Responds once the saga has ended, or after the query's `wait_ms` from `since`.
AsyncResponse AwaitSaga(Call* call, std::string id, Instant since) {
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  const auto wait = call->QueryMs("wait_ms", 0, kSagaWaitMaxMs);
  COT_CO_ASSIGN(const SagaChanged saga,
                co_await sagas->Find(std::move(id), since + wait, call->deadline + wait));
  co_return SagaReply(saga);
}

/// Applies `edit` to the saga in the path, with a body that may have the members `known`.
AsyncResponse EditSaga(Call* call, std::vector<std::string_view> known,
                       Status (*edit)(saga::Fold&, const Body&)) {
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  COT_CO_ASSIGN(const Body body, ParseBody(call->request.body, known));
  const auto apply = [edit, body](saga::Fold& fold) { return edit(fold, body); };
  COT_CO_ASSIGN(const SagaChanged saga,
                co_await sagas->Tell(call->arguments[1], apply, call->deadline));
  co_return SagaReply(saga);
}

/// The operations of a `keys` call, with a valid stand-in for each value that a template provides
/// when the step runs.
std::string WithStandIns(const std::string& keys) {
  const auto is_template = [](const simdjson::dom::element& value) {
    std::string_view text;
    return value.get(text) == simdjson::SUCCESS && text.contains("${");
  };
  const MaskedJson json(keys);
  simdjson::dom::parser parser;
  simdjson::dom::array operations;
  if (parser.parse(json.text()).get(operations) != simdjson::SUCCESS) return keys;
  json::Array list;
  for (const simdjson::dom::element operation : operations) {
    if (!operation.is_object()) {
      list.Add(is_template(operation) ? json::Object{{"op", "get"}, {"key", "k"}}
                                      : json::Value::Raw(simdjson::minify(operation)));
      continue;
    }
    json::Object members;
    for (const auto& [name, value] : simdjson::dom::object(operation)) {
      json::Value member = json::Value::Raw(simdjson::minify(value));
      if (is_template(value)) {
        if (name == "op") member = "scan";  // requires no other field
        if (name == "amount" || name == "limit") member = 1;
        if (name == "reverse") member = true;
      }
      members.Add(name, member);
    }
    list.Add(members);
  }
  return list.text();
}

/// The definition as it is stored, once its `keys` operations are known to be valid. Stored
/// definitions are not checked again, so those of older releases still load.
Result<std::string> CheckedDefinition(std::string_view body) {
  std::string json = WithCanonicalNames(body, {{"/steps/unknown"},
                                               {"/steps/keys/op"},
                                               {"/steps/compensate/keys/op"},
                                               {"/steps/http/method", true},
                                               {"/steps/compensate/http/method", true},
                                               {"/steps/probe/http/method", true}});
  COT_ASSIGN(const saga::Definition definition, saga::ParseDefinition(json));
  for (const saga::StepDefinition& step : definition.steps) {
    for (const saga::Call* const call : {&step.act, &step.undo}) {
      if (call->kind != saga::Call::Kind::kKeys) continue;
      const json::Object keys{{"operations", json::Value::Raw(WithStandIns(call->body))}};
      const auto parsed = node::ParseOperations(keys.text());
      if (parsed) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("Step '{}': {}", step.id, parsed.error().message));
    }
  }
  return json;
}

}  // namespace

AsyncResponse DefineSaga(Call* call) {
  COT_CO_ASSIGN(std::string definition, CheckedDefinition(call->request.body));
  COT_CO_ASSIGN(const auto defined, co_await call->parts.sagas->Define(
                                        call->name(), std::move(definition), call->deadline));
  co_return JsonReply({{"saga", defined.name}, {"version", defined.version}});
}

AsyncResponse ListSagaDefinitions(Call* call) {
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  COT_CO_ASSIGN(const auto all, co_await sagas->records().Definitions(call->deadline));
  json::Array list;
  for (const auto& [name, version] : all) list.Add({{"saga", name}, {"version", version}});
  co_return JsonReply({{"definitions", list}});
}

AsyncResponse StartSaga(Call* call) {
  const Instant received = call->Now();
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  COT_CO_ASSIGN(const Body body, ParseBody(call->request.body, {"saga", "id", "input"}));
  std::string id = body.Text("id").empty() ? IdempotencyKey(*call) : body.Text("id");
  if (id.empty()) id = fmt::format("{:016x}", sagas->NewId());
  const std::string input = body.Value("input").empty() ? "{}" : body.Value("input");
  COT_CO_ASSIGN(const SagaChanged begun,
                co_await sagas->Begin(body.Text("saga"), id, input, call->deadline));
  const bool waits = call->QueryNumber("wait_ms").value_or(0) > 0;
  if (!waits || begun.instance.ended_ms() != 0) co_return SagaReply(begun);
  co_return co_await AwaitSaga(call, std::move(id), received);
}

AsyncResponse ListSagas(Call* call) {
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  std::string state(call->Query("state").value_or(""));
  std::string after(call->Query("after").value_or(""));
  COT_CO_ASSIGN(const auto page,
                co_await sagas->List(std::move(state), std::move(after), call->deadline));
  co_return JsonReply({{"sagas", json::ArrayOf(page.sagas, SummaryJson)}, {"next", page.next}});
}

AsyncResponse GetSaga(Call* call) { return AwaitSaga(call, call->arguments[1], call->Now()); }

AsyncResponse SignalSaga(Call* call) {
  return EditSaga(call, {"name", "value"}, [](saga::Fold& fold, const Body& body) {
    return fold.Signal(body.Text("name"), JsonOr(body.Value("value")));
  });
}

AsyncResponse CancelSaga(Call* call) {
  return EditSaga(call, {"reason"}, [](saga::Fold& fold, const Body& body) {
    return fold.Cancel(body.Text("reason").empty() ? "It was cancelled." : body.Text("reason"));
  });
}

AsyncResponse RetrySagaStep(Call* call) {
  return EditSaga(call, {"step"},
                  [](saga::Fold& fold, const Body& body) { return fold.Retry(body.Text("step")); });
}

AsyncResponse SkipSagaStep(Call* call) {
  return EditSaga(call, {"step", "output"}, [](saga::Fold& fold, const Body& body) {
    return fold.Skip(body.Text("step"), body.Value("output"));
  });
}

AsyncResponse TakeSagaTasks(Call* call) {
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  const auto wait = call->QueryMs("wait_ms", 0, kSagaWaitMaxMs);
  const auto lock = call->QueryMs("lock_ms", kLockMs, kLockMostMs);
  COT_CO_ASSIGN(const auto tasks,
                co_await sagas->TakeTasks(call->arguments[1], call->QueryNumber("max").value_or(1),
                                          lock, call->Now() + wait, call->deadline + wait));
  json::Array list;
  for (const SagaCoordinator::Given& one : tasks) {
    list.Add({{"receipt", one.receipt},
              {"saga", one.task.saga()},
              {"step", one.task.name()},
              {"undo", one.task.undo()},
              {"attempt", one.task.attempt()},
              {"key", one.key},
              {"payload", json::Value::Raw(one.task.payload())}});
  }
  co_return JsonReply({{"tasks", list}});
}

AsyncResponse SettleSagaTask(Call* call) {
  using What = saga::Answer::What;
  COT_CO_ASSIGN(const auto sagas, call->parts.sagas->In(call->name()));
  COT_CO_ASSIGN(const Body body,
                ParseBody(call->request.body, {"receipt", "do", "output", "reason", "ms"}));
  const std::string& verb = body.Text("do");
  if (verb == "renew") {
    const std::chrono::milliseconds lock(
        std::min(Number(body.Value("ms")).value_or(kLockMs), kLockMostMs));
    COT_CO_ASSIGN(const std::string receipt,
                  co_await sagas->RenewTask(body.Text("receipt"), lock, call->deadline));
    co_return JsonReply({{"receipt", receipt}});
  }
  if (verb != "done" && verb != "refuse" && verb != "retry") {
    co_return Fail(ErrorCode::kInvalidArgument, "'do' is done, refuse, retry or renew.");
  }
  saga::Answer answer{.what = verb == "done"     ? What::kDone
                              : verb == "refuse" ? What::kRefused
                                                 : What::kNotDone,
                      .output = JsonOr(body.Value("output")),
                      .trouble = std::string(utf8::Prefix(body.Text("reason"), 300))};
  COT_CO_TRY(co_await sagas->SettleTask(body.Text("receipt"), std::move(answer), call->deadline));
  co_return JsonReply(json::Object());
}

}  // namespace coterie::door::admin
