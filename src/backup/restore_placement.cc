#include "backup/restore_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "backup/selective_restore.h"
#include "base/coding.h"
#include "base/prefix_end.h"
#include "client/placement_view.h"
#include "keyspace/files.h"
#include "model/files/rows.h"
#include "placement/confinement.h"

namespace coterie::cli {

keyspace::Placement PlacementToRestore(const RestoreSpec& spec, const BackedUpKeyspace& from,
                                       const Json* replaced) {
  if (replaced != nullptr) {
    keyspace::Placement present = PlacementFromJson((*replaced)["promise"]);
    if (!present.confined_to.empty()) return present;
  }
  return spec.ignore_placement ? keyspace::Placement()
                               : PlacementFromJson(from.declared["promise"]);
}

Status CheckDataCentersExist(const RestoreSpec& spec, const BackedUpKeyspace& from,
                             const Json* replaced) {
  placement::Keyspace restored;
  restored.promise.name = from.name;
  restored.promise.placement = PlacementToRestore(spec, from, replaced);
  const bool has_spans = !spec.ignore_placement && !from.declared["spans"].items().empty();
  if (keyspace::IsDefault(restored.promise.placement) && !has_spans) return Ok();
  restored.promise.replicas =
      spec.replicas != 0 ? spec.replicas
                         : static_cast<std::uint32_t>(from.declared["promise"]["replicas"].Int());
  COT_ASSIGN(const Json listed, NewestMap(spec.cluster, "/nodes", kChangePatience));
  placement::ClusterMap map;
  for (const Json& node : listed["nodes"].items()) {
    placement::NodeInfo info;
    info.id = NodeId(static_cast<std::uint64_t>(node["id"].Int()));
    info.draining = node["draining"].Bool();
    info.data_center = node["data_center"].Text();
    map.nodes.emplace(info.id, info);
  }
  Status fits =
      placement::CheckCapacity(map, restored.promise.placement, restored.promise.replicas);
  for (const Json& span : from.declared["spans"].items()) {
    if (!fits || !has_spans) break;
    auto own = placement::SpanPlacement(map, restored, PlacementFromJson(span));
    if (!own) fits = std::unexpected(std::move(own.error()));
  }
  if (fits) return Ok();
  return Fail(fits.error().code,
              fmt::format("Keyspace '{}' cannot get its placement. {} Pass --ignore-placement to "
                          "restore it without the backup's placement.",
                          from.name, fits.error().message));
}

Status CheckTargetConfined(const RestoreSpec& spec, const BackedUpKeyspace& from,
                           const Json& target) {
  const keyspace::Placement saved = PlacementFromJson(from.declared["promise"]);
  if (spec.ignore_placement || saved.confined_to.empty()) return Ok();
  const std::string& name = target["name"].Text();
  if (!placement::IsAtLeastAsConfined(PlacementFromJson(target["promise"]), saved)) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("The backup of '{0}' is confined to {1}, but keyspace '{2}' is not. "
                            "Run `coterie keyspace alter {2} --confine-to {1}` first, or pass "
                            "--ignore-placement.",
                            from.name, keyspace::ConfinedToText(saved), name));
  }
  for (const Json& report : target["placements"].items()) {
    if (report["shards_outside"].Int() == 0) continue;
    return Fail(ErrorCode::kTooFewReplicas,
                fmt::format("Keyspace '{}' is still moving into its data centers. Retry when "
                            "`coterie status` reports no copy elsewhere.",
                            name));
  }
  return Ok();
}

Status RestorePlacedSpans(const RestoreSpec& spec, const BackedUpKeyspace& from,
                          const std::string& name) {
  constexpr Duration kMoveTimeout = std::chrono::minutes(5);
  if (spec.ignore_placement) return Ok();
  for (const Json& span : from.declared["spans"].items()) {
    COT_TRY(PlaceSpan(spec.cluster, name, span["begin_hex"].Text(), span["end_hex"].Text(),
                      PlacementFromJson(span), kMoveTimeout));
  }
  return Ok();
}

Status ConfineRestoredBytes(const RestoreSpec& spec, const std::string& name,
                            const std::string& id_prefix, std::vector<std::string> data_centers) {
  constexpr Duration kMoveTimeout = std::chrono::minutes(5);
  if (spec.ignore_placement || spec.stage_anywhere) return Ok();
  COT_ASSIGN(const Json target, DeclaredKeyspace(spec.cluster, name));
  const std::vector<std::string> allowed = PlacementFromJson(target["promise"]).confined_to;
  std::erase_if(data_centers, [&allowed](const std::string& one) {
    return !allowed.empty() && std::ranges::count(allowed, one) == 0;
  });
  const std::string begin = files::RowKey(files::Table::kRestored, id_prefix);
  const Result<Json> placed =
      data_centers.empty() ? Fail(ErrorCode::kPromiseContradiction,
                                  "The buckets and their keyspace have no data center in common.")
                           : PlaceSpan(spec.cluster, name, Hex(begin), Hex(PrefixEnd(begin)),
                                       {.confined_to = std::move(data_centers)}, kMoveTimeout);
  if (placed) return Ok();
  return Fail(placed.error().code,
              fmt::format("The bytes of confined buckets cannot be restored within their data "
                          "centers. {} Restore one bucket at a time, lower the replicas of '{}' "
                          "meanwhile, or pass --stage-anywhere to let them pass through all nodes.",
                          placed.error().message, name));
}

Result<std::optional<std::vector<std::string>>> CommonDataCenters(OpenBackup& backup,
                                                                  const BackedUpKeyspace& from) {
  std::optional<std::vector<std::string>> common;
  const std::string buckets = files::RowKey(files::Table::kBuckets);
  const auto take = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
    COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
    if (!row.key.starts_with(buckets)) return false;  // they come first
    COT_ASSIGN(const auto bucket, files::ParseRow<files::Bucket>(std::string(row.value)));
    const auto& own = bucket.confined_to();
    if (own.empty()) return true;
    if (!common) common.emplace(own.begin(), own.end());
    std::erase_if(*common,
                  [&own](const std::string& one) { return std::ranges::count(own, one) == 0; });
    return true;
  };
  if (from.name == keyspace::kFilesKeyspace) COT_TRY(VisitRecords(backup, from.parts, take));
  return common;
}

}  // namespace coterie::cli
