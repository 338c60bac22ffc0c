# The work of `decree install-hosts`; in the library of the command line.
target_sources(decree_cli PRIVATE
    bundle.c install_addresses.c install_builds.c install_calls.c install_facts.c install_join.c install_login.c
    install_plan.c install_roles.c install_steps.c install_survey.c install_words.c)

decree_unit_test(install_plan LIBS decree_cli)
decree_fuzzer(install_facts LIBS decree_cli)
