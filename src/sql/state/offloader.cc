#include "sql/state/offloader.h"

namespace coterie::sql {

runtime::Task<void> Offloader::RunJob(std::function<void()> job) {
  while (!running_.expired()) co_await runtime::Sleep(world_.executor(), 1ms);
  auto owned = std::make_shared<std::function<void()>>(std::move(job));
  running_ = owned;
  std::function<void()> call = [owned = std::move(owned)] { (*owned)(); };
  co_await world_.Offload(std::move(call));
}

}  // namespace coterie::sql
