#include "check/queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::check {
namespace {

constexpr std::int64_t kQueueMillisecond = 1'000'000;
constexpr std::int64_t kQueueLockMsMax = 43'200'000;
/// Less than the five minutes that are promised, since the server's clock measures them.
constexpr std::int64_t kDeduplicationNs = 240'000 * kQueueMillisecond;
/// A delivery is compared with this many earlier ones of its message, which bounds the work.
constexpr std::size_t kComparedDeliveries = 8;
constexpr std::size_t kQueueCallsPerPoll = 4096;

class QueueChecker {
 public:
  QueueChecker(const Trace& trace, const Expired& expired) : trace_(trace), expired_(expired) {}

  Findings Run(QueueOrder order) && {
    const bool complete = ForEachCall(&QueueChecker::AddSend) &&
                          ForEachCall(&QueueChecker::AddReceive) &&
                          ForEachCall(&QueueChecker::AddSettlement);
    if (!complete) return std::move(findings_);
    for (const Message& message : messages_) {
      CheckLoss(message);
      CheckHolders(message);
    }
    if (order == QueueOrder::kFifo) CheckOrder();
    if (!drained_)
      findings_.undecided = "The queue was not emptied in the end, so a loss cannot be ruled out.";
    if (deliveries_.empty()) findings_.undecided = "No message was received.";
    return std::move(findings_);
  }

 private:
  using Index = std::optional<std::size_t>;

  struct Delivery {
    std::int64_t value = 0;
    std::size_t receive = 0;
    std::int64_t lock_ns = 0;
    std::int64_t released_ns = kNever;  // when the first release began
    Index deleted{};                    // the first acknowledged delete
  };

  /// All sends that stand for one stored message.
  struct Message {
    std::size_t first_send = 0;
    Index acknowledged{};                 // the send that was acknowledged first
    Index first_delete{};                 // that may have had an effect
    std::vector<Delivery*> deliveries{};  // in the order of invocation
  };

  struct Send {
    std::size_t call = 0;
    Index message{};  // none if it failed
  };

  const Action& ActionOf(std::size_t call) const { return trace_[call].actions.front(); }
  std::int64_t ValueOf(std::size_t call) const { return ActionOf(call).value.value_or(0); }

  static bool IsWellFormed(const Call& call) {
    if (call.actions.empty() || call.invoke_ns < 0 || call.return_ns < call.invoke_ns) return false;
    const Action& action = call.actions.front();
    if (action.f == "receive") {
      if (call.actions.size() != 2 || call.actions[1].f != "lock") return false;
      const std::int64_t lock_ms = call.actions[1].value.value_or(-1);
      return lock_ms >= 0 && lock_ms <= kQueueLockMsMax &&
             action.values.size() == action.positions.size();
    }
    if (call.actions.size() != 1) return false;
    if (action.f == "count") return !call.ok() || action.value.has_value();
    if (action.f == "send") return action.value.value_or(0) > 0;
    return (action.f == "delete" || action.f == "release") && action.value && action.position;
  }

  /// `add` returns false for a call that breaks the rules of the workload.
  bool ForEachCall(bool (QueueChecker::*add)(std::size_t)) {
    for (std::size_t i = 0; i < trace_.size(); ++i) {
      if (i % kQueueCallsPerPoll == 0 && expired_()) {
        findings_.undecided = "The time for checking ran out.";
        return false;
      }
      if (IsWellFormed(trace_[i]) && (this->*add)(i)) continue;
      findings_ = {.undecided = fmt::format("Call #{} is not a call of the queue workload.", i)};
      return false;
    }
    return true;
  }

  bool AddSend(std::size_t index) {
    const Call& call = trace_[index];
    const Action& action = ActionOf(index);
    if (action.f != "send") return true;
    const auto [send, added] = sends_.try_emplace(ValueOf(index), Send{.call = index});
    if (!added) return false;
    if (call.outcome == Call::Outcome::kFailed) return true;
    std::size_t number = messages_.size();
    if (action.position) {
      const auto known = ids_.try_emplace({action.key, *action.position}, number).first;
      if (known->second != number) {
        // After a longer time it is unknown whether the server stores the message again.
        const Call& first = trace_[messages_[known->second].first_send];
        if (call.invoke_ns - first.invoke_ns > kDeduplicationNs) return false;
      }
      number = known->second;
    }
    if (number == messages_.size()) messages_.push_back({.first_send = index});
    send->second.message = number;
    Index& acknowledged = messages_[number].acknowledged;
    if (call.ok() && (!acknowledged || call.return_ns < trace_[*acknowledged].return_ns))
      acknowledged = index;
    return true;
  }

  /// Null if no send can have stored it.
  Message* MessageOf(std::int64_t value) {
    const auto send = sends_.find(value);
    return send == sends_.end() || !send->second.message ? nullptr
                                                         : &messages_[*send->second.message];
  }

