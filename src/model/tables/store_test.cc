#include "model/tables/store.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/knob.h"
#include "base/random.h"
#include "model/cells/testing/map_engine.h"
#include "model/tables/row_writer.h"
#include "model/tables/token.h"

namespace coterie::tables {
namespace {

constexpr ShardId kTablesShard(20);
constexpr TableId kTestTable = 1;
constexpr std::uint64_t kStartSeconds = 1'000'000;

struct TableReplica {
  explicit TableReplica(std::uint32_t number = 1) : actor(number) {
    store.Attach(engine);
    EXPECT_TRUE(store.OpenShard(kTablesShard));
  }

  leaderless::Mutation Write(const WriteRequest& request) {
    const clock::Dot dot{actor, store.Applied(kTablesShard).Get(actor) + 1};
    leaderless::Mutation mutation{
        kTablesShard, dot, {}, store.Prepare(kTablesShard, request, dot, INT64_MAX / 2)->cells};
    Apply(mutation);
    return mutation;
  }
  void Apply(const leaderless::Mutation& mutation) {
    leaderless::MutationView view{mutation.shard, mutation.dot, {}, {}};
    for (const auto& [key, delta] : mutation.cells) view.cells.push_back({key, delta});
    EXPECT_TRUE(store.Apply(view));
  }
  void Sweep(const VersionVector& stable, std::uint64_t now_s, bool has_table = true) {
    placement::TableSchema schema{.revision = has_table ? 1u : 2u, .next_table = kTestTable + 1};
    if (has_table) schema.tables[kTestTable] = {};
    while (store.Sweep(kTablesShard, {stable, schema, now_s}).value()) continue;
  }
  std::map<std::string, std::string> Records() {
    std::map<std::string, std::string> records;
    EXPECT_TRUE(
        store.VisitCells(kTablesShard, "", "", [&](std::string_view key, std::string_view cell) {
          return records.emplace(key, cell).second;
        }));
    return records;
  }

  /// One line for each live cell, in the order in which pages of `request` return them.
  std::vector<std::string> Lines(const ReadRequest& request) { return LinesOf(store, request); }
  static std::vector<std::string> LinesOf(Store& from, ReadRequest request) {
    std::vector<std::string> lines;
    for (;;) {
      ReadReply reply = from.Read(kTablesShard, request).value();
      request.resume.reset();
      for (const Partition& partition : reply.partitions) {
        for (const Row& row : partition.rows) {
          const std::string name = std::string(PartitionKeyOf(partition.id)) + row.clustering;
          if (row.marker) lines.push_back(name);
          for (const Cell& cell : row.cells)
            lines.push_back(name + std::to_string(cell.column) + cell.path.value_or("") + "=" +
                            cell.value);
        }
        if (!partition.resume) continue;
        reply.next = partition.id;
        request.resume = partition.resume;
        break;
      }
      if (!reply.next) return lines;
      request.from = *reply.next;
    }
  }
  std::vector<std::string> Lines() {
    return Lines({.table = {kTestTable}, .now_s = kStartSeconds});
  }

  cells::testing::MapEngine engine;
  Store store;
  clock::Actor actor;
};

std::string PartitionNamed(char name) { return PartitionId(name, std::string(1, name)); }

/// Keeps every write, and decides each cell by looking at all of them.
struct NaiveTable {
  enum class Kind : std::uint8_t { kValue, kDeleteCell, kDeleteColumn, kDeleteRows };
  struct Write {
    Kind kind = Kind::kValue;
    char partition = 0;
    char row = 0;
    char last_row = 0;
    std::string cell;  // "": the marker; "0": a value; "1x": an element
    std::string value;
    WriteTime time;
  };

