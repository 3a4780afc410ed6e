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
      const bool may_lag = executor_.Now() < lags_until_;
      const Instant recheck = may_lag ? std::min(until, executor_.Now() + kRecheck) : until;
      while (changes_ == seen && at_source_ >= kAtSourceMax && executor_.Now() < recheck)
        co_await changed_.WaitUntil(recheck);
      wait = changes_ == seen ? Duration::zero() : kLag;
    }
    const AtSource counted(*this);
    Result<Page> page = co_await read(std::max(until, executor_.Now()));
    if (page && news_bytes(*page) > 0) {
      ++changes_;
      lags_until_ = executor_.Now() + kLagMax;
      changed_.NotifyAll();
    }
    co_return page;
  }

 private:
  static constexpr std::size_t kAtSourceMax = 16;
  // The source may show news to one follower a little later than to another.
  static constexpr Duration kLag = 100ms;
  // For a longer lag. Followers of an idle source do not poll.
  static constexpr Duration kRecheck = 1s;
  static constexpr Duration kLagMax = 3s;
  /// When it ends, another follower may take the place.
  struct AtSource {
    explicit AtSource(Followers& followers) : all(followers) { ++all.at_source_; }
    AtSource(const AtSource&) = delete;
    ~AtSource() { --all.at_source_ == 0 ? all.changed_.NotifyAll() : all.changed_.NotifyOne(); }
    Followers& all;
  };

  runtime::Executor& executor_;
  std::size_t at_source_ = 0;
  std::uint64_t changes_ = 0;
  Instant lags_until_ = Instant::min();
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
