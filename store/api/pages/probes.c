/* The forms are those of etcd 3.5 (etcdhttp/health.go):
 *
 *     /readyz                  all checks; a failure lists each check
 *     /readyz?exclude=CHECK    may be repeated; an unknown name is no error
 *     /readyz/CHECK            a single check
 *     ?verbose                 lists the checks after a success too
 *
 * /livez has only serializable_read. */
#include "probes.h"

#include "api_env.h"

enum { HTTP_OK = 200, HTTP_UNAVAILABLE = 503 };
enum check { DATA_CORRUPTION, SERIALIZABLE_READ, LINEARIZABLE_READ, CHECK_END };

static const char *const names[CHECK_END] = {
    "data_corruption", "serializable_read", "linearizable_read"};

bool probes_query_has(struct bytes query, const char *name, const char *value)
{
    while (query.len > 0) {
        struct bytes rest = bytes_cut(&query, '&');

        if (bytes_is(bytes_cut(&rest, '='), name) && (value == NULL || bytes_is(rest, value))) {
            return true;
        }
    }
    return false;
}

static bool is_asked(struct bytes path, struct bytes query, enum check check)
{
    bool is_livez = check == SERIALIZABLE_READ && bytes_starts_with(path, BYTES_LITERAL("/livez"));
    const char *probe = is_livez ? "/livez" : "/readyz";
    _cleanup_free_ char *single = xasprintf("%s/%s", probe, names[check]);

    return bytes_is(path, single) ||
        (bytes_is(path, probe) && !probes_query_has(query, "exclude", names[check]));
}

bool probes_have_path(struct bytes path)
{
    for (enum check check = 0; check < CHECK_END; check++) {
        if (is_asked(path, (struct bytes){0}, check)) {
            return true;
        }
    }
    return false;
}

bool probes_need_majority(const struct exchange *ex)
{
    return is_asked(ex->path, ex->query, LINEARIZABLE_READ) && store_urls_are_known(api_store(ex));
}

/* NULL: the check has passed. A missing majority does not keep a member from its own keys. */
static const char *failure_of(
    const struct exchange *ex, enum check check, bool was_serializable, int read_status)
{
    if (check == DATA_CORRUPTION) {
        return store_alarm_is_active(api_store(ex), STORE_ALARM_CORRUPT) ? "alarm CORRUPT is active"
                                                                         : NULL;
    }
    if (check == LINEARIZABLE_READ && was_serializable) {
        return "not all members have published their client_urls";
    }
    return read_status < 0 && (check == LINEARIZABLE_READ || was_serializable)
        ? err_text(read_status)
        : NULL;
}

int probes_answer(
    const struct exchange *ex, bool was_serializable, int read_status, struct strbuf *out)
{
    bool has_failed = false;

    for (enum check check = 0; check < CHECK_END; check++) {
        const char *failure = failure_of(ex, check, was_serializable, read_status);

        if (!is_asked(ex->path, ex->query, check)) {
            continue;
        }
        if (failure != NULL) {
            has_failed = true;
            strbuf_printf(out, "[-]%s failed: %s\n", names[check], failure);
        } else {
            strbuf_printf(out, "[+]%s ok\n", names[check]);
        }
    }
    if (has_failed) {
        return HTTP_UNAVAILABLE;
    }
    if (!probes_query_has(ex->query, "verbose", NULL)) {
        strbuf_clear(out);
    }
    strbuf_append_str(out, "ok\n");
    return HTTP_OK;
}