  void AddLines(char partition, char row, std::uint64_t now_s,
                std::vector<std::string>& lines) const {
    for (const std::string cell : {"", "0", "1x", "1y"}) {
      const Write* winner = nullptr;
      const auto rank = [](const Write& w) {
        return std::tuple(w.time.timestamp, w.kind != Kind::kValue, w.time.expires_s, w.value);
      };
      for (const Write& write : writes) {
        const bool touches =
            write.kind == Kind::kDeleteRows ||
            (write.kind == Kind::kDeleteColumn ? cell.starts_with('1') : write.cell == cell);
        if (!touches || write.partition != partition || row < write.row || row > write.last_row)
          continue;
        if (winner == nullptr || rank(write) > rank(*winner)) winner = &write;
      }
      if (winner == nullptr || winner->kind != Kind::kValue ||
          (winner->time.expires_s != 0 && winner->time.expires_s <= now_s))
        continue;
      lines.push_back(std::string{partition, row} +
                      (cell.empty() ? "" : cell + "=" + winner->value));
    }
  }

  WriteRequest Draw(Random& random, Timestamp oldest, std::uint64_t now_s) {
    const auto pick = [&random](char first, int count) {
      return static_cast<char>(first + random.Below(count));
    };
    const std::array<std::string, 4> cells{"", "0", "1x", "1y"};
    const std::uint64_t roll = random.Below(20);
    Write write{.kind = roll < 14 ? Kind::kValue : static_cast<Kind>(1 + roll % 3),
                .partition = pick('p', 3),
                .row = pick('a', 6)};
    write.last_row = write.row;
    write.cell = cells[random.Between(write.kind == Kind::kValue ? 0 : 1, 3)];
    if (write.kind == Kind::kValue && !write.cell.empty())
      write.value = std::string(10 * random.Below(3), pick('0', 2));
    write.time = {oldest + random.Between(0, 5), now_s,
                  random.Below(5) == 0 ? now_s + 1 + random.Below(150) : 0};
    WriteRequest request;
    const std::string partition = PartitionNamed(write.partition);
    if (write.kind == Kind::kDeleteRows && random.Below(2) == 0) {
      write.last_row = pick(write.row, 3);
      if (random.Below(4) == 0) std::tie(write.row, write.last_row) = std::pair('a', 'z');
      if (write.last_row == 'z') DeletePartition(request, kTestTable, partition, write.time);
      if (write.last_row != 'z')
        DeleteSlice(request, kTestTable, partition, {{write.row}, {write.last_row, kAfterPrefix}},
                    write.time);
    } else {
      RowWriter row(request, kTestTable, partition, std::string(1, write.row));
      const bool sets = write.kind == Kind::kValue;
      if (write.kind == Kind::kDeleteRows) {
        row.DeleteRow(write.time);
      } else if (write.kind == Kind::kDeleteColumn) {
        row.Delete(1, write.time);
      } else if (write.cell.empty()) {
        row.SetMarker(write.time);
      } else if (write.cell == "0") {
        sets ? row.Set(0, write.value, write.time) : row.Delete(0, write.time);
      } else {
        sets ? row.SetElement(1, write.cell.substr(1), write.value, write.time)
             : row.DeleteElement(1, write.cell.substr(1), write.time);
      }
    }
    writes.push_back(std::move(write));
    return request;
  }

