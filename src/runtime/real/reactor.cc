#include "runtime/real/reactor.h"

#include <fmt/format.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

#include "runtime/real/system_error.h"
#include "runtime/turns.h"

namespace coterie::runtime {

Reactor::Reactor() {
  epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  if (epoll_ < 0) Failed("epoll_create1", errno);
  wake_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  if (wake_ < 0) Failed("eventfd", errno);
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;
  event.data.ptr = nullptr;
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, wake_, &event) != 0) Failed("epoll_ctl", errno);
}

void Reactor::Failed(const char* call, int error, ErrorCode otherwise) {
  if (failure_) return;
  failure_ = Error{CodeOfErrno(error, otherwise), Outcome::kNotApplied,
                   fmt::format("{}: {}", call, std::strerror(error))};
}

Reactor::~Reactor() {
  COT_ASSERT(timers_.empty());
  if (wake_ >= 0) ::close(wake_);
  if (epoll_ >= 0) ::close(epoll_);
}

Status Reactor::Watch(int fd, std::uint32_t events, Pollable& target) {
  epoll_event event{};
  event.events = events;
  event.data.ptr = &target;
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) {
    return Fail(CodeOfErrno(errno, ErrorCode::kIo),
                fmt::format("epoll_ctl: {}", std::strerror(errno)));
  }
  return Ok();
}

void Reactor::Unwatch(int fd) { ::epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr); }

void Reactor::Run(const bool* done) {
  running_ = true;
  while (!stop_.load(std::memory_order_relaxed) && (done == nullptr || !*done)) {
    TakeTime();
    BeginTurns();
    FireTimers();
    RunReady();
    if (stop_.load(std::memory_order_relaxed) || (done != nullptr && *done)) break;
    Poll();
  }
  running_ = false;
  stop_.store(false, std::memory_order_relaxed);
}

void Reactor::Stop() {
  stop_.store(true, std::memory_order_relaxed);
  const std::uint64_t one = 1;
  // Fails only when the counter is at its maximum, and then the loop is awake anyway.
  [[maybe_unused]] const ssize_t written = ::write(wake_, &one, sizeof one);
}

namespace {
Duration Read(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}
}  // namespace

Instant Reactor::ReadClock() { return Instant(Read(CLOCK_MONOTONIC)); }

// Asking for the processor's time is a system call, unlike asking for the time: once in a while,
// and when a turn was long by the clock on the wall.
void Reactor::BeginTurns() {
  constexpr Duration kCpuReadEvery = 1ms;
  turn_began_ = now_;
  if (now_ - cpu_read_at_ < kCpuReadEvery) return;
  cpu_read_at_ = now_;
  cpu_before_ = Read(CLOCK_THREAD_CPUTIME_ID);
}

void Reactor::EndTurn() {
  const Instant now(Read(CLOCK_MONOTONIC));
  const Duration wall = now - std::exchange(turn_began_, now);
  TurnStats& turns = Turns();
  turns.longest_wall = std::max(turns.longest_wall, wall);
  turns.wall.Observe(wall);
  if (wall <= turns.longest && wall <= TurnStats::kLong) return;
  const Duration cpu = Read(CLOCK_THREAD_CPUTIME_ID);
  const Duration used = std::min(wall, cpu - std::exchange(cpu_before_, cpu));
  turns.longest = std::max(turns.longest, used);
  if (used > TurnStats::kLong) ++turns.long_turns;
}

void Reactor::FireTimers() {
  // No more than were armed at the start: a timer that arms itself in the past must not hold the
  // loop.
  for (std::size_t budget = timers_.size(); budget > 0 && !timers_.empty(); --budget) {
    // Work in slices arms a timer for Now() to let the sockets be polled, so that one must wait for
    // the next iteration.
    if (timers_.next() >= now_) return;
    FireNow(timers_.Pop());
    EndTurn();
  }
}

// What yields again and again is behind itself only: it must not keep sockets and timers waiting
// for as long as kItemsPerPoll of its steps take.
void Reactor::RunReady() {
  const Instant until = turn_began_ + kReadyMax;
  for (int budget = kItemsPerPoll; budget > 0; --budget) {
    ListNode* node = ready_.front();
    if (node == nullptr) return;
    node->Unlink();
    static_cast<Runnable*>(node)->Run();
    EndTurn();
    if (turn_began_ >= until) return;
  }
}

int Reactor::WaitForEvents(std::span<epoll_event> events) {
  const int count = static_cast<int>(events.size());
  if (ready_.front() != nullptr) return ::epoll_wait(epoll_, events.data(), count, 0);
  if (timers_.empty()) return ::epoll_wait(epoll_, events.data(), count, -1);
  TakeTime();
  const Duration wait = std::max(Duration::zero(), timers_.next() - now_);
  if (wait == Duration::zero()) return ::epoll_wait(epoll_, events.data(), count, 0);
  if (precise_wait_) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(wait);
    const timespec timeout{seconds.count(), (wait - seconds).count()};
    const int got = ::epoll_pwait2(epoll_, events.data(), count, &timeout, nullptr);
    if (got >= 0 || errno != ENOSYS) return got;
    precise_wait_ = false;  // a kernel older than 5.11
  }
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(wait).count();
  return ::epoll_wait(epoll_, events.data(), count,
                      static_cast<int>(std::min<std::int64_t>(ms, 60'000)));
}

void Reactor::Poll() {
  std::array<epoll_event, 256> events;
  int got = 0;
  if (quiet_.front() != nullptr) {
    got = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), 0);
    TakeTime();
    const bool due = !timers_.empty() && timers_.next() <= now_;
    AnswerQuiet(ready_.front() == nullptr && got <= 0 && !due);
  } else {
    got = WaitForEvents(events);
  }
  COT_ASSERT(got >= 0 || errno == EINTR);
  if (got > 0) Dispatch(std::span(events).first(static_cast<std::size_t>(got)));
}

void Reactor::AnswerQuiet(bool quiet) {
  while (ListNode* node = quiet_.front()) {
    node->Unlink();
    auto& waiter = static_cast<QuietAwaiter&>(*node);
    waiter.quiet_ = std::exchange(quiet, false);
    Post(waiter.resumer_);
  }
}

void Reactor::Dispatch(std::span<const epoll_event> events) {
  for (const epoll_event& event : events) {
    if (event.data.ptr == nullptr) {
      std::uint64_t drained = 0;
      [[maybe_unused]] const ssize_t n = ::read(wake_, &drained, sizeof drained);
      continue;
    }
    static_cast<Pollable*>(event.data.ptr)->OnEvents(event.events);
  }
}

}  // namespace coterie::runtime
