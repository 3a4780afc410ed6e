#include "node/repair/rebuilt_control.h"

#include <tuple>
#include <utility>

#include "runtime/disk.h"
#include "runtime/sync.h"

namespace coterie::node {
namespace {

constexpr Duration kRebuiltControlTimeout = 5s;
constexpr Duration kRebuiltControlRetryPause = 1s;

}  // namespace

runtime::Task<void> AwaitRebuiltControl(runtime::World* world, Control* control,
                                        const std::optional<Error>* end,
                                        std::vector<std::string>* damaged_copies) {
  for (;;) {
    const Status newest = co_await control->Newest(world->Now() + kRebuiltControlTimeout);
    if (newest) break;
    if (end->has_value()) co_return;
    world->log().Warn("node", "serving no clients until the control keyspace is rebuilt: {}",
                      Describe(newest.error()));
    co_await runtime::Sleep(world->executor(), kRebuiltControlRetryPause);
  }
  // The next start need not wait: it may be that of the last node. If this fails, it waits again.
  const std::vector<std::string> copies = std::exchange(*damaged_copies, {});
  for (const std::string& copy : copies) {
    const Status removed = co_await world->disk().Remove(copy);
    if (removed) std::ignore = co_await world->disk().SyncDir(copy.substr(0, copy.rfind('/')));
  }
}

}  // namespace coterie::node
