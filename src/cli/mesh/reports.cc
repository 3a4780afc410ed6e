// The commands that show the state of the mesh.
#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <numeric>
#include <utility>
#include "base/metrics.h"
#include "base/text.h"
#include "cli/mesh/commands.h"
#include "client/process.h"
#include "security/authority.h"

namespace coterie::cli {
namespace {

/// Clients choose most of these texts, so none may reach the terminal with a control character.
std::string MeshCell(const Json& value) {
  if (value.IsNull()) return "-";
  if (value.kind() == Json::Kind::kBool) return value.Bool() ? "yes" : "no";
  if (value.kind() == Json::Kind::kDouble) return fmt::format("{:.1f}", value.Double());
  if (value.kind() != Json::Kind::kArray)
    return value.kind() == Json::Kind::kText ? Printable(value.Text()) : value.ToText();
  std::string text;
  for (const Json& item : value.items()) text += (text.empty() ? "" : ", ") + MeshCell(item);
  return text.empty() ? "-" : text;
}

/// Prints these fields of each row, under their names.
void PrintMeshTable(const std::vector<Json>& rows, std::initializer_list<std::string> fields) {
  std::vector<std::string> lines(rows.size() + 1);
  for (const std::string& field : fields) {
    const std::size_t width = std::ranges::max_element(lines, {}, &std::string::size)->size();
    for (std::string& line : lines) line.resize(width == 0 ? 0 : width + 2, ' ');
    for (const char c : field) lines.front() += c == '_' ? ' ' : static_cast<char>(std::toupper(c));
    for (std::size_t i = 0; i < rows.size(); ++i) lines[i + 1] += MeshCell(rows[i][field]);
  }
  for (const std::string& line : lines) fmt::print("{}\n", line);
}

/// Returns whether the response was printed as JSON. Otherwise prints what it lacks.
bool PrintedAsJson(const MeshOptions& options, const Json& response) {
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", response.ToText());
    return true;
  }
  if (response["stale"].Bool())
    fmt::print(stderr, "warning: the node is cut off, and this state is {} s old.\n",
               response["age_ms"].Int() / 1000);
  for (const Json& node : response["unreachable"].items())
    fmt::print(stderr, "warning: node {} did not respond, so its proxies are missing.\n",
               node.Text());
  return false;
}

struct TrafficCounts {
  double requests = 0;
  double errors = 0;
  double denied = 0;
  std::array<double, Histogram::kBounds + 1> latency{};

  void Add(const Json& row, double sign) {
    requests += sign * row["requests"].Double();
    errors += sign * row["errors"].Double();
    denied += sign * row["denied"].Double();
    for (std::size_t i = 0; i < latency.size(); ++i)
      latency[i] += sign * row["latency"][i].Double();
  }

  /// In milliseconds, interpolated within its bucket.
  Json Quantile(double quantile) const {
    double left = quantile * std::accumulate(latency.begin(), latency.end(), 0.0);
    for (std::size_t i = 0; i < latency.size() && left > 0; ++i) {
      const double bound = std::chrono::duration<double, std::milli>(Histogram::BoundOf(i)).count();
      if (left <= latency[i]) return bound / 2 * (1 + left / latency[i]);
      left -= latency[i];
    }
    return {};
  }
};

Json TrafficRates(const Json& before, const Json& after, double seconds) {
  const auto key_of = [](const Json& row) {
    return std::tuple(row["node"].Text(), row["source"].Text(), row["destination"].Text());
  };
  std::map<decltype(key_of(before)), Json> earlier;
  for (const Json& row : before["traffic"].items()) earlier[key_of(row)] = row;
  std::map<std::pair<std::string, std::string>, TrafficCounts> pairs;
  for (const Json& row : after["traffic"].items()) {
    if (std::ranges::count(before["unreachable"].items(), row["node"].Text(), &Json::Text) != 0)
      continue;
    TrafficCounts& counts = pairs[{row["source"].Text(), row["destination"].Text()}];
    counts.Add(row, 1);
    // The counts of a node that restarted began again at zero.
    if (const Json& first = earlier[key_of(row)];
        first["requests"].Int() <= row["requests"].Int() &&
        first["denied"].Int() <= row["denied"].Int())
      counts.Add(first, -1);
  }
  Json rates = Json::Array();
  for (const auto& [pair, counts] : pairs) {
    rates.Push(Json::Object()
                   .Set("source", pair.first)
                   .Set("destination", pair.second)
                   .Set("requests_per_s", counts.requests / seconds)
                   .Set("error_percent", 100 * counts.errors / std::max(counts.requests, 1.0))
                   .Set("denied_per_s", counts.denied / seconds)
                   .Set("p50_ms", counts.Quantile(0.5))
                   .Set("p99_ms", counts.Quantile(0.99)));
  }
  return Json::Object().Set("traffic", rates).Set("unreachable", after["unreachable"]);
}

}  // namespace

