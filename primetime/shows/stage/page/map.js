// The map: hosts in columns from left to right, connected by lines whose width shows the rate of updates.

import { cause, number, t } from "/texts.js"

const ORDER = ["balancer", "collector", "shipper", "stores"]
const STORES = ["hbase", "redis", "warehouse"] // sinks that have hosts
const NAMES = { hbase: "HBase", redis: "Redis", shipper: t("map.shipper"), warehouse: t("map.warehouse") }
const SIGNS = { up: "●", down: "✕", cut: "✕" }
const AWAY = { down: t("map.not_running"), cut: t("map.unplugged") }
const THINNEST = 2, WIDEST = 26
const LONG = 5 // with this many columns, boxes are narrow
const SOME = 3, MANY = 4 // with this many hosts in a column, boxes are low, or very low

export class PathMap {
  // open(name) shows the details of a node
  constructor(places, flows, open) {
    this.places = places
    this.flows = flows
    this.open = open
    this.shape = ""
    new ResizeObserver(() => this.drawn && this.draw(this.drawn)).observe(places)
  }

  show(snapshot) {
    const elsewhere = sinksOf(snapshot).filter((sink) => !snapshot.nodes.some((node) => node.kind === sink))
    const shape = JSON.stringify([elsewhere, snapshot.nodes.map((node) => [node.name, node.kind])])
    if (shape !== this.shape) this.build(snapshot.nodes, elsewhere)
    this.shape = shape
    for (const node of snapshot.nodes) this.host(node, snapshot)
    for (const [sink, box] of this.sinks) {
      const queues = snapshot.queues.filter((queue) => queue.sink === sink && !queue.silent)
      const failing = queues.length > 0 && queues.every((queue) => queue.failing)
      box.lastChild.classList.toggle("why", failing)
      box.lastChild.textContent = failing ? t("map.unreachable") : t("map.stored", { count: Math.round(sum(queues, "rate")) })
    }
    this.draw(snapshot)
  }

  // `elsewhere`: sinks without a host in this cluster, such as a stream of Kinesis
  build(nodes, elsewhere) {
    this.sinks = new Map(elsewhere.map((sink) => [sink, element("div", "host sink", element("b", "", nameOf(sink)), element("span", "more load"))]))
    for (const [sink, box] of this.sinks) box.dataset.kind = box.title = sink
    this.hosts = new Map(nodes.map((node) => [key(node.name, node.kind), this.button(node)]))
    const phones = element("div", "phones", element("b", "", t("map.phones")), element("span", "rate", ""))
    const beside = nodes.filter((node) => node.kind === "other").map((node) => this.hosts.get(key(node.name, node.kind))) // not on the path of updates
    const columns = [column([phones, ...beside.splice(0, SOME - 1)])]
    for (const place of ORDER) {
      const kinds = place === "stores" ? STORES : [place]
      const here = kinds.flatMap((kind) => nodes.filter((node) => node.kind === kind))
      const boxes = [...here.map((node) => this.hosts.get(key(node.name, node.kind))), ...(place === "stores" ? this.sinks.values() : [])]
      if (boxes.length) columns.push(column(boxes))
    }
    while (beside.length) columns.push(column(beside.splice(0, SOME)))
    this.places.classList.toggle("long", columns.length >= LONG)
    this.places.replaceChildren(...columns)
  }

  button(node) {
    const what = NAMES[node.kind]
    const title = element("b", "", what ?? node.name)
    if (what && node.kind !== "shipper") title.append(element("small", "", ` ${node.name.replace(`${node.kind}-`, "")}`))
    if (node.kind === "other") title.append(element("small", "soft", ` ${roleOf(node)}`))
    const host = element("button", "host", title, element("span", "state", element("span", "", ""), element("span", "word", ""), element("span", "mark", "")),
      element("span", "more load", ""), element("span", "more checks soft", ""), element("i", "queue"))
    host.type = "button"
    host.title = node.name
    host.dataset.node = node.name
    host.dataset.kind = node.kind
    host.addEventListener("click", () => this.open(node.name))
    return host
  }

