#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/status.h"
#include "runtime/fan_out_window.h"
#include "runtime/sync.h"

namespace coterie::door {

/// The clients that follow one source, such as a change feed or a partition. If all waited at the
/// source, its reactor or node would send a copy of the news for each of them at once. So only a
/// few do, and the others read in turn when one of those has found something.
class Followers {
 public:
  explicit Followers(runtime::Executor& executor)
      : executor_(executor), changed_(executor), reads_(executor) {}

  /// Returns what `read(until)` would: a task of Result<Page> that waits for news until then.
  /// `news_bytes(page)` is 0 for a page that the client can do without.
  template <class Page, class Read, class Measure>
  runtime::Task<Result<Page>> Next(Read read, Measure news_bytes, Instant until) {
    for (Duration wait = Duration::zero(); at_source_ >= kAtSourceMax;) {
      const std::uint64_t seen = changes_;
      {
        runtime::FanOutWindow::Turn turn(reads_);
        co_await turn.Wait();
        Result<Page> page = co_await read(executor_.Now() + wait);
        const std::size_t bytes = page ? news_bytes(*page) : 0;
        co_await turn.Prepared(bytes);
        if (!page || bytes > 0 || executor_.Now() >= until) co_return page;
      }
      const Instant recheck = std::min(until, executor_.Now() + kRecheck);
      if (changes_ == seen) co_await changed_.WaitUntil(recheck);
      wait = changes_ == seen ? Duration::zero() : kLag;
    }
    const Counted counted{++at_source_};
    Result<Page> page = co_await read(std::max(until, executor_.Now()));
    if (page && news_bytes(*page) > 0) {
      ++changes_;
      changed_.NotifyAll();
    }
    co_return page;
  }

 private:
  static constexpr std::size_t kAtSourceMax = 16;
  // The source may show news to one follower a little later than to another.
  static constexpr Duration kLag = 100ms;
  // For a longer lag, and for when those that waited at the source have left.
  static constexpr Duration kRecheck = 1s;
  struct Counted {
    ~Counted() { --count; }
    std::size_t& count;
  };

  runtime::Executor& executor_;
  std::size_t at_source_ = 0;
  std::uint64_t changes_ = 0;
  runtime::Notification changed_;
  runtime::FanOutWindow reads_;
};

/// The sources that one reactor's clients follow. Each lasts as long as its followers keep it.
class FollowedSources {
 public:
  std::shared_ptr<Followers> Join(runtime::Executor& executor, const std::string& source) {
    if (all_.size() > 2 * size_after_sweep_) {
      std::erase_if(all_, [](const auto& one) { return one.second.expired(); });
      size_after_sweep_ = all_.size();
    }
    std::shared_ptr<Followers> followers = all_[source].lock();
    if (followers == nullptr) {
      followers = std::make_shared<Followers>(executor);
      all_[source] = followers;
    }
    return followers;
  }

 private:
  std::map<std::string, std::weak_ptr<Followers>> all_;
  std::size_t size_after_sweep_ = 0;
};

}  // namespace coterie::door
