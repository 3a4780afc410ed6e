#pragma once

#include "coterie/txn.pb.h"

// A deletion often writes a little, such as the record of what to sweep. Such a write is marked, so
// that a full disk or a quota does not refuse it. Only the leader's admission reads the mark: a
// replica that does not know it applies the write in the same way.
namespace coterie::txn {

inline constexpr int kReclaimsField = 12;

inline void MarkReclaiming(Write& write) {
  Write::GetReflection()->MutableUnknownFields(&write)->AddVarint(kReclaimsField, 1);
}

inline bool IsReclaiming(const Write& write) {
  const auto& fields = Write::GetReflection()->GetUnknownFields(write);
  for (int i = 0; i < fields.field_count(); ++i) {
    if (fields.field(i).number() == kReclaimsField) return true;
  }
  return false;
}

}  // namespace coterie::txn
