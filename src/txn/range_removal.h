#pragma once

#include <optional>
#include <string>
#include <utility>

#include "coterie/txn.pb.h"

namespace coterie::txn {

/// A final write of nothing but one removal that has a value removes all keys from the one that it
/// names to before that value, whatever they are.
inline Write RemovalOf(Span span) {
  Write write;
  write.set_final(true);
  write.set_may_move(true);
  Mutation& removal = *write.add_mutations();
  removal.set_removed(true);
  removal.set_key(std::move(*span.mutable_begin()));
  removal.set_value(std::move(*span.mutable_end()));
  return write;
}

/// nullopt: it is another write.
inline std::optional<Span> RemovedBy(const Write& write) {
  if (!write.final() || write.mutations_size() != 1) return std::nullopt;
  const Mutation& removal = write.mutations(0);
  if (!removal.removed() || removal.value().empty()) return std::nullopt;
  Span span;
  span.set_begin(removal.key());
  span.set_end(removal.value());
  return span;
}

}  // namespace coterie::txn
