#pragma once

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>
#include "verify/history_file.h"

namespace coterie::verify {

std::unexpected<Error> AtLine(std::size_t line, std::string_view why);

/// Collects what the readers of the file formats find, within the limits for memory.
class HistoryBuilder {
 public:
  /// By the line on which they begin.
  using Operations = std::vector<std::pair<std::size_t, check::Operation>>;

  /// `entries` is an upper bound of the number of operations or calls. Error kTooLarge.
  Status Expect(std::size_t entries);
  /// Errors: kInvalidArgument; kTooLarge.
  Status Add(std::size_t line, check::Operation operation);
  Status Add(std::size_t line, check::Call call);

  std::size_t size() const { return operations_.size() + trace_.size(); }
  Operations& operations() { return operations_; }

  /// Sorts the entries by their invocations, and moves them to `stored`. Error kInvalidArgument.
  Status Finish(StoredHistory* stored);

 private:
  Status Charge(std::size_t bytes);

  Operations operations_;
  check::Trace trace_;
  std::size_t expected_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::verify
