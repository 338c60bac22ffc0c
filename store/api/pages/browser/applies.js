// ---- the applies of the site, as in cli/fleet/site_state.c. base/keys/version_keys.h has the keys ----

const VERSIONS = SITE + "versions/", SITE_GROUPS = SITE + "groups/", PLAN_OPEN = "_decree/plan/open";
const NO_SITE = {entries: [], changedAt: new Map(), testers: new Set()};

const mayReadSite = () => may("read", below(VERSIONS));
const reportKey = (entry, part) => `${VERSIONS}reports/${String(entry.timeMs).padStart(13, "0")}/${part}`;

// A version, an apply without a write, or a restart.
function entryOf(kv) {
  const r = recordOf(kv.value), written = integerOf(r.version), restarted = clip(textOf(r.restarted));
  return {id: String(integerOf(r.time_ms) || written), isWritten: written > 0, restarted,
    number: restarted ? 0 : written || integerOf(r.after) + 1, revision: Number(kv.create_revision),
    timeMs: integerOf(r.time_ms), user: clip(textOf(r.user)), author: clip(textOf(r.author)),
    signer: clip(textOf(r.signer)), commit: clip(textOf(r.commit)), isUncommitted: r.uncommitted === true,
    message: clip(textOf(r.message)), changes: textsOf(r.changes),
    undone: integerOf(r.undone) || integerOf(r.left),
    outcome: clip(textOf(r.outcome)) || "unknown", isResolved: r.resolved === true, report: {rows: []}};
}

// See fleet/apply_report.h.
async function readReport(entry) {
  const r = recordOf((await readKey(reportKey(entry, "hosts")))?.value);
  const rows = listOf(r.rows).map(row => ({step: clip(textOf(row?.step)), wave: integerOf(row?.wave),
    zone: clip(textOf(row?.zone)), result: clip(textOf(row?.result)), count: integerOf(row?.count),
    reason: clip([textOf(row?.service), textOf(row?.reason)].filter(Boolean).join(": ")),
    hosts: textOf(row?.hosts).split("\n").filter(Boolean)}));
  entry.report = {rows, phase: clip(textOf(r.phase)), bakeEndsMs: integerOf(r.bake_ends_ms), error: clip(textOf(r.error))};
}

// The entries, the newest first. Only the live version and the entries after it have their reports.
async function readSite() {
  if (!mayReadSite()) return NO_SITE;
  const list = async name => (await readAll(below(VERSIONS + name))).kvs;
  const [plan, outcomes, ...lists] = await Promise.all([may("read", only(PLAN_OPEN)) && readKey(PLAN_OPEN),
    ...["outcomes/", "log/", "unwritten/", "restarts/"].map(list)]);
  const entries = lists.flat().map(entryOf).sort((a, b) => b.revision - a.revision);
  for (const kv of outcomes) {
    const entry = entries.find(e => e.isWritten && e.number === Number(kv.key.slice(-10)));
    if (entry) entry.outcome = clip(kv.value);
  }
  const live = entries.find(e => e.isWritten), later = entries.filter(e => e.revision > (live?.revision ?? 0));
  // People get the words of site_entry_fate and site_entry_hides_number.
  for (const entry of entries) {
    if (entry.outcome === "arrived") entry.outcome = entry === live ? "live" : "was live";
    if (entry.outcome === "refused") entry.outcome = "failed";
    if (entry.isWritten && entries.some(e => e.isWritten && e.undone === entry.number)) entry.outcome = "rolled back";
    entry.hidesNumber = !entry.isWritten && entry.number <= (live?.number ?? 0);
  }
  // An apply notes itself as interrupted before it calls a host, since it may be killed.
  const running = integerOf(recordOf(plan?.value).version) > 0 && later.find(e => e.outcome === "interrupted");
  const last = later.find(e => e !== running), failed = last?.outcome !== "restarted" && !last?.isResolved && last;
  if (running) running.outcome = "running";
  await Promise.all([live, running, failed].filter(Boolean).map(readReport));
  const testing = running?.number ? running.report.rows.filter(row =>
    row.step !== "witness" && ["testing", "passed"].includes(row.result)) : [];
  return {...NO_SITE, entries, live, running, failed, testers: new Set(testing.flatMap(row => row.hosts))};
}

// The same, with the revision of the last version of each group.
async function readSiteWithGroups() {
  const site = await readSite(), changedAt = new Map();
  const {kvs} = site.live ? await readAll(below(SITE_GROUPS), {keys_only: true}) : {kvs: []};
  for (const kv of kvs) {
    const group = kv.key.slice(SITE_GROUPS.length).match(/^([^/]+)\/(current|proof)$/)?.[1];
    if (group) changedAt.set(group, Math.max(changedAt.get(group) ?? 0, Number(kv.mod_revision)));
  }
  return {...site, changedAt};
}

// The newest version from which the host lacks nothing, if it is known.
function versionOfHost(site, host) {
  const needs = Math.max(0, ...host.groups.map(group => site.changedAt.get(group) ?? 0));
  return needs > 0 && site.entries.find(e => e.isWritten && (host.revision >= needs || host.revision >= e.revision));
}
