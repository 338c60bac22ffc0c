/* Decree runs no remote commands, so the user gets a command to paste. */
#include "job_elsewhere.h"

#include <errno.h>

#include "job_record.h"
#include "job_rows.h"
#include "selection.h"
#include "shell_word.h"
#include "site_keys.h"

static bool has_group(const json_t *pair, struct bytes group)
{
    _cleanup_free_ char *text = NULL;
    const struct bytes value = v3_bytes(pair, "value", &text);
    json_auto_t *membership = json_loadb((const char *)value.data, value.len, 0, NULL);

    v3_for_each (name, json_object_get(membership, "groups")) {
        if (json_is_string(name) && bytes_is(group, json_string_value(name))) {
            return true;
        }
    }
    return false;
}

/* The host of the last run, or else the first host of the job's group. The caller's; or NULL. */
static char *find_host(struct rpc *rpc, const json_t *run)
{
    const char *job = v3_text(run, "job"), *dot = strrchr(job, '.');
    const char *last = v3_text(run, json_object_get(run, "agent") != NULL ? "agent" : "host");
    const struct selection hosts = {SITE_HOSTS, true};
    json_auto_t *reply = NULL;

    if (dot == NULL) {
        return NULL;
    }
    if (last[0] != '\0') {
        return xstrdup(last);
    }
    (void)rpc_call(rpc, V3_READ, "/kv/range", selection_keys(hosts), &reply, NULL);
    v3_for_each (pair, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *key = NULL;
        struct bytes name;

        if (has_group(pair, bytes_make(job, (size_t)(dot - job))) &&
            selection_has(hosts, v3_bytes(pair, "key", &key), &name)) {
            return xstrndup((const char *)name.data, name.len);
        }
    }
    return NULL;
}

/* Hosts write the runs, and two shells will read the command. */
static bool is_plain_word(const char *word)
{
    _cleanup_free_ char *quoted = shell_word(word);

    return word[0] != '-' && strcmp(quoted, word) == 0;
}

int job_elsewhere_refuse(const struct cli *cli, const char *name, struct err *reterr)
{
    _cleanup_(job_rows_deinit) struct job_rows jobs = {0};
    _cleanup_strbuf_ struct strbuf commands = {0};
    const char *previous = "";

    (void)job_rows_read(cli, &jobs, NULL);
    v3_for_each (run, jobs.all) {
        const char *job = v3_text(run, "job");
        const bool is_meant = job_has_name(job, name) && strcmp(job, previous) != 0;
        _cleanup_free_ char *host = is_meant ? find_host(cli->rpc, run) : NULL;

        if (host != NULL && is_plain_word(host) && is_plain_word(job)) {
            strbuf_printf(&commands, "\n    ssh -t %s sudo decree jobs %s --run", host, job);
        }
        previous = job;
    }
    return err_set(reterr, -EINVAL,
        "this host has no unit for the job %s. Use --run on a host of its group, while the job is "
        "not suspended%s%s",
        name, commands.len > 0 ? ":" : "; without a section [job], use decree once --again",
        strbuf_cstr(&commands));
}
