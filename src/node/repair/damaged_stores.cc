#include "node/repair/damaged_stores.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include "base/text.h"
#include "node/host/lane_view.h"
#include "node/host/summed_text.h"
#include "storage/durable_dir.h"
#include "storage/segments/format.h"
#include "storage/wal.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr char kRebuildTimesFile[] = "/rebuilds";
constexpr char kRebuildProbeFile[] = "/rebuild-probe";
constexpr std::size_t kRebuildFileBytesMax = std::size_t{64} << 10;

std::uint64_t RebuildClockMs(runtime::World& world) {
  return static_cast<std::uint64_t>(world.WallNow().latest_ns / 1'000'000);
}

/// The store that `path` begins with; "": none.
std::string_view StoreAtFrontOf(std::string_view path) {
  constexpr std::string_view kLanes = "lanes/";
  constexpr std::string_view kNames[] = {"cells",    "groups",        "pbft", "registers",
                                         "shards/0", "streams-large", "wal"};
  const std::size_t lane = path.starts_with(kLanes) ? path.find('/', kLanes.size()) + 1 : 0;
  const std::string_view rest = path.substr(lane);
  for (const std::string_view name : kNames) {
    if (rest.substr(0, rest.find_first_of("/: ", name.size())) == name) {
      return path.substr(0, lane + name.size());
    }
  }
  return {};
}

Task<Result<std::vector<std::string>>> ReadSummedLines(runtime::Disk* disk, std::string path) {
  COT_CO_ASSIGN(const auto content, co_await runtime::ReadFile(*disk, path, kRebuildFileBytesMax));
  const auto checked = CheckSum(content);
  if (!checked || checked->size() == content.size()) co_return Fail(ErrorCode::kCorruptState, path);
  std::vector<std::string> lines;
  for (std::string_view rest = *checked; rest.contains('\n');) {
    rest.remove_prefix(lines.emplace_back(rest.substr(0, rest.find('\n'))).size() + 1);
  }
  co_return lines;
}

bool IsStoreSubdirectory(std::string_view name) {
  return name.starts_with("engine-") || name == storage::segments::kDirectoryName;
}

Task<Status> MoveStoreAside(runtime::Disk* disk, std::string from, std::string to) {
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(from));
  if (!exists) co_return Ok();
  COT_CO_TRY(co_await storage::MakeDirDurable(*disk, to));
  COT_CO_ASSIGN(const auto names, co_await disk->List(from));
  for (const std::string& name : names) {
    if (name == "key") continue;  // the other PBFT replicas know this node by it
    const std::string source = fmt::format("{}/{}", from, name);
    const std::string target = fmt::format("{}/{}", to, name);
    if (IsStoreSubdirectory(name)) {  // a Disk renames only files
      COT_CO_TRY(co_await MoveStoreAside(disk, source, target));
      COT_CO_TRY(co_await disk->Remove(source));
    } else {
      COT_CO_TRY(co_await disk->Rename(source, target));
    }
  }
  COT_CO_TRY(co_await disk->SyncDir(to));
  co_return co_await disk->SyncDir(from);
}

/// Whether MoveStoreAside can move the files of `dir`. It tries a rename, which also fails between
/// two mounts of one file system.
Task<Status> CheckStoreIsMovable(runtime::Disk* disk, std::string data_dir, std::string dir) {
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(dir));
  if (!exists) co_return Ok();
  const std::string outside = data_dir + kRebuildProbeFile;
  const std::string inside = dir + kRebuildProbeFile;
  COT_CO_TRY(co_await runtime::ReplaceFile(*disk, outside, "probe\n"));
  const Status renamed = co_await disk->Rename(outside, inside);
  const std::string& probe = renamed ? inside : outside;
  COT_CO_TRY(co_await disk->Remove(probe));
  if (!renamed) {
    co_return Fail(ErrorCode::kIo, fmt::format("the files cannot be moved out of {}: {}", dir,
                                               renamed.error().message));
  }
  COT_CO_ASSIGN(const auto names, co_await disk->List(dir));
  for (const std::string& name : names) {
    if (!IsStoreSubdirectory(name)) continue;
    COT_CO_TRY(co_await CheckStoreIsMovable(disk, data_dir, fmt::format("{}/{}", dir, name)));
  }
  co_return Ok();
}

}  // namespace

Stores StoresNamedIn(std::string_view text, const std::string& data_dir) {
  Stores stores;
  const std::string root = data_dir + "/";
  for (std::size_t at = text.find(root); at != text.npos; at = text.find(root, at + 1)) {
    if (at > 0 && text[at - 1] == '/') continue;  // a data directory "1" in "1/lanes/1/wal"
    const std::string store(StoreAtFrontOf(text.substr(at + root.size())));
    if (!store.empty()) stores.insert(store);
    if (!store.ends_with("wal")) continue;
    // A Raft replica cannot go on from a state without its log, and old registers could revive
    // keys whose tombstones were purged.
    const std::string lane = store.substr(0, store.rfind("wal"));
    stores.insert({lane + "groups", lane + "registers", lane + "streams-large"});
    if (lane.empty()) stores.insert("shards/0");
  }
  return stores;
}

