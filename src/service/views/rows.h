#pragma once

#include <cstddef>
#include <string>
#include <string_view>

/// Where a view keeps what it knows, in its own keyspace: behind a zero byte, as all that is the
/// cluster's own.
namespace coterie::node::view_rows {

/// view::Definition.
std::string Definition();
/// Where a row is that people know by this key: there Redis's clients look for it, too (see
/// model/redis/commands/places.h).
std::string PlaceOfKey(std::string key);
/// view::Progress, of each keyspace that it is made from.
std::string Progress(std::size_t source);
/// What its groups have come to, by their keys.
std::string Group(std::string_view key);
/// Of a join: the row that has this primary key; behind it those that refer to it.
std::string Joined(std::string_view key);
/// The values that one of a group's aggregates chooses the first of, in their order.
std::string Ordered(std::string_view group, std::size_t aggregate);

}  // namespace coterie::node::view_rows
