#pragma once

#include <set>
#include <span>
#include <string>

#include "sql/logical/node.h"

namespace coterie::sql {

/// The session's state that some expressions read and change: the current values of sequences, and
/// settings. Steps normally compute whole batches. One that reads what another changes must take
/// turns with it for each row instead, or currval would give the value of the batch's last row.
class SessionEffects {
 public:
  SessionEffects() = default;
  explicit SessionEffects(std::span<const ExprPtr> expressions) { Add(expressions); }
  explicit SessionEffects(const logical::Node& tree) { Add(tree); }

  /// Null expressions are skipped.
  void Add(std::span<const ExprPtr> expressions);
  void Add(const logical::Node& tree);
  /// Judges by the names in the function's own body.
  void Add(const catalog::Function& function);

  bool reads() const { return !sequences_.read.empty() || !settings_.read.empty(); }
  bool reads_sequences() const { return !sequences_.read.empty(); }
  bool changes() const { return !sequences_.changed.empty() || !settings_.changed.empty(); }
  /// Whether it may read something that `other` changes.
  bool DependsOn(const SessionEffects& other) const;

 private:
  /// The empty name stands for any.
  struct Names {
    std::set<std::string> read;
    std::set<std::string> changed;
  };
  void AddBuiltInCall(const Expr& call);

  Names sequences_;
  Names settings_;
};

}  // namespace coterie::sql