bool IsWithinADay(runtime::World& world, std::uint64_t time_ms) {
  return time_ms + (std::chrono::days(1) / 1ms) > RebuildClockMs(world);
}

Task<std::vector<std::uint64_t>> ReadRebuildTimes(runtime::World* world, std::string data_dir) {
  std::vector<std::uint64_t> times;
  const auto lines = co_await ReadSummedLines(&world->disk(), data_dir + kRebuildTimesFile);
  if (!lines) co_return times;
  for (const std::string& line : *lines) {
    const auto time = text::ParseUnsigned(line);
    if (time && IsWithinADay(*world, *time)) times.push_back(*time);
  }
  co_return times;
}

Task<Status> CheckRebuildPlan(runtime::World* world, std::string data_dir, Stores stores) {
  const std::vector<std::uint64_t> times = co_await ReadRebuildTimes(world, data_dir);
  if (times.size() >= kRebuildsInADayMax) {
    co_return Fail(ErrorCode::kOverloaded,
                   fmt::format("this node was rebuilt {} times within a day", times.size()));
  }
  // A plan that cannot be executed would keep the node from starting.
  for (const std::string& store : stores) {
    const std::string dir = fmt::format("{}/{}", data_dir, store);
    COT_CO_TRY(co_await CheckStoreIsMovable(&world->disk(), data_dir, dir));
  }
  co_return Ok();
}

Task<std::string> ReadRebuildLoss(runtime::World* world, std::string data_dir) {
  const auto lines = co_await ReadSummedLines(&world->disk(), data_dir + kRebuildTimesFile);
  if (!lines || lines->empty() || text::ParseUnsigned(lines->back())) co_return std::string();
  co_return lines->back();
}

Task<Status> WriteRebuildPlan(runtime::World* world, std::string data_dir, Stores stores,
                              std::string loss) {
  if (!loss.empty()) {
    world->log().Error("node", "rebuilding: {}", loss);
    loss = loss.substr(0, kRebuildFileBytesMax / 2) + "\n";
  }
  std::vector<std::uint64_t> times = co_await ReadRebuildTimes(world, data_dir);
  times.push_back(RebuildClockMs(*world));
  std::string history = WithSum(fmt::format("{}\n{}", fmt::join(times, "\n"), loss));
  std::string plan = WithSum(fmt::format("{}\n{}\n", times.back(), fmt::join(stores, "\n")));
  runtime::Disk& disk = world->disk();
  COT_CO_TRY(co_await runtime::ReplaceFile(disk, data_dir + kRebuildTimesFile, std::move(history)));
  co_return co_await runtime::ReplaceFile(disk, data_dir + "/" + kRebuildPlanFile, std::move(plan));
}

Task<Status> ExecuteRebuildPlan(runtime::World* world, std::string data_dir) {
  runtime::Disk& disk = world->disk();
  const std::string path = data_dir + "/" + kRebuildPlanFile;
  COT_CO_ASSIGN(const auto plan, co_await ReadSummedLines(&disk, path));
  // All logs, since a leaderless shard that is found in no engine may go to any reactor.
  COT_CO_ASSIGN(const std::size_t lanes, co_await CountLanes(world, data_dir, 1));
  for (std::size_t lane = 0; lane < lanes; ++lane) {
    const std::string dir = lane == 0 ? data_dir : DirOfLane(data_dir, lane);
    COT_CO_ASSIGN(const bool exists, co_await disk.Exists(dir));
    if (exists) COT_CO_TRY(co_await storage::Wal::MarkCut(&disk, dir + "/wal"));
  }
  for (const std::string& store : plan | std::views::drop(1)) {
    const std::string aside = fmt::format("{}/{}/{}/{}", data_dir, kDamagedDir, plan[0], store);
    world->log().Warn("node", "rebuilding {}; its files stay in {} until then", store, aside);
    COT_CO_TRY(co_await MoveStoreAside(&disk, fmt::format("{}/{}", data_dir, store), aside));
  }
  COT_CO_TRY(co_await disk.Remove(path));
  co_return co_await disk.SyncDir(data_dir);
}

Task<Result<std::vector<std::string>>> DamagedCopiesOf(runtime::Disk* disk, std::string data_dir,
                                                       std::string store) {
  const std::string damaged = data_dir + "/" + kDamagedDir;
  std::vector<std::string> copies;
  COT_CO_ASSIGN(const bool rebuilding, co_await disk->Exists(damaged));
  if (!rebuilding) co_return copies;
  COT_CO_ASSIGN(const auto plans, co_await disk->List(damaged));
  for (const std::string& plan : plans) {
    std::string copy = fmt::format("{}/{}/{}", damaged, plan, store);
    COT_CO_ASSIGN(const bool moved, co_await disk->Exists(copy));
    if (moved) copies.push_back(std::move(copy));
  }
  co_return copies;
}

}  // namespace coterie::node
