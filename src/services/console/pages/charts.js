// Line charts as SVG. A chart is a slider over time: the pointer or the arrow keys move a cursor, and the legend shows the values there.
// The charts of one `deck` share the cursor.
import { bytes, h, number, redraw } from "./ui.js";

const HEIGHT = 132, TOP = 14, BOTTOM = 20, LEFT = 68, RIGHT = 6, NEAR = 8; // pixels
const MINUTE = 60000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const TICKS = [1000, 5000, 15000, 30000, MINUTE, 2 * MINUTE, 5 * MINUTE, 15 * MINUTE, 30 * MINUTE, HOUR, 3 * HOUR, 6 * HOUR, 12 * HOUR, DAY, 2 * DAY, 7 * DAY, 14 * DAY];

// ---- units: how a value is written, and which values are round ----

const short = new Intl.NumberFormat(undefined, { notation: "compact", maximumSignificantDigits: 3 });
const rounded = (v) => (v < 1000 ? Number(v.toPrecision(3)).toString() : number(Math.round(v)));
const decimal = (v) => [1, 2, 4, 6, 8, 10].map((n) => n * 10 ** Math.floor(Math.log10(v))).find((n) => n >= v);
const binary = (v) => {
  const unit = 1024 ** Math.floor(Math.log(v) / Math.log(1024));
  return v / unit > 800 ? 1024 * unit : decimal(v / unit) * unit;
};
const size = (v) => bytes(v).replace(".0 ", " ");
const duration = (s) => (s < 120 ? `${rounded(s)} s` : s < 7200 ? `${rounded(s / 60)} min` : s < 172800 ? `${rounded(s / 3600)} h` : `${rounded(s / 86400)} d`);
const clockwise = (s) => [[86400, 2], [3600, 2], [60, 2], [1, 0]].filter(([unit, from]) => s > unit * from).map(([unit]) => decimal(s / unit) * unit)[0];

/** text(v); top(v): a round value that is at least v; least: the top of a chart that has only zeros. */
export const units = {
  count: { text: (v) => short.format(v), top: decimal, least: 2 },
  rate: { text: (v) => `${short.format(v)}/s`, top: decimal, least: 2 },
  size: { text: size, top: binary, least: 1024 },
  traffic: { text: (v) => `${size(v)}/s`, top: binary, least: 1024 },
  ms: { text: (v) => (v < 1000 ? `${rounded(v)} ms` : duration(v / 1000)), top: decimal, least: 0.1 },
  seconds: { text: duration, top: clockwise, least: 2 },
  cores: { text: (v) => `${Math.round(v * 1000) / 10} %`, top: decimal, least: 0.1 },
  percent: { text: (v) => `${rounded(v)} %`, top: () => 100, least: 100 },
};

// ---- times ----

const two = (n) => String(n).padStart(2, "0");
const isFar = (d) => Math.abs(d - Date.now()) > 366 * DAY;
const day = (d) => d.toLocaleDateString(undefined, { month: "short", day: "numeric", year: isFar(d) ? "numeric" : undefined });
const clock = (d, seconds) => `${two(d.getHours())}:${two(d.getMinutes())}${seconds ? `:${two(d.getSeconds())}` : ""}`;

/** In the reader's zone, as exact as a step of that length deserves. */
export const moment = (ms, step) => `${day(new Date(ms))}, ${clock(new Date(ms), step < MINUTE)}`;

/** [time, label] of round times in the reader's zone. */
function ticks(from, to, most) {
  const every = TICKS.find((t) => (to - from) / t <= most) ?? Math.ceil((to - from) / most / DAY) * DAY;
  const zone = (ms) => new Date(ms).getTimezoneOffset() * MINUTE;
  const found = [];
  for (let local = Math.ceil((from - zone(from)) / every) * every; local + zone(local) <= to; local += every) {
    const d = new Date(local + zone(local + zone(local)));
    found.push([d.getTime(), local % DAY ? clock(d, every < MINUTE) : day(d)]);
  }
  return found;
}

// ---- drawing ----

/** By the kind of an event. Where marks overlap, a later kind covers an earlier one. */
export const SYMBOLS = { rebalance: "◆", up: "▲", alert: "●", down: "▼" };

/** Like h(), for SVG. */
export function s(tag, props, ...children) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(props)) e.setAttribute(name, value);
  e.append(...children.flat());
  return e;
}

/** The stretches of a line between its gaps, each a list of [index, value]. */
function stretches(values) {
  const all = [];
  values.forEach((v, i) => {
    if (v === null) return;
    if (!i || values[i - 1] === null) all.push([]);
    all.at(-1).push([i, v]);
  });
  return all;
}

/** For those who do not see the line. */
function summary({ name, values }, unit) {
  const known = values.filter((v) => v !== null), gaps = stretches(values).length - 1;
  if (!known.length) return `${name}: no figures.`;
  const mean = known.reduce((a, b) => a + b) / known.length;
  return `${name}: lowest ${unit.text(Math.min(...known))}, mean ${unit.text(mean)}, highest ${unit.text(Math.max(...known))}${gaps ? `, ${gaps} ${gaps > 1 ? "gaps" : "gap"}` : ""}.`;
}

