#include "backup/background_pause.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <tuple>
#include <utility>
#include <vector>

#include "client/process.h"

namespace coterie::cli {
namespace {

constexpr Duration kRenewMarksEvery = std::chrono::minutes(10);
constexpr Duration kFindMarkedNodesTimeout = 2s;

AdminRequest MarkRequest(const std::string& keyspace, const char* step) {
  return {.method = "POST",
          .path = fmt::format("/keyspaces/{}/restore", keyspace),
          .query = fmt::format("step={}", step)};
}

}  // namespace

Status BackgroundPause::Add(const std::string& keyspace) {
  if (keyspaces_.contains(keyspace)) return Ok();
  const Result<Json> marked = AskCluster(cluster_, MarkRequest(keyspace, "begin"), kChangePatience);
  if (keyspaces_.empty()) renew_at_ = MonotonicNow() + kRenewMarksEvery;
  keyspaces_.insert(keyspace);  // also after an error, whose outcome may be unknown
  if (!marked) return std::unexpected(marked.error());
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(cluster_, kFindMarkedNodesTimeout));
  std::vector<AdminRequest> requests;
  for (const NodeView& each : nodes) {
    if (!each.report) continue;
    requests.push_back(MarkRequest(keyspace, "begin"));
    requests.back().node = each.admin;
  }
  // A node that cannot catch up with the control keyspace is too cut off to change data.
  if (requests.size() > 1) (void)CallAdmin(std::move(requests), kChangePatience);
  return Ok();
}

void BackgroundPause::Renew() {
  if (keyspaces_.empty() || MonotonicNow() < renew_at_) return;
  renew_at_ = MonotonicNow() + kRenewMarksEvery;
  // A mark outlasts several renewals that fail.
  for (const std::string& keyspace : keyspaces_)
    std::ignore = AskCluster(cluster_, MarkRequest(keyspace, "begin"), kChangePatience);
}

void BackgroundPause::End() {
  for (const std::string& keyspace : std::exchange(keyspaces_, {})) {
    const Result<Json> ended = AskCluster(cluster_, MarkRequest(keyspace, "end"), kChangePatience);
    if (ended || ended.error().code == ErrorCode::kNoKeyspace) continue;
    fmt::print(stderr, "Warning: background work on '{}' resumes within an hour. {}\n", keyspace,
               Describe(ended.error()));
  }
}

}  // namespace coterie::cli