  host(node, snapshot) {
    const host = this.hosts.get(key(node.name, node.kind))
    host.className = `host ${node.state}`
    const said = [SIGNS[node.state], ` ${t(`map.${node.state}`)}`, mark(node)]
    said.forEach((text, place) => (host.querySelector(".state").children[place].textContent = text))
    const mine = snapshot.queues.filter((queue) => (node.kind === "shipper" ? queue.node === node.name : queue.sink === node.kind && !queue.silent))
    // a store is unreachable if all shippers with a status fail to reach it
    const failing = node.kind === "shipper" || mine.every((queue) => queue.failing) ? mine.find((queue) => queue.failing) : undefined
    const load = host.querySelector(".load")
    const away = AWAY[node.state]
    const accepted = snapshot.accepted?.[node.name]
    const refuses = node.kind === "collector" && snapshot.refusing?.includes(node.name)
    load.classList.toggle("why", Boolean(failing || away || refuses || (node.kind === "collector" && accepted === null)))
    load.textContent = away ?? (refuses ? t("map.refuses") : doing(node, mine, failing, accepted))
    load.title = failing ? failing.failing : ""
    host.querySelector(".checks").textContent = isHidden(snapshot, "verify") ? "" : checks(node)
    const waiting = node.kind === "shipper" ? Math.max(0, ...mine.map((queue) => queue.waiting)) : 0
    host.querySelector(".queue").style.width = `${Math.min(100, (100 * waiting) / snapshot.goal)}%`
  }

  draw(snapshot) {
    this.drawn = snapshot
    const frame = this.places.getBoundingClientRect()
    const down = getComputedStyle(this.places).gridAutoFlow === "row"
    const box = (host) => {
      const { left, top, width, height } = host.getBoundingClientRect()
      return { x: left - frame.left, y: top - frame.top, width, height }
    }
    const all = (kind) => [...this.places.querySelectorAll(kind === "phones" ? ".phones" : `[data-kind="${kind}"]`)]
    const state = (host) => (host.dataset.node ? snapshot.nodes.find((node) => node.name === host.dataset.node)?.state : "up")
    const rates = ratesOf(snapshot)
    const parts = []
    for (const [from, to, rate] of links((kind) => all(kind).length, rates, sinksOf(snapshot))) {
      for (const a of all(from)) {
        for (const b of all(to)) {
          if (to === "shipper" && a.dataset.node !== b.dataset.node) continue // a shipper reads only the spool of its own host
          const apart = state(a) !== "up" || state(b) !== "up"
          const way = { from: a.dataset.node ?? from, to: b.dataset.node ?? to, place: to }
          parts.push(...flow(way, box(a), box(b), rate(way.from, way.to), snapshot.goal / 5, apart, down))
        }
      }
    }
    this.flows.setAttribute("viewBox", `0 0 ${frame.width} ${frame.height}`)
    reuse(this.flows, parts)
    this.places.querySelector(".phones .rate").textContent = rates.all ? per(rates.all) : withoutRate(snapshot)
  }
}

// Only collectors see the phones, so "idle" needs an answer from each.
function withoutRate({ nodes, accepted, refusing, moments }) {
  const isAway = (node) => node.state !== "up" || accepted?.[node.name] === null || refusing?.includes(node.name)
  if (!nodes.some((node) => node.kind === "collector" && isAway(node))) return t("map.idle")
  const isSending = moments.some(({ id, state }) => ["burst", "vote"].includes(id) && state === "running")
  return t(isSending ? "map.retrying" : "map.unknown")
}

// Every store on the map, and every sink that a shipper reports.
const sinksOf = ({ nodes, queues }) => [...new Set([...STORES.filter((sink) => nodes.some((node) => node.kind === sink)), ...queues.filter((queue) => nodes.length && !queue.silent).map((queue) => queue.sink)])]
const nameOf = (sink) => NAMES[sink] ?? sink.replace(/^kinesis/, "Kinesis")

// Updates per second: accepted by each collector, shipped to each sink, and sent by all phones.
function ratesOf(snapshot) {
  const collectors = snapshot.nodes.filter((node) => node.kind === "collector")
  const said = snapshot.accepted ?? {} // missing in recordings of earlier versions
  const told = collectors.every((node) => node.name in said)
  const all = told ? Object.values(said).reduce((total, rate) => total + (rate ?? 0), 0) : snapshot.counter.rate
  return {
    all,
    accepted: (name) => (told ? said[name] ?? 0 : all / collectors.length),
    shipped: (name, sink) => sum(snapshot.queues.filter((queue) => queue.sink === sink && queue.node === name), "rate"),
  }
}

