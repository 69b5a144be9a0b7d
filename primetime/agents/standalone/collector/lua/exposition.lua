-- Managed by primetime (roles/collector); edits are lost
-- GET /metrics, on its own port, in Prometheus' text format. Serves the values that counters.lua and lookout.lua put in
-- shared memory, and nginx's connection counts. Never waits for a disk. docs/metrics.md describes the metrics.
-- GET /metrics?earlier has the page of about two seconds ago, so that `status` gets rates without waiting.

local ffi = require "ffi"
local answer = require "collector.answer"
local clock = require "collector.clock"
local config = require "collector.config"
local counters = require "collector.counters"
local outcomes = require "collector.outcomes"
local polls = require "collector.polls"
local shows = require "collector.shows"

local C = ffi.C

ffi.cdef [[ /* of all workers, in memory that they share */
extern volatile uintptr_t *ngx_stat_accepted, *ngx_stat_handled, *ngx_stat_reading, *ngx_stat_writing, *ngx_stat_waiting;
]]

local PREFIX = "primetime_collector_"
local TYPE = "text/plain; version=0.0.4"
local KEEP_EVERY_S, KEPT_PAGES = 1, 3
local EARLIER_S = 1.5 -- at least

local shared = ngx.shared.counters
local kept = {} -- { at_s, text }, the newest first

local M = {}

local function get(key)
    return shared:get(key) or 0
end

