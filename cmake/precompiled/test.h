// The same for tests.
#include "module.h"

#include <gtest/gtest.h>
