// What of this machine would trouble a node: each finding with what helps.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/cluster/access_findings.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/config/config.h"
#include "cli/config/settings.h"
#include "cli/security/cert_files.h"
#include "client/admin_session.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "client/owner.h"
#include "client/process.h"
#include "clock/wall_interval.h"
#include "encryption/key_source.h"
#include "health/cluster_view.h"
#include "node/host/memory.h"
#include "runtime/disk.h"
#include "runtime/real/process_limits.h"
#include "runtime/real/real_world.h"
#include "security/authority.h"

namespace coterie::cli {
namespace {

/// A node that misses this is reported as down, and its ports as another process's. So it allows
/// for a TLS handshake on a busy machine.
constexpr Duration kPatience = 4s;
constexpr std::size_t kDescriptorsWanted = 4096;
constexpr int kSyncs = 40;
constexpr Duration kSlowSync = 10ms;
constexpr std::int64_t kCertificateWarning = 14 * 86'400;

struct DoctorOptions {
  ClusterChoice cluster;
  std::string config_path;
  std::string data_dir;
  OutputFormat format = OutputFormat::kText;
};

enum class Verdict { kGood, kWarning, kBad };

struct Finding {
  std::string about;
  Verdict verdict = Verdict::kGood;
  std::string found;
  std::string hint;  ///< unless it is good
};
using Findings = std::vector<Finding>;

std::string_view WordFor(Verdict verdict) {
  constexpr std::string_view kWords[] = {"ok", "warning", "bad"};
  return kWords[static_cast<std::size_t>(verdict)];
}

void CheckClock(runtime::RealWorld& world, Findings& findings) {
  const WallInterval now = world.WallNow();
  findings.push_back(
      {"clock", now.synchronized ? Verdict::kGood : Verdict::kWarning, clock::ToText(now),
       "Run an NTP service (chrony, systemd-timesyncd): timestamps and TTLs depend on the clock."});
}

/// Each acknowledged write waits for such a sync.
Status CheckDisk(runtime::RealWorld& world, const std::string& dir, Findings& findings) {
  COT_ASSIGN(const runtime::DiskSpace space, runtime::BlockOn(world, world.disk().Space(dir)));
  const std::string path = dir + "/coterie-doctor.tmp";
  COT_TRY(runtime::BlockOn(world, world.disk().Remove(path)));
  COT_ASSIGN(const auto file,
             runtime::BlockOn(world, world.disk().Open(path, runtime::Disk::Mode::kCreate)));
  COT_TRY(runtime::BlockOn(world, file->Preallocate(kSyncs * 4096)));
  std::vector<Duration> took;
  for (std::uint64_t i = 0; i < kSyncs; ++i) {
    const Instant began = world.BootNow();
    COT_TRY(runtime::BlockOn(world, file->WriteAndSync(i * 4096, std::string(4096, 'x'))));
    took.push_back(world.BootNow() - began);
  }
  COT_TRY(runtime::BlockOn(world, world.disk().Remove(path)));
  std::ranges::sort(took);
  const auto us = [](Duration d) { return std::chrono::duration<double, std::milli>(d).count(); };
  const Duration slowest = took[kSyncs - 2];
  findings.push_back(
      {"disk latency", slowest > kSlowSync ? Verdict::kWarning : Verdict::kGood,
       fmt::format("{}: a 4 KiB synced write takes {:.2f} ms (median), {:.2f} ms (tail)", dir,
                   us(took[kSyncs / 2]), us(slowest)),
       "Every acknowledged write waits for a sync. Put data_dir on a faster or dedicated disk."});
  const double used = 1 - static_cast<double>(space.free) / static_cast<double>(space.total);
  findings.push_back({"disk space", used > 0.9 ? Verdict::kWarning : Verdict::kGood,
                      fmt::format("{:.0f} % used, {} GiB free", used * 100, space.free >> 30),
                      "Free some disk space: writes are refused when the disk is full."});
  return Ok();
}

void CheckLimits(const node::NodeConfig& config, Findings& findings) {
  const std::size_t descriptors = runtime::RaiseDescriptorsMax();
  findings.push_back({"descriptors",
                      descriptors < kDescriptorsWanted ? Verdict::kWarning : Verdict::kGood,
                      fmt::format("limit of {} open files", descriptors),
                      "Raise `ulimit -n`, or LimitNOFILE= in the systemd unit."});
  const std::size_t most = runtime::MemoryMax();
  const std::size_t requests = node::RequestMemoryOf(config);
  findings.push_back(
      {"memory", config.memory + requests > most ? Verdict::kWarning : Verdict::kGood,
       fmt::format(
           "{} MiB, and {} MiB for requests, of the {} MiB available to the machine or cgroup",
           config.memory >> 20, requests >> 20, most >> 20),
       "Lower `memory` or `request_memory`, or raise MemoryMax= in the systemd unit."});
  const Status threads = runtime::CheckThreads(8);
  findings.push_back({"threads", threads ? Verdict::kGood : Verdict::kBad,
                      threads ? "enough" : "too few",
                      "Raise `ulimit -u`, or TasksMax= in the systemd unit."});
}

/// A port is free, or this node has it.
void CheckPorts(const node::NodeConfig& config, bool runs, Findings& findings) {
  auto listen = config.listen;
  listen["peers"] = config.peer_listen;
  for (const auto& [door, address] : listen) {
    const bool free = CheckFree(address).has_value();
    const bool skipped = std::ranges::count(config.listen_if_free, door) != 0;
    const Verdict taken = skipped ? Verdict::kWarning : Verdict::kBad;
    findings.push_back({"port " + door, free || runs ? Verdict::kGood : taken,
                        fmt::format("{} is {}", ToText(address),
                                    free   ? "free"
                                    : runs ? "in use by this node"
                                           : "in use by another process"),
                        "Stop the process that listens there, or give this node another port."});
  }
}

void CheckCertificate(const std::string& certs, Findings& findings) {
  if (certs.empty()) return;
  const Result<std::string> text = ReadTextFile(certs + "/tls.crt");
  const auto certificate = security::ReadCertificate(text.value_or(""));
  if (!certificate) {
    findings.push_back({"certificate", Verdict::kBad, certs + "/tls.crt cannot be read",
                        "Create one with `coterie cert issue`."});
    return;
  }
  const std::int64_t left = certificate->until_s - DateNow();
  findings.push_back(
      {"certificate",
       left <= 0                    ? Verdict::kBad
       : left < kCertificateWarning ? Verdict::kWarning
                                    : Verdict::kGood,
       fmt::format("{} until {}", certificate->name, security::DateText(certificate->until_s)),
       "Renew it with `coterie cert issue NAME`; the node reloads it without a restart."});
}

/// Whether the node could open its data directory with the keys that it is given now.
void CheckEncryptionKey(const node::NodeConfig& config, Findings& findings) {
  const bool has_key = node::HasEncryptionKey(config);
  if (!has_key && !ReadTextFile(encryption::KeyRingPath(config.data_dir))) return;
  const auto check = [&]() -> Status {
    COT_ASSIGN(const auto world, runtime::RealWorld::Create());
    encryption::MasterKeys masters;
    if (has_key) {
      const encryption::KeySource source{config.encryption_key_file, config.encryption_key_command};
      COT_ASSIGN(masters,
                 runtime::BlockOn(*world, encryption::LoadMasterKeys(world.get(), source)));
    }
    COT_TRY(runtime::BlockOn(*world,
                             encryption::ReadKeyRing(&world->disk(), config.data_dir, masters)));
    return Ok();
  };
  const Status fits = check();
  // The node may get its key from flags or from its environment, which are not known here.
  const Verdict unfit = has_key ? Verdict::kBad : Verdict::kWarning;
  findings.push_back({"encryption key", fits ? Verdict::kGood : unfit,
                      fits ? "it fits the data directory" : fits.error().message,
                      "Pass the node's --config, and check encryption_key_file or "
                      "encryption_key_command in it."});
}

void CheckKeyspaces(const std::vector<NodeView>& nodes, Findings& findings) {
  const Result<Json> map = NewestMapOf(nodes, "/keyspaces", kPatience);
  const ClusterView view = Judge(nodes, map ? (*map)["keyspaces"] : Json());
  for (const ReclamationView& one : view.reclamation)
    findings.push_back({"freeing space", Verdict::kWarning, ReclamationText(one),
                        "These deletes work on a full disk."});
  for (const KeyspaceView& keyspace : view.keyspaces) {
    // An election may make a keyspace unavailable for a moment; nodes that are down fail the check.
    const bool lost = keyspace.data && keyspace.data->unreadable > 0;
    const Verdict damaged = lost ? Verdict::kBad : Verdict::kWarning;
    findings.push_back({"redundancy", keyspace.healthy ? Verdict::kGood : damaged,
                        keyspace.sentence,
                        "Stop no node until `coterie status --wait healthy` returns." +
                            (keyspace.data ? " " + keyspace.data->hint : std::string())});
    if (!keyspace.data) continue;
    for (const DataView::Disk& disk : keyspace.data->disks) {
      if (disk.problem.empty()) continue;
      findings.push_back({"node " + disk.node, Verdict::kWarning, DiskText(disk),
                          "Check the disk, its free space and the node's settings."});
    }
  }
}

void CheckAccess(std::vector<NodeView> nodes, Findings& findings) {
  std::erase_if(nodes, [](const NodeView& node) { return !node.report; });
  const auto add = [&findings](const char* about, const std::vector<AccessFinding>& list) {
    for (const AccessFinding& one : list)
      findings.push_back({about, Verdict::kWarning, Printable(one.found), Printable(one.hint)});
  };
  const auto read = [&](const char* about, const std::string& path) {
    Result<Json> response = NewestMapOf(nodes, path, kChangePatience);
    if (!response && response.error().code != ErrorCode::kUnimplemented) {
      findings.push_back({about, Verdict::kWarning, "not checked: " + Describe(response.error()),
                          "Run doctor again, as a user with `admin` on '*'."});
    }
    return std::move(response).value_or(Json());
  };
  Json users = read("grants", "/users");
  if (!users["users"].items().empty() || !users["roles"].items().empty()) {
    const GrantSources sources{.users = std::move(users),
                               .keyspaces = read("grants", "/keyspaces"),
                               .views = read("grants", "/views"),
                               .cql = read("grants", "/cql")};
    add("grants", FindWideGrants(sources));
    add("grants", FindDatabasesClosedToPatterns(sources));
  }
  const bool all_encrypt = std::ranges::all_of(nodes, [](const NodeView& node) {
    const std::string& state = node.report->raw["encryption"]["state"].Text();
    return state == "encrypted" || state == "rewriting";
  });
  add("queues", FindUnencryptedQueues(read("queues", "/streams"), all_encrypt));
}

/// What the nodes that answer say. Nothing if there is no cluster to ask.
void CheckCluster(const ClusterChoice& cluster, Findings& findings) {
  const Result<std::vector<NodeView>> nodes = FindNodes(cluster, kPatience, /*fresh=*/true);
  if (!nodes) return;
  std::string versions, first;
  bool mixed = false;
  for (const NodeView& node : *nodes) {
    if (!node.report) {
      findings.push_back(
          {"node " + node.name, Verdict::kBad, Describe(node.report.error()),
           "Check the node's log. `coterie status` shows which keyspaces are still available."});
      continue;
    }
    if (first.empty()) first = node.report->version;
    mixed = mixed || node.report->version != first;
    versions +=
        fmt::format("{}{} {}", versions.empty() ? "" : ", ", node.name, node.report->version);
    for (const ConditionReport& condition : node.report->conditions) {
      if (condition.severity == "notice") continue;
      findings.push_back({"node " + node.name,
                          condition.severity == "critical" ? Verdict::kBad : Verdict::kWarning,
                          condition.name + ": " + condition.meaning, condition.hint});
    }
  }
  if (versions.empty()) return;
  CheckKeyspaces(*nodes, findings);
  CheckAccess(*nodes, findings);
  findings.push_back({"versions", mixed ? Verdict::kWarning : Verdict::kGood, versions,
                      "Finish the rolling upgrade: new features stay disabled until every node "
                      "runs the new version."});
}

/// Where the node of `config` answers; nullopt: it does not run. It is asked with its own
/// certificates, and as its owner by whoever may read its data.
std::optional<runtime::Address> FindRunning(const node::NodeConfig& config) {
  const auto admin = config.listen.find("admin");
  if (admin == config.listen.end()) return std::nullopt;
  const runtime::Address address = UseOwnerOf(config.data_dir).value_or(admin->second);
  UseCertificates(config.security.certs);
  const Result<NodeReport> report = AskStatus({address}, kPatience).front();
  return report && report->name == config.name ? std::optional(address) : std::nullopt;
}

/// The node of `config`, and the cluster that was named; else the node's own, if it runs. A demo
/// that this user has beside it is none of its business.
void CheckNode(const node::NodeConfig& config, const ClusterChoice& named, Findings& findings) {
  const std::optional<runtime::Address> running = FindRunning(config);
  CheckPorts(config, running.has_value(), findings);
  CheckCertificate(config.security.certs, findings);
  CheckEncryptionKey(config, findings);
  Result<ClusterChoice> cluster = Resolved(named);
  if (!cluster) return;
  if (cluster->endpoints.empty() && cluster->dir.empty()) {
    if (!running) return;
    cluster->endpoints = {ToText(*running)};
    if (cluster->certs.empty()) cluster->certs = config.security.certs;
  }
  CheckCluster(*cluster, findings);
}

Result<node::NodeConfig> ConfigOf(const DoctorOptions& options) {
  ConfigSources sources;
  sources.resolve = ResolveHost;
  sources.memory = node::DefaultMemory(runtime::MemoryMax());
  if (!options.config_path.empty()) {
    COT_ASSIGN(sources.file_text, ReadTextFile(options.config_path));
    sources.file_path = options.config_path;
  }
  const bool here = options.data_dir.empty() && options.config_path.empty();
  if (here || !options.data_dir.empty()) {
    sources.flags.emplace_back("data_dir", here ? "." : options.data_dir);
  }
  COT_ASSIGN(Configuration configuration, Configure(sources));
  return std::move(configuration.node);
}

/// The nearest directory that is there: a node makes its own.
std::string Existing(std::string dir) {
  dir = AbsolutePath(dir);
  while (dir.size() > 1 && FilesIn(dir).empty()) {
    const std::size_t slash = dir.rfind('/');
    if (slash == 0 || slash == std::string::npos) break;
    dir.resize(slash);
  }
  return dir;
}

int Report(const Findings& findings, OutputFormat format) {
  Json list = Json::Array();
  bool bad = false;
  for (const Finding& finding : findings) {
    const bool good = finding.verdict == Verdict::kGood;
    bad = bad || finding.verdict == Verdict::kBad;
    if (format == OutputFormat::kText) {
      fmt::print("{:<8} {:<14} {}\n", WordFor(finding.verdict), finding.about, finding.found);
      if (!good) fmt::print("{:<24}Hint: {}\n", "", finding.hint);
      continue;
    }
    Json item = Json::Object();
    item.Set("about", finding.about)
        .Set("verdict", WordFor(finding.verdict))
        .Set("found", finding.found)
        .Set("hint", good ? Json() : Json(finding.hint));
    list.Push(std::move(item));
  }
  if (format == OutputFormat::kJson) fmt::print("{}\n", list.ToText(/*indented=*/true));
  return bad ? kExitCheckFailed : kExitOk;
}

int Doctor(const DoctorOptions& options) {
  const Result<node::NodeConfig> config = ConfigOf(options);
  if (!config) return Complain(config.error());
  const auto session = AdminSession::Open();
  if (!session) return Complain(session.error());
  runtime::RealWorld& world = (*session)->world();
  Findings findings;
  CheckClock(world, findings);
  const std::string dir = Existing(config->data_dir);
  if (const Status disk = CheckDisk(world, dir, findings); !disk) {
    findings.push_back({"disk", Verdict::kBad, Describe(disk.error()),
                        "Run doctor as the node's user, or pass a writable --data-dir."});
  }
  CheckLimits(*config, findings);
  if (options.config_path.empty()) {
    CheckCluster(options.cluster, findings);
  } else {
    CheckNode(*config, options.cluster, findings);
  }
  return Report(findings, options.format);
}

}  // namespace

void AddDoctor(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("doctor", "Check this machine and the cluster for common problems.");
  command->SetFooter(
      R"(Changes nothing. Exits with 8 if a check fails; warnings do not affect the exit code.
Examples:
  coterie doctor
  coterie doctor --data-dir /tmp --output json)");
  const auto options = std::make_shared<DoctorOptions>();
  command
      ->AddOption("--config", options->config_path,
                  "node configuration file; also checks its ports, its certificates and, if it is "
                  "running, its cluster")
      ->TypeName("FILE");
  command->AddOption("--data-dir", options->data_dir, "data directory whose disk is checked")
      ->TypeName("PATH");
  AddClusterChoice(*command, options->cluster);
  AddOutput(*command, options->format);
  command->OnChosen([&run, options] { run = [options] { return Doctor(*options); }; });
}

}  // namespace coterie::cli
