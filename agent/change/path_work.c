/* Two questions decide about a path.
 *
 * Which service is responsible? The service with a section that may want the path, since only its
 * render can tell. Else the last service that had the path. If the host has lost that service too,
 * the service with the nearest path, whose program most likely reads the same directory.
 *
 * What becomes of the file? An entry that has left a set or a tree is deleted. Any other file is
 * kept, unless the site has given it up (given_up.h). */
#include "path_work.h"

#include "unit_file.h"

/* ---- the lines of the site ---- */

/* A dest that has moved to another group still has a line in its former group. */
static bool concerns(const struct given_up_line *line, const struct path_record *r)
{
    return strcmp(r->group, line->group) == 0 || strcmp(r->group, PATH_ANY_GROUP) == 0;
}

static bool names(const struct given_up_line *line, const struct path_record *r)
{
    if (r->section[0] == '\0') {
        return pattern_matches(line->dest, r->path);
    }
    return strcmp(line->dest, r->path) == 0 || strcmp(line->dest, r->section) == 0;
}

/* The last line about the path or its section; or NULL. */
static const struct given_up_line *find_line(
    const struct given_up *list, const struct path_record *r)
{
    for (size_t i = list->n; i-- > 0;) {
        const struct given_up_line *line = &list->lines[i];

        if (line->kind <= GIVEN_UP_MOVED && concerns(line, r) && names(line, r)) {
            return line;
        }
    }
    return NULL;
}

/* The line for a file that a lost version has written; or NULL. */
static const struct given_up_line *find_loss(
    const struct given_up *list, const struct path_record *r)
{
    for (size_t i = list->n; i-- > 0;) {
        const struct given_up_line *line = &list->lines[i];

        if (line->kind == GIVEN_UP_LOST && concerns(line, r)) {
            return r->state == PATH_MANAGED || r->written_at >= line->revision ? line : NULL;
        }
    }
    return NULL;
}

/* The last line of this kind whose dest covers the path; or NULL. */
static const struct given_up_line *find_covering(
    const struct given_up *list, enum given_up_kind kind, const struct path_record *r)
{
    for (size_t i = list->n; i-- > 0;) {
        const struct given_up_line *line = &list->lines[i];

        if (line->kind == kind && concerns(line, r) && pattern_matches(line->dest, r->path)) {
            return line;
        }
    }
    return NULL;
}

bool path_was_kept(const struct wanted_paths *wanted, const struct path_record *r)
{
    for (size_t i = 0; wanted != NULL && i < wanted->given_up.n; i++) {
        const struct given_up_line *line = &wanted->given_up.lines[i];

        if (line->kind == GIVEN_UP_KEPT && r->written_at < line->revision && names(line, r)) {
            return r->state <= PATH_KEPT;
        }
    }
    return r->was_kept;
}

static const struct given_up_line *find_keeping(
    const struct wanted_paths *w, const struct path_record *r)
{
    for (size_t i = w != NULL ? w->given_up.n : 0; i-- > 0;) {
        const struct given_up_line *line = &w->given_up.lines[i];

        if (line->kind == GIVEN_UP_KEPT && concerns(line, r) && names(line, r)) {
            return line;
        }
    }
    return NULL;
}

int64_t path_last_kept_at(const struct wanted_paths *wanted, const struct path_record *r)
{
    const struct given_up_line *line = find_keeping(wanted, r);

    return line != NULL ? line->revision : 0;
}

static bool has_missed_keeping(const struct given_up_line *line, const struct path_record *r)
{
    /* An earlier release has seen the line, and has not noted when it rendered the path again. */
    if (r->was_kept && r->reclaimed_at == 0) {
        return false;
    }
    return MAX(r->written_at, r->reclaimed_at) < line->revision;
}

/* A kept path belongs to no section until one renders it, even if a later tree has the same dest.
 * Only a revert to an earlier version ends that. */
static bool belongs_to_nobody(const struct wanted_paths *w, const struct path_record *r)
{
    const struct given_up_line *line = find_keeping(w, r);

    if (line != NULL && line->reverts_to != 0 && line->reverts_to <= line->revision) {
        return false;
    }
    if (r->state == PATH_KEPT && !r->is_left_behind) {
        return true;
    }
    return r->state <= PATH_KEPT && line != NULL && has_missed_keeping(line, r);
}

/* ---- the responsible service ---- */

static bool is_own(const struct path_view *v, const char *service)
{
    return strcmp(v->s->name, service) == 0;
}

