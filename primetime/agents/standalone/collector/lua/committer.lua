-- Managed by primetime (roles/collector); edits are lost
-- Group commit: writes the groups one after another, and reports the spool's health. Each worker runs one long-lived
-- loop in a timer. No request ever performs a commit, so none waits beyond its own deadline. Timers, like content
-- handlers, may call ngx.run_worker_thread: both are resumed in the same way (its known hangs concern earlier phases).

local semaphore = require "ngx.semaphore"
local clock = require "collector.clock"
local config = require "collector.config"
local counters = require "collector.counters"
local disk = require "collector.disk"
local groups = require "collector.group"
local keeper = require "collector.keeper"

local TICK_S = 0.25 -- precision of an idle segment's age, and delay in noticing that the worker exits
local LAST_LINE_ROOM = 64 -- for the trailer: "E1" and its three numbers
local FIRST_TRY, LAST_TRY = 4, 64 -- commits between probes for larger groups; doubles while probes fail

local wake = assert(semaphore.new())
local writing = ngx.shared.writing -- a worker's process id → the time of the record that it is writing
local pid
local current -- the open segment: { fd, path, number, place, bytes, records, events, opened, marks, damaged }
local busy_since -- start of the commit in progress
local began = 0 -- start of the last commit, by the exact clock
local worth = config.small_requests -- number of requests that a group waits for
local every, next_try = FIRST_TRY, FIRST_TRY -- commits between probes, and until the next probe
local state = "starting" -- then running, stopped
local draining, looked = false, 0 -- whether the drain file exists, and when that was last checked

local M = {}

local function retire()
    keeper.finish(current)
    current = nil
end

local function begin()
    local file, problem = keeper.next_segment(busy_since + config.deadline_s)
    if not file then return nil, problem end
    local place = keeper.place
    local path, found = disk.call("segment", "begin", config.spool, place.ulid, place.worker, file.number, file.fd)
    if not path then
        keeper.abandon(found)
        return nil, found
    end
    keeper.begun()
    current = { fd = file.fd, path = path, number = file.number, place = place, bytes = 0, records = 0, events = 0,
                opened = clock.now(), marks = found } -- marks: the shipper reads P2 records
    return true
end

local function is_old()
    return current and (clock.now() - current.opened >= config.segment_age_s or current.place ~= keeper.place)
end

-- Returns the time of the next record. It is read after the write is announced, so that written_ms() cannot miss it.
local function stamp()
    writing:set(pid, clock.wall_ms(), config.deadline_s + 1) -- it expires if this worker is killed
    ngx.update_time()
    return clock.wall_ms()
end

local function append(segment, group)
    local sequence, last = segment.records + 1, group.unverified
    local received_ms = stamp()
    group.received = ("%d"):format(received_ms) -- the header Primetime-Received
    if not last then
        return disk.call("segment", "append", segment.fd, segment.bytes, sequence, group.address, group.bytes,
                         group.count, received_ms, false, false, false, segment.path)
    end
    return disk.call("segment", "append", segment.fd, segment.bytes, sequence, group.address, group.bytes - last.bytes,
                     group.count, received_ms, last.address, last.bytes, segment.marks and last.count, segment.path)
end

local function write(group)
    local size = groups.HEADER_ROOM + group.bytes + LAST_LINE_ROOM
    if current and (is_old() or current.bytes + size > config.segment_bytes) then retire() end
    if not current then
        local ok, problem = begin()
        if not ok then return nil, problem end
    end
    local segment = current
    local bytes, problem = append(segment, group)
    if not bytes then
        segment.damaged = true
        retire()
        keeper.report(problem) -- pauses new segments for a second: a broken disk must not use up numbers
        return nil, problem
    end
    segment.bytes, segment.records, segment.events = bytes, segment.records + 1, segment.events + group.count
    return true
end

-- The file is on a memory file system, so this check never waits for a disk.
local function look_whether_draining()
    if clock.now() - looked < TICK_S then return end
    looked = clock.now()
    local file = io.open(config.drain_file)
    draining = file ~= nil
    if file then file:close() end
end

-- A sync costs as much as many requests, however little it writes. So a small group lingers until shortly after the
-- start of the previous commit, to let more requests join. But if a few clients send requests back to back, all of them
-- arrive quickly and waiting longer gains nothing. So a group waits for no more requests than arrived last time, and
-- only probes for more now and then.
local function rest()
    local left_ms = math.ceil((config.rest_s - (clock.exact() - began)) * 1000) -- timers have 1 ms resolution
    if left_ms <= 0 then return end
    next_try = next_try - 1
    local trying = next_try <= 0
    local wanted = trying and config.small_requests or worth
    local requests = math.min(groups.let_grow(wanted, left_ms / 1000), config.small_requests)
    if trying then
        every = requests > worth and FIRST_TRY or math.min(2 * every, LAST_TRY)
        next_try = every
    end
    if trying or requests < wanted then worth = requests end
end

local function commit(group)
    began = clock.exact()
    busy_since = clock.now()
    local ran, stored, problem = pcall(write, group)
    if not ran then
        problem = stored
        if current then
            current.damaged = true
            retire()
        end
        keeper.report(problem)
    end
    busy_since = nil
    writing:delete(pid)
    if ran and stored then
        counters.committed(group, clock.exact() - began)
    else
        counters.failed()
    end
    groups.finish(group, ran and stored, problem)
end

-- Signals the loop that a group is waiting.
function M.wake()
    if wake:count() < 1 then wake:post() end
end

-- Returns the reason why a request would get a 503 now, or nil.
function M.refusal()
    if state == "stopped" then return "the collector is stopping" end
    if draining then return "the collector is draining" end
    if busy_since and clock.now() - busy_since > config.deadline_s then return "the disk is slow" end
    if not current and keeper.problem then return keeper.problem end
end

-- Like refusal(), but also returns a reason until the worker has a slot and a segment to write to.
function M.not_ready()
    local starting = state == "starting" or not (current or keeper.has_prepared())
    return M.refusal() or (starting and "the collector is starting") or nil
end

-- Returns a time such that the spool has each record from before it that any worker has acknowledged, or still will.
function M.written_ms()
    local oldest_ms = clock.wall_ms()
    for _, worker in ipairs(writing:get_keys(0)) do
        oldest_ms = math.min(oldest_ms, writing:get(worker) or oldest_ms)
    end
    return oldest_ms
end

function M.is_draining()
    return draining
end

function M.is_stopped()
    return state == "stopped"
end

-- Runs until the worker exits and every request has a response.
function M.run()
    state, pid = "running", tostring(ngx.worker.pid())
    repeat
        wake:wait(TICK_S)
        look_whether_draining() -- first: what was accepted so far is written below, and nothing arrives later
        while groups.is_gathering() do
            rest()
            commit(groups.take())
        end
        if is_old() or (draining and current) then retire() end
    until ngx.worker.exiting() and not groups.is_gathering()
    state = "stopped"
    if current then retire() end
    keeper.wake()
end

return M
