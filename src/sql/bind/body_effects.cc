#include "sql/bind/body_effects.h"

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

#include "sql/bind/cluster_calls.h"
#include "sql/catalog/routines.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

namespace {

/// This is found while a call is bound, on the reactor.
constexpr std::size_t kInspectedBodyBytesMax = 256U << 10U;

bool MentionsWord(std::string_view text, std::string_view lower) {
  const auto same = [](unsigned char a, unsigned char b) { return std::tolower(a) == b; };
  return !std::ranges::search(text, lower, same).empty();
}

}  // namespace

BodyEffects EffectsOfOnlyStatement(const catalog::Function& function, const Catalog& catalog) {
  const std::string& text =
      function.statements_size() == 1 ? function.statements(0).text() : function.body();
  if (IsPlpgsql(function) || text.size() > kInspectedBodyBytesMax) return {};
  if (!MentionsWord(text, "redis") && !MentionsWord(text, "coterie")) return {};
  const SqlResult<Parsed> parsed = Parse(text);
  if (!parsed || parsed->statement == nullptr) return {};
  BodyEffects out;
  for (const ProtobufCMessage* const node : NodesBelow(*parsed->statement)) {
    const ProtobufCMessageDescriptor* const kind = node->descriptor;
    if (kind == &pg_query__func_call__descriptor) {
      const auto* const call = reinterpret_cast<const PgQuery__FuncCall*>(node);
      out.calls_redis = out.calls_redis || LastWord(COT_NODES(call, funcname)) == "redis";
      // With a user's function of that name, the nested statement finds out which is meant.
      const SessionFunction* const own =
          ClusterFunctionNamed(DottedNameOf(COT_NODES(call, funcname)));
      out.has_effects = out.has_effects || out.calls_redis ||
                        (own != nullptr && own->writes &&
                         !catalog.HasFunctionNamed(LastWord(COT_NODES(call, funcname))));
    }
  }
  return out;
}

}  // namespace coterie::sql
