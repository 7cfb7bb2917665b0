// When the cluster was last backed up, and where to. Only the store knows all its points, so the page has the commands that ask it.
import { live } from "./live.js";
import { ask, h, table, time } from "./ui.js";
import { duration } from "./why.js";

const HOUR_MS = 3600000;

/** Whoever may write the notes has chosen the URL, and the reader may paste it into a shell. */
const shellWord = (text) => (/^[\w/:.@+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** @param {{url: string}} backup */
function commands({ url }) {
  if (/[\p{Cc}\p{Cf}]/u.test(url)) return h("span", { class: "quiet" }, "The URL has invisible characters.");
  return ["list", "drill"].map((verb) => h("div", {}, h("code", {}, `ottla backup ${verb} --from ${shellWord(url)}`)));
}

export async function backups(left) {
  let limitMs = Infinity;
  const list = table("Backups", [
    { name: "Location", class: "name mono", sort: (b) => b.url, cell: (b) => b.url },
    { name: "Last restore point", class: "when wide", sort: (b) => b.time_ms, cell: (b) => time(b.time_ms) },
    { name: "Age", sort: (b) => b.age_ms, cell: (b) => [duration(Math.max(b.age_ms, 0) / 1000), b.age_ms > limitMs && h("span", { class: "tag warn" }, "overdue")] },
    { name: "List its points, or try a restore", class: "name wide", cell: commands },
  ], [], () => ["No backup of this cluster is known. Make one with ", h("code", {}, "ottla backup create --to URL"), "."]);

  await live(left, async () => {
    const [found, rules] = await Promise.all([ask("/api/backups"), ask("/api/alerts/rules").catch(() => [])]);
    limitMs = Number(rules.find((rule) => rule.rule === "BackupOld")?.settings.threshold ?? Infinity) * HOUR_MS;
    list.update(found);
  }, 15000);
  return h("section", {}, h("div", { class: "bar" }, h("h1", {}, "Backups")), list.box,
    h("p", { class: "quiet" }, "A backup is overdue after the threshold of the alert rule BackupOld."));
}
