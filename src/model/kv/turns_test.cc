// Long work of the store in several turns: its end is the same as in one go.
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "model/kv/answer_budget.h"
#include "model/kv/command_options.h"
#include "model/kv/minitransaction.h"
#include "model/kv/range_reader.h"
#include "model/kv/test_support.h"

namespace coterie::kv {
namespace {

using testing::AddCompare;
using testing::AddDelete;
using testing::AddPut;
using testing::Drain;
using testing::Kv;

std::string PutOf(const std::string& key, const std::string& value) {
  etcdserverpb::PutRequest put;
  put.set_key(key);
  put.set_value(value);
  return EncodePut(put.SerializeAsString());
}

// Apply stops behind the command that was one too many for a turn, and goes on there: the same
// answers and the same state as in one go.
TEST(Store, ApplyStopsWhereATurnIsLongEnough) {
  std::vector<std::string> payloads;
  for (int i = 0; i < 60; ++i) {
    etcdserverpb::PutRequest put;
    put.set_key("k" + std::to_string(i % 50));
    payloads.push_back(EncodePut(put.SerializeAsString()));
    if (i % 10 != 9) continue;
    etcdserverpb::DeleteRangeRequest all;
    all.set_key("k");
    all.set_range_end("l");
    payloads.push_back(EncodeDeleteRange(all.SerializeAsString()));
  }
  Kv whole, steps({.apply_records_max = 20});
  const auto expected = whole.ApplyAll(payloads);
  std::size_t applied = 0, calls = 0;
  for (; applied < payloads.size(); ++calls) {
    const auto some =
        steps.ApplyAll({payloads.begin() + static_cast<std::ptrdiff_t>(applied), payloads.end()});
    applied += some.size();
    ASSERT_EQ(steps.store.applied().value, applied);
  }
  EXPECT_GE(calls, 6u);
  EXPECT_EQ(expected.size(), applied);
  EXPECT_EQ(steps.store.HashKv(0)->hash, whole.store.HashKv(0)->hash);
}

/// A txn whose first operation deletes everything below "k", and another key's put.
std::string FlushTxn(Revision seen) {
  etcdserverpb::TxnRequest txn;
  auto* compare = AddCompare(txn, "k000", etcdserverpb::Compare::MOD, etcdserverpb::Compare::EQUAL);
  compare->set_mod_revision(seen);
  AddDelete(txn.mutable_success(), "k", "l");
  AddPut(txn.mutable_success(), "other", "w");
  AddPut(txn.mutable_failure(), "other", "lost");
  return EncodeTxn(txn.SerializeAsString());
}

void Fill(Kv& kv) {
  kv.Grant(7, 100);
  for (int i = 0; i < 300; ++i) {
    const std::string number = std::to_string(i);
    kv.Put("k" + std::string(3 - number.size(), '0') + number, "v", i % 3 == 0 ? 7 : 0);
  }
  kv.Put("other", "v");
}

// A deletion of more than one turn may look at goes on over several calls. Readers, compares and
// watchers see nothing of it before it is over; then the state is the same as in one go, to the
// byte.
TEST(Store, LongDeletionsTakeSeveralTurns) {
  etcdserverpb::DeleteRangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  for (const bool txn : {false, true}) {
    Kv whole, steps({.apply_records_max = 64});
    Fill(whole);
    Fill(steps);
    const Revision before = whole.store.revision();
    const std::vector<std::string> payloads = {
        txn ? FlushTxn(2) : EncodeDeleteRange(all.SerializeAsString()), PutOf("k001", "new")};
    const auto watcher = steps.Watch("k", "l");
    const auto other = steps.Watch("else");
    const auto expected = whole.ApplyAll(payloads);
    std::vector<Result<Answer::Response>> answers;
    int turns = 0;
    for (; answers.size() < payloads.size(); ++turns) {
      auto some = steps.ApplyAll(
          {payloads.begin() + static_cast<std::ptrdiff_t>(answers.size()), payloads.end()});
      for (auto& answer : some) answers.push_back(std::move(answer));
      if (!answers.empty()) continue;
      EXPECT_EQ(steps.Range("k", "l")->count(), 300);
      EXPECT_EQ(steps.Get("k000").value(), "v");
      EXPECT_EQ(*steps.store.LastChange("k000"), 2);
      etcdserverpb::TxnRequest compares;
      AddCompare(compares, "k000", etcdserverpb::Compare::VERSION, etcdserverpb::Compare::GREATER);
      EXPECT_TRUE(steps.store.ReadTxn(compares)->succeeded());
      EXPECT_EQ(Drain(*watcher), "");
      EXPECT_EQ(steps.store.HashKv(0)->hash, whole.store.HashKv(before)->hash);
    }
    EXPECT_GE(turns, 5);
    EXPECT_EQ(steps.engine.content(), whole.engine.content());
    for (std::size_t i = 0; i < payloads.size(); ++i) EXPECT_TRUE(answers[i] && expected[i]);
    const auto deleted = txn ? std::get<etcdserverpb::TxnResponse>(*answers[0])
                                   .responses(0)
                                   .response_delete_range()
                                   .deleted()
                             : std::get<etcdserverpb::DeleteRangeResponse>(*answers[0]).deleted();
    EXPECT_EQ(deleted, 300);
    const std::string events = Drain(*watcher);
    EXPECT_TRUE(events.starts_with("DEL k000@" + std::to_string(before + 1) + " DEL k001@"));
    EXPECT_TRUE(events.ends_with("PUT k001=new@" + std::to_string(before + 2)));
    EXPECT_EQ(Drain(*other), "");
  }
}

// Whoever dies in the middle begins the deletion anew, in other steps, and ends with the same
// state.
TEST(Store, LongDeletionsOutliveCrashes) {
  Kv whole;
  Fill(whole);
  const std::vector<std::string> payloads = {FlushTxn(2), PutOf("k001", "new")};
  whole.ApplyAll(payloads);
  for (int dies_after = 1; dies_after < 4; ++dies_after) {
    Kv first({.apply_records_max = 90}), second({.apply_records_max = 64});
    Fill(first);
    for (int turn = 0; turn < dies_after; ++turn) ASSERT_TRUE(first.ApplyAll(payloads).empty());
    second.engine.mutable_content() = first.engine.content();
    second.Reload();
    for (std::size_t applied = 0; applied < payloads.size();) {
      applied +=
          second.ApplyAll({payloads.begin() + static_cast<std::ptrdiff_t>(applied), payloads.end()})
              .size();
    }
    EXPECT_EQ(second.engine.content(), whole.engine.content()) << dies_after;
  }
}

// Revoking a lease with many keys takes several turns, of which readers and watchers see nothing.
// The state is that of one turn, also after a crash in the middle.
TEST(Store, LongRevocationsTakeSeveralTurns) {
  const std::vector<std::string> payloads = {EncodeLeaseRevoke(7), PutOf("k000", "new")};
  for (const bool crashes : {false, true}) {
    Kv whole, steps({.apply_records_max = 64});
    for (Kv* kv : {&whole, &steps}) {
      Fill(*kv);
      for (int i = 0; i < 100; ++i) kv->Put("l" + std::to_string(i), "v", 7);
      kv->Grant(8, 100);
      kv->Put("m", "v", 8);
    }
    const auto expected = whole.Watch("a", "z");
    whole.ApplyAll(payloads);
    const auto watcher = steps.Watch("a", "z");
    int turns = 0;
    for (; steps.ApplyAll(payloads).empty(); ++turns) {
      ASSERT_EQ(steps.Range("a", "z")->count(), 402);
      ASSERT_EQ(steps.Get("k000").lease(), 7);
      ASSERT_EQ(Drain(*watcher), "");
      if (crashes && turns == 1) steps.Reload();
    }
    EXPECT_EQ(turns, crashes ? 5 : 3);
    steps.ApplyAll({payloads.back()});
    EXPECT_EQ(steps.engine.content(), whole.engine.content());
    EXPECT_EQ(Drain(*watcher), Drain(*expected));
  }
}

// A visit in steps is of one revision, however much history lies between its keys.
TEST(Store, VisitsInSteps) {
  Kv kv;
  for (int i = 0; i < 300; ++i) {
    const std::string key = "k" + std::to_string(i % 100);
    kv.ApplyAll({PutOf(key, "v")});
  }
  Store::VisitProgress progress{.revision = kv.store.revision(), .next = {}};
  kv.ApplyAll({PutOf("k1", "later"), PutOf("new", "later")});
  int steps = 0;
  std::set<std::string> keys;
  for (; !progress.done; ++steps) {
    const Status visited =
        kv.store.VisitSome("a", std::string(1, '\0'), progress, 64,
                           [&](std::string_view key, std::string_view value, auto) {
                             EXPECT_EQ(value, "v");
                             EXPECT_TRUE(keys.emplace(key).second);
                             return true;
                           });
    ASSERT_TRUE(visited.has_value());
  }
  EXPECT_EQ(keys.size(), 100u);
  EXPECT_GE(steps, 4);
}

std::string Numbered(std::uint64_t i) {
  const std::string number = std::to_string(i);
  return "k" + std::string(3 - number.size(), '0') + number;
}

/// Puts, overlapping deletions and a nested txn, in random order; sometimes a range among them.
std::string DrawnDeletions(Random& random) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 8; ++i) {
    auto* ops = txn.mutable_success();
    if (random.Chance(0.3)) ops = ops->Add()->mutable_request_txn()->mutable_success();
    const std::uint64_t first = random.Below(300);
    AddDelete(ops, Numbered(first), random.Chance(0.2) ? "" : Numbered(first + random.Below(200)));
    ops->rbegin()->mutable_request_delete_range()->set_prev_kv(random.Chance(0.5));
    if (random.Chance(0.3)) AddPut(ops, "other" + std::to_string(i), "v");
    if (!random.Chance(0.05)) continue;
    testing::AddRange(ops, "a");
    ops->rbegin()->mutable_request_range()->set_range_end("z");
  }
  return EncodeTxn(txn.SerializeAsString());
}

