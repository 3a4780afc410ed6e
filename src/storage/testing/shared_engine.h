#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/engine.h"

namespace coterie::storage {

/// An engine that others see, too.
class SharedEngine final : public Engine {
 public:
  explicit SharedEngine(std::shared_ptr<Engine> of) : all_(std::move(of)), of_(*all_) {}
  Status Write(Batch batch) override { return of_.Write(std::move(batch)); }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    return of_.Ingest(std::move(records));
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    return of_.Get(key, view);
  }
  std::unique_ptr<ReadView> View() const override { return of_.View(); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    return of_.Iterate(std::move(lower), std::move(upper), view);
  }
  runtime::Task<Status> Flush() override { return of_.Flush(); }
  void Reclaim(std::string_view lower, std::string_view upper) override {
    of_.Reclaim(lower, upper);
  }
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    return of_.ApproximateBytes(lower, upper);
  }

 private:
  const std::shared_ptr<Engine> all_;
  Engine& of_;
};

}  // namespace coterie::storage
