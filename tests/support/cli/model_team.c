#include "model_team.h"

#include "model_signer.h"
#include "site_derived.h"

/* ---- the decisions as text ---- */

static void say_value(const struct value_change *v, struct strbuf *out)
{
    static const char *const verbs[] = {[VALUE_WRITTEN] = "write",
        [VALUE_CONFLICT] = "conflict",
        [VALUE_KEPT] = "keep",
        [VALUE_SECRET_KEPT] = "keep secret",
        [VALUE_SECRET_ADOPTED] = "adopt secret",
        [VALUE_SECRET_RETYPED] = "retype secret"};
    const char *key = (const char *)v->k.key.data;

    if (v->action == VALUE_WRITTEN && v->k.after == NULL) {
        strbuf_printf(out, "delete %s\n", key);
    } else if (v->action == VALUE_WRITTEN) {
        strbuf_printf(out, "write %s = %s\n", key, (const char *)v->k.after->value.data);
    } else if (v->action < ARRAY_SIZE(verbs)) {
        strbuf_printf(out, "%s %s\n", verbs[v->action], key);
    }
}

static void say_keys(const char *verb, const char *group, struct texts keys, struct strbuf *out)
{
    if (keys.n == 0) {
        return;
    }
    strbuf_printf(out, "%s %s:", verb, group);
    for (size_t i = 0; i < keys.n; i++) {
        strbuf_printf(out, " %s", keys.items[i]);
    }
    strbuf_append_char(out, '\n');
}

static void say_stop(const struct changeset *c, const struct stop *s, struct strbuf *out)
{
    static const char *const verbs[] = {
        [EFFECT_NAMED] = "names", [EFFECT_ASKS] = "asks", [EFFECT_STOPS] = "stops"};
    const enum stop_effect effect = stop_effect(c, s);

    if (effect != EFFECT_NONE) {
        _cleanup_free_ char *cause = stop_describe(s);

        strbuf_printf(out, "%s: %s\n", verbs[effect], cause);
    }
}

static bool is_stopped(const struct changeset *c)
{
    for (size_t i = 0; i < c->n_stops; i++) {
        if (stop_effect(c, &c->stops[i]) == EFFECT_STOPS) {
            return true;
        }
    }
    return false;
}

static void say_decisions(const struct changeset *c, struct strbuf *out)
{
    for (size_t i = 0; i < c->kept_services.n; i++) {
        strbuf_printf(out, "keep service %s\n", c->kept_services.items[i]);
    }
    for (const struct file_change *f = c->files; f < c->files + c->n_files; f++) {
        strbuf_printf(out, "%s file %s\n", f->fate == FILE_REMOVED ? "remove" : "keep", f->dest);
    }
    for (size_t i = 0; i < c->n_values; i++) {
        say_value(&c->values[i], out);
    }
    for (const struct role_change *r = c->roles.all; r < c->roles.all + c->roles.n; r++) {
        say_keys("grant", r->group, r->grants, out);
        say_keys("first revoke", r->group, r->leaks, out);
        say_keys("revoke", r->group, r->revocations, out);
    }
    if (c->back.is_doubtful) {
        strbuf_append_str(out, "asks at a terminal\n");
    }
    if (c->roles.needs_root) {
        strbuf_append_str(out, "needs root\n");
    }
    for (size_t i = 0; i < c->n_stops; i++) {
        say_stop(c, &c->stops[i], out);
    }
    for (const struct notice *n = c->notices; n < c->notices + c->n_notices; n++) {
        _cleanup_free_ char *warning = n->news == nullptr ? diagnostic_text(&n->warning) : nullptr;

        for (struct bytes rest = bytes_str(warning != nullptr ? warning : n->news); rest.len > 0;) {
            const struct bytes line = bytes_cut(&rest, '\n');

            strbuf_printf(out, "%s%.*s\n", warning != nullptr ? "warning: " : "", (int)line.len,
                (const char *)line.data);
        }
    }
}

/* ---- apply and rollback ---- */

static const char *keep(struct model_team *t, struct bytes word)
{
    return (const char *)arena_copy(&t->memory, word).data;
}

