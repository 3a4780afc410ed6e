// The same, with those of our own headers that most modules include. A change to one of them
// recompiles most sources in any case.
#include "base/coding.h"
#include "common.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
