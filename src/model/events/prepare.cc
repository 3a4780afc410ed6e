#include "model/events/prepare.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <limits>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "base/masked_json.h"
#include "json/writer.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "model/events/runs.h"

namespace coterie::events {

namespace {

constexpr std::size_t kNameBytesMax = 1024;
constexpr int kWritesMax = 100;
constexpr int kEventsMax = 10'000;
constexpr Knob kRunEvents("events.run_events", kRunMax);
/// Reading one event loads its whole pack, and removing one rewrites it.
constexpr Knob kPackBytes("events.pack_bytes", 8u << 10, 128);
constexpr std::string_view kMetadata = "$metadata";
constexpr std::string_view kTombstone = "$streamDeleted";

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

Status CheckName(const std::string& name) {
  const bool about = name.starts_with(kAbout);
  const std::string_view own = std::string_view(name).substr(about ? kAbout.size() : 0);
  if (own.empty() || own.size() > kNameBytesMax) {
    return Bad(fmt::format("A stream's name has 1 to {} bytes.", kNameBytesMax));
  }
  if (!own.starts_with('$')) return Ok();
  return Bad(fmt::format("'{}': names that begin with $ are those of indexes.", name));
}

/// One that is no object says nothing.
template <class Take>
void ForEachMember(const std::string& json, const Take& take) {
  if (json.empty() || json.find('{') == std::string::npos) return;
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(MaskedJson(json).text()).get(members) != simdjson::SUCCESS) return;
  for (const auto& [name, value] : members) take(name, value);
}

void Correlate(NewEvent& event) {
  if (event.metadata().find("$correlationId") == std::string::npos) return;
  ForEachMember(event.metadata(), [&](std::string_view name, simdjson::dom::element value) {
    std::string_view text;
    const bool fits = name == "$correlationId" && value.get(text) == simdjson::SUCCESS &&
                      text.size() <= kNameBytesMax;
    if (fits) event.set_correlation(std::string(text));
  });
}

/// As other event stores write it: {"$maxAge": seconds, "$maxCount": n, "$tb": revision}.
Status ParseLimits(const NewEvent& event, Limits& limits) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(event.data()).get(members) != simdjson::SUCCESS) {
    return Bad("What is said of a stream is a JSON object.");
  }
  for (const auto& [name, value] : members) {
    if (name == "$acl") {
      return Fail(ErrorCode::kUnimplemented,
                  "$acl: who may read and write what is said by `coterie role grant`.");
    }
    const bool bounds = name == "$maxAge" || name == "$maxCount" || name == "$tb";
    if (!bounds || value.is_null()) continue;
    std::uint64_t number = 0;
    const bool valid = value.get(number) == simdjson::SUCCESS && (name == "$tb" || number > 0) &&
                       (name != "$maxAge" || number <= (1ull << 40));
    if (!valid) return Bad(fmt::format("'{}' is a positive number.", name));
    if (name == "$maxAge") limits.set_max_age_ms(number * 1000);
    if (name == "$maxCount") limits.set_max_count(number);
    // The greatest one is how a deletion is told: read and written again it changes nothing.
    const bool told = number >= std::numeric_limits<std::int64_t>::max();
    if (name == "$tb" && !told) limits.set_truncate_before(number);
  }
  return Ok();
}

Status PrepareWrite(Write& write, int& events) {
  COT_TRY(CheckName(write.stream()));
  if (write.expected() < kAnything && write.expected() != kAStream) {
    return Bad("No such expectation of a stream.");
  }
  std::vector<std::pair<std::uint64_t, std::uint64_t>> ids;
  for (NewEvent& event : *write.mutable_events()) {
    if (++events > kEventsMax) return Bad(fmt::format("More than {} events.", kEventsMax));
    if (event.id().size() != kIdBytes) return Bad("An event's id has 16 bytes.");
    ids.emplace_back(LoadFixed64(event.id().data()), LoadFixed64(event.id().data() + 8));
    if (event.type().empty() || event.type().size() > kNameBytesMax) {
      return Bad(fmt::format("An event's type has 1 to {} bytes.", kNameBytesMax));
    }
    Correlate(event);
  }
  if (ids.empty()) return Bad("There are no events.");
  std::ranges::sort(ids);
  if (std::ranges::adjacent_find(ids) != ids.end()) return Bad("Two events have the same id.");
  if (!write.stream().starts_with(kAbout) || write.removal() != Write::NOTHING) return Ok();
  if (write.events_size() != 1 || write.events(0).type() != kMetadata) {
    return Bad(fmt::format("'{}' takes one {} event at a time.", write.stream(), kMetadata));
  }
  return ParseLimits(write.events(0), *write.mutable_limits());
}

Status PrepareAppend(Append& append) {
  if (append.writes().empty() || append.writes_size() > kWritesMax) {
    return Bad(fmt::format("An append is to 1 to {} streams.", kWritesMax));
  }
  std::set<std::string_view> streams;
  int events = 0;
  for (Write& write : *append.mutable_writes()) {
    if (!streams.insert(write.stream()).second) return Bad("Each stream is written to once.");
    COT_TRY(PrepareWrite(write, events));
  }
  return Ok();
}

Status CheckSnapshot(const Append& snapshot) {
  if (snapshot.writes_size() != 1 || snapshot.writes(0).events_size() != 1) {
    return Bad("A snapshot is one state of one stream.");
  }
  const Write& write = snapshot.writes(0);
  if (write.expected() < 0) return Bad("A snapshot names the revision that it was made of.");
  return CheckName(write.stream());
}

}  // namespace

Status Prepare(Request& request) {
  if (request.has_append()) return PrepareAppend(*request.mutable_append());
  if (request.has_snapshot()) return CheckSnapshot(request.snapshot());
  const std::string& prefix = request.encrypt().prefix();
  if (prefix.starts_with('$') || prefix.size() > kNameBytesMax) {
    return Bad("No stream's name begins so.");
  }
  const Read& read = request.read();
  if (read.from_snapshot() && (read.stream().empty() || read.backward() || read.upto() != 0)) {
    return Bad("From its snapshot on, one stream is read, forward, and as it is now.");
  }
  return Ok();
}

void StoreInRuns(Append& append) {
  append.set_run_events(static_cast<std::uint32_t>(kRunEvents.value()));
  append.set_pack_bytes(static_cast<std::uint32_t>(kPackBytes.value()));
}

void AddRemoval(const std::string& stream, std::int64_t expected, bool tombstone, std::string id,
                Append& append) {
  Write& write = *append.add_writes();
  write.set_stream(std::string(kAbout).append(stream));
  write.set_expected(kAnything);
  write.set_removal(tombstone ? Write::TOMBSTONE : Write::DELETE);
  NewEvent& event = *write.add_events();
  event.set_id(std::move(id));
  event.set_type(std::string(tombstone ? kTombstone : kMetadata));
  event.set_json(true);
  event.set_data(json::Object{{"$tb", std::numeric_limits<std::int64_t>::max()}}.text());
  Check& check = *append.add_checks();
  check.set_stream(stream);
  check.set_expected(expected);
}

}  // namespace coterie::events
