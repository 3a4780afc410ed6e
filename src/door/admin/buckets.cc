#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/reply.h"
#include "node/files/check.h"

namespace coterie::door::admin {

AsyncResponse CheckBucket(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const files::ListRequest request{.path = {call->name(), texts["prefix"]},
                                   .after_key = texts["after_key"],
                                   .after_id = texts["after_id"]};
  const auto report =
      co_await files::CheckObjects(call->parts.files, request, texts["deep"] == "true");
  if (!report)
    co_return std::unexpected(report.error().cause.value_or(
        Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied, report.error().message}));
  const placement::ClusterMapPtr map = call->parts.directory->map();
  json::Array findings;
  for (const auto& finding : report->findings) {
    findings.Add({{"key", finding.key},
                  {"version", finding.version},
                  {"readable", finding.readable},
                  {"nodes", json::ArrayOf(finding.nodes,
                                          [&map](NodeId node) { return map->NameOf(node); })}});
  }
  co_return JsonReply({{"objects", report->objects},
                       {"bytes", report->bytes},
                       {"findings", findings},
                       {"next_key", report->next_key},
                       {"next_id", report->next_id}});
}

}  // namespace coterie::door::admin
