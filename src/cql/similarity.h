#pragma once

#include "cql/expression.h"

// The similarity of vectors. As in Cassandra, a higher score is nearer.
namespace coterie::cql {

bool IsFloatVector(const Type& type);
/// The score of a row for ORDER BY `column` ANN OF `wanted`, by the index's similarity function.
Expression NearestScore(const Index& index, const Column& column, Expression wanted);

}  // namespace coterie::cql
