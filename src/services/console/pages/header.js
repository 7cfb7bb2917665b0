// Says in the header which cluster this is, so that nobody takes production for staging.
import { ask, h, redraw } from "./ui.js";

const place = document.getElementById("cluster");
let cluster = {}, view = "", turn = 0;

/**
 * Names the browser's tab.
 * @param {string} name of what is shown
 */
export function setTitle(name) {
  view = name;
  document.title = [view, cluster.name, "ottla"].filter(Boolean).join(" – ");
}

/** Apache Kafka does not tell its release, and the metadata version may be older than that. */
function version() {
  if (cluster.release) return `ottla ${cluster.release}`;
  return cluster.metadata_version && `metadata version ${cluster.metadata_version}`;
}

function draw() {
  redraw(place, h("b", { title: cluster.id && `Cluster id: ${cluster.id}` }, cluster.name ?? cluster.id), version() && h("span", { class: "tag" }, version()));
  setTitle(view);
}

/** While the cluster does not answer, the header keeps what it knows. */
export async function refreshHeader() {
  const mine = turn, answer = await ask("/api/cluster").catch(() => ({}));
  if (mine !== turn) return;

  Object.assign(cluster, answer);
  draw();
}

export function clearHeader() {
  turn++;
  cluster = {};
  draw();
}
