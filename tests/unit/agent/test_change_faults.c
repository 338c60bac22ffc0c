/* Kills the agent's work, or fills a disk, before each system call that writes. A seed chooses the
 * host's originals and two versions of a site, with files, links, a tree and a mount point. The
 * files and the state directory each have a small tmpfs.
 *
 * DECREE_SEEDS=N runs N seeds for each ending. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/posix_acl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "change_end.h"
#include "change_swap.h"
#include "change_undo.h"
#include "log.h"
#include "splitmix.h"

#define ETC "/mnt/etc"
#define STATE "/mnt/state"

enum fault { KILL, FILL_FILES, FILL_STATE, NO_FAULT };
enum ending { ACCEPT, REFUSE, REVERT, COMMIT, UNDO, UNDO_REVERT };
enum shape { MISSING, REGULAR, LINK, ABSENT };
enum { BYTES_MAX = 14000, MOUNTED = 1, FIRST_OF_TREE = 4 };

static const char *const dests[] = {ETC "/a", ETC "/hosts", ETC "/l", ETC "/m", ETC "/www/index",
    ETC "/www/new/deep/page", ETC "/www/old/page", ETC "/www/z"};
enum { FILES = ARRAY_SIZE(dests) };

struct version {
    enum shape shapes[FILES];
    struct bytes contents[FILES];
    mode_t modes[FILES];
    int64_t revision;
};

struct world {
    uint64_t chance;
    struct state_dir dir;
    struct version first, second, between;
    struct checkpoint *checkpoint;
    char *originals; /* a listing */
};

static char noise[2 * BYTES_MAX];

static unsigned pick(struct world *w, unsigned n)
{
    return (unsigned)(splitmix_next(&w->chance) % n);
}

static struct bytes pick_contents(struct world *w, enum shape shape)
{
    const char *start = noise + pick(w, BYTES_MAX);

    return bytes_make(start, shape == LINK ? 1 + pick(w, 200) : pick(w, BYTES_MAX));
}

/* ---- listings ---- */

static struct {
    char **lines;
    size_t n;
    bool has_directories;
} listing;

static int list_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    static const char *const xattrs[] = {FILE_META_ACCESS_LIST, "user.note", "security.ima"};
    _cleanup_strbuf_ struct strbuf bytes = {0};
    struct strbuf line = {0};
    char value[256];

    if (ftw->level == 0 || (type == FTW_D && !listing.has_directories) ||
        strcmp(path, ETC "/filler") == 0) {
        return 0;
    }
    if (type == FTW_SL) {
        strbuf_append(&bytes, value, (size_t)readlink(path, value, sizeof(value)));
    } else if (type == FTW_F) {
        assert_int_equal(file_read(path, SIZE_MAX, &bytes, NULL), 0);
    }
    strbuf_printf(&line, "%s %o %u:%u %" PRIx64, path, st->st_mode, st->st_uid, st->st_gid,
        digest_of(strbuf_bytes(&bytes)));
    for (size_t i = 0; i < ARRAY_SIZE(xattrs); i++) {
        const ssize_t len = lgetxattr(path, xattrs[i], value, sizeof(value));

        if (len >= 0) {
            strbuf_printf(
                &line, " %s=%" PRIx64, xattrs[i], digest_of(bytes_make(value, (size_t)len)));
        }
    }
    LIST_ADD(listing.lines, listing.n) = strbuf_take_cstr(&line);
    return 0;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* A line for each name, with its bytes and attributes. */
static char *list(const char *top, bool has_directories)
{
    struct strbuf all = {0};

    listing.has_directories = has_directories;
    assert_int_equal(nftw(top, list_entry, 16, FTW_PHYS), 0);
    if (listing.n > 0) {
        qsort((void *)listing.lines, listing.n, sizeof(*listing.lines), by_text);
    }
    for (size_t i = 0; i < listing.n; i++) {
        strbuf_printf(&all, "%s\n", listing.lines[i]);
        free(listing.lines[i]);
    }
    free((void *)TAKE_PTR(listing.lines));
    listing.n = 0;
    return strbuf_take_cstr(&all);
}

/* ---- the host ---- */