// [from, to, (node of from, node of to) → updates per second]. Without a balancer, phones connect to the collectors.
function links(count, rates, sinks) {
  const into = count("balancer")
    ? [["phones", "balancer", () => rates.all / count("balancer")], ["balancer", "collector", (_, to) => rates.accepted(to) / count("balancer")]]
    : [["phones", "collector", (_, to) => rates.accepted(to)]]
  const shipped = sinks.map((sink) => ["shipper", sink, (from) => rates.shipped(from, sink) / count(sink)])
  return [...into, ["collector", "shipper", (from) => Math.max(0, ...sinks.map((sink) => rates.shipped(from, sink)))], ...shipped]
}

function doing(node, queues, failing, accepted) {
  if (node.kind === "shipper") return waits(queues, failing)
  if (node.kind === "collector") return accepted === undefined ? "" : accepted === null ? t("map.no_response") : t("map.accepted", { count: Math.round(accepted) })
  if (!STORES.includes(node.kind)) return ""
  return failing ? t("map.unreachable") : t(node.kind === "redis" ? "map.counted" : "map.stored", { count: Math.round(sum(queues, "rate")) })
}

function waits(queues, failing) {
  const most = queues.reduce((a, b) => (b.waiting > (a?.waiting ?? -1) ? b : a), null)
  if (!most) return ""
  if (most.waiting) return t("map.waiting", { count: most.waiting, sink: nameOf(most.sink) })
  return failing?.silent ? t("map.no_response") : failing ? cause(failing.failing, "map.unreachable") : t("map.nothing_waiting")
}

// Failed checks of a box; undefined if unknown, or if the host is not running. Checks of the role shipper belong to the
// shipper's box, all others to the other boxes of the host.
const broken = (node) => node.state !== "up" ? undefined : node.verified?.filter((check) => check.startsWith("shipper:") === (node.kind === "shipper"))

function checks(node) {
  const found = broken(node)
  return node.state !== "up" ? "" : !found ? t("map.not_checked") : found.length ? t("map.failed", { count: found.length }) : t("map.passed")
}

function mark(node) {
  const found = broken(node)
  return !found ? "" : found.length ? ` ✕${found.length}` : " ✓"
}

// The roles of a host outside the path of updates, without roles that every host has.
const roleOf = (node) => node.groups.filter((group) => !group.includes("_") && group !== "base").join(", ")

function column(hosts) {
  const how = hosts.length >= MANY ? "column some many" : hosts.length >= SOME ? "column some" : "column"
  return element("div", how, ...hosts)
}

function flow({ from, to, place }, a, b, rate, most, apart, down) {
  const width = apart ? THINNEST : Math.min(WIDEST, THINNEST + (WIDEST - THINNEST) * Math.sqrt(rate / most))
  let d
  if (down) {
    const x = a.x + a.width / 2
    d = `M${x} ${a.y + a.height}L${x} ${b.y}`
  } else {
    const [x0, y0, x1, y1] = [a.x + a.width, a.y + a.height / 2, b.x, b.y + b.height / 2]
    const bend = (x1 - x0) / 2
    d = `M${x0} ${y0}C${x0 + bend} ${y0} ${x1 - bend} ${y1} ${x1} ${y1}`
  }
  const kind = apart ? "cut" : rate >= 1 ? "moving" : ""
  return [
    ["path", { d, class: kind, "stroke-width": width.toFixed(1), "data-from": from, "data-to": to, "data-place": place }],
    ["path", { d, class: `pulse ${kind}` }],
  ]
}

// Reuses existing elements, because replacing them four times a second would restart their animation each time.
function reuse(svg, parts) {
  parts.forEach(([tag, attributes], place) => {
    let part = svg.children[place]
    if (part?.tagName !== tag) {
      const made = document.createElementNS("http://www.w3.org/2000/svg", tag)
      part ? part.replaceWith(made) : svg.append(made)
      part = made
    }
    for (const [name, value] of Object.entries(attributes)) part.setAttribute(name, value)
  })
  while (svg.children.length > parts.length) svg.lastChild.remove()
}

const key = (name, kind) => `${kind}/${name}`
const sum = (items, key) => items.reduce((total, item) => total + item[key], 0)
const per = (rate) => `${number.format(Math.round(rate))}/s`

// Whether an action never works on this cluster.
export const isHidden = ({ moments }, action) => moments.some(({ id, hidden }) => id === action && hidden)

export function element(tag, name, ...children) {
  const made = document.createElement(tag)
  if (name) made.className = name
  made.append(...children)
  return made
}
