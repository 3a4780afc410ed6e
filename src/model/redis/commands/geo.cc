// Places: members of sorted sets whose scores say where they are.
#include "model/redis/commands/geo.h"

#include <fmt/format.h>

#include <cmath>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// As an x86 machine makes bits of any score, also of one that is no place.
std::uint64_t BitsOf(double score) {
  constexpr double kEdge = 9223372036854775808.0;
  if (!(score >= -kEdge && score < kEdge)) return std::uint64_t{1} << 63;
  return static_cast<std::uint64_t>(static_cast<std::int64_t>(score));
}

bool IsSortedSet(const Call& call, const View::Object& object) {
  return call.Accepts(object, ObjectType::kSortedSet);
}

/// ZADD with places instead of scores.
void GeoAdd(const Call& call) {
  std::size_t i = 2;
  bool nx = false, xx = false;
  for (; i < call.size(); ++i) {
    nx = nx || IsWord(call[i], "nx");
    xx = xx || IsWord(call[i], "xx");
    if (!IsWord(call[i], "nx") && !IsWord(call[i], "xx") && !IsWord(call[i], "ch")) break;
  }
  if ((call.size() - i) % 3 != 0 || (nx && xx)) return call.SyntaxError();
  std::vector<std::string> scores;
  std::vector<std::string_view> words(call.words.begin(),
                                      call.words.begin() + static_cast<std::ptrdiff_t>(i));
  words.front() = "zadd";
  for (std::size_t at = i; at < call.size(); at += 3) {
    const auto point = ParsePoint(call, at);
    if (!point) return;
    scores.push_back(std::to_string(geo::Encode(*point)));
  }
  for (std::size_t n = 0; n < scores.size(); ++n) {
    words.push_back(scores[n]);
    words.push_back(call[i + 3 * n + 2]);
  }
  const Command& add = RowOf(CommandId::kZadd);
  HandlerOf(add.id)(Call{call.view, add, words, call.reply});
}

void GeoPos(const Call& call) {
  if (!IsSortedSet(call, call.view.Find(call[1]))) return;
  call.reply.Array(call.size() - 2);
  for (const std::string_view member : call.words.subspan(2)) {
    const auto place = PlaceOf(call, call[1], member);
    if (place) {
      ReplyPoint(call.reply, *place);
    } else {
      call.reply.NullArray();
    }
  }
}

void GeoHash(const Call& call) {
  if (!IsSortedSet(call, call.view.Find(call[1]))) return;
  call.reply.Array(call.size() - 2);
  for (const std::string_view member : call.words.subspan(2)) {
    const auto place = PlaceOf(call, call[1], member);
    if (place) {
      call.reply.Bulk(geo::ToText(*place));
    } else {
      call.reply.Null();
    }
  }
}

void GeoDist(const Call& call) {
  std::optional<double> unit = 1;
  if (call.size() == 5) unit = ParseUnit(call, call[4]);
  if (!unit) return;
  if (call.size() > 5) return call.SyntaxError();
  if (!IsSortedSet(call, call.view.Find(call[1]))) return;
  const auto from = PlaceOf(call, call[1], call[2]);
  const auto to = PlaceOf(call, call[1], call[3]);
  if (!from || !to) return call.reply.Null();
  call.reply.Bulk(DistanceText(geo::Distance(*from, *to) / *unit));
}

}  // namespace

geo::Point PlaceOf(double score) { return geo::Decode(BitsOf(score)); }

std::optional<geo::Point> PlaceOf(const Call& call, std::string_view key, std::string_view member) {
  const auto score = call.objects().Score(key, member);
  if (!score) return std::nullopt;
  return PlaceOf(*score);
}

std::optional<geo::Point> ParsePoint(const Call& call, std::size_t i) {
  const auto longitude = ParseDouble(call[i]);
  const auto latitude = longitude ? ParseDouble(call[i + 1]) : std::nullopt;
  if (!latitude) return call.NotFloat(), std::nullopt;
  const geo::Point point{*longitude, *latitude};
  if (geo::IsValid(point)) return point;
  call.reply.Error(
      fmt::format("ERR invalid longitude,latitude pair {:.6f},{:.6f}", *longitude, *latitude));
  return std::nullopt;
}

std::optional<double> ParseUnit(const Call& call, std::string_view word) {
  if (IsWord(word, "m")) return 1;
  if (IsWord(word, "km")) return 1000;
  if (IsWord(word, "ft")) return 0.3048;
  if (IsWord(word, "mi")) return 1609.34;
  call.reply.Error("ERR unsupported unit provided. please use M, KM, FT, MI");
  return std::nullopt;
}

std::string DistanceText(double distance) {
  const long long scaled = std::llrint(distance * 10000.0);
  return fmt::format("{}.{:04}", scaled / 10000, scaled % 10000);
}

void ReplyPoint(Reply& reply, geo::Point point) {
  reply.Array(2);
  reply.Double(point.longitude);
  reply.Double(point.latitude);
}

Handler GeoHandler(CommandId id) {
  switch (id) {
    case CommandId::kGeoadd:
      return GeoAdd;
    case CommandId::kGeopos:
      return GeoPos;
    case CommandId::kGeohash:
      return GeoHash;
    case CommandId::kGeodist:
      return GeoDist;
    default:
      return GeoSearchHandler(id);
  }
}

}  // namespace coterie::redis::ordered