/* False for the files of local services, and of groups that the host has left. */
static bool is_of_hosts_site(const struct path_view *v, const struct path_record *r)
{
    const struct host_facts *host = v->s->host;

    if (strcmp(r->group, v->s->group) == 0 || strcmp(r->group, PATH_ANY_GROUP) == 0) {
        return true;
    }
    return host != NULL && names_find(host->groups, host->n_groups, r->group) >= 0;
}

/* Whether a service that cannot be loaded may want the path. */
static bool may_be_of_fault(const struct wanted_paths *w, const struct path_record *r)
{
    for (size_t i = 0; i < w->n_patterns; i++) {
        if (w->patterns[i].service[0] == '\0' && pattern_matches(w->patterns[i].dest, r->path)) {
            return true;
        }
    }
    return w->has_unknown_dest || texts_have(w->faults, r->service);
}

/* The record may not know its set or tree: it is old, or the host has missed the move. */
static const struct wanted_path *find_section(
    const struct wanted_paths *w, const struct path_record *r)
{
    _cleanup_free_ char *directory = NULL;
    const struct wanted_path *found = NULL;

    if (r->section[0] != '\0') {
        return wanted_paths_find(w, r->section, r->service);
    }
    for (size_t i = 0; i < w->n_patterns; i++) {
        const bool is_better = found == NULL || strcmp(w->patterns[i].service, r->service) == 0;

        if (is_better && pattern_matches(w->patterns[i].dest, r->path)) {
            found = &w->patterns[i];
        }
    }
    directory = xstrdup(r->path);
    for (size_t len = strlen(directory); len > 0 && found == NULL; len--) {
        directory[len] = '\0';
        found = directory[len - 1] == '/' ? wanted_paths_find(w, directory, r->service) : NULL;
    }
    return found;
}

static const char *find_heir(const struct wanted_paths *w, const struct path_record *r)
{
    const bool is_local = r->group[0] == '\0';
    const struct wanted_path *nearest;

    for (size_t i = 0; i < w->n_patterns; i++) {
        if (w->patterns[i].is_local == is_local && pattern_matches(w->patterns[i].dest, r->path)) {
            return w->patterns[i].service;
        }
    }
    if (r->service[0] != '\0' || is_local) {
        return r->service;
    }
    nearest = wanted_paths_nearest(w, r->path);
    return nearest != NULL ? nearest->service : "";
}

/* A local service has no versions that could give a dest up, or could tell a renamed tree from a
 * removed neighbour with the same dest. So the names of its sets count too. */
static bool has_had_path(
    const struct path_view *v, const struct service_file *set, const struct path_record *r)
{
    const char *pattern = service_file_pattern(set);
    const bool has_dest = r->section[0] != '\0' ? strcmp(pattern, r->section) == 0
                                                : pattern_matches(pattern, r->path);

    if (v->s->group != NULL) {
        return has_dest && is_of_hosts_site(v, r);
    }
    if (r->state != PATH_MANAGED) {
        return false;
    }
    if (is_own(v, r->service)) {
        return has_dest || (set->each != NULL && strcmp(set->name, r->set) == 0);
    }
    if (r->service[0] != '\0' || r->group[0] != '\0') {
        return false;
    }
    return has_dest && set->each != NULL;
}

/* The switched-on set or tree that has had the path; or NULL. */
static const struct service_file *find_set(const struct path_view *v, const struct path_record *r)
{
    const struct service_file *found = NULL;

    for (size_t i = 0; i < v->n_sets; i++) {
        if (!has_had_path(v, v->sets[i], r) || v->sets[i]->kind == FILE_ABSENT) {
            continue;
        }
        if (found == NULL || strcmp(service_file_set(v->sets[i]), r->set) == 0) {
            found = v->sets[i];
        }
    }
    return found;
}

