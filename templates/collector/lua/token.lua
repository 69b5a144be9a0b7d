-- Managed by primetime (roles/collector); edits are lost
-- Viewer tokens, signed by the app's backend: v1.ENDS.SHOW.VIEWER.SIGNATURE. ENDS is the expiry in epoch seconds, and
-- VIEWER is percent-encoded. SIGNATURE is the first 16 bytes of the HMAC-SHA256 of everything before the last dot, in
-- base64url. A token comes in `Authorization: Bearer`, or in `?t=` from beacons, which cannot set headers. The viewer
-- `*` is a trusted backend that sends for everyone. There are two keys, so that one can be rotated while the other is
-- in use.

local ffi = require "ffi"
local config = require "collector.config"

local C = ffi.C

ffi.cdef [[
const void *EVP_sha256(void);
unsigned char *HMAC(const void *hash, const void *key, int key_length, const char *data, size_t length,
                    unsigned char *result, unsigned int *result_length);
int CRYPTO_memcmp(const void *a, const void *b, size_t length);
]]

local SIGNED, WINDOW_S = 16, 10
local MAX_REPORTS = 5 -- of one viewer in a window; a page sends one or two
local digest = ffi.new("unsigned char[64]")
local sent = ngx.shared.tokens

local keys = {}
if config.tokens ~= "off" then
    for key in io.lines(config.token_keys) do keys[#keys + 1] = key end
end

-- `marks`: events without a valid token are accepted, and stored as unverified.
local M = { required = config.tokens == "required", marks = config.tokens == "marked" }

local function is_signed(text, signature)
    local wanted, good = ngx.decode_base64(signature:gsub("-", "+"):gsub("_", "/") .. "=="), false
    if not wanted or #wanted ~= SIGNED then return false end
    for _, key in ipairs(keys) do
        C.HMAC(C.EVP_sha256(), key, #key, text, #text, digest, nil)
        if C.CRYPTO_memcmp(digest, wanted, SIGNED) == 0 then good = true end
    end
    return good
end

-- Returns ENDS, SHOW and VIEWER of a token with a good signature.
local function parse(token)
    local text, ends, show, viewer, signature = token:match("^(v1%.(%d+)%.([a-z0-9-]+)%.([^.]+))%.([%w_-]+)$")
    if text and is_signed(text, signature) then return ends, show, viewer end
end

-- An address has the token as it is, or encoded once more like any parameter. Only the signature tells which, so the
-- likelier form goes first.
local function parse_parameter(token)
    local first, second = token, ngx.unescape_uri(token)
    if token:find("%25", 1, true) then first, second = second, first end
    local ends, show, viewer = parse(first)
    if ends or first == second then return ends, show, viewer end
    return parse(second)
end

-- Returns the token's claim, { show, viewer }; or nil, the metric label for the failure, and an error message.
local function read()
    local header = ngx.var.http_authorization
    local bearer = header and header:match("^[Bb]earer +(%S+)$")
    local ends, show, viewer
    if bearer then ends, show, viewer = parse(bearer) end
    if not ends then -- also after a header: a page may add its own login to every request
        local parameter = ngx.var.arg_t
        if not (parameter or bearer) then
            return nil, "none", "a token is needed: send Authorization: Bearer TOKEN, or ?t=TOKEN"
        end
        if parameter then ends, show, viewer = parse_parameter(parameter) end
        if not ends then return nil, "wrong", "the token is not signed by a key that this collector knows" end
    end
    if tonumber(ends) <= ngx.time() then return nil, "ended", "the token has ended: get a new one" end
    return { show = show, viewer = viewer ~= "*" and ngx.unescape_uri(viewer) or nil }
end

local function count(word)
    ngx.shared.counters:incr("tokens " .. word, 1, 0)
end

-- Call before reading the body. Returns the claim; or nil, plus an HTTP status and a message if tokens are required.
-- If they are not, the third result is the failure's label.
function M.check()
    local claim, word, sentence = read()
    if claim then return claim end
    count(word)
    if not M.required then return nil, nil, word end
    ngx.header["WWW-Authenticate"] = "Bearer"
    return nil, 401, sentence
end

local function spend(claim, separator, amount, most, unit)
    if claim.viewer then
        local so_far = sent:incr(claim.show .. separator .. claim.viewer, amount, 0, WINDOW_S) or 0
        if so_far > most then
            count("limited")
            if M.required then
                ngx.header["Retry-After"] = WINDOW_S
                return nil, 429, "more than " .. most .. " " .. unit .. " of one viewer in " .. WINDOW_S .. " s"
            end
            return true
        end
    end
    count("good")
    return true
end

-- Applies the viewer's rate limit to a valid batch. Returns true, or nil, an HTTP status and an error message.
function M.spend(claim, events)
    return spend(claim, " ", events, config.token_events, "events")
end

-- The same for a client report. Reports have a limit of their own, so they never delay a vote.
function M.spend_report(claim)
    return spend(claim, "/", 1, MAX_REPORTS, "reports")
end

-- Counts a batch with an event whose show or viewer differs from its token's.
function M.stray()
    count("stray")
end

return M