static void set_access_list(const char *path, const char *name)
{
    static const unsigned entries[][3] = {{ACL_USER_OBJ, 6, -1U}, {ACL_USER, 4, 1234},
        {ACL_GROUP_OBJ, 0, -1U}, {ACL_MASK, 4, -1U}, {ACL_OTHER, 0, -1U}};
    _cleanup_strbuf_ struct strbuf b = {0};

    enc_u32(&b, 2);
    for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
        enc_u32(&b, entries[i][0] | entries[i][1] << 16);
        enc_u32(&b, entries[i][2]);
    }
    assert_int_equal(setxattr(path, name, b.data, b.len, 0), 0);
}

static void make_original(struct world *w, const char *path, enum shape shape)
{
    static const mode_t modes[] = {0644, 0600, 04755, 02750};
    const struct bytes contents = pick_contents(w, shape);

    if (shape == LINK) {
        _cleanup_free_ char *target = xstrndup((const char *)contents.data, contents.len);

        assert_int_equal(symlink(target, path), 0);
        assert_int_equal(lchown(path, pick(w, 3), pick(w, 3)), 0);
        return;
    }
    assert_int_equal(file_write_at(AT_FDCWD, path, contents), 0);
    /* A mount point of another user does not get its set-id bits back. */
    assert_int_equal(chown(path, path == dests[MOUNTED] ? 0 : pick(w, 3), pick(w, 3)), 0);
    assert_int_equal(chmod(path, modes[pick(w, ARRAY_SIZE(modes))]), 0);
    if (pick(w, 2) == 0) {
        set_access_list(path, FILE_META_ACCESS_LIST);
    }
    if (pick(w, 2) == 0) { /* tmpfs has this kind since Linux 6.6 */
        (void)setxattr(path, "user.note", noise, 1 + pick(w, 50), 0);
    }
    if (pick(w, 2) == 0) {
        (void)setxattr(path, "security.ima", "\3signature", 10, 0);
    }
}

static void make_originals(struct world *w)
{
    assert_int_equal(mkdir(ETC "/www", 0755), 0);
    assert_int_equal(mkdir(ETC "/www/old", 0700), 0);
    for (size_t i = 0; i < FILES; i++) {
        const bool is_needed = i == MOUNTED || strstr(dests[i], "/old/") != NULL;
        const enum shape shape = is_needed ? REGULAR : pick(w, LINK + 1);

        if (shape != MISSING && strstr(dests[i], "/new/") == NULL) {
            make_original(w, dests[i], shape);
        }
    }
    assert_int_equal(mount(dests[MOUNTED], dests[MOUNTED], NULL, MS_BIND, NULL), 0);
    set_access_list(ETC, "system.posix_acl_default"); /* a restored file must not inherit it */
    w->originals = list(ETC, false);
}

static struct version pick_version(struct world *w, int64_t revision)
{
    struct version v = {.revision = revision};

    for (size_t i = 0; i < FILES; i++) {
        if (i >= FIRST_OF_TREE) {
            v.shapes[i] = pick(w, 3) > 0 ? REGULAR : MISSING;
        } else {
            v.shapes[i] = i == MOUNTED ? REGULAR : REGULAR + pick(w, 3);
        }
        v.contents[i] = pick_contents(w, v.shapes[i]);
        v.modes[i] = pick(w, 3) == 0 ? 0640 : (mode_t)-1;
    }
    return v;
}

/* ---- changes ---- */

/* Without a version, the service gives up all its files. */
static struct change make_change(const struct world *w, const struct version *v)
{
    static char name[] = "web", tree_name[] = "www", index[] = ETC "/www/index";
    static char top[] = ETC "/www/", *reload[] = {name, NULL};
    static struct service_file tree = {.kind = FILE_COPY,
        .name = tree_name,
        .tree = tree_name,
        .tree_dest = top,
        .dest = index,
        .dirs.from = sizeof(ETC "/www") - 1};
    static const struct service web = {
        .name = name, .group = name, .files = &tree, .n_files = 1, .reload.argv = reload};
    static const struct service_file *const sets[] = {&tree};
    const struct file_attrs unset = {(mode_t)-1, (uid_t)-1, (gid_t)-1};
    struct change c = {.dir = &w->dir,
        .s = &web,
        .files = xcalloc(FILES, sizeof(*c.files)),
        .revision = v != NULL ? v->revision : 9,
        .checkpoint = w->checkpoint,
        .is_retired = v == NULL,
        .paths = {wanted_paths_new(), .sets = sets, .n_sets = v != NULL ? 1 : 0}};

