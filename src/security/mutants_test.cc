// The tests of credentials and TLS sessions must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "security/mutants.h"

namespace coterie::security {
namespace {

TEST(SecurityMutants, Refusals) {
  const TestSelection tests{{"security/credentials_test.cc", "security/session_test.cc"},
                            "*WhoIsRefusedAndWhy"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kAnyRole));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kAnyDate));
}

TEST(SecurityMutants, Truncation) {
  const TestSelection tests{{"security/credentials_test.cc", "security/session_test.cc"},
                            "*CutIsNoEnd"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kCutIsTheEnd));
}

TEST(SecurityMutants, PlainText) {
  const TestSelection tests{{"security/credentials_test.cc", "security/session_test.cc"},
                            "*PlainText"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kPlainIsTaken));
}

TEST(SecurityMutants, Revocation) {
  const TestSelection tests{{"security/credentials_test.cc", "security/session_test.cc"},
                            "*RevokedEndsAtOnce"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kNeverRevoked));
}

TEST(SecurityMutants, Reloading) {
  const TestSelection tests{{"security/credentials_test.cc", "security/session_test.cc"},
                            "*NewFilesAreTakenUp"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kNeverAnew));
}

}  // namespace
}  // namespace coterie::security
