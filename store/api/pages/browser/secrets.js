// ---- secrets, as in base/keys/secret_keys.c. tests/unit/cli/secret_masks.json tests both languages ----

const SECRET_MARKS = SITE + "secrets";
let marks = [];

// Call it after reading values and before showing them: a mark is older than its values.
async function readMarks() {
  const reply = await call("v3/kv/range", {key: btoa(SECRET_MARKS), serializable: true});
  marks = unpack(reply.kvs?.[0].value).split("\n").filter(Boolean);
}

const settingOf = key => key.replace(/^\/_(host|group)\/[^/]+/, "");
// The first and the last slash of a mark are optional.
const hasMark = (key, mark) => `${mark.startsWith("/") ? key : key.replace(/^\//, "")}/`.startsWith(mark);
const isMarked = key => marks.some(mark => hasMark(key, mark) || hasMark(settingOf(key), mark));
const isSecret = key => key.startsWith(SITE) ? key !== SECRET_MARKS && !key.startsWith(SITE_HISTORY)
  : key.startsWith(PLAN_SECRETS) || key.startsWith(ETCD_SECRETS) || isMarked(key);
// A private key is hidden, also if nobody has declared it. `decree page` removes it, and sets has_private_key.
const hasPrivateKey = value => /PRIVATE KEY-----([\r\n]|\\n)|PRIVATE KEY BLOCK-----|AGE-SECRET-KEY-1/.test(value ?? "");
const hasSecret = kv => isSecret(kv.key) || kv.has_private_key || hasPrivateKey(kv.value);
const mask = () => h("p.quiet", "(secret)");

// ---- the kept lines of an apply, as in cli/versions/site_diff.c. A key may have become a secret since ----

const ACTION_COLUMNS = 9; // before the key in a row

// The row of a list stands for all keys below it, in each layer.
function standsForMark(key, mark) {
  const setting = settingOf(key), marked = settingOf(mark.startsWith("/") ? mark : "/" + mark);
  return key !== "" && covers(setting, marked);
}

function maskDiff(diff) {
  const lines = [];
  let isMasked = false;
  for (const line of diff.split("\n").filter(Boolean)) {
    const rest = line.slice(ACTION_COLUMNS), key = rest.split("  ")[0], isRow = !line.startsWith(" ");
    // The whole rest counts too, since a key may have two blanks.
    if (isRow) isMasked = rest !== "" && (isMarked(rest) || isMarked(key + "/") || marks.some(mark => standsForMark(key, mark)));
    if (!isMasked) lines.push(line);
    else if (isRow) lines.push(`${line.slice(0, ACTION_COLUMNS)}${key}  (secret)`);
  }
  return lines;
}
