#pragma once

#include <cstdint>
#include <string_view>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

/// The bits of catalog::Trigger::type, as in pg_trigger.tgtype.
namespace trigger_type {
inline constexpr std::uint32_t kRow = 1, kBefore = 2, kInsert = 4, kDelete = 8, kUpdate = 16,
                               kTruncate = 32, kInstead = 64;
inline constexpr std::uint32_t kAfter = 0;
/// The bits that say when, and for what, a trigger fires.
inline constexpr std::uint32_t kTiming = kRow | kBefore | kInstead;
}  // namespace trigger_type

/// What fires a trigger. Each has the value of its bit in the trigger's type.
enum class TriggerEvent : std::uint8_t { kInsert = 4, kDelete = 8, kUpdate = 16, kTruncate = 32 };

/// The trigger functions that are built in.
inline constexpr Oid kSuppressRedundantUpdates = 1291, kTsvectorUpdate = 3752,
                     kTsvectorUpdateByColumn = 3753;
struct BuiltInTrigger {
  Oid oid;
  std::string_view name;
};
inline constexpr BuiltInTrigger kBuiltInTriggers[] = {
    {kSuppressRedundantUpdates, "suppress_redundant_updates_trigger"},
    {kTsvectorUpdate, "tsvector_update_trigger"},
    {kTsvectorUpdateByColumn, "tsvector_update_trigger_column"}};
inline bool HasBuiltInFunction(const catalog::Trigger& trigger) {
  return trigger.function() < kFirstUserOid;
}

inline bool IsForRows(const catalog::Trigger& trigger) {
  return (trigger.type() & trigger_type::kRow) != 0;
}
inline bool HasEvent(const catalog::Trigger& trigger, TriggerEvent event) {
  return (trigger.type() & static_cast<std::uint32_t>(event)) != 0;
}
/// `timing`: the bits of trigger_type::kTiming.
inline bool FiresAt(const catalog::Trigger& trigger, std::uint32_t timing, TriggerEvent event) {
  return (trigger.type() & trigger_type::kTiming) == timing && HasEvent(trigger, event);
}

/// "BEFORE", "AFTER" or "INSTEAD OF".
inline std::string_view TimingName(const catalog::Trigger& trigger) {
  if ((trigger.type() & trigger_type::kInstead) != 0) return "INSTEAD OF";
  return (trigger.type() & trigger_type::kBefore) != 0 ? "BEFORE" : "AFTER";
}
inline std::string_view EventName(TriggerEvent event) {
  switch (event) {
    case TriggerEvent::kInsert:
      return "INSERT";
    case TriggerEvent::kDelete:
      return "DELETE";
    case TriggerEvent::kUpdate:
      return "UPDATE";
    case TriggerEvent::kTruncate:
      break;
  }
  return "TRUNCATE";
}

}  // namespace coterie::sql
