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

const newestRun = runs => listOf(runs)[0] instanceof Object ? runs[0] : null;

// The jobs with hosts = all (fleet/job_host.h). Healthy hosts in the same state share a row.
function jobsOfHosts(values, now) {
  const rows = new Map();
  for (const [key, value] of values) {
    const [name, kind, host] = key.split("/");
    if (kind !== "hosts" || !host) continue;
    const record = recordOf(value), run = newestRun(record.runs);
    const status = jobStatus(record, run, record.holder > 0, now);
    const id = JOB_TONES[status?.state] === "good" ? `${name}/${status.state}` : key;
    const n = (rows.get(id)?.n ?? 0) + 1;
    rows.set(id, {name, run, ...status, n, host: n > 1 ? count(n, "host") : keyText(host)});
  }
  return [...rows.values()];
}

function jobRow({name, run, host = textOf(run?.host), state, code, missed, next}) {
  return h("div.host", h("b", keyText(name)), h(`span.state.${JOB_TONES[state]}`, state), h("div.bar",
    (run ? time(integerOf(run.started_ms)) : "no run yet") + (host && ` on ${clip(host)}`),
    code > 0 && h("small", `exit code ${code}`), next > 0 && h("small", `next run due ${time(next)}`),
    missed > 0 && h("small", `no run in the last ${count(missed, "slot")}`),
    textOf(run?.output) && h("pre.note.bad.wide", clip(textOf(run.output), 2 * LINE_BYTES_MAX))));
}

// Shows nothing in a cluster without jobs.
function jobsPanel() {
  if (!may("read", below(JOBS))) return "";
  return new Panel(below(JOBS), async panel => {
    const {kvs, more} = await read(below(JOBS), {limit: JOB_KEYS_MAX});
    const tokens = new Set(kvs.map(kv => Number(kv.create_revision)));
    const values = new Map(kvs.map(kv => [kv.key.slice(JOBS.length), kv.value]));
    const names = new Set([...values.keys()].map(key => key.split("/")[0]));
    const ofHosts = jobsOfHosts(values, Date.now());
    const jobs = [...names].map(name => {
      const run = newestRun(recordOf(values.get(`${name}/runs`) ?? ""));
      const schedule = recordOf(values.get(`${name}/next`) ?? "");
      if (schedule.mode !== "active" && ofHosts.some(job => job.name === name)) return {};
      return {name, run, ...jobStatus(schedule, run, tokens.has(run?.token), Date.now())};
    }).concat(ofHosts).filter(job => JOB_STATES.includes(job.state));
    if (jobs.length) panel.dueMs = Date.now() + JOBS_PAUSE_MS;
    return jobs.length > 0 && [h("h2", "Jobs"), more && h("p.note.warn", "The list is incomplete. For all jobs and hosts, run decree jobs."),
      card(firstOf(JOB_STATES.flatMap(state => jobs.filter(job => job.state === state)), ROWS, jobRow))];
  }).element;
}
