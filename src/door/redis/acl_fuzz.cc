#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/redis/acl_rules.h"

// Any bytes as a rule of ACL SETUSER, and as rules that are stored.

COT_FUZZER(door_redis_acl_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  using namespace coterie::door::redis;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (text.starts_with('>') || text.starts_with('<')) return 0;  // slow on purpose
  access::User user = NewAclUser();
  if (ApplyRule(user, text).empty()) {
    const AclRules rules(user.redis_rules);
    COT_ASSERT(rules.ToText() == user.redis_rules);
    COT_ASSERT(!AclLine("name", user).empty());
  }
  (void)AclRules(text).ToText();
  return 0;
}
