# The work of `decree install-hosts`; in the library of the command line.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS steps.sh)
file(READ steps.sh steps HEX)
string(REGEX REPLACE "(..)" "'\\\\x\\1'," steps "${steps}")
file(CONFIGURE OUTPUT steps_text.c CONTENT "const char install_steps_text[] = {${steps} 0};\n")

target_sources(decree_cli PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/steps_text.c
    bundle.c install_addresses.c install_builds.c install_calls.c install_facts.c install_join.c install_login.c
    install_plan.c install_roles.c install_steps.c install_survey.c install_words.c)

decree_unit_test(install_plan LIBS decree_cli)
decree_fuzzer(install_facts LIBS decree_cli)
