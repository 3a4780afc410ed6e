#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "keyspace/explain.h"
#include "keyspace/labels.h"

namespace coterie::keyspace {
namespace {

using NameAndLabel = std::pair<std::string_view, std::string_view>;
constexpr NameAndLabel kLabels[] = {
    {"What a reader may observe", "Consistency"},
    {"Who agrees before an answer", "Replication"},
    {"Under which faults it stops answering", "Availability"},
    {"What may lie", "Byzantine faults"},
    {"What it costs", "Cost"},
    {"What is lost, and how it is counted", "Data loss"},
    {"What a read may ask for, and its cost between nodes", "Read levels and their cost"},
    {"What a read asks for whose client does not say", "Default read level"},
    {"What it was told", "Settings"},
    {"on request", "weaker reads"},
    {"several keys", "multiple keys"},
    {"the past", "historical reads"},
    {"writes under way", "in-flight writes"},
    {"in the end", "convergence"},
    {"a write", "writes"},
    {"a read", "reads"},
    {"a write, a read", "writes and reads"},
    {"on disk", "durability"},
    {"a write's fsyncs", "fsyncs per write"},
    {"space", "storage"},
    {"processor", "CPU"},
    {"the leader is lost", "leader failure"},
    {"a leader is lost", "leader failure"},
    {"its leader is lost", "leader failure"},
    {"the primary is lost", "primary failure"},
    {"a copy is lost", "copy failure"},
    {"any node is lost", "node failure"},
    {"a clock is wrong", "clock skew"},
    {"a log is damaged", "log corruption"},
    {"a node has no replica", "node without a replica"},
    {"a node starts alone", "isolated start"},
    {"a partition", "network partition"},
    {"a side in the minority", "minority partition"},
    {"sites are cut off", "site partition"},
    {"no control keyspace", "control keyspace down"},
    {"it survives", "survives"},
    {"in races", "in write conflicts"},
    {"of age", "by retention"},
    {"counted", "reporting"},
    {"what this rests on", "assumption"},
    {"who leads", "leader election"},
    {"who may ask", "access control"},
    {"a site", "sites"},
    {"of other sites", "other sites' writes"},
    {"two sites write a key", "conflicts between sites"},
    {"a stream", "one stream"},
    {"a stream more", "each extra stream"},
    {"several streams at once", "multiple streams"},
    {"several partitions", "multiple partitions"},
    {"an expected revision", "expected revision"},
    {"an append", "appends"},
    {"an append sent again", "retried appends"},
    {"a subscription", "subscriptions"},
    {"a batch of records", "record batches"},
    {"groups", "consumer groups"},
    {"the node that is asked", "the client's node"},
    {"the primary is silent", "unresponsive primary"},
    {"the primary is unfair", "slow or unfair primary"},
    {"a machine is drained", "node drained or removed"},
    {"replicas are added", "adding replicas"},
};

/// `text` broken at spaces into lines of at most `width`, where words allow it.
std::vector<std::string> Wrapped(std::string_view text, std::size_t width) {
  std::vector<std::string> lines;
  std::string line;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(' '), text.size());
    const std::string_view word = text.substr(0, end);
    if (!line.empty() && line.size() + 1 + word.size() > width) {
      lines.push_back(std::move(line));
      line.clear();
    }
    if (!line.empty()) line += ' ';
    line += word;
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  if (!line.empty()) lines.push_back(std::move(line));
  return lines;
}

}  // namespace

std::string LabelOf(std::string_view name) {
  if (constexpr std::string_view kSide = "a side with "; name.starts_with(kSide)) {
    return fmt::format("{} reachable", name.substr(kSide.size()));
  }
  const auto* const found = std::ranges::find(kLabels, name, &NameAndLabel::first);
  return std::string(found == std::end(kLabels) ? name : found->second);
}

std::string ToText(const Explanation& explanation, std::size_t width) {
  constexpr std::size_t kLabelWidth = 26;
  std::string text = explanation.heading + "\n";
  const std::size_t answer_width = width > 2 * kLabelWidth ? width - kLabelWidth : kLabelWidth;
  for (const Explanation::Section& section : explanation.sections) {
    text += "\n" + LabelOf(section.title) + "\n";
    for (const Explanation::Row& row : section.rows) {
      std::string label = LabelOf(row.what);
      for (const std::string& line : Wrapped(row.answer, answer_width)) {
        text += fmt::format("  {:<{}}{}\n", label, kLabelWidth - 2, line);
        label.clear();
      }
    }
  }
  if (!explanation.notes.empty()) text += "\nNotes\n";
  for (const std::string& note : explanation.notes) {
    for (const std::string& line : Wrapped(note, width - 2)) text += "  " + line + "\n";
  }
  return text;
}

}  // namespace coterie::keyspace
