#include "cli/demo/tour.h"

#include <fmt/format.h>
#include "cli/demo/demo.h"
#include "cli/demo/node_faults.h"
#include "cli/verify/live_run.h"
#include "client/admin_session.h"
#include "runtime/real/real_world.h"
#include "security/base64.h"
#include "verify/protocols/redis_client.h"

namespace coterie::cli {
namespace {

constexpr Duration kTourTimeout = 30s;
constexpr char kTourKey[] = "tour/color";
constexpr char kTourKeyspace[] = "tour-ap";

/// Prints only what the cluster has really responded.
class Tour {
 public:
  Tour(DemoState& demo, AdminSession& session, SignalWatch& signals)
      : demo_(demo), session_(session), signals_(signals), last_(demo.nodes.size() - 1) {}

  Status Play() {
    COT_TRY(Heading("1. One cluster, several protocols. Each write is read back at another node."));
    COT_TRY(ShowProtocols());
    COT_TRY(Heading(
        fmt::format("2. The network cuts {} off from the other nodes.", demo_.nodes.back().name)));
    COT_TRY(SetIsolated(demo_, demo_.nodes[last_].name, true));
    Status shown = ShowPartition();
    COT_TRY(SetIsolated(demo_, demo_.nodes[last_].name, false));
    COT_TRY(shown);
    COT_TRY(Heading("3. The network heals, and both sides agree again."));
    COT_TRY(ShowRead("redis", "main", last_, "green"));
    COT_TRY(ShowRead("redis", kTourKeyspace, 0, "red"));
    return Heading(
        "4. `coterie verify main` records reads and writes under faults, and checks them.");
  }

 private:
  Status Heading(const std::string& text) {
    fmt::print("\n{}\n", text);
    std::ignore = std::fflush(stdout);
    if (signals_.Wait(3s)) return Fail(ErrorCode::kCancelled, "The tour was interrupted.");
    return Ok();
  }

  void Show(std::size_t node, std::string_view request, const Result<std::string>& response) const {
    const std::string text =
        response ? *response
                 : response.error().message.substr(0, response.error().message.find(". Hint"));
    fmt::print("   {}  {:<42} {}\n", demo_.nodes[node].name, request, text);
    std::ignore = std::fflush(stdout);
  }

  /// Writes `value`, or reads if it is empty. etcd's protocol is used only to write.
  Result<std::string> Access(const std::string& door, const std::string& keyspace, std::size_t node,
                             const std::string& value) {
    if (door == "etcd") {
      const Json put = Json::Object()
                           .Set("key", security::ToBase64(kTourKey))
                           .Set("value", security::ToBase64(value));
      COT_TRY(Http(door, node, "POST", "/v3/kv/put", put.ToText()));
      return "OK";
    }
    runtime::RealWorld& world = session_.world();
    const verify::Target target{.world = &world,
                                .endpoints = {demo_.nodes[node].at(door)},
                                .credentials = session_.credentials().get(),
                                .keyspace = keyspace::Promise{.name = keyspace}};
    COT_ASSIGN(const auto client, BlockOn(world, verify::RedisClient::Connect(&target, 0)));
    const verify::RedisCommand command = value.empty()
                                             ? verify::RedisCommand{"GET", kTourKey}
                                             : verify::RedisCommand{"SET", kTourKey, value};
    COT_ASSIGN(const verify::RedisReply reply, BlockOn(world, client->Call(command)));
    return reply.kind == verify::RedisReply::Kind::kNull ? "(nil)" : reply.text;
  }

  /// Repeats a request while the cluster elects or replicates, and shows the last response.
  Status ShowOnce(std::size_t node, const std::string& request, const std::string& expected,
                  const std::function<Result<std::string>()>& send) const {
    Result<std::string> response = send();
    for (const Instant deadline = MonotonicNow() + kTourTimeout;
         response != expected && MonotonicNow() < deadline; response = send())
      SleepFor(200ms);
    Show(node, request, response);
    if (response == expected) return Ok();
    return Fail(ErrorCode::kTimedOut, fmt::format("The tour expected '{}'.", expected));
  }

  Status ShowWrite(const std::string& door, const std::string& keyspace, std::size_t node,
                   const std::string& value) {
    return ShowOnce(node, fmt::format("{}: write {} to {}", door, value, keyspace), "OK",
                    [&] { return Access(door, keyspace, node, value); });
  }

  Status ShowRead(const std::string& door, const std::string& keyspace, std::size_t node,
                  const std::string& value) {
    return ShowOnce(node, fmt::format("{}: read from {}", door, keyspace), value,
                    [&] { return Access(door, keyspace, node, ""); });
  }

