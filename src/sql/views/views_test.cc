// Claim: wherever a view is looked at, it is what a plain fold of all changes up to one moment
// gives, whole transactions only, however often the node that works on it dies; and a view that
// wrote its position apart from its rows would be found out.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "door/admin/fake_cluster.h"
#include "runtime/sim/simulation.h"
#include "service/feeds/position.h"
#include "service/views/rows.h"
#include "sql/mutants.h"
#include "sql/testing/memory_ranges.h"
#include "sql/views/worker.h"

namespace coterie::sql {
namespace {

using runtime::Task;
using runtime::World;

constexpr std::uint64_t kShard = 7;

struct Change {
  std::uint64_t ms;
  std::string key;
  std::optional<std::string> before, after;
};
using Log = std::vector<Change>;

/// In a database, customers are rows of `shop`; keys such as "~lima", which are scanned behind
/// them, those of `cities`.
constexpr char kCity = '~';
void MakeRows(feed::Change& change) {
  const bool city = change.key().starts_with(kCity);
  const auto row = [&](const std::string& value) {
    return city ? fmt::format(R"({{"name":"{}","land":"{}"}})", change.key().substr(1), value)
                : fmt::format(R"({{"key":"{}",{})", change.key(), value.substr(1));
  };
  change.set_table(city ? "public.cities" : "public.shop");
  if (change.has_before()) change.set_before(row(change.before()));
  if (change.has_after()) change.set_after(row(change.after()));
}

/// A keyspace partitioned by range, told in pieces of any size.
class LogFeed final : public node::Feed {
 public:
  LogFeed(World& world, const Log& log, const std::uint64_t& kept, bool tables, node::Position from)
      : world_(world), log_(log), kept_(kept), tables_(tables), position_(std::move(from)) {}

  Task<Result<feed::Page>> Next(std::size_t, Instant until) override {
    feed::Page page;
    if (position_.at < kept_) co_return Fail(ErrorCode::kFeedBehind);
    while (page.changes().empty()) {
      position_.scan ? Scan(&page) : Tell(&page);
      if (position_.scan || world_.Now() >= until) break;
      co_await runtime::Sleep(world_.executor(), 1ms);
    }
    if (tables_) std::ranges::for_each(*page.mutable_changes(), MakeRows);
    page.set_next(ToText(position_));
    page.set_resolved_ms(position_.at);
    co_return page;
  }

 private:
  std::size_t Some() { return 1 + world_.random().Below(4); }

  /// What there was before position_.at.
  void Scan(feed::Page* page) {
    std::map<std::string, std::string> state;
    for (const Change& one : log_) {
      if (one.ms >= position_.at) break;
      state.erase(one.key);
      if (one.after) state[one.key] = *one.after;
    }
    auto at = state.lower_bound(*position_.scan);
    for (std::size_t left = Some(); left > 0 && at != state.end(); --left, ++at) {
      feed::Change& change = *page->add_changes();
      change.set_at(position_.at - 1);
      change.set_key(at->first);
      change.set_after(at->second);
      change.set_scanned(true);
      position_.scan = at->first + '\0';
      change.set_position(ToText(position_));
    }
    if (at == state.end()) position_.scan.reset();
  }

  void Tell(feed::Page* page) {
    auto at = std::ranges::lower_bound(log_, position_.at, {}, &Change::ms) + position_.given;
    for (std::size_t left = Some(); left > 0 && at != log_.end(); --left, ++at) {
      position_.given = at->ms == position_.at ? position_.given + 1 : 1;
      position_.at = at->ms;
      feed::Change& change = *page->add_changes();
      change.set_at(at->ms);
      change.set_key(at->key);
      if (at->before) change.set_before(*at->before);
      if (at->after) change.set_after(*at->after);
      change.set_position(ToText(position_));
    }
    if (at == log_.end() && position_.given > 0)
      position_ = {.shard = kShard, .at = position_.at + 1};
  }

