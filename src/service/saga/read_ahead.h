#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/kind/ranges.h"

namespace coterie::node {

/// A serializable transaction that has asked for some keys at once, and answers Get of those
/// without asking again.
class ReadAhead final : public RangeTransaction {
 public:
  /// `inner` outlives it, and is not written to otherwise.
  explicit ReadAhead(RangeTransaction& inner) : inner_(inner) {}

  /// Errors: as GetMany.
  runtime::Task<Status> Fetch(std::set<std::string> keys) {
    std::vector<std::string> asked(keys.begin(), keys.end());
    COT_CO_ASSIGN(auto values, co_await inner_.GetMany(std::move(asked)));
    auto value = values.begin();
    for (const std::string& key : keys) known_[key] = std::move(*value++);
    co_return Ok();
  }
  /// How often it was written to, and how much.
  std::size_t written() const { return written_; }
  std::size_t bytes() const { return bytes_; }

  runtime::Task<Result<std::optional<std::string>>> Get(std::string key) override {
    const auto found = known_.find(key);
    return found == known_.end() ? inner_.Get(std::move(key)) : Just(found->second);
  }
  Status Put(std::string key, std::string value) override {
    Forget(key);
    bytes_ += value.size();
    return inner_.Put(std::move(key), std::move(value));
  }
  Status Remove(std::string key) override {
    Forget(key);
    return inner_.Remove(std::move(key));
  }

  runtime::Task<Result<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys) override {
    return inner_.GetMany(std::move(keys));
  }
  runtime::Task<Result<ScanPage>> ScanSome(ScanPart part) override {
    return inner_.ScanSome(std::move(part));
  }
  runtime::Task<Result<std::vector<ScanPage>>> ScanMany(std::vector<ScanPart> parts) override {
    return inner_.ScanMany(std::move(parts));
  }
  std::vector<std::string> BordersIn(const std::string& begin,
                                     const std::string& end) const override {
    return inner_.BordersIn(begin, end);
  }
  runtime::Task<Result<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                                     std::uint32_t limit) override {
    return inner_.Scan(std::move(begin), std::move(end), limit);
  }
  runtime::Task<Result<std::vector<Locked>>> Lock(std::vector<std::string> keys, txn::LockMode mode,
                                                  txn::IfLocked if_locked) override {
    return inner_.Lock(std::move(keys), mode, if_locked);
  }
  void BeginStatement() override { inner_.BeginStatement(); }
  Savepoint Mark() override { return inner_.Mark(); }
  runtime::Task<Status> RollBackTo(Savepoint savepoint) override {
    return inner_.RollBackTo(savepoint);
  }
  void Release(Savepoint savepoint) override { inner_.Release(savepoint); }

 private:
  static runtime::Task<Result<std::optional<std::string>>> Just(std::optional<std::string> value) {
    co_return std::move(value);
  }
  void Forget(const std::string& key) {
    known_.erase(key);
    ++written_;
    bytes_ += key.size();
  }

  RangeTransaction& inner_;
  std::map<std::string, std::optional<std::string>> known_;
  std::size_t written_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::node
