#pragma once

// For the tests of doors: the users of a cluster that has nothing else, in memory.

#include <memory>
#include <utility>

#include "node/access/access_control.h"
#include "node/control/user_store.h"

namespace coterie::door {

class FakeUserStore final : public node::UserStore {
 public:
  explicit FakeUserStore(runtime::Executor& executor) : changed_(executor) {}

  access::UsersPtr users() const override { return users_; }
  bool stores_widened_rights() const override { return upgraded; }
  bool upgraded = true;  ///< set by tests
  runtime::Notification& changed() override { return changed_; }
  runtime::Task<Status> Newest(Instant) override {
    co_return cut_off ? Status(Fail(ErrorCode::kNoLeader)) : Ok();
  }
  bool cut_off = false;  ///< set by tests
  runtime::Task<Status> ReplaceUsers(access::UsersPtr next, Instant) override {
    if (next->revision != users_->revision) co_return Fail(ErrorCode::kStaleEpoch);
    auto made = std::make_shared<access::Users>(*next);
    ++made->revision;
    users_ = std::move(made);
    changed_.NotifyAll();
    co_return Ok();
  }

 private:
  access::UsersPtr users_ = std::make_shared<const access::Users>();
  runtime::Notification changed_;
};

/// Users as a door asks about them.
struct FakeAccess {
  explicit FakeAccess(runtime::World& world)
      : store(world.executor()), access(world, store, /*directory=*/"") {
    access.Start();
  }
  FakeUserStore store;
  node::AccessControl access;
};

}  // namespace coterie::door
