#include "runtime/real/process_limits.h"

#include <execinfo.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstring>
#include <exception>
#include <latch>
#include <new>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <vector>

#include "runtime/real/cgroup_limits.h"

namespace coterie::runtime {
namespace {

/// Without memory of its own: there may be none.
void Say(std::string_view text) {
  [[maybe_unused]] const ssize_t n = ::write(STDERR_FILENO, text.data(), text.size());
}

[[noreturn]] void EndBecause(ErrorCode code, const char* what) {
  const ErrorInfo& info = InfoOf(code);
  char number[] = " (COT-0000): ";
  for (unsigned n = static_cast<unsigned>(code), at = 9; n > 0; n /= 10) {
    number[at--] = static_cast<char>('0' + n % 10);
  }
  Say("coterie: stopping at once");
  Say(number);
  Say(info.cause);
  Say(" ");
  Say(what);
  Say(" Hint: ");
  Say(info.hint);
  Say("\n");
  ::_exit(kCrashExitCode);
}

void OnNoMemory() { EndBecause(ErrorCode::kNoMemory, ""); }

void OnTerminate() {
  const std::exception_ptr thrown = std::current_exception();
  if (thrown == nullptr) {
    if (std::uncaught_exceptions() > 0) {
      Say("coterie: stopping at once: an exception met another one; threads (`ulimit -u`) or "
          "memory "
          "(`ulimit -v`) may be short\n");
    }
    std::abort();
  }
  try {
    std::rethrow_exception(thrown);
  } catch (const std::system_error& error) {
    const bool threads = error.code() == std::errc::resource_unavailable_try_again;
    EndBecause(threads ? ErrorCode::kNoThreads : ErrorCode::kIo, error.what());
  } catch (const std::bad_alloc&) {
    OnNoMemory();
  } catch (const std::exception& error) {
    Say("coterie: an exception that nobody expected: ");
    Say(error.what());
    Say("\n");
  } catch (...) {
    Say("coterie: an exception that nobody expected\n");
  }
  std::array<void*, 64> frames{};
  ::backtrace_symbols_fd(frames.data(), ::backtrace(frames.data(), frames.size()), STDERR_FILENO);
  std::abort();
}

}  // namespace

std::size_t DescriptorsMaxNow() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return kDescriptorsWanted;
  return static_cast<std::size_t>(std::min<rlim_t>(limit.rlim_cur, kDescriptorsWanted));
}

std::size_t RaiseDescriptorsMax() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    const rlim_t wanted = std::min<rlim_t>(limit.rlim_max, kDescriptorsWanted);
    if (wanted > limit.rlim_cur) {
      limit.rlim_cur = wanted;
      ::setrlimit(RLIMIT_NOFILE, &limit);  // refused: what there is must do
    }
  }
  return DescriptorsMaxNow();
}

std::size_t MemoryMax() {
  std::uint64_t max = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                      static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  rlimit limit{};
  if (::getrlimit(RLIMIT_AS, &limit) == 0) max = std::min<std::uint64_t>(max, limit.rlim_cur);
  return std::min(max, ReadCgroupLimits().memory_bytes);
}

Status CheckThreads(int count) {
  std::latch all(count + 1);  // all at once, not one after another
  std::vector<std::thread> threads;
  Status started = Ok();
  try {
    threads.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) threads.emplace_back([&all] { all.arrive_and_wait(); });
  } catch (const std::system_error& error) {
    started = Fail(ErrorCode::kNoThreads, std::string("starting a thread: ") + error.what());
  }
  all.count_down(count + 1 - static_cast<std::ptrdiff_t>(threads.size()));
  for (std::thread& thread : threads) thread.join();
  return started;
}

void ExitOnAllocationFailure() {
  std::set_new_handler(OnNoMemory);
  // jemalloc crashes, without calling the handler, if it cannot map its first regions.
  constexpr std::size_t kAllocatorBytes = 12u << 20;
  void* const probe =
      ::mmap(nullptr, kAllocatorBytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (probe == MAP_FAILED) OnNoMemory();
  ::munmap(probe, kAllocatorBytes);
}

void EndWithAWord() {
  std::signal(SIGXFSZ, SIG_IGN);
  std::set_terminate(OnTerminate);
}

namespace {
std::atomic<bool> memory_is_confidential = false;
}  // namespace

void MakeMemoryConfidential() {
  memory_is_confidential = true;
  const rlimit none{};
  ::setrlimit(RLIMIT_CORE, &none);
  // The kernel ignores that limit if it pipes dumps to a program. This leaves the memory out.
  const int filter = ::open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);
  if (filter < 0) return;
  [[maybe_unused]] const ssize_t written = ::write(filter, "0", 1);
  ::close(filter);
}

bool IsMemoryConfidential() { return memory_is_confidential; }

}  // namespace coterie::runtime
