#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "model/kv/store.h"

namespace coterie::kv {

/// Hears the receipt (CommandOptions) of every command that succeeds in one store. It may outlive
/// the store.
class ReceiptListener {
 public:
  /// Called during Apply, so it must not use the store.
  using Callback = std::function<void(std::string_view receipt, Revision revision)>;

  ReceiptListener(const Store& store, Callback callback);

  /// Whether it listens to `store` and has missed nothing: a loaded snapshot has no receipts.
  bool HasHeardAll(const Store& store) const;

 private:
  const std::shared_ptr<const Callback> callback_;
  const std::weak_ptr<const int> alive_;
  const std::uint64_t loads_;
};

}  // namespace coterie::kv
