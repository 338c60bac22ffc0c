#include "unit.h"

#include <string.h>

#include "job.h"

struct letter {
    struct job job;
    char name;
    int steps;
};

static struct jobs jobs;
static char trace[32];

static bool write_letter(struct job *job)
{
    struct letter *l = container_of(job, struct letter, job);

    trace[strlen(trace)] = l->name;
    return --l->steps > 0;
}

static void begin(struct letter *letters, size_t n)
{
    jobs_init(&jobs);
    memset(trace, 0, sizeof(trace));
    for (size_t i = 0; i < n; i++) {
        job_init(&letters[i].job, write_letter);
        job_start(&jobs, &letters[i].job);
    }
}

TEST(job, steps_alternate_and_stop_at_the_deadline)
{
    struct letter l[] = {{.name = 'a', .steps = 3}, {.name = 'b', .steps = 2}, {.name = 'c'}};

    begin(l, 3);
    job_start(&jobs, &l[0].job);
    job_cancel(&l[2].job);
    assert_true(jobs_run(&jobs, 0));
    assert_string_equal(trace, "a");
    assert_false(jobs_run(&jobs, UINT64_MAX));
    assert_string_equal(trace, "ababa");
}

static bool write_and_defer(struct job *job)
{
    if (write_letter(job)) {
        job_defer(&jobs, job);
    }
    return false;
}

TEST(job, a_deferred_job_waits_for_the_next_run)
{
    struct letter l = {.name = 'a', .steps = 2};

    begin(&l, 1);
    l.job.step = write_and_defer;
    assert_true(jobs_run(&jobs, UINT64_MAX));
    assert_string_equal(trace, "a");
    assert_false(jobs_run(&jobs, UINT64_MAX));
    assert_string_equal(trace, "aa");
}

static void write_dot(struct list *item)
{
    assert_true(list_empty(item));
    trace[strlen(trace)] = '.';
}

TEST(job, a_list_has_the_share_of_one_job)
{
    struct letter l = {.name = 'a', .steps = 2};
    struct job_list list;
    struct list items[4];

    begin(&l, 1);
    job_list_init(&list, &jobs, write_dot);
    for (size_t i = 0; i < ARRAY_SIZE(items); i++) {
        list_init(&items[i]);
        job_list_add(&list, &items[i]);
    }
    list_del(&items[1]);
    assert_false(jobs_run(&jobs, UINT64_MAX));
    assert_string_equal(trace, "a.a..");
}

TEST_MAIN(UNIT(job, steps_alternate_and_stop_at_the_deadline),
    UNIT(job, a_deferred_job_waits_for_the_next_run), UNIT(job, a_list_has_the_share_of_one_job))
