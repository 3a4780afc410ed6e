#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/error.h"
#include "sql/state/setting_table.h"
#include "sql/types/seeded_random.h"

namespace coterie::sql {

/// A session's settings. What a transaction changes is as before if it ends without effect.
class Settings {
 public:
  /// "": there is none of that name, or it is empty. Any case.
  const std::string& Get(std::string_view name) const;
  bool Has(std::string_view name) const;
  /// A value that has been set, found without an allocation; null: none. `key` is in lower case.
  const std::string* Changed(std::string_view key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? nullptr : &found->second;
  }
  /// What Reset would give.
  std::string_view ResetValue(const SettingInfo& info) const;
  bool IsOn(std::string_view name) const { return Get(name) == "on"; }
  /// What every statement needs, looked up once for each revision.
  struct Frequent {
    std::string search_path;
    std::string time_zone;
    std::int64_t statement_timeout_ms = 0;
    bool may_read_past = false;  ///< coterie.as_of or coterie.max_staleness is set
  };
  const Frequent& frequent() const {
    if (frequent_revision_ != revision_) RefreshFrequent();
    return frequent_;
  }
  /// `local`: until the transaction ends. Errors: 42704, 22023, 55P02.
  SqlStatus Set(std::string_view name, std::string value, bool local = false);
  /// To what it was when the session started.
  SqlStatus Reset(std::string_view name, bool local = false);
  /// All but `role` and `session_authorization`.
  void ResetAll();
  /// Gives a fixed setting the node's value, before Settle.
  void SetFixed(std::string key, std::string value) { values_[std::move(key)] = std::move(value); }
  /// What the session starts with becomes what Reset gives.
  void Settle() { initial_ = values_; }

  /// A function's SET clause. Restore ends it and any later SET LOCAL; a plain SET stays.
  struct Saved {
    std::string key;
    std::optional<std::string> value;    ///< before Override
    std::optional<std::string> lasting;  ///< what the end of the transaction would restore
    bool was_local = false;
  };
  /// Errors: as Set.
  SqlResult<Saved> Override(std::string_view name, std::string value);
  void Restore(Saved saved);

  /// Grows whenever a value may have changed.
  std::uint64_t revision() const { return revision_; }

  /// Decides whether `role`, `session_authorization`, `session_replication_role` or a setting of
  /// pg_stat_statements may be set to a value, by whichever statement or function.
  std::function<SqlStatus(std::string_view name, std::string_view value)> check_change;

  /// What `seed` sets. No rollback takes that back.
  std::shared_ptr<SeededRandom> seeded = std::make_shared<SeededRandom>();

  void BeginTransaction() { in_transaction_ = true; }
  void EndTransaction(bool committed);
  /// ROLLBACK TO: `then` is a copy from earlier in this transaction.
  void GoBackTo(const Settings& then);

  /// Changes that clients have to be told.
  std::vector<std::pair<std::string, std::string>> TakeReported();

 private:
  using Values = std::map<std::string, std::string, std::less<>>;
  /// Notes what clients have to be told of it.
  void Replace(Values now);
  void RefreshFrequent() const;

  Values values_;  // of those that differ from what everybody has
  Values initial_;
  std::uint64_t revision_ = 1;
  mutable Frequent frequent_;
  mutable std::uint64_t frequent_revision_ = 0;
  bool in_transaction_ = false;
  std::optional<Values> before_;  // the transaction's first change
  std::map<std::string, std::optional<std::string>, std::less<>> after_;  // it, where set locally
  Values reported_;
};

/// A setting's time: "5s", "2min", or milliseconds. Empty: it is none.
std::optional<std::int64_t> Milliseconds(std::string_view text);
/// The same of a size: "64MB", or kilobytes.
std::optional<std::int64_t> Kilobytes(std::string_view text);

}  // namespace coterie::sql
