# The target `manuals` writes BUILD/man and BUILD/completions.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

add_custom_target(manuals
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/man/generate
        ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${CMAKE_BINARY_DIR}/man
    COMMAND ${CMAKE_COMMAND} -E copy_directory
        ${CMAKE_CURRENT_SOURCE_DIR}/completions ${CMAKE_BINARY_DIR}/completions)
add_dependencies(manuals decree decreed decreed-agent)
