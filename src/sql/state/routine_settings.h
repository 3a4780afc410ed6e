#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/parse/tree.h"
#include "sql/state/settings.h"

namespace coterie::sql {

/// What follows SET name TO, as one text: a list has commas. Errors: 22023, 0A000.
SqlResult<std::string> ValueOfSet(std::string_view name, Nodes arguments);

/// The SET clauses of a function, for as long as it lives.
class RoutineSettings {
 public:
  explicit RoutineSettings(Settings& settings) : settings_(settings) {}
  RoutineSettings(const RoutineSettings&) = delete;
  RoutineSettings& operator=(const RoutineSettings&) = delete;
  ~RoutineSettings();

  /// Errors: those of Settings::Set.
  SqlStatus Apply(const catalog::Function& function);

 private:
  Settings& settings_;
  std::vector<Settings::Saved> saved_;
};

}  // namespace coterie::sql
