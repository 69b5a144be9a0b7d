-- Managed by primetime (roles/collector); edits are lost
-- GET /live: the process responds, whatever the state of its disk. GET /ready: a batch would be accepted now.

local answer = require "collector.answer"
local clock = require "collector.clock"
local committer = require "collector.committer"
local config = require "collector.config"
local cors = require "collector.cors"

local M = {}

local function is_read()
    local method = ngx.req.get_method()
    return method == "GET" or method == "HEAD"
end

function M.live()
    if not is_read() then return cors.preflight("GET, HEAD") or answer.wrong_method("GET, HEAD") end
    ngx.header["Primetime-Time"] = clock.wall_ms() -- the clock that decides whether a vote is in time
    ngx.header["Primetime-Written"] = committer.written_ms() -- a result need not wait for writes after that
    ngx.header["Primetime-Tokens"] = config.tokens -- a result says whether voters were authenticated
    return answer.text(200, "live")
end

function M.ready()
    if not is_read() then return cors.preflight("GET, HEAD") or answer.wrong_method("GET, HEAD") end
    local problem = committer.not_ready()
    if problem then return answer.unavailable(problem) end
    return answer.text(200, "ready")
end

return M
