#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/words/words.h"

namespace coterie::redis::ordered {

class Objects;
class View;

/// Which changes of keys subscribers are told of: Redis's `notify-keyspace-events`. It is kept in
/// the keyspace, and so is the same at all nodes.
using EventClasses = std::uint32_t;
inline constexpr std::string_view kEventsSetting = "notify-keyspace-events";

/// "KEA"; nullopt: there is a letter that means nothing, or that is not served ('m': reads that
/// found nothing).
std::optional<EventClasses> ParseEventClasses(std::string_view text);
/// As Redis writes them.
std::string ToText(EventClasses classes);

/// Tells that a key has expired, if that is asked for. Like all of a view's messages it goes out
/// once what happens in the view has happened.
void TellExpired(View& view, std::string_view key);
/// The same of fields of a hash; `last`: it has gone with them.
void TellFieldsExpired(View& view, std::string_view key, bool last);
/// Tells what `command` did to the keys that it changed, by the names that Redis has for it.
void TellChanges(Objects& objects, const Command& command, Words words);

}  // namespace coterie::redis::ordered
