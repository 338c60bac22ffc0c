// ---- jobs: fleet/job_record.h has the keys, job_record.c the same rules ----

const JOBS = "_decree/locks/jobs/";
const JOB_TONES = {failed: "bad", lost: "bad", missed: "bad", overlong: "warn", running: "good", ok: "good"};
const JOB_STATES = Object.keys(JOB_TONES); // the worst first
const JOB_MISSED_MAX = 5;
const JOB_KEYS_MAX = 5000;
const JOBS_PAUSE_MS = 10000; // no key changes when a slot is missed

function jobStatus(run, isHeld, now) {
  const every = integerOf(run.every_ms), passed = now - integerOf(run.slot_ms);
  const missed = every > 0 && passed > every ? Math.floor(passed / every) - 1 : 0;
  const limit = "max_missed" in run ? integerOf(run.max_missed) : JOB_MISSED_MAX;
  const code = Math.max(integerOf(run.exit_code), integerOf(run.start_error));
  return {code, missed, state: code ? "failed"
    : "exit_code" in run ? (limit > 0 && missed >= limit ? "missed" : "ok")
    : !isHeld ? "lost" : now - integerOf(run.started_ms) > every ? "overlong" : "running"};
}

function jobRow({name, run, state, code, missed}) {
  return h("div.host", h("b", keyText(name)), h(`span.state.${JOB_TONES[state]}`, state), h("div.bar",
    `${time(integerOf(run.started_ms))} on ${clip(textOf(run.host))}`, code > 0 && h("small", `exit code ${code}`),
    missed > 0 && h("small", `no run in the last ${count(missed, "slot")}`),
    textOf(run.output) && h("pre.note.bad.wide", clip(textOf(run.output), 2 * LINE_BYTES_MAX))));
}

// Shows nothing in a cluster without jobs.
function jobsPanel() {
  if (!may("read", below(JOBS))) return "";
  let timer;
  return new Panel(below(JOBS), async panel => {
    const {kvs} = await read(below(JOBS), {limit: JOB_KEYS_MAX});
    const tokens = new Set(kvs.map(kv => Number(kv.create_revision)));
    const jobs = kvs.flatMap(kv => {
      const [name, kind] = kv.key.slice(JOBS.length).split("/");
      const run = kind === "runs" && listOf(recordOf(kv.value))[0];
      return run instanceof Object ? [{name, run, ...jobStatus(run, tokens.has(run.token), Date.now())}] : [];
    });
    clearTimeout(timer);
    timer = setTimeout(() => jobs.length && !document.hidden && panels.includes(panel) && panel.refresh(), JOBS_PAUSE_MS);
    return jobs.length > 0 && [h("h2", "Jobs"),
      card(firstOf(JOB_STATES.flatMap(state => jobs.filter(job => job.state === state)), ROWS, jobRow))];
  }).element;
}
