#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coterie::keyspace {

/// The data centers in which data is stored and led. The default value allows any.
struct Placement {
  /// No copy is stored in any other data center. Ascending; empty: the data is not confined.
  std::vector<std::string> confined_to{};
  /// The data center whose replicas lead while one of them can; "": none is preferred.
  std::string leaders_in{};
  /// The number of non-voting replicas in each data center, in addition to the voters.
  std::map<std::string, std::uint32_t, std::less<>> non_voters{};
  friend bool operator==(const Placement&, const Placement&) = default;
};

/// An optional Placement that many shards share. It compares by value.
class SharedPlacement {
 public:
  SharedPlacement() = default;
  explicit SharedPlacement(Placement placement)
      : placement_(std::make_shared<const Placement>(std::move(placement))) {}

  explicit operator bool() const { return placement_ != nullptr; }
  const Placement& operator*() const { return *placement_; }
  const Placement* operator->() const { return placement_.get(); }
  friend bool operator==(const SharedPlacement& a, const SharedPlacement& b) {
    return a.placement_ == b.placement_ || (a && b && *a == *b);
  }

 private:
  std::shared_ptr<const Placement> placement_;
};

}  // namespace coterie::keyspace