// Every deletion of a pausable txn may take several turns. The answer and the state are those of
// one turn, also if the store is loaded again in the middle.
TEST(Store, PausableTxnsPauseInAnyDeletion) {
  int turns = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    Kv whole, steps({.apply_records_max = 64});
    Fill(whole);
    Fill(steps);
    std::string command = DrawnDeletions(random);
    const auto expected = Kv::As<etcdserverpb::TxnResponse>(whole.Apply(command));
    AppendOptions(command, {.pausable = true, .term = {}});
    std::vector<Result<Answer::Response>> answers;
    for (int reloads = 2; (answers = steps.ApplyAll({command})).empty(); ++turns) {
      ASSERT_EQ(steps.Range("a", "z")->count(), 301) << seed;
      if (random.Chance(0.2) && reloads-- > 0) steps.Reload();
    }
    EXPECT_EQ(Kv::As<etcdserverpb::TxnResponse>(answers[0])->SerializeAsString(),
              expected->SerializeAsString())
        << seed;
    EXPECT_EQ(steps.engine.content(), whole.engine.content()) << seed;
  }
  EXPECT_GE(turns, 30 * 4);
}

// Without the option only a first deletion pauses: replicas of version 9 rely on that.
TEST(Store, OtherTxnsPauseInTheFirstOperationOnly) {
  Kv kv({.apply_records_max = 64});
  Fill(kv);
  etcdserverpb::TxnRequest txn;
  AddPut(txn.mutable_success(), "other", "w");
  AddDelete(txn.mutable_success(), "k", "l");
  EXPECT_EQ(kv.ApplyAll({EncodeTxn(txn.SerializeAsString())}).size(), 1u);
}

