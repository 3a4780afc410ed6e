# The part of ASan and UBSan that `make test-all` runs. `make sanitize` instruments and runs everything, in a build of its own.
#
# The libraries below are compiled a second time with the sanitizers. The objects of the tests below are linked a second time, with those
# copies in front of the ordinary libraries, so no test is compiled twice. Code that is not instrumented still uses ASan's allocator.

set(COTERIE_SANITIZED_LIBRARIES "^coterie_(layer_(core|models|nodes|services|sql.*|protocols|http)|door_kafka_protocol)$")
set(COTERIE_SANITIZED_TESTS "^(net|door|model_redis|cql|sql|txn|node_txn|commit|saga)_")
set(COTERIE_UNSANITIZED_TESTS "mutants|groups|peer|etcdctl|interop|ordered")  # planted mistakes, other processes, and long runs
set(COTERIE_UNSANITIZED_CASES "ConnectionTest.OversizedWritesAreRefused:ConnectionTest.UntakenRepliesOfAllAreBounded")  # hundreds of MB
# It runs one loop up to the step limit, which takes 5 CPU-seconds, and over ten CPU-minutes when instrumented.
string(APPEND COTERIE_UNSANITIZED_CASES ":TextRules.PatternsWithLookaroundAreBounded")

set(COTERIE_SANITIZER_FLAGS -fsanitize=address,undefined -fno-sanitize-recover=all)
set(COTERIE_SANITIZED_COMPILE_FLAGS ${COTERIE_SANITIZER_FLAGS} -O0 -g0)
if(COTERIE_TESTS AND COTERIE_BATCHES AND NOT COTERIE_SANITIZE)
  set(COTERIE_SANITIZED_COPIES ON)
  coterie_precompile(sanitized module.h -DFMT_SHARED ${COTERIE_SANITIZED_COMPILE_FLAGS})
endif()

# coterie_sanitized_library(LIBRARY): the instrumented copy of a library, if it is one of those above.
function(coterie_sanitized_library library)
  if(NOT COTERIE_SANITIZED_COPIES OR NOT library MATCHES "${COTERIE_SANITIZED_LIBRARIES}")
    return()
  endif()
  set(copy ${library}_sanitized)
  coterie_sources_of(${library} sources)
  add_library(${copy} STATIC EXCLUDE_FROM_ALL ${sources})
  target_include_directories(${copy} SYSTEM PRIVATE $<TARGET_PROPERTY:${library},INCLUDE_DIRECTORIES>)
  target_compile_definitions(${copy} PRIVATE $<TARGET_PROPERTY:${library},COMPILE_DEFINITIONS>)
  add_dependencies(${copy} ${library})  # for generated sources
  target_link_libraries(${copy} INTERFACE ${library})  # for its dependencies
  coterie_batch(${copy} sanitized)
  set_property(GLOBAL APPEND PROPERTY COTERIE_SANITIZED_ARCHIVES ${copy})
endfunction()

# coterie_sanitized_run(NAME BINARY ARGUMENTS...): a ctest entry that runs the instrumented copy of a binary.
function(coterie_sanitized_run name binary)
  if(COTERIE_SANITIZED_COPIES)
    add_test(NAME ${name}_sanitized COMMAND env $<TARGET_FILE:${binary}_sanitized> ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(${name}_sanitized PROPERTIES TIMEOUT 3600 LABELS "sanitized;long" ENVIRONMENT UBSAN_OPTIONS=print_stacktrace=1)
    coterie_test_needs(${name}_sanitized libraries_sanitized ${binary}_sanitized)
    set_property(GLOBAL APPEND PROPERTY COTERIE_SANITIZED_BINARIES ${binary})
  endif()
endfunction()

# coterie_sanitized_test(NAME BINARY ARGUMENTS...): the same for a test, if it is one of those above.
function(coterie_sanitized_test name)
  if(name MATCHES "${COTERIE_SANITIZED_TESTS}" AND NOT name MATCHES "${COTERIE_UNSANITIZED_TESTS}")
    coterie_sanitized_run(${name} ${ARGN})
  endif()
endfunction()

# coterie_link_sanitized_tests(): creates the copies of the binaries, after all targets are declared.
function(coterie_link_sanitized_tests)
  get_property(archives GLOBAL PROPERTY COTERIE_SANITIZED_ARCHIVES)
  get_property(binaries GLOBAL PROPERTY COTERIE_SANITIZED_BINARIES)
  list(REMOVE_DUPLICATES binaries)
  foreach(binary ${binaries})
    get_target_property(libraries ${binary} LINK_LIBRARIES)
    list(REMOVE_ITEM libraries ${JEMALLOC})
    add_executable(${binary}_sanitized $<TARGET_OBJECTS:${binary}>)
    target_link_libraries(${binary}_sanitized PRIVATE ${archives} ${libraries})
    target_link_options(${binary}_sanitized PRIVATE ${COTERIE_SANITIZER_FLAGS})
    get_target_property(directory ${binary} RUNTIME_OUTPUT_DIRECTORY)  # cluster tests look for their client packages beside the binary
    set_target_properties(${binary}_sanitized PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${directory})
  endforeach()
  if(binaries)
    # A fixture of its own, so that test/costs.txt does not charge the libraries to whichever binary is built first.
    add_custom_target(libraries_sanitized)
    add_dependencies(libraries_sanitized ${archives})
  endif()
endfunction()
