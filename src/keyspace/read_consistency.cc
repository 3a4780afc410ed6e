#include "keyspace/read_consistency.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include "base/user_text.h"
#include "base/utf8.h"
#include "keyspace/events.h"
#include "keyspace/explain.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

constexpr std::array kLevels = {
    std::pair{ReadLevel::kLinearizable, std::string_view("linearizable")},
    std::pair{ReadLevel::kSequential, std::string_view("sequential")},
    std::pair{ReadLevel::kCausal, std::string_view("causal")},
    std::pair{ReadLevel::kSession, std::string_view("session")},
    std::pair{ReadLevel::kBounded, std::string_view("bounded")},
    std::pair{ReadLevel::kEventual, std::string_view("eventual")}};

constexpr const char* kAtAnyReplica = "no round trip at a replica, 1 elsewhere";

/// A log that all replicas apply in one order: how far one has come is all there is to know of it.
ReadOffer OfLog(const Promise& promise, ReadLevel level) {
  const bool appointed = TraitsOf(promise).appointed;
  switch (level) {
    case ReadLevel::kLinearizable:
      if (promise.replicas == 1) return {level, true, kAtAnyReplica};
      return {level, true,
              appointed ? "no round trip at the primary, 1 elsewhere"
                        : "1 round trip at the leader, 2 elsewhere"};
    case ReadLevel::kCausal:
    case ReadLevel::kSession:
      return {level, true, "as sequential"};
    case ReadLevel::kSequential:
      return {level, true,
              fmt::format("{}; the replica first catches up with what the connection has seen",
                          kAtAnyReplica)};
    case ReadLevel::kBounded:
      return {level, true,
              "as linearizable, but once per replica and staleness interval; with a version bound, "
              "every read contacts the leader but does not wait for the last versions"};
    case ReadLevel::kEventual:
      return {level, true, kAtAnyReplica};
  }
  return {};
}

ReadOffer OfBallots(const Promise& promise, ReadLevel level) {
  if (level != ReadLevel::kLinearizable) return {level, true, "served as linearizable"};
  return {level, true,
          promise.replicas == 1 ? kAtAnyReplica : "1 round trip, 2 when replicas differ"};
}

/// A site's leader has all that anybody was shown there, and takes nothing before its causes.
ReadOffer OfSites(ReadLevel level) {
  constexpr const char* kAtLeader =
      "no round trip at the site's leader, 1 within the site elsewhere";
  switch (level) {
    case ReadLevel::kLinearizable:
    case ReadLevel::kSequential:
      return {level, false, "sites acknowledge writes without coordinating"};
    case ReadLevel::kBounded:
      return {level, false, "a partitioned site would have to stop serving reads"};
    case ReadLevel::kCausal:
      return {level, true, kAtLeader};
    case ReadLevel::kSession:
    case ReadLevel::kEventual:
      return {level, true, "served as causal"};
  }
  return {};
}

ReadOffer OfMerging(ReadLevel level) {
  switch (level) {
    case ReadLevel::kLinearizable:
    case ReadLevel::kSequential:
      return {level, false, "writes are acknowledged without a global order"};
    case ReadLevel::kCausal:
      return {level, false,
              "a replica applies each peer's writes in order, but does not wait for their causal "
              "dependencies"};
    case ReadLevel::kBounded:
      return {level, false, "a partitioned replica would have to stop serving reads"};
    case ReadLevel::kSession:
      return {level, true,
              fmt::format("{}; served by a replica that has what the connection has seen",
                          kAtAnyReplica)};
    case ReadLevel::kEventual:
      return {level, true, kAtAnyReplica};
  }
  return {};
}

