/* The rules for large_files, and for the other news of a site. Release 0.2.0
 * cannot read a version with them. Its command stops by itself, but its agent would only keep its
 * files, or even misread the site. */

#include "quantity.h"
#include "stages.h"

enum { LARGE_BUNDLE_BYTES = 1024 * 1024 };

static void suggest_option(struct changeset *c)
{
    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        if (g->bundle.whole.len > LARGE_BUNDLE_BYTES) {
            notice_news(c,
                "The group %s has %s of files, which each version stores again. With large_files = "
                "yes in " SITE_CONF_FILE ", only changed files are stored and sent.\n",
                g->name, text_size(g->bundle.whole.len).text);
            return;
        }
    }
}

static bool is_in_site(const struct changeset *c, struct texts groups)
{
    for (size_t i = 0; i < groups.n; i++) {
        if (site_find_group(&c->site, groups.items[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static struct texts find_old_hosts(struct changeset *c, bool are_alive)
{
    struct texts names = {0};

    for (size_t i = 0; i < c->store->fleet.n; i++) {
        const struct host_record *record = c->store->fleet.hosts[i];
        const bool is_old = record->head.takes_site && host_head_is_old(&record->head);

        if (is_old && record->is_alive == are_alive &&
            is_in_site(c, snapshot_groups_of(c->store, record->head.name))) {
            texts_add(&c->memory, &names, record->head.name);
        }
    }
    return names;
}

static void warn_of_old_hosts(struct changeset *c, struct texts hosts)
{
    _cleanup_free_ char *names = texts_brief(hosts);

    if (hosts.n > 0) {
        notice_warning(c,
            "the agent is too old for large_files on %s, and keeps its files until you upgrade it",
            names);
    }
}

/* Neither a dead host nor an emergency waits for an upgrade. */
static int check_agents(struct changeset *c)
{
    const struct texts running = find_old_hosts(c, true);
    _cleanup_free_ char *names = texts_brief(running);

    warn_of_old_hosts(c, find_old_hosts(c, false));
    if (!c->policy.awaits_upgrades || running.n == 0) {
        warn_of_old_hosts(c, running);
        return 0;
    }
    return refuse(c,
        "the agent is too old for large_files on %s. Nothing is written: upgrade it to 0.3.0, or "
        "remove the option from " SITE_CONF_FILE,
        names);
}

static int check_large_files(struct changeset *c)
{
    if (!c->site.has_large_files) {
        suggest_option(c);
        return 0;
    }
    return check_agents(c);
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

static struct site_news find_news(const struct changeset *c, const struct host_head *host)
{
    const struct texts groups = snapshot_groups_of(c->store, host->name);

    if (!host->takes_site) {
        return (struct site_news){0};
    }
    if (c->store->is_on_etcd && is_in_site(c, groups) && strverscmp(host->version, "0.7.0") < 0) {
        return (struct site_news){xstrdup("a site in etcd"), "0.7.0", false};
    }
    return site_find_news(&c->site, host->name, host->version, groups);
}

/* A silent host stops the apply only if it would come back to wrong files. */
static void sort_old_hosts(
    const struct changeset *c, struct old_hosts *ret_stopping, struct old_hosts *ret_named)
{
    for (size_t i = 0; i < c->store->fleet.n; i++) {
        const struct host_record *record = c->store->fleet.hosts[i];
        const char *name = record->head.name;
        const struct site_news news = find_news(c, &record->head);

        if (news.text != NULL) {
            const bool stops = c->policy.awaits_upgrades && (record->is_alive || news.is_misread);

            add_old_host(stops ? ret_stopping : ret_named, name, news);
        }
        free(news.text);
    }
}

static int check_news(struct changeset *c)
{
    _cleanup_(old_hosts_deinit) struct old_hosts stopping = {0}, named = {0};
    _cleanup_free_ char *names = NULL;

    sort_old_hosts(c, &stopping, &named);
    if (stopping.names != NULL) {
        names = names_brief(stopping.names);
        return refuse(c,
            "the agent is too old for %s on %s. Nothing is written: upgrade it to %s, or run "
            "decree hosts forget if the host is gone",
            stopping.news, names, stopping.release);
    }
    if (named.names != NULL) {
        names = names_brief(named.names);
        notice_warning(c, "the agent is too old for %s on %s; upgrade it to %s", named.news, names,
            named.release);
    }
    return 0;
}

int old_agents_check(struct changeset *c)
{
    int r;

    if (!c->is_changed) {
        return 0;
    }
    r = check_large_files(c);
    return r != 0 ? r : check_news(c);
}
