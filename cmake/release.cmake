# The library that defines src/base/release.h. Every `make` target configures first, so it names the current commit.

# `git archive` replaces this placeholder (.gitattributes). An archive may be unpacked inside another checkout, so git is asked second.
set(commit "$Format:%H$")
if(NOT commit MATCHES "^[0-9a-f]+$")
  execute_process(COMMAND git rev-parse HEAD WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE commit ERROR_QUIET)
endif()
string(SUBSTRING "${commit}" 0 8 commit)
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
endif()

file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/release.cc CONTENT [[
#include "base/release.h"

constinit const std::string_view coterie::kReleaseVersion = "@PROJECT_VERSION@";
constinit const std::string_view coterie::kReleaseCommit = "@commit@";
]] @ONLY)
add_library(coterie_release STATIC EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/release.cc)
target_include_directories(coterie_release PUBLIC ${CMAKE_SOURCE_DIR}/src)