// A command that names a term does nothing in a log entry of another term.
TEST(Store, CommandsAreBoundToTheirTerm) {
  std::string items;
  AppendItem(items, {.key = "k", .compared = {}, .fate = MiniItem::kPut, .value = "v"});
  etcdserverpb::TxnRequest txn;
  AddPut(txn.mutable_success(), "k", "v");
  for (const std::string& plain :
       {EncodeMinitransaction({.items = items}), EncodeTxn(txn.SerializeAsString())}) {
    Kv kv;
    for (const Term term : {Term(2), Term(1)}) {
      std::string command = plain;
      AppendOptions(command, {.pausable = true, .term = term});
      EXPECT_TRUE(kv.store.Adds(command));
      EXPECT_EQ(Kv::As<etcdserverpb::TxnResponse>(kv.Apply(command))->succeeded(), term == Term(1));
      EXPECT_EQ(kv.Get("k").value(), term == Term(1) ? "v" : "");
    }
  }
}

// An answer over the budget is replaced by an error. A txn that writes is applied all the same, as
// on the replicas that build no answer.
TEST(Store, AnswersAreBounded) {
  Kv asked, other;
  const std::string large(AnswerBudget::kBytesMax / 100, 'v');
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 127; ++i) testing::AddRange(txn.mutable_success(), "large");
  for (Kv* kv : {&asked, &other}) kv->Put("large", large);
  const auto read = asked.store.ReadTxn(txn);
  ASSERT_FALSE(read.has_value());
  EXPECT_EQ(read.error().message, "response is larger than the limit of 268435456 bytes");
  AddPut(txn.mutable_success(), "written", "v");
  const auto written = asked.Txn(txn);
  ASSERT_FALSE(written.has_value());
  EXPECT_TRUE(written.error().message.ends_with("applied at revision 3 (succeeded: true)"));
  other.ApplyAll({EncodeTxn(txn.SerializeAsString())}, /*answers=*/false);
  EXPECT_EQ(asked.Get("written").value(), "v");
  EXPECT_TRUE(asked.engine.content() == other.engine.content());
}

