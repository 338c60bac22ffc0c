# The target `manuals` writes BUILD/man and BUILD/completions.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

add_custom_target(manuals ALL
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/man/generate
        ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${CMAKE_BINARY_DIR}/man
    COMMAND ${CMAKE_COMMAND} -E copy_directory
        ${CMAKE_CURRENT_SOURCE_DIR}/completions ${CMAKE_BINARY_DIR}/completions)
add_dependencies(manuals decree decreed decreed-agent)

# All that `cmake --install` needs.
add_custom_target(programs)
add_dependencies(programs manuals)

# Each component is a package of build-deb.
set(man ${CMAKE_BINARY_DIR}/man)
set(completions ${CMAKE_BINARY_DIR}/completions)

function(install_units pattern)
    install(CODE "set(unit_pattern ${pattern})" SCRIPT install-units.cmake)
endfunction()

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME decreed)
install(TARGETS decreed decreed-agent decreed-trial DESTINATION sbin)
install_units(systemd/*)
install(FILES decree.conf monitoring/rules.yml monitoring/dashboard.json DESTINATION share/decree)
install(PROGRAMS monitoring/error-rate-gate DESTINATION share/decree)
install(FILES ${man}/decree.conf.5 ${man}/decree-service.5 DESTINATION share/man/man5)
install(FILES ${man}/decreed.8 ${man}/decreed-agent.8 ${man}/decreed-trial.8 DESTINATION share/man/man8)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME decree)
install(TARGETS decree DESTINATION bin)
install(DIRECTORY examples ansible DESTINATION share/decree PATTERN shop-fetch EXCLUDE)
install(PROGRAMS examples/shop/files/shop-fetch DESTINATION share/decree/examples/shop/files)
install(FILES cloud-init.yaml DESTINATION share/decree)
install(PROGRAMS macos/decree DESTINATION share/decree/macos)
install(FILES ${man}/decree.1 DESTINATION share/man/man1)
install(FILES ${man}/site.conf.5 DESTINATION share/man/man5)
install(FILES ${completions}/decree.bash DESTINATION share/bash-completion/completions RENAME decree)
install(FILES ${completions}/_decree DESTINATION share/zsh/vendor-completions)
install(FILES ${completions}/decree.fish DESTINATION share/fish/vendor_completions.d)

# A gateway has its units and its configuration file in gateways/.
foreach(gateway IN LISTS gateways)
    set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME ${gateway})
    add_dependencies(manuals ${gateway})
    install(TARGETS ${gateway} DESTINATION sbin)
    install_units(gateways/${gateway}.s*)
    install(FILES gateways/${gateway}.conf DESTINATION share/decree)
    install(FILES ${man}/${gateway}.8 DESTINATION share/man/man8)
endforeach()

# Only on request, since it takes the place of confd. A copy: its package needs no store.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME decree-confd)
install(PROGRAMS $<TARGET_FILE:decreed-agent> DESTINATION bin RENAME confd EXCLUDE_FROM_ALL)
install(FILES ${man}/confd.1 DESTINATION share/man/man1 EXCLUDE_FROM_ALL)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME decree-consul-template)
install(PROGRAMS $<TARGET_FILE:decreed-agent> DESTINATION bin RENAME consul-template EXCLUDE_FROM_ALL)
install(FILES ${man}/consul-template.1 DESTINATION share/man/man1 EXCLUDE_FROM_ALL)