static bool has_unit_section(const struct path_view *v, const char *path)
{
    if (v->is_retired || !unit_path_is_of_systemd(path)) {
        return false;
    }
    for (size_t i = 0; i < v->s->n_files; i++) {
        if (v->s->files[i].unit != NULL && strcmp(v->s->files[i].dest, path) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- the fate of the file ---- */

static struct path_work keep(const struct path_record *r)
{
    return (struct path_work){r->state == PATH_MANAGED ? FATE_KEPT : FATE_NONE, .state = PATH_KEPT};
}

/* When the host returns to the group, it deletes the entries that have left their sets meanwhile.
 */
static struct path_work leave_behind(const struct path_record *r)
{
    struct path_work work = keep(r);

    work.is_left_behind = true;
    return work;
}

static struct path_work delete_entry(const struct path_record *r)
{
    const enum path_state state = r->past.origin >= FILE_ADOPTED ? PATH_DELETED : PATH_RELEASED;

    if (r->state > PATH_KEPT) {
        return keep(r);
    }
    /* A set with `absent` has had it, so a file at the path is not Decree's. */
    if (r->digest == DIGEST_OF_NO_FILE) {
        return (struct path_work){FATE_KEPT, .state = state};
    }
    return (struct path_work){FATE_DELETED, .state = state};
}

static struct path_work give_up(const struct path_record *r, bool is_gone)
{
    if (r->state == PATH_RELEASED || (r->state == PATH_DELETED && is_gone)) {
        return keep(r);
    }
    if (r->past.origin == FILE_CREATED) {
        return (struct path_work){FATE_GIVEN_UP, .state = PATH_RELEASED};
    }
    if (!r->original.is_set) {
        return (struct path_work){FATE_GIVEN_UP, .state = PATH_FORGOTTEN};
    }
    /* An original that was equal to the site's first file is just an old state of that file. */
    if (is_gone && r->original.digest == r->original.rendered) {
        return (struct path_work){FATE_GIVEN_UP, .state = PATH_DELETED};
    }
    return (struct path_work){
        FATE_GIVEN_UP, .comes_back = &r->original, .is_revert = !is_gone, .state = PATH_RELEASED};
}

/* Returns true if the version of this revision has kept the file. */
static bool revert_to_kept(const struct wanted_paths *w, const struct path_record *r,
    int64_t revision, struct path_work *ret)
{
    *ret = keep(r);
    for (size_t i = 0; i < r->n_kept; i++) {
        const struct saved_file *f = &r->kept[i];

        if (f->written_at >= revision || revision > f->replaced_at) {
            continue;
        }
        if (r->state != PATH_KEPT || r->digest != f->rendered) {
            *ret = (struct path_work){FATE_GIVEN_UP, .is_revert = true, .state = PATH_KEPT};
            ret->comes_back = f->digest != DIGEST_OF_NO_FILE ? f : NULL;
        }
        return true;
    }
    return r->written_at < revision && (r->state == PATH_DELETED || path_was_kept(w, r));
}

/* While the host was away, a later section for this very path has come and gone. */
static bool has_missed_section(const struct given_up_line *line, const struct path_record *r)
{
    return r->state == PATH_MANAGED && strcmp(line->dest, r->path) == 0;
}

static struct path_work follow_line(
    const struct wanted_paths *w, const struct path_record *r, const struct given_up_line *line)
{
    struct path_work work;

    if (line == NULL) {
        return keep(r);
    }
    if (revert_to_kept(w, r, line->reverts_to, &work)) {
        return work;
    }
    /* Only a revert to an earlier version ends the decision to keep a file. */
    if (line->kind == GIVEN_UP_KEPT &&
        (line->reverts_to == 0 || line->reverts_to > line->revision)) {
        return keep(r);
    }
    if (line->reverts_to == 0 && belongs_to_nobody(w, r) && !has_missed_section(line, r)) {
        return keep(r);
    }
    /* Without a revert, only the removal of its section takes a file away that was left behind. */
    if (r->state == PATH_KEPT && line->reverts_to == 0) {
        return line->kind == GIVEN_UP_FILE && line->is_gone ? give_up(r, true) : keep(r);
    }
    if (line->kind == GIVEN_UP_LOST) {
        return give_up(r, line->reverts_to == 0);
    }
    return give_up(r, line->is_gone);
}

/* A lost version has managed the file again, and would have dropped the older line `kept`. */
static bool ends_keeping(
    const struct given_up_line *loss, const struct given_up_line *line, const struct path_record *r)
{
    if (loss == NULL || line->kind != GIVEN_UP_KEPT || loss->reverts_to == 0) {
        return false;
    }
    return line->revision < loss->revision && r->written_at >= loss->revision;
}

static struct path_work follow_list(const struct wanted_paths *w, const struct path_record *r)
{
    const struct given_up_line *line = find_line(&w->given_up, r);
    const struct given_up_line *loss = find_loss(&w->given_up, r);

    return follow_line(w, r, line == NULL || ends_keeping(loss, line, r) ? loss : line);
}

/* A file of a tree has a line of its own if its section has gone. A tree that stays has a line only
 * after a revert, which brings back what the files have replaced. */
static const struct given_up_line *find_line_in_tree(
    const struct given_up *list, const struct path_record *r)
{
    struct path_record alone = *r;
    const struct given_up_line *line;

    alone.section = r->path;
    line = find_line(list, &alone);
    if (line != NULL && line->kind != GIVEN_UP_MOVED) {
        return line;
    }
    if (r->past.was_removed || find_covering(list, GIVEN_UP_EXCEPT, r) != NULL) {
        return NULL;
    }
    return find_covering(list, GIVEN_UP_FILE, r);
}

static struct path_work leave_set(
    const struct wanted_paths *w, const struct path_record *r, const struct service_file *set)
{
    const struct given_up_line *line =
        set->tree != NULL ? find_line_in_tree(&w->given_up, r) : NULL;
    struct path_work work = line != NULL ? follow_line(w, r, line) : delete_entry(r);

    if (line == NULL && belongs_to_nobody(w, r)) {
        work = keep(r);
    }
    work.set = set;
    return work;
}

/* A unit with a false condition goes without a line, since it would go on running. */
static struct path_work switch_off_unit(const struct path_view *v, const struct path_record *r)
{
    const struct given_up_line *line =
        v->wanted != NULL ? given_up_find(&v->wanted->given_up, GIVEN_UP_OFF, r->path) : NULL;
    const bool is_revert = line != NULL && line->reverts_to != 0;
    const bool had_original = is_revert && line->reverts_to <= r->original.replaced_at;
    struct path_work work = v->s->group != NULL ? give_up(r, !had_original) : delete_entry(r);

    work.is_unit = true;
    return work;
}

/* ---- both questions ---- */

static struct path_work leave_to_other(const struct path_view *v, const struct path_record *r)
{
    const bool was_own = r->state == PATH_MANAGED && is_own(v, r->service);

    return (struct path_work){.fate = was_own ? FATE_HANDED_OVER : FATE_NONE};
}

/* A switched-off section takes the record over, so that its service also does a later removal. */
static struct path_work switch_off(const struct path_view *v, const struct path_record *r)
{
    const struct wanted_paths *w = v->wanted;
    const struct path_work work =
        follow_line(w, r, given_up_find(&w->given_up, GIVEN_UP_OFF, r->path));

    if (work.fate == FATE_NONE && !is_own(v, r->service)) {
        return (struct path_work){FATE_KEPT, .state = r->state};
    }
    return work;
}

static struct path_work decide(const struct path_view *v, const struct path_record *r)
{
    const struct wanted_paths *w = v->wanted;
    const struct wanted_path *file = wanted_paths_find(w, r->path, r->service);
    const struct wanted_path *section = file != NULL ? file : find_section(w, r);
    const struct service_file *set = find_set(v, r);

    if (!is_own(v, section != NULL ? section->service : find_heir(w, r))) {
        return leave_to_other(v, r);
    }
    if (file == NULL && !is_own(v, r->service) && may_be_of_fault(w, r)) {
        return (struct path_work){.fate = FATE_NONE};
    }
    if (has_unit_section(v, r->path)) {
        return switch_off_unit(v, r);
    }
    if (set != NULL && (file == NULL || strcmp(file->section, service_file_pattern(set)) != 0)) {
        return leave_set(w, r, set);
    }
    if (v->s->group == NULL || !is_of_hosts_site(v, r)) {
        const bool is_responsible = r->service[0] == '\0' || is_own(v, r->service);

        return is_responsible ? leave_behind(r) : leave_to_other(v, r);
    }
    if (section != NULL) {
        return switch_off(v, r);
    }
    if (w->has_unknown_dest) {
        return (struct path_work){.fate = FATE_NONE};
    }
    return follow_list(w, r);
}

static struct path_work decide_alone(const struct path_view *v, const struct path_record *r)
{
    const struct service_file *set = find_set(v, r);

    if (!is_own(v, r->service) || r->state != PATH_MANAGED) {
        return (struct path_work){.fate = FATE_NONE};
    }
    if (has_unit_section(v, r->path)) {
        return switch_off_unit(v, r);
    }
    return set != NULL && set->tree == NULL ? leave_set(NULL, r, set)
                                            : (struct path_work){.fate = FATE_NONE};
}

struct path_work path_work_of(const struct path_view *v, const struct path_record *r)
{
    const bool is_of_other = r->service[0] != '\0' && !is_own(v, r->service);
    const struct given_up_line *line;
    struct path_record moved;
    struct path_work work;

    /* A turn commits its files just before the other services learn of its version. */
    if (r->state == PATH_FORGOTTEN || (is_of_other && r->written_at > v->revision)) {
        return (struct path_work){.fate = FATE_NONE};
    }
    if (v->wanted == NULL) {
        return decide_alone(v, r);
    }
    line = r->set[0] == '\0' ? find_line(&v->wanted->given_up, r) : NULL;
    if (line == NULL || line->kind != GIVEN_UP_MOVED) {
        return decide(v, r);
    }
    moved = *r;
    moved.section = "";
    work = decide(v, &moved);
    if (work.comes_back == &moved.original) {
        work.comes_back = &r->original;
    }
    return work;
}
