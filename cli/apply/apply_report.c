/* Prints a change set: the notices from before the comparison, the rows with the changes, the
 * resulting advice, and the remaining notices. It decides nothing. */
#include <inttypes.h>
#include <unistd.h>

#include "apply_state.h"
#include "change_rows.h"
#include "group_conflicts.h"
#include "secret_digest.h"
#include "site_diff.h"
#include "site_jobs.h"
#include "site_place.h"
#include "site_undecided.h"

static void show_notices(struct apply *a, bool are_late)
{
    const struct changeset *c = &a->change;

    for (const struct notice *n = c->notices; n < c->notices + c->n_notices; n++) {
        if (n->is_late == are_late && n->news == nullptr) {
            apply_warn_of(a, &n->warning);
        } else if (n->is_late == are_late) {
            apply_say(a, "%s", n->news);
        }
    }
}

static bool is_deployed(const struct version_record *live, const struct tree_entry *secret)
{
    for (size_t i = 0; live != NULL && i < live->n_secrets; i++) {
        const struct version_secret *s = &live->secrets[i];

        if (!s->has_left && bytes_eq(s->key, secret->key)) {
            return secret_digest_matches(bytes_str(s->digest), secret->value);
        }
    }
    return false;
}

/* Returns whether the directory of secrets may differ from the live version. It also returns
 * true if the directory is unreadable, or so large that the digests would take too long. */
static bool may_have_changes(const struct apply *a, const char *directory)
{
    enum { COMPARED_MAX = 200 };
    _cleanup_shaped_ struct shaped secrets = {0};
    _cleanup_err_ struct err e = {0};

    if (site_secrets_read(&secrets, directory, &e) != 0 || secrets.values.n > COMPARED_MAX) {
        return true;
    }
    for (size_t i = 0; i < secrets.values.n; i++) {
        if (!is_deployed(a->store.head, &secrets.values.entries[i])) {
            return true;
        }
    }
    return false;
}

/* Reminds the user of changes in the directory of secrets beside the site, if --secrets is
 * missing. An adopted file such as pg_hba.conf is edited there. */
static void note_unread_directory(struct apply *a)
{
    _cleanup_free_ char *site = NULL, *secrets = NULL;

    if (a->options.secrets_path != NULL || !a->policy.reads_directory) {
        return;
    }
    site = realpath(a->options.directory, NULL);
    secrets = site != NULL ? xasprintf("%s" SITE_SECRETS_ENDING, site) : NULL;
    if (secrets != NULL && access(secrets, F_OK) == 0 && may_have_changes(a, secrets)) {
        apply_say(a, "note: changes in %s are deployed only with --secrets\n", secrets);
    }
}

/* ---- signing ---- */

static void warn_of_hidden_parts(struct apply *a)
{
    const struct site_difference *all = &a->change.signing.unverified;

    for (const struct difference *d = all->all; d < all->all + all->n; d++) {
        if (d->is_hidden) {
            _cleanup_free_ char *name = text_escaped(d->k.key);

            apply_warn(a, "you would sign %s without seeing all of it. Read it %s", name,
                a->policy.reads_directory ? "in the directory" : "with decree site export");
        }
    }
    if (all->n_new_secrets > 0 && a->policy.goes_back) {
        apply_warn(a,
            "you would sign secrets of a former signer without seeing them. To keep "
            "the current secrets, add --keep-secrets");
    }
}

static void show_unverified(struct apply *a)
{
    const struct signing *s = &a->change.signing;

    if (s->verified != NULL) {
        apply_say(a,
            "You sign this whole difference from version %" PRId64
            ", the last version of a present signer:\n",
            s->verified_number);
    } else {
        apply_say(a, "The store has no version of a present signer, so you sign all of this:\n");
    }
    a->result.unverified = json_array();
    site_diff_whole(&s->unverified, a->result.unverified, &a->result.text);
    apply_say(a, "%s\n", s->unverified.n == 0 ? "Nothing differs.\n" : "");
    warn_of_hidden_parts(a);
}

/* ---- advice ---- */

/* Names the groups without hosts, and the values for unknown hosts. Their names may be misspelt,
 * so this comes before the question. */
static void name_parts_without_hosts(struct apply *a)
{
    const struct site *site = &a->change.site;
    struct bytes previous = {0};

    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        if (!snapshot_group(&a->store, g->name)->has_hosts) {
            apply_say(a,
                rpc_is_etcd(a->cli->rpc)
                    ? "The group %s has no host yet: decree group add %s HOST\n"
                    : "The group %s has no host yet: decree token create --agent --group %s\n",
                g->name, g->name);
        }
    }
    if (site->first != NULL && !snapshot_group(&a->store, site->first)->has_hosts) {
        apply_say(a, "The group %s has no host, so 'first' in " SITE_CONF_FILE " has no effect.\n",
            site->first);
    }
    for (size_t i = 0; i < site->values.n; i++) {
        const struct bytes name = layered_key_parse(site->values.entries[i].key).host;
        const bool is_next = name.len > 0 && !bytes_eq(name, previous);
        const struct membership *host = is_next ? snapshot_host(&a->store, name) : NULL;

        if (is_next && (host == NULL || host->groups.n == 0)) {
            apply_say(a, "No group has a host %.*s yet, so its values are unused.\n", (int)name.len,
                name.data);
        }
        previous = name;
    }
}