local function family(lines, name, kind, help)
    lines[#lines + 1] = ("# HELP %s%s %s\n# TYPE %s%s %s"):format(PREFIX, name, help, PREFIX, name, kind)
end

local function sample(lines, name, value)
    lines[#lines + 1] = PREFIX .. name .. " " .. value
end

local function one(lines, name, kind, help, value)
    family(lines, name, kind, help)
    sample(lines, name, value)
end

local function requests(lines)
    family(lines, "requests_total", "counter", "Requests that the collector has answered, by route and status.")
    local keys = shared:get_keys(0)
    table.sort(keys)
    for _, key in ipairs(keys) do
        local route, status = key:match("^requests (%a+) (%d+)$")
        if route then sample(lines, ('requests_total{route="%s",code="%s"}'):format(route, status), get(key)) end
    end
end

local function invalid_requests(lines)
    family(lines, "invalid_requests_total", "counter", "Batches that got a 400, by what was wrong.")
    for _, reason in ipairs(outcomes.INVALID) do
        sample(lines, ('invalid_requests_total{reason="%s"}'):format(reason), get("invalid " .. reason))
    end
end

local function poll_labels(poll)
    local name = ngx.unescape_uri(poll.name):gsub('[\\"]', "\\%0"):gsub("\n", "\\n")
    return ('show="%s",poll="%s"'):format(poll.show, name)
end

local function open_polls(lines, open)
    if #open == 0 then return end
    family(lines, "open_poll_votes", "gauge", "Live votes of each poll that is open.")
    for _, poll in ipairs(open) do sample(lines, ("open_poll_votes{%s}"):format(poll_labels(poll)), poll.votes) end
    family(lines, "open_poll_rehearsal", "gauge", "1 for each open poll whose round is a rehearsal.")
    for _, poll in ipairs(open) do
        if poll.is_rehearsal then sample(lines, ("open_poll_rehearsal{%s}"):format(poll_labels(poll)), 1) end
    end
    family(lines, "refused_votes_total", "counter", "Batches with a vote for an open poll that got a 400.")
    for _, poll in ipairs(open) do
        for _, reason in ipairs(outcomes.INVALID) do
            local name = ('refused_votes_total{%s,reason="%s"}'):format(poll_labels(poll), reason)
            sample(lines, name, get(outcomes.votes_key(poll, reason)))
        end
    end
end

local function last_votes(lines)
    local voted = polls.last_votes()
    if #voted == 0 then return end
    family(lines, "last_vote_timestamp_seconds", "gauge", "When each open poll got its last vote; 0 without any.")
    for _, poll in ipairs(voted) do
        sample(lines, ("last_vote_timestamp_seconds{%s}"):format(poll_labels(poll)), poll.voted_ms / 1000)
    end
end

local function unopened_polls(lines)
    local unopened = polls.unopened()
    if #unopened == 0 then return end
    family(lines, "unopened_poll_votes", "gauge", "Live votes of each poll that gains some without being open.")
    for _, poll in ipairs(unopened) do
        sample(lines, ("unopened_poll_votes{%s}"):format(poll_labels(poll)), poll.votes)
    end
end

local function count_gaps(lines)
    local gaps = polls.gaps()
    if #gaps == 0 then return end
    family(lines, "poll_count_gap", "gauge", "1 for each poll that has no live counts until they are repaired.")
    for _, poll in ipairs(gaps) do
        sample(lines, ('poll_count_gap{%s,reason="%s"}'):format(poll_labels(poll), poll.reason), 1)
    end
end

-- A calendar may have hundreds of shows, so only those in use have zeros for their refusals.
local function declared_shows(lines, open)
    local in_use, refusals = {}, {}
    for _, poll in ipairs(open) do in_use[shows.declared(poll.show) or ""] = true end
    family(lines, "show_events_total", "counter", "Accepted events of each declared show, without unverified ones.")
    for _, show in ipairs(shows.names) do
        local events = get(outcomes.events_key(show))
        sample(lines, ('show_events_total{show="%s"}'):format(show), events)
        for _, reason in ipairs(outcomes.REASONS) do
            local count = get(outcomes.refusals_key(show, reason))
            if count + events > 0 or in_use[show] then
                sample(refusals, ('show_refusals_total{show="%s",reason="%s"}'):format(show, reason), count)
            end
        end
    end
    if #refusals == 0 then return end
    family(lines, "show_refusals_total", "counter", "Requests of a declared show that were refused or unverified.")
    lines[#lines + 1] = table.concat(refusals, "\n")
end

local function histogram(lines, name, help, key, bounds, sum)
    family(lines, name, "histogram", help)
    local count = 0
    for number = 1, #bounds + 1 do
        count = count + get(key .. " " .. number)
        sample(lines, ('%s_bucket{le="%s"}'):format(name, bounds[number] or "+Inf"), count)
    end
    sample(lines, name .. "_sum", sum)
    sample(lines, name .. "_count", count)
end

local function writing(lines)
    one(lines, "events_total", "counter", "Events written and synced to the spool.", get("written events"))
    one(lines, "event_bytes_total", "counter", "Bytes of the events written to the spool.", get("written bytes"))
    one(lines, "unverified_events_total", "counter", "Events written as unverified.", get("written unverified"))
    histogram(lines, "commit_seconds", "Time to write and sync a group of events.", "by_seconds", counters.SECONDS,
              get("written micros") / 1e6)
    histogram(lines, "commit_events", "Events in a group that one sync put on disk.", "by_events", counters.EVENTS,
              get("written events"))
    one(lines, "commit_failures_total", "counter", "Groups of events not written to the spool.", get("written failed"))
end

local function spool(lines)
    one(lines, "spool_budget_bytes", "gauge", "Size of the spool at which requests get 503.", config.budget_bytes)
    local looked_ms, oldest_ms = get("spool looked_ms"), get("spool oldest_ms")
    if looked_ms == 0 then return end
    one(lines, "spool_bytes", "gauge", "Size of the spool, with its reserved space.", get("spool bytes"))
    local sealed = shared:get("spool sealed_bytes")
    if sealed then one(lines, "spool_sealed_bytes", "gauge", "Size of the spool's sealed segments.", sealed) end
    one(lines, "spool_segments", "gauge", "Segments that have not been shipped and removed.", get("spool segments"))
    one(lines, "spool_oldest_seconds", "gauge", "Age of the spool's oldest event; 0 when it is empty.",
        oldest_ms > 0 and math.max(0, clock.wall_ms() - oldest_ms) / 1000 or 0)
    one(lines, "spool_looked_timestamp_seconds", "gauge", "When the spool was last looked at.", looked_ms / 1000)
end

local function connections(lines)
    family(lines, "connections", "gauge", "Open connections, by what they wait for.")
    for _, state in ipairs { "reading", "writing", "waiting" } do
        sample(lines, ('connections{state="%s"}'):format(state), tonumber(C["ngx_stat_" .. state][0]))
    end
    local accepted, handled = tonumber(C.ngx_stat_accepted[0]), tonumber(C.ngx_stat_handled[0])
    one(lines, "connections_limit", "gauge", "Connections that fit into all workers.",
        config.worker_connections * ngx.worker.count())
    one(lines, "connections_accepted_total", "counter", "Connections accepted.", accepted)
    one(lines, "connections_dropped_total", "counter", "Connections accepted and closed at once, for want of room.",
        accepted - handled)
    one(lines, "handshakes_refused_total", "counter", "Phones that had waited for too long, or had gone, before TLS began.",
        get("handshakes refused"))
end

-- A worker that has not reported recently counts as not ready.
local function ready()
    for worker = 0, ngx.worker.count() - 1 do
        if get("ready " .. worker) ~= 1 then return 0 end
    end
    return 1
end

local function tokens(lines)
    family(lines, "tokens_total", "counter", "Requests, by the result of their token's check.")
    for _, word in ipairs { "good", "none", "wrong", "ended", "stray", "limited" } do
        sample(lines, ('tokens_total{result="%s"}'):format(word), get("tokens " .. word))
    end
end

local function render()
    counters.tell()
    local lines = {}
    one(lines, "ready", "gauge", "1 when every worker takes traffic.", ready())
    one(lines, "start_time_seconds", "gauge", "When the collector started, with counters at 0.", get("start"))
    one(lines, "report_timestamp_seconds", "gauge", "When these values were read.", clock.wall_ms() / 1000)
    requests(lines)
    invalid_requests(lines)
    local open = polls.open()
    open_polls(lines, open)
    last_votes(lines)
    unopened_polls(lines)
    count_gaps(lines)
    declared_shows(lines, open)
    writing(lines)
    spool(lines)
    connections(lines)
    if config.tokens ~= "off" then tokens(lines) end
    return table.concat(lines, "\n") .. "\n"
end

local function keep(premature)
    if premature then return end
    table.insert(kept, 1, { at_s = ngx.now(), text = render() })
    kept[KEPT_PAGES + 1] = nil
end

local function earlier()
    for _, page in ipairs(kept) do
        if ngx.now() - page.at_s >= EARLIER_S then return page.text end
    end
end

function M.start()
    assert(ngx.timer.every(KEEP_EVERY_S, keep))
end

function M.get()
    local method = ngx.req.get_method()
    if method ~= "GET" and method ~= "HEAD" then return answer.wrong_method("GET, HEAD") end
    local text = (ngx.var.args == "earlier" and earlier or render)()
    if not text then return ngx.exit(ngx.HTTP_NOT_FOUND) end
    ngx.header["Content-Type"] = TYPE
    ngx.header["Content-Length"] = #text
    ngx.print(text)
end

return M
