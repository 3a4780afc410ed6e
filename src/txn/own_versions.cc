#include "txn/own_versions.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "txn/departures.h"
#include "txn/mutants.h"

namespace coterie::txn {

namespace {

using OwnVersions = google::protobuf::RepeatedPtrField<OwnVersion>;

constexpr Knob kListedPinsMax("txn.listed_pins", 64, 2);
constexpr std::size_t kOwnVersionOverhead = 32;

bool IsPinnedIn(const Write& write, std::uint64_t first, std::uint64_t next) {
  if (first >= next) return false;
  const auto pin = std::ranges::upper_bound(write.pins(), first);
  return first < write.pinned_upto() || (pin != write.pins().end() && *pin <= next);
}

/// Leaves the versions that a pin sees and that fit beside the newest one. Those that do not fit
/// become one version that is `lost`, so that nobody takes an even older one for them.
void TrimVersions(const Write& write, const Mutation& newest, OwnVersions& versions) {
  std::vector<OwnVersion> kept;  // descending
  std::uint64_t next = newest.number();
  std::size_t bytes = newest.key().size() + newest.value().size();
  for (int n = versions.size(); n-- > 0;) {
    OwnVersion& version = versions[n];
    if (!IsPinnedIn(write, version.number(), next)) continue;
    next = version.number();
    bytes += kOwnVersionOverhead + version.value().size();
    if (!version.lost() && bytes <= kOwnVersionsBytesMax) {
      kept.push_back(std::move(version));
      continue;
    }
    OwnVersion& lost = kept.emplace_back();
    lost.set_number(versions[0].number());
    lost.set_lost(true);
    break;
  }
  versions.Clear();
  for (auto version = kept.rbegin(); version != kept.rend(); ++version)
    *versions.Add() = std::move(*version);
}

}  // namespace

void SetPins(const std::vector<std::uint64_t>& pins, Write& write) {
  const auto listed = static_cast<std::ptrdiff_t>(std::min(pins.size(), kListedPinsMax.value()));
  const auto first = pins.end() - listed;
  if (first != pins.begin()) write.set_pinned_upto(*std::prev(first));
  write.mutable_pins()->Assign(first, pins.end());
}

void SetVersions(const Writes::Value& value, const Write& write, Mutation& mutation) {
  mutation.set_number(value.number);
  mutation.set_writer(value.writer);
  if (value.older.empty()) return;
  for (const Writes::Value& one : value.older) {
    OwnVersion& version = *mutation.add_older();
    version.set_number(one.number);
    version.set_writer(one.writer);
    version.set_removed(one.removed);
    version.set_value(one.bytes);
  }
  TrimVersions(write, mutation, *mutation.mutable_older());
}

void MergeVersions(const Intent* before, const Write& write, const Mutation& mutation,
                   Intent& intent) {
  intent.set_removed(mutation.removed());
  intent.set_value(mutation.value());
  intent.set_number(mutation.number());
  intent.set_writer(mutation.writer());
  if (before != nullptr && !before->departures().empty())
    intent.set_departures(before->departures());
  if (!mutation.departures().empty())
    AppendDepartures(mutation.departures(), *intent.mutable_departures());
  if (write.pins().empty()) return;
  if (before != nullptr && !before->undone() && !COT_TXN_MUTANT(kFlushForgetsVersions)) {
    // A flush that arrives twice finds its own versions here.
    const std::uint64_t first =
        mutation.older().empty() ? mutation.number() : mutation.older(0).number();
    for (const OwnVersion& version : before->older()) {
      if (version.number() < first) *intent.add_older() = version;
    }
    if (before->number() < first) {
      OwnVersion& version = *intent.add_older();
      version.set_number(before->number());
      version.set_writer(before->writer());
      version.set_removed(before->removed());
      version.set_value(before->value());
    }
  }
  for (const OwnVersion& version : mutation.older()) *intent.add_older() = version;
  if (!intent.older().empty()) TrimVersions(write, mutation, *intent.mutable_older());
}

bool UndoVersions(std::uint64_t from, Intent& intent) {
  if (intent.undone() || intent.number() < from) return true;
  if (!intent.departures().empty()) UndoDepartures(from, *intent.mutable_departures());
  OwnVersions& older = *intent.mutable_older();
  while (!older.empty() && older.rbegin()->number() >= from) older.RemoveLast();
  OwnVersion last;
  intent.set_undone(older.empty());
  if (!older.empty()) {
    last = std::move(*older.rbegin());
    older.RemoveLast();
  }
  intent.set_number(last.number());
  intent.set_writer(last.writer());
  intent.set_removed(last.removed());
  intent.set_value(std::move(*last.mutable_value()));
  return !last.lost();
}

}  // namespace coterie::txn