/* Names the changed services whose reload command the user has yet to write, so that no program
 * loads their files. This comes before the question, and in a dry run too. It does not fail
 * --strict. */
static void name_undecided(struct apply *a)
{
    json_auto_t *all =
        site_find_undecided_changes(&a->change.site, &a->store.last, &a->change.writes);
    const char *service;
    json_t *why;

    json_object_foreach(all, service, why)
    {
        json_array_append_new(a->result.unproven,
            json_pack("{s:[], s:[s], s:O}", "hosts", "services", service, "reason", why));
        apply_say(a, "untested %s: %s\n", service, json_string_value(why));
    }
}

static void advise(struct apply *a)
{
    const struct changeset *c = &a->change;
    _cleanup_diagnostics_ struct diagnostics warnings = {};

    name_parts_without_hosts(a);
    name_undecided(a);
    site_jobs_find_renamed(&a->store.last, &c->site, &warnings);
    if (a->policy.reads_directory) {
        group_conflicts_find(c, &warnings);
    }
    apply_warn_of_all(a, &warnings);
    if (a->store.reach.has_gone_back) {
        apply_say(
            a, "The store has gone back, so this version replaces any newer site on the hosts.\n");
    } else if (c->signing.renews && !c->differs) {
        apply_say(a, "The site is unchanged, but hosts need a new signature for it.\n");
    }
    if (c->signing.is_irreversible) {
        apply_warn(a,
            "no present signer has signed an earlier version, so decree rollback cannot "
            "undo these changes. It is safer to apply the change of " SITE_SIGNERS_FILE
            " alone first");
    }
}

/* Sums the changes up for the log, with names only, and never values. */
static void summarize(struct apply *a)
{
    enum { CHANGES_MAX = 20 };
    struct texts *list = &a->record.changes;
    size_t n = site_diff_summarize(a->result.files, CHANGES_MAX, &a->memory, list);

    n += site_diff_summarize(a->result.values, CHANGES_MAX, &a->memory, list);
    if (n > CHANGES_MAX) {
        _cleanup_free_ char *rest = xasprintf("and %zu more", n - CHANGES_MAX);

        texts_add(&a->memory, list, rest);
    }
}

/* Returns whether long diffs may be shortened. They may not for a signer, since a signer must
 * read the whole signed change, nor with --no-plan, which is the way to see the whole diff. */
static bool may_cut_diffs(const struct apply *a)
{
    return a->policy.reads_directory && !a->change.signing.is_on && !a->options.skips_checks;
}

/* Copies the rows, and shortens each long diff. The commands of a service run as root, so the
 * diff of a service file is never cut. */
static void cut_diffs(const struct apply *a, struct bytes rows, struct strbuf *out)
{
    enum { LINES_MAX = 40 };
    _cleanup_free_ char *site = site_place_word(a->options.directory);
    bool is_service = false;
    size_t n = 0;

    while (rows.len > 0) {
        const struct bytes line = bytes_cut(&rows, '\n');

        n = bytes_starts_with(line, BYTES_LITERAL(" ")) ? n + 1 : 0;
        if (n == 0) {
            is_service = bytes_find(line, BYTES_LITERAL("/conf.d/"), 0) < line.len;
        }
        if (n <= LINES_MAX || is_service) {
            strbuf_append_bytes(out, line);
            strbuf_append_char(out, '\n');
        } else if (!bytes_starts_with(rows, BYTES_LITERAL(" "))) {
            strbuf_printf(
                out, "    … %zu more lines; see decree plan%s --no-plan\n", n - LINES_MAX, site);
        }
    }
}

static void replace_stored_rows(struct apply *a)
{
    _cleanup_(apply_result_deinit) struct apply_result rows = apply_result_make(false);

    change_rows_add(&a->change, ROWS_PRINTED, &rows);
    strbuf_clear(&a->result.text);
    if (may_cut_diffs(a)) {
        cut_diffs(a, strbuf_bytes(&rows.text), &a->result.text);
    } else {
        strbuf_append_bytes(&a->result.text, strbuf_bytes(&rows.text));
    }
    strbuf_append_bytes(&a->result.printed_rows, strbuf_bytes(&a->result.text));
}

void apply_report_changes(struct apply *a)
{
    show_notices(a, false);
    if (a->change.has_site) {
        note_unread_directory(a);
    }
    change_rows_add(&a->change, ROWS_STORED, &a->result);
    if (!a->change.is_compared) {
        /* The comparison has failed, and half a list would mislead. */
        strbuf_clear(&a->result.text);
        return;
    }
    apply_keep_diff(a);
    replace_stored_rows(a);
    apply_say(a, "%s", a->result.text.len > 0 ? "\n" : "");
    if (a->change.signing.shows_unverified) {
        show_unverified(a);
    }
    advise(a);
    summarize(a);
    show_notices(a, true);
}
