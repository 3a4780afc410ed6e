#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "coterie/txn.pb.h"
#include "model/ranges/lookups.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// The intents of a span, from one side on. The engine keeps each resolved intent as a deletion
/// marker for a while, so this iterates only where intents are dense, and otherwise asks Lookups
/// for the next key.
class IntentWalk {
 public:
  /// It stands before the first intent. `engine` and `lookups` outlive it.
  IntentWalk(const storage::Engine& engine, const Lookups& lookups, txn::Span span, bool reverse)
      : engine_(engine), lookups_(lookups), rest_(std::move(span)), reverse_(reverse) {}

  /// False: there are no more, or see status.
  bool Next();
  const std::string& key() const { return key_; }
  /// The encoded Intent.
  std::string_view value() const { return at_ != nullptr ? at_->value() : *value_; }
  /// Error: the engine's.
  const Status& status() const { return status_; }

 private:
  Result<bool> Advance();
  /// Takes the keys up to the current one out of the span. False: none is left.
  bool PassKey();

  const storage::Engine& engine_;
  const Lookups& lookups_;
  txn::Span rest_;
  const bool reverse_;
  std::unique_ptr<storage::Iterator> at_;  // null: the intent was looked up
  std::size_t looked_up_ = 0;              // since the last iterator
  std::string key_;
  std::optional<std::string> value_;
  Status status_;
};

}  // namespace coterie::ranges