ReadOffer OfferOf(const Promise& promise, ReadLevel level) {
  const Traits& kind = TraitsOf(promise);
  if (kind.model == Model::kRanges) {
    return {level, false, "reads belong to transactions, which are serializable"};
  }
  if (kind.model == Model::kTables) {
    return {level, false, "each CQL request has its own consistency level"};
  }
  if (kind.model == Model::kEvents) {
    return {
        level, level == ReadLevel::kLinearizable,
        level == ReadLevel::kLinearizable
            ? "a round trip to the leader, then any replica serves it"
            : "reads are always linearizable; subscriptions deliver their node's events in order"};
  }
  if (kind.model == Model::kStreams) {
    return {level, level == ReadLevel::kLinearizable,
            level == ReadLevel::kLinearizable
                ? "no round trip at the leader"
                : "records are always read from the partition's leader"};
  }
  switch (kind.agreement) {
    case Agreement::kLog:
      return OfLog(promise, level);
    case Agreement::kBallots:
      return OfBallots(promise, level);
    case Agreement::kNone:
      return HasSites(promise) ? OfSites(level) : OfMerging(level);
  }
  return {};
}

/// "bounded(500)", "bounded(500ms)" or "bounded(100versions)"; nullopt: it is none of them.
std::optional<ReadConsistency> BoundOf(std::string_view text) {
  constexpr std::string_view kBefore = "bounded(";
  if (!text.starts_with(kBefore) || !text.ends_with(')')) return std::nullopt;
  const std::string_view bound = text.substr(kBefore.size(), text.size() - kBefore.size() - 1);
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(bound.data(), bound.data() + bound.size(), number);
  const std::string_view unit(end, bound.data() + bound.size());
  if (error != std::errc() || number == 0) return std::nullopt;
  if (unit == "versions") return ReadConsistency{.level = ReadLevel::kBounded, .versions = number};
  if (number > kReadAgeMaxMs || (!unit.empty() && unit != "ms")) return std::nullopt;
  return ReadConsistency{.level = ReadLevel::kBounded, .age_ms = number};
}

}  // namespace

std::string_view ToText(ReadLevel level) {
  const auto* const found =
      std::ranges::find(kLevels, level, [](const auto& l) { return l.first; });
  return found == kLevels.end() ? "?" : found->second;
}

std::string ToText(const ReadConsistency& read) {
  if (read.versions > 0) return fmt::format("bounded({}versions)", read.versions);
  if (read.level == ReadLevel::kBounded) return fmt::format("bounded({})", read.age_ms);
  return std::string(ToText(read.level));
}

Result<ReadConsistency> ParseReadConsistency(std::string_view text) {
  const std::string lower = user_text::Lowercase(text);
  if (const auto bound = BoundOf(lower)) return *bound;
  for (const auto& [level, name] : kLevels) {
    if (name == lower && level != ReadLevel::kBounded) return ReadConsistency{level};
  }
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format("Unknown read level '{}'; use one of linearizable, sequential, causal, session, "
                  "bounded(<milliseconds up to a day>), bounded(<number>versions), eventual.",
                  utf8::Prefix(text, 64)));
}

std::vector<ReadOffer> ReadOffersOf(const Promise& promise) {
  std::vector<ReadOffer> offers;
  for (const auto& [level, name] : kLevels) offers.push_back(OfferOf(promise, level));
  return offers;
}

Status CheckRead(const Promise& promise, ReadLevel level) {
  const std::vector<ReadOffer> offers = ReadOffersOf(promise);
  const auto asked = std::ranges::find(offers, level, &ReadOffer::level);
  if (asked != offers.end() && asked->kept) return Ok();
  if (asked == offers.end()) return Fail(ErrorCode::kInvalidArgument, "read level");
  std::string why = fmt::format("`{}` is {}: {}", promise.name, Summary(promise), asked->how);
  const auto nearest = std::find_if(asked, offers.end(), [](const auto& o) { return o.kept; });
  if (nearest != offers.end())
    why += fmt::format("; the nearest supported level is {}", ToText(nearest->level));
  return Fail(ErrorCode::kReadLevel, why);
}

}  // namespace coterie::keyspace
