#include "door/kafka/fetch_session.h"

#include "door/kafka/groups/mutants.h"

namespace coterie::door::kafka {

namespace {
constexpr int kSessionTopicIdsSince = 13;
constexpr std::size_t kFetchSessionBytes = 2048;
constexpr std::size_t kSessionTopicBytes = 160;
constexpr std::size_t kSessionPartitionBytes = 512;
}  // namespace

FetchSession::FetchSession(const FetchRequest& full, int version)
    : by_id_(version >= kSessionTopicIdsSince),
      isolation_(full.isolation_level),
      bytes_(kFetchSessionBytes) {
  Add(full);
}

KafkaError FetchSession::Continue(const FetchRequest& request, int version) {
  if (request.session_epoch != epoch_) return KafkaError::kInvalidFetchSessionEpoch;
  if ((version >= kSessionTopicIdsSince) != by_id_) return KafkaError::kFetchSessionTopicIdError;
  epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
  Add(request);
  Forget(request);
  if (std::exchange(isolation_, request.isolation_level) != request.isolation_level)
    Recheck([](const TopicName&, Uuid&) { return true; });
  return KafkaError::kNone;
}

void FetchSession::Add(const FetchRequest& request) {
  for (const auto& named : request.topics) {
    if (named.partitions.empty()) continue;
    const auto [topic, is_new] = topics_.try_emplace({std::string(named.topic), named.topic_id});
    if (is_new) bytes_ += kSessionTopicBytes + named.topic.size();
    for (const FetchRequest::FetchPartition& wanted : named.partitions) {
      const auto [place, added] = topic->second.keys.try_emplace(wanted.partition, next_number_);
      if (added) {
        partitions_.emplace(next_number_, Partition{.topic = topic, .turn = next_number_});
        ++next_number_;
        bytes_ += kSessionPartitionBytes;
      }
      partitions_.at(place->second).wanted = wanted;
      if (added || !COT_KAFKA_MUTANT(kIgnoreSeek)) MakePending(place->second);
    }
  }
}

void FetchSession::Forget(const FetchRequest& request) {
  for (const auto& named : request.forgotten_topics_data) {
    const auto topic = topics_.find({std::string(named.topic), named.topic_id});
    if (topic == topics_.end()) continue;
    for (const std::int32_t number : named.partitions) {
      const auto place = topic->second.keys.extract(number);
      if (place.empty()) continue;
      const auto partition = partitions_.extract(place.mapped());
      pending_.erase(partition.mapped().turn);
      if (partition.mapped().watched) unwatched_.push_back(partition.key());
      bytes_ -= kSessionPartitionBytes;
    }
    if (!topic->second.keys.empty()) continue;
    bytes_ -= kSessionTopicBytes + named.topic.size();
    topics_.erase(topic);
  }
}

std::vector<FetchRequest::FetchTopic> FetchSession::Pending(std::vector<std::string>& names) const {
  std::vector<FetchRequest::FetchTopic> topics;
  names.clear();
  const TopicName* last = nullptr;
  for (const auto& [turn, key] : pending_) {
    const Partition& partition = partitions_.at(key);
    const TopicName& topic = partition.topic->first;
    if (std::exchange(last, &topic) != &topic) {
      names.push_back(topic.name);
      topics.push_back({.topic_id = topic.id});
    }
    topics.back().partitions.push_back(partition.wanted);
  }
  for (std::size_t i = 0; i < topics.size(); ++i) topics[i].topic = names[i];
  return topics;
}

void FetchSession::Changed(Key key) {
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return;
  found->second.watched = false;
  MakePending(key);
}

void FetchSession::Recheck(const std::function<bool(const TopicName&, Uuid&)>& differs) {
  for (auto& [name, topic] : topics_) {
    if (!differs(name, topic.known)) continue;
    for (const auto& [number, key] : topic.keys) MakePending(key);
  }
}

FetchSession::Verdict FetchSession::Read(const TopicName& topic,
                                         const FetchResponse::PartitionData& answer, bool sent) {
  const auto named = topics_.find(topic);
  if (named == topics_.end()) return {};
  const auto place = named->second.keys.find(answer.partition_index);
  if (place == named->second.keys.end()) return {};
  const Key key = place->second;
  Partition& partition = partitions_.at(key);
  if (answer.error_code != 0) {
    // The partition stays pending, and its recovery is news. A watch that it still has may be of
    // a topic that was deleted.
    partition.told = {};
    if (std::exchange(partition.watched, false)) unwatched_.push_back(key);
    MakePending(key);
    return {};
  }
  const Offsets found{answer.log_start_offset, answer.last_stable_offset, answer.high_watermark};
  Verdict verdict{.news = !answer.records.empty() || found != partition.told};
  if (sent) partition.told = found;
  const std::int64_t readable = isolation_ == 1 ? found.stable : found.end;
  // Only the consumer moves its fetch offset, so records are offered until it does.
  const bool behind = partition.wanted.fetch_offset < readable && !COT_KAFKA_MUTANT(kOfferOnce);
  const bool pending = behind || found != partition.told;
  pending_.erase(partition.turn);
  if (sent && !answer.records.empty()) partition.turn = next_number_++;
  if (pending) MakePending(key);
  if (!pending || !sent) {
    partition.watched = true;
    verdict.watch = key;
  }
  return verdict;
}

}  // namespace coterie::door::kafka