/**
 * Charts over the same time. zoom(from, to) is called when the reader has chosen a part of it. add(title, unit, nothing) gives {box, show(lines)};
 * a line is {name, values}, with null for a gap, and `nothing` is what a chart without values says. Call during(start, step, points) before show.
 * A line may have `atLeast`, with lower bounds for its gaps. showEvents([{ms, kind, text}]) marks moments in all charts.
 * Points at uneven distances also need their ascending times, as a fourth argument. Without `zoom`, no part can be chosen.
 */
export function deck(zoom) {
  const charts = [];
  let start = 0, step = 1, points = 1, uneven, events = [];
  let cursor = null, anchor = null; // times: where the reader points, and where a drag has begun
  const timeOf = (i) => uneven?.[i] ?? start + i * step;
  const indexOf = (ms) => Math.max(0, Math.min(points - 1, uneven?.findLastIndex((t) => t <= ms) ?? Math.floor((ms - start) / step)));
  const nearest = (ms) => indexOf(ms) + Number(2 * ms >= timeOf(indexOf(ms)) + timeOf(indexOf(ms) + 1));
  const span = () => timeOf(points - 1) - start || step;
  const point = (index) => {
    cursor = index === null ? null : timeOf(Math.max(0, Math.min(points - 1, index)));
    charts.forEach((c) => c.mark());
  };

  function add(title, unit, nothing = "No figures for this time") {
    const legend = h("ul", { class: "legend" }), when = h("time", { class: "quiet" });
    const lines = s("g", {}), marks = s("g", {}), svg = s("svg", { height: HEIGHT, width: "100%", "aria-hidden": "true" }, lines, marks);
    const plot = h("div", { class: "plot", role: "slider", tabindex: "0", "aria-label": title, "aria-valuemin": 0, "aria-valuenow": 0 }, svg);
    let shown = [], width = 0, top = 1, bottom = 0;
    const xAt = (ms) => Math.round((LEFT + ((width - LEFT - RIGHT) * (ms - start)) / span()) * 10) / 10;
    const x = (i) => xAt(timeOf(i));
    const y = (v) => Math.round((HEIGHT - BOTTOM - ((HEIGHT - BOTTOM - TOP) * (v - bottom)) / (top - bottom)) * 10) / 10;
    const under = (event) => nearest(start + ((event.clientX - svg.getBoundingClientRect().left - LEFT) / (width - LEFT - RIGHT)) * span());

    const tip = h("div", { class: "tip", hidden: true });
    const placed = () => events.filter((e) => e.ms >= start && e.ms <= timeOf(points - 1) + 2 * step).map((e) => ({ ...e, x: Math.min(xAt(e.ms), width - RIGHT) }));

    /** Events of one kind that would overlap share a mark. Rebalances can be many, so they get no line. An alert stands below the death that it follows. */
    const eventMarks = () => Object.entries(SYMBOLS).flatMap(([kind, symbol]) => {
      const places = new Map(placed().filter((e) => e.kind === kind).map((e) => [Math.round(e.x / NEAR), e.x]));
      return [...places.values()].map((at) => s("g", { class: `event ${kind}` },
        kind === "rebalance" ? [] : s("path", { d: `M${at} ${TOP}V${HEIGHT - BOTTOM}` }), s("text", { x: at, y: kind === "alert" ? TOP + 10 : TOP - 3, "text-anchor": "middle" }, symbol)));
    });

    /** What happened near the cursor, in a few lines. */
    function eventsAt(index) {
      const reach = Math.max(NEAR, (x(1) - x(0)) / 2);
      const texts = [...new Set(placed().filter((e) => Math.abs(e.x - x(index)) <= reach).map((e) => e.text))];
      return texts.length > 4 ? [...texts.slice(0, 3), `and ${texts.length - 3} more`] : texts;
    }

    function mark() {
      const at = cursor === null ? points - 1 : indexOf(cursor);
      const latest = (values) => values?.[at] ?? (cursor === null ? values?.[at - 1] : null) ?? null; // the last step may not be there yet
      const valueOf = (line) => latest(line.values);
      const text = (line, none) => {
        if (valueOf(line) !== null) return unit.text(valueOf(line));
        return latest(line.atLeast) ? `≥ ${unit.text(latest(line.atLeast))}` : none;
      };
      const happened = cursor === null ? [] : eventsAt(at);
      tip.hidden = !happened.length;
      redraw(tip, happened.map((sentence) => h("div", {}, sentence)));

      redraw(legend, shown.map((line, n) => h("li", { class: `c${n}` }, h("i"), h("span", { class: "quiet" }, line.name), " ", h("b", {}, text(line, "–")))));
      when.textContent = cursor === null ? "" : moment(timeOf(at), step);
      when.title = when.dateTime = new Date(timeOf(at)).toISOString();
      plot.ariaValueNow = at;
      plot.ariaValueText = `${moment(timeOf(at), step)}: ${shown.map((line) => `${line.name} ${text(line, "no figure")}`).join(", ")}${happened.map((e) => `. ${e}`).join("")}`;
      marks.replaceChildren();
      if (cursor === null || !width) return;
      const from = anchor === null ? at : indexOf(anchor);
      marks.append(s("rect", { class: "chosen", x: x(Math.min(from, at)), width: Math.abs(x(at) - x(from)), y: TOP, height: y(bottom) - TOP }),
        s("path", { class: "cursor", d: `M${x(at)} ${TOP}V${y(bottom)}` }),
        ...shown.flatMap((line, n) => (valueOf(line) === null ? [] : [s("circle", { class: `c${n}`, cx: x(at), cy: y(valueOf(line)), r: 3 })])));
    }

    function draw() {
      const known = shown.flatMap((line) => [...line.values, ...(line.atLeast ?? [])].filter((v) => v !== null));
      const highest = Math.max(unit.least, ...known), lowest = Math.min(0, ...known);
      const edge = unit.top(Math.max(highest, -lowest)); // with both signs, zero is in the middle
      top = highest && edge;
      bottom = lowest && -edge;
      const levels = known.length ? [bottom, (bottom + top) / 2, top].map((v) => [v, v ? unit.text(v) : "0"]) : [[0, ""]];
      plot.ariaValueMax = points - 1;
      plot.ariaDescription = `${shown.map((line) => summary(line, unit)).join(" ")} Arrow keys move through time${zoom ? ", and Enter zooms in" : ""}.`;
      const path = (run) => `M${run.map(([i, v]) => `${x(i)} ${y(v)}`).join("L")}`;
      const times = ticks(start, timeOf(points - 1), Math.max(2, Math.floor((width - LEFT) / (isFar(start) || isFar(timeOf(points - 1)) ? 100 : 70)))).map(([ms, label]) => [xAt(ms), label]);
      if (width) {
        lines.replaceChildren(
          ...levels.flatMap(([v, label]) => [s("path", { class: "level", d: `M${LEFT} ${Math.round(y(v)) + 0.5}H${width - RIGHT}` }), s("text", { x: LEFT - 8, y: y(v) + 4, "text-anchor": "end" }, label)]),
          ...times.filter(([at]) => at < width - 24).map(([at, label]) => s("text", { x: at, y: HEIGHT - 3, "text-anchor": "middle" }, label)),
          ...eventMarks(),
          ...shown.map(({ values, atLeast }, n) => s("g", { class: `c${n}` },
            atLeast ? s("path", { class: "at-least", d: stretches(atLeast.map((v) => v || null)).map(path).join("") }) : [],
            n || shown.length > 2 ? [] : s("path", { class: "area", d: stretches(values).map((run) => `${path(run)}V${y(0)}H${x(run[0][0])}Z`).join("") }),
            s("path", { class: "line", d: stretches(values).map(path).join("") }),
            stretches(values).filter((run) => run.length === 1).map(([[i, v]]) => s("circle", { cx: x(i), cy: y(v), r: 2.5 })))).reverse(),
          known.length ? "" : s("text", { x: (LEFT + width) / 2, y: HEIGHT / 2 - 4, "text-anchor": "middle" }, nothing));
      }
      mark();
    }

    plot.onpointermove = (event) => point(under(event));
    plot.onpointerleave = () => document.activeElement === plot || point(null);
    plot.onpointerdown = (event) => {
      point(under(event));
      if (event.pointerType === "touch" || event.button || !zoom) return; // a finger reads values
      anchor = cursor;
      plot.setPointerCapture(event.pointerId);
    };
    plot.onpointerup = plot.onpointercancel = (event) => {
      const from = anchor;
      anchor = null;
      if (event.type === "pointerup" && from !== null && Math.abs(x(indexOf(from)) - x(indexOf(cursor))) > 12) zoom(Math.min(from, cursor), Math.max(from, cursor) + step);
      point(cursor === null ? null : indexOf(cursor));
    };
    plot.onfocus = () => cursor === null && point(points - 1);
    plot.onblur = () => point(null);
    plot.onkeydown = (event) => {
      const at = cursor === null ? points - 1 : indexOf(cursor), far = Math.ceil(points / 10), near = (points * step) / 8;
      const to = { ArrowLeft: at - 1, ArrowDown: at - 1, ArrowRight: at + 1, ArrowUp: at + 1, PageDown: at - far, PageUp: at + far, Home: 0, End: points - 1 }[event.key];
      if (event.altKey || event.ctrlKey || event.metaKey || (to === undefined && !(zoom && event.key === "Enter"))) return;
      event.preventDefault();
      if (to === undefined) zoom(start + at * step - near, Math.min(start + at * step + near, start + points * step));
      else point(to);
    };
    new ResizeObserver(() => {
      width = plot.clientWidth;
      draw();
    }).observe(plot);
    charts.push({ mark, draw });
    const show = (next) => {
      shown = next;
      draw();
    };
    return { box: h("figure", { class: "card chart" }, h("figcaption", {}, h("b", {}, title), when), legend, plot, tip), show };
  }

  function showEvents(next) {
    events = next;
    charts.forEach((c) => c.draw());
  }

  return { add, showEvents, during: (...time) => ([start, step, points, uneven] = time) };
}
