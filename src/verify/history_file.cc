#include "verify/history_file.h"

#include <fmt/format.h>
#include <algorithm>
#include <optional>
#include <utility>
#include "base/text.h"
#include "base/user_text.h"
#include "client/json.h"
#include "json/writer.h"
#include "verify/history_builder.h"
#include "verify/jepsen_history.h"
#include "verify/trace_json.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kOperationLineBytesMax = std::size_t{1} << 20;
/// A final read of a trace may list every value that was written.
constexpr std::size_t kCallLineBytesMax = std::size_t{16} << 20;

/// The checkers' own reader has defaults for all of these, which would hide a mistake.
std::string_view MissingMember(const cli::Json& row) {
  for (const std::string_view name : {"process", "type", "invoke"}) {
    if (row[name].IsNull()) return name;
  }
  for (const char* const branch : {"then", "else"}) {
    for (const cli::Json& step : row[branch].items()) {
      if (step["f"].IsNull()) return "f";
      if (step["f"].Text() == "get" && !step["value"].IsNull()) return "seen";
    }
  }
  return row["then"].items().empty() && row["else"].items().empty() ? "then" : "";
}

class JsonLinesReader {
 public:
  Result<StoredHistory> Read(std::string_view text) {
    std::size_t rows = 0;
    for (std::string_view rest = text; !rest.empty();)
      rows += user_text::Trimmed(text::Cut(rest, '\n')).empty() ? 0 : 1;
    COT_TRY(builder_.Expect(std::max<std::size_t>(rows, 1)));
    while (!text.empty()) {
      ++line_;
      const std::string_view row = user_text::Trimmed(text::Cut(text, '\n'));
      if (!row.empty()) COT_TRY(is_trace_ ? ReadCall(row) : ReadOperationOrHeader(row));
    }
    if (announced_ && std::cmp_not_equal(*announced_, builder_.size()))
      return AtLine(line_, fmt::format("the file has {} of its {} operations; it may be truncated",
                                       builder_.size(), *announced_));
    COT_TRY(builder_.Finish(&stored_));
    return std::move(stored_);
  }

 private:
  Status ReadCall(std::string_view row) {
    if (row.size() > kCallLineBytesMax) return AtLine(line_, "a line has at most 16 MiB");
    Result<check::Call> call = calls_.Parse(row);
    if (!call) return AtLine(line_, call.error().message);
    return builder_.Add(line_, std::move(*call));
  }

  Status ReadTraceHeader(const cli::Json& header) {
    stored_.workload = header["workload"].Text();
    stored_.model = {.checker = header["checker"].Text(), .level = header["level"].Text()};
    if (stored_.model.checker.empty()) return AtLine(line_, "member \"checker\" must be a name");
    if (!header["calls"].IsNull()) announced_ = header["calls"].Int();
    is_trace_ = true;
    return Ok();
  }

  Status ReadOperationOrHeader(std::string_view row) {
    if (row.size() > kOperationLineBytesMax) return AtLine(line_, "a line has at most 1 MiB");
    const Result<cli::Json> json = cli::Json::Parse(row);
    if (!json) return AtLine(line_, "this is not a complete JSON object");
    if (builder_.size() == 0 && !(*json)["operations"].IsNull()) {
      announced_ = (*json)["operations"].Int();
      return Ok();
    }
    if (builder_.size() == 0 && !(*json)["checker"].IsNull()) return ReadTraceHeader(*json);
    if (!(*json)["actions"].IsNull() && (*json)["then"].IsNull())
      return AtLine(line_, "a trace needs a first line with the member \"checker\"");
    if (const std::string_view name = MissingMember(*json); !name.empty())
      return AtLine(line_, fmt::format("member \"{}\" is missing", name));
    Result<check::History> one = check::FromJsonLines(row);
    if (!one)
      return AtLine(line_, one.error().message.substr(one.error().message.find(' ', 5) + 1));
    check::Operation& operation = one->operations.front();
    for (auto* const branch : {&operation.success, &operation.failure}) {
      for (check::Step& step : *branch) {
        if (step.kind == check::Step::Kind::kGet && step.count == 0)
          step.count = std::ssize(step.seen);
      }
    }
    return builder_.Add(line_, std::move(operation));
  }

  StoredHistory stored_{.model = {.checker = "register"}};
  HistoryBuilder builder_;
  CallParser calls_;
  std::optional<std::int64_t> announced_;
  std::size_t line_ = 0;
  bool is_trace_ = false;
};

}  // namespace

std::string WriteHistory(const WorkloadReport& workload) {
  // The format of registers cannot express these.
  const auto wrong_replies =
      std::ranges::count(workload.findings.anomalies, check::kWrongReply, &check::Anomaly::kind);
  if (!workload.history.operations.empty() && wrong_replies == 0)
    return json::Object{{"operations", workload.history.operations.size()}}.text() + '\n' +
           check::ToJsonLines(workload.history);
  const json::Object header{{"workload", workload.name},
                            {"checker", workload.model.checker},
                            {"level", workload.model.level},
                            {"calls", workload.trace.size()}};
  std::string text = header.text() + '\n';
  for (const check::Call& call : workload.trace) text.append(CallJson(call).text()).push_back('\n');
  return text;
}

std::string HistoryPath(std::string_view first, const Report& report, std::size_t workload) {
  if (workload == 0) return std::string(first);
  const WorkloadReport& one = report.workloads[workload];
  std::string name = one.name;
  if (std::ranges::count(report.workloads, one.name, &WorkloadReport::name) > 1)
    name = fmt::format("{}.{}", text::PercentEncode(one.keyspace), name);
  const std::size_t file = first.rfind('/') + 1;  // 0 without a directory
  std::size_t dot = first.rfind('.');
  if (dot == std::string_view::npos || dot <= file) dot = first.size();
  return fmt::format("{}.{}{}", first.substr(0, dot), name, first.substr(dot));
}

Result<StoredHistory> ReadHistory(std::string_view text) {
  text = user_text::WithoutBom(text);
  const std::size_t first = text.find_first_not_of(" \t\r\n[({");
  const bool edn = first != std::string_view::npos && std::string_view(":#;").contains(text[first]);
  return edn ? ReadJepsenHistory(text) : JsonLinesReader().Read(text);
}

}  // namespace coterie::verify
