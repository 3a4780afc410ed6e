#include "service/mesh/subscriptions.h"

#include <string_view>
#include "base/assert.h"

namespace coterie::mesh {

void Subscriptions::Notify(const std::set<std::string>& topics) {
  const auto notify = [](const Index& index, std::string_view name) {
    for (auto [at, end] = index.equal_range(name); at != end; ++at) at->second->Notify();
  };
  for (const std::string_view topic : topics) {
    notify(by_topic_, topic);
    for (const auto& [length, count] : prefix_lengths_) {
      if (length > topic.size()) break;
      notify(by_prefix_, topic.substr(0, length));
    }
  }
}

void Subscriptions::NotifyAll() {
  for (runtime::ListNode* node = all_.front(); node != nullptr; node = all_.after(*node))
    static_cast<Subscription*>(node)->Notify();
}

Subscription::Subscription(Subscriptions& owner) : owner_(owner), wake_(owner.executor_) {
  owner_.all_.PushBack(*this);
  owner_.added_.NotifyAll();
}

void Subscription::AddTopic(const std::string& topic) {
  topics_.push_back(owner_.by_topic_.emplace(topic, this));
}

void Subscription::AddPrefix(const std::string& prefix) {
  prefixes_.push_back(owner_.by_prefix_.emplace(prefix, this));
  ++owner_.prefix_lengths_[prefix.size()];
}

void Subscription::Clear() {
  for (const auto& at : std::exchange(topics_, {})) owner_.by_topic_.erase(at);
  for (const auto& at : std::exchange(prefixes_, {})) {
    const auto length = owner_.prefix_lengths_.find(at->first.size());
    COT_ASSERT(length != owner_.prefix_lengths_.end());
    if (--length->second == 0) owner_.prefix_lengths_.erase(length);
    owner_.by_prefix_.erase(at);
  }
  COT_ASSERT(owner_.by_prefix_.empty() == owner_.prefix_lengths_.empty());
}

void Subscription::Notify() {
  changed_ = true;
  wake_.NotifyAll();
}

}  // namespace coterie::mesh
