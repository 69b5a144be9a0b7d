-- Managed by primetime (roles/collector); edits are lost
-- Starts a worker's committer and keeper loops whenever nginx starts the worker, including after a crash or a reload.
-- Also publishes the worker's counters and readiness a few times a second, and looks for a reload.

local batch = require "collector.batch"
local committer = require "collector.committer"
local counters = require "collector.counters"
local exposition = require "collector.exposition"
local keeper = require "collector.keeper"
local lookout = require "collector.lookout"
local polls = require "collector.polls"
local reading = require "collector.reading"
local reload = require "collector.reload"

local NEVER_S = 1e9
local GLANCE_S = 0.02
local READY_FOR_S = 3 -- a worker that is stuck for longer does not count as ready

local M = {}

-- An exiting nginx fires pending timers at once, and exits as soon as no timer is left, without waiting for threads.
-- This timer stays pending until then, and keeps the worker alive until its segments are sealed.
local function see_off()
    committer.wake()
    while not keeper.done do ngx.sleep(GLANCE_S) end
end

local function tell(premature)
    if premature then return counters.leave() end
    counters.tell()
    reload.follow()
    ngx.shared.counters:set("ready " .. ngx.worker.id(), committer.not_ready() and 0 or 1, READY_FOR_S)
end

function M.start()
    counters.begin()
    batch.load()
    reload.follow()
    assert(ngx.timer.at(0, function() keeper.run(committer.is_stopped) end))
    assert(ngx.timer.at(0, function() committer.run() end))
    assert(ngx.timer.at(NEVER_S, see_off))
    assert(ngx.timer.every(counters.EVERY_S, tell))
    exposition.start()
    lookout.start()
    polls.start()
    reading.start()
end

return M
