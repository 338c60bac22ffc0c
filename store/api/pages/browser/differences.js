// ---- differences ----

// The lengths of the equal start and of the equal end of two strings or arrays.
function equalEnds(a, b) {
  const most = Math.min(a.length, b.length);
  let start = 0, end = 0;
  while (start < most && a[start] === b[start]) start++;
  while (start + end < most && a.at(-1 - end) === b.at(-1 - end)) end++;
  return [start, end];
}

// Returns [{sign, line}], by the longest common subsequence.
function compareLines(before, after) {
  const [start, end] = equalEnds(before, after);
  const a = before.slice(start, before.length - end), b = after.slice(start, after.length - end);
  const signed = (sign, lines) => lines.map(line => ({sign, line}));
  const rows = signed(" ", before.slice(0, start));
  let i = 0, k = 0;
  if (a.length * b.length <= DIFF_CELLS_MAX) {
    const width = b.length + 1, common = new Uint16Array((a.length + 1) * width);
    const at = (x, y) => common[x * width + y];
    for (let x = a.length; x-- > 0;) {
      for (let y = b.length; y-- > 0;) {
        common[x * width + y] = a[x] === b[y] ? at(x + 1, y + 1) + 1 : Math.max(at(x + 1, y), at(x, y + 1));
      }
    }
    while (i < a.length && k < b.length) {
      const sign = a[i] === b[k] ? " " : at(i + 1, k) >= at(i, k + 1) ? "-" : "+";
      rows.push({sign, line: sign === "+" ? b[k] : a[i]});
      if (sign !== "+") i++;
      if (sign !== "-") k++;
    }
  }
  return rows.concat(signed("-", a.slice(i)), signed("+", b.slice(k)), signed(" ", before.slice(start + a.length)));
}

// Marks where a line differs from its other version, also far inside a long line.
function markChange(line, other) {
  let [from, to] = equalEnds(line, other);
  to = line.length - to;
  from = startOfCharacter(line, from);
  while (isInsideCharacter(line, to)) to++;
  const skipped = startOfCharacter(line, Math.max(0, from - LINE_BYTES_MAX / 4));
  return [skipped && "… ", readable(line.slice(skipped, from)), h("mark", clip(line.slice(from, to))),
    clip(line.slice(to), LINE_BYTES_MAX / 4)];
}

// before, after: bytes, or undefined where the key does not exist.
function difference(before, after) {
  if (before === after) return h("small", "No difference.");
  if (hasPrivateKey(before) || hasPrivateKey(after)) return mask();
  const values = [before, after].filter(value => value !== undefined);
  const linesOf = value => value === undefined ? []
    : values.some(isBinary) ? [value]
    : (values.every(v => v.endsWith("\n")) ? value.slice(0, -1) : value).split("\n");
  const rows = compareLines(linesOf(before), linesOf(after));
  const isShown = i => [-2, -1, 0, 1, 2].some(d => rows[i + d] && rows[i + d].sign !== " ");
  const lines = [];
  for (const [i, {sign, line}] of rows.entries()) {
    if (!isShown(i)) {
      if (i === 0 || isShown(i - 1)) lines.push(h("span.quiet", "…"));
    } else if (lines.length >= DIFF_LINES_MAX) {
      lines.push(h("span.warn", `${count(rows.length - i, "more line")} not shown`));
      break;
    } else {
      const other = rows[sign === "-" ? i + 1 : i - 1];
      const isPair = ["-+", "+-"].includes(sign + other?.sign);
      lines.push(h({" ": "span.quiet", "-": "del.bad", "+": "ins.good"}[sign],
        isPair ? markChange(line, other.line) : clip(line), "\n"));
    }
  }
  return h("pre.diff.scroll", lines);
}

const keyDifference = (key, before, after) => isSecret(key) ? mask() : difference(before, after);
