/* The paths of a job's directory and program. Pure. All results are the caller's. */
#ifndef DECREE_HOOKS_JOB_PATH_H
#define DECREE_HOOKS_JOB_PATH_H

/* True for "~" and "~/PATH". */
bool job_path_is_in_home(const char *dir);
/* Replaces such a ~ by the home. */
char *job_path_expand(const char *dir, const char *home);
/* Whether the program is looked up from the directory, and not in PATH. */
bool job_path_is_relative(const char *program);
char *job_path_join(const char *dir, const char *relative);

#endif
