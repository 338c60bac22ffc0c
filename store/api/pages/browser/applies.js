// ---- the applies of the site. The member judges them: see applies_page.h ----

const VERSIONS = SITE + "versions/", SITE_GROUPS = SITE + "groups/";
const PLAN_OPEN = "_decree/plan/open", PLAN_SILENCE_S = 10; // as in cli/plans/plan_queue.c
const NO_SITE = {entries: [], changedAt: new Map(), testers: new Set()};

const mayReadDiffs = () => may("read", below(VERSIONS));
const mayReadSite = () => mayReadDiffs() || may("read", below(SITE_HISTORY));
// The role _read gets the public twin of a key: see fleet/public_record.h.
const readableTwin = key => mayReadDiffs() ? key : SITE_HISTORY + key.slice(SITE.length);
const reportKey = (entry, part) => readableTwin(`${VERSIONS}reports/${String(entry.timeMs).padStart(13, "0")}/${part}`);

// A version, an apply without a write, or a restart.
function entryOf(e) {
  const r = e.record ?? {}, written = integerOf(r.version);
  return {id: String(integerOf(r.time_ms) || written), isWritten: written > 0, restarted: clip(textOf(r.restarted)),
    number: e.number, revision: e.revision, outcome: e.fate, hadTrouble: e.had_trouble, hidesNumber: e.hides_number, wayBack: e.way_back,
    timeMs: integerOf(r.time_ms), user: clip(textOf(r.user)), author: clip(textOf(r.author)),
    signer: clip(textOf(r.signer)), commit: clip(textOf(r.commit)), isUncommitted: r.uncommitted === true,
    stoppedBy: clip(textOf(r.stopped_by)), stoppedMs: integerOf(r.stopped_ms),
    message: clip(textOf(r.message)), changes: textsOf(r.changes), report: {rows: []}};
}

// A killed command has left its last report, but its hosts have rolled back by themselves since, and no further host
// has begun. A restart has no way back.
function resultIn(entry, result) {
  if (entry.restarted && result === "passed") return "restarted";
  if (entry.restarted && result === "back") return "called off"; // as release 0.9.0 has stored it
  if (entry.outcome !== "interrupted") return result;
  if (result === "waiting") return "untouched";
  return ["passed", "testing"].includes(result) ? "called off" : result;
}

// See fleet/apply_report.h.
async function readReport(entry) {
  const r = recordOf((await readKey(reportKey(entry, "hosts")))?.value);
  const rows = listOf(r.rows).map(row => ({step: clip(textOf(row?.step)), wave: integerOf(row?.wave),
    zone: clip(textOf(row?.zone)), result: clip(resultIn(entry, textOf(row?.result))), count: integerOf(row?.count),
    reason: clip([textOf(row?.service), textOf(row?.reason)].filter(Boolean).join(": ")),
    furtherLines: clip(textOf(row?.further_lines), 4 * LINE_BYTES_MAX), hosts: textOf(row?.hosts).split("\n").filter(Boolean)}));
  entry.report = {rows, phase: clip(textOf(r.phase)), bakeEndsMs: integerOf(r.bake_ends_ms), error: clip(textOf(r.error))};
}

// The plan of a killed command stays open until its lease ends, which takes minutes in a bake. Returns the seconds
// until then, or 0 while the command renews the lease.
async function readSilentPlan() {
  const lease = (await readIfAllowed(PLAN_OPEN, {keys_only: true}))?.lease;
  const reply = lease ? await call("v3/lease/timetolive", {ID: lease}, PULSE_MS).catch(() => ({})) : {}; // only a leader knows it
  return reply.grantedTTL - reply.TTL > PLAN_SILENCE_S ? Number(reply.TTL) : 0;
}

// The entries, the newest first. Only the live version and the entries after it have their reports.
async function readSite() {
  if (!mayReadSite()) return NO_SITE;
  const reply = await call("applies"), entries = reply.entries.map(entryOf);
  const [live, running, failed] = ["live", "running", "failed"].map(role => entries[reply.entries.findIndex(e => e[role])]);
  await Promise.all([live, running, failed].filter(Boolean).map(readReport));
  const testing = running?.number ? running.report.rows.filter(row =>
    row.step !== "witness" && ["testing", "passed"].includes(row.result)) : [];
  return {...NO_SITE, entries, live, running, failed, testers: new Set(testing.flatMap(row => row.hosts))};
}

// The same, with the revision of the last version of each group.
async function readSiteWithGroups() {
  const site = await readSite(), changedAt = new Map();
  const groups = readableTwin(SITE_GROUPS);
  const {kvs} = site.live ? await readAll(below(groups), {keys_only: mayReadDiffs()}) : {kvs: []};
  for (const kv of kvs) {
    const group = kv.key.slice(groups.length).match(/^([^/]+)\/(current|proof)$/)?.[1];
    // A twin that was written later has the revision of its original as its value.
    if (group) changedAt.set(group, Math.max(changedAt.get(group) ?? 0, Number(kv.value || kv.mod_revision)));
  }
  return {...site, changedAt};
}

// The newest version from which the host lacks nothing, if it is known.
function versionOfHost(site, host) {
  const needs = Math.max(0, ...host.groups.map(group => site.changedAt.get(group) ?? 0));
  return needs > 0 && site.entries.find(e => e.isWritten && (host.revision >= needs || host.revision >= e.revision));
}
