// The store against the plainest thing that can be right: all that was ever written, searched from
// end to end. Random commands in random groups, with purges and reloads in between.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>

#include "base/coding.h"
#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/layout.h"
#include "model/ranges/store.h"
#include "txn/only_values.h"
#include "txn/range_removal.h"
#include "txn/routes.h"

namespace coterie::ranges {
namespace {

using txn::Reply;
using txn::Request;

class NaiveModel {
 public:
  Reply Run(const Request& command) {
    now_ = std::max(now_, command.clock());
    if (const auto span = txn::RemovedBy(command.write())) {
      return DeleteRange({*span, command.write().at()});
    }
    if (command.has_write()) return Write(command.write());
    if (command.has_resolve()) return Resolve(command.resolve());
    if (command.has_commit()) {
      const txn::Commit& commit = command.commit();
      const Reply before = StateOf(commit.owner());
      const bool staged = before.state() == txn::STAGED;
      if (commit.proven() && (!staged || before.at() != commit.at())) {
        if (before.state() == txn::COMMITTED) last_ = std::max(last_, before.at());
        return before;
      }
      Reply reply = Become(commit.owner(), txn::COMMITTED, commit.at());
      if (reply.state() == txn::COMMITTED) last_ = std::max(last_, reply.at());
      return reply;
    }
    if (command.has_push()) {
      const txn::Push& push = command.push();
      const Reply before = StateOf(push.owner());
      const bool ends = before.state() == txn::STAGED ? push.own() || push.refuted() == before.at()
                                                      : push.abort();
      return ends ? Become(push.owner(), txn::ABORTED, 0) : before;
    }
    if (command.has_beat()) {
      Reply reply = StateOf(command.beat().owner());
      if (IsOpen(reply)) alive_[command.beat().owner().id().number()] = now_;
      return reply;
    }
    ended_.erase(command.forget().owner().id().number());
    alive_.erase(command.forget().owner().id().number());
    return {};
  }

  /// What a reader at `at` sees; nullopt: it must wait, or come later.
  std::optional<std::map<std::string, std::string>> Read(const txn::Read& read) const {
    std::map<std::string, std::string> seen;
    const std::uint64_t since = read.past() ? 0 : read.seen();
    const std::uint64_t upto = std::max(read.at(), since);
    for (const auto& [key, intent] : intents_) {
      const bool counts = intent.at() <= upto && !txn::IsSame(intent.owner().id(), read.id());
      if (Inside(key, read.span()) && counts) return std::nullopt;
    }
    for (const Version& version : versions_) {
      if (!Inside(version.key, read.span())) continue;
      if (version.at > read.at() && version.placed <= since) return std::nullopt;
    }
    std::map<std::string, const Version*> newest;
    for (const Version& version : versions_) {
      if (!Inside(version.key, read.span()) || version.at > read.at()) continue;
      const Version*& best = newest[version.key];
      if (best == nullptr || best->at <= version.at) best = &version;
    }
    for (const auto& [key, version] : newest) {
      // A second removal changes nothing, so the reader need not know whether it came first.
      if (version->removed || RemovedLast(key, read.at()) > version->at) continue;
      if (RemovedLast(key, upto) > read.at()) return std::nullopt;
      seen[key] = version->value;
    }
    return seen;
  }

  std::uint64_t history_begin() const { return now_ - (kHistoryMs << 16); }
  std::uint64_t now() const { return now_; }

 private:
  struct Removal {
    txn::Span span;
    std::uint64_t at;
  };
  struct Version {
    std::string key;
    std::uint64_t at, placed;
    bool removed;
    std::string value;
  };

  static bool Inside(const std::string& key, const txn::Span& span) {
    return key >= span.begin() && (span.end().empty() || key < span.end());
  }

  /// With all of a span.
  std::uint64_t RemovedLast(const std::string& key, std::uint64_t upto) const {
    std::uint64_t last = 0;
    for (const Removal& one : removals_) {
      if (Inside(key, one.span) && one.at <= upto) last = std::max(last, one.at);
    }
    return last;
  }

  Reply DeleteRange(Removal removal) {
    Reply reply;
    for (const auto& [key, intent] : intents_) {
      if (Inside(key, removal.span)) reply.set_result(Reply::BLOCKED);
    }
    if (reply.result() == Reply::BLOCKED) return reply;
    reply.set_at(std::max(removal.at, last_ + 1));
    if (reply.at() != removal.at) {
      reply.set_result(Reply::LATER);
      return reply;
    }
    last_ = removal.at;
    removals_.push_back(std::move(removal));
    return reply;
  }

