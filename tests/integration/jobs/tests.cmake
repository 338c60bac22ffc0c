decree_integration_test(crontab_files)
decree_integration_test(moved_crontabs LONG NEEDS decreed-trial TIMEOUT 2400)
decree_integration_test(cron_schedules LONG)
decree_integration_test(job_mistakes)
decree_integration_test(job_runs LONG NEEDS decreed-trial)
decree_integration_test(job_bakes LONG NEEDS decreed-trial)
decree_integration_test(job_outages LONG NEEDS decreed-trial TIMEOUT 2400) # builds the previous release
decree_integration_test(job_hosts NEEDS decreed-trial)
decree_integration_test(job_host_changes LONG NEEDS decreed-trial)