  std::vector<Write> writes;
};

void ExpectDrawnReadsAgree(Random& random, TableReplica& replica, const NaiveTable& model,
                           std::uint64_t now_s) {
  const auto first = static_cast<char>('a' + random.Below(3));
  ReadRequest request{.table = {kTestTable},
                      .slices = {{{first}, {'c', kAfterPrefix}}, {{'e'}, {kAfterPrefix}}},
                      .reverse = random.Below(2) == 0,
                      .rows_max = static_cast<std::uint32_t>(random.Between(1, 9)),
                      .partition_rows_max = static_cast<std::uint32_t>(random.Between(1, 9)),
                      .now_s = now_s};
  std::vector<std::string> expected;
  for (const char partition : {'p', 'q', 'r'}) {
    for (const char row : std::string(request.reverse ? "fecba" : "abcef")) {
      if (row >= first) model.AddLines(partition, row, now_s, expected);
    }
  }
  EXPECT_EQ(replica.Lines(request), expected);
}

/// What the store has learned from earlier reads and writes changes no result, at any time.
void ExpectCachesChangeNothing(Random& random, TableReplica& replica, std::uint64_t now_s) {
  const auto first = static_cast<char>('a' + random.Below(6));
  const ReadRequest request{
      .table = {kTestTable},
      .slices = {random.Below(2) == 0 ? Slice() : Slice{{first}, {'e', kAfterPrefix}}},
      .reverse = random.Below(2) == 0,
      .now_s = now_s + random.Below(100) - 50};
  const std::vector<std::string> lines = replica.Lines(request);
  Store fresh;
  fresh.Attach(replica.engine);
  ASSERT_TRUE(fresh.OpenShard(kTablesShard));
  EXPECT_EQ(lines, TableReplica::LinesOf(fresh, request));
}

// Three replicas get each other's mutations in any order, and sweep at different times.
TEST(TableStore, AgreesWithANaiveModel) {
  for (std::uint64_t seed = 1; seed <= 30 && !HasFailure(); ++seed) {
    Random random(seed);
    knob_seed = seed % 2 == 0 ? seed : 0;
    std::deque<TableReplica> replicas;
    for (std::uint32_t actor = 1; actor <= 3; ++actor) replicas.emplace_back(actor);
    NaiveTable model;
    for (std::int64_t round = 0; round < 8; ++round) {
      const std::uint64_t now_s = kStartSeconds + 70 * round;
      std::array<std::vector<leaderless::Mutation>, 3> made;
      for (int i = 0; i < 25; ++i) {
        const std::size_t at = random.Below(3);
        made.at(at).push_back(replicas[at].Write(model.Draw(random, 10 * round, now_s)));
        ExpectCachesChangeNothing(random, replicas[at], now_s);
      }
      for (TableReplica& replica : replicas) {
        const std::size_t start = random.Below(3);
        for (std::size_t i = 0; i < 3; ++i) {
          for (const leaderless::Mutation& mutation : made.at((start + i) % 3))
            replica.Apply(mutation);
        }
        ExpectDrawnReadsAgree(random, replica, model, now_s);
        if (random.Below(2) == 0) replica.Sweep(replica.store.Applied(kTablesShard), now_s);
        ExpectDrawnReadsAgree(random, replica, model, now_s);
      }
    }
  }
  knob_seed = 0;
}

// Passes advance one step at a time between writes, some of which are older than the deletions of
// the round before. In the end only the records of live cells are stored.
TEST(TableStore, ManyPassesLeaveExactlyTheLiveRecords) {
  placement::TableSchema schema{.revision = 1, .next_table = kTestTable + 1};
  schema.tables[kTestTable] = {.grace_s = 100};
  for (std::uint64_t seed = 1; seed <= 10 && !HasFailure(); ++seed) {
    Random random(seed);
    knob_seed = seed;
    TableReplica replica;
    NaiveTable model;
    std::uint64_t now_s = kStartSeconds;
    const auto step = [&] {
      return replica.store.Sweep(kTablesShard, {replica.store.Applied(kTablesShard), schema, now_s})
          .value();
    };
    for (std::int64_t round = 1; round <= 20; ++round, now_s += 70) {
      for (int i = 0; i < 15; ++i) {
        replica.Write(model.Draw(random, 10 * round - random.Between(0, 10), now_s));
        for (std::uint64_t steps = random.Below(5); steps > 0; --steps) step();
        ExpectDrawnReadsAgree(random, replica, model, now_s);
      }
    }
    for (int pass = 0; pass < 3; ++pass) {
      while (step()) continue;
      now_s += 10'000;
    }
    std::vector<std::string> lines;
    for (const char partition : {'p', 'q', 'r'}) {
      for (char row = 'a'; row <= 'f'; ++row) model.AddLines(partition, row, now_s, lines);
    }
    EXPECT_EQ(replica.Lines({.table = {kTestTable}, .now_s = now_s}), lines);
    std::set<std::string> records;  // one for each row, and one for each element
    for (const std::string& line : lines) records.insert(line.substr(0, line[2] == '1' ? 4 : 2));
    EXPECT_EQ(replica.Records().size(), records.size()) << seed;
  }
  knob_seed = 0;
}

WriteRequest InsertRows(int count) {
  WriteRequest request;
  for (int i = 0; i < count; ++i)
    RowWriter(request, kTestTable, PartitionNamed('p'), std::to_string(10'000 + i)).SetMarker({1});
  return request;
}

WriteRequest DeleteAllRows() {
  WriteRequest request;
  DeleteSlice(request, kTestTable, PartitionNamed('p'), {}, {2, kStartSeconds});
  return request;
}

TEST(TableStore, RemovesDeletedRowsAtOnceAndTombstonesAfterTheGracePeriod) {
  TableReplica replica;
  replica.Write(InsertRows(3000));
  replica.Write(DeleteAllRows());
  replica.Sweep(replica.store.Applied(kTablesShard), kStartSeconds);
  EXPECT_EQ(replica.Records().size(), 1);
  replica.Sweep(replica.store.Applied(kTablesShard), kStartSeconds + Store::kGraceMinSeconds);
  EXPECT_TRUE(replica.Records().empty());
}

/// Writes 30 elements of 1 MiB to column 1 of row "a", each after a deletion of the column if
/// `replaces`.
void WriteLargeElements(TableReplica& replica, bool replaces) {
  for (Timestamp time = 10; time < 40; ++time) {
    WriteRequest request;
    {
      RowWriter row(request, kTestTable, PartitionNamed('p'), "a");
      row.SetMarker({time});
      if (replaces) row.Delete(1, {time - 1, kStartSeconds});
      row.SetElement(1, std::to_string(time), std::string(1u << 20, 'x'), {time});
    }
    replica.Write(request);
  }
}

// Replaced elements do not count towards the size of a row, in either direction of a read.
TEST(TableStore, CountsNoReplacedElements) {
  TableReplica replica;
  WriteLargeElements(replica, true);
  for (const bool reverse : {false, true}) {
    const Result<ReadReply> reply =
        replica.store.Read(kTablesShard, {.table = {kTestTable}, .reverse = reverse});
    ASSERT_TRUE(reply);
    EXPECT_EQ(reply->partitions.at(0).rows.at(0).cells.size(), 1);
  }
}

// A row that is too large becomes readable when its large column is dropped.
TEST(TableStore, CountsNoDroppedColumns) {
  TableReplica replica;
  WriteLargeElements(replica, false);
  const ReadRequest request{.table = {kTestTable}};
  EXPECT_FALSE(replica.store.Read(kTablesShard, request));
  const std::array<ColumnId, 1> dropped{1};
  const Result<ReadReply> reply = replica.store.Read(kTablesShard, request, dropped);
  ASSERT_TRUE(reply);
  EXPECT_TRUE(reply->partitions.at(0).rows.at(0).cells.empty());
}

// The elements that a read had to step over are removed before the shard's next full sweep.
TEST(TableStore, SweepsARowWithManyDeletedElementsAfterARead) {
  TableReplica replica;
  WriteRequest request;
  {
    RowWriter row(request, kTestTable, PartitionNamed('p'), "a");
    for (int i = 1000; i < 2000; ++i) row.SetElement(1, std::to_string(i), "", {1});
  }
  replica.Write(request);
  WriteRequest deletion;
  RowWriter(deletion, kTestTable, PartitionNamed('p'), "a").Delete(1, {2, kStartSeconds});
  replica.Write(deletion);
  replica.Sweep(replica.store.Applied(kTablesShard), kStartSeconds);
  EXPECT_EQ(replica.Records().size(), 1001);
  EXPECT_TRUE(replica.Lines().empty());
  replica.Sweep(replica.store.Applied(kTablesShard), kStartSeconds);
  EXPECT_EQ(replica.Records().size(), 1);
}

int StepsOfRead(TableReplica& replica, const ReadRequest& request, std::size_t lines) {
  const int before = replica.engine.steps;
  EXPECT_EQ(replica.Lines(request).size(), lines);
  return replica.engine.steps - before;
}

void ReplaceElements(TableReplica& replica, Timestamp time, Random* scattered) {
  WriteRequest request;
  {
    RowWriter row(request, kTestTable, PartitionNamed('p'), "a");
    row.Delete(1, {time - 1, kStartSeconds});
    for (std::int64_t i = 0; i < 5; ++i) {
      std::string path;
      PutOrdered(path,
                 scattered != nullptr ? scattered->Between(0, 1'000'000'000) : (5 * time) + i);
      row.SetElement(1, path, "", {time});
    }
  }
  replica.Write(request);
}

// Not even the first read steps over the history of a list or a set, and no write does.
TEST(TableStore, ReplacedCollectionsCostNothing) {
  Random random(1);
  for (Random* const scattered : {static_cast<Random*>(nullptr), &random}) {
    TableReplica replica;
    for (Timestamp time = 1; time <= 2000; ++time) ReplaceElements(replica, time, scattered);
    EXPECT_LT(replica.engine.steps, 2000 * 20);
    EXPECT_LT(StepsOfRead(replica, {.table = {kTestTable}}, 5), 200);
  }
}

void DeletePrefix(TableReplica& replica, const std::string& prefix) {
  WriteRequest request;
  DeleteSlice(request, kTestTable, PartitionNamed('p'), PrefixSlice(prefix), {2, kStartSeconds});
  replica.Write(request);
}

TEST(TableStore, RangeDeletionsElsewhereCostNothing) {
  TableReplica replica;
  replica.Write(InsertRows(2));
  for (int i = 0; i < 2000; ++i) DeletePrefix(replica, std::to_string(20'000 + i));
  EXPECT_LT(replica.engine.steps, 100);
  EXPECT_LT(StepsOfRead(replica, {.table = {kTestTable}}, 2), 10);
  DeletePrefix(replica, "10000");
  EXPECT_EQ(replica.Lines(), std::vector<std::string>{"p10001"});
}

// Deleted rows are stepped over once, in either direction, and a row among them can live again.
TEST(TableStore, DeletedRowsCostOneRead) {
  for (const bool reverse : {false, true}) {
    TableReplica replica;
    replica.Write(InsertRows(1000));
    replica.Write(DeleteAllRows());
    const ReadRequest request{.table = {kTestTable}, .reverse = reverse};
    EXPECT_GE(StepsOfRead(replica, request, 0), 1000);
    EXPECT_LT(StepsOfRead(replica, request, 0), 10);
    WriteRequest again;
    RowWriter(again, kTestTable, PartitionNamed('p'), "10500").SetMarker({3});
    replica.Write(again);
    EXPECT_LT(StepsOfRead(replica, request, 1), 10);
  }
}

constexpr TableId kTestView = 2;

std::string TestEntryOf(const std::string& partition, std::string_view row) {
  return EncodeViewEntry({.partition = partition,
                          .clustering = row,
                          .base_partition = partition,
                          .base_clustering = row});
}

/// Sets a cell in the table, in the view's entry, or in both.
WriteRequest SetInTables(std::initializer_list<TableId> tables, int row, Timestamp time) {
  WriteRequest request;
  const std::string partition = PartitionNamed('p'), name = std::to_string(10'000 + row);
  for (const TableId table : tables) {
    if (table == kTestTable) RowWriter(request, table, partition, name).Set(0, "v", {time});
    if (table == kTestView)
      RowWriter(request, table, PartitionId(kIndexToken, ""), TestEntryOf(partition, name))
          .Set(0, "", {time});
  }
  return request;
}

std::set<std::string> UnskippedEntries(TableReplica& replica, const VersionVector& shared,
                                       bool reverse = false) {
  ReadRequest request{.table = {kTestView},
                      .from = PartitionId(kIndexToken, ""),
                      .single = true,
                      .reverse = reverse,
                      .entries_of = EntrySource{.table = kTestTable}};
  std::set<std::string> entries;
  do {
    ReadReply reply = replica.store.Read(kTablesShard, request, {}, &shared).value();
    reply.partitions.resize(1);
    for (const Row& row : reply.partitions.front().rows) entries.insert(row.clustering);
    request.resume = reply.partitions.front().resume;
  } while (request.resume);
  return entries;
}

TEST(TableStore, StaleEntriesCostOneRead) {
  for (const bool reverse : {false, true}) {
    TableReplica replica;
    const VersionVector& applied = replica.store.Applied(kTablesShard);
    for (int i = 0; i < 2000; ++i) replica.Write(SetInTables({kTestTable, kTestView}, i, 1));
    for (int i = 0; i < 1000; ++i) replica.Write(SetInTables({kTestTable}, i, 2));
    DeletePrefix(replica, "11");
    EXPECT_EQ(UnskippedEntries(replica, applied, reverse).size(), 0);
    replica.Write(SetInTables({kTestTable, kTestView}, 500, 3));
    const int before = replica.engine.steps + replica.engine.gets;
    EXPECT_EQ(UnskippedEntries(replica, applied, reverse).size(), 1);
    EXPECT_LT(replica.engine.steps + replica.engine.gets - before, 20);
    EXPECT_EQ(replica.Lines({.table = {kTestView}}).size(), 2000) << "a cleanup finds them all";
  }
}

TEST(TableStore, AnEntryThatComesBeforeItsRowIsNotStale) {
  TableReplica replica;
  replica.Write(SetInTables({kTestTable}, 0, 1));
  for (const int row : {0, 1}) replica.Write(SetInTables({kTestView}, row, 2));
  EXPECT_EQ(UnskippedEntries(replica, replica.store.Applied(kTablesShard)).size(), 2);
}

// Otherwise a later read of another quorum could show the rows again.
TEST(TableStore, OnlyWritesThatTheQuorumHasMakeEntriesStale) {
  TableReplica replica;
  for (int i = 0; i < 100; ++i) replica.Write(SetInTables({kTestTable, kTestView}, i, 1));
  const VersionVector shared = replica.store.Applied(kTablesShard);
  replica.Write(DeleteAllRows());
  EXPECT_EQ(UnskippedEntries(replica, shared).size(), 100);
  EXPECT_EQ(UnskippedEntries(replica, replica.store.Applied(kTablesShard)).size(), 0);
  EXPECT_EQ(UnskippedEntries(replica, shared).size(), 100);
}

WriteRequest DrawWithEntry(NaiveTable& model, Random& random, Timestamp oldest) {
  WriteRequest request = model.Draw(random, oldest, kStartSeconds);
  const NaiveTable::Write& write = model.writes.back();
  if (write.kind == NaiveTable::Kind::kValue) {
    RowWriter entry(request, kTestView, PartitionId(kIndexToken, ""),
                    TestEntryOf(PartitionNamed(write.partition), {&write.row, 1}));
    if (write.cell.empty()) entry.SetMarker(write.time);
    if (write.cell == "0") entry.Set(0, "", write.time);
    if (write.cell.size() == 2) entry.SetElement(1, write.cell.substr(1), "", write.time);
  }
  return request;
}

TEST(TableStore, SkipsExactlyTheEntriesOfDeadRows) {
  for (knob_seed = 1; knob_seed <= 10 && !HasFailure(); ++knob_seed) {
    Random random(knob_seed);
    TableReplica replica;
    NaiveTable model;
    for (int i = 0; i < 200; ++i) {
      replica.Write(DrawWithEntry(model, random, i / 10));
      std::set<std::string> expected;
      for (const std::string& line : replica.Lines())
        expected.insert(TestEntryOf(PartitionNamed(line[0]), line.substr(1, 1)));
      EXPECT_EQ(UnskippedEntries(replica, replica.store.Applied(kTablesShard), random.Chance(0.5)),
                expected);
    }
  }
  knob_seed = 0;
}

TEST(TableStore, ADeletedRowAmongDeadOnesHidesALateElement) {
  TableReplica replica;
  WriteRequest deletions;
  for (char row = 'a'; row <= 'z'; ++row) {
    RowWriter(deletions, kTestTable, PartitionNamed('p'), std::string(1, row))
        .DeleteRow({2, kStartSeconds});
  }
  replica.Write(deletions);
  EXPECT_TRUE(replica.Lines().empty());
  WriteRequest late;
  RowWriter(late, kTestTable, PartitionNamed('p'), "m").SetElement(1, "x", "", {1});
  replica.Write(late);
  EXPECT_TRUE(replica.Lines().empty());
}

TEST(TableStore, AnExpiredCellLosesItsValueAndStaysForTheGracePeriod) {
  TableReplica replica;
  WriteRequest request;
  RowWriter(request, kTestTable, PartitionNamed('p'), "a")
      .Set(0, std::string(1000, 'x'), {1, kStartSeconds, kStartSeconds + 1});
  replica.Write(request);
  placement::TableSchema schema{.revision = 1, .next_table = kTestTable + 1};
  schema.tables[kTestTable] = {.grace_s = 1000};
  const auto bytes_after = [&](std::uint64_t seconds) {
    const Store::SweepOptions options{replica.store.Applied(kTablesShard), schema,
                                      kStartSeconds + seconds};
    while (replica.store.Sweep(kTablesShard, options).value()) continue;
    const auto records = replica.Records();
    return records.empty() ? 0 : records.begin()->second.size();
  };
  EXPECT_GT(bytes_after(30), 1000);
  EXPECT_LT(bytes_after(100), 50);
  EXPECT_GT(bytes_after(900), 0);
  EXPECT_TRUE(replica.Lines().empty());
  EXPECT_EQ(bytes_after(1100), 0);
}

// Garbage does not wait for the time of the next pass if there is much of it.
TEST(TableStore, SweepsWhenMuchWasWritten) {
  TableReplica replica;
  WriteLargeElements(replica, true);
  replica.Sweep(replica.store.Applied(kTablesShard), kStartSeconds);
  EXPECT_EQ(replica.Records().size(), 2);
}

TEST(TableStore, KeepsATombstoneThatAReplicaLacks) {
  TableReplica ahead(1);
  TableReplica behind(2);
  behind.Apply(ahead.Write(InsertRows(1)));
  WriteRequest deletion;
  RowWriter(deletion, kTestTable, PartitionNamed('p'), "10000").DeleteRow({2, kStartSeconds});
  ahead.Write(deletion);
  ahead.Sweep(behind.store.Applied(kTablesShard), 2 * kStartSeconds);
  for (const auto& [key, cell] : ahead.Records())
    ASSERT_TRUE(behind.store.JoinCell(kTablesShard, key, cell));
  EXPECT_TRUE(behind.Lines().empty());
}

TEST(TableStore, ARepairBringsNoPurgedRowBack) {
  TableReplica replica;
  replica.Write(InsertRows(1));
  const std::map<std::string, std::string> on_their_way = replica.Records();
  replica.Write(DeleteAllRows());
  replica.Sweep(replica.store.Applied(kTablesShard), 2 * kStartSeconds);
  for (const auto& [key, cell] : on_their_way)
    ASSERT_TRUE(replica.store.JoinCell(kTablesShard, key, cell));
  EXPECT_TRUE(replica.Lines().empty());
}

TEST(TableStore, DropsWhatAnotherReplicaHasAppliedAndLacks) {
  TableReplica purged(1);
  TableReplica joining(2);
  joining.Apply(purged.Write(InsertRows(1)));
  purged.Write(DeleteAllRows());
  const std::string nothing = *joining.store.WithContext("", purged.store.Applied(kTablesShard));
  ASSERT_TRUE(joining.store.JoinCell(kTablesShard, joining.Records().begin()->first, nothing));
  EXPECT_TRUE(joining.Records().empty());
}

TEST(TableStore, WritesDoNotRead) {
  TableReplica replica;
  const int gets = replica.engine.gets;
  replica.Write(InsertRows(100));
  ASSERT_TRUE(replica.store.WriteBack());
  EXPECT_EQ(replica.engine.gets, gets);
  EXPECT_EQ(replica.engine.iterations, 0);
}

TEST(TableStore, RemovesTheRecordsOfADroppedTable) {
  TableReplica replica;
  replica.Write(InsertRows(10));
  replica.Sweep({}, kStartSeconds);
  EXPECT_EQ(replica.Records().size(), 10);
  replica.Sweep({}, kStartSeconds, false);
  EXPECT_TRUE(replica.Records().empty());
}

}  // namespace
}  // namespace coterie::tables
