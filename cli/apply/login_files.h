/* The files that decide whether an operator can log in to a host. */
#ifndef DECREE_CLI_LOGIN_FILES_H
#define DECREE_CLI_LOGIN_FILES_H

#include "plan_answer.h"
#include "site.h"

/* Whether a host's answer to the plan would change such a file. */
bool login_files_change(const struct site *site, const struct plan_line *line);

#endif
