#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/admin/cluster_json.h"
#include "door/admin/declarations.h"
#include "door/admin/json_text.h"

// Any bytes as the declaration of a keyspace, and as a text that is quoted.

COT_FUZZER(door_admin_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string quoted = coterie::Quote(text);
  COT_ASSERT(quoted.size() >= 2);
  auto declared = door::admin::ParseDeclaration(text);
  if (!declared) return 0;
  const auto completed = keyspace::Complete(std::move(declared->promise));
  if (completed) COT_ASSERT(!door::admin::PromiseJson(*completed).text().empty());
  return 0;
}