    for (size_t i = 0; v == NULL && i < FILES; i++) {
        _cleanup_free_ char *line = xasprintf("file %s", dests[i]);

        wanted_paths_add_given_up(c.paths.wanted, name, bytes_str(line), "");
    }
    for (size_t i = 0; v != NULL && i < FILES; i++) {
        if (v->shapes[i] != MISSING) {
            c.files[c.n++] = (struct change_file){.dest = dests[i],
                .section = i >= FIRST_OF_TREE ? top : dests[i],
                .set = i >= FIRST_OF_TREE ? tree_name : NULL,
                .contents = v->contents[i],
                .attrs = {v->shapes[i] == LINK ? PLACE_LINK_MODE : v->modes[i], unset.uid,
                    unset.gid},
                .dirs.attrs = unset,
                .makes_dir = true,
                .is_plain = true,
                .is_absent = v->shapes[i] == ABSENT};
        }
    }
    return c;
}

/* Returns whether each step has succeeded. */
static bool run_change(const struct world *w, const struct version *v, bool is_accepted)
{
    _cleanup_(change_deinit) struct change c = make_change(w, v);
    const int rc = change_stage(&c, NULL);

    if (rc != CHANGE_DIFFERS || change_swap(&c, NULL) < 0) {
        return rc == CHANGE_SAME;
    }
    if (is_accepted) {
        return change_accept(&c, NULL) == 0;
    }
    return change_restore(&c, NULL) == 0 && change_refuse(&c, NULL) == 0;
}

static const struct version *last_version(const struct world *w, enum ending ending)
{
    return ending == REVERT ? NULL : &w->second;
}

/* Two changes behind a checkpoint, as when a live key moves in a bake. Returns as run_change. */
static bool run_behind_checkpoint(struct world w, enum ending ending)
{
    _cleanup_(checkpoint_close) struct checkpoint p = {.dir = &w.dir, .service = "web"};
    _cleanup_(change_deinit) struct change undone = make_change(&w, NULL);

    w.checkpoint = &p;
    if (!run_change(&w, ending == UNDO_REVERT ? NULL : &w.between, true)) {
        return false;
    }
    if (ending != UNDO_REVERT && !run_change(&w, &w.second, true)) {
        return false;
    }
    if (ending == COMMIT) {
        return checkpoint_commit(&p, 3, NULL) == 0;
    }
    checkpoint_close(&p);
    return change_undo(&undone, NULL) == 0 && change_undo_finish(&undone, NULL) == 0;
}

static void set_up(struct world *w, uint64_t seed)
{
    *w = (struct world){.chance = seed};
    assert_int_equal(mount("files", ETC, "tmpfs", 0, "size=400k,mode=755"), 0);
    assert_int_equal(mount("state", STATE, "tmpfs", 0, "size=800k,mode=700"), 0);
    state_dir_init(&w->dir, STATE);
    assert_int_equal(state_dir_open(&w->dir, NULL), 0);
    assert_int_equal(record_store_open(&w->dir, NULL), 0);
    make_originals(w);
    w->first = pick_version(w, 1);
    w->second = pick_version(w, 2);
    w->between = pick_version(w, 2);
}

static void tear_down(struct world *w)
{
    record_store_close(&w->dir);
    state_dir_close(&w->dir);
    free(w->originals);
    assert_int_equal(umount2(ETC, MNT_DETACH), 0);
    assert_int_equal(umount2(STATE, MNT_DETACH), 0);
}

/* ---- faults ---- */

static bool writes(const struct __ptrace_syscall_info *call)
{
    static const uint64_t writers[] = {
        SYS_write, SYS_linkat, SYS_symlinkat, SYS_unlinkat, SYS_mkdirat, SYS_fchmod, SYS_fsetxattr,
        SYS_ftruncate, SYS_fallocate, SYS_renameat2, SYS_exit_group,
#ifdef SYS_renameat
        SYS_renameat
#endif
    };

    if (call->op != PTRACE_SYSCALL_INFO_ENTRY) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(writers); i++) {
        if (call->entry.nr == writers[i]) {
            return true;
        }
    }
    return false;
}

