// ---- the site on the page: its summary, the list of its applies, and a single apply ----

const RESULT_TONES = {live: "good", "rolled back": "warn", arrived: "good", passed: "good", restarted: "good",
  failed: "bad", held: "bad",
  broken: "bad", running: "warn", testing: "warn", back: "warn", silent: "warn", paused: "warn", partial: "warn",
  timeout: "warn", interrupted: "warn", "called off": "warn"};
const ABSENCES = ["held", "broken", "silent", "paused"]; // the worst first
const STEP_NAMES = {plan: "Plan", canary: "Canaries", wave: "Wave", witness: "Witnesses", write: "After the write"};
const SUMMARY_CHIPS_MAX = 12;
const ACTION_COLUMNS = 9; // before the key in a line of cli/versions/site_diff.h

const toneOf = word => Object.hasOwn(RESULT_TONES, word) ? RESULT_TONES[word] : "quiet";
const wordOf = result => result === "back" ? "rolled back" : result === "arrived" ? "passed" : result; // as report_result_word
const stateOf = word => h(`span.state.${toneOf(word)}`, wordOf(word));
const titleOf = entry => entry.restarted ? `Restart of ${entry.restarted}`
  : entry.hidesNumber ? "Failed apply" : `Version ${entry.number}`;
const entryLink = entry => link(titleOf(entry), address("version", {id: entry.id}));

const originOf = ({user, author, signer, timeMs, commit, isUncommitted}) => h("small",
  [user ? `${user} (${author})` : author, signer && `signed by ${signer}`, timeMs && time(timeMs),
    commit && `commit ${commit.slice(0, 8)}${isUncommitted ? " with changes" : ""}`]
    .filter(Boolean).join(" · "));

function hostsWith(rows, result) {
  const all = rows.filter(row => row.result === result), total = all.reduce((sum, row) => sum + row.count, 0);
  const names = all.flatMap(row => row.hosts).slice(0, 3).map((name, i) => [i > 0 && ", ", hostLink(name)]);
  return total > 0 && [names, total > names.length && ` and ${number(total - names.length)} more`];
}

// Absent hosts may have caught up since, so they are history, and no warning.
function troubleOf({report: {rows, error}}) {
  const failure = rows.find(row => row.result === "failed");
  if (failure) return h("p.note.bad", "Failed on ", hostsWith(rows, "failed"), failure.reason && `: ${failure.reason}`);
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
      h(`p.note.${toneOf(row.result)}`, keyText(row.hosts[0] ?? ""), row.count > 1 && " and others", `: ${row.reason}`))));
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

const progressOf = ({report, restarted}) => h("p",
  report.phase && [`Now: ${report.phase}`, report.bakeEndsMs && `, until ${time(report.bakeEndsMs)}`, ". "],
  !restarted && "It is written only if its hosts pass.");

function entryRow(entry, site, ...more) {
  const note = entry === site.live ? entry.outcome !== "live" && "live" : entry.number && !entry.isWritten && "not written";
  return h("div.host.version", h("div", h("b", entryLink(entry)), note && [" ", h("small", note)]), stateOf(entry.outcome),
    h("div.stack", entry.message && h("p", entry.message), originOf(entry),
      entry === site.running ? progressOf(entry) : troubleOf(entry), more));
}

// Shows nothing in a cluster without a site.
const summaryPanel = () => !mayReadSite() ? notAllowed("Site", "the versions of the site") : new Panel(below("_decree/"), async () => {
  const site = await readSite(), {live, running, failed} = site, newest = running || failed;
  const waves = running ? running.report.rows.filter(row => row.step !== "plan") : [];
  const freeze = site.live && recordOf((await readKey(SITE + "freeze"))?.value);
  const isOver = integerOf(freeze?.until_ms) > 0 && freeze.until_ms <= Date.now();
  return site.entries.length > 0 && [h("div.bar", h("h2", "Site"), h("span.end", link("All versions", "#site"))),
    !isOver && h("p.note.warn", holdText("Frozen", freeze)),
    live && card([entryRow(live, site)]),
    newest && card([entryRow(newest, site), ...stepRows(waves, SUMMARY_CHIPS_MAX)])];
}).element;

function siteView() {
  if (!mayReadSite()) return [notAllowed("Site", "the versions of the site")];
  const changesOf = ({changes}) => changes.length && h("pre.quiet.scroll", changes.slice(0, ROWS).map(line => clip(line)).join("\n"));
  return [h("h1", "Site"), new Panel(below("_decree/"), async () => {
    const site = await readSite();
    await Promise.all(site.entries.filter(entry => entry.outcome === "failed").map(readReport));
    return card(site.entries.map(entry => entryRow(entry, site, changesOf(entry))),
      ["There is no site yet. Begin with: ", h("code", "decree apply DIRECTORY")]);
  }).element];
}

// ---- a single apply ----

// The lines that the apply has printed. A key may have become a secret since.
function diffOf(text) {
  const lines = [];
  let isMasked = false;
  for (const line of text.split("\n").filter(Boolean)) {
    const rest = line.slice(ACTION_COLUMNS), sign = line.match(/^ {4}([-+])/)?.[1];
    if (!line.startsWith(" ")) {
      isMasked = isSecret(rest) || isSecret(rest.split("  ")[0] + "/");
      lines.push(h("b", clip(isMasked ? `${line.slice(0, ACTION_COLUMNS)}${rest.split("  ")[0]}  (secret)` : line), "\n"));
    } else if (!isMasked) {
      lines.push(h({"-": "del.bad", "+": "ins.good"}[sign] ?? "span.quiet", clip(line.replace(/^ {4}[-+ ]?/, "")), "\n"));
    }
  }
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
  return [new Panel(below("_decree/"), async () => {
    const site = await readSite(), entry = site.entries.find(e => e.id === id);
    if (!entry) return card([], "The store no longer keeps this apply.");
    const [diff] = await Promise.all([mayReadDiffs() ? readKey(reportKey(entry, "diff")) : undefined, readReport(entry)]);
    await readMarks();
    const hasFailure = entry === site.failed && entry.report.rows.some(row => row.result === "failed");
    return [h("h1", titleOf(entry)),
      card([entryRow(entry, site, revertAdvice(entry, site),
        hasFailure && mayReadDiffs() && [h("p", "For the output of the failed command:"), h("pre.note", "decree why")])]),
      h("div.bar", h("h2", "Hosts")), card(stepRows(entry.report.rows, CHIPS_MAX), "No results are stored."),
      !entry.restarted && [h("div.bar", h("h2", "Changes")), diffOf(diff?.value ?? entry.changes.join("\n")),
        !mayReadDiffs() && h("small", "The lines of a change need the role _deploy.")]];
  }).element];
}
