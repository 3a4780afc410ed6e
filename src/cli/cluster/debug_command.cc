// `coterie debug bundle`: collects what a bug report needs from every node, without secrets.
#include "cli/cluster/debug_command.h"

#include <fmt/format.h>
#include <minizip/zip.h>

#include <array>
#include <cstdio>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/release.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "client/admin_session.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

constexpr Duration kBundleTimeout = 5s;

struct BundleOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string path;
};

/// With `redact=1`, none of these routes returns a password, a token, a private key, or a stored
/// key or value. /slow is absent because it quotes requests.
constexpr auto kBundleRoutes = std::to_array<std::pair<const char*, const char*>>({
    {"/status", "status.json"},
    {"/settings", "settings.json"},
    {"/nodes", "nodes.json"},
    {"/keyspaces", "keyspaces.json"},
    {"/jobs", "jobs.json"},
    {"/metrics", "metrics.txt"},
    {"/log", "log.txt"},
});

struct Bundle {
  std::map<std::string, std::string> files;
  Json failures = Json::Array();
};

/// A node's name is user text, and must not lead out of the folder in which the bundle is unpacked.
std::string FolderOf(const NodeView& node) {
  std::string name = node.name;
  for (char& c : name) {
    const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (!letter && (c < '0' || c > '9') && c != '-') c = '_';
  }
  return name;
}

/// A bundle matters most when a cluster is unwell, so a failure is recorded and the rest goes on.
Result<Bundle> CollectBundle(const ClusterChoice& cluster) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(cluster, kBundleTimeout));
  COT_ASSIGN(const auto session, AdminSession::Open());
  Bundle bundle;
  Error last{ErrorCode::kConnectFailed, Outcome::kNotApplied, "No node responds."};
  const auto record = [&](const NodeView& node, std::string_view route, const Error& error) {
    Json failure = Json::Object();
    failure.Set("node", node.name).Set("route", route).Set("error", Describe(error));
    bundle.failures.Push(std::move(failure));
    last = error;
  };
  for (const NodeView& node : nodes) {
    if (!node.report) {
      record(node, "/status", node.report.error());
      continue;
    }
    for (const auto& [route, file] : kBundleRoutes) {
      AdminRequest request{.node = node.admin, .method = "GET", .path = route, .query = "redact=1"};
      auto body = session->Ask(std::move(request), kBundleTimeout);
      if (!body) record(node, route, body.error());
      if (body) bundle.files[fmt::format("{}/{}", FolderOf(node), file)] = std::move(*body);
    }
  }
  if (bundle.files.empty()) return std::unexpected(std::move(last));
  Json summary = Json::Object();
  summary.Set("version", kReleaseVersion)
      .Set("created_s", DateNow())
      .Set("failures", bundle.failures);
  bundle.files["bundle.json"] = summary.ToText(true) + "\n";
  return bundle;
}

Status WriteZip(const std::string& path, const std::map<std::string, std::string>& files) {
  zipFile zip = zipOpen64(path.c_str(), APPEND_STATUS_CREATE);
  if (zip == nullptr) return Fail(ErrorCode::kIo, fmt::format("Cannot create {}.", path));
  zip_fileinfo info{};
  info.tmz_date.tm_year = 1980;  // The format has no value for "no date".
  info.tmz_date.tm_mday = 1;
  bool written = true;
  for (const auto& [name, text] : files) {
    written = written &&
              zipOpenNewFileInZip(zip, name.c_str(), &info, nullptr, 0, nullptr, 0, nullptr,
                                  Z_DEFLATED, Z_DEFAULT_COMPRESSION) == ZIP_OK &&
              zipWriteInFileInZip(zip, text.data(), static_cast<unsigned>(text.size())) == ZIP_OK &&
              zipCloseFileInZip(zip) == ZIP_OK;
  }
  if (zipClose(zip, nullptr) == ZIP_OK && written) return Ok();
  return Fail(ErrorCode::kIo, fmt::format("Cannot write {}; the disk may be full.", path));
}

int CreateBundle(const BundleOptions& options) {
  const Result<Bundle> bundle = CollectBundle(options.cluster);
  if (!bundle) return Complain(bundle.error());
  const std::string path =
      options.path.empty() ? fmt::format("coterie-debug-{}.zip", DateNow()) : options.path;
  if (const Status written = WriteZip(path, bundle->files); !written)
    return Complain(written.error());
  if (options.format == OutputFormat::kJson) {
    Json result = Json::Object();
    result.Set("path", path).Set("files", bundle->files.size()).Set("failures", bundle->failures);
    fmt::print("{}\n", result.ToText());
    return kExitOk;
  }
  for (const Json& failure : bundle->failures.items()) {
    fmt::print(stderr, "Not collected: {} of {}: {}\n", failure["route"].Text(),
               failure["node"].Text(), failure["error"].Text());
  }
  fmt::print("Wrote {} files to {}.\n", bundle->files.size(), path);
  return kExitOk;
}

}  // namespace

void AddDebug(Command& app, Run& run) {
  Command* debug = app.AddSubcommand("debug", "Collect diagnostics for a bug report.");
  debug->RequireSubcommand();
  Command* bundle = debug->AddSubcommand(
      "bundle", "Write every node's status, settings, metrics and recent log to a zip file.");
  const auto options = std::make_shared<BundleOptions>();
  bundle->AddOption("--out", options->path, "The file to write (default: coterie-debug-TIME.zip).");
  MakeClusterCommand(*bundle, run, options->cluster, options->format,
                     [options] { return CreateBundle(*options); });
}

}  // namespace coterie::cli