/// The keys of a range, read forwards or backwards, in ascending order.
std::vector<std::string> KeysOf(Kv& kv, const std::string& begin, const std::string& end,
                                bool backwards) {
  std::vector<std::string> keys;
  const auto add = [&](std::string_view key, std::string_view, Revision) {
    keys.emplace(backwards ? keys.begin() : keys.end(), key);
    return true;
  };
  EXPECT_TRUE(backwards ? RangeReader::VisitBackwards(kv.store, begin, end, add)
                        : kv.store.VisitRange(begin, end, add));
  return keys;
}

// Only the first scan steps over keys that were deleted, in either direction, also while keys keep
// coming and going.
TEST(Store, ScansDoNotPayForDeletedKeys) {
  for (const bool backwards : {false, true}) {
    Kv kv;
    for (int i = 0; i < 900; ++i) kv.Put(Numbered(i), "v");
    for (int i = 0; i < 900; ++i) {
      if (i != 400) kv.Delete(Numbered(i));
    }
    EXPECT_EQ(KeysOf(kv, "k", "l", backwards).size(), 1u);
    for (int i = 0; i < 200; ++i) {
      const std::string key = Numbered(i * 37 % 400) + "x";
      kv.Put(key, "v");
      kv.Delete(key);
      kv.engine.steps = 0;
      ASSERT_EQ(KeysOf(kv, "k", "l", backwards), std::vector<std::string>{"k400"});
      ASSERT_LE(kv.engine.steps, 20u) << i;
    }
  }
}

// What scans remember of deleted keys never changes a result, at any revision.
TEST(Store, ScansAgreeWithAMapWhileKeysComeAndGo) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Random random(seed);
    Kv kv({.apply_records_max = 64});
    std::set<std::string> live;
    std::map<Revision, std::set<std::string>> past;
    for (int step = 0; step < 250; ++step) {
      const std::uint64_t first = random.Below(200), last = first + random.Below(100);
      const std::string begin = Numbered(first), end = Numbered(last);
      const auto within = [&](const std::set<std::string>& keys) {
        return std::vector(keys.lower_bound(begin), keys.lower_bound(end));
      };
      if (random.Chance(0.15)) {
        for (std::uint64_t i = first; i < last; i += 1 + seed % 3 * random.Below(2)) {
          kv.Put(*live.insert(Numbered(i)).first, "v");
        }
      } else if (random.Chance(0.3)) {
        kv.Put(*live.insert(begin).first, "v");
      } else if (random.Chance(0.3)) {
        for (const std::string& key : within(live)) kv.Delete(key), live.erase(key);
      } else if (random.Chance(0.3)) {
        etcdserverpb::TxnRequest txn;
        AddPut(txn.mutable_success(), end, "v");
        AddDelete(txn.mutable_success(), begin, end);
        std::string command = EncodeTxn(txn.SerializeAsString());
        AppendOptions(command, {.pausable = true, .term = {}});
        while (kv.ApplyAll({command}).empty()) {
          ASSERT_EQ(KeysOf(kv, "k", "l", random.Chance(0.5)).size(), live.size());
        }
        live.erase(live.lower_bound(begin), live.lower_bound(end));
        live.insert(end);
      }
      past[kv.store.revision()] = live;
      ASSERT_EQ(KeysOf(kv, begin, end, random.Chance(0.5)), within(live)) << seed << " " << step;
      const auto& [revision, then] = *std::next(past.begin(), random.Below(past.size()));
      std::vector<std::string> found;
      const auto add = [&](std::string_view key, auto, auto) {
        return found.emplace_back(key), true;
      };
      for (Store::VisitProgress progress{.revision = revision, .next = {}}; !progress.done;) {
        ASSERT_TRUE(kv.store.VisitSome(begin, end, progress, 64, add));
      }
      ASSERT_EQ(found, within(then)) << seed << " " << step;
    }
  }
}

}  // namespace
}  // namespace coterie::kv
