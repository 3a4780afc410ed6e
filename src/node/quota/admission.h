#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/quota/write_rate.h"
#include "runtime/world.h"

namespace coterie::node {

/// What keyspaces may take that nobody leads as a whole, as one reactor knows it: asked by who is
/// about to add something to one. Single reactor.
class Admission {
 public:
  /// `world` outlives it.
  explicit Admission(runtime::World& world) : world_(world) {}

  struct Bound {
    bool full = false;                    ///< it is at its quota
    std::uint64_t writes_per_second = 0;  ///< of this reactor; 0: as many as there are
    bool counted = false;                 ///< what it holds is to be known
    friend bool operator==(const Bound&, const Bound&) = default;
  };
  using Bounds = std::map<std::string, Bound, std::less<>>;
  /// Of every keyspace that has any, from now on.
  void Set(Bounds bounds);
  const Bounds& bounds() const { return bounds_; }

  /// Errors: ErrorCode::kQuota, ErrorCode::kWriteRate.
  Status Check(std::string_view keyspace);
  /// Something was added.
  void Count(std::string_view keyspace);

 private:
  runtime::World& world_;
  Bounds bounds_;
  std::map<std::string, WriteRate, std::less<>> rates_;
};

/// Whether something may be added to a keyspace here. `admission` null: it has no bounds. Errors,
/// not applied: kDiskFull, and those of Admission::Check.
Status CheckMayAdd(const runtime::World& world, Admission* admission, std::string_view keyspace);

}  // namespace coterie::node
