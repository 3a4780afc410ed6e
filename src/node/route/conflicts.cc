#include "node/route/conflicts.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/route/shard_client.h"

namespace coterie::node {

runtime::Task<Result<Cells::Conflicts>> CollectConflicts(const Directory* directory,
                                                         placement::Keyspace keyspace,
                                                         Instant deadline) {
  constexpr std::ptrdiff_t kNewestMax = 1000;
  const ShardLocator* const locator = directory->locator();
  if (locator == nullptr) co_return directory->cells()->conflicts(keyspace);
  const auto read = [keyspace](const Reactor& there) {
    return runtime::Ready<Cells::Conflicts>(there.shards->directory().cells()->conflicts(keyspace));
  };
  Cells::Conflicts all;
  for (std::size_t i = 0; i < locator->count(); ++i) {
    COT_CO_ASSIGN(Cells::Conflicts more,
                  co_await locator->Ask<Cells::Conflicts>(i, deadline, read));
    all.count += more.count;
    std::ranges::move(more.newest, std::back_inserter(all.newest));
    std::ranges::sort(all.newest, {},
                      [](const cells::Conflict& one) { return std::pair(one.time, one.dot); });
    all.newest.erase(all.newest.begin(),
                     all.newest.end() - std::min(std::ssize(all.newest), kNewestMax));
  }
  co_return all;
}

}  // namespace coterie::node
