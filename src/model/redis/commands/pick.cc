#include "model/redis/commands/pick.h"

#include <algorithm>
#include <cstdlib>

#include "model/redis/types/sampling.h"

namespace coterie::redis::ordered {

std::vector<Objects::Element> PickElements(Objects& objects, std::string_view key,
                                           std::int64_t count) {
  constexpr std::int64_t kDrawnMax = 32;
  std::vector<Objects::Element> out;
  const std::int64_t size = objects.Find(key).count;
  if (size == 0 || count == 0) return out;
  // Of a large collection few are drawn one by one; the same twice is drawn again.
  if (std::abs(count) <= kDrawnMax && size > 16 * kDrawnMax) {
    for (int tries = 0; tries < 16 * kDrawnMax && std::ssize(out) < std::abs(count); ++tries) {
      auto drawn = objects.Draw(key);
      if (!drawn) return out;
      const bool known =
          std::ranges::find(out, drawn->first, &Objects::Element::first) != out.end();
      if (count < 0 || !known) out.push_back(std::move(*drawn));
    }
    if (std::ssize(out) == std::abs(count)) return out;
    out.clear();
  }
  return Sample(objects.Elements(key), count, objects.random());
}

}  // namespace coterie::redis::ordered
