// GEOSEARCH, GEORADIUS and their like: places in a circle or a box.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/geo.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/score_pages.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

enum class Sorting : std::uint8_t { kNone, kNearest, kFarthest };

struct Request {
  std::string_view key;
  bool there = false;  ///< the key
  std::optional<std::string_view> store;
  bool store_distances = false;
  bool has_center = false, has_shape = false;
  geo::Shape shape;
  double unit = 1;  ///< in metres
  bool with_distance = false, with_hash = false, with_place = false;
  Sorting sorting = Sorting::kNone;
  std::int64_t count = 0;  ///< 0: all
  bool any = false;
};

struct Found {
  std::string member;
  double score = 0;
  geo::Point place;
  double distance = 0;    ///< metres
  std::size_t index = 0;  ///< in the order in which they were found
};

/// What a command may say, by its name.
struct Syntax {
  bool free = false;    ///< GEOSEARCH: center and shape are options
  bool member = false;  ///< GEORADIUSBYMEMBER
  bool stores = false;  ///< GEOSEARCHSTORE
  bool may_store = false;
};

Syntax SyntaxOf(CommandId id) {
  switch (id) {
    case CommandId::kGeosearch:
      return {.free = true};
    case CommandId::kGeosearchstore:
      return {.free = true, .stores = true};
    case CommandId::kGeoradiusbymember:
      return {.member = true, .may_store = true};
    case CommandId::kGeoradiusbymemberRo:
      return {.member = true};
    case CommandId::kGeoradius:
      return {.may_store = true};
    default:
      return {};
  }
}

/// A length that is not negative.
std::optional<double> ParseLength(const Call& call, std::string_view word, std::string_view what) {
  const auto length = ParseDouble(word);
  if (!length) call.reply.Error(fmt::format("ERR need numeric {}", what));
  return length;
}

/// "radius unit" at words[i].
bool ParseCircle(const Call& call, std::size_t i, Request& request) {
  const auto radius = ParseLength(call, call[i], "radius");
  if (!radius) return false;
  if (*radius < 0) return call.reply.Error("ERR radius cannot be negative"), false;
  const auto unit = ParseUnit(call, call[i + 1]);
  if (!unit) return false;
  request.unit = *unit;
  request.shape.box = false;
  request.shape.radius = *radius * *unit;
  request.has_shape = true;
  return true;
}

/// "width height unit" at words[i].
bool ParseBox(const Call& call, std::size_t i, Request& request) {
  const auto width = ParseLength(call, call[i], "width");
  const auto height = width ? ParseLength(call, call[i + 1], "height") : std::nullopt;
  if (!height) return false;
  if (*width < 0 || *height < 0) {
    return call.reply.Error("ERR height or width cannot be negative"), false;
  }
  const auto unit = ParseUnit(call, call[i + 2]);
  if (!unit) return false;
  request.unit = *unit;
  request.shape.box = true;
  request.shape.width = *width * *unit;
  request.shape.height = *height * *unit;
  request.has_shape = true;
  return true;
}

bool ParseMember(const Call& call, std::string_view member, Request& request) {
  request.has_center = true;
  if (!request.there) return true;
  const auto place = PlaceOf(call, request.key, member);
  if (!place) return call.reply.Error("ERR could not decode requested zset member"), false;
  request.shape.center = *place;
  return true;
}

bool ParseLocation(const Call& call, std::size_t i, Request& request) {
  const auto point = ParsePoint(call, i);
  if (!point) return false;
  request.shape.center = *point;
  request.has_center = true;
  return true;
}

/// An option that needs no word behind it; false: it is none.
bool ReadFlag(std::string_view word, Request& request) {
  if (IsWord(word, "withdist")) return request.with_distance = true;
  if (IsWord(word, "withhash")) return request.with_hash = true;
  if (IsWord(word, "withcoord")) return request.with_place = true;
  if (IsWord(word, "any")) return request.any = true;
  if (IsWord(word, "asc")) return request.sorting = Sorting::kNearest, true;
  if (IsWord(word, "desc")) return request.sorting = Sorting::kFarthest, true;
  return false;
}

/// An option at words[i] that only GEOSEARCH has; `i` moves to its last word. nullopt: it is none;
/// false with the error written.
std::optional<bool> ReadFreeOption(const Call& call, std::size_t& i, bool stores, bool from_member,
                                   Request& request) {
  const std::size_t at = i + 1, more = call.size() - at;
  if (stores && IsWord(call[i], "storedist")) return request.store_distances = true;
  if (more >= 1 && IsWord(call[i], "frommember") && (!request.has_center || from_member)) {
    i += 1;
    return ParseMember(call, call[at], request);
  }
  if (more >= 2 && IsWord(call[i], "fromlonlat") && !from_member) {
    i += 2;
    return ParseLocation(call, at, request);
  }
  if (more >= 2 && IsWord(call[i], "byradius") && (!request.has_shape || !request.shape.box)) {
    i += 2;
    return ParseCircle(call, at, request);
  }
  if (more >= 3 && IsWord(call[i], "bybox") && (!request.has_shape || request.shape.box)) {
    i += 3;
    return ParseBox(call, at, request);
  }
  return std::nullopt;
}

bool ParseOptions(const Call& call, std::size_t i, const Syntax& syntax, Request& request) {
  bool from_member = false;
  for (; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    if (ReadFlag(call[i], request)) continue;
    if (more && IsWord(call[i], "count")) {
      const auto count = ParseInteger(call[++i]);
      if (!count) return call.NotInteger(), false;
      if (*count <= 0) return call.reply.Error("ERR COUNT must be > 0"), false;
      request.count = *count;
      continue;
    }
    if (more && syntax.may_store && (IsWord(call[i], "store") || IsWord(call[i], "storedist"))) {
      request.store_distances = IsWord(call[i], "storedist");
      request.store = call[++i];
      continue;
    }
    const bool member = IsWord(call[i], "frommember");
    const auto read =
        syntax.free ? ReadFreeOption(call, i, syntax.stores, from_member, request) : std::nullopt;
    if (!read) return call.SyntaxError(), false;
    if (!*read) return false;
    from_member = from_member || member;
  }
  return true;
}

