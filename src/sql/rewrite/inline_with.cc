#include <map>
#include <utility>

#include "sql/mutants.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

class WithInliner {
 public:
  WithInliner(const NodePtr& root, Rewriter& rewriter) : rewriter_(rewriter) {
    rewriter.Transform(root, [this](const NodePtr& node) {
      if (node->kind == logical::Kind::kSharedScan && expanded_.try_emplace(node).second)
        ++readers_[node->shared[0].get()];
      return node;
    });
  }

  NodePtr Inline(const NodePtr& node) {
    if (node->kind == logical::Kind::kWith && rewriter_.Step()) return InlineQueries(*node);
    if (node->kind == logical::Kind::kSharedScan) return Expand(node);
    const auto below = [this](const NodePtr& one) { return Inline(one); };
    return rewriter_.MapSubqueryTrees(rewriter_.MapInputs(node, below), below);
  }

 private:
  NodePtr Expand(const NodePtr& scan) {
    const auto found = inlined_.find(scan->shared[0].get());
    if (found == inlined_.end()) return scan;
    NodePtr& out = expanded_[scan];
    if (out != nullptr) return out;
    logical::Query query = readers_[found->first] > 1 && !COT_SQL_MUTANT(kInlinesSameColumns)
                               ? rewriter_.Renumber(found->second)
                               : found->second;
    return out = MakeCompute(std::move(query.root), scan->columns, std::move(query.outputs));
  }

  bool Pays(const logical::Shared& shared, const logical::Node& query) {
    using enum logical::Shared::Materialized;
    if (COT_SQL_MUTANT(kInlinesWrites)) return true;
    if (query.is_volatile || query.kind == logical::Kind::kRecursion) return false;
    if (shared.materialized == kAlways) return false;
    return readers_[&shared] <= 1 || (shared.materialized == kNever && !rewriter_.is_hurried());
  }

  /// A query reads only those before it.
  NodePtr InlineQueries(const logical::Node& with) {
    auto out = std::make_unique<logical::Node>(logical::Kind::kWith);
    out->inputs.emplace_back();
    for (std::size_t i = 0; i < with.shared.size(); ++i) {
      NodePtr query = Inline(with.inputs[i + 1]);
      inlined_.erase(with.shared[i].get());
      if (Pays(*with.shared[i], *query) && DepthOf(*query) < kDepthMax) {
        inlined_[with.shared[i].get()] = {.root = std::move(query), .outputs = with.rows[i]};
        continue;
      }
      out->inputs.push_back(std::move(query));
      out->shared.push_back(with.shared[i]);
      out->rows.push_back(with.rows[i]);
    }
    out->inputs[0] = Inline(with.input());
    return out->shared.empty() ? out->input() : Make(std::move(*out));
  }

  /// The other rules take time and stack in proportion to the depth of the tree.
  static constexpr int kDepthMax = 100;
  static int DepthOf(const logical::Node& node) {
    int depth = 0;
    for (const logical::Node* at = &node; !at->inputs.empty(); at = at->input().get()) ++depth;
    return depth;
  }

  Rewriter& rewriter_;
  // A kLock repeats the subqueries below it, and a column must mean the same in both places.
  std::map<NodePtr, NodePtr> expanded_;
  std::map<const logical::Shared*, int> readers_;
  std::map<const logical::Shared*, logical::Query> inlined_;
};

}  // namespace

NodePtr InlineWith(const NodePtr& root, Rewriter& rewriter) {
  return WithInliner(root, rewriter).Inline(root);
}

}  // namespace coterie::sql
