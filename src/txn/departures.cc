#include "txn/departures.h"

#include <algorithm>
#include <vector>

#include "base/coding.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {

struct ListedDeparture {
  std::uint64_t number = UINT64_MAX;
  Departure::Kind kind = Departure::UNKNOWN;
  std::string_view destination{};
};

/// Damaged bytes read as one UNKNOWN entry, so that no row is taken for another.
std::vector<ListedDeparture> ParseDepartures(std::string_view list) {
  std::vector<ListedDeparture> entries;
  while (!list.empty()) {
    const auto number = GetVarint(list);
    const auto kind = GetVarint(list);
    const auto destination = GetLengthPrefixed(list);
    if (!number || !kind || !destination || *kind > Departure::UNKNOWN) return {ListedDeparture()};
    entries.push_back({*number, static_cast<Departure::Kind>(*kind), *destination});
  }
  return entries;
}

std::string EncodeDepartures(const std::vector<ListedDeparture>& entries) {
  std::string list;
  for (const ListedDeparture& entry : entries)
    list += EncodeDeparture(entry.kind, entry.number, entry.destination);
  return list;
}

}  // namespace

std::string EncodeDeparture(Departure::Kind kind, std::uint64_t number,
                            std::string_view destination) {
  const bool fits = destination.size() <= kDestinationBytesMax;
  std::string list;
  PutVarint(list, number);
  PutVarint(list, static_cast<std::uint64_t>(fits ? kind : Departure::UNKNOWN));
  PutLengthPrefixed(list, fits ? destination : std::string_view());
  return list;
}

void AppendDepartures(std::string_view more, std::string& list) {
  if (list.empty() || more.empty()) {
    list.append(more);
    return;
  }
  std::vector<ListedDeparture> entries = ParseDepartures(list);
  for (const ListedDeparture& entry : ParseDepartures(more)) {
    if (entry.number > entries.back().number) entries.push_back(entry);
  }
  std::size_t bytes = 0;
  for (const ListedDeparture& entry : entries) bytes += entry.destination.size();
  // Other transactions ask for the first entry, and the owner's cursors for the latest ones.
  while (entries.size() > kDeparturesMax || (bytes > kDeparturesBytesMax && entries.size() > 2)) {
    bytes -= entries[1].destination.size() + entries[2].destination.size();
    entries[1] = {.number = entries[2].number};
    entries.erase(entries.begin() + 2);
  }
  list = EncodeDepartures(entries);
}

void UndoDepartures(std::uint64_t from, std::string& list) {
  std::vector<ListedDeparture> entries = ParseDepartures(list);
  auto first = std::ranges::lower_bound(entries, from, {}, &ListedDeparture::number);
  // An UNKNOWN entry may also stand for departures that remain.
  if (first != entries.begin() && first != entries.end() && first->kind == Departure::UNKNOWN)
    first++->number = from - 1;
  entries.erase(first, entries.end());
  list = EncodeDepartures(entries);
}

std::optional<Departure> FirstDeparture(std::string_view list, std::uint64_t after) {
  for (const ListedDeparture& entry : ParseDepartures(list)) {
    if (entry.number <= after) continue;
    Departure departure;
    departure.set_kind(entry.kind);
    departure.set_number(entry.number);
    departure.set_destination(std::string(entry.destination));
    return departure;
  }
  return std::nullopt;
}

void AdvanceOrigin(const Reply& blocked, bool is_confirmed, Request& request) {
  if (!blocked.has_origin() || !request.has_lock()) return;
  auto& origins = *request.mutable_lock()->mutable_origins();
  const auto origin = std::ranges::find(origins, blocked.origin().key(), &RowOrigin::key);
  if (origin == origins.end()) return;
  // A deposed leader may have chosen a row that was gone before the statement began.
  if (origin->at() == 0 && !is_confirmed) return request.mutable_lock()->set_unconfirmed(false);
  origin->set_at(blocked.origin().at());
  origin->clear_number();
}

void NoteUncommitted(const Id& blocker, Request& request) {
  if (!request.lock().origins().empty()) *request.mutable_lock()->mutable_uncommitted() = blocker;
}

void Transaction::AddOrigins(txn::Lock& lock) const {
  if (tracked_ == nullptr) return;
  for (const std::string& key : lock.keys()) {
    const auto row = tracked_->rows.find(key);
    if (row == tracked_->rows.end()) continue;
    RowOrigin& origin = *lock.add_origins();
    origin = row->second.origin;
    origin.set_written(writes_.all().contains(key));
  }
}

void Transaction::NoteDepartures(const Reply& reply) {
  if (tracked_ == nullptr) return;
  for (const Departure& departure : reply.departures()) {
    tracked_->rows[departure.key()].departure = departure;
    floor_ = std::max(floor_, departure.at() + 1);
  }
}

}  // namespace coterie::txn
