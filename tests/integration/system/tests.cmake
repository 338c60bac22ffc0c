decree_integration_test(downgrade LONG NEEDS decreed-trial TIMEOUT 1800) # builds the previous release
decree_integration_test(install_histories RELEASE programs TIMEOUT 1800)
decree_integration_test(install_hosts RELEASE programs TIMEOUT 1800)
decree_integration_test(skips)
decree_integration_test(ssh_lockout)
decree_integration_test(ssh_lockout_hosts LONG RELEASE programs TIMEOUT 1800)
decree_integration_test(ssh_lockout_pauses LONG)
decree_integration_test(ssh_lockout_script)
decree_integration_test(ssh_networks RELEASE programs TIMEOUT 1800)
decree_integration_test(ssh_routes LONG)
decree_integration_test(ssh_tunnel)
decree_integration_test(team_upgrade LONG NEEDS decreed-trial TIMEOUT 1800) # builds the previous release
