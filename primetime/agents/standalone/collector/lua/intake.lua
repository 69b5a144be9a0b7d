-- Managed by primetime (roles/collector); edits are lost
-- POST /events: validates a batch, adds it to the filling group, and responds once that group is on disk.

local answer = require "collector.answer"
local batch = require "collector.batch"
local committer = require "collector.committer"
local cors = require "collector.cors"
local counters = require "collector.counters"
local encoding = require "collector.encoding"
local groups = require "collector.group"
local outcomes = require "collector.outcomes"
local reading = require "collector.reading"
local report = require "collector.report"
local scanner = require "collector.scanner"
local token = require "collector.config".tokens ~= "off" and require "collector.token"

local ARRAY = 0x5B
-- The invalid batches of `verify` and `show ready` begin like this (primetime/shows/rehearsal/show_names.py).
local CHECK = '[{"id":"01ARZ3NDEKTSV4RRFFQ69G5FAV","pos_ms":0'
local PROBE_END = '"show":"_probe","pos_ms":0}]'

local M = {}

local function enqueue(add, source, count, unverified)
    local refusal = committer.refusal()
    if refusal then return nil, 503, refusal end
    local group = add(source, count, unverified)
    if not group then return nil, 503, "the disk is slow: too much is waiting for it" end
    committer.wake()
    return group
end

-- A client report belongs to no show, so any valid token admits it.
local function accept_report(body, claim)
    local line, status, sentence = report.line(body)
    if not line then return nil, status, sentence end
    if claim then
        local fine, limited, why = token.spend_report(claim)
        if not fine then return nil, limited, why end
    end
    return enqueue(groups.add_report, line)
end

-- Returns the header Primetime-Verified for a batch with unverified events: a digit for each event, and the reason.
local function verdict(count, unverified, reason)
    if unverified == true then return ("0"):rep(count) .. " " .. reason end
    local digits = {}
    for index = 0, count - 1 do digits[index + 1] = unverified[index] and "0" or "1" end
    return table.concat(digits) .. " stray"
end

-- Like accept(), for a valid batch. `add` is a function of group.lua, and `source` its first argument.
-- The batch is counted for `show`, which is that of its last event, or false for a probe.
local function admit(add, source, count, strays, claim, reason, show)
    if strays then
        token.stray()
    elseif claim then
        local fine, status, sentence = token.spend(claim, count)
        if not fine then
            outcomes.refused(show, "limited")
            return nil, status, sentence
        end
    end
    local marks = token and token.marks
    local unverified = marks and (not claim or strays)
    local group, status, sentence = enqueue(add, source, count, unverified)
    if not group then return nil, status, sentence end
    if unverified then
        outcomes.refused(show, reason or "stray")
        return group, 204, verdict(count, unverified, reason)
    end
    if show then outcomes.accepted(show, count) end
    return group, 204, marks and "all"
end

-- Adds the batch to a group. Returns the group, 204 and the header Primetime-Verified, if there is one; or nil, an HTTP
-- status, an error message, and whether the batch is one of primetime's own checks. `claim` is what the request's token
-- allows, and `reason` says why there is no claim.
function M.accept(body, claim, reason)
    local count, problem = scanner.scan(body, claim)
    if not count and report.is_meant(body) then return accept_report(body, claim) end
    if not count then
        local is_check = body:sub(1, #CHECK) == CHECK
        if not is_check then outcomes.invalid(body, claim, problem) end
        return nil, 400, problem, is_check
    end
    local show = body:sub(-#PROBE_END) ~= PROBE_END and scanner.last_show()
    return admit(groups.add, body, count, scanner.strays, claim, reason, show)
end

local function refuse(status, sentence)
    if status == 503 and committer.is_draining() then return ngx.exec("@draining") end
    if status == 503 then return answer.unavailable(sentence) end
    if status == 400 then counters.invalid(sentence) end
    if status == 401 then outcomes.unauthorized(sentence) end
    return answer.text(status, sentence)
end

-- Takes the results of accept(): waits for the group and responds, or sends the error. Counts under `route`.
function M.answer(route, group, status, text, is_check)
    if is_check then
        route = "other"
        answer.text(status, text)
    elseif not group then
        refuse(status, text)
    elseif groups.wait(group) then
        if text then ngx.header["Primetime-Verified"] = text end
        ngx.header["Primetime-Received"] = group.received
        counters.answered(route, 204)
        return ngx.exit(204) -- does not return
    else
        status = 503
        answer.unavailable(group.problem or "the disk is slow: send the same bytes again")
    end
    counters.answered(route, status)
end

-- Responds to a request whose method is not `allowed`.
function M.wrong_method(route, allowed)
    if not cors.preflight(allowed) then answer.wrong_method(allowed) end
    counters.answered(route, ngx.status)
end

-- The handler of the location @draining.
function M.draining()
    return answer.unavailable("the collector is draining: send the same bytes again, on a new connection")
end

-- A separate function, so that the body can be garbage-collected while its request waits.
local function read()
    local claim, refused, why
    if token then claim, refused, why = token.check() end
    if refused then return nil, refused, why end
    local place = reading.begin()
    ngx.req.read_body()
    reading.finish(place)
    local count, bytes = batch.scan_request(claim)
    if count then return admit(groups.add_lines, bytes, count, false, claim, why, scanner.last_show()) end
    local body = ngx.req.get_body_data()
    if body and body:byte(1) ~= ARRAY then
        local status, problem
        body, status, problem = encoding.plain(body)
        if not body then return nil, status, problem end
    end
    if body then return M.accept(body, claim, why) end
    if ngx.req.get_body_file() then return nil, 413, "the body came in too many small chunks" end
    return nil, 400, "the body is empty: send a JSON array of 1 to 100 events"
end

function M.post()
    if ngx.req.get_method() ~= "POST" then return M.wrong_method("events", "POST") end
    return M.answer("events", read())
end

return M