  void Add(Version version) {
    std::erase_if(versions_,
                  [&](const Version& v) { return v.key == version.key && v.at == version.at; });
    versions_.push_back(std::move(version));
  }

  Reply Write(const txn::Write& write) {
    Reply reply;
    std::uint64_t earliest = std::max(write.at(), history_begin() + 1);
    for (const txn::Mutation& mutation : write.mutations()) {
      const auto intent = intents_.find(mutation.key());
      if (intent != intents_.end() &&
          !txn::IsSame(intent->second.owner().id(), write.owner().id())) {
        reply.set_result(Reply::BLOCKED);
        return reply;
      }
      for (const Version& version : versions_) {
        if (version.key == mutation.key()) earliest = std::max(earliest, version.at + 1);
      }
      earliest = std::max(earliest, RemovedLast(mutation.key(), UINT64_MAX) + 1);
    }
    reply.set_at(earliest);
    if (earliest != write.at()) {
      reply.set_result(Reply::LATER);
      return reply;
    }
    if (write.staged_at() != 0) {
      Reply staged = StateOf(write.owner());
      if (staged.state() == txn::COMMITTED) return staged;
      if (staged.state() == txn::ABORTED) {
        reply.Clear();
        reply.set_result(Reply::CHANGED);
        return reply;
      }
      if (staged.state() == txn::PENDING) {
        staged.set_state(txn::STAGED);
        staged.set_at(write.staged_at());
        ended_[write.owner().id().number()] = staged;
      }
    }
    last_ = std::max(last_, write.at());
    std::uint64_t since = 0;
    for (const txn::Mutation& m : write.mutations()) {
      if (write.final()) {
        Add({m.key(), write.at(), write.at(), m.removed(), m.value()});
        continue;
      }
      txn::Intent intent;
      const auto before = intents_.find(m.key());
      *intent.mutable_owner() = write.owner();
      intent.set_at(before == intents_.end() ? write.at()
                                             : std::min(before->second.at(), write.at()));
      intent.set_removed(m.removed());
      intent.set_value(m.value());
      intents_[m.key()] = intent;
      since = std::max(since, intent.at());
    }
    if (!write.final()) reply.set_at(since);
    return reply;
  }

  Reply Resolve(const txn::Resolve& resolve) {
    if (resolve.committed()) last_ = std::max(last_, resolve.at());
    for (const std::string& key : resolve.keys()) {
      const auto found = intents_.find(key);
      if (found == intents_.end() || !txn::IsSame(found->second.owner().id(), resolve.id())) {
        continue;
      }
      const txn::Intent& intent = found->second;
      if (resolve.committed()) {
        Add({key, resolve.at(), std::min(intent.at(), resolve.at()), intent.removed(),
             intent.value()});
      }
      intents_.erase(found);
    }
    return {};
  }

  Reply StateOf(const txn::Owner& owner) const {
    const auto ended = ended_.find(owner.id().number());
    if (ended != ended_.end()) return ended->second;
    Reply reply;
    const auto beat = alive_.find(owner.id().number());
    const std::uint64_t alive = std::max(owner.alive(), beat == alive_.end() ? 0 : beat->second);
    if (now_ - (kLifetimeMs << 16) > alive) reply.set_state(txn::ABORTED);
    return reply;
  }
  static bool IsOpen(const Reply& reply) {
    return reply.state() == txn::PENDING || reply.state() == txn::STAGED;
  }
  Reply Become(const txn::Owner& owner, txn::State state, std::uint64_t at) {
    Reply reply = StateOf(owner);
    if (!IsOpen(reply)) return reply;
    reply.set_state(state);
    reply.set_at(at);
    ended_[owner.id().number()] = reply;
    return reply;
  }

  std::uint64_t now_ = 0;
  std::uint64_t last_ = 0;  // that anything was written
  std::vector<Version> versions_;
  std::vector<Removal> removals_;
  std::map<std::string, txn::Intent> intents_;
  std::map<std::uint64_t, Reply> ended_;
  std::map<std::uint64_t, std::uint64_t> alive_;
};

class Requests {
 public:
  explicit Requests(std::uint64_t seed) : random_(seed) {}

