# The rules for C++ tests, their helper programs, benchmarks and fuzzers. All of them do nothing when COTERIE_TESTS is off.

# Tests of the modules below these folders share one binary, so that their sources are compiled in common batches and linked once.
# The first entry that matches a folder applies, and all other folders share `core_tests`.
set(COTERIE_SHARED_TESTS
    "door/redis=redis_tests" "door|sql|net=protocol_tests" "model=model_tests" "node|service=node_tests" "sim/server=server_tests"
    "sim=sim_tests" "runtime|security|storage=system_tests" "cli=cli_tests")

# These search for planted mistakes in simulations of a minute or more, so they are not part of `make test`.
set(COTERIE_LONG_TESTS "^(node|paxos|raft|server_(files|mesh|reactors)|sim|txn)_mutants_test$")

# Tests spend their time in the libraries, and compile twice as fast without optimisation.
set(COTERIE_TEST_FLAGS -O0 -g0)

if(COTERIE_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
  find_package(benchmark REQUIRED)
  find_package(gRPC CONFIG REQUIRED)
  coterie_precompile(test test.h -DFMT_SHARED -DGTEST_HAS_PTHREAD=1 ${COTERIE_TEST_FLAGS})
  add_library(coterie_test_main STATIC src/base/testing/test_main.cc src/base/testing/test_selection.cc)
  target_include_directories(coterie_test_main PUBLIC ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(coterie_test_main PUBLIC GTest::gtest)
endif()

# coterie_test_needs(TEST TARGETS...): those targets are built first, and the test starts as soon as they are linked. If its program is
# one of them, its command must begin with `env`, because ctest does not list the command of a missing program.
function(coterie_test_needs test)
  set_property(GLOBAL APPEND PROPERTY COTERIE_TEST_TARGETS ${ARGN})
  list(TRANSFORM ARGN PREPEND build_ OUTPUT_VARIABLE fixtures)
  set_property(TEST ${test} APPEND PROPERTY FIXTURES_REQUIRED ${fixtures})
endfunction()

# coterie_add_build_fixtures(): a ctest entry that builds each target that a test needs, after all tests are declared. They run one at a
# time, because two ninja processes cannot share a build directory.
function(coterie_add_build_fixtures)
  get_property(targets GLOBAL PROPERTY COTERIE_TEST_TARGETS)
  list(PREPEND targets coterie)
  list(REMOVE_DUPLICATES targets)
  cmake_host_system_information(RESULT jobs QUERY NUMBER_OF_LOGICAL_CORES)
  foreach(target ${targets})
    add_test(NAME build_${target}
             COMMAND sh -c "exec ${CMAKE_MAKE_PROGRAM} -k0 -j\${TEST_BUILD_JOBS:-${jobs}} ${target}" WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
    set_tests_properties(build_${target} PROPERTIES FIXTURES_SETUP build_${target} RESOURCE_LOCK ninja LABELS build TIMEOUT 14400)
    if(target MATCHES "_sanitized$")
      set_property(TEST build_${target} APPEND PROPERTY LABELS long)
      if(NOT target STREQUAL libraries_sanitized)
        set_property(TEST build_${target} PROPERTY FIXTURES_REQUIRED build_libraries_sanitized)
      endif()
    endif()
  endforeach()
endfunction()

# coterie_script(NAME COMMAND): `bin/NAME` runs COMMAND, in which $bin is that folder, with its own arguments appended.
function(coterie_script name command)
  file(GENERATE OUTPUT ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${name} CONTENT "#!/bin/sh\nbin=$(dirname \"$0\")\nexec ${command} \"$@\"\n"
       FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
endfunction()

function(coterie_test_binary name)
  cmake_parse_arguments(ARG "OTHER_FLAGS" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} coterie_test_main)
  if(ARG_OTHER_FLAGS)
    target_compile_options(${name} PRIVATE ${COTERIE_TEST_FLAGS})
    coterie_batch(${name})
  else()
    coterie_batch(${name} test)
  endif()
endfunction()

# coterie_shared_binary(OUT): the binary that the tests of the current folder share.
function(coterie_shared_binary out)
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY ${CMAKE_SOURCE_DIR}/src OUTPUT_VARIABLE folder)
  set(${out} core_tests PARENT_SCOPE)
  foreach(entry ${COTERIE_SHARED_TESTS})
    string(REPLACE "=" ";" pair ${entry})
    list(GET pair 0 folders)
    if(folder MATCHES "^(${folders})(/|$)")
      list(GET pair 1 binary)
      set(${out} ${binary} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# coterie_test(NAME SOURCES a_test.cc DEPS coterie_base): one ctest entry, which `bin/NAME` runs too.
#
# A test gets a binary of its own if it says ALONE, or links something that changes the compiler's flags (OTHER_FLAGS). For any other
# test, `bin/NAME` is a script that selects its sources in a shared binary. PROGRAMS are the helper programs that it starts.
# LONG is a GoogleTest pattern of the cases that `make test` leaves out.
function(coterie_test name)
  if(NOT COTERIE_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "ALONE;OTHER_FLAGS" "LONG" "SOURCES;DEPS;PROGRAMS" ${ARGN})
  set(program ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${name})
  set(binary ${name})
  set(selection)
  if(ARG_OTHER_FLAGS)
    coterie_test_binary(${name} OTHER_FLAGS SOURCES ${ARG_SOURCES} DEPS ${ARG_DEPS})
  elseif(ARG_ALONE)
    coterie_test_binary(${name} SOURCES ${ARG_SOURCES} DEPS ${ARG_DEPS})
  else()
    coterie_shared_binary(binary)
    foreach(source ${ARG_SOURCES})
      cmake_path(ABSOLUTE_PATH source NORMALIZE)
      set_property(GLOBAL APPEND PROPERTY ${binary}_SOURCES ${source})
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${CMAKE_SOURCE_DIR}/src)
      list(APPEND selection --source=${source})
    endforeach()
    set_property(GLOBAL APPEND PROPERTY ${binary}_DEPS ${ARG_DEPS})
    set_property(GLOBAL APPEND PROPERTY COTERIE_SHARED_BINARIES ${binary})
    list(JOIN selection " " arguments)
    coterie_script(${name} "\"$bin/${binary}\" ${arguments}")
    add_custom_target(${name})
    add_dependencies(${name} ${binary})
  endif()
  if(ARG_PROGRAMS)
    add_dependencies(${name} ${ARG_PROGRAMS})
  endif()
  set(filter)
  if(ARG_LONG)
    set(filter --gtest_filter=-${ARG_LONG})
    add_test(NAME ${name}_long COMMAND env ${program} --gtest_filter=${ARG_LONG} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(${name}_long PROPERTIES TIMEOUT 14400 LABELS long)
    coterie_test_needs(${name}_long ${binary} ${ARG_PROGRAMS})
  endif()
  add_test(NAME ${name} COMMAND env ${program} ${filter} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES TIMEOUT 1500)
  if(name MATCHES "${COTERIE_LONG_TESTS}")
    set_tests_properties(${name} PROPERTIES LABELS long)
  endif()
  coterie_test_needs(${name} ${binary} ${ARG_PROGRAMS})
  coterie_sanitized_test(${name} ${binary} ${selection} --gtest_filter=-${COTERIE_UNSANITIZED_CASES}:${ARG_LONG})
endfunction()

# coterie_test_includes(NAME DIRECTORIES...): more system include directories for a test.
function(coterie_test_includes name)
  coterie_shared_binary(binary)
  set_property(GLOBAL APPEND PROPERTY ${binary}_INCLUDES ${ARGN})
endfunction()

# coterie_link_shared_tests(): creates the shared binaries, after all tests are declared.
function(coterie_link_shared_tests)
  get_property(binaries GLOBAL PROPERTY COTERIE_SHARED_BINARIES)
  list(REMOVE_DUPLICATES binaries)
  foreach(binary ${binaries})
    foreach(part SOURCES DEPS INCLUDES)
      get_property(${part} GLOBAL PROPERTY ${binary}_${part})
      list(REMOVE_DUPLICATES ${part})
    endforeach()
    coterie_test_binary(${binary} SOURCES ${SOURCES} DEPS ${DEPS})
    target_include_directories(${binary} SYSTEM PRIVATE ${INCLUDES})
    if(NOT COTERIE_SANITIZE)
      target_link_libraries(${binary} PRIVATE ${JEMALLOC})  # as in the binary; a simulation takes a third less time with it
    endif()
  endforeach()
endfunction()

# coterie_test_program(NAME SOURCES main.cc DEPS ...): a program that tests start. `make test` builds it even if none does.
function(coterie_test_program name)
  if(COTERIE_TESTS)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE ${ARG_DEPS})
    coterie_use_precompiled(${name} test)
    set_property(GLOBAL APPEND PROPERTY COTERIE_TEST_TARGETS ${name})
  endif()
endfunction()

# coterie_benchmark(NAME SOURCES x_bench.cc DEPS ...): a microbenchmark, built on request.
function(coterie_benchmark name)
  if(COTERIE_TESTS)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_executable(${name} EXCLUDE_FROM_ALL ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE ${ARG_DEPS})
  endif()
endfunction()

# coterie_fuzz(NAME SOURCES x_fuzz.cc DEPS ...): a fuzzer (src/base/testing/fuzzer.h), which `bin/NAME` selects in `bin/fuzzers`.
function(coterie_fuzz name)
  if(NOT COTERIE_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  list(TRANSFORM ARG_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  set_property(GLOBAL APPEND PROPERTY fuzzers_SOURCES ${ARG_SOURCES})
  set_property(GLOBAL APPEND PROPERTY fuzzers_DEPS ${ARG_DEPS})
  set_property(GLOBAL APPEND PROPERTY fuzzers_NAMES ${name})
  coterie_script(${name} "env COTERIE_FUZZER=${name} \"$bin/fuzzers\"")
endfunction()

# coterie_link_fuzzers(): after all fuzzers are declared. Only the fuzz preset instruments the code for them. In every other build a test
# gives each one an input, so that they stay in step with the code.
function(coterie_link_fuzzers)
  foreach(part SOURCES DEPS NAMES)
    get_property(${part} GLOBAL PROPERTY fuzzers_${part})
    list(REMOVE_DUPLICATES ${part})
  endforeach()
  add_executable(fuzzers src/base/testing/fuzzer.cc ${SOURCES})
  target_link_libraries(fuzzers PRIVATE ${DEPS})
  target_link_options(fuzzers PRIVATE -fsanitize=fuzzer)
  if(COTERIE_FUZZ)
    coterie_batch(fuzzers)
  else()
    coterie_batch(fuzzers test)
  endif()
  add_test(NAME fuzzers COMMAND sh -ec "for name do ./$name ${CMAKE_SOURCE_DIR}/NOTICE\ndone" sh ${NAMES}
           WORKING_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(fuzzers PROPERTIES TIMEOUT 600)
  coterie_test_needs(fuzzers fuzzers)
endfunction()
