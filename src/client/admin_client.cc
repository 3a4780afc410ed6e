#include "client/admin_client.h"

#include "client/admin_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "base/user_text.h"
#include "client/owner.h"
#include "client/process.h"
#include "door/common/doors.h"
#include "net/http.h"
#include "runtime/real/real_world.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "security/credentials.h"
#include "security/owner_secret.h"
#include "security/scram.h"

namespace coterie::cli {
namespace {

using runtime::Task;

std::string& Certificates() {
  static std::string certs;
  return certs;
}

/// As whom this process asks.
struct Login {
  std::string user;
  std::string password;
  bool done = false;
  std::optional<Error> refusal;  // a wrong password is not tried again
  std::string token;             // "": users are not asked for
};
Login& CurrentLogin() {
  static Login login;
  return login;
}
/// What this process shows to nodes as their owner.
std::map<runtime::Address, std::string>& OwnerSecrets() {
  static std::map<runtime::Address, std::string> secrets;
  return secrets;
}

Result<Json> BodyOf(Result<net::HttpResponse> response) {
  if (!response) return std::unexpected(std::move(response.error()));
  if (response->status != 200) return std::unexpected(RefusalOf(*response));
  if (response->body.empty()) return Json();
  Result<Json> body = Json::Parse(response->body);
  // A plain "ok" says as much as 200 does.
  if (!body && !response->content_type.starts_with("application/json")) return Json();
  return body;
}

struct Calls {
  explicit Calls(runtime::Executor& executor) : all_done(executor) {}
  std::shared_ptr<security::Credentials> credentials;
  std::vector<Result<Json>> answers;
  std::size_t open = 0;
  runtime::Notification all_done;
};

Task<void> CallOne(runtime::World* world, AdminRequest request, Instant deadline, Calls* calls,
                   std::size_t position) {
  net::HttpRequest http{.method = request.method, .path = request.path, .query = request.query};
  if (std::string said = AuthorizationAt(request.node); !said.empty()) {
    http.headers.emplace_back("authorization", std::move(said));
  }
  if (!request.body.empty()) {
    http.headers.emplace_back("content-type", "application/json");
    http.body = std::move(request.body);
  }
  Result<net::HttpResponse> response = co_await net::HttpCall(*world, request.node, std::move(http),
                                                              deadline, calls->credentials.get());
  calls->answers[position] = BodyOf(std::move(response));
  if (--calls->open == 0) calls->all_done.NotifyAll();
}

Task<Result<Json>> Say(runtime::World* world, runtime::Address node, std::string message,
                       Instant deadline, security::Credentials* credentials) {
  net::HttpRequest http{.method = "POST", .path = "/login", .query = {}};
  http.body = std::move(message);
  Result<net::HttpResponse> response =
      co_await net::HttpCall(*world, node, std::move(http), deadline, credentials);
  const bool older = response && response->status == 404;  // it has no users
  if (older) co_return Fail(ErrorCode::kUnimplemented);
  co_return BodyOf(std::move(response));
}

/// Logs in at one node; what comes of it holds at all. Errors: kUnimplemented (users are not asked
/// for), kPermissionDenied, kUntrusted, and those of Say.
Task<Status> LogInAt(runtime::World* world, runtime::Address node, Instant deadline,
                     security::Credentials* credentials) {
  Login& login = CurrentLogin();
  security::ScramClient client(login.user, login.password);
  COT_CO_ASSIGN(const Json challenge,
                co_await Say(world, node, client.first(), deadline, credentials));
  COT_CO_ASSIGN(std::string answer, client.Answer(challenge["challenge"].Text()));
  COT_CO_ASSIGN(const Json proof,
                co_await Say(world, node, std::move(answer), deadline, credentials));
  if (!client.IsProof(proof["proof"].Text())) {
    co_return Fail(ErrorCode::kUntrusted,
                   "The server could not prove that it knows the user's password.");
  }
  login.token = proof["token"].Text();
  co_return Ok();
}

/// At the first node that answers. Each gets the whole timeout, so that a hung node does not hide
/// the others. `unreached` is set if none answered.
Task<Status> LogIn(runtime::World* world, const std::vector<AdminRequest>* requests,
                   Duration timeout, security::Credentials* credentials,
                   std::optional<Error>* unreached) {
  Login& login = CurrentLogin();
  if (login.refusal) co_return std::unexpected(*login.refusal);
  std::set<runtime::Address> tried;
  for (const AdminRequest& request : *requests) {
    if (!tried.insert(request.node).second) continue;
    Status in = co_await LogInAt(world, request.node, world->Now() + timeout, credentials);
    if (in || in.error().code == ErrorCode::kUnimplemented) {
      login.done = true;
      unreached->reset();
      break;
    }
    const ErrorCode code = in.error().code;
    if (code == ErrorCode::kPermissionDenied) login.refusal = in.error();
    if (code != ErrorCode::kConnectFailed && code != ErrorCode::kTimedOut &&
        code != ErrorCode::kConnectionClosed)
      co_return in;
    *unreached = in.error();
  }
  co_return Ok();
}

Task<void> CallAll(runtime::World* world, std::vector<AdminRequest> requests, Duration timeout,
                   Calls* calls) {
  runtime::Scope scope;
  if (!Certificates().empty()) {
    auto loaded = co_await security::Credentials::Load(world, {.certs = Certificates()},
                                                       security::Role::kClient);
    if (!loaded) {
      calls->answers.assign(requests.size(), std::unexpected(loaded.error()));
      co_return;
    }
    calls->credentials = std::move(*loaded);
  }
  std::optional<Error> unreached;
  if (!CurrentLogin().user.empty() && !CurrentLogin().done) {
    const Status in =
        co_await LogIn(world, &requests, timeout, calls->credentials.get(), &unreached);
    if (!in) {
      calls->answers.assign(requests.size(), std::unexpected(in.error()));
      co_return;
    }
  }
  const Instant deadline = world->Now() + timeout;
  calls->answers.assign(requests.size(), Json());
  calls->open = requests.size();
  for (std::size_t i = 0; i < requests.size(); ++i) {
    scope.Spawn(CallOne(world, requests[i], deadline, calls, i));
  }
  while (calls->open > 0) co_await calls->all_done.Wait();
  for (Result<Json>& answer : calls->answers) {
    // A node that came up after the login failed has not judged the password.
    const bool denied = !answer && answer.error().code == ErrorCode::kPermissionDenied;
    if (denied && unreached) answer = std::unexpected(*unreached);
  }
  // The last call's frame is still finishing below this one: leave its turn before ending the
  // scope.
  co_await runtime::Yield(world->executor());
}

std::vector<std::string> Texts(const Json& array) {
  std::vector<std::string> texts;
  for (const Json& item : array.items()) texts.push_back(item.Text());
  return texts;
}

PeerReport ParsePeer(const Json& document) {
  PeerReport peer;
  peer.id = static_cast<std::uint64_t>(document["id"].Int());
  peer.name = document["name"].Text();
  peer.connected = document["connected"].Bool();
  const Json& heard = document["last_heard_ms"];
  if (!heard.IsNull() && heard.Int() >= 0) peer.last_heard_ms = heard.Int();
  peer.match = static_cast<std::uint64_t>(document["match"].Int());
  peer.faults = Texts(document["faults"]);
  return peer;
}

std::vector<std::uint64_t> Ids(const Json& array) {
  std::vector<std::uint64_t> ids;
  for (const Json& id : array.items()) ids.push_back(static_cast<std::uint64_t>(id.Int()));
  return ids;
}

GroupReport ParseGroup(const Json& document) {
  return {.keyspace = document["keyspace"].Text(),
          .role = document["role"].Text(),
          .leader = static_cast<std::uint64_t>(document["leader"].Int()),
          .term = static_cast<std::uint64_t>(document["term"].Int()),
          .ready = document["ready"].Bool(),
          .voters = Ids(document["voters"]),
          .outgoing = Ids(document["outgoing"]),
          .learners = Ids(document["learners"])};
}

ConditionReport ParseCondition(const Json& document) {
  return {.name = document["name"].Text(),
          .severity = document["severity"].Text(),
          .subject = document["subject"].Text(),
          .text = document["text"].Text(),
          .meaning = document["meaning"].Text(),
          .hint = document["hint"].Text(),
          .since_ms = document["since_ms"].Int()};
}

HealthReport ParseHealth(const Json& document) {
  return {document["node"].Text(), document["state"].Text(), document["by"].Text(),
          document["since_ms"].Int()};
}

}  // namespace

DoorsReport ParseDoors(const Json& node) {
  const Json& doors = node["doors"].IsNull() ? node : node["doors"];
  DoorsReport open;
  for (const door::DoorInfo& door : door::kDoors) {
    const std::string& address = doors[door.name].Text();
    if (!address.empty()) open.emplace_back(door.name, address);
  }
  return open;
}

std::string DoorsText(const DoorsReport& doors, std::string host) {
  std::string text;
  for (const auto& [door, address] : doors) {
    const std::size_t colon = std::min(address.rfind(':'), address.size());
    const bool same = address.substr(0, colon) == host;
    host = address.substr(0, colon);
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", door,
                        same ? address.substr(colon) : address);
  }
  return text;
}

