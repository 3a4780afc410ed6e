#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// A shard's engine as it would be without runs: the records of a pending run appear among the
/// intents, and those of a committed run among the versions. So it does not change when a replica
/// converts a run. It is read-only, and has no ReadViews.
class RunView final : public storage::Engine {
 public:
  /// `stored` and `meta` outlive its use. `meta` is the one in `stored` whenever this is read.
  void Attach(const storage::Engine& stored, const txn::ShardMeta& meta) {
    stored_ = &stored;
    meta_ = &meta;
  }

  Result<std::optional<std::string>> Get(std::string_view key,
                                         const storage::ReadView* view) const override;
  /// Shows runs if both bounds are among the intents, or both among the versions.
  std::unique_ptr<storage::Iterator> Iterate(std::string lower, std::string upper,
                                             const storage::ReadView* view) const override;
  Result<std::optional<Record>> FirstVersion(std::string_view prefix) const override;
  storage::PackedRecords PeekFirstVersion(std::string_view prefix) const override;
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override;

  Status Write(storage::Batch batch) override;
  std::unique_ptr<storage::ReadView> View() const override;
  runtime::Task<Status> Flush() override;
  void Reclaim(std::string_view lower, std::string_view upper) override;

 private:
  const storage::Engine* stored_ = nullptr;
  const txn::ShardMeta* meta_ = nullptr;
};

}  // namespace coterie::ranges