  std::string Key() { return std::string(1, static_cast<char>('a' + random_.Below(5))); }

  void SetOwner(txn::Owner* owner) {
    const std::uint64_t number = first_ + random_.Below(4);
    owner->mutable_id()->set_began(number);
    owner->mutable_id()->set_number(number);
    owner->set_anchor(std::string(1, static_cast<char>('a' + number % 5)));
    owner->set_alive(alive_[number] == 0 ? alive_[number] = now_ : alive_[number]);
  }
  std::uint64_t StagedAt(const txn::Owner& owner) {
    const auto found = staged_.find(owner.id().number());
    return found == staged_.end() ? 1 : found->second;
  }
  std::uint64_t Time() { return now_ - std::min(now_ / 2, random_.Below(40)) + random_.Below(20); }

  Request Next() {
    now_ += random_.Below(20);
    if (random_.Chance(0.02)) now_ += random_.Below(4000) << 16;  // somebody may count as dead
    if (random_.Chance(0.005)) now_ += (kHistoryMs + 1) << 16;
    if (random_.Chance(0.05)) ++first_;
    Request request;
    request.set_clock(now_);
    if (random_.Chance(0.05)) {
      txn::Span span;
      span.set_begin(Key());
      span.set_end(std::max(Key(), span.begin() + '\0'));
      *request.mutable_write() = txn::RemovalOf(std::move(span));
      request.mutable_write()->set_at(random_.Chance(0.8) ? now_ + 30 : Time());
      return request;
    }
    switch (random_.Below(8)) {
      case 0:
        SetOwner(request.mutable_commit()->mutable_owner());
        request.mutable_commit()->set_at(Time());
        if (random_.Chance(0.5)) {
          request.mutable_commit()->set_at(StagedAt(request.commit().owner()));
          request.mutable_commit()->set_proven(true);
        }
        break;
      case 1:
        SetOwner(request.mutable_push()->mutable_owner());
        request.mutable_push()->set_abort(random_.Chance(0.3));
        if (random_.Chance(0.2)) {
          request.mutable_push()->set_refuted(StagedAt(request.push().owner()));
        }
        break;
      case 2:
        SetOwner(request.mutable_beat()->mutable_owner());
        break;
      case 3:
      case 4: {
        txn::Owner owner;
        SetOwner(&owner);
        txn::Resolve& resolve = *request.mutable_resolve();
        *resolve.mutable_id() = owner.id();
        resolve.set_committed(random_.Chance(0.7));
        resolve.set_at(now_);  // after all that others have written there
        for (char key = 'a'; key < 'f'; ++key) resolve.add_keys(std::string(1, key));
        break;
      }
      default: {
        txn::Write& write = *request.mutable_write();
        SetOwner(write.mutable_owner());
        write.set_at(Time());
        write.set_final(random_.Chance(0.5));
        if (!write.final() && random_.Chance(0.5)) {
          write.set_staged_at(write.at());
          staged_[write.owner().id().number()] = write.at();
        }
        const std::string first = Key(), second = Key();
        for (const std::string& key : {first, second}) {
          if (&key != &first && first == second) continue;
          txn::Mutation& mutation = *write.add_mutations();
          mutation.set_key(key);
          mutation.set_removed(random_.Chance(0.3));
          if (!mutation.removed()) mutation.set_value(std::to_string(random_.Below(1000)));
        }
      }
    }
    return request;
  }

  txn::Read Read() {
    txn::Read read;
    const std::string one = Key(), other = Key();
    read.mutable_span()->set_begin(std::min(one, other));
    read.mutable_span()->set_end(random_.Chance(0.3) ? "" : std::max(one, other) + '\0');
    read.mutable_id()->set_number(first_);
    read.mutable_id()->set_began(first_);
    read.set_at(Time());
    read.set_seen(Time());
    read.set_reverse(random_.Chance(0.4));
    read.set_past(read.at() % 4 == 0);
    return read;
  }
  Random& random() { return random_; }

