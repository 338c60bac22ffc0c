// ---- jobs: fleet/job_record.h has the keys, job_record.c the same rules ----

const JOBS = "_decree/locks/jobs/";
const JOB_TONES = {failed: "bad", lost: "bad", missed: "bad", overlong: "warn", running: "good", ok: "good",
  scheduled: "good", suspended: "warn"};
const JOB_STATES = Object.keys(JOB_TONES); // the worst first
const JOB_MISSED_MAX = 5;
const JOB_LATE_MS = 60000;
const JOB_KEYS_MAX = 5000;
const JOBS_PAUSE_MS = 10000; // no key changes when a slot is missed

function runStatus(run, isHeld, now) {
  const every = integerOf(run.every_ms), passed = now - integerOf(run.slot_ms);
  const missed = every > 0 && passed > every ? Math.floor(passed / every) - 1 : 0;
  const limit = "max_missed" in run ? integerOf(run.max_missed) : JOB_MISSED_MAX;
  const code = Math.max(integerOf(run.exit_code), integerOf(run.start_error));
  return {code, missed, state: code ? "failed"
    : "exit_code" in run ? (limit > 0 && missed >= limit ? "missed" : "ok")
    : !isHeld ? "lost" : now - integerOf(run.started_ms) > every ? "overlong" : "running"};
}

function jobStatus(schedule, run, isHeld, now) {
  const hasSlots = run && !("on" in run) && integerOf(run.started_ms) > integerOf(schedule.written_ms);
  if (!schedule.mode || hasSlots) return run && runStatus(run, isHeld, now);
  if (schedule.mode !== "active") return {state: schedule.mode};
  const next = integerOf(schedule.next_ms), status = run ? runStatus(run, isHeld, 0) : {state: "scheduled"};
  const lateState = {ok: "missed", scheduled: "missed", running: "overlong"}[status.state];
  const isOverdue = next > 0 && now - next > JOB_LATE_MS;
  return {...status, next, state: isOverdue && lateState ? lateState : status.state};
}

function jobRow({name, run, state, code, missed, next}) {
  return h("div.host", h("b", keyText(name)), h(`span.state.${JOB_TONES[state]}`, state), h("div.bar",
    run ? `${time(integerOf(run.started_ms))} on ${clip(textOf(run.host))}` : "no run yet",
    code > 0 && h("small", `exit code ${code}`), next > 0 && h("small", `next run due ${time(next)}`),
    missed > 0 && h("small", `no run in the last ${count(missed, "slot")}`),
    textOf(run?.output) && h("pre.note.bad.wide", clip(textOf(run.output), 2 * LINE_BYTES_MAX))));
}

// Shows nothing in a cluster without jobs.
function jobsPanel() {
  if (!may("read", below(JOBS))) return "";
  let timer;
  return new Panel(below(JOBS), async panel => {
    const {kvs} = await read(below(JOBS), {limit: JOB_KEYS_MAX});
    const tokens = new Set(kvs.map(kv => Number(kv.create_revision)));
    const values = new Map(kvs.map(kv => [kv.key.slice(JOBS.length), kv.value]));
    const names = new Set([...values.keys()].map(key => key.split("/")[0]));
    const jobs = [...names].map(name => {
      const newest = listOf(recordOf(values.get(`${name}/runs`) ?? ""))[0];
      const run = newest instanceof Object ? newest : null;
      const schedule = recordOf(values.get(`${name}/next`) ?? "");
      return {name, run, ...jobStatus(schedule, run, tokens.has(run?.token), Date.now())};
    }).filter(job => JOB_STATES.includes(job.state));
    clearTimeout(timer);
    timer = setTimeout(() => jobs.length && !document.hidden && panels.includes(panel) && panel.refresh(), JOBS_PAUSE_MS);
    return jobs.length > 0 && [h("h2", "Jobs"),
      card(firstOf(JOB_STATES.flatMap(state => jobs.filter(job => job.state === state)), ROWS, jobRow))];
  }).element;
}
