#pragma once

#include <string>

#include "cql/schema/schema.h"

// The classes and options of storage-attached and SASI indexes.
namespace coterie::cql {

bool IsSasi(const Index& index);
/// The value in lower case; "": it is not set.
std::string IndexOption(const Index& index, const std::string& name);
/// Gives a new index its class and options. Errors: kInvalid, kConfiguration.
CqlStatus ConfigureIndex(const Column& column, const ast::Definition& definition, Index& index);

/// How an index transforms a text before it compares it.
struct Analyzer {
  Analyzer() = default;
  explicit Analyzer(const Index& index);
  bool is_identity() const { return !lowercases && !normalizes && !folds && delimiter.empty(); }

  bool lowercases = false;
  bool normalizes = false;  ///< to Unicode's NFC
  bool folds = false;       ///< to ASCII
  std::string delimiter;    ///< between tokens; "": the text is one token
};

}  // namespace coterie::cql
