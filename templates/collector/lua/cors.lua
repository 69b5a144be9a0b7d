-- Managed by primetime (roles/collector); edits are lost
-- CORS, as in the Fetch standard: pages from the declared origins (collector_origins) may send events and read the
-- responses. nginx.conf calls headers() for every response, and the handlers call preflight(). Off without origins.

local answer = require "collector.answer"
local config = require "collector.config"

local KEEP_S = 7200 -- how long a browser may cache a preflight; this is Chromium's maximum

local declared = {}
for _, origin in ipairs(config.origins) do declared[origin] = origin end

local M = {}

local function allowed()
    local origin = ngx.var.http_origin
    return origin and (declared["*"] or declared[origin])
end

-- Always sets Vary: a cache must not serve one origin's response to another.
function M.headers()
    ngx.header["Vary"] = "Origin"
    local origin = allowed()
    if not origin then return end
    ngx.header["Access-Control-Allow-Origin"] = origin
    ngx.header["Access-Control-Expose-Headers"] = "Retry-After, Date" -- clients renew tokens by this clock
end

-- Responds to a preflight request for `method` and returns true. Returns nil for any other request.
function M.preflight(method)
    if not config.origins[1] or ngx.req.get_method() ~= "OPTIONS" or not ngx.var.http_origin then return nil end
    ngx.header["Cache-Control"] = "no-store"
    if not allowed() then
        answer.text(403, "this origin is not declared: add it to collector_origins")
        return true
    end
    ngx.header["Access-Control-Allow-Methods"] = method
    ngx.header["Access-Control-Allow-Headers"] = "Content-Type, Content-Encoding, Authorization"
    ngx.header["Access-Control-Max-Age"] = KEEP_S
    ngx.status = 204
    ngx.send_headers()
    return true
end

return M
