#include "sql/explain/explanation.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>

#include "sql/types/json.h"

namespace coterie::sql {
namespace {

/// JSON has no infinity, and a product of many estimates may reach it.
double FiniteEstimate(double estimate) {
  constexpr double kEstimateMax = 1e100;
  return std::isnan(estimate) ? 0 : std::clamp(estimate, 0.0, kEstimateMax);
}

/// Rows and times are averages over the loops, as in PostgreSQL.
struct LoopAverages {
  explicit LoopAverages(const StepCounts& counts) {
    const double loops = static_cast<double>(std::max<std::uint64_t>(counts.loops, 1));
    startup_ms = static_cast<double>(counts.startup.value_or(counts.time).count()) / 1e6 / loops;
    total_ms = static_cast<double>(counts.time.count()) / 1e6 / loops;
    rows = static_cast<double>(counts.rows) / loops;
  }
  double startup_ms;
  double total_ms;
  double rows;
};

std::string PropertyLine(const ExplainProperty& property) {
  return fmt::format("{}: {}{}", property.name, fmt::join(property.values, ", "),
                     property.form == ExplainProperty::Form::kMilliseconds ? " ms" : "");
}

std::string StepHeadline(const ExplainedStep& step, const ExplainOptions& options) {
  std::string out = step.title;
  if (options.costs) {
    out += fmt::format("  (cost={:.2f}..{:.2f} rows={:.0f} width={})",
                       FiniteEstimate(step.startup_cost), FiniteEstimate(step.total_cost),
                       FiniteEstimate(step.rows), step.width);
  }
  if (!options.analyze) return out;
  if (step.actual.loops == 0) return out + " (never executed)";
  const LoopAverages average(step.actual);
  const std::string time =
      options.timing ? fmt::format("time={:.3f}..{:.3f} ", average.startup_ms, average.total_ms)
                     : "";
  return out +
         fmt::format(" (actual {}rows={:.0f} loops={})", time, average.rows, step.actual.loops);
}

/// `indent`: of its parent's details; 0: it is the root.
void AddStepLines(const ExplainedStep& step, const ExplainOptions& options, std::size_t indent,
                  std::vector<std::string>* out) {
  const auto add = [&](const std::string& line) {
    out->push_back(std::string(indent, ' ') + line);
  };
  if (!step.subplan.empty()) {
    add(step.subplan);
    indent += 2;
  }
  add((indent == 0 ? "" : "->  ") + StepHeadline(step, options));
  indent += indent == 0 ? 2 : 6;
  if (!step.output.empty()) add(fmt::format("Output: {}", fmt::join(step.output, ", ")));
  for (const ExplainProperty& detail : step.details) add(PropertyLine(detail));
  if (step.actual.rows_read > 0 || step.actual.requests > 0) {
    add(fmt::format("Rows Read: {}", step.actual.rows_read));
    if (step.actual.keys_skipped > 0)
      add(fmt::format("Keys Skipped: {}", step.actual.keys_skipped));
    add(fmt::format("Shard Requests: {}", step.actual.requests));
  }
  for (const ExplainedStep& child : step.children) AddStepLines(child, options, indent, out);
}

/// Writes the members of objects and arrays on lines of their own.
class ExplainJsonWriter {
 public:
  /// `name` "": it is an element of an array.
  void Open(std::string_view name, char bracket) {
    Begin(name);
    out_ += bracket;
    ++depth_;
    is_first_ = true;
  }
  void Close(char bracket) {
    out_.append("\n").append(2 * --depth_, ' ') += bracket;
    is_first_ = false;
  }
  void AddNumber(std::string_view name, std::string_view digits) {
    Begin(name);
    out_ += digits;
  }
  void AddText(std::string_view name, std::string_view text) {
    Begin(name);
    AppendJsonString(text, out_);
  }
  void AddList(std::string_view name, const std::vector<std::string>& texts) {
    Begin(name);
    out_ += '[';
    for (const std::string& text : texts) {
      if (&text != texts.data()) out_ += ", ";
      AppendJsonString(text, out_);
    }
    out_ += ']';
  }
  void Add(const ExplainProperty& property) {
    if (property.form == ExplainProperty::Form::kList) {
      AddList(property.name, property.values);
    } else if (property.form == ExplainProperty::Form::kText) {
      AddText(property.name, property.values.front());
    } else {
      AddNumber(property.name, property.values.front());
    }
  }
  std::string Take() && { return std::move(out_); }

 private:
  void Begin(std::string_view name) {
    if (depth_ > 0) out_.append(is_first_ ? "\n" : ",\n").append(2 * depth_, ' ');
    is_first_ = false;
    if (name.empty()) return;
    AppendJsonString(name, out_);
    out_ += ": ";
  }

  std::string out_;
  std::size_t depth_ = 0;
  bool is_first_ = true;
};

void AddStepJson(std::string_view name, const ExplainedStep& step, const ExplainOptions& options,
                 ExplainJsonWriter& json) {
  json.Open(name, '{');
  for (const ExplainProperty& property : step.identity) json.Add(property);
  if (!step.relationship.empty()) json.AddText("Parent Relationship", step.relationship);
  if (!step.subplan.empty()) json.AddText("Subplan Name", step.subplan);
  if (options.costs) {
    json.AddNumber("Startup Cost", fmt::format("{:.2f}", FiniteEstimate(step.startup_cost)));
    json.AddNumber("Total Cost", fmt::format("{:.2f}", FiniteEstimate(step.total_cost)));
    json.AddNumber("Plan Rows", fmt::format("{:.0f}", FiniteEstimate(step.rows)));
    json.AddNumber("Plan Width", std::to_string(step.width));
  }
  if (options.analyze) {
    const LoopAverages average(step.actual);
    if (options.timing) {
      json.AddNumber("Actual Startup Time", fmt::format("{:.3f}", average.startup_ms));
      json.AddNumber("Actual Total Time", fmt::format("{:.3f}", average.total_ms));
    }
    json.AddNumber("Actual Rows", fmt::format("{:.0f}", average.rows));
    json.AddNumber("Actual Loops", std::to_string(step.actual.loops));
    json.AddNumber("Rows Read", std::to_string(step.actual.rows_read));
    json.AddNumber("Keys Skipped", std::to_string(step.actual.keys_skipped));
    json.AddNumber("Shard Requests", std::to_string(step.actual.requests));
  }
  if (!step.output.empty()) json.AddList("Output", step.output);
  for (const ExplainProperty& detail : step.details) json.Add(detail);
  if (!step.children.empty()) {
    json.Open("Plans", '[');
    for (const ExplainedStep& child : step.children) AddStepJson("", child, options, json);
    json.Close(']');
  }
  json.Close('}');
}

}  // namespace

std::vector<std::string> ExplanationLines(const Explanation& explanation,
                                          const ExplainOptions& options) {
  std::vector<std::string> out;
  AddStepLines(explanation.plan, options, 0, &out);
  for (const ExplainProperty& property : explanation.summary) out.push_back(PropertyLine(property));
  return out;
}

std::string ExplanationJson(const Explanation& explanation, const ExplainOptions& options) {
  ExplainJsonWriter json;
  json.Open("", '[');
  json.Open("", '{');
  AddStepJson("Plan", explanation.plan, options, json);
  for (const ExplainProperty& property : explanation.summary) json.Add(property);
  json.Close('}');
  json.Close(']');
  return std::move(json).Take();
}

}  // namespace coterie::sql
