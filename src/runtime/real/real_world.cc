#include "runtime/real/real_world.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <deque>
#include <utility>

#include "base/utf8.h"
#include "runtime/real/process_limits.h"
#include "runtime/real/reactor_ground.h"
#include "runtime/real/recent_log.h"

namespace coterie::runtime {
namespace {

std::string TextLine(std::string_view date, LogLevel level, std::string_view room,
                     std::string_view message) {
  std::string line = fmt::format("{} {:5} {}: ", date, NameOf(level), room);
  // Messages quote clients, who must not be able to begin a line or to steer a terminal.
  // Keys may be binary, and the log must stay UTF-8.
  while (!message.empty()) {
    const std::size_t bytes = utf8::CharacterBytes(message);
    const char c = message.front();
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\n' || c == '\r') {
      line += c == '\n' ? "\\n" : "\\r";
    } else if ((byte < 0x20 && c != '\t') || byte == 0x7f || bytes == 0) {
      line += fmt::format("\\x{:02x}", byte);
    } else {
      line += message.substr(0, bytes);
    }
    message.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  return line;
}

Logger::Sink ToStderr(decltype(RealOptions::log_line) line_of) {
  if (!line_of) line_of = TextLine;
  return [line_of = std::move(line_of)](LogLevel level, std::string_view room,
                                        std::string_view message) {
    if (room == kScriptLogModule && IsMemoryConfidential()) message = "(withheld by encryption)";
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME, &now);
    const std::string date =
        fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:06}Z", fmt::gmtime(now.tv_sec), now.tv_nsec / 1000);
    const std::string line = line_of(date, level, room, message) + '\n';
    if (room != kScriptLogModule) KeepLogLine(line);
    [[maybe_unused]] const ssize_t n = ::write(STDERR_FILENO, line.data(), line.size());
  };
}

constexpr std::size_t kPendingSignalsMax = 16;

/// One reactor cannot prepare work for more.
constexpr std::size_t kComputeThreadsMax = 8;
/// The computations of all reactors that run or are queued.
std::atomic<std::size_t> computations = 0;

/// Makes the kernel prefer reactors to this thread, without starving it.
void LowerThreadPriority() {
  constexpr int kNiceness = 3;
  [[maybe_unused]] thread_local const int result = ::nice(kNiceness);
}

}  // namespace

/// SIGINT and SIGTERM as events: blocked while it lives, read from a signalfd.
class RealWorld::Signals final : public Pollable {
 public:
  explicit Signals(Reactor& reactor) : arrived_(reactor) {
    sigset_t mask;
    sigemptyset(&mask);
    sigaddset(&mask, SIGINT);
    sigaddset(&mask, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &mask, &before_);
    fd_ = ::signalfd(-1, &mask, SFD_NONBLOCK | SFD_CLOEXEC);
    if (fd_ < 0) reactor.Failed("signalfd", errno);
    if (!reactor.Watch(fd_, EPOLLIN | EPOLLET, *this)) reactor.Failed("epoll_ctl", errno);
  }
  ~Signals() {
    if (fd_ >= 0) ::close(fd_);
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }

  void OnEvents(std::uint32_t) override {
    signalfd_siginfo info;
    while (::read(fd_, &info, sizeof info) == static_cast<ssize_t>(sizeof info)) {
      if (pending_.size() < kPendingSignalsMax)
        pending_.push_back(static_cast<int>(info.ssi_signo));
    }
    arrived_.NotifyAll();
  }

  Task<int> Next() {
    while (pending_.empty()) co_await arrived_.Wait();
    const int signal = pending_.front();
    pending_.pop_front();
    co_return signal;
  }

 private:
  int fd_ = -1;
  sigset_t before_;
  std::deque<int> pending_;
  Notification arrived_;
};

Result<std::unique_ptr<RealWorld>> RealWorld::Create(RealOptions options) {
  std::uint64_t seed = 0;
  if (::getrandom(&seed, sizeof seed, 0) != static_cast<ssize_t>(sizeof seed)) {
    return Fail(ErrorCode::kIo, "getrandom failed");
  }
  std::signal(SIGPIPE, SIG_IGN);
  if (!options.log_sink) options.log_sink = ToStderr(std::move(options.log_line));
  if (options.log_level != nullptr) {
    options.log_minimum = LogLevel::kDebug;
    options.log_sink = [level = options.log_level, sink = std::move(options.log_sink)](
                           LogLevel of, std::string_view room, std::string_view message) {
      if (of >= level->load(std::memory_order_relaxed)) sink(of, room, message);
    };
  }
  std::unique_ptr<RealWorld> world(new RealWorld(std::move(options), seed));
  if (world->reactor_.failure()) return std::unexpected(*world->reactor_.failure());
  return world;
}

RealWorld::RealWorld(RealOptions options, std::uint64_t seed)
    : signals_(options.handle_signals ? std::make_unique<Signals>(reactor_) : nullptr),
      pool_(reactor_, options.pool_threads),
      log_(options.log_minimum, std::move(options.log_sink)),
      random_(seed),
      network_(reactor_),
      disk_(reactor_, pool_),
      wall_clock_(std::move(options.ask_clock)) {}

RealWorld::~RealWorld() = default;

ProcessUsage RealWorld::Usage() {
  ProcessUsage usage;
  rusage own{};
  if (::getrusage(RUSAGE_SELF, &own) == 0) {
    const auto duration = [](const timeval& t) {
      return std::chrono::seconds(t.tv_sec) + std::chrono::microseconds(t.tv_usec);
    };
    usage.cpu = duration(own.ru_utime) + duration(own.ru_stime);
  }
  // "size resident shared ..." in pages; served from memory, so it may be read on the reactor.
  const int fd = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return usage;
  char text[64] = {};
  const ssize_t length = ::read(fd, text, sizeof text - 1);
  ::close(fd);
  unsigned long long pages = 0;
  if (length > 0 && std::sscanf(text, "%*u %llu", &pages) == 1) {
    usage.resident_bytes = pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  }
  return usage;
}

std::size_t RealWorld::DescriptorsMax() { return DescriptorsMaxNow(); }

Task<void> RealWorld::Offload(std::function<void()> work) {
  const bool done = co_await pool_.Run([work = std::move(work)] {
    work();
    return true;
  });
  COT_ASSERT(done);
}

bool RealWorld::HasSpareCore() {
  static const std::size_t other_cores = ProcessorsNow() - 1;
  // One more is queued for each core, so that none is idle while the reactor computes.
  if (computations.load(std::memory_order_relaxed) >= 2 * other_cores) return false;
  if (!compute_pool_) {
    compute_pool_.emplace(reactor_, std::min(other_cores, kComputeThreadsMax));
    if (const std::optional<Error>& failure = reactor_.failure())
      log_.Warn("runtime", "this reactor's scans use one core until a restart: {}",
                Describe(*failure));
  }
  return !reactor_.failure();
}

Task<void> RealWorld::Compute(std::function<void()> work) {
  ++computations;
  const bool done = co_await compute_pool_->Run([work = std::move(work)] {
    LowerThreadPriority();
    work();
    --computations;
    return true;
  });
  COT_ASSERT(done);
}

void RealWorld::Crash(std::string_view reason) {
  log_.Error("runtime", "stopping at once: {}", reason);
  ::_exit(kCrashExitCode);
}

Task<int> RealWorld::WaitSignal() {
  COT_ASSERT(signals_ != nullptr);
  return signals_->Next();
}

Instant RealWorld::BootNow() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Instant(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

}  // namespace coterie::runtime
