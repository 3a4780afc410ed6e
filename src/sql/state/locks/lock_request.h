#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "sql/state/activity/waits.h"

namespace coterie::sql {

/// What a lock is on.
struct LockTag {
  /// Nodes exchange these numbers.
  enum class Kind : std::uint8_t {
    kRelation,
    kObject,  ///< a schema, type or function that a new definition needs
    kEntry,   ///< the catalog's record of an object, which one transaction writes at a time
    kName,    ///< the hash of a name that is being taken
    kOid,     ///< an OID that is being given out
  };
  Kind kind = Kind::kRelation;
  std::uint64_t id = 0;

  auto operator<=>(const LockTag&) const = default;
};

struct LockRequest {
  LockTag tag;
  TableLockMode mode = TableLockMode::kExclusive;

  /// Weak modes never conflict with each other, so only their own reactor knows of them.
  bool is_strong() const { return mode > TableLockMode::kRowExclusive; }
  bool excludes_writers() const {
    return tag.kind == LockTag::Kind::kRelation && mode >= TableLockMode::kShare;
  }
  Oid oid() const { return static_cast<Oid>(tag.id); }
  auto operator<=>(const LockRequest&) const = default;
};
using LockList = std::vector<LockRequest>;

constexpr LockRequest RelationLock(Oid relation, TableLockMode mode) {
  return {.tag = {.kind = LockTag::Kind::kRelation, .id = relation}, .mode = mode};
}
constexpr LockRequest ExclusiveLock(LockTag::Kind kind, std::uint64_t id) {
  return {.tag = {.kind = kind, .id = id}};
}

/// A set of modes. ACCESS SHARE is the lowest bit.
using LockModes = std::uint32_t;

constexpr LockModes BitOfMode(TableLockMode mode) {
  return 1U << (static_cast<unsigned>(mode) - 1);
}

/// [PG15 table 13.2]
constexpr LockModes ModesInConflictWith(TableLockMode mode) {
  constexpr std::array<LockModes, 8> kConflicting = {0b1000'0000, 0b1100'0000, 0b1111'0000,
                                                     0b1111'1000, 0b1110'1100, 0b1111'1100,
                                                     0b1111'1110, 0b1111'1111};
  return kConflicting[static_cast<std::size_t>(mode) - 1];
}

constexpr bool LocksConflict(const LockRequest& a, const LockRequest& b) {
  return a.tag == b.tag && (ModesInConflictWith(a.mode) & BitOfMode(b.mode)) != 0;
}

}  // namespace coterie::sql
