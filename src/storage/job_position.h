#pragma once

// Where a long pass of a background job has got to, so that it resumes after a restart. Positions
// are local to a node, in `<data_dir>/jobs/`. Losing one may only cause work to be done again.

#include <string>
#include <string_view>

#include "base/time.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::storage {

/// The stored position of one job. It must outlive its calls, which must not overlap.
class JobPosition {
 public:
  static constexpr Duration kSaveInterval = 10s;

  /// `name` is a file name that no other job of the node uses, on any reactor.
  JobPosition(runtime::World& world, std::string_view data_dir, std::string_view name);

  /// "": none was saved, or its file is damaged or cannot be read.
  runtime::Task<std::string> Load();
  /// Whether kSaveInterval has passed since the construction or the last Save. A save costs two
  /// syncs, so a job asks this after each step.
  bool due() const { return world_.Now() >= saved_at_ + kSaveInterval; }
  /// `position`: any bytes, up to 1 MiB; "" removes the file. It does nothing if that is stored
  /// already. A failure leaves the earlier position.
  runtime::Task<void> Save(std::string position);

 private:
  runtime::World& world_;
  const std::string path_;
  std::string stored_;
  Instant saved_at_;
};

}  // namespace coterie::storage
