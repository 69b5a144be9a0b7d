-- Managed by primetime (roles/collector); edits are lost
-- POST /reload on the port of the metrics: every worker reads the shows, origins, certificate and keys of tokens again.
-- nginx's own reload would close all connections, and a crowd that connects at once needs three times the collectors.
-- Requests are numbered in shared memory, and each worker notes there which one it has followed.

local answer = require "collector.answer"
local config = require "collector.config"
local scanner = require "collector.scanner"
local shows = require "collector.shows"
local certificate = config.certificate and require "collector.certificate"
local signature = config.tokens ~= "off" and require "collector.signature"

local GLANCE_S, WITHIN_S = 0.02, 30

local shared = ngx.shared.counters
local followed -- the number of the request; nil in a new worker, which has the files of the master's start

local M = {}

-- Raises an error for a file that cannot be used, whose earlier content then stays in force.
function M.load()
    shows.load()
    scanner.reset()
    if certificate then certificate.load() end
    if signature then signature.load() end
end

-- Call when a worker starts, and then a few times a second.
function M.follow()
    local asked = shared:get("reload asked") or 0
    if asked == followed then return end
    followed = asked
    local is_loaded, problem = pcall(M.load)
    if not is_loaded then ngx.log(ngx.ERR, "not reloaded: ", problem) end
    shared:set("reload problem " .. ngx.worker.id(), not is_loaded and tostring(problem) or nil)
    shared:set("reload followed " .. ngx.worker.id(), asked)
end

function M.post()
    if ngx.req.get_method() ~= "POST" then return answer.wrong_method("POST") end
    local asked = shared:incr("reload asked", 1, 0)
    local deadline = ngx.now() + WITHIN_S
    for worker = 0, ngx.worker.count() - 1 do
        while (shared:get("reload followed " .. worker) or 0) < asked do
            if ngx.now() > deadline then return answer.unavailable("worker " .. worker .. " has not reloaded") end
            ngx.sleep(GLANCE_S)
        end
        local problem = shared:get("reload problem " .. worker)
        if problem then return answer.text(409, problem) end
    end
    return answer.text(200, "reloaded")
end

return M
