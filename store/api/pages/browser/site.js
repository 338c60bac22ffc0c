// ---- the site on the page: its summary, the list of its applies, and a single apply ----

const RESULT_TONES = {live: "good", "rolled back": "warn", arrived: "good", passed: "good", restarted: "good",
  failed: "bad", held: "bad",
  broken: "bad", running: "warn", testing: "warn", back: "warn", silent: "warn", paused: "warn", partial: "warn",
  timeout: "warn", interrupted: "warn", "called off": "warn"};
const ABSENCES = ["held", "broken", "silent", "paused"]; // the worst first
const STEP_NAMES = {plan: "Plan", canary: "Canaries", wave: "Wave", witness: "Witnesses", write: "After the write"};
const SUMMARY_CHIPS_MAX = 12;

const toneOf = word => Object.hasOwn(RESULT_TONES, word) ? RESULT_TONES[word] : "quiet";
const wordOf = result => result === "back" ? "rolled back" : result === "arrived" ? "passed" : result; // as report_result_word
const stateOf = word => h(`span.state.${toneOf(word)}`, wordOf(word));
const titleOf = entry => entry.restarted ? `Restart of ${entry.restarted}`
  : entry.hidesNumber ? "Failed apply" : `Version ${entry.number}`;
const entryLink = entry => link(titleOf(entry), address("version", {id: entry.id}));

const originOf = ({user, author, signer, timeMs, commit, isUncommitted}) => h("small",
  [personOf(user, author), signer && `signed by ${signer}`, timeMs && time(timeMs),
    commit && `commit ${commit.slice(0, 8)}${isUncommitted ? " with changes" : ""}`]
    .filter(Boolean).join(" · "));

function hostsWith(rows, result) {
  const all = rows.filter(row => row.result === result), total = all.reduce((sum, row) => sum + row.count, 0);
  const names = all.flatMap(row => row.hosts).slice(0, 3).map((name, i) => [i > 0 && ", ", hostLink(name)]);
  return total > 0 && [names, total > names.length && ` and ${number(total - names.length)} more`];
}

const reasonOf = row => [`: ${row.reason}`, row.furtherLines && h("code.lines.scroll", row.furtherLines)];

// Absent hosts may have caught up since, so they are history, and no warning.
function troubleOf({report: {rows, error}, stoppedBy, stoppedMs}) {
  const failure = rows.find(row => row.result === "failed");
  if (failure) return h("p.note.bad", "Failed on ", hostsWith(rows, "failed"), failure.reason && reasonOf(failure));
  if (stoppedBy) return h("p.note.warn", `Stopped by a rollback of ${stoppedBy} at ${time(stoppedMs)}`);
  if (error) return h("p.note.bad", error);
  const absences = ABSENCES.filter(result => hostsWith(rows, result));
  return absences.length > 0 && h("small", "During the apply, ",
    absences.map((result, i) => [i > 0 && "; ", `${result}: `, hostsWith(rows, result)]));
}

function stepRow(rows, chipsMax) {
  const [{step, wave, zone}] = rows;
  const name = Object.hasOwn(STEP_NAMES, step) ? STEP_NAMES[step] : step;
  const chipsOf = row => {
    const shown = row.hosts.slice(0, chipsMax);
    return [shown.map(host => chip(host, toneOf(row.result), wordOf(row.result))),
      row.count > shown.length && h("small", `and ${number(row.count - shown.length)} more ${wordOf(row.result)}`)];
  };
  return h("div.step", h("div", step === "wave" && !wave ? "Other hosts" : name, wave && ` ${wave}`, zone && h("small", ` ${zone}`)),
    h("div.stack", h("div.bar", rows.map(chipsOf)), rows.filter(row => row.reason).slice(0, ROWS).map(row =>
      h(`p.note.${toneOf(row.result)}`, keyText(row.hosts[0] ?? ""), row.count > 1 && " and others", reasonOf(row)))));
}

// A row for the canaries, and for each wave.
function stepRows(reportRows, chipsMax) {
  const steps = new Map();
  for (const row of reportRows) {
    const id = `${row.step} ${row.wave}`;
    steps.set(id, [...steps.get(id) ?? [], row]);
  }
  return firstOf([...steps.values()], ROWS, rows => stepRow(rows, chipsMax));
}

function progressOf({report, restarted, silentPlanS}) {
  if (silentPlanS > 0) {
    return h("p.note.warn", "Its command is silent: it was killed, or has lost the store. Unless the command returns, ",
      restarted ? `the restart ends in ${silentPlanS} s.`
        : [`the hosts roll back in ${silentPlanS} s. To end that wait: `, h("code", "decree rollback")]);
  }
  return h("p", report.phase && [`Now: ${report.phase}`, report.bakeEndsMs && `, until ${time(report.bakeEndsMs)}`, ". "],
    !restarted && "It is written only if its hosts pass.");
}

// No key changes when a command dies, so the panel asks again while an apply runs.
async function readSiteFor(panel) {
  const site = await readSite();
  if (site.running) {
    site.running.silentPlanS = await readSilentPlan();
    panel.dueMs = Date.now() + PULSE_MS;
  }
  return site;
}

