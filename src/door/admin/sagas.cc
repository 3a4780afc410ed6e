// Sagas as JSON.
#include "door/admin/sagas.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/masked_json.h"
#include "base/utf8.h"
#include "door/admin/canonical_names.h"
#include "door/admin/query.h"
#include "door/admin/range_operations.h"
#include "door/admin/reply.h"
#include "txn/saga/definition.h"
#include "txn/saga/template.h"

namespace coterie::door::admin {

using node::SagaChanged;
using node::SagaCoordinator;
using runtime::Task;
using saga::Instance;

namespace {

constexpr std::uint64_t kWaitMaxMs = 60'000;
constexpr std::uint64_t kLockMs = 30'000;
constexpr std::uint64_t kLockMostMs = 1ull << 40;  // more than is allowed, and less than overflows

std::string JsonOr(const std::string& json) { return json.empty() ? "null" : json; }

/// What people want to see of all; `coordinator` is a node's number.
std::string HeadJson(const Instance& instance) {
  std::string json =
      fmt::format(R"("id":{},"saga":{},"version":{},"state":"{}","begun_ms":{},"ended_ms":{})",
                  Quote(instance.id()), Quote(instance.definition()), instance.version(),
                  ToText(instance.state()), instance.begun_ms(), instance.ended_ms());
  if (!instance.reason().empty()) json += fmt::format(R"(,"reason":{})", Quote(instance.reason()));
  if (!instance.parent().empty()) json += fmt::format(R"(,"parent":{})", Quote(instance.parent()));
  return json;
}

std::string PartJson(const saga::Part& part) {
  std::string json = fmt::format(R"({{"state":"{}","attempts":{},"at_ms":{})", ToText(part.stage()),
                                 part.attempts(), part.at_ms());
  if (!part.trouble().empty()) json += fmt::format(R"(,"trouble":{})", Quote(part.trouble()));
  return json + "}";
}

std::string SagaJson(const SagaChanged& saga) {
  const Instance& instance = saga.instance;
  std::string steps;
  for (std::size_t i = 0; i < saga.definition->steps.size(); ++i) {
    const saga::StepDefinition& definition = saga.definition->steps[i];
    const saga::Step& step = instance.steps(static_cast<int>(i));
    std::string after;
    for (const std::size_t one : definition.after) {
      after += (after.empty() ? "" : ",") + Quote(saga.definition->steps[one].id);
    }
    steps += fmt::format(
        R"({}{{"id":{},"after":[{}],"pivot":{},"do":{},"undo":{},"perhaps":{},"output":{}}})",
        steps.empty() ? "" : ",", Quote(definition.id), after, definition.pivot,
        PartJson(step.act()), PartJson(step.undo()), step.perhaps(), JsonOr(step.output()));
  }
  std::string signals;
  for (const saga::Signal& signal : instance.signals()) {
    signals += (signals.empty() ? "" : ",") + Quote(signal.name());
  }
  return fmt::format(R"({{{},"deadline_ms":{},"coordinator":{},"epoch":{},"input":{},)"
                     R"("steps":[{}],"signals":[{}]}})"
                     "\n",
                     HeadJson(instance), instance.deadline_ms(), instance.coordinator(),
                     instance.epoch(), JsonOr(instance.input()), steps, signals);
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
Result<Body> ParseBody(std::string_view json, std::initializer_list<std::string_view> known) {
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
std::string KeyIn(const net::HttpRequest& request) {
  for (const auto& [name, value] : request.headers) {
    if (name != "idempotency-key") continue;
    const bool quoted = value.size() > 2 && value.front() == '"' && value.back() == '"';
    return quoted ? value.substr(1, value.size() - 2) : value;
  }
  return "";
}

Task<net::HttpResponse> Begin(SagasHost host, std::shared_ptr<SagaCoordinator> sagas,
                              net::HttpRequest request) {
  const auto body = ParseBody(request.body, {"saga", "id", "input"});
  if (!body) co_return Refuse(body.error());
  std::string id = body->Text("id").empty() ? KeyIn(request) : body->Text("id");
  const std::string& input = body->Value("input");
  if (id.empty()) id = fmt::format("{:016x}", sagas->NewId());
  auto begun = co_await sagas->Begin(body->Text("saga"), id, input.empty() ? "{}" : input,
                                     host.now + host.patience);
  if (!begun) co_return Refuse(begun.error());
  const std::uint64_t wait =
      std::min(Number(Parameter(request.query, "wait_ms")).value_or(0), kWaitMaxMs);
  if (wait == 0 || begun->instance.ended_ms() != 0) co_return JsonReply(SagaJson(*begun));
  const Instant until = host.now + std::chrono::milliseconds(wait);
  const auto seen = co_await sagas->Find(std::move(id), until, until + host.patience);
  co_return seen ? JsonReply(SagaJson(*seen)) : Refuse(seen.error());
}

Task<net::HttpResponse> List(SagasHost host, std::shared_ptr<SagaCoordinator> sagas,
                             std::string query) {
  std::string state(Parameter(query, "state").value_or(""));
  std::string after(Parameter(query, "after").value_or(""));
  const auto page =
      co_await sagas->List(std::move(state), std::move(after), host.now + host.patience);
  if (!page) co_return Refuse(page.error());
  std::string list;
  for (const Instance& one : page->sagas) {
    list += fmt::format("{}{{{}}}", list.empty() ? "" : ",", HeadJson(one));
  }
  co_return JsonReply(fmt::format("{{\"sagas\":[{}],\"next\":{}}}\n", list, Quote(page->next)));
}

/// What is said to a saga, or an error.
Result<SagaCoordinator::Edit> EditOf(std::string_view verb, std::string_view text) {
  using saga::Fold;
  if (verb == "signal") {
    COT_ASSIGN(const Body body, ParseBody(text, {"name", "value"}));
    return [name = body.Text("name"), value = JsonOr(body.Value("value"))](Fold& fold) {
      return fold.Signal(name, value);
    };
  }
  if (verb == "cancel") {
    COT_ASSIGN(const Body body, ParseBody(text, {"reason"}));
    const std::string& said = body.Text("reason");
    return [reason = said.empty() ? "It was cancelled." : said](Fold& fold) {
      return fold.Cancel(reason);
    };
  }
  if (verb == "retry") {
    COT_ASSIGN(const Body body, ParseBody(text, {"step"}));
    return [step = body.Text("step")](Fold& fold) { return fold.Retry(step); };
  }
  COT_ASSIGN(const Body body, ParseBody(text, {"step", "output"}));
  return [step = body.Text("step"), output = body.Value("output")](Fold& fold) {
    return fold.Skip(step, output);
  };
}

Task<net::HttpResponse> One(SagasHost host, std::shared_ptr<SagaCoordinator> sagas,
                            std::string rest, net::HttpRequest request) {
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  std::string id = rest.substr(0, slash);
  const std::string verb = rest.substr(std::min(slash + 1, rest.size()));
  if (verb.empty()) {
    if (request.method != "GET") co_return WrongMethod("GET");
    const Instant until =
        host.now + std::chrono::milliseconds(std::min(
                       Number(Parameter(request.query, "wait_ms")).value_or(0), kWaitMaxMs));
    const auto seen = co_await sagas->Find(std::move(id), until, until + host.patience);
    co_return seen ? JsonReply(SagaJson(*seen)) : Refuse(seen.error());
  }
  if (verb != "signal" && verb != "cancel" && verb != "retry" && verb != "skip") {
    co_return net::HttpResponse{
        .status = 404, .body = "/keyspaces/NAME/sagas/ID/signal, /cancel, /retry, /skip\n"};
  }
  if (request.method != "POST") co_return WrongMethod("POST");
  auto edit = EditOf(verb, request.body);
  if (!edit) co_return Refuse(edit.error());
  const auto told = co_await sagas->Tell(std::move(id), std::move(*edit), host.now + host.patience);
  co_return told ? JsonReply(SagaJson(*told)) : Refuse(told.error());
}

/// The operations of a `keys` call, with a valid stand-in for each value that a template provides
/// when the step runs.
std::string WithStandIns(const std::string& keys) {
  constexpr std::string_view kAnyOperation = R"({"op":"get","key":"k"})";
  const auto is_template = [](const simdjson::dom::element& value) {
    std::string_view text;
    return value.get(text) == simdjson::SUCCESS && text.contains("${");
  };
  const MaskedJson json(keys);
  simdjson::dom::parser parser;
  simdjson::dom::array operations;
  if (parser.parse(json.text()).get(operations) != simdjson::SUCCESS) return keys;
  std::string list;
  for (const simdjson::dom::element operation : operations) {
    if (!list.empty()) list += ',';
    if (!operation.is_object()) {
      list += is_template(operation) ? std::string(kAnyOperation) : simdjson::minify(operation);
      continue;
    }
    std::string members;
    for (const auto& [name, value] : simdjson::dom::object(operation)) {
      std::string text = simdjson::minify(value);
      if (is_template(value)) {
        if (name == "op") text = R"("scan")";  // requires no other field
        if (name == "amount" || name == "limit") text = "1";
        if (name == "reverse") text = "true";
      }
      members += fmt::format("{}{}:{}", members.empty() ? "" : ",", Quote(name), text);
    }
    list += "{" + members + "}";
  }
  return "[" + list + "]";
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
      const auto parsed =
          ParseOperations(fmt::format(R"({{"operations":{}}})", WithStandIns(call->body)));
      if (parsed) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("Step '{}': {}", step.id, parsed.error().message));
    }
  }
  return json;
}

Task<net::HttpResponse> Definitions(SagasHost host, std::string keyspace,
                                    net::HttpRequest request) {
  const Instant deadline = host.now + host.patience;
  if (request.method == "POST") {
    Result<std::string> json = CheckedDefinition(request.body);
    if (!json) co_return Refuse(json.error());
    const auto defined =
        co_await host.sagas->Define(std::move(keyspace), std::move(*json), deadline);
    if (!defined) co_return Refuse(defined.error());
    co_return JsonReply(
        fmt::format("{{\"saga\":{},\"version\":{}}}\n", Quote(defined->name), defined->version));
  }
  if (request.method != "GET") co_return WrongMethod("GET, POST");
  const auto sagas = host.sagas->In(keyspace);
  if (!sagas) co_return Refuse(sagas.error());
  const auto all = co_await (*sagas)->store().Definitions(deadline);
  if (!all) co_return Refuse(all.error());
  std::string list;
  for (const auto& [name, version] : *all) {
    list += fmt::format(R"({}{{"saga":{},"version":{}}})", list.empty() ? "" : ",", Quote(name),
                        version);
  }
  co_return JsonReply(fmt::format("{{\"definitions\":[{}]}}\n", list));
}

Task<net::HttpResponse> Take(SagasHost host, std::shared_ptr<SagaCoordinator> sagas,
                             std::string queue, std::string query) {
  const auto number = [&query](std::string_view name, std::uint64_t usual) {
    return Number(Parameter(query, name)).value_or(usual);
  };
  const Instant until =
      host.now + std::chrono::milliseconds(std::min(number("wait_ms", 0), kWaitMaxMs));
  const auto lock = std::chrono::milliseconds(std::min(number("lock_ms", kLockMs), kLockMostMs));
  const auto given = co_await sagas->TakeTasks(std::move(queue), number("max", 1), lock, until,
                                               until + host.patience);
  if (!given) co_return Refuse(given.error());
  std::string list;
  for (const SagaCoordinator::Given& one : *given) {
    list += fmt::format(
        R"({}{{"receipt":{},"saga":{},"step":{},"undo":{},"attempt":{},"key":{},"payload":{}}})",
        list.empty() ? "" : ",", Quote(one.receipt), Quote(one.task.saga()), Quote(one.task.name()),
        one.task.undo(), one.task.attempt(), Quote(one.key), one.task.payload());
  }
  co_return JsonReply(fmt::format("{{\"tasks\":[{}]}}\n", list));
}

Task<net::HttpResponse> Settle(SagasHost host, std::shared_ptr<SagaCoordinator> sagas,
                               std::string text) {
  using What = saga::Answer::What;
  const auto body = ParseBody(text, {"receipt", "do", "output", "reason", "ms"});
  if (!body) co_return Refuse(body.error());
  const std::string& verb = body->Text("do");
  const Instant deadline = host.now + host.patience;
  if (verb == "renew") {
    const auto ms = std::chrono::milliseconds(
        std::min(Number(body->Value("ms")).value_or(kLockMs), kLockMostMs));
    const auto renewed = co_await sagas->RenewTask(body->Text("receipt"), ms, deadline);
    if (!renewed) co_return Refuse(renewed.error());
    co_return JsonReply(fmt::format("{{\"receipt\":{}}}\n", Quote(*renewed)));
  }
  if (verb != "done" && verb != "refuse" && verb != "retry") {
    co_return Refuse(ErrorCode::kInvalidArgument, "'do' is done, refuse, retry or renew.");
  }
  saga::Answer answer{.what = verb == "done"     ? What::kDone
                              : verb == "refuse" ? What::kRefused
                                                 : What::kNotDone,
                      .output = JsonOr(body->Value("output")),
                      .trouble = std::string(utf8::Prefix(body->Text("reason"), 300))};
  const Status settled =
      co_await sagas->SettleTask(body->Text("receipt"), std::move(answer), deadline);
  co_return settled ? JsonReply("{}\n") : Refuse(settled.error());
}

}  // namespace