/* Returns false if the child has ended. */
static bool run_to_next_write(pid_t pid)
{
    struct __ptrace_syscall_info call = {0};
    int status;

    while (!writes(&call)) {
        assert_int_equal(ptrace(PTRACE_SYSCALL, pid, NULL, NULL), 0);
        assert_int_equal(waitpid(pid, &status, 0), pid);
        if (!WIFSTOPPED(status)) {
            assert_true(WIFEXITED(status));
            return false;
        }
        assert_true(ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof(call), &call) > 0);
    }
    return true;
}

static void fill(const char *path)
{
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    while (write(fd, noise, sizeof(noise)) > 0) {}
    assert_int_equal(errno, ENOSPC);
}

static pid_t start_child(const struct world *w, enum ending ending)
{
    const pid_t pid = fork();
    int status;

    assert_true(pid >= 0);
    if (pid == 0) {
        (void)ptrace(PTRACE_TRACEME, 0, NULL, NULL);
        (void)raise(SIGSTOP);
        if (ending >= COMMIT) {
            _exit(run_behind_checkpoint(*w, ending) ? 0 : 1);
        }
        _exit(run_change(w, last_version(w, ending), ending != REFUSE) ? 0 : 1);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(ptrace(PTRACE_SETOPTIONS, pid, NULL, PTRACE_O_TRACESYSGOOD), 0);
    return pid;
}

/* Returns false if the change has fewer steps. */
static bool run_with_fault(
    const struct world *w, enum ending ending, enum fault fault, unsigned step)
{
    const pid_t pid = start_child(w, ending);
    int status;

    for (unsigned i = 0; i <= step; i++) {
        if (!run_to_next_write(pid)) {
            return false;
        }
    }
    if (fault == KILL) {
        assert_int_equal(kill(pid, SIGKILL), 0);
    } else {
        fill(fault == FILL_FILES ? ETC "/filler" : STATE "/filler");
        assert_int_equal(ptrace(PTRACE_DETACH, pid, NULL, NULL), 0);
    }
    while (waitpid(pid, &status, 0) == pid && WIFSTOPPED(status)) {}
    assert_true(fault == KILL || WIFEXITED(status));
    return true;
}

/* ---- judging ---- */

struct expected {
    char *before, *swapped, *after; /* listings */
    char *where;                    /* for messages */
};

static void assert_each_file_is_whole(const struct expected *e)
{
    _cleanup_free_ char *found = list(ETC, false);

    for (struct bytes rest = bytes_str(found); rest.len > 0;) {
        const struct bytes text = bytes_cut(&rest, '\n');
        _cleanup_free_ char *line = xasprintf("%.*s\n", (int)text.len, (const char *)text.data);

        if (strstr(e->before, line) == NULL && strstr(e->swapped, line) == NULL) {
            fail_msg("%s: neither old nor new: %s", e->where, line);
        }
    }
}

static void assert_next_start_is_clean(struct world *w, const struct expected *e)
{
    _cleanup_free_ char *found = NULL, *logs = NULL;

    record_store_close(&w->dir);
    assert_int_equal(record_store_open(&w->dir, NULL), 0);
    change_recover_all(&w->dir, (struct texts){0});
    found = list(ETC, true);
    logs = list(STATE "/undo", true);
    if (strcmp(found, e->before) != 0 && strcmp(found, e->after) != 0) {
        fail_msg("%s: found\n%sbefore\n%safter\n%s", e->where, found, e->before, e->after);
    }
    assert_string_equal(logs, "");
}

static void assert_revert_brings_the_originals(const struct world *w, const struct expected *e)
{
    _cleanup_free_ char *found = NULL;

    assert_true(run_change(w, NULL, true));
    found = list(ETC, false);
    if (strcmp(found, w->originals) != 0) {
        fail_msg("%s: the revert gives\n%sin place of\n%s", e->where, found, w->originals);
    }
}

static void begin(struct world *w, uint64_t seed)
{
    set_up(w, seed);
    if (seed % 4 != 0) { /* else the change under test takes the originals over */
        assert_true(run_change(w, &w->first, true));
    }
}

static struct expected run_without_fault(uint64_t seed, enum ending ending)
{
    struct expected e = {0};
    struct world w;

    begin(&w, seed);
    e.before = list(ETC, true);
    assert_true(ending >= COMMIT ? run_behind_checkpoint(w, ending)
                                 : run_change(&w, last_version(&w, ending), true));
    e.swapped = list(ETC, true);
    e.after = xstrdup(ending == REFUSE || ending >= UNDO ? e.before : e.swapped);
    tear_down(&w);
    return e;
}

static bool try_fault(
    uint64_t seed, enum ending ending, enum fault fault, unsigned step, struct expected *e)
{
    struct world w;
    bool is_reached;

    free(e->where);
    e->where =
        xasprintf("seed %" PRIu64 ", ending %d, fault %d, step %u", seed, ending, fault, step);
    begin(&w, seed);
    is_reached = run_with_fault(&w, ending, fault, step);
    if (fault != KILL && ending < COMMIT) {
        assert_each_file_is_whole(e);
    }
    if (fault != KILL) {
        (void)unlink(fault == FILL_FILES ? ETC "/filler" : STATE "/filler");
    }
    assert_next_start_is_clean(&w, e);
    assert_revert_brings_the_originals(&w, e);
    tear_down(&w);
    return is_reached;
}

/* NOLINTNEXTLINE(bugprone-reserved-identifier) */
const char *__asan_default_options(void);

/* A large quarantine of the sanitizer makes each fork slower. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier) */
const char *__asan_default_options(void)
{
    return "quarantine_size_mb=1";
}

/* A tracer and its child take turns at each system call, which is far quicker on a single CPU. */
static void stay_on_this_cpu(void)
{
    cpu_set_t cpus;

    CPU_ZERO(&cpus);
    CPU_SET((size_t)sched_getcpu(), &cpus);
    (void)sched_setaffinity(0, sizeof(cpus), &cpus);
}

static void enter_private_mounts(void)
{
    uint64_t chance = 1;

    log_set_level(LOG_LEVEL_ERROR);
    SKIP_IF_EMULATED("qemu has no ptrace");
    if (geteuid() != 0 || unshare(CLONE_NEWNS) < 0) {
        SKIP("needs the permission to mount");
    }
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("top", "/mnt", "tmpfs", 0, "mode=755"), 0);
    assert_int_equal(mkdir(ETC, 0755), 0);
    assert_int_equal(mkdir(STATE, 0700), 0);
    for (size_t i = 0; i < sizeof(noise); i++) {
        noise[i] = (char)('a' + splitmix_next(&chance) % 26);
    }
}