  bool AddReceive(std::size_t index) {
    const Call& call = trace_[index];
    const Action& action = ActionOf(index);
    if (action.f == "send") drained_.reset();
    if (action.f == "count" && call.ok())
      drained_ = call.final && action.value == 0 ? Index(index) : std::nullopt;
    if (action.f != "receive" || !call.ok()) return true;
    for (std::size_t i = 0; i < action.values.size(); ++i) {
      drained_.reset();
      const Delivery delivery{.value = action.values[i],
                              .receive = index,
                              .lock_ns = call.actions[1].value.value_or(0) * kQueueMillisecond};
      const auto [stored, added] = deliveries_.try_emplace(action.positions[i], delivery);
      if (!added) return false;
      if (!CheckOrigin(delivery)) continue;
      Message& message = *MessageOf(delivery.value);
      if (CheckDuplicate(message, delivery)) message.deliveries.push_back(&stored->second);
    }
    return true;
  }

  bool AddSettlement(std::size_t index) {
    const Call& call = trace_[index];
    const Action& action = ActionOf(index);
    if (action.f != "delete" && action.f != "release") return true;
    const auto found = deliveries_.find(action.position.value_or(0));
    if (found == deliveries_.end() || found->second.value != action.value) return false;
    Delivery& delivery = found->second;
    Message* const message = MessageOf(delivery.value);
    if (message == nullptr || call.outcome == Call::Outcome::kFailed) return true;
    if (action.f == "release") {
      delivery.released_ns = std::min(delivery.released_ns, call.invoke_ns);
      return true;
    }
    if (!message->first_delete) message->first_delete = index;
    if (call.ok() && !delivery.deleted) delivery.deleted = index;
    return true;
  }

  void Report(std::string kind, const std::string& explanation, Anomaly::Edge edge) {
    findings_.Add({.kind = std::move(kind),
                   .explanation = explanation,
                   .calls = {edge.from, edge.to},
                   .edges = {std::move(edge)}});
  }

  bool CheckOrigin(const Delivery& delivery) {
    const auto send = sends_.find(delivery.value);
    if (send == sends_.end()) {
      findings_.Add({.kind = "phantom",
                     .explanation = fmt::format("Message {} was received, but no client sent it.",
                                                delivery.value),
                     .calls = {delivery.receive}});
      return false;
    }
    const bool early = trace_[delivery.receive].return_ns < trace_[send->second.call].invoke_ns;
    if (send->second.message && !early) return true;
    Report("phantom",
           fmt::format("Message {} was received {}.", delivery.value,
                       early ? "before it was sent" : "although its send failed"),
           {send->second.call, delivery.receive, "delivered",
            "This send cannot have stored the message that the receive returned."});
    return false;
  }

  bool CheckDuplicate(const Message& message, const Delivery& delivery) {
    const std::size_t send = sends_.at(delivery.value).call;
    Index rival;  // another send with the same ID, which is known to be stored
    if (message.acknowledged && trace_[*message.acknowledged].return_ns < trace_[send].invoke_ns)
      rival = message.acknowledged;
    const Delivery* const last = message.deliveries.empty() ? nullptr : message.deliveries.back();
    if (last != nullptr && last->value != delivery.value) rival = sends_.at(last->value).call;
    if (rival) {
      findings_.Add(
          {.kind = "duplicate",
           .explanation = fmt::format(
               "Message {} was received, although message {} has the same deduplication ID.",
               delivery.value, ValueOf(*rival)),
           .calls = {*rival, send, delivery.receive},
           .edges = {{*rival, send, "same ID", "Only one of these sends may store a message."},
                     {send, delivery.receive, "delivered", "This send stored one too."}}});
      return false;
    }
    if (last == nullptr || last->receive != delivery.receive) return true;
    Report("duplicate", fmt::format("One response has message {} twice.", delivery.value),
           {send, delivery.receive, "twice in", "The message was sent once."});
    return false;
  }

  void CheckLoss(const Message& message) {
    if (!drained_ || message.first_delete) return;
    if (message.deliveries.empty() && !message.acknowledged) return;
    const bool delivered = !message.deliveries.empty();
    const std::size_t stored =
        delivered ? message.deliveries.back()->receive : *message.acknowledged;
    const std::int64_t value = delivered ? message.deliveries.back()->value : ValueOf(stored);
    Report("lost",
           delivered
               ? fmt::format("Message {} was not deleted, and was never delivered again.", value)
               : fmt::format("Message {} was acknowledged, and was never delivered.", value),
           {stored, *drained_, "missing from",
            fmt::format("The queue is empty in the end, although no client deleted message {}.",
                        value)});
  }