  Result<std::string> Http(std::string_view door, std::size_t node, const std::string& method,
                           const std::string& path, const std::string& body = "") {
    COT_ASSIGN(const std::string response,
               session_.Ask({demo_.nodes[node].at(door), method, path, "", body}, kTourTimeout));
    return response.empty() ? "OK" : response;
  }

  Result<std::string> Sql(std::size_t node, const std::string& statement) {
    COT_ASSIGN(const std::string body,
               Http("admin", node, "POST", "/keyspaces/postgres/sql", statement));
    COT_ASSIGN(const Json response, Json::Parse(body));
    const Json& result = response["results"][0];
    return result["rows"].items().empty() ? result["tag"].Text() : result["rows"][0][0].Text();
  }

  Status ShowProtocols() {
    // It exists already if the demo's directory has seen a tour; other errors show below.
    const Json leaderless = Json::Object()
                                .Set("name", kTourKeyspace)
                                .Set("replication", "leaderless")
                                .Set("replicas", demo_.nodes.size())
                                .Set("read", 1)
                                .Set("write", 1);
    std::ignore = Http("admin", 0, "POST", "/keyspaces", leaderless.ToText());
    COT_TRY(ShowWrite("etcd", "main", 0, "blue"));
    COT_TRY(ShowRead("redis", "main", 1, "blue"));
    COT_TRY(ShowWrite("redis", kTourKeyspace, 0, "blue"));
    COT_TRY(ShowRead("redis", kTourKeyspace, last_, "blue"));
    COT_TRY(ShowOnce(0, "SQL: CREATE TABLE tour", "CREATE TABLE",
                     [&] { return Sql(0, "CREATE TABLE IF NOT EXISTS tour (color text)"); }));
    COT_TRY(ShowOnce(0, "SQL: INSERT INTO tour VALUES ('blue')", "INSERT 0 1",
                     [&] { return Sql(0, "INSERT INTO tour VALUES ('blue')"); }));
    COT_TRY(ShowOnce(1, "SQL: SELECT color FROM tour", "blue",
                     [&] { return Sql(1, "SELECT color FROM tour"); }));
    std::ignore = Http("s3", 0, "PUT", "/tour");
    COT_TRY(ShowOnce(0, "S3: PUT /tour/color", "OK",
                     [&] { return Http("s3", 0, "PUT", "/tour/color", "blue"); }));
    return ShowOnce(1, "S3: GET /tour/color", "blue",
                    [&] { return Http("s3", 1, "GET", "/tour/color"); });
  }

  /// Until a node has noticed that it is cut off, its clients time out instead of being refused.
  Result<std::string> AwaitRefusal(std::size_t node) {
    for (const Instant deadline = MonotonicNow() + kTourTimeout;;) {
      Result<std::string> response = Access("redis", "main", node, "");
      if (response || response.error().code != ErrorCode::kTimedOut || MonotonicNow() >= deadline)
        return response;
    }
  }

  Status ShowPartition() {
    COT_TRY(
        Heading("   Keyspace main is CP (Raft). The majority goes on, and the minority refuses."));
    COT_TRY(ShowWrite("redis", "main", 0, "green"));
    Show(last_, "redis: read from main", AwaitRefusal(last_));
    COT_TRY(Heading(
        "   Keyspace tour-ap is AP (leaderless). Both sides respond, and they can differ."));
    COT_TRY(ShowWrite("redis", kTourKeyspace, last_, "red"));
    COT_TRY(ShowRead("redis", kTourKeyspace, last_, "red"));
    return ShowRead("redis", kTourKeyspace, 0, "blue");
  }

  DemoState& demo_;
  AdminSession& session_;
  SignalWatch& signals_;
  const std::size_t last_;
};

}  // namespace

Result<bool> GiveTour(DemoState demo, SignalWatch& signals) {
  UseCertificates(demo.CertsOf(DemoState::kClientHolder));
  COT_ASSIGN(const auto session, AdminSession::Open());
  COT_TRY(Tour(demo, *session, signals).Play());
  COT_ASSIGN(const verify::Report report,
             RunVerify({.cluster = {.dir = demo.dir}, .duration = 20s}, signals));
  fmt::print("\n{}\n", ReportText(report));
  const bool valid = report.answer() == check::Answer::kOk;
  if (valid)
    fmt::print("The cluster runs until Ctrl-C or `coterie demo --stop`. Console: {}\n",
               ConsoleUrl(demo));
  std::ignore = std::fflush(stdout);
  return valid;
}

}  // namespace coterie::cli
