// etcd's names for figures that this node has: what dashboards and alerts made for etcd look for.
// Nothing is counted for them, and what a node does not know under its own name is not here.
#include <fmt/format.h>

#include <iterator>
#include <map>
#include <string>
#include <string_view>

#include "door/etcd/forwarder.h"
#include "door/etcd/services.h"

namespace coterie::door::etcd {
namespace {

struct Row {
  std::string_view own;
  std::string_view name;
  std::string_view type;
  std::string_view label = {};  // etcd's name for our label, where there is one
};

// etcd has gauges that end in _total. They are untyped here, because promtool rejects such gauges.
constexpr Row kRows[] = {
    {"coterie_raft_is_leader", "etcd_server_is_leader", "gauge"},
    {"coterie_raft_leader_changes_total", "etcd_server_leader_changes_seen_total", "counter"},
    {"coterie_raft_commit_index", "etcd_server_proposals_committed_total", "untyped"},
    {"coterie_raft_applied_index", "etcd_server_proposals_applied_total", "untyped"},
    {"coterie_raft_proposals_waiting", "etcd_server_proposals_pending", "gauge"},
    {"coterie_wal_sync_duration_seconds", "etcd_disk_wal_fsync_duration_seconds", "histogram"},
    {"coterie_wal_bytes_total", "etcd_disk_wal_write_bytes_total", "counter"},
    {"coterie_engine_bytes", "etcd_mvcc_db_total_size_in_bytes", "gauge"},
    {"coterie_kv_state_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes", "gauge"},
    {"coterie_kv_revision", "etcd_debugging_mvcc_current_revision", "gauge"},
    {"coterie_kv_compact_revision", "etcd_debugging_mvcc_compact_revision", "gauge"},
    {"coterie_watchers", "etcd_debugging_mvcc_watcher_total", "untyped"},
    {"coterie_peer_sent_bytes_total", "etcd_network_peer_sent_bytes_total", "counter", "To"},
    {"coterie_peer_received_bytes_total", "etcd_network_peer_received_bytes_total", "counter",
     "From"}};

/// The row of a sample's name, and what follows the family's in it ("_bucket").
const Row* RowOf(std::string_view name, std::string_view& suffix) {
  for (const Row& row : kRows) {
    if (!name.starts_with(row.own)) continue;
    suffix = name.substr(row.own.size());
    const bool whole = suffix.empty();
    const bool part = suffix == "_bucket" || suffix == "_sum" || suffix == "_count";
    if (row.type == "histogram" ? part : whole) return &row;
  }
  return nullptr;
}

/// Of the unary methods, by name.
const std::map<std::string_view, std::string_view>& ServicesByMethod() {
  static const std::map<std::string_view, std::string_view> services = {
#define COT_ETCD_PATH(path, service, method) {method, service},
#include "door/etcd/gateway_paths.inc"
#undef COT_ETCD_PATH
  };
  return services;
}

/// How often a method was called, out of a line of request durations.
void AppendCalls(std::string_view labels, std::string_view value, std::string& out) {
  constexpr std::string_view kBegin = R"({door="etcd",method=")";
  if (!labels.starts_with(kBegin)) return;
  const std::string_view method = labels.substr(kBegin.size(), labels.size() - kBegin.size() - 2);
  const auto service = ServicesByMethod().find(method);
  if (service == ServicesByMethod().end()) return;  // a plain HTTP request's
  fmt::format_to(std::back_inserter(out),
                 "grpc_server_started_total{{grpc_method=\"{}\",grpc_service=\"{}\","
                 "grpc_type=\"unary\"}}{}\n",
                 method, service->second, value);
}

void AppendFamily(std::string_view name, std::string_view type, std::string_view help,
                  std::string_view samples, std::string& out) {
  fmt::format_to(std::back_inserter(out), "# HELP {0} {1}\n# TYPE {0} {2}\n{3}", name, help, type,
                 samples);
}

std::string OwnState(Shared& shared) {
  const node::KvStatus status = shared.status();
  const std::string& version = shared.options.version;
  const std::string_view minor = std::string_view(version).substr(0, version.rfind('.'));
  std::string out;
  const auto add = [&](std::string_view name, std::string_view labels, bool value,
                       std::string_view help) {
    AppendFamily(name, "gauge", help, fmt::format("{}{} {}\n", name, labels, value ? 1 : 0), out);
  };
  add("etcd_server_has_leader", "", HasLeader(shared), "1 if this node knows a leader.");
  add("etcd_server_is_learner", "", status.learner, "1 if this node is a learner.");
  add("etcd_server_id", fmt::format("{{server_id=\"{:x}\"}}", status.self.value), true,
      "The ID of this node.");
  add("etcd_server_version", fmt::format("{{server_version=\"{}\"}}", version), true,
      "The etcd version that this node reports.");
  add("etcd_cluster_version", fmt::format("{{cluster_version=\"{}\"}}", minor), true,
      "The etcd version that the cluster reports.");
  return out;
}

}  // namespace

std::string EtcdMetrics(Shared& shared, std::string_view own) {
  std::map<const Row*, std::string> families;
  std::string calls;
  while (!own.empty()) {
    const std::string_view line = own.substr(0, own.find('\n'));
    own.remove_prefix(std::min(own.size(), line.size() + 1));
    if (line.empty() || line.front() == '#') continue;
    const std::size_t name_end = line.find_first_of("{ ");
    const std::size_t labels_end = line.rfind(' ');
    if (name_end == std::string_view::npos) continue;
    const std::string_view name = line.substr(0, name_end);
    const std::string_view labels = line.substr(name_end, labels_end - name_end);
    const std::string_view value = line.substr(labels_end);
    if (name == "coterie_request_duration_seconds_count") AppendCalls(labels, value, calls);
    std::string_view suffix;
    const Row* row = RowOf(name, suffix);
    if (row == nullptr) continue;
    std::string& family = families[row];
    family.append(row->name).append(suffix);
    if (row->label.empty()) {
      family.append(labels);
    } else {
      family.append("{").append(row->label).append(labels.substr(labels.find('=')));
    }
    family.append(value).append("\n");
  }
  std::string out = OwnState(shared);
  for (const auto& [row, samples] : families)
    AppendFamily(row->name, row->type, fmt::format("The same as {}.", row->own), samples, out);
  if (!calls.empty())
    AppendFamily("grpc_server_started_total", "counter", "Unary gRPC requests.", calls, out);
  return out;
}

}  // namespace coterie::door::etcd