// After a failed restart, the operator must know which hosts run the new program.
const restartedHostsOf = ({restarted, outcome, report: {rows}}) => restarted && outcome !== "restarted" && rows.length > 0 &&
  h("p", hostsWith(rows, "restarted") ? ["Restarted without a failure: ", hostsWith(rows, "restarted")] : "No host has restarted without a failure.");

function entryRow(entry, site, ...more) {
  const note = entry === site.live ? entry.outcome !== "live" && "live" : entry.number && !entry.isWritten && "not written";
  const isSilent = entry.silentPlanS > 0;
  return h("div.host.version", h("div", h("b", entryLink(entry)), note && [" ", h("small", note)]), stateOf(isSilent ? "silent" : entry.outcome),
    h("div.stack", entry.message && h("p", entry.message), originOf(entry),
      entry === site.running ? progressOf(entry) : [troubleOf(entry), restartedHostsOf(entry)], more));
}

// Shows nothing in a cluster without a site.
const summaryPanel = () => !mayReadSite() ? notAllowed("Site", "the versions of the site") : new Panel(below("_decree/"), async panel => {
  const site = await readSiteFor(panel), {live, running, failed} = site, newest = running || failed;
  const waves = running ? running.report.rows.filter(row => row.step !== "plan") : [];
  const freeze = site.live && recordOf((await readKey(SITE + "freeze"))?.value);
  const thawsMs = integerOf(freeze?.until_ms) || Infinity, isOver = thawsMs <= Date.now();
  if (!isOver) panel.dueMs = Math.min(panel.dueMs, thawsMs);
  return site.entries.length > 0 && [h("div.bar", h("h2", "Site"), h("span.end", link("All versions", "#site"))),
    !isOver && h("p.note.warn", holdText("Frozen", freeze)),
    live && card([entryRow(live, site)]),
    newest && card([entryRow(newest, site), ...stepRows(waves, SUMMARY_CHIPS_MAX)])];
}).element;

function siteView() {
  if (!mayReadSite()) return [notAllowed("Site", "the versions of the site")];
  const changesOf = ({changes}) => changes.length && h("pre.quiet.scroll", changes.slice(0, ROWS).map(line => clip(line)).join("\n"));
  return [h("h1", "Site"), new Panel(below("_decree/"), async panel => {
    const site = await readSiteFor(panel);
    await Promise.all(site.entries.filter(entry => entry.hadTrouble).map(readReport));
    return card(site.entries.map(entry => entryRow(entry, site, changesOf(entry))),
      ["There is no site yet. Begin with: ", h("code", "decree apply DIRECTORY")]);
  }).element];
}

// ---- a single apply ----

// The lines that the apply has printed.
function diffOf(text) {
  const lines = maskDiff(text).map(line => {
    if (!line.startsWith(" ")) return h("b", clip(line), "\n");
    const sign = line.match(/^ {4}([-+])/)?.[1];
    return h({"-": "del.bad", "+": "ins.good"}[sign] ?? "span.quiet", clip(line.replace(/^ {4}[-+ ]?/, "")), "\n");
  });
  return lines.length ? h("pre.diff", lines) : h("p.quiet", "No file and no value changes.");
}

const revertCommand = number => h("pre.note", `decree rollback ${number}`.trim());

function revertAdvice(entry, {live, running}) {
  if (entry === running && entry.number) return [h("p", "To stop it, and roll its hosts back:"), revertCommand("")];
  if (!entry.isWritten) return [];
  if (entry.outcome === "rolled back") return [h("p", "This version was rolled back. To deploy it again:"), revertCommand(entry.number)];
  if (entry !== live) return entry.outcome === "was live" ? [h("p", "To go back to this version:"), revertCommand(entry.number)] : [];
  return entry.wayBack ? [h("p", "To go back from it to the last version that worked:"), revertCommand(entry.wayBack)] : [];
}

function versionView({id = ""}) {
  if (!mayReadSite()) return [notAllowed("Site", "the versions of the site")];
  return [new Panel(below("_decree/"), async panel => {
    const site = await readSiteFor(panel), entry = site.entries.find(e => e.id === id);
    if (!entry) return card([], "The store no longer keeps this apply.");
    const [diff] = await Promise.all([mayReadDiffs() ? readKey(reportKey(entry, "diff")) : undefined, readReport(entry)]);
    await readMarks();
    const hasFailure = entry === site.failed && entry.report.rows.some(row => row.result === "failed");
    return [h("h1", titleOf(entry)),
      card([entryRow(entry, site, revertAdvice(entry, site),
        hasFailure && [h("p", "For the whole output of the failed command", mayReadDiffs() ? ":" : ", a user with the role _deploy runs:"),
          h("pre.note", "decree why")])]),
      h("div.bar", h("h2", "Hosts")), card(stepRows(entry.report.rows, CHIPS_MAX), "No results are stored."),
      !entry.restarted && [h("div.bar", h("h2", "Changes")), diffOf(diff?.value ?? entry.changes.join("\n")),
        !mayReadDiffs() && h("small", "The lines of a change need the role _deploy.")]];
  }).element];
}
