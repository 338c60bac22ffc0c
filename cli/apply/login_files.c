/* The agent knows nothing of these programs. To cover a further program, add its patterns here,
 * and its name to docs/reference/apply.md. A star also matches slashes. */
#include "login_files.h"

#include <fnmatch.h>

#include "services_config.h"

/* clang-format off */
static const char *const patterns[] = {
    /* sshd */
    "/etc/ssh/*", "/etc/default/ssh", "/etc/sysconfig/sshd", "/etc/systemd/system/ssh.*",
    "/etc/systemd/system/sshd.*", "/etc/hosts.allow", "/etc/hosts.deny",
    /* PAM */
    "/etc/pam.d/*", "/etc/pam.conf", "/etc/security/*", "/etc/nologin",
    /* authorized keys */
    "*/.ssh/*", "*/authorized_keys*", "*/authorized_principals*",
    /* firewalls */
    "/etc/nftables*", "/etc/sysconfig/nftables.conf", "/etc/iptables/*", "/etc/sysconfig/ip*tables*",
    "/etc/ufw/*", "/etc/default/ufw", "/etc/firewalld/*", "/etc/ferm/*", "/etc/shorewall*",
};
/* clang-format on */

static bool is_login_file(const char *path)
{
    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        if (fnmatch(patterns[i], path, 0) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_login_file(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (is_login_file(s->files[i].dest)) {
            return true;
        }
    }
    return false;
}

static bool may_change_unnamed(const struct site *site, const struct plan_line *line)
{
    const struct site_group *group =
        line->canary.group != NULL ? site_find_group(site, line->canary.group) : NULL;

    if (group == NULL || group->config == NULL) {
        return false;
    }
    for (size_t i = 0; i < group->config->n; i++) {
        if (strcmp(group->config->services[i]->name, line->service) == 0) {
            return has_login_file(group->config->services[i]);
        }
    }
    return false;
}

/* A host's answer to the plan names only its first few changed files. If it leaves some out, any
 * file of the service may change. */
bool login_files_change(const struct site *site, const struct plan_line *line)
{
    for (size_t i = 0; i < line->files.n; i++) {
        if (is_login_file(line->files.items[i])) {
            return true;
        }
    }
    if (line->is_compared && line->n_files <= (int64_t)line->files.n) {
        return false;
    }
    return may_change_unnamed(site, line);
}
