#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/status.h"
#include "runtime/reactor_local.h"
#include "runtime/sync.h"
#include "runtime/task.h"

// Reads that keep the disk off the reactor. Models stay synchronous: inside ReadAttempts::Run an
// engine read that needs the disk starts a fetch in the background and fails with CacheMiss. The
// driver drops the result, awaits the fetch and runs the request again. Outside Run, reads block.
namespace coterie::storage {

/// One fetch in the background. The engine keeps its bytes at hand as long as anybody holds it.
class DiskRead {
 public:
  DiskRead(runtime::Executor& executor, std::size_t size)
      : executor_(executor), size_(size), finished_(executor) {}

  runtime::Executor& executor() const { return executor_; }
  std::size_t size() const { return size_; }
  bool done() const { return done_; }
  runtime::Notification& finished() { return finished_; }

  /// Marks a fetch as done when it goes out of scope, so also if its task is cancelled.
  struct Completion {
    DiskRead& read;
    ~Completion() {
      read.done_ = true;
      read.finished_.NotifyAll();
    }
  };

 protected:
  /// For a fetch that gathers several reads before it starts.
  void Grow(std::size_t bytes) { size_ += bytes; }

 private:
  runtime::Executor& executor_;
  std::size_t size_;
  bool done_ = false;
  runtime::Notification finished_;
};

/// The attempts of one request. Progress is guaranteed: an attempt blocks instead of missing after
/// three that missed only what had been fetched before, or after kAttemptsMax in all.
class ReadAttempts {
 public:
  static constexpr int kAttemptsMax = 1024;
  /// The fetches that one attempt may start.
  static constexpr std::size_t kFetchesMax = 64;

  /// Calls `read`, which must not suspend. If missed() holds afterwards, the result is void,
  /// whatever it says. An iterator that has missed stays invalid.
  template <class Read>
  std::invoke_result_t<Read&> Run(Read&& read) {
    struct Restore {
      ReadAttempts* outer;
      ~Restore() { runtime::reactor_local<ReadAttempts> = outer; }
    } const restore{std::exchange(runtime::reactor_local<ReadAttempts>, blocks_ ? nullptr : this)};
    missed_ = false;
    return read();
  }
  bool missed() const { return missed_; }
  /// Waits for what the last attempt missed. Any state may have changed afterwards.
  runtime::Task<void> Fetch();

  // For engines:

  /// The request whose attempt is running; nullptr: reads block.
  static ReadAttempts* Current() { return runtime::reactor_local<ReadAttempts>; }
  bool may_fetch() const { return fetches_.size() < kFetchesMax; }
  /// The block named `block` is missing, and `fetch` brings it; nullptr if !may_fetch().
  void Miss(std::uint64_t block, std::shared_ptr<DiskRead> fetch);

  /// For a scan that can resume: it has turned its miss into an early end of the step, so the
  /// attempt's result is valid.
  void ForgiveMiss() { missed_ = false; }

 private:
  bool missed_ = false;
  bool missed_new_block_ = false;
  bool blocks_ = false;
  int attempts_ = 0;
  int repeats_ = 0;
  std::vector<std::uint64_t> missed_blocks_;  // sorted
  std::vector<std::shared_ptr<DiskRead>> fetches_;
  std::vector<std::shared_ptr<DiskRead>> held_;
  std::size_t held_bytes_ = 0;
};

/// What an engine read returns for a miss: kOverloaded, not applied. No client sees it.
std::unexpected<Error> CacheMiss();

/// Whether the running attempt has missed. An error that a model reports then says nothing about
/// the stored state.
inline bool CacheMissed() {
  const ReadAttempts* const attempts = ReadAttempts::Current();
  return attempts != nullptr && attempts->missed();
}

/// Calls `read` until it runs without a miss, and returns that call's result. `read` must be safe
/// to repeat, and must check again whatever may have changed while the driver waited. Does not
/// suspend if nothing is missed.
template <class Read>
runtime::Task<std::invoke_result_t<Read&>> ReadWithoutBlocking(Read read) {
  ReadAttempts attempts;
  for (;;) {
    {
      auto result = attempts.Run(read);
      if (!attempts.missed()) co_return std::move(result);
    }
    co_await attempts.Fetch();
  }
}

/// Brings what `touch` reads into the cache, for code that cannot be repeated and so reads with
/// blocking afterwards. `touch` should go on after a failed read: its fetches then run in parallel.
template <class Touch>
runtime::Task<void> Prefetch(Touch touch) {
  ReadAttempts attempts;
  for (attempts.Run(touch); attempts.missed(); attempts.Run(touch)) co_await attempts.Fetch();
}

}  // namespace coterie::storage