Task<net::HttpResponse> ServeSagas(SagasHost host, std::string keyspace, std::string what,
                                   net::HttpRequest request) {
  if (host.sagas == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no sagas.");
  }
  const std::size_t slash = std::min(what.find('/'), what.size());
  const std::string part = what.substr(0, slash);
  std::string rest = what.substr(std::min(slash + 1, what.size()));
  if (part == "saga-definitions") {
    net::HttpResponse defined = co_await Definitions(host, std::move(keyspace), std::move(request));
    co_return defined;
  }
  const auto found = host.sagas->In(keyspace);
  if (!found) co_return Refuse(found.error());
  const bool posts = request.method == "POST";
  const bool tasks = part == "saga-tasks";
  if ((tasks && !posts) || (rest.empty() && !posts && request.method != "GET")) {
    co_return WrongMethod(tasks ? "POST" : "GET, POST");
  }
  auto task = tasks           ? rest.empty() ? Settle(host, *found, std::move(request.body))
                                             : Take(host, *found, std::move(rest), request.query)
                        : !rest.empty() ? One(host, *found, std::move(rest), std::move(request))
              : posts         ? Begin(host, *found, std::move(request))
                              : List(host, *found, request.query);
  net::HttpResponse answer = co_await std::move(task);
  co_return answer;
}

std::string BreakersJson(const net::Outgoing& outgoing) {
  std::string list;
  for (const net::Outgoing::Breaker& one : outgoing.breakers()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(one.left).count();
    list += fmt::format(
        R"({}{{"service":{},"state":"{}","left_ms":{},"calls":{},"failures":{},"refused":{},)"
        R"("under_way":{}}})",
        list.empty() ? "" : ",", Quote(one.service), ToText(one.state), left, one.calls,
        one.failures, one.refused, one.under_way);
  }
  return fmt::format("{{\"breakers\":[{}]}}\n", list);
}

Task<Result<std::string>> OperateForSaga(node::RangeTransaction& transaction,
                                         const std::string& operations) {
  COT_CO_ASSIGN(const auto parsed, ParseOperations(operations));
  RangeResults results;
  COT_CO_TRY(co_await RunOperations(&transaction, &parsed, &results));
  co_return "[" + results.json + "]";
}

}  // namespace coterie::door::admin
