#include "json/writer.h"
#include "verify/report.h"
#include "verify/report_anomaly.h"
#include "verify/report_summary.h"
#include "verify/trace_json.h"

namespace coterie::verify {
namespace {

json::Object AnomalyJson(const WorkloadReport& workload, const check::Anomaly& anomaly) {
  json::Array calls;
  for (const AnomalyView::Node& node : ViewAnomaly(workload, anomaly).nodes)
    calls.Add(json::Object{{"index", node.index}}.Merge(CallJson(*node.call)));
  json::Array edges;
  for (const check::Anomaly::Edge& edge : anomaly.edges)
    edges.Add(
        {{"from", edge.from}, {"to", edge.to}, {"label", edge.label}, {"reason", edge.reason}});
  return {{"kind", anomaly.kind},
          {"explanation", anomaly.explanation},
          {"calls", calls},
          {"edges", edges}};
}

/// The members that the report shares with each of its workloads.
json::Object ResultJson(const WorkloadReport& workload, check::Answer answer,
                        const std::string& explanation) {
  json::Object levels;
  json::Array counterexample;
  std::optional<Level> observed;
  if (workload.assessment) {
    observed = workload.assessment->observed();
    for (const auto& [level, holds] : workload.assessment->levels)
      levels.Add(ToText(level), VerdictName(holds));
    for (const check::Operation& one : workload.assessment->counterexample.operations)
      counterexample.Add(json::Value::Raw(check::ToJson(one)));
  }
  const auto [succeeded, failed, unknown] = CountOutcomes(workload);
  return {{"checked", CheckedLevel(workload)},
          {"observed", json::OrNull(observed ? ToText(*observed) : "")},
          {"verdict", VerdictName(answer)},
          {"explanation", explanation},
          {"levels", levels},
          {"succeeded", succeeded},
          {"failed", failed},
          {"unknown", unknown},
          {"counterexample", counterexample}};
}

json::Object WorkloadJson(const WorkloadReport& workload) {
  json::Array anomalies;
  for (const check::Anomaly& anomaly : workload.findings.anomalies)
    anomalies.Add(AnomalyJson(workload, anomaly));
  json::Object out{{"name", workload.name.empty() ? workload.model.checker : workload.name},
                   {"keyspace", json::OrNull(workload.keyspace)},
                   {"checker", workload.model.checker}};
  out.Merge(ResultJson(workload, workload.findings.answer(), Explanation(workload)));
  return out.Add({{"anomalies", anomalies}, {"allowed", json::OrNull(workload.findings.allowed)}});
}

json::Object GuaranteeJson(const GuaranteeReport& guarantee) {
  return {{"keyspace", guarantee.keyspace},
          {"question", guarantee.question},
          {"statement", guarantee.statement},
          {"verdict", VerdictName(guarantee)},
          {"evidence", guarantee.evidence}};
}

}  // namespace

std::string ReportJson(const Report& report) {
  const WorkloadReport none;
  const WorkloadReport* const primary = PrimaryWorkload(report);
  json::Object all{{"subject", report.subject}, {"declared", json::OrNull(report.declared)}};
  all.Merge(ResultJson(primary == nullptr ? none : *primary, report.answer(), Explanation(report)));
  all.Add({{"faults", json::ArrayOf(report.faults, &Fault::name)},
           {"workloads", json::ArrayOf(report.workloads, WorkloadJson)},
           {"guarantees", json::ArrayOf(report.guarantees, GuaranteeJson)}});
  return all.text() + '\n';
}

}  // namespace coterie::verify
