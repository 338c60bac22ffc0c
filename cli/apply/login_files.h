/* An apply tests the SSH login (lockout.h) only if it changes a file that could break it. This
 * module knows the files of sshd, PAM and firewalls, and authorized keys. For example,
 * /etc/ssh/sshd_config is one, and /etc/nginx/nginx.conf is not. */
#ifndef DECREE_CLI_LOGIN_FILES_H
#define DECREE_CLI_LOGIN_FILES_H

#include "plan_answer.h"
#include "site.h"

/* Returns whether this line of a host's answer to the plan may change such a file. */
bool login_files_change(const struct site *site, const struct plan_line *line);

#endif
