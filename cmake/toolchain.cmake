# The programs that the build runs, in the versions that docs/building.md requires.

# clang compiles against the standard library of the GCC that `g++` names. By itself it would look only below /usr.
find_program(GXX g++ REQUIRED)
execute_process(COMMAND ${GXX} -dumpfullversion OUTPUT_VARIABLE GXX_VERSION OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
if(GXX_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Coterie needs GCC 16 or later, but ${GXX} is version ${GXX_VERSION}. See docs/building.md.")
endif()
execute_process(COMMAND ${GXX} -print-libgcc-file-name OUTPUT_VARIABLE libgcc OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${libgcc} libgcc)
cmake_path(GET libgcc PARENT_PATH gcc_directory)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  set(standard_library --gcc-install-dir=${gcc_directory})
endif()
add_compile_options(${standard_library})
add_link_options(${standard_library})

# Otherwise only the finished binary would show that the loader finds an older libstdc++. Waiting on an atomic needs that of GCC 16.
try_run(exit_code compiled
        SOURCE_FROM_CONTENT runtime.cc "#include <atomic>\nint main() { std::atomic<int> value(1); value.wait(0); value.notify_one(); }\n"
        COMPILE_DEFINITIONS ${standard_library} LINK_OPTIONS ${standard_library}
        NO_CACHE COMPILE_OUTPUT_VARIABLE output RUN_OUTPUT_VARIABLE run_output)
if(NOT compiled)
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} cannot use the standard library in ${gcc_directory}:\n${output}")
elseif(NOT exit_code EQUAL 0)
  message(FATAL_ERROR "Programs do not find the libstdc++.so.6 of ${GXX}. Add its directory to /etc/ld.so.conf and run ldconfig, or to "
                      "LD_LIBRARY_PATH.\n${run_output}")
endif()

# The build's own scripts need only the standard library. Tests run in the environment that tools/install-packages.sh creates.
set(COTERIE_TEST_PYTHON ${CMAKE_SOURCE_DIR}/build/tools/python/bin/python)
find_program(COTERIE_PYTHON python3 REQUIRED)
