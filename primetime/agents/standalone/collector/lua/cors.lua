-- Managed by primetime (roles/collector); edits are lost
-- CORS, as in the Fetch standard: pages from the declared origins (collector_origins) may send events and read the
-- responses. nginx.conf calls headers() for every response, and the handlers call preflight(). Off without origins.

local answer = require "collector.answer"
local shows = require "collector.shows"

local KEEP_S = 7200 -- how long a browser may cache a preflight; this is Chromium's maximum
local USUAL_HEADERS = "Content-Type, Content-Encoding, Authorization"
local EXPOSED_HEADERS = "Retry-After, Date, Primetime-Verified, Primetime-Received" -- Date: to renew tokens

local M = {}

local function allowed()
    local origin = ngx.var.http_origin
    return origin and (shows.origins[origin] or shows.origins["*"])
end

-- Always sets Vary: a cache must not serve one origin's response to another.
function M.headers()
    ngx.header["Vary"] = "Origin"
    local origin = allowed()
    if not origin then return end
    ngx.header["Access-Control-Allow-Origin"] = origin
    -- Collectors read no cookies. But a beacon with a content type, and many HTTP libraries, ask to send credentials.
    if origin ~= "*" then ngx.header["Access-Control-Allow-Credentials"] = "true" end
    ngx.header["Access-Control-Expose-Headers"] = EXPOSED_HEADERS
end

-- Responds to a preflight. Allows all headers that it asks for, since tracing libraries and frameworks add their own.
function M.grant(method)
    ngx.header["Access-Control-Allow-Methods"] = method
    ngx.header["Access-Control-Allow-Headers"] = ngx.var.http_access_control_request_headers or USUAL_HEADERS
    ngx.header["Access-Control-Max-Age"] = KEEP_S
    ngx.status = 204
    ngx.send_headers()
end

-- Responds to a preflight request for `method` and returns true. Returns nil for any other request.
function M.preflight(method)
    if not next(shows.origins) or ngx.req.get_method() ~= "OPTIONS" or not ngx.var.http_origin then return nil end
    ngx.header["Cache-Control"] = "no-store"
    if allowed() then
        M.grant(method)
    else
        answer.text(403, "this origin is not declared: add it to collector_origins")
    end
    return true
end

return M
