#include "cli/common/member_answers.h"

namespace coterie::cli {

Result<std::vector<MemberAnswer>> AskMembers(const ClusterChoice& choice,
                                             const AdminRequest& request, Duration patience) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(choice, patience));
  std::vector<std::string> names;
  std::vector<AdminRequest> requests;
  for (const NodeView& node : nodes) {
    if (node.standing == Standing::kOutside) continue;
    names.push_back(node.name);
    requests.push_back(request);
    requests.back().node = node.admin;
  }
  std::vector<MemberAnswer> answers;
  Error last{ErrorCode::kConnectFailed, Outcome::kNotApplied, "No node answers."};
  std::vector<Result<Json>> said = CallAdmin(std::move(requests), patience);
  for (std::size_t i = 0; i < said.size(); ++i) {
    if (said[i]) {
      answers.emplace_back(std::move(names[i]), std::move(*said[i]));
    } else {
      last = std::move(said[i].error());
    }
  }
  if (answers.empty()) return std::unexpected(std::move(last));
  return answers;
}

}  // namespace coterie::cli