static void take_word(
    struct model_team *t, struct bytes word, struct apply_options *o, struct wanted *w)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {{"--overwrite", &o->overwrites}, {"--prune", &o->prunes},
        {"--keep-secrets", &o->keeps_secrets}, {"--remove-files", &o->removes_files},
        {"--only", &o->undoes_alone}, {"--dry-run", &o->is_dry_run}, {"--yes", &o->has_consent},
        {"--write-first", &o->writes_first}, {"--no-plan", &o->skips_checks},
        {"--at-terminal", &w->can_ask}};
    struct bytes value = word;
    const struct bytes name = bytes_cut(&value, '=');

    if (bytes_is(name, "--restore-signer")) {
        o->restored_signers = keep(t, value);
        return;
    }
    if (bytes_is(name, "--base")) {
        o->base = strtol(keep(t, value), NULL, 10);
        return;
    }
    if (bytes_is(name, "--to")) {
        w->cluster = keep(t, value);
        return;
    }
    if (word.data[0] == '/') {
        const struct bytes key = bytes_cut(&word, '=');

        tree_add(&w->secrets.values, (struct tree_entry){key, word, .source = "secrets.yaml"});
        o->secrets_path = "secrets.yaml";
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
        if (bytes_is(word, flags[i].name)) {
            *flags[i].flag = true;
            return;
        }
    }
    decree_assert(o->kind == APPLY_REVERTS && word.data[0] != '-');
    o->target = keep(t, word);
}

static void sign_and_commit(struct model_team *t, struct changeset *c, struct strbuf *out)
{
    const struct statement statement =
        c->signing.is_on ? model_signer_sign(c, t->user) : (struct statement){0};

    if (c->signing.objection != NULL) {
        strbuf_printf(out, "refused: %s\n", c->signing.objection);
    } else if (c->signing.is_on && statement.serial == 0) {
        strbuf_printf(out, "refused: %s may not sign\n", t->user);
    } else {
        model_store_commit(&t->store, c, &statement);
        strbuf_printf(out, "version %zu\n", t->store.n_versions);
    }
}

/* Each version has a commit of its own, which follows the pulled commits. */
static struct checkout checkout_of(struct model_team *t)
{
    const size_t next = t->store.n_versions + 1;
    const size_t n_pulled = t->store.pulled != 0 ? (size_t)t->store.pulled : next - 1;
    _cleanup_free_ char *commit = xasprintf("c0ffee%02zx0000", next);
    _cleanup_strbuf_ struct strbuf ancestors = {};

    for (size_t version = n_pulled; version > 0; version--) {
        strbuf_printf(&ancestors, " c0ffee%02zx0000", version);
    }
    return (struct checkout){
        .commit = strcmp(t->git, "none") != 0 ? keep(t, bytes_str(commit)) : "",
        .ancestors = text_keep(&t->memory, strbuf_cstr(&ancestors)),
        .has_changes = strcmp(t->git, "edited") == 0,
        .place = t->is_job ? keep(t, bytes_str(commit)) : t->login,
        .is_job = t->is_job};
}

static void change(
    struct model_team *t, enum apply_kind kind, struct bytes words, struct strbuf *out)
{
    struct apply_options o = {.kind = kind, .directory = "site", .shown_directory = "site"};
    struct wanted w = {.options = &o,
        .checkout = checkout_of(t),
        .checkout_state.failure = strcmp(t->git, "fails") == 0 ? "fatal: bad object HEAD" : NULL,
        .seed.data = {(uint8_t)t->store.n_versions}};
    struct snapshot s;
    struct changeset c;
    int r;

    while (words.len > 0) {
        take_word(t, bytes_cut(&words, ' '), &o, &w);
    }
    (void)tree_sort(&w.secrets.values);
    model_store_read(&t->store, &s);
    s.user = t->login;
    if (kind == APPLY_WRITES) {
        tree_add_all(&w.site.files, &t->directory);
        decree_assert(site_infer_keys(&w.site, s.marks, NULL) == 0 && w.site.faults.n == 0);
        decree_assert(site_signers_parse(&w.site, NULL) == 0);
    }
    changeset_begin(&c, &w, &s);
    r = model_store_decide(&t->store, &s, &c);
    say_decisions(&c, out);
    model_signer_say(&c, out);
    if (r != 0) {
        strbuf_printf(out, "refused: %s\n", c.refusal.text);
    } else if (is_stopped(&c)) {
        strbuf_append_str(out, "stopped\n");
    } else if (!c.is_changed) {
        strbuf_append_str(out, "unchanged\n");
    } else if (c.policy.writes) {
        sign_and_commit(t, &c, out);
    }
    changeset_deinit(&c);
    snapshot_deinit(&s);
}

/* ---- the other commands ---- */

static void write_file(struct tree *files, struct bytes words)
{
    const struct bytes path = bytes_cut(&words, ' ');
    const bool is_deleted = words.len == 0;
    _cleanup_strbuf_ struct strbuf text = {0};

    while (words.len > 0) {
        const size_t len = bytes_find(words, BYTES_LITERAL("\\n"), 0);
        const size_t used = MIN(len + 2, words.len);

        strbuf_printf(&text, "%.*s\n", (int)len, (const char *)words.data);
        words = bytes_make(words.data + used, words.len - used);
    }
    tree_add(files, (struct tree_entry){path, strbuf_bytes(&text), .is_deleted = is_deleted});
    (void)tree_sort(files);
}

