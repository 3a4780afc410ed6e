cmake_minimum_required(VERSION 3.25)
project(coterie VERSION 0.1.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

set(COTERIE_SANITIZE "" CACHE STRING "address+undefined, thread, or empty")
set(COTERIE_SIZE_FLAGS "" CACHE STRING "more flags for code that is off the request path (cmake/layers.cmake)")
option(COTERIE_TESTS "build the tests, which need more packages than the binary" ON)
option(COTERIE_FUZZ "instrument all code for libFuzzer" OFF)
option(COTERIE_BATCHES "compile several sources as one: quicker from nothing, slower after a small change" ON)

include(cmake/coterie.cmake)
include(cmake/layers.cmake)
include(cmake/tests.cmake)
include(cmake/sanitized.cmake)

add_subdirectory(proto)
add_subdirectory(console)
add_subdirectory(src)
if(COTERIE_BATCHES)
  coterie_make_layers()
endif()
if(COTERIE_TESTS)
  add_subdirectory(test)
  add_subdirectory(tools)
  # The linker keeps the first copy of an inline function. With the objects of the tests first, the libraries would call copies that are
  # neither optimized nor instrumented. mold, unlike ld, accepts a library before the objects that need it.
  if(MOLD)
    string(REPLACE "<OBJECTS> -o <TARGET> <LINK_LIBRARIES>" "<LINK_LIBRARIES> <OBJECTS> -o <TARGET>"
           CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
  endif()
  coterie_link_shared_tests()
  coterie_link_sanitized_tests()
  coterie_link_fuzzers()
  coterie_add_build_fixtures()
endif()

if(COTERIE_BATCHES)
  coterie_make_batches()
endif()
