#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sql/types/numeric.h"
#include "sql/views/query.h"
#include "sql/views/source.h"
#include "txn/options.h"

namespace coterie::sql {

/// Where a view keeps what one aggregate of one group chooses from: from `begin` on, and before
/// `end`; nothing, if that comes first. Around it lies what went, in the way of every scan for as
/// long as history is kept.
struct Extent {
  std::string begin;
  std::string end;
};
/// By where that could begin.
using Extents = std::map<std::string, Extent>;

/// Where a view keeps what its groups have come to: all as in node::RangeTransaction.
class GroupStore {
 public:
  using Values = std::vector<std::optional<std::string>>;
  virtual ~GroupStore() = default;
  virtual runtime::Task<Result<Values>> GetMany(std::vector<std::string> keys) = 0;
  virtual runtime::Task<Result<std::vector<txn::ScanPage>>> ScanMany(
      std::vector<txn::ScanPart> parts) = 0;
  virtual Status Put(std::string key, std::string value) = 0;
  virtual Status Remove(std::string key) = 0;
};

/// One of a view's own rows, as changes leave it.
struct FoldedRow {
  std::string place;  ///< by the key that people know it by (service/views/rows.h)
  SqlResult<std::optional<Row>> values{};  ///< nullopt: there is no such row
};

/// What changes do to a view, gathered before anything of it is read: then written with few
/// questions, however many changes there were.
class Folding {
 public:
  /// `grows`: nothing that came ever goes, so what is not among the first never will be. `known`:
  /// as the view is now, as far as that is known.
  Folding(ViewQuery& query, bool grows, const Extents& known);

  /// False: the SELECT fails for the row as it is now, which is left out.
  bool Add(const RowChange& change);
  /// About how many keys are to be written, the view's own rows among them.
  std::size_t keys() const {
    return (select_.grouped ? 2 * groups_.size() : rows_.size()) + entries_;
  }
  /// How it fails.
  runtime::Task<SqlError> Explain(const RowChange* change);
  /// Forgets the groups that all changes together leave as they were.
  void DropUnchanged();
  /// The keys of all that `rows` will have.
  std::vector<std::string> Touched() const;
  /// Changes what is kept of groups; as often as it is asked, the same each time. Answers what the
  /// key `also` holds, which is asked for with the rest. Errors: those of the store, kCorruptState.
  runtime::Task<Result<std::optional<std::string>>> Write(GroupStore* store, std::string also);
  /// What has changed of the view's own, by the keys of groups, or of the rows that they are made
  /// from. Requires, of one that groups: Write.
  const std::map<std::string, FoldedRow>& rows() const { return rows_; }
  /// One of them as clients of a keyspace get it; how the SELECT fails for it is in "error".
  std::optional<std::string> JsonOf(const FoldedRow& row) const;
  /// Of what was written, once it is committed.
  const Extents& extents() const { return extents_; }

 private:
  /// Of those that an aggregate chooses the first of: how many equal ones came or went.
  struct Entry {
    Datum value{};
    std::int64_t count = 0;
  };
  struct Delta {
    std::int64_t count = 0;  // of rows that are not NULL
    Numeric sum{};
    std::map<std::string, Entry> entries{};  // by their order
  };
  struct Group {
    Row keys;
    std::int64_t rows = 0;
    std::vector<Delta> deltas;
  };
  using Groups = std::map<std::string, Group>;
  using Some = std::vector<Groups::const_pointer>;
  /// What a row gives one aggregate.
  struct Given {
    Row values;
    bool counts = false;
    Numeric number{};   // for a sum
    std::string place;  // among those of which the first are chosen
  };

  enum class Match : std::uint8_t { kFails, kNo, kYes };
  Match Look(const Row& row);
  bool AddTo(const Row& row, std::int64_t sign);
  bool ComputeGiven(const KeptAggregate& aggregate, Given* given);

  /// An entry, and where it is kept.
  struct Listed {
    std::string key;
    const Entry* entry;
    Oid type;
  };

  runtime::Task<Result<std::optional<std::string>>> WriteSome(GroupStore* store, Some some,
                                                              const std::string* also);
  std::vector<Listed> EntriesOf(const Some& some) const;
  /// `before`: what is kept of each.
  runtime::Task<Status> WriteEntries(GroupStore* store, const std::vector<Listed>* entries,
                                     std::span<const std::optional<std::string>> before) const;
  /// Of each group what each of its aggregates chooses, if it does.
  runtime::Task<Result<std::vector<std::vector<Row>>>> ReadFirst(GroupStore* store,
                                                                 const Some* some);
  Status TakeFirst(GroupStore& store, const KeptAggregate& kept,
                   const std::vector<txn::Item>& found, Row* row) const;
  /// Where that is looked for.
  Extent ExtentOf(const std::string& begin, const Delta& delta) const;
  Result<Row> StateOf(const Group& group, const std::optional<std::string>& before) const;
  SqlResult<Datum> ValueOf(const KeptAggregate& aggregate, const Datum& count, const Datum& sum,
                           const Row& first) const;
  /// A group's own row; nullopt: it has none.
  runtime::Task<SqlResult<std::optional<Row>>> ShownOf(const Group* group, const Row* state,
                                                       const std::vector<Row>* firsts) const;

  ViewQuery& query_;
  const ViewSelect& select_;
  const bool grows_;
  const Extents& known_;
  Extents extents_;
  std::vector<Oid> state_types_;  // of what is kept of a group; the last is where its row is
  std::map<std::string, FoldedRow> rows_;
  Groups groups_;
  std::size_t entries_ = 0;  // of all groups
  Row wide_;                 // the row that is looked at
  Row holds_, keys_, shown_;
  std::vector<Given> given_;
};

}  // namespace coterie::sql
