#include "cli/start/run_node.h"

#include <fmt/format.h>

#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <memory>
#include <optional>
#include <utility>

#include "backup/worker.h"
#include "base/release.h"
#include "cli/common/exit_code.h"
#include "cli/start/log_line.h"
#include "client/process.h"
#include "client/process_notify.h"
#include "client/process_restart.h"
#include "node/host/descriptors.h"
#include "node/host/memory.h"
#include "node/host/reactor_count.h"
#include "node/host/scrub_options.h"
#include "node/repair/rebuilder.h"
#include "node/settings/live_settings.h"
#include "runtime/cache_pool.h"
#include "runtime/real/buffer_pool.h"
#include "runtime/real/clock_bound.h"
#include "runtime/real/disk_faults.h"
#include "runtime/real/process_limits.h"
#include "runtime/real/reactor_ground.h"
#include "runtime/real/real_world.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "server/probes.h"
#include "server/server.h"
#include "storage/rocks_block_cache.h"

namespace coterie::cli {

namespace {

constexpr Duration kStopPatience = 3s;
constexpr int kRestart = -1;  // in the place of an exit code
// Beside RocksDB's pools: its timer, and one to spare.
constexpr int kOtherEngineThreads = 2;
constexpr std::size_t kMemtablesReserved = 3;  // one engine holds at most three

/// What the process writes into its log: it may change while it runs.
using LogLevelPtr = std::shared_ptr<std::atomic<LogLevel>>;

/// One process's life: whatever happens first decides, from its first moment on.
struct Life {
  Life(runtime::RealWorld& w, LogLevelPtr level)
      : world(w), log_level(std::move(level)), changed(w.executor()) {}
  runtime::RealWorld& world;
  LogLevelPtr log_level;
  runtime::Notification changed;
  std::optional<int> signal;
  bool rebuild_planned = false;
  std::optional<runtime::CacheShare> block_cache;
  std::optional<Result<std::unique_ptr<server::Server>>> started;
};

runtime::Task<void> AwaitSignal(Life* life) {
  const int signal = co_await life->world.WaitSignal();
  life->signal = signal;
  life->changed.NotifyAll();
}

/// Of every World of the process; signals are the first one's.
runtime::RealOptions OptionsOf(const node::NodeConfig& config, const LogLevelPtr& level) {
  runtime::RealOptions options{.log_level = level};
  if (config.clock_error_max != Duration()) {
    options.ask_clock = [error_max = config.clock_error_max] {
      return runtime::ClockDiscipline{.synchronized = true, .error_max_ns = error_max.count()};
    };
  } else if (!config.clock_bound_file.empty()) {
    options.ask_clock = [path = config.clock_bound_file] { return runtime::AskClockBound(path); };
  }
  if (config.log_format == LogFormat::kJson) {
    options.log_line = [node = config.name](std::string_view date, LogLevel level,
                                            std::string_view room, std::string_view message) {
      return JsonLogLine(date, level, room, message, node);
    };
  }
  return options;
}

runtime::Task<void> StartServer(Life* life, node::NodeConfig config) {
  storage::RocksOptions rocks;
  const node::MemoryShares memory = node::SharesOfMemory(config.memory, config.reactors);
  rocks.memtable_bytes = memory.memtable;
  // Memtables are charged to the block cache, so it gets room for them on top.
  const std::size_t memtables = kMemtablesReserved * rocks.memtable_bytes;
  rocks.cache = std::make_shared<storage::BlockCache>(memory.first_capacity + memtables);
  life->block_cache.emplace(life->world, runtime::CacheKind::kBlocks, rocks.cache);
  rocks.files_max = node::SharesOf(life->world.DescriptorsMax()).table_files;
  const node::EngineThreads threads =
      node::EngineThreadsFor(config.reactors, runtime::ProcessorsNow());
  rocks.compaction_threads = threads.compactions;
  rocks.flush_threads = threads.flushes;
  rocks.scrub = node::NewScrubOptions(config);
  runtime::NewGround grounds =
      runtime::ReactorGrounds(life->world, OptionsOf(config, life->log_level));
  auto started = co_await server::Server::Start(
      life->world, config, storage::RocksEngineFactory(rocks), std::move(grounds));
  if (started) {
    (*started)->node().StartRepair(rocks.scrub, [life] {
      life->rebuild_planned = true;
      life->changed.NotifyAll();
    });
  } else {
    life->rebuild_planned =
        co_await node::PlanRebuildAfterFailedStart(&life->world, config, started.error());
  }
  life->started.emplace(std::move(started));
  life->changed.NotifyAll();
}

runtime::Task<void> AwaitEnd(Life* life, node::Node* node) {
  while (!node->end()) co_await node->ended().Wait();
  life->changed.NotifyAll();
}

/// Says why the node ends, in the form of its log, and answers the exit code.
int EndWith(runtime::RealWorld& world, LogFormat format, const Error& why) {
  if (format == LogFormat::kText) return Complain(why);
  world.log().Error("node", "{}", Describe(why));
  return ExitCodeFor(why);
}

/// A node opens the shards of an old format in a new process, in which no write of the control
/// group can still be under way.
int EndOrRestart(const Life& life, LogFormat format, const Error& why) {
  if (why.code != ErrorCode::kStopped) return EndWith(life.world, format, why);
  if (life.signal) return kExitOk;
  life.world.log().Info("node", "restarting: {}", why.message);
  return kRestart;
}

void LogStart(runtime::World& world, const node::NodeConfig& config) {
  const security::Config& security = config.security;
  world.log().Info("node", "coterie {} starts node {} of cluster {}; data in {}; peers {}; {}{}",
                   kReleaseVersion, config.name, config.cluster, AbsolutePath(config.data_dir),
                   ToText(config.peer_listen),
                   security.certs.empty() ? "plain text" : "TLS with " + security.certs,
                   security.insecure ? "; insecure: unauthenticated clients are allowed" : "");
}

runtime::Task<int> Serve(runtime::RealWorld* world, node::NodeConfig config,
                         LogLevelPtr log_level) {
  const LogFormat log_format = config.log_format;
  LogStart(*world, config);
  Life life(*world, std::move(log_level));
  const std::shared_ptr<node::BackupWorkers> backup_workers = NewBackupWorkers();
  std::unique_ptr<server::Server> server;
  std::unique_ptr<server::Probes> probes;  // destroyed first: its requests use the node
  if (config.health_listen.port != 0) {
    auto listening = server::Probes::Start(*world, config.health_listen);
    if (!listening) co_return EndWith(*world, log_format, listening.error());
    probes = std::move(*listening);
  }
  runtime::Scope buffers;
  buffers.Spawn(runtime::RunBufferPool(world));
  runtime::Scope signals;
  signals.Spawn(AwaitSignal(&life));
  {
    runtime::Scope start;  // a start may last for long: a joining node waits for its seeds
    start.Spawn(StartServer(&life, std::move(config)));
    while (!life.signal && !life.started) co_await life.changed.Wait();
    if (!life.started) {
      world->log().Info("node", "stopping on signal {} before it served", *life.signal);
      co_return kExitOk;
    }
  }
  if (!*life.started && life.rebuild_planned && !life.signal) co_return kRestart;
  if (!*life.started) co_return EndOrRestart(life, log_format, life.started->error());
  server = std::move(**life.started);
  server->RunBackupSchedules(*backup_workers);
  if (probes) probes->SetNode(server.get());
  server->node().settings().Follow(
      [level = life.log_level](const node::NodeConfig& now) { level->store(now.log_level); });
  world->log().Info("node", "serving");
  NotifyService("READY=1\nSTATUS=serving");
  {
    runtime::Scope end;
    end.Spawn(AwaitEnd(&life, &server->node()));
    while (!life.signal && !life.rebuild_planned && !server->node().end())
      co_await life.changed.Wait();
  }
  if (server->node().end()) {  // what it holds counts nowhere: no answer more
    const Error why = *server->node().end();
    probes.reset();
    server.reset();
    co_return EndOrRestart(life, log_format, why);
  }
  if (life.signal) {
    world->log().Info("node", "stopping on signal {}", *life.signal);
    NotifyService("STOPPING=1");
  } else {
    world->log().Warn("node", "restarting to rebuild damaged data");
  }
  if (probes) probes->SetNode(nullptr);
  const Instant deadline = world->Now() + kStopPatience;
  co_await server->Stop(deadline);
  co_return life.signal ? kExitOk : kRestart;
}

/// The limit of a file's size is not so low that a log, a table or a manifest of the Engine meets
/// it.
Status PrepareForLargeFiles() {
  constexpr rlim_t kNeeded = rlim_t{2} << 30;
  rlimit limit{};
  if (::getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return Ok();
  limit.rlim_cur = limit.rlim_max;
  if (limit.rlim_max != RLIM_INFINITY && limit.rlim_max < kNeeded) {
    return Fail(ErrorCode::kFileTooLarge,
                fmt::format("the file size limit (ulimit -f) is {} bytes; a node needs {}",
                            limit.rlim_max, kNeeded));
  }
  (void)::setrlimit(RLIMIT_FSIZE, &limit);
  return Ok();
}

/// The allocator and the Engine do not survive it if they are given less.
Status CheckAddressSpace() {
  constexpr rlim_t kNeeded = rlim_t{192} << 20;
  rlimit limit{};
  if (::getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur >= kNeeded) return Ok();
  return Fail(ErrorCode::kNoMemory,
              fmt::format("the address space limit (ulimit -v) is {} bytes; a node needs {}",
                          limit.rlim_cur, kNeeded));
}

}  // namespace

int RunNode(node::NodeConfig config) {
  // A terminal that is closed must not end a node.
  std::signal(SIGHUP, SIG_IGN);
  runtime::EndWithAWord();
  if (node::HasEncryptionKey(config)) runtime::MakeMemoryConfidential();
  runtime::RaiseDescriptorsMax();
  if (const Status enough = CheckAddressSpace(); !enough) return Complain(enough.error());
  if (const Status prepared = PrepareForLargeFiles(); !prepared) return Complain(prepared.error());
  // Never destroyed, because RocksDB's threads may still write while the process exits.
  if (config.demo) runtime::DiskFaults::Activate(new runtime::DiskFaults());
  const auto log_level = std::make_shared<std::atomic<LogLevel>>(config.log_level);
  runtime::RealOptions options = OptionsOf(config, log_level);
  options.handle_signals = true;
  auto world = runtime::RealWorld::Create(std::move(options));
  if (!world) return Complain(world.error());
  const std::size_t processors = runtime::ProcessorsNow();
  if (config.reactors == 0) {
    config.reactors =
        node::AutomaticReactors(processors, config.memory, (*world)->DescriptorsMax());
  }
  const node::EngineThreads pools = node::EngineThreadsFor(config.reactors, processors);
  const int engine_threads = pools.compactions + pools.flushes + kOtherEngineThreads;
  if (Status threads = runtime::CheckThreads(engine_threads); !threads) {
    return Complain(threads.error());
  }
  runtime::RealWorld* const real = world->get();
  const int code = runtime::BlockOn(*real, Serve(real, std::move(config), log_level));
  return code == kRestart ? Complain(RestartProcess()) : code;
}

}  // namespace coterie::cli
