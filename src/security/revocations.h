#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace coterie::security {

/// Certificates that are void though their time is not over: by the name in them, those that begin
/// to be valid before a date. It may change while connections are open: those of such a certificate
/// end with the next byte, in either direction. One reactor sets it, and any may read it.
class Revocations {
 public:
  using All = std::map<std::string, std::uint64_t>;  ///< seconds since the epoch, by name

  void Set(All all) {
    if (all == *all_.load()) return;
    all_.store(std::make_shared<const All>(std::move(all)));
    ++changes_;
  }
  bool Has(const std::string& name, std::int64_t from_s) const {
    const std::shared_ptr<const All> all = all_.load();
    const auto found = all->find(name);
    return found != all->end() && from_s < static_cast<std::int64_t>(found->second);
  }
  std::uint64_t changes() const { return changes_; }

 private:
  std::atomic<std::shared_ptr<const All>> all_ = std::make_shared<const All>();
  std::atomic<std::uint64_t> changes_ = 0;
};

}  // namespace coterie::security