static void write_signers(struct model_team *t, struct bytes names)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    model_signer_list(names, &text);
    tree_add(&t->directory,
        (struct tree_entry){.key = BYTES_LITERAL(SITE_SIGNERS_FILE), .value = strbuf_bytes(&text)});
    (void)tree_sort(&t->directory);
}

static void tamper(struct model_team *t, struct bytes words)
{
    const size_t version = strtoul(keep(t, bytes_cut(&words, ' ')), NULL, 10);

    decree_assert(version >= 1 && version <= t->store.n_versions);
    write_file(&t->store.files[version - 1], words);
}

static void put(struct model_team *t, struct bytes verb, struct bytes words)
{
    const struct bytes key = bytes_cut(&words, ' ');

    model_store_put(&t->store,
        (struct tree_entry){
            key, words, .is_leased = bytes_is(verb, "lease"), .is_deleted = bytes_is(verb, "del")});
}

static void show_values(const struct model_team *t, struct strbuf *out)
{
    _cleanup_tree_ struct tree all = {0};

    model_store_list(&t->store, "/", &all);
    for (const struct tree_entry *e = all.entries; e < all.entries + all.n; e++) {
        if (!site_is_derived(e->key)) {
            strbuf_printf(out, "%s = %s\n", (const char *)e->key.data, (const char *)e->value.data);
        }
    }
}

static void show_file(const struct model_team *t, struct bytes path, struct strbuf *out)
{
    struct bytes rest = tree_find(&t->store.files[t->store.n_versions - 1], path)->value;

    while (rest.len > 0) {
        const struct bytes line = bytes_cut(&rest, '\n');

        strbuf_printf(out, "|%.*s\n", (int)line.len, (const char *)line.data);
    }
}

void model_team_run(struct model_team *t, struct bytes command, struct strbuf *out)
{
    const struct bytes verb = bytes_cut(&command, ' ');

    if (bytes_is(verb, "apply")) {
        change(t, APPLY_WRITES, command, out);
    } else if (bytes_is(verb, "rollback")) {
        change(t, APPLY_REVERTS, command, out);
    } else if (bytes_is(verb, "file")) {
        write_file(&t->directory, command);
    } else if (bytes_is(verb, "signers")) {
        write_signers(t, command);
    } else if (bytes_is(verb, "as")) {
        t->user = keep(t, command);
    } else if (bytes_is(verb, "in")) {
        t->login = keep(t, bytes_cut(&command, ' '));
        t->is_job = bytes_is(command, "job");
    } else if (bytes_is(verb, "git")) {
        t->git = keep(t, command);
    } else if (bytes_is(verb, "cluster")) {
        t->store.cluster = keep(t, command);
    } else if (bytes_is(verb, "checkout")) {
        t->store.is_checkout_older = bytes_is(command, "older");
        t->store.pulled = strtol(keep(t, command), NULL, 10);
        t->store.checkout_leaves_signers = bytes_is(command, "stale");
    } else if (bytes_is(verb, "tamper")) {
        tamper(t, command);
    } else if (bytes_is(verb, "compact")) {
        t->store.compacted = ++t->store.revision;
    } else if (bytes_is(verb, "deny")) {
        t->store.denied = keep(t, command);
    } else if (bytes_is(verb, "release")) {
        t->store.release = bytes_is(command, "present") ? NULL : keep(t, command);
    } else if (bytes_is(verb, "stored")) {
        show_file(t, command, out);
    } else if (bytes_is(verb, "values")) {
        show_values(t, out);
    } else {
        decree_assert(bytes_is(verb, "put") || bytes_is(verb, "lease") || bytes_is(verb, "del"));
        put(t, verb, command);
    }
}

void model_team_begin(struct model_team *t)
{
    static const char *const commands[] = {
        ("file web/conf.d/app.conf [service]\\n[file app]\\nsrc = app\\ndest = /etc/app"),
        "file web/templates/app {{value \"/web\" | toJson}}", "file values.yaml web/a: one",
        "apply"};
    _cleanup_strbuf_ struct strbuf unused = {0};

    *t = (struct model_team){.user = "ann", .login = "ann", .git = "clean"};
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        model_team_run(t, bytes_str(commands[i]), &unused);
    }
    decree_assert(t->store.n_versions == 1);
}

void model_team_deinit(struct model_team *t)
{
    model_store_deinit(&t->store);
    tree_deinit(&t->directory);
    arena_deinit(&t->memory);
}
