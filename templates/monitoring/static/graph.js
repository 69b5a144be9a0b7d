// Managed by primetime (roles/monitoring); edits are lost
// Draws one graph with D3, which Debian's Prometheus brings. The legend has each line's newest value and its peak,
// or its value under the pointer.

import { paint } from "./colours.js";
import { clock, exactClock, quantity } from "./format.js";
import { Series } from "./series.js";
import { WorstHosts } from "./worst-hosts.js";

const NAMED = 6; // Further lines are grey. The pointer names the nearest of them.

/** The usual reason for an empty graph. A metric's name has an underscore, and no parenthesis follows it. */
function lacksSamples(expression) {
  const [metric] = expression.replace(/'[^']*'|"[^"]*"/g, "").match(/\b\w+_\w+\b(?!\s*\()/) ?? ["its metric"];
  return `No host has reported ${metric} in this time. The page Daemons lists those that do not answer.`;
}

export class Graph {
  constructor(section, byHost) {
    const { expr, hosts, unit, line, whyEmpty } = section.dataset;
    this.whyEmpty = whyEmpty ?? lacksSamples(hosts);
    this.unit = unit;
    this.pattern = line;
    this.isLowBad = expr.startsWith("label_replace(min "); // page.lib's summary "lowest"
    this.series = new Series(byHost ? hosts : expr, this.isLowBad);
    this.worstHosts = byHost || hosts === expr ? undefined : new WorstHosts(hosts, this.series);
    this.svg = d3.select(section).append("svg").attr("role", "img").attr("aria-label", section.textContent.trim());
    this.yAxis = this.svg.append("g").attr("class", "values");
    this.xAxis = this.svg.append("g").attr("class", "times");
    this.paths = this.svg.append("g");
    this.cursor = this.svg.append("line").attr("class", "cursor");
    this.legend = d3.select(section).append("p").attr("class", "legend");
    this.svg.on("mousemove", () => this.#point(d3.mouse(this.svg.node())));
    this.svg.on("mouseleave", () => this.#point(undefined));
  }

  async update(range, scrapeS) {
    try {
      await this.series.update(range, scrapeS);
      await this.worstHosts?.update(scrapeS);
      this.problem = "";
    } catch (error) {
      this.problem = `This graph is not up to date: ${error.message}`;
    }
    this.range = range;
    this.draw();
  }

  draw() {
    if (!this.range) return;
    const { width, height } = this.svg.node().getBoundingClientRect();
    const em = parseFloat(getComputedStyle(this.svg.node()).fontSize);
    const left = 4.6 * em;
    const bottom = height - 1.6 * em;
    this.lines = this.#visibleLines();
    const top = this.#top();
    const floor = Math.min(0, d3.min(this.lines, (line) => line.lowest) ?? 0);
    const x = d3.time.scale().domain([this.range.start * 1000, this.range.end * 1000]).range([left, width]);
    const y = d3.scale.linear().domain([floor, top]).nice(3).range([bottom, em / 2]).clamp(true);
    const isShort = this.range.end - this.range.start < 300;
    const isLong = this.range.end - this.range.start > 86400;
    const more = isShort ? { second: "2-digit" } : isLong ? { weekday: "short" } : {};
    const times = d3.svg.axis().scale(x).ticks(4).tickSize(em / 3).tickFormat((at) => clock(at / 1000, more));
    const values = d3.svg.axis().scale(y).orient("left").ticks(3).tickSize(left - width).tickPadding(em / 2);
    this.xAxis.attr("transform", `translate(0,${bottom})`).call(times);
    this.yAxis.attr("transform", `translate(${left},0)`).call(values.tickFormat((value) => quantity(value, this.unit)));
    const paths = this.paths.selectAll("path").data([...this.lines].reverse());
    paths.enter().append("path").attr("class", "series");
    paths.exit().remove();
    paths.attr("d", (line) => this.#path(line, x, y)).style("stroke", (line) => line.colour ?? "var(--line)");
    paths.classed("dashed", (line) => line.isDashed);
    this.x = x;
    this.y = y;
    this.cursor.attr("y2", bottom);
    this.#point(this.pointer);
  }

  /** A sink that catches up would flatten the line of the events that arrive, so it is cut at twice their peak. */
  #top() {
    const arriving = this.lines.filter(({ labels }) => !labels.sink);
    const limit = 2 * d3.max(arriving, (line) => line.peak) || Infinity;
    return Math.min(limit, d3.max(this.lines, (line) => line.peak)) || 1;
  }

  /** The lines, the named ones first. Of many lines, those that are always 0 are left out. */
  #visibleLines() {
    const all = [...this.series.lines.values()].map(({ labels, points }) => ({
      name: this.pattern.replace(/\[\[\s*(\w+)\s*\]\]/g, (_, label) => labels[label] ?? ""),
      peak: d3.max([...points.values()]),
      lowest: d3.min([...points.values()]),
      labels,
      points,
    }));
    const isFlat = ({ peak, lowest }) => peak === 0 && lowest === 0;
    const shown = all.length > 4 && !this.isLowBad ? all.filter((line) => !isFlat(line)) : all;
    shown.sort((one, other) => (this.isLowBad ? one.lowest - other.lowest : other.peak - one.peak));
    const named = shown.slice(0, NAMED);
    const isTotal = ({ name }) => Number(name === "total");
    named.sort((one, other) => isTotal(other) - isTotal(one) || one.name.localeCompare(other.name));
    paint(named);
    return [...named, ...shown.slice(NAMED)];
  }

  /** A missing point leaves a gap. */
  #path({ points }, x, y) {
    const parts = [...points].map(([at, value]) => {
      const place = `${x(at * 1000).toFixed(1)},${y(value).toFixed(1)}`;
      return points.has(at - this.series.step) ? `L${place}` : `M${place}h0`;
    });
    return parts.join("");
  }

