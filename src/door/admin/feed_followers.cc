#include "door/admin/feed_followers.h"

#include <algorithm>

namespace coterie::door::admin {
namespace {

constexpr std::size_t kFollowersInFeedsMax = 16;
// One follower's feed may show a change a little later than another's.
constexpr Duration kFollowerLag = 100ms;
// For a longer lag, and for when those that waited in their feeds have left.
constexpr Duration kFollowerRecheck = 1s;

}  // namespace

runtime::Task<Result<feed::Page>> FeedFollowers::Next(node::Feed* own, std::size_t bytes,
                                                      Instant until) {
  for (Duration wait = Duration::zero(); in_feeds_ >= kFollowersInFeedsMax;) {
    const std::uint64_t seen = changes_;
    COT_CO_ASSIGN(feed::Page page, co_await ReadInTurn(own, bytes, wait));
    if (!page.changes().empty() || executor_.Now() >= until) co_return page;
    const Instant recheck = std::min(until, executor_.Now() + kFollowerRecheck);
    if (changes_ == seen) co_await changed_.WaitUntil(recheck);
    wait = changes_ == seen ? Duration::zero() : kFollowerLag;
  }
  co_return co_await WaitInFeed(own, bytes, until);
}

runtime::Task<Result<feed::Page>> FeedFollowers::WaitInFeed(node::Feed* own, std::size_t bytes,
                                                            Instant until) {
  struct Counted {
    ~Counted() { --count; }
    std::size_t& count;
  } const counted{++in_feeds_};
  COT_CO_ASSIGN(feed::Page page, co_await own->Next(bytes, until));
  if (!page.changes().empty()) {
    ++changes_;
    changed_.NotifyAll();
  }
  co_return page;
}

runtime::Task<Result<feed::Page>> FeedFollowers::ReadInTurn(node::Feed* own, std::size_t bytes,
                                                            Duration wait) {
  runtime::FanOutWindow::Turn turn(reads_);
  co_await turn.Wait();
  Result<feed::Page> page = co_await own->Next(bytes, executor_.Now() + wait);
  co_await turn.Prepared(page ? page->ByteSizeLong() : 0);
  co_return page;
}

}  // namespace coterie::door::admin