/// False with the error written.
bool Check(const Call& call, const Syntax& syntax, const Request& request) {
  const bool shows = request.with_distance || request.with_hash || request.with_place;
  std::string error;
  if (request.store && shows) {
    error = fmt::format("{} is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                        syntax.stores ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
  } else if (syntax.free && !request.has_center) {
    error = fmt::format("exactly one of FROMMEMBER or FROMLONLAT can be specified for {}", call[0]);
  } else if (syntax.free && !request.has_shape) {
    error = fmt::format("exactly one of BYRADIUS and BYBOX can be specified for {}", call[0]);
  } else if (request.any && request.count == 0) {
    error = "the ANY argument requires COUNT argument";
  }
  if (error.empty()) return true;
  return call.reply.Error("ERR " + error), false;
}

std::optional<Request> Parse(const Call& call) {
  const Syntax syntax = SyntaxOf(call.command.id);
  Request request{.key = call[syntax.stores ? 2 : 1], .store = {}, .shape = {}};
  const auto& object = call.view.Find(request.key);
  if (!call.Accepts(object, ObjectType::kSortedSet)) return std::nullopt;
  request.there = object.type != ObjectType::kNone;
  std::size_t options = syntax.stores ? 3 : 2;
  if (syntax.stores) request.store = call[1];
  if (!syntax.free) {
    options = syntax.member ? 5 : 6;
    const bool center =
        syntax.member ? ParseMember(call, call[2], request) : ParseLocation(call, 2, request);
    if (!center) return std::nullopt;
    // Redis does not look at these words where there is no key to find the member in.
    const bool looks = request.there || !syntax.member;
    if (looks && !ParseCircle(call, options - 2, request)) return std::nullopt;
  }
  if (!ParseOptions(call, options, syntax, request) || !Check(call, syntax, request)) {
    return std::nullopt;
  }
  if (request.count != 0 && request.sorting == Sorting::kNone && !request.any) {
    request.sorting = Sorting::kNearest;
  }
  return request;
}

std::vector<Found> Search(const Call& call, const Request& request) {
  std::vector<Found> out;
  const std::size_t enough = request.any ? static_cast<std::size_t>(request.count) : 0;
  const Identity owner = call.objects().IdentityOf(request.key);
  const auto wants_more = [&] { return enough == 0 || out.size() < enough; };
  const auto take = [&](Scored& scored) {
    call.objects().kv().Tick();
    const geo::Point place = PlaceOf(scored.score);
    double distance = 0;
    if (geo::Contains(request.shape, place, distance)) {
      out.push_back({std::move(scored.member), scored.score, place, distance, out.size()});
    }
    return wants_more();
  };
  for (const auto& [first, end] : geo::Cover(request.shape)) {
    KeyRange box{ScoreBound(owner, static_cast<double>(first), false),
                 ScoreBound(owner, static_cast<double>(end), false)};
    VisitScores(call.objects(), request.key, std::move(box), enough, KvTransaction::From::kFirst,
                take);
    if (!wants_more()) break;
  }
  return out;
}

void Order(const Call& call, const Request& request, std::vector<Found>& found) {
  if (request.sorting == Sorting::kNone) return;  // with a COUNT, ANY has limited the search
  const double sign = request.sorting == Sorting::kNearest ? 1 : -1;
  const auto order = [&call, sign](const Found& one) {
    call.view.Tick();
    return std::pair(sign * one.distance, one.index);
  };
  if (request.count != 0 && request.count < std::ssize(found)) {
    std::ranges::nth_element(found, found.begin() + request.count, {}, order);
    found.resize(static_cast<std::size_t>(request.count));
  }
  std::ranges::sort(found, {}, order);
}

void ReplyFound(const Call& call, const Request& request, const std::vector<Found>& found) {
  const std::size_t more =
      (request.with_distance ? 1 : 0) + (request.with_hash ? 1 : 0) + (request.with_place ? 1 : 0);
  call.reply.Array(found.size());
  for (const Found& one : found) {
    if (more > 0) call.reply.Array(more + 1);
    call.reply.Bulk(one.member);
    if (request.with_distance) call.reply.Bulk(DistanceText(one.distance / request.unit));
    if (request.with_hash) call.reply.Integer(static_cast<std::int64_t>(one.score));
    if (request.with_place) ReplyPoint(call.reply, one.place);
  }
}

void GeoSearch(const Call& call) {
  const auto request = Parse(call);
  if (!request) return;
  std::vector<Found> found;
  if (request->there) found = Search(call, *request);
  Order(call, *request, found);
  if (!request->store) return ReplyFound(call, *request, found);
  call.StoreMembers(*request->store, ObjectType::kSortedSet, [&](const KeyView::MemberSink& add) {
    for (const Found& one : found) {
      add(one.member, request->store_distances ? one.distance / request->unit : one.score);
    }
  });
}

}  // namespace

Handler GeoSearchHandler(CommandId id) {
  switch (id) {
    case CommandId::kGeoradius:
    case CommandId::kGeoradiusRo:
    case CommandId::kGeoradiusbymember:
    case CommandId::kGeoradiusbymemberRo:
    case CommandId::kGeosearch:
    case CommandId::kGeosearchstore:
      return GeoSearch;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