NodeReport ParseNodeReport(Json document) {
  const auto number = [&](std::string_view name) {
    return static_cast<std::uint64_t>(document[name].Int());
  };
  NodeReport report;
  report.name = document["node"].Text();
  report.id = number("id");
  report.version = document["version"].Text();
  report.cluster = document["cluster"].Text();
  report.role = document["role"].Text();
  report.leader = number("leader");
  report.term = number("term");
  report.commit = number("commit");
  report.applied = number("applied");
  report.revision = document["revision"].Int();
  report.ready = document["ready"].Bool();
  report.clock_synchronized = document["clock"]["synchronized"].Bool();
  report.clock_bound_ms = document["clock"]["bound_ms"].Double();
  report.doors = ParseDoors(document);
  report.failure_domain = document["failure_domain"].Text();
  report.omitted_below = number("omitted_below");
  for (const Json& health : document["health"].items()) {
    report.health.push_back(ParseHealth(health));
  }
  for (const Json& peer : document["peers"].items()) report.peers.push_back(ParsePeer(peer));
  for (const Json& keyspace : document["keyspaces"].items()) {
    report.keyspaces.push_back({keyspace["name"].Text(), keyspace["replication"].Text(),
                                static_cast<int>(keyspace["replicas"].Int())});
  }
  for (const Json& group : document["groups"].items()) report.groups.push_back(ParseGroup(group));
  for (const Json& condition : document["conditions"].items()) {
    report.conditions.push_back(ParseCondition(condition));
  }
  report.raw = std::move(document);
  return report;
}