Status MeshServices(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(const Json response,
             client.Call("GET", options.service.empty()
                                    ? "/services"
                                    : "/services/" + text::PercentEncode(options.service)));
  if (PrintedAsJson(options, response)) return Ok();
  if (options.service.empty()) {
    PrintMeshTable(response["services"].items(),
                   {"name", "instances", "available", "mtls", "policy_version"});
    return Ok();
  }
  PrintMeshTable(response["instances"].items(),
                 {"id", "address", "health", "available", "weight", "mtls", "site", "tags"});
  for (const Json& instance : response["instances"].items()) {
    for (const Json& check : instance["checks"].items()) {
      if (check["status"].Text() != "passing" && !check["output"].Text().empty())
        fmt::print("{}: {}\n", MeshCell(instance["id"]), MeshCell(check["output"]));
    }
  }
  return Ok();
}

Status MeshHistory(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(const Json response,
             client.Call("GET", "/policies/" + text::PercentEncode(options.service)));
  std::vector<Json> versions = response["versions"].items();
  for (Json& one : versions) {
    one.Set("applied", security::DateText(one["time_s"].Int()));
    if (std::cmp_not_equal(one["version"].Int(), options.version)) continue;
    fmt::print("{}\n", one["policy"].ToText(true));
    return Ok();
  }
  if (options.version != 0)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The history has no version {}.", options.version));
  if (!PrintedAsJson(options, response))
    PrintMeshTable(versions, {"version", "applied", "user", "policy"});
  return Ok();
}

Status MeshStatus(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(const Json response,
             client.Call("GET", "/proxies?service=" + text::PercentEncode(options.service)));
  if (PrintedAsJson(options, response)) return Ok();
  std::vector<Json> proxies = response["proxies"].items();
  for (Json& proxy : proxies) {
    Json versions = Json::Array();
    for (const Json& policy : proxy["policies"].items()) {
      if (policy["version"].Int() != 0)
        versions.Push(fmt::format("{} {}", policy["service"].Text(), policy["version"].Int()));
    }
    proxy.Set("policy_versions", versions);
  }
  PrintMeshTable(proxies,
                 {"id", "agent", "address", "node", "state", "policy_versions", "rejection"});
  return Ok();
}

Status MeshTop(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(Json before, client.Call("GET", "/traffic"));
  for (bool more = true; more; more = options.watch) {
    const Instant start = MonotonicNow();
    SleepFor(1s * options.interval_s);
    COT_ASSIGN(Json after, client.Call("GET", "/traffic"));
    const Json rates =
        TrafficRates(before, after, std::chrono::duration<double>(MonotonicNow() - start).count());
    before = std::move(after);
    if (!PrintedAsJson(options, rates))
      PrintMeshTable(rates["traffic"].items(),
                     {"source", "destination", "requests_per_s", "error_percent", "p50_ms",
                      "p99_ms", "denied_per_s"});
    std::ignore = std::fflush(stdout);
  }
  return Ok();
}

}  // namespace coterie::cli