  #point(pointer) {
    if (!this.x) return;
    this.pointer = pointer;
    const { step } = this.series;
    const [left, top] = pointer ?? [0, 0];
    const isPointing = left >= this.x.range()[0];
    const seconds = isPointing ? this.x.invert(left) / 1000 + step / 2 : this.series.end;
    const at = Math.floor(seconds / step) * step;
    this.cursor.attr("x1", left).attr("x2", left).style("display", isPointing ? null : "none");
    const entries = this.#entries(at, isPointing ? this.y.invert(top) : undefined);
    const spans = this.legend.selectAll("span").data(entries);
    spans.enter().append("span");
    spans.exit().remove();
    spans.text((entry) => entry.text).style("color", (entry) => entry.colour ?? "var(--soft)");
    spans.classed("dashed", (entry) => entry.isDashed);
  }

  /** The legend's texts for a time. `height` is the value at the pointer, if that is over the graph. */
  #entries(at, height) {
    if (this.problem) return [{ text: this.problem, colour: "var(--bad)" }];
    if (!this.series.lines.size) return [{ text: this.whyEmpty }];
    if (!this.lines.length) return [{ text: "None in this time." }];
    const isPointing = height !== undefined;
    const entry = ({ name, labels, points, peak, lowest, colour, isDashed }) => {
      const value = points.has(at) ? quantity(points.get(at), this.unit) : "–";
      const worst = quantity(this.isLowBad ? lowest : peak, this.unit);
      const hosts = (!isPointing && this.worstHosts?.of(labels)) || {};
      const on = (host) => (host ? ` on ${host}` : "");
      const remark = ` (${this.isLowBad ? "least" : "peak"} ${worst}${on(hosts.ever)})`;
      return { text: `${name}: ${value}${on(hosts.now)}${isPointing || worst === value ? "" : remark}`, colour, isDashed };
    };
    const entries = this.lines.slice(0, NAMED).map(entry);
    const grey = this.lines.slice(NAMED);
    if (!isPointing) return grey.length ? [...entries, { text: `and ${grey.length} more` }] : entries;
    const distance = ({ points }) => Math.abs(points.get(at) - height);
    const near = grey.filter(({ points }) => points.has(at)).sort((one, other) => distance(one) - distance(other));
    return [{ text: exactClock(at) }, ...entries, ...near.slice(0, 1).map(entry)];
  }
}