  World& world_;
  const Log& log_;
  const std::uint64_t& kept_;
  const bool tables_;
  node::Position position_;
};

class LogFeeds final : public node::Feeds {
 public:
  LogFeeds(World& world, const Log& log) : world_(world), log_(log) {}
  Result<std::unique_ptr<node::Feed>> Open(const std::string&,
                                           const std::string& position) override {
    node::Position from{.shard = kShard, .at = log_.empty() ? 1 : log_.back().ms + 1};
    if (position == kStart) {
      from.scan.emplace();
    } else {
      from = *node::ParsePosition(position);
    }
    return std::make_unique<LogFeed>(world_, log_, kept, tables, std::move(from));
  }
  Task<Result<feed::Page>> Read(std::string, std::string, std::size_t, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  std::uint64_t kept = 0;  ///< history begins then
  bool tables = false;

 private:
  World& world_;
  const Log& log_;
};

/// Transactions take their time, in which whoever asked for them may die.
class SlowRanges final : public node::Ranges {
 public:
  explicit SlowRanges(World& world) : world_(world) { memory.executor = &world.executor(); }
  using Ranges::Run;
  Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body, Instant deadline,
                                      txn::Isolation isolation) override {
    co_await runtime::Sleep(world_.executor(), 1ms);
    auto done = co_await memory.Run(std::move(keyspace), std::move(body), deadline, isolation);
    co_await runtime::Sleep(world_.executor(), 1ms);
    co_return done;
  }
  Result<std::unique_ptr<node::OpenTransaction>> Begin(const std::string& keyspace,
                                                       node::TransactionOptions options,
                                                       Instant deadline) override {
    return memory.Begin(keyspace, options, deadline);
  }
  Task<Status> ChangeBorder(std::string, std::string, bool, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  Task<Status> SetLimits(std::string, node::RangeLimits, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  Task<Result<Heat>> HeatOf(std::string, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  testing::MemoryRanges memory;

 private:
  World& world_;
};

Task<void> Idle(World* world) {
  for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
}

/// A shop's customers: where they live, and what they have paid.
struct Customer {
  std::string key, city;
  int paid;
  std::string land{};  ///< of its city; "": that is not known
};
using Fold = std::map<std::string, std::string> (*)(const std::vector<Customer>&);

struct Case {
  std::string_view select;
  Fold fold;  ///< the same, plainly
  bool joins() const { return select.contains("JOIN"); }
};

std::map<std::string, std::string> ByCity(const std::vector<Customer>& all) {
  std::map<std::string, std::vector<const Customer*>> cities;
  for (const Customer& one : all) cities[one.city].push_back(&one);
  std::map<std::string, std::string> out;
  for (auto& [city, customers] : cities) {
    int sum = 0;
    for (const Customer* one : customers) sum += one->paid;
    std::ranges::sort(customers, [](const Customer* a, const Customer* b) {
      return std::pair(-a->paid, a->key) < std::pair(-b->paid, b->key);
    });
    const auto rich = std::ranges::count_if(customers, [](auto* one) { return one->paid > 50; });
    const int count = static_cast<int>(customers.size());
    const int mean = (sum * 20000 + count) / (2 * count);  // rounded
    const std::string second = customers.size() < 2 ? "null" : '"' + customers[1]->key + '"';
    out[city] =
        fmt::format(R"({{"city":"{}","n":{},"sum":{},"mean":{}.{:04},"least":{},"most":{},)"
                    R"("rich":{},"best":"{}","next":{}}})",
                    city, customers.size(), sum, mean / 10000, mean % 10000, customers.back()->paid,
                    customers.front()->paid, rich, customers.front()->key, second);
  }
  return out;
}
std::map<std::string, std::string> Rich(const std::vector<Customer>& all) {
  std::map<std::string, std::string> out;
  for (const Customer& one : all) {
    if (one.paid > 50) out[one.key] = fmt::format(R"({{"city":"{}"}})", one.city);
  }
  return out;
}
std::map<std::string, std::string> Total(const std::vector<Customer>& all) {
  int sum = 0;
  for (const Customer& one : all) sum += one.paid;
  return {{"all", all.empty() ? R"({"sum":null})" : fmt::format(R"({{"sum":{}}})", sum)}};
}

std::map<std::string, std::string> FirstCities(const std::vector<Customer>& all) {
  std::vector<std::string> cities = {"~", "~"};
  for (const Customer& one : all) cities.push_back(one.city);
  std::ranges::sort(cities);
  const auto shown = [&](std::size_t n) {
    return cities[n] == "~" ? std::string("null") : '"' + cities[n] + '"';
  };
  return {{"all", fmt::format(R"({{"one":{},"two":{}}})", shown(0), shown(1))}};
}

std::map<std::string, std::string> ByLand(const std::vector<Customer>& all) {
  std::map<std::string, int> sums;
  for (const Customer& one : all) {
    if (!one.land.empty() && one.land != "l0" && one.paid > 10) sums[one.land] += one.paid;
  }
  std::map<std::string, std::string> out;
  for (const auto& [land, sum] : sums) out[land] = fmt::format(R"({{"sum":{}}})", sum);
  return out;
}
std::map<std::string, std::string> WithLand(const std::vector<Customer>& all) {
  std::map<std::string, std::string> out;
  for (const Customer& one : all) {
    if (one.land == "l0") continue;
    const std::string land = one.land.empty() ? "null" : '"' + one.land + '"';
    out[one.key] = fmt::format(R"({{"paid":{},"land":{}}})", one.paid, land);
  }
  return out;
}

/// The first column is its primary key; `paid` is a number.
void SetTable(view::Definition& table, std::string name, const std::vector<std::string>& columns) {
  table.set_rows(view::Definition::TABLE);
  table.set_schema("public");
  table.set_table(std::move(name));
  table.add_key(0);
  table.clear_columns();
  for (const std::string& one : columns) {
    view::Column& column = *table.add_columns();
    column.set_name(one);
    column.set_type(one == "paid" ? type_oid::kInt4 : type_oid::kText);
  }
}
void SetTables(view::Definition& definition) {
  SetTable(definition, "shop", {"key", "city", "paid"});
  SetTable(*definition.mutable_joined(), "cities", {"name", "land"});
}

constexpr Case kCases[] = {
    {"SELECT value::json->>'city' AS city, count(*) AS n, sum((value::json->>'paid')::int) AS sum, "
     "avg((value::json->>'paid')::int)::numeric(9,4) AS mean, "
     "min((value::json->>'paid')::int) AS least, max((value::json->>'paid')::int) AS most, "
     "count(*) FILTER (WHERE (value::json->>'paid')::int > 50) AS rich, "
     "(array_agg(key ORDER BY (value::json->>'paid')::int DESC, key))[1] AS best, "
     "(array_agg(key ORDER BY (value::json->>'paid')::int DESC, key))[2] AS next "
     "FROM shop GROUP BY 1",
     ByCity},
    {"SELECT value::json->>'city' AS city FROM shop WHERE (value::json->>'paid')::int > 50", Rich},
    {"SELECT sum((value::json->>'paid')::int) FROM shop", Total},
    {"SELECT (array_agg(value::json->>'city' ORDER BY value::json->>'city'))[1] AS one, "
     "(array_agg(value::json->>'city' ORDER BY value::json->>'city'))[2] AS two FROM shop",
     FirstCities},
    {"SELECT sum(paid) FROM shop JOIN cities ON name = city AND land <> 'l0' WHERE paid > 10 "
     "GROUP BY land",
     ByLand},
    {"SELECT paid, land FROM shop s LEFT JOIN cities c ON s.city = c.name "
     "WHERE land IS DISTINCT FROM 'l0' AND (c::text IS NULL) = (c.name IS NULL)",
     WithLand}};

/// One node that works on one view and dies now and then, and somebody who changes what it is made
/// from, two keys at a time.
class Shop {
 public:
  Shop(std::uint64_t seed, const Case& view) : case_(view), random_(seed), sim_({.seed = seed}) {
    const runtime::NodeHandle node = sim_.AddNode("node", "10.0.0.1");
    sim_.Start(node, [](World& world) { return Idle(&world); });
    world_ = &sim_.world(node);
    placement::Keyspace shop{.promise = {.name = "shop", .partition = keyspace::Partition::kRange},
                             .shards = {placement::Shard{ShardId(kShard), Epoch(1), {}}}};
    map_.keyspaces.emplace("shop", std::move(shop));
    ranges_ = std::make_unique<SlowRanges>(*world_);
    kinds_.Add(*ranges_);
    control_ = std::make_unique<door::admin::testing::FakeControl>(world_->executor(), &map_,
                                                                   std::nullopt);
    directory_ = std::make_unique<node::Directory>(NodeId(1), *control_, kinds_);
    feeds_ = std::make_unique<LogFeeds>(*world_, log_);
    feeds_->tables = view.joins();
    for (int i = 0; i < 10; ++i) Write();
    sim_.BlockOn(Define());
  }

  /// "", or the first moment at which the view was not the fold.
  std::string Run(int looks) {
    for (int i = 0; i < looks; ++i) {
      if (worker_ == nullptr) StartWorker();
      if (random_.Chance(0.7)) Write();
      sim_.RunFor(std::chrono::microseconds(random_.Below(5000)));
      if (std::string wrong = sim_.BlockOn(Look()); !wrong.empty()) return wrong;
      if (random_.Chance(0.1)) worker_.reset();
    }
    if (worker_ == nullptr) StartWorker();
    sim_.RunFor(3s);
    return LastLook();
  }
  /// The same at its end, of what is built of so many that it takes several transactions.
  std::string RunLarge() {
    for (int i = 0; i < 700; ++i) {
      const std::string city = i % 7 == 0 ? "lima" : fmt::format("c{}", i % 7);
      const std::string value = fmt::format(R"({{"city":"{}","paid":{}}})", city, i % 100);
      log_.push_back({.ms = log_.back().ms + 1,
                      .key = fmt::format("d{}", i),
                      .before = std::nullopt,
                      .after = value});
    }
    StartWorker();
    sim_.RunFor(3s);
    return LastLook();
  }
  /// The same at its end, of one customer who pays more each time. `*passed`: how many removed rows
  /// the view came by for that.
  std::string RunGrowing(int times, std::size_t* passed) {
    StartWorker();
    sim_.RunFor(1s);
    *passed = ranges_->memory.passed;
    std::optional<std::string> held;
    for (int i = 0; i < times; ++i) {
      Change change{.ms = log_.back().ms + 1, .key = "d", .before = held, .after = {}};
      held = change.after = fmt::format(R"({{"city":"rome","paid":{}}})", i);
      log_.push_back(std::move(change));
      sim_.RunFor(10ms);
    }
    sim_.RunFor(3s);
    *passed = ranges_->memory.passed - *passed;
    return LastLook();
  }
  int compared() const { return compared_; }
  /// The same at its end, of a view that is being built and away for longer than history is kept.
  std::string RunAway() {
    keyspace_ = "view--next";
    StartWorker();
    sim_.RunFor(1s);
    worker_.reset();
    for (int i = 0; i < 20; ++i) Write();
    feeds_->kept = log_.back().ms;
    StartWorker();
    sim_.RunFor(3s);
    return LastLook();
  }

 private:
  std::string LastLook() {
    std::string wrong = sim_.BlockOn(Look());
    if (wrong.empty() && taken_ <= log_.back().ms) wrong = "it has not come to the end";
    return wrong;
  }
  void StartWorker() {
    const node::ViewControl host{.views = {world_, directory_.get(), feeds_.get(), nullptr},
                                 .control = control_.get()};
    worker_ = std::make_unique<ViewWorker>(host, keyspace_);
    worker_->Start();
  }

  Task<Status> WriteDefinition(node::RangeTransaction* transaction) {
    node::ViewState view;
    view.definition.set_name("view");
    view.definition.add_from("shop");
    view.definition.set_select(std::string(case_.select));
    view.definition.set_schema("public");
    view.definition.set_table("shop");
    for (const view::Column& column : ColumnsOf(view::Definition::KEYS)) {
      *view.definition.add_columns() = column;
    }
    if (case_.joins()) SetTables(view.definition);
    view.progress.resize(1);
    view.progress[0].set_shard(1);
    COT_CO_TRY(WriteProgress(*transaction, view));
    co_return transaction->Put(node::view_rows::Definition(), view.definition.SerializeAsString());
  }
  Task<void> Define() {
    const auto write = [this](node::RangeTransaction& t) { return WriteDefinition(&t); };
    const auto done = co_await ranges_->Run("view", write, world_->Now() + 1s);
    EXPECT_TRUE(done.has_value());
  }

  void Write() {
    static constexpr std::string_view kCities[] = {"berlin", "lima", "oslo"};
    const std::uint64_t ms = log_.empty() ? 1000 : log_.back().ms + 1 + random_.Below(3);
    std::set<std::string> keys;
    while (keys.size() < 2) keys.insert(fmt::format("c{}", random_.Below(12)));
    if (case_.joins() && random_.Chance(0.4)) {
      keys.insert(fmt::format("{}{}", kCity, kCities[random_.Below(3)]));
    }
    for (const std::string& key : keys) {
      std::optional<std::string>& held = state_[key];
      Change change{.ms = ms, .key = key, .before = held, .after = {}};
      held = fmt::format(R"({{"city":"{}","paid":{}}})", kCities[random_.Below(3)],
                         random_.Below(100));
      if (key.starts_with(kCity)) held = fmt::format("l{}", random_.Below(3));
      if (random_.Chance(0.25)) held.reset();
      if (random_.Chance(0.1) && !case_.joins()) held = "no JSON at all";  // the SELECT fails
      change.after = held;
      if (change.before || change.after) log_.push_back(std::move(change));
    }
  }

  std::map<std::string, std::string> FoldUpTo(const node::Position& position) const {
    std::map<std::string, std::string> state;
    for (const Change& one : log_) {
      if (one.ms > position.at || (one.ms == position.at && position.given == 0)) break;
      state.erase(one.key);
      if (one.after) state[one.key] = *one.after;
    }
    std::vector<Customer> customers;
    for (const auto& [key, value] : state) {
      if (!value.starts_with('{')) continue;
      const std::size_t city = value.find(':') + 2, paid = value.rfind(':') + 1;
      customers.push_back({.key = key,
                           .city = value.substr(city, value.find('"', city) - city),
                           .paid = std::atoi(value.c_str() + paid)});
      const auto land = state.find(kCity + customers.back().city);
      if (land != state.end()) customers.back().land = land->second;
    }
    return case_.fold(customers);
  }

  /// Rows and position as one transaction sees them.
  Task<std::string> Look() {
    const auto reader = ranges_->Begin("view", {}, world_->Now() + 1s);
    const auto items = co_await (*reader)->Scan("\1", "", 0);
    const auto row = co_await (*reader)->Get(node::view_rows::Progress(0));
    view::Progress progress;
    if (!items || !row || !progress.ParseFromString(row->value_or(""))) co_return "no answer";
    if (!progress.built()) co_return "";
    const auto position = node::ParsePosition(progress.position());
    taken_ = position->at;
    std::map<std::string, std::string> shown;
    for (const txn::Item& item : *items) shown[item.key()] = item.value();
    const std::map<std::string, std::string> wanted = FoldUpTo(*position);
    ++compared_;
    if (shown == wanted) co_return "";
    std::string text = fmt::format("at {}:\n", progress.position());
    for (const auto& [key, value] : shown) text += fmt::format("  is      {}\n", value);
    for (const auto& [key, value] : wanted) text += fmt::format("  must be {}\n", value);
    co_return text;
  }

  const Case& case_;
  std::string keyspace_ = "view";
  Random random_;
  runtime::Simulation sim_;
  World* world_ = nullptr;
  placement::ClusterMap map_;
  node::Kinds kinds_;
  Log log_;
  std::map<std::string, std::optional<std::string>> state_;
  std::unique_ptr<SlowRanges> ranges_;
  std::unique_ptr<door::admin::testing::FakeControl> control_;
  std::unique_ptr<node::Directory> directory_;
  std::unique_ptr<LogFeeds> feeds_;
  std::unique_ptr<ViewWorker> worker_;
  std::uint64_t taken_ = 0;
  int compared_ = 0;
};

TEST(Views, AreTheFoldAtAnyMoment) {
  int compared = 0;
  for (const Case& one : kCases) {
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      Shop shop(seed, one);
      EXPECT_EQ(shop.Run(200), "") << one.select << " seed " << seed;
      compared += shop.compared();
    }
  }
  EXPECT_GE(compared, 1000);
}

TEST(Views, AreBuiltPartByPart) {
  for (const Case& one : kCases) {
    Shop shop(/*seed=*/1, one);
    EXPECT_EQ(shop.RunLarge(), "") << one.select;
    EXPECT_EQ(shop.compared(), 1);
  }
}

// Each scan from where a minimum could begin would pass all that it has been.
TEST(Views, PassNothingThatWentBefore) {
  Shop shop(/*seed=*/1, kCases[0]);
  std::size_t passed = 0;
  EXPECT_EQ(shop.RunGrowing(/*times=*/300, &passed), "");
  EXPECT_LT(passed, 3000u);
}

TEST(Views, BeginAnewWhereHistoryIsGone) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Shop shop(seed, kCases[0]);
    EXPECT_EQ(shop.RunAway(), "") << "seed " << seed;
    EXPECT_EQ(shop.compared(), 1);
  }
}

TEST(Views, PositionsGoWithRows) {
  active_mutant = Mutant::kPositionApart;
  std::string found;
  for (std::uint64_t seed = 1; seed <= 20 && found.empty(); ++seed) {
    found = Shop(seed, kCases[0]).Run(200);
  }
  active_mutant = Mutant::kNone;
  EXPECT_NE(found, "");
}

TEST(Views, JoinWhatCameInTheSameStep) {
  active_mutant = Mutant::kJoinsOnlyKept;
  const std::string found = Shop(/*seed=*/1, kCases[5]).Run(200);
  active_mutant = Mutant::kNone;
  EXPECT_NE(found, "");
}

TEST(Views, WhatTheyCannotDoIsRefusedByName) {
  runtime::Simulation sim({.seed = 1});
  const runtime::NodeHandle node = sim.AddNode("node", "10.0.0.1");
  sim.Start(node, [](World& world) { return Idle(&world); });
  testing::MemoryRanges ranges;
  view::Definition definition;
  definition.set_schema("public");
  definition.set_table("shop");
  for (const view::Column& column : ColumnsOf(view::Definition::KEYS)) {
    *definition.add_columns() = column;
  }
  const auto refusal = [&](std::string_view select) {
    definition.set_select(std::string(select));
    const auto query = ViewQuery::Open(sim.world(node), ranges, definition);
    return query ? "" : query.error().message;
  };
  for (const auto& [select, why] : std::initializer_list<std::pair<const char*, const char*>>{
           {"SELECT a.key FROM shop a, shop b", "joins"},
           {"SELECT a.key FROM shop a JOIN shop b USING (key)", "joins"},
           {"SELECT key FROM shop ORDER BY key", "ORDER BY"},
           {"SELECT key FROM shop LIMIT 3", "LIMIT"},
           {"SELECT DISTINCT value FROM shop", "DISTINCT"},
           {"SELECT count(DISTINCT value) FROM shop", "count(DISTINCT ...)"},
           {"SELECT key, now() FROM shop", "now()"},
           {"SELECT key FROM shop WHERE random() < 0.5", "random()"},
           {"SELECT sum(value::float8) FROM shop", "double precision"},
           {"SELECT string_agg(key, ',') FROM shop", "string_agg()"},
           {"SELECT array_agg(key ORDER BY key) FROM shop", "all of an array_agg"},
           {"SELECT (SELECT 1) FROM shop", "subqueries"},
           {"SELECT row_number() OVER () FROM shop", "window functions"},
           {"SELECT value, count(*) FROM shop GROUP BY ROLLUP (value)", "ROLLUP"},
           {"INSERT INTO shop VALUES ('a')", "a view is a SELECT"},
           {"SELECT nothing FROM shop", "column \"nothing\" does not exist"},
           {"SELECT key, count(*) FROM shop", "must appear in the GROUP BY clause"}}) {
    EXPECT_NE(refusal(select).find(why), std::string::npos) << select << ": " << refusal(select);
  }
  EXPECT_EQ(refusal("SELECT value, count(*) FROM shop GROUP BY 1 HAVING count(*) > 1"), "");
  SetTables(definition);
  for (const auto& [select, why] : std::initializer_list<std::pair<const char*, const char*>>{
           {"SELECT key FROM shop JOIN cities ON land = city", "by that of the second"},
           {"SELECT key FROM shop JOIN cities ON name < city", "by that of the second"},
           {"SELECT key FROM shop JOIN cities ON lower(name) = city", "as they are"},
           {"SELECT key FROM shop LEFT JOIN cities ON name = city AND paid > 1", "LEFT JOIN"},
           {"SELECT key FROM shop FULL JOIN cities ON name = city", "such joins"}}) {
    EXPECT_NE(refusal(select).find(why), std::string::npos) << select << ": " << refusal(select);
  }
}

}  // namespace
}  // namespace coterie::sql