  /// A lock begins after its receive did, so it lasts at least until invoke_ns + lock_ns.
  void CheckHolders(const Message& message) {
    const Delivery* deleted = nullptr;
    for (std::size_t i = 0; i < message.deliveries.size(); ++i) {
      const Delivery& delivery = *message.deliveries[i];
      const Call& receive = trace_[delivery.receive];
      if (deleted != nullptr && trace_[*deleted->deleted].return_ns < receive.invoke_ns)
        return ReportRedelivery(*deleted, delivery);
      for (std::size_t k = i - std::min(i, kComparedDeliveries); k < i; ++k) {
        if (!AreHeldTogether(*message.deliveries[k], delivery)) continue;
        return Report(
            "two-holders",
            fmt::format("Message {} was delivered again while it was locked.", delivery.value),
            {message.deliveries[k]->receive, delivery.receive, "still locked",
             "Both receives returned the message within one lock, and no client released it."});
      }
      if (deleted == nullptr && delivery.deleted && delivery.released_ns == kNever &&
          trace_[*delivery.deleted].return_ns - receive.invoke_ns < delivery.lock_ns)
        deleted = &delivery;
    }
  }

  bool AreHeldTogether(const Delivery& first, const Delivery& second) const {
    const Call& one = trace_[first.receive];
    const Call& other = trace_[second.receive];
    return std::max(one.return_ns, other.return_ns) - std::min(one.invoke_ns, other.invoke_ns) <
               std::min(first.lock_ns, second.lock_ns) &&
           first.released_ns > other.return_ns && second.released_ns > one.return_ns;
  }

  void ReportRedelivery(const Delivery& deleted, const Delivery& again) {
    const std::size_t remove = *deleted.deleted;
    findings_.Add(
        {.kind = "redelivered",
         .explanation = fmt::format("Message {} was delivered after its deletion.", again.value),
         .calls = {deleted.receive, remove, again.receive},
         .edges = {{deleted.receive, remove, "deleted",
                    "The delete was acknowledged before the lock of this receive expired."},
                   {remove, again.receive, "delivered again",
                    "This receive began after that, and returned the message."}}});
  }

  /// The messages of a group that no client has begun to delete, by when they were acknowledged.
  using Pending = std::set<std::pair<std::int64_t, const Message*>>;

  Pending& GroupOf(const Message& message) { return groups_[ActionOf(message.first_send).key]; }
  Pending::value_type EntryOf(const Message& message) const {
    return {message.acknowledged ? trace_[*message.acknowledged].return_ns : kNever, &message};
  }

  void CheckOrder() {
    // A message that is never deleted is reported as lost instead.
    std::vector<std::pair<std::int64_t, const Message*>> deletes;
    for (const Message& message : messages_) {
      if (!message.acknowledged || !message.first_delete) continue;
      GroupOf(message).insert(EntryOf(message));
      deletes.emplace_back(trace_[*message.first_delete].invoke_ns, &message);
    }
    std::vector<std::pair<std::int64_t, std::size_t>> receives;
    for (std::size_t i = 0; i < trace_.size(); ++i) {
      if (trace_[i].ok() && ActionOf(i).f == "receive")
        receives.emplace_back(trace_[i].return_ns, i);
    }
    std::ranges::sort(deletes);
    std::ranges::sort(receives);
    for (auto next = deletes.begin(); const auto& [return_ns, receive] : receives) {
      for (; next != deletes.end() && next->first <= return_ns; ++next)
        GroupOf(*next->second).erase(EntryOf(*next->second));
      CheckOrderOf(receive);
    }
  }

  void CheckOrderOf(std::size_t receive) {
    std::vector<const Message*> passed;
    for (const std::int64_t value : ActionOf(receive).values) {
      const Message* const message = MessageOf(value);
      if (message == nullptr) continue;
      Pending& group = GroupOf(*message);
      if (group.erase(EntryOf(*message)) != 0) passed.push_back(message);
      if (group.empty() || group.begin()->first >= trace_[message->first_send].invoke_ns) continue;
      const std::size_t earlier = *group.begin()->second->acknowledged;
      findings_.Add({.kind = "reordered",
                     .explanation = fmt::format("Message {} of group {} overtook message {}.",
                                                value, ActionOf(earlier).key, ValueOf(earlier)),
                     .calls = {earlier, message->first_send, receive},
                     .edges = {{earlier, message->first_send, "before",
                                "The first send was acknowledged before the second one began."},
                               {message->first_send, receive, "delivered",
                                "The first message was not deleted yet, and is not earlier in this "
                                "response."}}});
      break;
    }
    for (const Message* const message : passed) GroupOf(*message).insert(EntryOf(*message));
  }

  const Trace& trace_;
  const Expired& expired_;
  Findings findings_;
  std::vector<Message> messages_;
  std::map<std::int64_t, Send> sends_;           // by value
  std::map<std::int64_t, Delivery> deliveries_;  // by receipt
  std::map<std::pair<std::string_view, std::int64_t>, std::size_t> ids_;
  std::map<std::string_view, Pending> groups_;
  Index drained_;  // the final count of 0
};

}  // namespace

Findings CheckQueue(const Trace& trace, QueueOrder order, const Expired& expired) {
  return QueueChecker(trace, expired).Run(order);
}

}  // namespace coterie::check