void UseCertificates(std::string certs) { Certificates() = std::move(certs); }
const std::string& CertificatesInUse() { return Certificates(); }
std::string AuthorizationAt(const runtime::Address& node) {
  const auto owned = OwnerSecrets().find(node);
  const std::string& token = owned == OwnerSecrets().end() ? CurrentLogin().token : owned->second;
  return token.empty() ? "" : "Bearer " + token;
}

Error RefusalOf(const net::HttpResponse& response) {
  const Result<Json> body = Json::Parse(response.body);
  const std::string text = body ? (*body)["message"].Text() : response.body;
  if (body) {
    if (const ErrorInfo* info = FindError((*body)["code"].Text())) {
      const bool unknown = (*body)["outcome"].Text() == "unknown";
      return Error{info->code, unknown ? Outcome::kUnknown : Outcome::kNotApplied, text};
    }
    if (const std::string& state = (*body)["sqlstate"].Text(); !state.empty())
      return Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied, state + ": " + text};
  }
  if (text.starts_with(CodeText(ErrorCode::kNeedsTls))) {
    return Error{ErrorCode::kNeedsTls, Outcome::kNotApplied, {}};
  }
  if (const std::string denied = CodeText(ErrorCode::kPermissionDenied) + ": ";
      text.starts_with(denied)) {
    const std::string_view why = user_text::Trimmed(std::string_view(text).substr(denied.size()));
    return Error{ErrorCode::kPermissionDenied, Outcome::kNotApplied, std::string(why)};
  }
  const ErrorCode code =
      response.status == 403 ? ErrorCode::kRefusedOutsideDemo : ErrorCode::kInvalidArgument;
  return Error{code, Outcome::kNotApplied, fmt::format("HTTP {}: {}", response.status, text)};
}

void UseLogin(std::string user, std::string password) {
  CurrentLogin() = {std::move(user), std::move(password)};
}

std::pair<std::string, std::string> LoginInUse() {
  return {CurrentLogin().user, CurrentLogin().password};
}

void UseToken(std::string token) { CurrentLogin() = {.token = std::move(token)}; }

const std::string& TokenInUse() { return CurrentLogin().token; }

void LogInAgain() { CurrentLogin().done = false; }

std::string& OwnedDirectory() {
  static std::string directory;
  return directory;
}

Result<runtime::Address> UseOwnerOf(const std::string& data_dir) {
  COT_ASSIGN(const std::string text, ReadTextFile(security::OwnerFile::PathIn(data_dir)));
  COT_ASSIGN(security::OwnerFile file, security::OwnerFile::Parse(text));
  OwnerSecrets()[file.admin] = std::move(file.secret);
  return std::move(file.admin);
}

std::vector<Result<Json>> CallAdmin(std::vector<AdminRequest> requests, Duration timeout) {
  const std::size_t count = requests.size();
  if (count == 0) return {};
  Result<std::unique_ptr<runtime::RealWorld>> world =
      runtime::RealWorld::Create({.log_minimum = LogLevel::kError});
  if (!world) return {count, std::unexpected(world.error())};
  Calls calls((*world)->executor());
  runtime::BlockOn(**world, CallAll(world->get(), std::move(requests), timeout, &calls));
  return std::move(calls.answers);
}

std::vector<Result<NodeReport>> AskStatus(const std::vector<runtime::Address>& nodes,
                                          Duration timeout) {
  std::vector<AdminRequest> requests;
  for (const runtime::Address& node : nodes) requests.push_back({node, "GET", "/status", ""});
  std::vector<Result<NodeReport>> reports;
  for (Result<Json>& answer : CallAdmin(std::move(requests), timeout)) {
    if (!answer) {
      reports.push_back(std::unexpected(std::move(answer.error())));
    } else if ((*answer)["node"].Text().empty()) {
      reports.push_back(Fail(ErrorCode::kMalformed, "The response is not a node status."));
    } else {
      reports.push_back(ParseNodeReport(std::move(*answer)));
    }
  }
  return reports;
}

}  // namespace coterie::cli
