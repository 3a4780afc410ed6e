#include "txn/mutation_block.h"

#include "base/coding.h"
#include "base/inline_varint.h"

namespace coterie::txn {

namespace {

constexpr unsigned kPackedRemoved = 1;
constexpr unsigned kPackedHeld = 2;
constexpr unsigned kPackedSince = 4;
constexpr unsigned kPackedGrant = 8;
constexpr unsigned kPackedDepartures = 16;
constexpr unsigned kPackedFlagsEnd = 32;

bool TakePackedField(std::string_view& in, std::string_view& field) {
  std::uint64_t size = 0;
  if (!GetInlineVarint(in, size) || size > in.size()) return false;
  field = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

}  // namespace

void AppendPackedMutation(const PackedMutation& mutation, std::string& out) {
  out.push_back(static_cast<char>(
      (mutation.removed ? kPackedRemoved : 0) | (mutation.held ? kPackedHeld : 0) |
      (mutation.since == 0 ? 0 : kPackedSince) | (mutation.grant.empty() ? 0 : kPackedGrant) |
      (mutation.departures.empty() ? 0 : kPackedDepartures)));
  PutVarint(out, mutation.number);
  PutVarint(out, mutation.writer);
  if (mutation.since != 0) PutFixed64(out, mutation.since);
  if (!mutation.grant.empty()) PutLengthPrefixed(out, mutation.grant);
  if (!mutation.departures.empty()) PutLengthPrefixed(out, mutation.departures);
  if (!mutation.value.empty()) out.append(mutation.value);
}

std::optional<PackedMutation> ParsePackedMutation(std::string_view bytes) {
  PackedMutation mutation;
  std::uint64_t flags = 0;
  if (!GetInlineVarint(bytes, flags) || flags >= kPackedFlagsEnd ||
      !GetInlineVarint(bytes, mutation.number) || !GetInlineVarint(bytes, mutation.writer)) {
    return std::nullopt;
  }
  mutation.removed = (flags & kPackedRemoved) != 0;
  mutation.held = (flags & kPackedHeld) != 0;
  if ((flags & kPackedSince) != 0) {
    if (bytes.size() < sizeof mutation.since) return std::nullopt;
    mutation.since = LoadFixed64(&bytes.front());
    bytes.remove_prefix(sizeof mutation.since);
  }
  if (((flags & kPackedGrant) != 0 && !TakePackedField(bytes, mutation.grant)) ||
      ((flags & kPackedDepartures) != 0 && !TakePackedField(bytes, mutation.departures))) {
    return std::nullopt;
  }
  mutation.value = bytes;
  return mutation;
}

}  // namespace coterie::txn
