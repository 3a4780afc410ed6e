cmake_minimum_required(VERSION 3.25)
project(coterie VERSION 0.1.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

set(COTERIE_SANITIZE "" CACHE STRING "address+undefined, thread, or empty")
option(COTERIE_FUZZ "build libFuzzer targets" OFF)
option(COTERIE_BATCHES "compile several sources as one: quicker from nothing, slower after a small change" ON)

include(cmake/coterie.cmake)
enable_testing()

add_subdirectory(proto)
add_subdirectory(src)
foreach(dir test bench fuzz tools)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
    add_subdirectory(${dir})
  endif()
endforeach()

if(COTERIE_BATCHES)
  coterie_make_batches()
endif()