#ifndef STRIDE
#define STRIDE 1 /* the quick level tries only some of the steps */
#endif

static void try_all_steps(enum ending ending, uint64_t first_seed)
{
    const char *wanted = getenv("DECREE_SEEDS");
    const uint64_t n_seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : 1;

    enter_private_mounts();
    stay_on_this_cpu();
    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++) {
        struct expected e = run_without_fault(seed, ending);

        for (enum fault fault = KILL; fault < NO_FAULT; fault++) {
            unsigned step = 0;

            while (try_fault(seed, ending, fault, step, &e)) {
                step += STRIDE;
            }
            assert_true(step > 20 || strcmp(e.before, e.swapped) == 0);
        }
        free(e.before);
        free(e.swapped);
        free(e.after);
        free(e.where);
    }
}

TEST(change_faults, takeover_of_originals_loses_nothing)
{
    try_all_steps(ACCEPT, 4);
}

TEST(change_faults, accepted_change_loses_nothing)
{
    try_all_steps(ACCEPT, 1001);
}

TEST(change_faults, refused_change_loses_nothing)
{
    try_all_steps(REFUSE, 2001);
}

TEST(change_faults, revert_loses_nothing)
{
    try_all_steps(REVERT, 3001);
}

TEST(change_faults, committed_checkpoint_loses_nothing)
{
    try_all_steps(COMMIT, 4000);
}

TEST(change_faults, rollback_to_a_checkpoint_loses_nothing)
{
    try_all_steps(UNDO, 5001);
}

TEST(change_faults, rollback_of_a_revert_keeps_the_originals)
{
    try_all_steps(UNDO_REVERT, 6001);
}

TEST_MAIN(UNIT(change_faults, committed_checkpoint_loses_nothing),
    UNIT(change_faults, rollback_to_a_checkpoint_loses_nothing),
    UNIT(change_faults, rollback_of_a_revert_keeps_the_originals),
    UNIT(change_faults, takeover_of_originals_loses_nothing),
    UNIT(change_faults, accepted_change_loses_nothing),
    UNIT(change_faults, refused_change_loses_nothing), UNIT(change_faults, revert_loses_nothing))