 private:
  Random random_;
  std::uint64_t now_ = std::uint64_t{1'000'000'000} << 16;
  std::uint64_t first_ = 1;
  std::map<std::uint64_t, std::uint64_t> alive_;
  std::map<std::uint64_t, std::uint64_t> staged_;  // as was asked for last
};

/// All pages of a read; nullopt as the model.
std::optional<std::map<std::string, std::string>> ReadAll(const Store& store, txn::Read read) {
  std::map<std::string, std::string> seen;
  for (;;) {
    const auto reply = store.Read(read);
    EXPECT_TRUE(reply.has_value());
    if (!reply || reply->result() != Reply::DONE) return std::nullopt;
    for (const txn::Item& item : reply->items()) {
      // The next one in order, from the side that it reads from.
      const std::string_view last = seen.empty()     ? std::string_view()
                                    : read.reverse() ? std::string_view(seen.begin()->first)
                                                     : std::string_view(seen.rbegin()->first);
      EXPECT_TRUE(seen.empty() || (item.key() < last) == read.reverse());
      seen[item.key()] = item.value();
    }
    if (reply->next().empty()) return seen;
    read.reverse() ? read.mutable_span()->set_end(reply->next())
                   : read.mutable_span()->set_begin(reply->next());
  }
}

/// The same where only values are wanted, and are given in one piece or, of a single key, as an
/// item.
std::vector<std::string> ReadValues(const Store& store, txn::Read read) {
  std::vector<std::string> seen;
  read.set_limit(txn::kOnlyValues);
  for (;;) {
    const auto reply = store.Read(read);
    EXPECT_TRUE(reply && reply->result() == Reply::DONE);
    if (!reply) return seen;
    for (const txn::Item& item : reply->items()) {
      if (!item.key().empty()) {
        seen.push_back(item.value());
        continue;
      }
      for (std::string_view rest = item.value(); !rest.empty();) {
        seen.emplace_back(GetLengthPrefixed(rest).value());
      }
    }
    if (reply->next().empty()) return seen;
    read.mutable_span()->set_begin(reply->next());
  }
}

TEST(RangeStore, IsWhatItsCommandsSay) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    kv::testing::MapEngine engine;
    auto store = std::make_unique<Store>(20);
    ASSERT_TRUE(store->Load(engine).has_value());
    if (seed % 2 == 0) store->LimitScanPages(seed / 2);
    Requests make(seed);
    NaiveModel model;
    LogIndex index;
    for (int round = 0; round < 150; ++round) {
      std::vector<std::string> commands;
      std::vector<Reply> expected;
      for (std::uint64_t n = 1 + make.random().Below(6); n > 0; --n) {
        const Request request = make.Next();
        commands.push_back(request.SerializeAsString());
        expected.push_back(model.Run(request));
      }
      for (std::size_t done = 0; done < commands.size();) {
        std::vector<Store::Command> group;
        for (std::size_t n = done; n < commands.size(); ++n) {
          group.push_back({index + 1 + (n - done), Term(1), commands[n], true});
        }
        const auto answers = store->Apply(group, group.back().index, Term(1));
        ASSERT_TRUE(answers.has_value());
        ASSERT_GT(answers->size(), 0u);
        for (const auto& answer : *answers) {
          const Reply& reply = static_cast<const Answer&>(*answer).reply;
          const Reply& wanted = expected[done++];
          ASSERT_EQ(reply.result(), wanted.result()) << "seed " << seed << " round " << round;
          ASSERT_EQ(reply.state(), wanted.state()) << "seed " << seed << " round " << round;
          if (reply.result() != Reply::BLOCKED) ASSERT_EQ(reply.at(), wanted.at());
        }
        index = store->applied();
      }
      if (make.random().Chance(0.2)) {
        ASSERT_TRUE(store->PurgeSome(1 + make.random().Below(20)).has_value());
      }
      if (make.random().Chance(0.05)) {
        store = std::make_unique<Store>(20);
        ASSERT_TRUE(store->Load(engine).has_value());
        ASSERT_EQ(store->applied(), index);
      }
      const txn::Read read = make.Read();
      if (read.at() < model.history_begin()) continue;
      ASSERT_EQ(ReadAll(*store, read), model.Read(read))
          << "seed " << seed << " round " << round << " " << read.ShortDebugString();
      const auto there = model.Read(read);
      if (!there || read.reverse()) continue;
      std::vector<std::string> values;
      for (const auto& [key, value] : *there) values.push_back(value);
      ASSERT_EQ(ReadValues(*store, read), values) << "seed " << seed << " round " << round;
    }
  }
}

// What nobody can read any more does not stay.
TEST(RangeStore, ForgetsItsHistory) {
  kv::testing::MapEngine engine;
  Store store;
  ASSERT_TRUE(store.Load(engine).has_value());
  std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
  for (std::uint64_t n = 1; n <= 100; ++n) {
    Request request;
    now += n == 100 ? (kHistoryMs + 1) << 16 : 1;
    request.set_clock(now);
    request.mutable_write()->set_at(now);
    request.mutable_write()->set_final(true);
    txn::Mutation& mutation = *request.mutable_write()->add_mutations();
    mutation.set_key(n == 100 ? "other" : "key");
    mutation.set_removed(n == 99);
    const std::string bytes = request.SerializeAsString();
    const Store::Command command{LogIndex(n), Term(1), bytes, false};
    ASSERT_TRUE(store.Apply({&command, 1}, LogIndex(n), Term(1)).has_value());
  }
  for (int turn = 0; *store.PurgeSome(10); ++turn) ASSERT_LT(turn, 50);
  EXPECT_EQ(engine.content().size(), 2u);  // "other", and how far the log is applied
}

// However many keys go at once, one record says so; the past has them until nobody can read it.
TEST(RangeStore, RemovesASpanByOneRecord) {
  kv::testing::MapEngine engine;
  Store store;
  ASSERT_TRUE(store.Load(engine).has_value());
  std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
  const auto apply = [&](Request request) {
    request.set_clock(now);
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, false};
    ASSERT_TRUE(store.Apply({&command, 1}, index, Term(1)).has_value());
  };
  const auto put = [&](const std::string& first, int keys) {
    Request request;
    request.mutable_write()->set_at(++now);
    request.mutable_write()->set_final(true);
    for (int n = 0; n < keys; ++n) {
      request.mutable_write()->add_mutations()->set_key(first + std::to_string(1000 + n));
    }
    apply(std::move(request));
  };
  put("a", 500);
  put("b", 1);
  const std::size_t before = engine.content().size();
  const std::uint64_t bytes = store.bytes();
  txn::Read all;
  all.set_at(now);
  all.set_seen(now + 1);
  txn::Span span;
  span.set_begin("a");
  span.set_end("b");
  Request remove;
  *remove.mutable_write() = txn::RemovalOf(std::move(span));
  remove.mutable_write()->set_at(++now);
  apply(std::move(remove));
  EXPECT_EQ(engine.content().size(), before + 1);
  EXPECT_EQ(ReadAll(store, all), std::nullopt);  // it may have been before who reads
  all.set_past(true);
  EXPECT_EQ(ReadAll(store, all)->size(), 501u);
  all.set_at(now);
  EXPECT_EQ(ReadAll(store, all)->size(), 1u);
  put("a", 1);
  now += (kHistoryMs + 1) << 16;
  put("c", 1);
  for (int turn = 0; *store.PurgeSome(100); ++turn) ASSERT_LT(turn, 50);
  all.set_at(now);
  EXPECT_EQ(ReadAll(store, all)->size(), 3u);
  EXPECT_EQ(engine.content().size(), 4u);  // these, and how far the log is applied
  EXPECT_LT(store.bytes(), bytes / 100);
}

// Versions whose garbage is lost stay, but not longer than what hides them.
TEST(RangeStore, BringsNothingBack) {
  kv::testing::MapEngine engine;
  std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
  storage::Batch lost;
  for (int n = 0; n < 3; ++n) {
    lost.Put(layout::VersionKey("key", HybridTime(++now)), layout::EncodeVersion({.value = "old"}));
  }
  ASSERT_TRUE(engine.Write(std::move(lost)).has_value());
  Store store;
  ASSERT_TRUE(store.Load(engine).has_value());
  for (const bool removes : {true, false}) {
    Request request;
    now += removes ? 1 : (kHistoryMs + 1) << 16;
    request.set_clock(now);
    request.mutable_write()->set_at(now);
    request.mutable_write()->set_final(true);
    txn::Mutation& mutation = *request.mutable_write()->add_mutations();
    mutation.set_key(removes ? "key" : "other");
    mutation.set_removed(removes);
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, false};
    ASSERT_TRUE(store.Apply({&command, 1}, index, Term(1)).has_value());
  }
  ASSERT_TRUE(store.PurgeSome(10).has_value());
  EXPECT_EQ(engine.content().size(), 2u);  // "other", and how far the log is applied
}

}  // namespace
}  // namespace coterie::ranges
