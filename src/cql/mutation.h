#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cql/modify.h"

namespace coterie::cql {

/// One INSERT, UPDATE or DELETE with its keys and attributes evaluated.
struct Mutation {
  const ModifyPlan* plan = nullptr;
  std::shared_ptr<const ModifyPlan> expanded;  ///< owns `plan`, of INSERT JSON
  Context context;
  std::vector<std::string> partitions;
  std::vector<std::string> rows;      ///< clustering keys; none if it is static only
  std::vector<tables::Slice> ranges;  ///< that it deletes
  std::optional<tables::Timestamp> timestamp;
  std::int64_t ttl = 0;
  /// The clustering values as they were given, by key. It is empty unless they include decimals.
  std::map<std::string, std::string> exact_rows{};

  bool reads() const;
};
CqlResult<Mutation> EvaluateMutation(const Call& call, const BoundModify& statement);

/// Turns the statements of one request into changes of records.
class MutationWriter {
 public:
  /// `timestamp` is for statements without their own. The elements that it adds to lists sort by
  /// `now_us`; `node` makes their paths unique.
  MutationWriter(tables::Timestamp timestamp, tables::Timestamp now_us, std::uint32_t node)
      : timestamp_(timestamp), now_us_(now_us), node_(node) {}
  /// For a lightweight transaction, whose timestamp is unique in its partition.
  explicit MutationWriter(tables::Timestamp timestamp)
      : timestamp_(timestamp), now_us_(timestamp), node_(0), conditional_(true) {}

  /// `current` has the rows of `mutation` if it reads(). It reserves memory for the new records.
  CqlStatus Write(const Mutation& mutation, const std::string& partition,
                  const tables::Partition& current, tables::WriteRequest& request);

 private:
  class Row;
  CqlStatus AddRecords(const Mutation& mutation, const std::string& partition,
                       const tables::Partition& current, tables::WriteRequest& request);
  CqlStatus Apply(const Operation& operation, const Context& context, Row& row);
  CqlStatus ApplyToElement(const Operation& operation, const Context& context, const Value& value,
                           Row& row);
  void AddElements(const Column& column, const std::string& value, bool prepends, Row& row);

  const tables::Timestamp timestamp_;
  const tables::Timestamp now_us_;
  const std::uint32_t node_;
  const bool conditional_ = false;
  std::uint32_t list_elements_ = 0;
};

}  // namespace coterie::cql
