#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/view.h"
#include "model/redis/types/geohash.h"

// What geo commands share.
namespace coterie::redis::ordered {

/// The place that a member's score is, whatever it is.
geo::Point PlaceOf(double score);
/// nullopt: there is no such member.
std::optional<geo::Point> PlaceOf(const Call& call, std::string_view key, std::string_view member);

/// "longitude latitude" at words[i]; nullopt with the error written.
std::optional<geo::Point> ParsePoint(const Call& call, std::size_t i);
/// A unit's metres; nullopt with the error written.
std::optional<double> ParseUnit(const Call& call, std::string_view word);

/// Four decimals, as Redis rounds them.
std::string DistanceText(double distance);
void ReplyPoint(Reply& reply, geo::Point point);

/// GEOSEARCH, GEORADIUS and their like.
Handler GeoSearchHandler(CommandId id);

}  // namespace coterie::redis::ordered
