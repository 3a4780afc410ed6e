#pragma once

#include <string>

#include "door/redis/convergent/call.h"
#include "model/redis/types/key_view.h"

namespace coterie::door::redis {

/// The cells of this node's replica, for one command. A Change is one mutation; how many replicas
/// must have it before the answer is in the call's ticket.
class CellView final : public KeyView {
 public:
  explicit CellView(CellCall& call) : call_(call), store_(call.store) {}

  std::int64_t now_ms() const override { return static_cast<std::int64_t>(store_.wall_ms()); }
  ObjectType TypeOf(std::string_view key) override;
  std::uint64_t ExpiryOf(std::string_view key) override;
  std::optional<std::string_view> StringOf(std::string_view key) override;
  std::int64_t SizeOf(std::string_view key, ObjectType type) override;
  std::optional<std::string> FieldOf(std::string_view key, std::string_view field) override;
  bool HasMember(std::string_view key, std::string_view member) override;
  std::optional<double> ScoreOf(std::string_view key, std::string_view member) override;
  void Visit(std::string_view key, ObjectType type, const Visitor& visit) override;
  void VisitDrawn(std::string_view key, ObjectType type, std::int64_t count,
                  const Visitor& visit) override;
  std::int64_t RankOf(std::string_view key, const Scored& member, bool reversed) override;
  std::vector<Scored> Within(std::string_view key, const SortedRange& range) override;
  std::int64_t CountWithin(std::string_view key, const SortedRange& range) override;

  bool IsSingle(std::string_view key) override;
  bool MayDecide(std::string_view option) override;
  bool Change(std::string_view key, const std::function<void()>& make) override;

  bool Delete(std::string_view key) override { return edit_->RemoveKey(key); }
  void SetExpiry(std::string_view key, std::uint64_t expires_at_ms) override;
  void SetString(std::string_view key, std::string_view value,
                 std::optional<std::uint64_t> expires_at_ms) override;
  bool SetField(std::string_view key, std::string_view field, std::string_view value) override {
    return edit_->HashSet(key, field, value);
  }
  bool AddMember(std::string_view key, std::string_view member) override {
    return edit_->SetAdd(key, member);
  }
  void SetScore(std::string_view key, std::string_view member, double score) override {
    edit_->SortedSetAdd(key, member, score);
  }
  bool RemoveElement(std::string_view key, ObjectType type, std::string_view name) override;
  Result<std::int64_t> AddToString(std::string_view key, std::int64_t amount) override {
    return edit_->Increment(key, amount, call_.context.operation);
  }
  Result<std::int64_t> AddToField(std::string_view key, std::string_view field,
                                  std::int64_t amount) override {
    return edit_->HashIncrement(key, field, amount);
  }
  double AddToScore(std::string_view key, std::string_view member, double amount) override {
    return edit_->SortedSetIncrement(key, member, amount);
  }

  /// Whether the command has visited more than kWorkingBytesMax of elements. Visits end early from
  /// then on, Change does nothing, and the reply must be replaced.
  bool over_budget() const;

 private:
  /// Counts an element that the command may keep; false: over budget.
  bool Charge(const Element& element);
  /// A random element of a large collection; nullopt: the stored state is damaged.
  std::optional<std::string> DrawName(std::string_view key, ObjectType type);
  /// Those within the limits of `range`, whatever its offset and limit are.
  void VisitWithin(std::string_view key, const SortedRange& range, const Visitor& visit);

  CellCall& call_;
  cells::Store& store_;
  cells::Edit* edit_ = nullptr;  // within Change
  std::size_t charged_bytes_ = 0;
  std::string scratch_;  // of StringOf
};

}  // namespace coterie::door::redis
