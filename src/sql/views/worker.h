#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/kind/ranges.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/views/building.h"
#include "sql/views/folding.h"
#include "sql/views/joining.h"
#include "sql/views/query.h"
#include "sql/views/source.h"

namespace coterie::sql {

/// Keeps one view up to date. Two of them at once, on different nodes, are a waste and no mistake:
/// each change is written only if the view is as far as it was when the change was computed.
class ViewWorker {
 public:
  /// All outlive it. `keyspace`: the view's own, which may have another name than the view.
  /// `control` is the first reactor's, and `host` that of the worker's.
  ViewWorker(node::ViewControl control, node::ViewHost host, std::string keyspace);
  ViewWorker(node::ViewControl control, std::string keyspace)
      : ViewWorker(control, control.views, std::move(keyspace)) {}
  ~ViewWorker() { scope_.Cancel(); }

  void Start() { scope_.Spawn(Run()); }
  /// For how long it has lacked something that is known here to have changed.
  Duration behind() const;

 private:
  /// What was read and is not in the view yet.
  struct Batch {
    std::vector<RowChange> changes{};
    bool quiet = true;  ///< nothing at all has changed
    std::size_t bytes = 0;
    /// So many of the first were there before: none of them belongs to the next.
    std::size_t apart = 0;
    std::uint64_t apart_at = 0;  ///< as Cut::at
  };
  /// Up to where it can be taken.
  struct Cut {
    std::size_t count = 0;
    std::string next;
    std::uint64_t at = 0;
    bool all = false;  ///< and that is all there is
  };

  runtime::Task<void> Run();
  runtime::Task<void> Follow(std::size_t source);
  runtime::Task<Status> FollowOnce(std::size_t source, runtime::Job* job);
  /// What belongs together is taken together, or not yet.
  static Cut CutOf(const Batch& batch, const RowPage& page);
  runtime::Task<Status> TakeAll(std::size_t source, ViewQuery* query, Batch* batch, Cut cut);
  /// Takes less, and says so in `*cut`, where that is written at a lower price.
  runtime::Task<Status> Take(std::size_t source, ViewQuery* query, const Batch* batch, Cut* cut);
  /// Of Take. `joining` null: it has no join. Counts in `*after` what fails.
  runtime::Task<Status> FoldIn(const Batch* batch, Cut* cut, Joining* joining, Folding* folding,
                               view::Progress* after);
  runtime::Task<Status> Write(node::Ranges::Body body);
  runtime::Task<void> TakePlace();
  /// What it counted by is gone, so whatever takes its place need not be as far.
  runtime::Task<void> ForgetHowFar(std::size_t source);
  /// From all that there is now, with the columns that there are now.
  runtime::Task<Status> BeginAnew(bool building);
  /// Removes all that it has come to, and how far it was.
  runtime::Task<Status> Clear();
  bool IsReplaced(const view::Progress& progress) const;

  runtime::World& world_;
  const node::ViewControl control_;  // used only on the first reactor
  const node::ViewHost host_;
  Counter& steps_;
  const std::string keyspace_;
  node::ViewState view_;  // as it was written last, or read
  std::vector<std::optional<Instant>> behind_since_;
  std::vector<Instant> written_;  // each keyspace's progress
  Extents extents_;               // as this worker left them; of several keyspaces: none
  bool begins_anew_ = false;      // it cannot go on from where it is
  runtime::Notification changed_;
  runtime::Scope following_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql
