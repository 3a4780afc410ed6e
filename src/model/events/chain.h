#pragma once

#include <string>
#include <string_view>

namespace coterie::events {

/// SHA-256 of an event's bytes: all that stays of one that was removed.
std::string DigestOf(std::string_view event);
/// Sums up an event and, by `before`, all that came before it; "" before the first. Whoever has
/// written down one such sum can tell later whether anything before it is another than it was.
std::string ChainOf(std::string_view before, std::string_view digest);
/// Sets `chain` to ChainOf(chain, DigestOf(event)), in place.
void ExtendChain(std::string& chain, std::string_view event);

}  // namespace coterie::events
