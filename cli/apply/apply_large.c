/* The messages of an apply about large_files, and about the other news of a site. Release 0.2.0
 * cannot read a version with them. Its command stops by itself, but its agent would only keep its
 * files, or even misread the site. */
#include <errno.h>

#include "apply.h"
#include "table.h"

enum { LARGE_BUNDLE_BYTES = 1024 * 1024 };

static void suggest_option(struct apply *a)
{
    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        if (g->bundle.whole.len > LARGE_BUNDLE_BYTES) {
            apply_say(a,
                "The group %s has %s of files, which each version stores again. With large_files = "
                "yes in " SITE_CONF_FILE ", only changed files are stored and sent.\n",
                g->name, text_size(g->bundle.whole.len).text);
            return;
        }
    }
}

static bool is_in_site(const struct apply *a, const json_t *groups)
{
    v3_for_each (group, groups) {
        if (site_find_group(&a->site, json_string_value(group)) != NULL) {
            return true;
        }
    }
    return false;
}

/* Returns their names, the caller's. */
static json_t *find_old_hosts(const struct apply *a, bool are_alive)
{
    json_t *names = json_array();

    for (size_t i = 0; i < a->fleet.n; i++) {
        const struct host_record *record = a->fleet.hosts[i];
        const bool is_old = record->head.takes_site && host_head_is_old(&record->head);

        if (is_old && record->is_alive == are_alive &&
            is_in_site(a, json_object_get(a->hosts, record->head.name))) {
            json_array_append_new(names, json_string(record->head.name));
        }
    }
    return names;
}

static void warn_of_old_hosts(struct apply *a, const json_t *hosts)
{
    _cleanup_free_ char *names = NULL, *text = NULL;

    if (json_array_size(hosts) > 0) {
        names = names_brief(hosts);
        text = xasprintf("the agent is too old for large_files on %s, and keeps its files until "
                         "you upgrade it",
            names);
        apply_warn(a, bytes_str(text));
    }
}

/* Neither a dead host nor an emergency waits for an upgrade. */
static int check_agents(struct apply *a)
{
    json_auto_t *running = find_old_hosts(a, true), *silent = find_old_hosts(a, false);
    _cleanup_free_ char *names = NULL;

    warn_of_old_hosts(a, silent);
    if (a->options.is_revert || json_array_size(running) == 0) {
        warn_of_old_hosts(a, running);
        return 0;
    }
    names = names_brief(running);
    return err_set(&a->error, CMD_SAID_NO,
        "the agent is too old for large_files on %s. Nothing is written: upgrade it to 0.3.0, or "
        "remove the option from " SITE_CONF_FILE,
        names);
}

int apply_check_large_files(struct apply *a)
{
    if (!a->site.has_large_files) {
        suggest_option(a);
        return 0;
    }
    return check_agents(a);
}

/* ---- other news ---- */

/* The first news of any host, and the hosts that are too old for some news. */
struct old_hosts {
    char *news;
    const char *release;
    json_t *names;
};

static void old_hosts_deinit(struct old_hosts *hosts)
{
    free(hosts->news);
    json_decref(hosts->names);
}

static void add_old_host(struct old_hosts *hosts, const char *name, struct site_news news)
{
    if (hosts->names == NULL) {
        *hosts = (struct old_hosts){xstrdup(news.text), news.release, json_array()};
    }
    json_array_append_new(hosts->names, json_string(name));
}

/* A silent host stops the apply only if it would come back to wrong files. */
static void sort_old_hosts(
    const struct apply *a, struct old_hosts *ret_stopping, struct old_hosts *ret_named)
{
    for (size_t i = 0; i < a->fleet.n; i++) {
        const struct host_record *record = a->fleet.hosts[i];
        const char *name = record->head.name;
        struct site_news news = {0};

        if (record->head.takes_site) {
            news = site_find_news(
                &a->site, name, record->head.version, json_object_get(a->hosts, name));
        }
        if (news.text != NULL) {
            const bool stops = !a->options.is_revert && (record->is_alive || news.is_misread);

            add_old_host(stops ? ret_stopping : ret_named, name, news);
        }
        free(news.text);
    }
}

int apply_check_news(struct apply *a)
{
    _cleanup_(old_hosts_deinit) struct old_hosts stopping = {0}, named = {0};
    _cleanup_free_ char *names = NULL, *text = NULL;

    sort_old_hosts(a, &stopping, &named);
    if (stopping.names != NULL) {
        names = names_brief(stopping.names);
        return err_set(&a->error, CMD_SAID_NO,
            "the agent is too old for %s on %s. Nothing is written: upgrade it to %s, or run "
            "decree hosts forget if the host is gone",
            stopping.news, names, stopping.release);
    }
    if (named.names != NULL) {
        names = names_brief(named.names);
        text = xasprintf("the agent is too old for %s on %s; upgrade it to %s", named.news, names,
            named.release);
        apply_warn(a, bytes_str(text));
    }
    return 0;
}
