-- Managed by primetime (roles/collector); edits are lost
-- GET /polls/SHOW/POLL, from the worker's memory. A timer reads the answers from a file that the shipper writes, so a
-- request waits for neither a store nor a disk.

local ffi = require "ffi"
local answer = require "collector.answer"
local clock = require "collector.clock"
local config = require "collector.config"
local cors = require "collector.cors"
local disk = require "collector.disk"
local shows = require "collector.shows"

ffi.cdef [[
unsigned char *SHA256(const char *data, size_t length, unsigned char *result);
]]

local EVERY_S = 0.25
local HIDDEN = "}" -- the rest of an empty public answer

local digest = ffi.new("unsigned char[32]")
local polls, tokens = {}, {} -- by path; SHA-256 → show
local unopened, voted_ms, gaps = {}, {}, {}
local is_reading, last_text = false, nil

local M = {}

local function from_hex(pair) return string.char(tonumber(pair, 16)) end

local function read(premature)
    if premature or is_reading then return end
    is_reading = true
    local text = disk.look("survey", "poll_answers", config.spool)
    is_reading = false
    if not text or text == last_text then return end
    polls, tokens, unopened, voted_ms, gaps, last_text = {}, {}, {}, {}, {}, text
    for line in text:gmatch("([^\n]*)\n") do
        local show, name, read_ms, public, whole = line:match("^poll\t([^\t]+)\t([^\t]+)\t(%d+)\t{([^\t]+)\t{([^\t]+)")
        if show then
            polls["/polls/" .. show .. "/" .. ngx.unescape_uri(name)] = {
                show = show, name = name, read_ms = tonumber(read_ms),
                public = { rest = public }, whole = { rest = whole },
            }
        end
        local hex, token_show = line:match("^token\t(%x+)\t([^\t]+)")
        if hex then tokens[hex:gsub("..", from_hex)] = token_show end
        if line:find("^unopened\t") then unopened[#unopened + 1] = line end
        local voted, at_ms = line:match("^voted\t([^\t]+\t[^\t]+)\t(%d+)")
        if voted then voted_ms[voted] = tonumber(at_ms) end
        local gap_show, gap_name, reason = line:match("^gap\t([^\t]+)\t([^\t]+)\t(%l+)")
        if reason then gaps[#gaps + 1] = { show = gap_show, name = gap_name, reason = reason } end
    end
end

function M.start()
    assert(ngx.timer.at(0, read))
    assert(ngx.timer.every(EVERY_S, read))
end

local function is_open(poll)
    return poll.whole.rest:find('"state":"open","final":false', 1, true)
end

-- Returns { show, name, votes, is_rehearsal } of each open poll. The name is percent-encoded. Without Redis, the votes
-- are "NaN".
function M.open()
    local found = {}
    for _, poll in pairs(polls) do
        if is_open(poll) then
            local counts, votes = poll.whole.rest:match(',"votes":({.*})}$'), 0
            for count in (counts or ""):gsub("\\.", ""):gmatch('":(%d+)[,}]') do votes = votes + tonumber(count) end
            found[#found + 1] = {
                show = poll.show, name = poll.name, votes = counts and votes or "NaN",
                is_rehearsal = poll.whole.rest:find('"final":false,"rehearsal":true', 1, true) ~= nil,
            }
        end
    end
    return found
end

-- Returns { show, name, voted_ms } of each poll that is open or in its grace period. The time is 0 without real votes.
function M.last_votes()
    local found = {}
    for _, poll in pairs(polls) do
        local at_ms = voted_ms[poll.show .. "\t" .. poll.name] or is_open(poll) and 0
        if at_ms then found[#found + 1] = { show = poll.show, name = poll.name, voted_ms = at_ms } end
    end
    return found
end

-- Returns { show, name, votes } of each poll that has lately gained votes, although nobody has opened it.
function M.unopened()
    local found = {}
    for _, line in ipairs(unopened) do
        local show, name, votes, until_ms = line:match("^unopened\t([^\t]+)\t([^\t]+)\t(%d+)\t(%d+)")
        if show and clock.wall_ms() < tonumber(until_ms) then
            found[#found + 1] = { show = show, name = name, votes = votes }
        end
    end
    return found
end

-- Returns { show, name, reason } of each poll whose live counts wait for a repair.
function M.gaps() return gaps end

-- Returns the request's read token. A viewer's token is ignored, since apps may add it to every request.
local function read_token()
    local header = ngx.var.http_authorization
    local token = header and header:match("^[Bb]earer +(%S+)$") or ngx.var.arg_t
    return token and token:sub(1, 3) ~= "v1." and token
end

local function may_read(token, show)
    ffi.C.SHA256(token, #token, digest)
    local granted = tokens[ffi.string(digest, 32)]
    return granted and (granted == show or granted == shows.declared(show))
end

local function refuse(status, sentence)
    ngx.header["Cache-Control"] = "no-store"
    return answer.text(status, sentence)
end

local function other_method(method)
    if method ~= "OPTIONS" then return answer.wrong_method("GET, HEAD") end
    return cors.grant("GET, HEAD")
end

function M.get()
    local method = ngx.req.get_method()
    if method ~= "GET" and method ~= "HEAD" then return other_method(method) end
    local poll, token = polls[ngx.var.uri], read_token()
    if not last_text then return answer.unavailable("the collector is starting") end
    local is_reader = poll and token and may_read(token, poll.show)
    if not poll or (poll.public.rest == HIDDEN and not is_reader) then
        return refuse(404, "this poll is unknown, or not open yet: GET /polls/SHOW/POLL")
    end
    if token and not is_reader then
        ngx.header["WWW-Authenticate"] = "Bearer"
        return refuse(401, "this is no read token of the show: create one with primetime poll token")
    end
    local view = token and poll.whole or poll.public
    local now_ms = clock.wall_ms()
    if view.now_ms ~= now_ms then
        local age_ms = poll.read_ms > 0 and math.max(0, now_ms - poll.read_ms) or 0
        view.now_ms, view.body = now_ms, ('{"age_ms":%d,"now_ms":%d,%s\n'):format(age_ms, now_ms, view.rest)
        view.length = tostring(#view.body)
    end
    ngx.header["Cache-Control"] = token and "private, no-store" or "public, max-age=1"
    ngx.header["Content-Length"] = view.length
    return ngx.print(view.body)
end

return M
