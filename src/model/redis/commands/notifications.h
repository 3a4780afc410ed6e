#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/types/object_type.h"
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
/// The same with the classes that Redis leaves out beside "A", so that it can be parsed again.
std::string ToExactText(EventClasses classes);
/// Whether notifications name the fields of hashes.
bool NotifiesFields(EventClasses classes);

/// Publishes one event of the class with that letter, if the class is enabled. `fields` are those
/// of a hash that it is about.
void Notify(View& view, char event_class, std::string_view event, std::string_view key,
            Words fields = {});
/// Publishes "new", or "overwritten" and "type_changed", for a key whose whole value is replaced.
void NotifyReplaced(View& view, std::string_view key, ObjectType before, ObjectType after);

/// Tells that a key has expired, if that is asked for. Like all of a view's messages it goes out
/// once what happens in the view has happened.
void TellExpired(View& view, std::string_view key);
void TellEvicted(View& view, std::string_view key);
/// The same of fields of a hash; `last`: it has gone with them.
void TellFieldsExpired(View& view, std::string_view key, Words fields, bool last);
/// Tells what `command` did to the keys that it changed, by the names that Redis has for it.
/// Commands whose events depend on more than that call Notify themselves.
void TellChanges(Objects& objects, const Command& command, Words words);

}  // namespace coterie::redis::ordered
